"""The node's side of a sandbox in a worker: its subprocesses, commands and files (`sandbox_messages.py`).

Invariants:

1. The worker's messages are untrusted. One that is malformed or out of turn ends the guest.
2. A subprocess's entry in the process table stands for a part of the worker. The figures in it are only for
   listings: CPU time and memory are measured for the whole worker, and charged to the root.
3. What the node holds for a worker is bounded: one message, one window per stream that the node has opened,
   one program and one list of modules, which are charged as memory, and `MAX_UNREAD_BYTES` of its own
   messages.
4. The time that the node spends on the messages counts as the guest's CPU time.
5. A worker that keeps computing instead of killing a subprocess is ended. It cannot preempt a call into
   Python's native code, so the process would run on unlisted, and the sandbox would never answer again.
"""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import itertools
import os
import pickle
import struct
import time
from errno import ENOBUFS
from functools import partial
from typing import TYPE_CHECKING, Final, Protocol

from wetware.errors import ClosedError, LimitError, LocalError, WetwareError
from wetware.process.reasons import ExitReason, Trapped
from wetware.wasm.isolation.command_streams import NodeStream
from wetware.wasm.isolation.guest import IsolatedGuest
from wetware.wasm.isolation.late_code import MODULE_OVERHEAD_BYTES, decode_modules
from wetware.wasm.isolation.messages import (
    U32,
    U64,
    MessageError,
    MessageParser,
    decode_exit_report,
    encode_message,
)
from wetware.wasm.isolation.sandbox_messages import (
    MAX_ERRNO,
    MAX_MESSAGE_BYTES,
    ToNode,
    ToWorker,
    decode_file_reply,
    decode_json,
)
from wetware.wasm.posix.commands import MAX_PROGRAM_BYTES
from wetware.wasm.posix.core.signals import MAX_SIGNAL, SIGKILL, shell_code
from wetware.wasm.posix.process import MAX_LISTED_CHARACTERS, MAX_LISTED_WORDS
from wetware.wasm.posix.sandbox_access import CHUNK_BYTES
from wetware.wasm.python.installed_modules import MAX_MODULE_BYTES, MAX_MODULES, check_sizes, linking_failure
from wetware.wasm.streams.inputs import CLOSED_INPUT
from wetware.wasm.streams.outputs import NULL_OUTPUT

if TYPE_CHECKING:
    import socket
    from collections.abc import Callable, Iterator, Mapping
    from typing import Literal

    from wetware.process.call_stacks import ProcessStack
    from wetware.wasm.isolation.late_code import LateInterpreter
    from wetware.wasm.posix.command_program import CommandRecipe
    from wetware.wasm.posix.sandbox_access import CommandRequest, FileReply, FileRequest
    from wetware.wasm.streams.inputs import Input
    from wetware.wasm.streams.outputs import Output

__all__ = ["SandboxHost", "SandboxServer", "WorkerSubprocess"]

MAX_UNREAD_BYTES: Final = 128 << 20
MAX_OPEN_REQUESTS: Final = 16
MAX_STREAMS: Final = 2048
"""Beyond this, no port is connected, since a worker need not close the streams of ended connections."""
KILL_GRACE_SECONDS: Final = 5.0
"""The CPU time that a worker may use before it confirms a kill."""
_UNKILLABLE: Final = (
    "a subprocess could not be killed during a long call into native code, so its sandbox has ended"
)
_BACKLOG_BYTES: Final = 1 << 20
"""While more than this is unsent, the worker's messages wait."""
_TURN_NS: Final = 1_000_000
_MAX_TEXT_BYTES: Final = 4096
_USAGE: Final = struct.Struct("<QQ")


class SandboxHost(Protocol):
    """What a worker's sandbox needs from the node."""

    def admit(self, subprocess: WorkerSubprocess, words: list[str]) -> None:
        """Enter a subprocess in the process table. Raises `WetwareError`."""

    async def compile(self, program: bytes) -> tuple[CommandRecipe, bytes]:
        """Compile a WASI program to bytecode. Raises `WetwareError`."""

    async def link(self, modules: Mapping[str, bytes]) -> tuple[LateInterpreter, Iterator[bytes]]:
        """Link native modules, and return the result of `interpreter_parts`. Raises `WetwareError`."""

    def call_installer(self, request: bytes, reply: Callable[[str], None]) -> None:
        """Call the sandbox's installer for a subprocess, and pass on the encoded reply or refusal."""

    def close(self) -> None:
        """Cancel the calls to the installer."""

    def count_traffic(self, size: int) -> None:
        """Note that `SandboxServer.held_bytes` may have grown by `size`."""


