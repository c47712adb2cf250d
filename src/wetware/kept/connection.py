"""Lets a session's `Files` and `Commands` work on a kept sandbox."""

from __future__ import annotations

import errno
from contextlib import nullcontext
from typing import TYPE_CHECKING, TypeVar

from wetware.kept.client import Wait, start_or_withdraw
from wetware.sandbox.commands import Command, Commands
from wetware.sandbox.connection import Connection, os_error
from wetware.sandbox.files import Files
from wetware.sandbox.running import start_task
from wetware.sandbox.step_meter import StepMeter
from wetware.wasm.limits import Limits

if TYPE_CHECKING:
    from collections.abc import Awaitable

    from wetware.schema.kept_capnp import KeptSandbox
    from wetware.schema.sandbox_capnp import Command as CommandClient
    from wetware.schema.sandbox_capnp import Sandbox_StartParams_Fields, Sandbox_StartResults

__all__ = ["KeptConnection"]

_T = TypeVar("_T")


class KeptConnection(Connection):
    """The connection to a kept sandbox. Any call can be slow, because it may wake the sandbox."""

    def __init__(self, sandbox: KeptSandbox, wait: Wait) -> None:
        self.sandbox = self._kept = sandbox
        self.meter = StepMeter(None, Limits())
        self._wait = wait

    async def wait(self, call: Awaitable[_T]) -> _T:
        return await self._wait(call)

    async def start(self, request: Sandbox_StartParams_Fields) -> Sandbox_StartResults:
        return await self._wait(start_or_withdraw(self.sandbox.start(**request)))

    def files(self) -> Files:
        """Return the sandbox's files. As an attribute, they would form a cycle that keeps the capability."""
        return Files(lambda: nullcontext(self))

    def commands(self) -> Commands:
        """Return the sandbox's commands. Their results report no CPU time and no memory."""
        return Commands(lambda: nullcontext(self), starts_may_queue=True)

    async def attach(self, pid: int) -> Command:
        """See `KeptSandbox.attach`."""
        client = (await self.call(self._kept.attach(pid=pid))).command if 0 < pid < 1 << 32 else None
        if not client:
            raise os_error(errno.ESRCH, problem=f"the sandbox has no running command {pid}")
        return _AttachedCommand(self, client, pid)


class _AttachedCommand(Command):
    """Stops waiting for the exit once it is unused. Otherwise each `attach` would leave a call open."""

    def __init__(self, connection: Connection, client: CommandClient, pid: int) -> None:
        super().__init__(connection, client, pid, start_task(connection.wait(client.wait())))

    def __del__(self) -> None:
        if not (loop := self._exit.get_loop()).is_closed():
            loop.call_soon_threadsafe(self._exit.cancel)
