"""Lets a session's `Files` and `Commands` work on a kept sandbox."""

from __future__ import annotations

import errno
from contextlib import nullcontext
from typing import TYPE_CHECKING, TypeVar

from wetware.sandbox.commands import Command, Commands
from wetware.sandbox.connection import Connection, os_error
from wetware.sandbox.files import Files
from wetware.sandbox.running import start_task
from wetware.sandbox.step_meter import StepMeter
from wetware.wasm.limits import Limits

if TYPE_CHECKING:
    from collections.abc import Awaitable

    from wetware.kept.client import Wait
    from wetware.schema.kept_capnp import KeptSandbox
    from wetware.schema.sandbox_capnp import Command as CommandClient

__all__ = ["KeptConnection"]

_T = TypeVar("_T")


class KeptConnection(Connection):
    """The connection to a kept sandbox. Any call can be slow, because it may wake the sandbox.

    Attributes:
        files, commands: The sandbox's. The results of commands report no CPU time and no memory.
    """

    def __init__(self, sandbox: KeptSandbox, wait: Wait) -> None:
        self.sandbox = self._kept = sandbox
        self.meter = StepMeter(None, Limits())
        self.files = Files(lambda: nullcontext(self))
        self.commands = Commands(lambda: nullcontext(self), starts_may_queue=True)
        self._wait = wait

    async def wait(self, call: Awaitable[_T]) -> _T:
        return await self._wait(call)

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
