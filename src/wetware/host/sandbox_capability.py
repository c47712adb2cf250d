"""Serves the files and commands of a sandbox, as `sandbox.capnp`. Local sessions use it too.

Invariants:

1. Only the spawner of a process gets this capability. It cannot be derived from a `Process`.
2. Each call moves a bounded amount of data. The buffers of commands are charged to the sandbox.
3. A background job does not prolong its command: its later output is discarded.
"""

from __future__ import annotations

import asyncio
import errno
import os
from functools import cached_property
from typing import TYPE_CHECKING, Final, Protocol, cast, get_args

from wetware.base.uninterrupted import shield
from wetware.errors import BrokenError, ClosedError, LimitError, LocalError
from wetware.host.handle_charge import charge_for
from wetware.host.run_clock import own_time
from wetware.process.reasons import NODE_CPU
from wetware.schema.sandbox_capnp import Command_Server, Sandbox_Server
from wetware.wasm.files.file_types import MAX_PATH_BYTES
from wetware.wasm.limits import INPUT_BUFFER_BYTES
from wetware.wasm.posix.sandbox_access import (
    CHUNK_BYTES,
    CommandRequest,
    FileOperation,
    FileRequest,
    bytes_of,
    text_of,
)
from wetware.wasm.streams.inputs import PipeInput
from wetware.wasm.streams.outputs import PipeOutput

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from wetware.host.process import Process
    from wetware.host.sandbox_ports import PortConnections
    from wetware.schema import sandbox_capnp as wire
    from wetware.schema.core_capnp import Limits, State, State_Server
    from wetware.wasm.posix.sandbox_access import SandboxAccess, StartedCommand
    from wetware.wasm.streams.waker import Waker

__all__ = ["MAX_COMMANDS", "SandboxFacade"]

MAX_COMMANDS: Final = 64
"""The maximum number of a sandbox's commands that run or have unread output."""
MAX_ARGUMENT_BYTES: Final = 2 << 20
LATE_OUTPUT_SECONDS: Final = 0.25
"""How long to wait for output after a command's exit, for example from `> >(tee log)`."""
_ARGUMENT_OVERHEAD_BYTES: Final = 64
_COMMAND_BYTES: Final = 2 * CHUNK_BYTES + INPUT_BUFFER_BYTES
_MAX_OFFSET: Final = 1 << 62
_MAX_SIGNAL: Final = 31


class _States(Protocol):
    async def keep_files(
        self, process: Process, start: State, lower: Limits, check: Callable[[], None]
    ) -> State_Server: ...


