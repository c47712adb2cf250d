"""The worker's side of an isolated guest's standard streams.

Invariants:

1. As elsewhere, nothing blocks: a stream returns None if the guest must wait, and the worker waits in one
   place (`worker.py`).
2. Only the socket's own buffer holds output between guest and node. A guest that writes more waits until the
   node has read some, which it does as the guest's output has space.
3. An inherited stdin is requested only when the guest reads, so that input meant for others is not consumed.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import select
import socket
from typing import TYPE_CHECKING, Final

from wetware.wasm.isolation import messages
from wetware.wasm.isolation.messages import U32, MessageParser, encode_message
from wetware.wasm.isolation.node_network import socket_from_descriptor

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.isolation.node_network import NodeNetwork
    from wetware.wasm.runtime.import_call import ImportCall
    from wetware.wasm.streams.waker import Waker

__all__ = ["FileOutput", "Link", "ModuleCodeFetcher", "RelayedInput", "RelayedOutput"]

_RECEIVE_BYTES: Final = 256 * 1024
_SENDS_BETWEEN_POLLS: Final = 64
"""The number of sent messages after which the node's messages are read, even if the guest never waits."""


class Link:
    """The worker's end of the socket to its node.

    Attributes:
        outputs: The outputs that go through the node, by descriptor.
        stdin: The stdin that comes through the node; None if the worker has it locally.
        code: The node's compiled code for Python modules.
        network: The guest's network, if it has one.
        on_saving: Handles the messages about snapshots and files, given the received descriptors.
        waiting: The guest to wake once all bytes are sent, if its message was not accepted.
        response_waiter: The guest to wake when messages arrive, if it is waiting for a response.
        sandbox_socket: The socket for `sandbox_messages.py`, once the node has sent it.
        events: A count that grows whenever something happens for which a guest may have waited.
        calls: The call of a component's import, if it has any.
        is_channel_used: Whether a component's channel has its socket, or has requested it.
        on_channel_socket: Takes that socket.
        is_corked: Whether messages are only collected. Each write would wake the node.
        total_memory: Returns the figure for `TOTAL_MEMORY`, which is sent with any message if it has changed.
    """

    def __init__(self, connection: socket.socket) -> None:
        fcntl.fcntl(connection, fcntl.F_SETFL, os.O_NONBLOCK)  # `setblocking` needs a forbidden `ioctl`
        self._socket = connection
        self._poller = select.poll()
        self._poller.register(connection, select.POLLIN)
        self._unsent = b""
        self._sent = self.events = self._sent_total_memory = 0
        self.total_memory: Callable[[], int] = lambda: 0
        self.sandbox_socket: socket.socket | None = None
        self._received = MessageParser(max_bytes=1 << 32)
        self.outputs: dict[int, RelayedOutput] = {}
        self.stdin: RelayedInput | None = None
        self.code = ModuleCodeFetcher(self)
        self.network: NodeNetwork | None = None
        self.calls: ImportCall | None = None
        self.is_channel_used = self.is_corked = False
        self.on_channel_socket: Callable[[socket.socket], None] | None = None
        self.on_saving: Callable[[int, bytes, list[int]], object] = lambda *_: None
        self._files: list[int] = []
        self.waiting: Waker | None = None
        self.response_waiter: Waker | None = None

    def fileno(self) -> int:
        return self._socket.fileno()

    @property
    def congested(self) -> bool:
        """Whether there are unsent bytes."""
        return bool(self._unsent)

    def is_readable(self) -> bool:
        """Return whether `receive` has work. Asking is far cheaper than receiving in vain."""
        return bool(self._poller.poll(0))

    def send(self, kind: int, content: bytes = b"", waker: Waker | None = None) -> bool:
        """Send a message, and buffer any part that the socket does not accept.

        If an earlier message is still buffered, send nothing, return False, and wake `waker` later.
        """
        return self.send_encoded(encode_message(kind, content), waker)

    def send_encoded(self, message: bytes, waker: Waker | None = None) -> bool:
        """Like `send`, for one or more encoded messages."""
        if self.is_corked:
            self._unsent += message
            return True
        if self._unsent and not self.flush():
            self.waiting = waker or self.waiting
            return False
        if (total := self.total_memory()) != self._sent_total_memory:
            self._sent_total_memory = total
            message = encode_message(messages.TOTAL_MEMORY, messages.U64.pack(total)) + message
        self._unsent = message
        self.flush()
        self._sent += 1
        if not self._sent % _SENDS_BETWEEN_POLLS:
            self.receive()
        return True

    def send_in_full(self, kind: int, content: bytes = b"") -> None:
        """Send a message, and wait until the socket has taken it."""
        while not self.send(kind, content):
            self.drain()
        self.drain()

    def announce_channel(self) -> None:
        """Send `CHANNEL_USED`, unless the channel's socket is there or on its way."""
        if not self.is_channel_used:
            self.is_channel_used = True
            self.send_in_full(messages.CHANNEL_USED)

    def flush(self) -> bool:
        """Send the buffered bytes. Return True if all were sent."""
        try:
            while self._unsent:
                self._unsent = self._unsent[self._socket.send(self._unsent) :]
        except BlockingIOError:
            return False
        except OSError:  # the node is gone, so this process is about to be killed
            os._exit(1)
        waiting, self.waiting = self.waiting, None
        if waiting is not None:
            self.events += 1
            waiting.wake()
        return True

    def drain(self) -> None:
        """Wait until all bytes are sent, unless the link is corked."""
        while not self.is_corked and not self.flush():
            select.select([], [self._socket], [])

    def close(self) -> None:
        """Close every descriptor that came from the node, and release the guest's objects."""
        self._socket.close()
        if self.sandbox_socket is not None:
            self.sandbox_socket.close()
        while self._files:
            os.close(self._files.pop())
        self.on_saving, self.on_channel_socket, self.outputs = lambda *_: None, None, {}
        self.total_memory = lambda: 0
        self.stdin = self.network = self.calls = self.waiting = self.response_waiter = None

    def receive(self) -> bool:
        """Handle the node's messages. Return True if any had arrived."""
        try:
            content, files, _, _ = socket.recv_fds(self._socket, _RECEIVE_BYTES, 16)
            self._files += files
        except BlockingIOError:
            return False
        except OSError:
            content = b""
        if not content:
            os._exit(1)
        self.events += 1
        self._received.feed(content)
        for kind, content in self._received:
            if kind == messages.OUTPUT_BROKEN:
                output = self.outputs.get(content[0])
                if output is not None:
                    output.broken = U32.unpack_from(content, 1)[0]
            elif kind == messages.CALL_REPLY and self.calls is not None:
                self.calls.on_reply(str(content, errors="surrogatepass"))
            elif kind == messages.CODE_RESPONSE:
                self.code.on_response(content)
            elif kind in {messages.SNAPSHOT_REQUEST, messages.FILES_SOCKET, messages.KEEP_FILES}:
                self.on_saving(kind, content, self._files)
            elif kind == messages.CHANNEL_SOCKET and self.on_channel_socket is not None:
                self.is_channel_used = True
                self.on_channel_socket(socket_from_descriptor(self._files.pop(0)))
            elif kind == messages.SANDBOX_SOCKET:
                self.sandbox_socket = socket_from_descriptor(self._files.pop(0))
            elif kind in {messages.LOOKUP_RESPONSE, messages.CONNECT_RESPONSE, messages.CONNECTION_LOST}:
                if self.network is not None:
                    self.network.on_response(kind, content, self._files)
            elif self.stdin is not None:
                self.stdin.on_response(kind, content)
        response_waiter, self.response_waiter = self.response_waiter, None
        if response_waiter is not None:
            response_waiter.wake()
        return True