class WorkerSubprocess(IsolatedGuest):
    """Stands for a subprocess in the process table."""

    def __init__(self, root: IsolatedGuest, pid: int, send: Callable[[ToWorker, int, object], None]) -> None:
        streams = CLOSED_INPUT, NULL_OUTPUT, NULL_OUTPUT
        super().__init__(root.program, root._code, root.limits, *streams, None, None, root._memory)  # noqa: SLF001 - the base class
        self._root, self._pid, self._send = root, pid, send
        self.listed_usage = 0.0, 0

    @property
    def state(self) -> Literal["ready", "running", "waiting", "parked", "ended"]:
        return self._root.state

    def start(self, ended: Callable[[ExitReason], None]) -> None:
        self._ended = ended

    def end(self, reason: ExitReason) -> None:
        self._send(ToWorker.KILL, self._pid, None)
        asyncio.get_running_loop().call_soon(self.report_exit, reason)  # the worker may never confirm it

    def report_exit(self, reason: ExitReason) -> None:
        """Leave the process table, unless that has already happened."""
        report, self._ended = self._ended, None
        if report is not None:
            report(reason)

    async def fetch_stack(
        self, pid: int, charge: Callable[[int], None] | None
    ) -> Callable[[], ProcessStack | None]:
        return await self._root.fetch_stack(pid or self._pid, charge)

    def suspend(self) -> None:
        self._send(ToWorker.PAUSE, self._pid, True)

    def resume(self) -> None:
        self._send(ToWorker.PAUSE, self._pid, False)


class _Command:
    """A `StartedCommand`. Its exit is reported after the output that preceded it, unless it was killed."""

    def __init__(self, streams: list[NodeStream], send: Callable[[ToWorker, int, object], None]) -> None:
        self.pid = 0
        self._streams, self._send = streams, send
        self._code = shell_code(SIGKILL)
        self._due: list[tuple[NodeStream, int]] = []
        self._is_killed = False
        self.has_ended = asyncio.Event()

    def signal(self, number: int) -> None:
        if not 0 <= number <= MAX_SIGNAL:
            raise LocalError(f"there is no signal {number}; use a number up to {MAX_SIGNAL}")
        if self.pid:
            self._send(ToWorker.SIGNAL, self.pid, number)
        if number == SIGKILL:  # a timeout must not depend on the worker
            self._is_killed = True
            self.has_ended.set()

    async def wait(self) -> int:
        await self.has_ended.wait()
        return self._code

    def on_started(self, pid: int) -> None:
        self.pid = pid
        if self._is_killed:
            self.signal(SIGKILL)

    def on_exited(self, code: int) -> None:
        if not self._is_killed:
            self._code, self._due = code, [(stream, stream.received) for stream in self._streams]
            self._end_once_delivered()

    def _end_once_delivered(self) -> None:
        is_done = all(stream.delivered >= count for stream, count in self._due)
        for stream in self._streams:
            stream.on_progress = None if is_done else self._end_once_delivered
        if is_done:
            self.has_ended.set()


