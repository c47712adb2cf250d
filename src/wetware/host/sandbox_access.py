"""Connects the host to the sandbox of a Python process."""

from __future__ import annotations

import asyncio
import contextlib
import os
from typing import TYPE_CHECKING, cast

from wetware.base.uninterrupted import uninterrupted
from wetware.host.subprocesses import sandbox_of, start_command
from wetware.wasm.posix.file_requests import perform
from wetware.wasm.posix.port_bridge import PortBridge

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.host.process import Process
    from wetware.wasm.posix.sandbox import Sandbox
    from wetware.wasm.posix.sandbox_access import (
        CommandRequest,
        FileReply,
        FileRequest,
        SandboxAccess,
        StartedCommand,
    )
    from wetware.wasm.runtime.fiber import Fiber
    from wetware.wasm.streams.inputs import Input
    from wetware.wasm.streams.outputs import Output

__all__ = ["access_to"]


class _SharedAccess:
    def __init__(self, process: Process) -> None:
        self._process = process
        self._one_thread = asyncio.Lock()

    @property
    def is_ending(self) -> bool:
        root = cast("Fiber", self._process.fiber)
        return root.ending is not None or (root.posix is not None and root.posix.sandbox.is_closed)

    async def file(self, request: FileRequest) -> FileReply:
        def charged() -> FileReply:
            with sandbox.charging_cpu():
                return perform(sandbox.files, request)

        async with self._one_thread:  # a cancelled request keeps its turn, so it cannot take more threads
            sandbox = await sandbox_of(self._process)
            reply = await uninterrupted(asyncio.to_thread(charged))
        if sandbox.is_closed or sandbox.root_fiber.ending is not None:  # or its end would look like EIO
            await self._process.wait()
        return reply

    async def start(
        self, request: CommandRequest, stdin: Input, stdout: Output, stderr: Output
    ) -> StartedCommand:
        argv, env, cwd = request
        sandbox = await sandbox_of(self._process)
        started = await start_command(
            self._process, argv, env=env, cwd=cwd or None, stdin=stdin, stdout=stdout, stderr=stderr
        )
        return _SharedCommand(started, sandbox, self._process)

    async def connect(
        self, port: int, request: bytes, source: Input, output: Output, on_cut: Callable[[], None]
    ) -> Callable[[bool], None]:
        def later(callback: Callable[[], object]) -> None:
            with contextlib.suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(callback)

        loop = asyncio.get_running_loop()
        sandbox = await sandbox_of(self._process)  # only then may this thread charge memory to the root
        bridge = PortBridge(sandbox, source, output, later, on_cut)
        if number := bridge.connect(port, request):
            raise OSError(number, os.strerror(number))
        return lambda resets: bridge.close(resets=resets)


class _SharedCommand:
    def __init__(self, started: StartedCommand, sandbox: Sandbox, root: Process) -> None:
        self.pid, self.signal = started.pid, started.signal
        self._started, self._sandbox, self._root = started, sandbox, root

    async def wait(self) -> int:
        code = await self._started.wait()
        if self._sandbox.is_closed:  # or the sandbox's end would look like a plain SIGKILL of the command
            await self._root.wait()
        return code


def access_to(process: Process) -> SandboxAccess:
    """Return the files and commands of a process."""
    if process.isolated:
        from wetware.host.isolated_subprocesses import sandbox_server_of  # most nodes never need it

        return sandbox_server_of(process)
    return _SharedAccess(process)
