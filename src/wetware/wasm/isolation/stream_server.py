"""The node's side of an isolated guest's standard streams.

Invariants:

1. The worker's messages are handled in order, and only as fast as the guest's outputs accept data. Later
   messages stay in the socket, which applies backpressure to the guest.
2. A worker can request only what its guest could do: write to its own outputs, read its own stdin, call its
   capabilities, and exit.
3. Only `wake` may be called off the event loop.
4. Any exception from handling a message is a protocol error, after which nothing more is read.
5. Unread responses are bounded. Input and code wait until the socket has taken all earlier bytes; the other
   responses are short, and at most `MAX_UNREAD_RESPONSES` are queued.
6. One turn of the event loop handles at most `MAX_MESSAGES_PER_TURN` messages, or one network request.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import json
import socket
import time
from collections import deque
from contextvars import copy_context
from typing import IO, TYPE_CHECKING, Final, Protocol

from wetware.wasm.common.event_loop import is_running
from wetware.wasm.isolation import messages
from wetware.wasm.isolation.messages import U32, U64, MessageError, MessageParser, encode_message
from wetware.wasm.isolation.network_server import NetworkServer
from wetware.wasm.streams.inputs import InheritedInput, PipeInput

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.runtime.import_call import StartCall
    from wetware.wasm.streams.inputs import Input
    from wetware.wasm.streams.network import Network
    from wetware.wasm.streams.outputs import Output

__all__ = ["StreamServer"]

_RECEIVE_BYTES: Final = 256 * 1024
_MAX_READ_BYTES: Final = 256 * 1024
_MAX_EAGER_BYTES: Final = 16 * 1024
"""This much of a pipe is sent to a guest that only polls, which saves a round trip for each snippet."""
MAX_MESSAGES_PER_TURN: Final = 512
"""More than the socket holds if each message is sent separately, as an intact worker does."""
MAX_UNREAD_RESPONSES: Final = 1024
"""Exceeding this is an error. Waiting instead would deadlock with a worker that is blocked in a write."""
_NETWORK_REQUESTS: Final = (messages.LOOKUP_REQUEST, messages.CONNECT_REQUEST)


class Listener(Protocol):
    """The receiver of a worker's messages about its guest.

    Exactly one call of `ended`, `on_worker_disconnected` or `on_protocol_error` is made.
    """

    def on_ready(self, cpu_ns: int, helper_pid: int) -> None:
        """Handle `READY`. Raises `MessageError`."""

    def on_total_memory(self, count: int) -> None:
        """Handle `TOTAL_MEMORY`."""

    def on_memory_size(self, count: int) -> None:
        """Record the size of the guest's memory, in bytes."""

    def on_output_limit(self) -> None:
        """Handle an attempt to write more than the output limit allows."""

    def module_code(self, asker: StreamServer, path: str) -> bytes | None:
        """See `Program.module_code`."""

    def on_sandbox_request(self) -> None:
        """Send the worker the socket for its subprocesses, unless that is on its way."""

    def on_channel_used(self) -> None:
        """Send the worker the socket for its channel, unless that is on its way."""

    def on_snapshot_written(self, report: bytes) -> None:
        """Handle the worker's report of a snapshot, or of its failure. Raises `MessageError`."""

    def ended(self, reported: object) -> None:
        """Handle the final message, which has the guest's exit reason. Raises `MessageError`."""

    def on_worker_disconnected(self) -> None:
        """Handle the case that the worker's socket has closed without a final message."""

    def on_protocol_error(self, error: Exception) -> None:
        """Handle a protocol violation by the worker."""