class ModuleCodeFetcher:
    """Fetches the compiled code of a Python program's modules from the node."""

    __slots__ = ("_link", "_requested", "_responses")

    def __init__(self, link: Link) -> None:
        self._link = link
        self._requested: str | None = None
        self._responses: dict[str | None, bytes] = {}

    def on_response(self, content: bytes) -> None:
        """Handle the node's response."""
        self._responses[self._requested], self._requested = content, None

    def request_code(self, waker: Waker, path: str) -> bytes | None:
        """See `ModuleBytecodeCache.request_code`. The processes of a worker take turns to ask."""
        answer = self._responses.pop(path, None)
        if answer is None:
            self._link.response_waiter = waker
            if self._requested is None:
                self._requested = path  # set first, because `send` may already receive the response
                if not self._link.send(messages.CODE_REQUEST, path.encode(errors="replace"), waker):
                    self._requested = None
        return answer


class RelayedInput:
    """A guest's stdin, relayed by the node."""

    __slots__ = ("_available", "_errno", "_link", "_requested", "_response", "filetype")

    def __init__(self, link: Link, filetype: int) -> None:
        self._link = link
        self._requested = self._errno = 0
        self._response: memoryview | None = None
        self._available: int | None = None
        self.filetype = filetype

    @property
    def awaits_response(self) -> bool:
        """Whether the node has yet to respond to a request."""
        return bool(self._requested)

    def on_response(self, kind: int, content: bytes) -> None:
        """Handle the node's response."""
        self._requested = 0
        if kind == messages.INPUT_DATA:
            self._response = memoryview(content)
        elif kind == messages.INPUT_ERROR:
            self._errno, self._available = U32.unpack(content)[0], 1  # a guest that polls must read the error
        else:
            self._available = U32.unpack(content)[0]

    def _send_request(self, waker: Waker, kind: int, content: bytes = b"") -> None:
        self._link.response_waiter = waker
        if not self._requested:
            self._requested = kind  # set first, because `send` may already receive the response
            if not self._link.send(kind, content, waker):
                self._requested = 0

    def read(self, waker: Waker, limit: int) -> bytes | None:
        if number := self._errno:
            self._errno, self._available = 0, None
            raise OSError(number, os.strerror(number))
        answer = self._response
        if answer is None:
            self._send_request(waker, messages.READ_INPUT, U32.pack(limit))
            return None
        self._available = None
        self._response = answer[limit:] or None  # the node may have read ahead
        return bytes(answer[:limit])

    def read_framed(self, limit: int) -> bytes:
        """Like `BytesInput.read_framed`, for the bytes that the node has sent."""
        answer = self._response
        if answer is None or (end := 4 + int.from_bytes(answer[:4], "big")) > min(limit, len(answer)):
            return b""
        self._available = None
        self._response = answer[end:] or None
        return bytes(answer[4:end])

    def take_poll_request(self) -> bytes:
        """Return the message that `available` would send now, if any. The caller must send it."""
        if self._requested or self._response is not None or self._available is not None:
            return b""
        self._requested = messages.POLL_INPUT
        return encode_message(messages.POLL_INPUT)

    def available(self, waker: Waker) -> int | None:
        if self._response is not None:
            return len(self._response)
        if self._available is None:
            self._send_request(waker, messages.POLL_INPUT)
        return self._available

    def close(self) -> None:
        if not self._link.is_corked:  # the exit report closes all streams
            self._link.send(messages.CLOSE_STREAM, b"\0")