class SandboxServer:
    """Serves one worker's sandbox, and implements `SandboxAccess`. Use it only on the event loop.

    Attributes:
        cpu_ns: The CPU time that the node has spent on the worker's messages.
    """

    def __init__(self, root: IsolatedGuest, connection: socket.socket, host: SandboxHost) -> None:
        connection.setblocking(False)
        self.cpu_ns = 0
        self._root, self._socket, self._host = root, connection, host
        self._loop = asyncio.get_running_loop()
        self._received = MessageParser(MAX_MESSAGE_BYTES)
        self._unsent = bytearray()
        self._has_room = asyncio.Event()
        self._has_room.set()
        self._numbers = itertools.count(4, 4)
        self._slots = asyncio.Semaphore(MAX_OPEN_REQUESTS)
        self._requests: dict[int, asyncio.Future[tuple[ToNode, bytes] | None]] = {}
        self._commands: dict[int, _Command] = {}
        self._streams: dict[int, NodeStream] = {}
        self._subprocesses: dict[int, WorkerSubprocess] = {}
        self._program = bytearray()
        self._compilation: asyncio.Task[None] | None = None
        self._modules = bytearray()
        self._linking: asyncio.Task[None] | None = None
        self._is_closed = False
        self._unconfirmed_kills = 0
        self._kill_timer: asyncio.TimerHandle | None = None
        self._task = self._loop.create_task(self._serve(), context=contextvars.Context())
        self._task.add_done_callback(lambda _: connection.close())

    def held_bytes(self) -> int:
        """Return the size of the buffers that the worker can make the node hold."""
        return len(self._program) + len(self._modules) + len(self._unsent)

    # --- `SandboxAccess` ---
    @property
    def is_ending(self) -> bool:
        return self._is_closed or self._root.ending is not None

    async def file(self, request: FileRequest) -> FileReply:
        await self._slots.acquire()
        _, content = await self._ask(ToWorker.FILE, next(self._numbers), request)
        try:
            reply = decode_file_reply(content)
            _check_reply(request, reply)
        except (MessageError, struct.error) as error:
            self._on_violation(error)
            raise self._closed_error() from None
        return reply

    async def start(self, request: CommandRequest, stdin: Input, stdout: Output, stderr: Output) -> _Command:
        await self._slots.acquire()
        number, merged = next(self._numbers), stderr is stdout
        ends = [(stdin, None), (None, stdout), (None, stderr)][: 3 - merged]
        streams = [NodeStream(each, self._send, *end) for each, end in enumerate(ends, number)]
        command = _Command(streams, self._control)
        if not self._is_closed:
            self._streams.update(enumerate(streams, number))
            self._commands[number] = command
        try:
            kind, content = await self._ask(ToWorker.START, number, (request, merged))
        except asyncio.CancelledError:
            command.signal(SIGKILL)
            raise
        if kind == ToNode.REFUSED:
            errno, text = (
                U32.unpack_from(content)[0],
                content[U32.size : _MAX_TEXT_BYTES].decode(errors="replace"),
            )
            if errno:
                raise OSError(errno, *text.split("\0", 1))
            text, is_limit, limit = text.partition("\0")
            raise LimitError(text, limit=limit) if is_limit else LocalError(text)
        return command

    async def connect(
        self, port: int, request: bytes, source: Input, output: Output, on_cut: Callable[[], None]
    ) -> Callable[[bool], None]:
        await self._slots.acquire()
        if len(self._streams) >= MAX_STREAMS:
            self._slots.release()
            raise OSError(ENOBUFS, os.strerror(ENOBUFS))
        number = next(self._numbers)
        disconnect = partial(self._send, ToWorker.DISCONNECT, number)
        if not self._is_closed:
            self._streams[number] = NodeStream(number, self._send, source, None)
            self._streams[number + 1] = NodeStream(number + 1, self._send, None, output)
            self._streams[number + 1].on_cut = on_cut
        try:
            _, content = await self._ask(ToWorker.CONNECT, number, (port, request))
            errno = decode_file_reply(content).errno
        except asyncio.CancelledError:
            disconnect(False)
            raise
        except (MessageError, struct.error) as error:
            self._on_violation(error)
            raise self._closed_error() from None
        if errno:
            raise OSError(errno, os.strerror(errno))
        return disconnect

    async def _ask(self, kind: ToWorker, number: int, value: object) -> tuple[ToNode, bytes]:
        """Send a request that has a slot. Only the reply frees that, so cancelled requests cannot pile up."""
        reply: asyncio.Future[tuple[ToNode, bytes] | None] = self._loop.create_future()
        self._requests[number] = reply
        self._send(kind, number, value)
        if self._is_closed:
            self._answer(number, None)
        if (result := await reply) is None:
            raise self._closed_error()
        return result

    def _answer(self, number: int, result: tuple[ToNode, bytes] | None) -> None:
        reply = self._requests.pop(number)
        self._slots.release()
        if not reply.done():
            reply.set_result(result)

    def _closed_error(self) -> ClosedError:
        return ClosedError(f"the sandbox has ended ({self._root.ending or 'it exited'}); create a new one")

    # --- kills ---
    def _control(self, kind: ToWorker, pid: int, value: object) -> None:
        """Send a signal, pause or kill. See invariant 5."""
        self._send(kind, pid, value)
        if self._subprocesses and (kind == ToWorker.KILL or (kind, value) == (ToWorker.SIGNAL, SIGKILL)):
            self._unconfirmed_kills += 1
            self._send(ToWorker.CONFIRM, 0, None)
            if self._kill_timer is None:
                self._watch_kills(self._root.cpu_ns)

    def _watch_kills(self, since_ns: int) -> None:
        if self._kill_timer is not None:
            self._kill_timer.cancel()
            self._kill_timer = None
        if self._is_closed or not self._unconfirmed_kills:
            return
        if self._root.cpu_ns - since_ns < KILL_GRACE_SECONDS * 1e9:
            self._kill_timer = self._loop.call_later(KILL_GRACE_SECONDS / 10, self._watch_kills, since_ns)
        else:
            self._root.end(Trapped(_UNKILLABLE))

    # --- the socket ---
    def _send(self, kind: ToWorker, number: int, value: object) -> None:
        if len(self._unsent) > MAX_UNREAD_BYTES:
            self._on_violation(MessageError("it does not read the node's messages"))
        elif not self._is_closed:
            self._unsent += (message := encode_message(kind, pickle.dumps((number, value))))
            self._flush()
            if self._unsent:
                self._loop.add_writer(self._socket, self._on_writable)
                self._host.count_traffic(len(message))

    def _flush(self) -> None:
        try:
            del self._unsent[: self._socket.send(self._unsent)]
        except BlockingIOError:
            pass
        except OSError:  # the worker is gone, which its first socket reports
            self._unsent.clear()
        (self._has_room.clear if len(self._unsent) > _BACKLOG_BYTES else self._has_room.set)()

    def _on_writable(self) -> None:
        self._flush()
        if not self._unsent:
            self._loop.remove_writer(self._socket)

    async def _serve(self) -> None:
        try:
            with contextlib.suppress(ConnectionError):
                while content := await self._loop.sock_recv(self._socket, CHUNK_BYTES):
                    self._received.feed(content)
                    has_more = True
                    while has_more:
                        has_more = self._take_turn()
                        await self._has_room.wait()
                        await asyncio.sleep(0)  # neither other wait yields if it need not
        except Exception as error:  # noqa: BLE001 - invariant 1
            self._on_violation(error)
        self.close()

    def _take_turn(self) -> bool:
        """Handle messages for a short time. Return False if none is left."""
        begun, until = time.thread_time_ns(), time.monotonic_ns() + _TURN_NS
        try:
            for kind, content in self._received:
                self._handle(ToNode(kind), U64.unpack_from(content)[0], content[U64.size :])
                if time.monotonic_ns() > until or self._is_closed:
                    return True
            return False
        finally:
            self.cpu_ns += time.thread_time_ns() - begun

    def _on_violation(self, error: Exception) -> None:
        self._root.end(Trapped(f"its worker violated the protocol: {error}"))

    def _handle(self, kind: ToNode, number: int, content: bytes) -> None:
        command, is_asked = self._commands.get(number), number in self._requests
        match kind:
            case ToNode.READ | ToNode.WRITE if number in self._streams:
                self._streams[number].handle(kind, content)
            case ToNode.CLOSE if number in self._streams:
                self._streams.pop(number).handle(kind, b"")
            case ToNode.CUT if number in self._streams:
                self._streams[number].on_cut()
            case ToNode.ADMIT if number not in self._subprocesses:
                self._send(ToWorker.ADMITTED, number, self._admit(number, decode_json(content)))
            case ToNode.ENDED if number in self._subprocesses:
                self._subprocesses.pop(number).report_exit(decode_exit_report(decode_json(content)).reason)
            case ToNode.USAGE if number in self._subprocesses:
                cpu_ns, memory = _USAGE.unpack(content)
                self._subprocesses[number].listed_usage = cpu_ns / 1e9, min(memory, self._root.max_memory)
            case ToNode.SLOWED:
                self._root.slowed_at_ns = self._root.cpu_ns
            case ToNode.CONFIRMED if self._unconfirmed_kills:
                self._unconfirmed_kills -= 1
                self._watch_kills(self._root.cpu_ns)
            case ToNode.CALL:
                self._host.call_installer(content, partial(self._send, ToWorker.REPLY, number))
            case ToNode.PROGRAM_PART if self._compilation is None:
                self._add_to_program(content)
            case ToNode.MODULES_PART if self._linking is None and self._root.loads_late:
                self._add_to_modules(content)
            case ToNode.FILE_REPLY if is_asked and command is None:
                self._answer(number, (kind, content))
            case ToNode.STARTED if is_asked and command is not None:
                command.on_started(U32.unpack(content)[0])
                self._answer(number, (kind, b""))
            case ToNode.REFUSED if is_asked and command and U32.unpack_from(content)[0] <= MAX_ERRNO:
                del self._commands[number]
                self._answer(number, (kind, content))
            case ToNode.EXITED if command is not None and not is_asked and len(content) == 1:
                self._commands.pop(number).on_exited(content[0])
            case _:
                raise MessageError(f"a message of kind {kind.name} is malformed or out of turn")

    def _admit(self, pid: int, words: object) -> LimitError | LocalError | None:
        """Enter a subprocess in the process table, or return why that is refused."""
        if (
            not isinstance(words, list)
            or not words
            or not all(type(each) is str and each.isprintable() for each in words)
        ):
            raise MessageError("the command line of a subprocess is invalid")
        allowed = self._root.limits.subprocesses
        if allowed is not None and len(self._subprocesses) >= allowed:
            problem = f"the sandbox has reached its limit of {allowed} subprocesses; end some or raise it"
            return LimitError(problem, limit="subprocesses")
        subprocess = WorkerSubprocess(self._root, pid, self._control)
        try:
            self._host.admit(subprocess, [each[:MAX_LISTED_CHARACTERS] for each in words[:MAX_LISTED_WORDS]])
        except LimitError as error:  # plain copies, because a worker cannot import other classes
            return LimitError(str(error), limit=error.limit)
        except WetwareError as error:
            return LocalError(str(error))
        self._subprocesses[pid] = subprocess
        return None

    def _add_to_program(self, part: bytes) -> None:
        limits = self._root.limits
        allowed = MAX_PROGRAM_BYTES if limits.module_size is None else limits.module_size
        if len(self._program) + len(part) > min(allowed, MAX_PROGRAM_BYTES) or limits.subprocesses == 0:
            raise MessageError("a program is too large, or subprocesses are turned off")
        self._program += part
        self._host.count_traffic(len(part))
        if not part:
            self._compilation = self._loop.create_task(self._compile())

    async def _compile(self) -> None:
        result: object
        try:
            result = await self._host.compile(bytes(self._program))
        except Exception as error:  # noqa: BLE001 - or the process would wait forever
            result = str(error) or repr(error)
        self._program, self._compilation = bytearray(), None
        self._send(ToWorker.PROGRAM, 0, result)

    def _add_to_modules(self, part: bytes) -> None:
        if len(self._modules) + len(part) > MAX_MODULE_BYTES + MAX_MODULES * MODULE_OVERHEAD_BYTES:
            raise MessageError("the native modules are too large")
        self._modules += part
        self._host.count_traffic(len(part))
        if not part:
            self._linking = self._loop.create_task(self._link(decode_modules(self._modules)))

    async def _link(self, modules: Mapping[str, bytes]) -> None:
        try:
            check_sizes([*map(len, modules.values())], self._root.limits.module_size)
            described, chunks = await self._host.link(modules)
            self._send(ToWorker.INTERPRETER, 0, described)
            for chunk in chunks:
                await self._has_room.wait()
                await asyncio.sleep(0)  # that wait does not yield if it need not
                begun = time.thread_time_ns()
                self._send(ToWorker.INTERPRETER_PART, 0, chunk)
                self.cpu_ns += time.thread_time_ns() - begun
        except Exception as error:  # noqa: BLE001 - or the process would wait forever
            self._send(ToWorker.INTERPRETER, 0, linking_failure(error))
        self._modules, self._linking = bytearray(), None

    def close(self) -> None:
        """Stop serving, and end every wait. The process table ends the subprocesses with their root."""
        if self._is_closed:
            return
        self._is_closed = True
        self._host.close()
        self._loop.remove_writer(self._socket)
        self._unsent.clear()
        self._program.clear()
        self._modules.clear()
        self._subprocesses.clear()
        for task in (self._task, self._compilation, self._linking, self._kill_timer):
            if task is not None:
                task.cancel()
        for number in list(self._requests):
            self._answer(number, None)
        while self._streams:
            self._streams.popitem()[1].handle(ToNode.CLOSE, b"")
        while self._commands:
            self._commands.popitem()[1].has_ended.set()


def _check_reply(request: FileRequest, reply: FileReply) -> None:
    is_valid = True
    if request.operation.startswith("list"):  # a caller may join the names to a path of its own
        names = [each.name for each in reply.entries]
        is_valid = not any(name in ("", ".", "..") or "/" in name or "\0" in name for name in names)
        is_valid = is_valid and (not reply.content or U64.unpack(reply.content)[0] > request.offset)
    elif request.operation == "stat":
        is_valid = bool(reply.errno) or len(reply.entries) == 1
    if not is_valid:
        raise MessageError(f"the reply to {request.operation!r} is invalid")