class SandboxFacade(Sandbox_Server):
    """The files and commands of a Python process. It stops working when that process ends."""

    def __init__(
        self,
        process: Process,
        check_account: Callable[[], None] = lambda: None,
        states: Callable[[], _States] | None = None,
    ) -> None:
        self._states = states
        self._process, self._check_account = process, check_account
        self._charge = charge_for(process)
        self._commands: set[_Streams] = set()
        self._timers = asyncio.Semaphore(MAX_COMMANDS + 1)
        self._report_buffers: Callable[[int], None] | None = None

    async def file(
        self,
        *,
        operation: str,
        path: memoryview,
        offset: int,
        content: memoryview,
        target: memoryview,
        context: object,
        max_content: int = CHUNK_BYTES,  # only a direct caller can pass it
    ) -> wire.Sandbox_FileResults_Fields:
        self.check_running()
        if max(len(path), len(target)) > MAX_PATH_BYTES:
            return {"errno": errno.ENAMETOOLONG}
        is_bounded = len(content) <= max_content and offset <= _MAX_OFFSET
        if operation not in get_args(FileOperation) or not is_bounded or 0 in bytes(path) + bytes(target):
            return {"errno": errno.EINVAL}
        reply = await self._access.file(
            FileRequest(
                cast("FileOperation", operation), text_of(path), offset, bytes(content), text_of(target)
            )
        )
        self.check_running()
        return {
            "errno": reply.errno,
            "content": reply.content,
            "entries": [
                {"name": bytes_of(name), "mode": mode, "size": size, "modified": modified}
                for name, mode, size, modified in reply.entries
            ],
        }

    async def start(
        self,
        *,
        argv: Iterable[memoryview],
        env: Iterable[memoryview],
        cwd: memoryview,
        merge_stderr: bool,
        timeout: float = 0.0,  # noqa: ASYNC109 - a session's client enforces its step limits
        context: object,
    ) -> wire.Sandbox_StartResults_Fields:
        self.check_running()
        streams = self._new_streams(merge_stderr=merge_stderr)
        try:
            variables = dict(each.partition("=")[::2] for each in _arguments(env))
            request = CommandRequest(_arguments(argv), variables, *_arguments([cwd]))
            if not request.argv:
                raise LocalError("the command is empty: name a program")
            started = await self._access.start(request, streams.stdin, streams.stdout, streams.stderr)
        except BaseException as error:
            self.free(streams)
            if not isinstance(error, OSError):
                raise
            problem = (error.strerror or str(error)).encode(errors="backslashreplace").decode()
            if error.filename:
                problem = f"{error.filename!r:.200}: {problem}"
            return {"errno": error.errno or errno.EIO, "problem": problem}
        return {"command": _CommandFacade(self, started, streams), "pid": started.pid}

    async def keep_files(
        self, *, start: State, limits: Limits, context: object
    ) -> wire.Sandbox_KeepFilesResults_Fields:
        self.check_running()
        states, self._states = self._states, None
        if states is None:
            raise LocalError("the sandbox's files are already kept: use the `State` of the first call")
        return {"state": await states().keep_files(self._process, start, limits, self._check_account)}

    async def timer(self, *, seconds: float, context: object) -> wire.Sandbox_TimerResults_Fields:
        self.check_running()
        if not seconds > 0:
            raise LocalError(f"invalid timer of {seconds} s: use a positive number")
        if self._timers.locked():
            raise LimitError("the sandbox has a timer for each possible step: cancel one", limit="timers")
        async with self._timers:
            clock = asyncio.create_task(own_time(self._process, seconds))
            ended = asyncio.create_task(self._process.monitor())  # or it would be sampled, and kept, for ever
            try:
                await asyncio.wait([clock, ended], return_when=asyncio.FIRST_COMPLETED)
            finally:
                clock.cancel()
                ended.cancel()
        if not clock.done():
            ended.result()  # it may have too many monitors
        self.check_running()
        return {"starved": clock.result().which == NODE_CPU}

    async def connect(
        self, *, port: int, request: memoryview, is_visitor: bool, context: object
    ) -> wire.Ports_ConnectResults_Fields:
        self.check_running()
        return await self._connections.connect(port, request, self.check_running, is_visitor=is_visitor)

    @cached_property
    def _connections(self) -> PortConnections:
        from wetware.host.sandbox_ports import PortConnections

        return PortConnections(self._access, self._process.buffers)

    @cached_property
    def _access(self) -> SandboxAccess:
        from wetware.host.sandbox_access import access_to  # slow to import, and many sessions never need it

        return access_to(self._process)

    def _new_streams(self, *, merge_stderr: bool) -> _Streams:
        if len(self._commands) >= MAX_COMMANDS:
            raise LimitError(
                f"the sandbox has {MAX_COMMANDS} commands that run or have unread output: close one",
                limit="commands",
                used=MAX_COMMANDS + 1,
                allowed=MAX_COMMANDS,
            )
        commands, streams = self._commands, _Streams(merge_stderr=merge_stderr)
        commands.add(streams)
        if self._report_buffers is None:
            self._report_buffers = self._process.buffers.add_source(lambda: len(commands) * _COMMAND_BYTES)
        self._report_buffers(_COMMAND_BYTES)
        return streams

    def free(self, streams: _Streams) -> None:
        """Empty the buffers of a command, and stop charging for them."""
        streams.end()
        streams.read()
        self._commands.discard(streams)

    def check_running(self) -> None:
        """Raise `ClosedError` if the sandbox has ended, or `FailedError` if its holder is revoked."""
        if not self._process.entry.live:
            raise ClosedError("the sandbox has ended; create a new one")
        self._check_account()