class RelayedOutput:
    """A stdout or stderr that goes through the node.

    Attributes:
        broken: The errno with which writes fail; 0 while the output works.
    """

    __slots__ = ("_descriptor", "_link", "_partial", "broken", "filetype")

    def __init__(self, link: Link, descriptor: int, filetype: int) -> None:
        self._link = link
        self._descriptor = bytes([descriptor])
        self._partial = False
        self.broken = 0
        self.filetype = filetype

    def _raise_if_broken(self) -> None:
        if self.broken:
            raise OSError(self.broken, os.strerror(self.broken))

    def write(self, waker: Waker, content: bytes) -> int | None:
        self._raise_if_broken()
        piece = content[: messages.MAX_CHUNK_BYTES]
        if not self._link.send(messages.WRITE_OUTPUT, self._descriptor + piece, waker):
            return None
        self._partial = not piece.endswith(b"\n")
        return len(piece)

    def write_all(self, content: bytes) -> None:
        """Write all bytes, blocking until the node has accepted them. Raises `OSError`."""
        while content:
            self._raise_if_broken()
            piece, content = content[: messages.MAX_CHUNK_BYTES], content[messages.MAX_CHUNK_BYTES :]
            while not self._link.send(messages.WRITE_OUTPUT, self._descriptor + piece):
                self._link.drain()
            self._partial = not piece.endswith(b"\n")

    def write_reply(self, reply: bytes, errors: object, marker: bytes) -> bool:
        """Write a snippet's reply here and its marker to `errors`, and poll for the next, in one system call.

        Return False if nothing was written, because that would wait or fail.
        """
        link = self._link
        if not isinstance(errors, RelayedOutput) or self.broken or errors.broken or link.congested:
            return False
        if len(reply) + len(marker) > messages.MAX_CHUNK_BYTES:
            return False
        batch = self._encode_flushed(reply) + errors._encode_flushed(marker)  # noqa: SLF001 - the same class
        return link.send_encoded(batch + (b"" if link.stdin is None else link.stdin.take_poll_request()))

    def _encode_flushed(self, content: bytes) -> bytes:
        self._partial = False
        write = encode_message(messages.WRITE_OUTPUT, self._descriptor + content)
        return write + encode_message(messages.FLUSH_OUTPUT, self._descriptor)

    def writable(self, waker: Waker) -> bool:
        self._raise_if_broken()
        if self._link.flush():
            return True
        self._link.waiting = waker
        return False

    def suspend(self) -> None:
        if self._partial and self._link.send(messages.FLUSH_OUTPUT, self._descriptor):
            self._partial = False

    def close(self) -> None:
        if not self._link.is_corked:  # the exit report closes all streams
            self._link.send_in_full(messages.CLOSE_STREAM, self._descriptor)


class FileOutput:
    """A regular file that was opened by the node."""

    __slots__ = ("_descriptor", "filetype")

    def __init__(self, descriptor: int, filetype: int) -> None:
        self._descriptor = descriptor
        self.filetype = filetype

    def write(self, _waker: Waker, content: bytes) -> int | None:
        return os.write(self._descriptor, content)

    def write_all(self, content: bytes) -> None:
        """Write all bytes at once. Raises OSError."""
        while content:
            content = content[os.write(self._descriptor, content) :]

    def writable(self, _waker: Waker) -> bool:
        return True

    def suspend(self) -> None:
        """Do nothing: written bytes are already in the file."""

    def close(self) -> None:
        with contextlib.suppress(OSError):
            os.close(self._descriptor)
