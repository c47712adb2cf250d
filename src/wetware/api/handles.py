"""The files and commands of an `AsyncSandbox`, which can be used from any event loop."""

from __future__ import annotations

import asyncio
import os
import posixpath
from collections import deque
from typing import TYPE_CHECKING, Final, Protocol, Self, TypeVar, Unpack

from wetware.blocking import call_on
from wetware.errors import LocalError, WetwareError
from wetware.sandbox.commands import Output
from wetware.sandbox.files import Files
from wetware.sandbox.run import DEFAULT_OUTPUT_BYTES
from wetware.sandbox.running import streaming

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Sequence

    from wetware.api.backends import Backend
    from wetware.sandbox.commands import Command, CommandInput, CommandOptions
    from wetware.sandbox.result import Result
    from wetware.schema.sandbox_capnp import Sandbox_FileResults
    from wetware.wasm.posix.sandbox_access import FileOperation

__all__ = ["AsyncCommand", "AsyncCommands", "SandboxFiles"]

_T = TypeVar("_T")

MAX_UNREAD_BYTES: Final = DEFAULT_OUTPUT_BYTES
_CHUNK_OVERHEAD_BYTES: Final = 200


class Use(Protocol):
    """Calls `work` with a sandbox's backend, on its event loop. It keeps the sandbox from being collected."""

    async def __call__(self, work: Callable[[Backend], Awaitable[_T]], /) -> _T: ...


def _inside(backend: Backend, path: str | os.PathLike[str] | None) -> str | os.PathLike[str]:
    """Resolve a path as the sandbox's code would at its start. A value of another type is refused later."""
    if backend.directory and isinstance(path, str | os.PathLike | None):
        return posixpath.join(backend.directory, path or "")
    return "" if path is None else path


class SandboxFiles(Files):
    """Sends each small step of a file operation to the sandbox's event loop."""

    def __init__(self, use: Use) -> None:
        self._use = use

    async def _call(
        self,
        operation: FileOperation,
        path: str | os.PathLike[str],
        offset: int = 0,
        content: bytes = b"",
        target: str | os.PathLike[str] = "",
    ) -> Sandbox_FileResults:
        async def call(backend: Backend) -> Sandbox_FileResults:
            old, new = _inside(backend, path), target and _inside(backend, target)
            return await (await backend.files())._call(operation, old, offset, content, new)  # noqa: SLF001 - of the base class

        return await self._use(call)

    async def _write_at(self, path: str | os.PathLike[str], offset: int, content: memoryview) -> None:
        async def call(backend: Backend) -> None:
            await (await backend.files())._write_at(_inside(backend, path), offset, content)  # noqa: SLF001 - as above

        await self._use(call)


class AsyncCommand:
    """A command in the background. `async for` yields its `Output`, and leaving `async with` kills it.

    It never waits for a reader. Beyond 8 MiB, its oldest unread output is dropped, and `stderr` says so.

    Attributes:
        pid: The number by which the sandbox's programs know it.
    """

    def __init__(self, command: Command, use: Use) -> None:
        self.pid, self._command, self._sandbox = command.pid, command, use
        self._loop, self._owner = asyncio.get_running_loop(), os.getpid()
        self._output = _UnreadOutput(command)

    async def _call(self, work: Coroutine[object, None, _T]) -> _T:
        if os.getpid() != self._owner:
            work.close()
            raise LocalError("this command belongs to the parent process: start a new one after a fork")
        return await call_on(self._loop, work)

    async def write(self, content: bytes | str) -> None:
        """Write to its standard input, waiting for space. Raises `BrokenError` if that is closed."""
        await self._call(self._command.write(content))

    async def close_stdin(self) -> None:
        """End its standard input, after all earlier writes."""
        await self._call(self._command.close_stdin())

    async def __aiter__(self) -> AsyncIterator[Output]:
        while output := await self._call(self._output.next()):
            yield output

    async def signal(self, number: int) -> None:
        """Send a signal to it, and to the processes that it has started."""
        await self._call(self._command.signal(number))

    async def kill(self) -> None:
        """Send SIGKILL, and wait for the exit."""
        if os.getpid() == self._owner:  # a forked child may leave its block too
            await self._call(self._command.kill())

    async def wait(self) -> int:
        """Return its exit code, or 128 plus a signal's number. Raises `WetwareError` if its sandbox ends."""
        return await self._call(self._command.wait())

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_error: object) -> None:
        await self.kill()


_collecting: set[asyncio.Task[None]] = set()


def _size_of(output: Output) -> int:
    return sum(map(len, output)) + _CHUNK_OVERHEAD_BYTES


class _UnreadOutput:
    """Reads a command's output ahead. Otherwise a server would stop once its log had filled the pipe."""

    def __init__(self, command: Command) -> None:
        self._chunks, self._changed = deque[Output](), asyncio.Event()
        self._size = self._dropped = 0
        self._failure: WetwareError | None = None
        _collecting.add(task := asyncio.create_task(self._collect(command)))
        task.add_done_callback(_collecting.discard)
        task.add_done_callback(lambda _: self._changed.set())
        self._task = task

    async def _collect(self, command: Command) -> None:
        try:
            async for output in command:
                self._chunks.append(output)
                self._size += _size_of(output)
                # A chunk goes only if it is wholly beyond the limit: a large one has the newest output too.
                while self._size - _size_of(self._chunks[0]) >= MAX_UNREAD_BYTES:
                    self._dropped += sum(map(len, self._take()))
                self._changed.set()
        except WetwareError as error:
            self._failure = error

    def _take(self) -> Output:
        self._size -= _size_of(self._chunks[0])
        return self._chunks.popleft()

    async def next(self) -> Output | None:
        while not self._chunks and not self._task.done():
            self._changed.clear()
            await self._changed.wait()
        if dropped := self._dropped:
            self._dropped = 0
            return Output(b"", f"wetware: {dropped} bytes of output were dropped, unread\n".encode())
        if not self._chunks and self._failure is not None:
            raise self._failure
        return self._take() if self._chunks else None


class AsyncCommands:
    """Runs commands in a sandbox, also several at once and during a snippet.

    A command is text for `bash -c`, or a list of a program and its arguments.
    """

    def __init__(self, use: Use) -> None:
        self._use = use

    async def run(self, command: str | Sequence[str], **given: Unpack[CommandInput]) -> Result:
        """Run a command to completion; see `Commands.run`. An exit code other than 0 raises no error."""

        async def run(on_output: Callable[[str], object] | None) -> Result:
            async def on_loop(backend: Backend) -> Result:
                inputs: CommandInput = {**given, "on_output": on_output}
                inputs["cwd"] = _inside(backend, given.get("cwd"))
                return await (await backend.commands()).run(command, **inputs)

            return await self._use(on_loop)

        return await streaming(run, given.get("on_output"))

    async def start(self, command: str | Sequence[str], **options: Unpack[CommandOptions]) -> AsyncCommand:
        """Start a command in the background, without a timeout; see `Commands.start`."""

        async def on_loop(backend: Backend) -> AsyncCommand:
            options["cwd"] = _inside(backend, options.get("cwd"))
            return AsyncCommand(await (await backend.commands()).start(command, **options), self._use)

        return await self._use(on_loop)