def _arguments(given: Iterable[memoryview]) -> tuple[str, ...]:
    """Decode strings. They are counted first, because a small message can list the same bytes many times."""
    texts, size = [], 0
    for each in given:
        size += len(each) + _ARGUMENT_OVERHEAD_BYTES
        if size > MAX_ARGUMENT_BYTES:
            raise OSError(errno.E2BIG, os.strerror(errno.E2BIG))
        texts.append(text_of(each))
        if "\0" in texts[-1]:
            raise OSError(errno.EINVAL, "a command, its directory and its environment cannot contain NUL")
    return tuple(texts)


class _CommandOutput(PipeOutput):
    """A pipe that discards what is written after it was closed."""

    __slots__ = ()

    @property
    def ended(self) -> bool:
        return self._ended

    def write(self, waker: Waker, content: bytes) -> int | None:
        return len(content) if self._ended else super().write(waker, content)


class _Streams:
    """The standard streams of a command."""

    def __init__(self, *, merge_stderr: bool) -> None:
        self.stdin = PipeInput()
        self.stdout = _CommandOutput(CHUNK_BYTES)
        self.stderr = self.stdout if merge_stderr else _CommandOutput(CHUNK_BYTES)

    @property
    def ended(self) -> bool:
        return self.stdout.ended and self.stderr.ended

    def read(self) -> tuple[bytes, bytes]:
        return self.stdout.read_nowait(), b"" if self.stderr is self.stdout else self.stderr.read_nowait()

    def end(self) -> None:
        self.stdin.feed_eof()
        self.stdin.close()
        self.stdout.close()
        self.stderr.close()


class _CommandFacade(Command_Server):
    def __init__(self, sandbox: SandboxFacade, started: StartedCommand, streams: _Streams) -> None:
        self._sandbox, self._started, self._streams = sandbox, started, streams
        self._is_read = False
        self._exit = asyncio.ensure_future(started.wait())
        self._exit.add_done_callback(self._on_exit)

    def _on_exit(self, _exit: object) -> None:
        if self._is_read:
            self._sandbox.free(self._streams)
        elif not self._streams.ended:
            self._exit.get_loop().call_later(LATE_OUTPUT_SECONDS, self._streams.end)

    def released(self) -> None:
        self._sandbox.free(self._streams)

    async def write(
        self, *, content: memoryview, last: bool, context: object
    ) -> wire.Command_WriteResults_Fields:
        self._sandbox.check_running()
        if len(content) > CHUNK_BYTES:
            raise LocalError(f"cannot write {len(content)} bytes in one call: send at most {CHUNK_BYTES}")
        try:
            await self._streams.stdin.feed(bytes(content))
        except BrokenError, ClosedError:
            return {"refused": True}
        if last:
            self._streams.stdin.feed_eof()
        return {}

    async def read(self, *, context: object) -> wire.Command_ReadResults_Fields:
        streams = self._streams
        while True:
            # In this order, because another thread may write or close between any two of these lines.
            waiter: asyncio.Future[None] = self._exit.get_loop().create_future()
            streams.stdout.notify_on_data(waiter)
            streams.stderr.notify_on_data(waiter)
            ended = streams.ended
            stdout, stderr = streams.read()
            if ended or stdout or stderr:
                waiter.cancel()
                break
            await waiter
        self._is_read = ended
        if ended and self._exit.done():
            self._sandbox.free(streams)
        return {"stdout": stdout, "stderr": stderr, "ended": ended}

    async def signal(self, *, number: int, context: object) -> None:
        if not 0 < number <= _MAX_SIGNAL:
            raise LocalError(f"invalid signal {number}: use a number from 1 to {_MAX_SIGNAL}")
        self._started.signal(number)

    async def wait(self, *, context: object) -> wire.Command_WaitResults_Fields:
        code = await shield(self._exit)
        self._sandbox.check_running()
        return {"exit_code": code}