class StreamServer:
    """Serves the streams of one worker.

    Args:
        connection: The socket to the worker.
        inputs: The guest's inputs, by descriptor. A stream is removed when the guest closes it.
        outputs: The guest's outputs, by descriptor.
        listener: The receiver of all other messages.
        network: The network that the guest's sockets reach, if there is one.
        max_output: The maximum for `written`; None for no limit.
        calls: Starts the calls of a component's imports, if it has any.

    Attributes:
        written: The number of bytes that the guest has written.
        cpu_ns: The CPU time that other processes have spent for the guest, in nanoseconds.
    """

    def __init__(
        self,
        connection: socket.socket,
        inputs: dict[int, Input],
        outputs: dict[int, Output],
        listener: Listener,
        network: Network | None = None,
        max_output: int | None = None,
        calls: StartCall | None = None,
    ) -> None:
        connection.setblocking(False)
        self.written = 0
        self.cpu_ns = 0
        self._socket = connection
        self._inputs = inputs
        self._outputs = outputs
        self._max_output = max_output
        self._calls = calls
        self._is_calling = False
        self._broken_outputs: set[int] = set()
        self._unread_responses = 0  # since the socket last took everything
        self._listener = listener
        self._loop = asyncio.get_running_loop()
        self._received = MessageParser()
        self._pending: tuple[int, bytes] | None = None  # the message that is waiting for output space
        self._stdin_request: tuple[int, int] | None = None  # the guest's request for stdin: kind and limit
        self._requested_module: str | None = None  # the module whose code the guest waits for
        self._unsent = bytearray()
        self._messages_with_files: deque[tuple[bytes, socket.socket | IO[bytes] | None]] = deque()
        self._network = None if network is None else NetworkServer(network, self._send)
        self._reading = False
        self._awaits_space = False
        self._discarding = False
        self._closed = False
        self._woken = False
        self._after_turn: list[Callable[[], object]] | None = None  # None outside `_on_readable`

    def start_serving(self, content: bytes) -> None:
        """Send `content`, the unsent rest of the worker's task message, and start serving its streams."""
        self._unsent += content
        self._flush()
        self._read(on=True)

    def is_closed(self) -> bool:
        """Return whether the server is closed. Any callback can close it, so check again after each one."""
        return self._closed

    def discard_blocked_output(self) -> None:
        """Drop any output that cannot be written immediately, because the guest was killed."""
        self._discarding = True
        self.wake()  # not at once, because a message's handler may be the caller

    def close(self) -> None:
        """Stop serving."""
        if not self._closed:
            self._closed = True
            network, self._network = self._network, None  # it may hold objects that close only when released
            if network is not None:
                network.close()
            self._read(on=False)
            if self._unsent or self._messages_with_files:
                self._loop.remove_writer(self._socket.fileno())
            self._drop_unsent()

    def _drop_unsent(self) -> None:
        self._unsent.clear()
        while self._messages_with_files:
            if (file := self._messages_with_files.pop()[1]) is not None:
                file.close()

    # --- a stream's `Waker` ---
    def wake(self) -> None:
        """Retry the blocked messages now that a stream may have data or space. Thread-safe."""
        if not self._woken:
            self._woken = True
            if is_running(self._loop):  # the other way takes three system calls
                self._loop.call_soon(self._resume_handling_messages)
                return
            with contextlib.suppress(RuntimeError):  # the loop is closed
                self._loop.call_soon_threadsafe(self._resume_handling_messages)

    def call_on_loop(self, callback: Callable[[], object]) -> None:
        if self._after_turn is None:
            self._loop.call_soon(callback)
        else:  # this saves each call an iteration of the loop
            self._after_turn.append(callback)

    def _resume_handling_messages(self) -> None:
        self._woken = False
        self._handle_messages()

    # --- the socket ---
    def _read(self, *, on: bool) -> None:
        if on is not self._reading:
            self._reading = on
            if on:
                self._loop.add_reader(self._socket.fileno(), self._on_readable)
            else:
                self._loop.remove_reader(self._socket.fileno())

    def _on_readable(self) -> None:
        try:
            content = self._socket.recv(_RECEIVE_BYTES)
        except BlockingIOError:
            return
        except OSError:
            content = b""
        if content:
            self._received.feed(content)
            callbacks = self._after_turn = []
            try:
                self._handle_messages()
            finally:
                self._after_turn = None
            for callback in callbacks:
                copy_context().run(callback)
        else:
            self.close()
            self._listener.on_worker_disconnected()

    def request_snapshot(self, file: IO[bytes]) -> None:
        """Ask the worker to write a snapshot to a file when the guest is next idle."""
        self._send(messages.SNAPSHOT_REQUEST, b"", file)

    def send_sandbox_socket(self, connection: socket.socket) -> None:
        """Hand the socket for `sandbox_messages.py` over to the worker."""
        self._send(messages.SANDBOX_SOCKET, b"", connection)

    def send_channel_socket(self, connection: socket.socket) -> None:
        """Hand the socket for a component's channel over to the worker."""
        self._send(messages.CHANNEL_SOCKET, b"", connection)

    def send_files_socket(self, connection: socket.socket, *, has_files: bool) -> None:
        """Hand the socket for `file_mirror.py` over to the worker."""
        self._send(messages.FILES_SOCKET, bytes(has_files), connection)

    def request_file_changes(self, *, marks_results: bool = False) -> None:
        """Send `KEEP_FILES`."""
        self._send(messages.KEEP_FILES, b"1" if marks_results else b"")

    def _send(self, kind: int, content: bytes, file: socket.socket | IO[bytes] | None = None) -> None:
        self._unread_responses += 1
        if file is None and not self._messages_with_files:
            self._unsent += encode_message(kind, content)
        else:
            self._messages_with_files.append((encode_message(kind, content), file))
        self._flush()

    def _send_with_file(self) -> None:
        """Send the next queued message with its attached file. All earlier bytes must already be sent."""
        content, file = self._messages_with_files[0]
        sent = socket.send_fds(self._socket, [content], [] if file is None else [file.fileno()])
        self._messages_with_files.popleft()
        self._unsent += content[sent:]
        if file is not None:
            file.close()

    def _flush(self) -> None:
        try:
            while self._unsent or self._messages_with_files:
                if self._unsent:
                    del self._unsent[: self._socket.send(self._unsent)]  # a slice would copy the rest
                else:
                    self._send_with_file()
        except BlockingIOError:
            self._loop.add_writer(self._socket.fileno(), self._on_writable)
            self._awaits_space = True
            return
        except OSError:
            self._drop_unsent()  # the worker is gone, as `_on_readable` will find, too
        self._unread_responses = 0
        if self._awaits_space:
            self._awaits_space = False
            self._loop.remove_writer(self._socket.fileno())

    def _on_writable(self) -> None:
        self._flush()
        self._handle_messages()

    # --- messages of the worker ---
    def _handle_messages(self) -> None:
        """Handle received messages, and read more only if none is left."""
        if self.is_closed():
            return
        try:
            wants_more = self._take_turn()
        except Exception as error:  # noqa: BLE001 - invariant 4; otherwise the guest would never end
            self.close()
            self._listener.on_protocol_error(error)
        else:
            if not self.is_closed():
                self._read(on=wants_more)

    def _take_turn(self) -> bool:
        """Handle messages until an output is full or the turn is over. Return True if none is left."""
        started = time.thread_time_ns()
        if self._network is not None:
            self._network.report_connections(self)
        self._send_module_code()
        if self._stdin_request is not None:
            self._respond_to_stdin_request(*self._stdin_request)
        for _ in range(MAX_MESSAGES_PER_TURN):
            if self._unread_responses > MAX_UNREAD_RESPONSES:
                raise MessageError(f"more than {MAX_UNREAD_RESPONSES} responses are unread")
            following = self._pending or next(iter(self._received), None)
            if following is None:
                return True
            if not self._handle_message(*following) or self.is_closed():
                return False
            self._pending = None
            if following[0] in _NETWORK_REQUESTS:
                break
        self.cpu_ns += time.thread_time_ns() - started  # such a turn costs the node more than the worker
        self.wake()
        return False

    def _handle_message(self, kind: int, content: bytes) -> bool:
        """Handle one message.

        Return False if the message must wait for a stream. The stream calls `wake` when it is ready.
        """
        if kind == messages.WRITE_OUTPUT and content:
            return self._write(content[0], content[1:])
        if kind in {messages.FLUSH_OUTPUT, messages.CLOSE_STREAM} and len(content) == 1:
            self._flush_or_close_stream(kind, content[0])
        elif kind == messages.CALL_REQUEST and self._calls is not None:
            return self._start_call(self._calls, content)
        elif kind == messages.CHANNEL_USED and not content:
            self._listener.on_channel_used()
        elif kind == messages.READ_INPUT and len(content) == U32.size:
            self._respond_to_stdin_request(kind, U32.unpack(content)[0])
        elif kind == messages.POLL_INPUT and not content:
            self._respond_to_stdin_request(kind, 0)
        elif kind in _NETWORK_REQUESTS and self._network is not None:
            self._network.handle_request(kind, content)
        elif kind == messages.CONNECTION_CLOSED and len(content) == U32.size and self._network is not None:
            self._network.hang_up(U32.unpack(content)[0])
        elif kind == messages.CODE_REQUEST and self._requested_module is None:
            self._requested_module = content.decode(errors="replace")
            self._send_module_code()
        else:
            self._notify_listener(kind, content)
        return True

    def _notify_listener(self, kind: int, content: bytes) -> None:
        if kind == messages.MEMORY_SIZE and len(content) == U64.size:
            self._listener.on_memory_size(U64.unpack(content)[0])
        elif kind == messages.TOTAL_MEMORY and len(content) == U64.size:
            self._listener.on_total_memory(U64.unpack(content)[0])
        elif kind == messages.READY and len(content) == messages.READY_REPORT.size:
            self._listener.on_ready(*messages.READY_REPORT.unpack(content))
        elif kind == messages.SANDBOX_REQUEST and not content:
            self._listener.on_sandbox_request()
        elif kind == messages.SNAPSHOT_WRITTEN:
            self._listener.on_snapshot_written(content)
        elif kind == messages.GUEST_ENDED:
            self._on_guest_ended(content)
        else:
            raise MessageError(f"a message of kind {kind} is unknown, malformed or out of turn")

    def _wait_with(self, kind: int, content: bytes) -> bool:
        """Keep a message for the next turn. Return True if it is dropped instead."""
        self._pending = kind, content
        return self._discarding

    def _start_call(self, start: StartCall, request: bytes) -> bool:
        if self._is_calling:
            raise MessageError("a call has come before the reply to the last one")
        if (
            self._unsent or self._messages_with_files
        ):  # or a worker could pile up replies that it does not read
            return self._wait_with(messages.CALL_REQUEST, request)
        self._is_calling = True
        start(request, self._send_call_reply)
        return True

    def _send_call_reply(self, reply: str) -> None:
        self._is_calling = False
        if not self._closed:
            self._send(messages.CALL_REPLY, reply.encode(errors="surrogatepass"))

    def _write(self, descriptor: int, content: bytes) -> bool:
        output = self._outputs.get(descriptor)
        while content and output is not None and descriptor not in self._broken_outputs:
            allowed = content if self._max_output is None else content[: self._max_output - self.written]
            if not allowed:
                self._listener.on_output_limit()
                return True
            try:
                taken = output.write(self, allowed)
            except OSError as error:
                self._broken_outputs.add(descriptor)
                self._send(messages.OUTPUT_BROKEN, bytes([descriptor]) + U32.pack(error.errno or errno.EIO))
                return True
            if taken is None:
                return self._wait_with(messages.WRITE_OUTPUT, bytes([descriptor]) + content)
            self.written += taken
            content = content[taken:]
        return True

    def _flush_or_close_stream(self, kind: int, descriptor: int) -> None:
        if kind == messages.FLUSH_OUTPUT:
            if descriptor in self._outputs:
                self._outputs[descriptor].suspend()
            return
        for streams in (self._inputs, self._outputs):
            stream = streams.pop(descriptor, None)
            if stream is not None:
                stream.close()

    def _respond_to_stdin_request(self, kind: int, limit: int) -> None:
        """Respond to the guest's stdin request, or hold it until there is data."""
        self._stdin_request = kind, limit
        source = self._inputs.get(0)
        if self._unsent:  # the worker is not reading, so more responses would pile up
            return
        content: bytes | None = b""
        available: int | None = 0
        try:
            if kind == messages.READ_INPUT:
                # Read ahead, except on an inherited input, where that would take bytes from its other
                # readers.
                most = min(limit, _MAX_READ_BYTES) if isinstance(source, InheritedInput) else _MAX_READ_BYTES
                content = b"" if source is None else source.read(self, most)
            else:
                available = 0 if source is None else source.available(self)
                if isinstance(source, PipeInput) and available and available <= _MAX_EAGER_BYTES:
                    kind, content = messages.READ_INPUT, source.read(self, available)
        except OSError as error:
            self._stdin_request = None
            self._send(messages.INPUT_ERROR, U32.pack(error.errno or errno.EIO))
            return
        if content is None or available is None:
            return
        self._stdin_request = None
        if kind == messages.READ_INPUT:
            self._send(messages.INPUT_DATA, content)
        else:
            self._send(messages.INPUT_AVAILABLE, U32.pack(min(available, _MAX_READ_BYTES)))

    def _send_module_code(self) -> None:
        """Send the guest the compiled code that it requested, once that is available."""
        if self._requested_module is not None and not self._unsent:
            code = self._listener.module_code(self, self._requested_module)
            if code is not None:
                self._requested_module = None
                self._send(messages.CODE_RESPONSE, code)

    def _on_guest_ended(self, content: bytes) -> None:
        try:
            reported = json.loads(content)
        except ValueError, RecursionError:
            raise MessageError("the exit reason is not JSON") from None
        self.close()
        self._listener.ended(reported)
