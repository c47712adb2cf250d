"""The step limits of a kept sandbox's commands. Its node enforces them, because commands outlive clients."""

from __future__ import annotations

import asyncio
import contextlib
from dataclasses import dataclass
from typing import TYPE_CHECKING

from wetware.host.run_clock import own_time
from wetware.sandbox.run import DEFAULT_DEADLINE_SECONDS
from wetware.sandbox.step_limits import CpuWatch

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator

    from wetware.host.process import Process
    from wetware.process.reasons import Limit
    from wetware.wasm.limits import Limits

__all__ = ["Steps"]


@dataclass(eq=False, slots=True)
class _Share:
    seconds: float = 0.0


class Steps:
    """The snippets and commands that run in one sandbox.

    The sandbox's CPU time counts for the newest of them. Otherwise an idle server would be killed for the
    work of its clients.

    Args:
        limits: The template's step limits.
        caps_commands: Whether their deadline also shortens a command's timeout. The default one does not.
        process: The sandbox's process.
    """

    def __init__(self, limits: Limits, process: Process, *, caps_commands: bool) -> None:
        self.limits, self._process, self._caps_commands = limits, process, caps_commands
        self._shares: list[_Share] = []
        self._counted = 0.0

    def allowed_seconds(self, asked: float | None) -> float | None:
        """Return the timeout of a snippet. A request cannot exceed the template's deadline."""
        return asked if asked is None or self.limits.deadline is None else min(asked, self.limits.deadline)

    def _count(self) -> None:
        if self.limits.cpu is not None:
            before, self._counted = self._counted, self._process.cpu_and_memory()[0]
            if self._shares:
                self._shares[-1].seconds += self._counted - before

    @contextlib.contextmanager
    def running(self) -> Iterator[_Share]:
        """Count a step's CPU time during the block."""
        self._count()
        self._shares.append(share := _Share())
        try:
            yield share
        finally:
            self._count()
            self._shares.remove(share)

    @contextlib.contextmanager
    def limiting(self, timeout: float, stop: Callable[[Limit], Awaitable[None]]) -> Iterator[None]:
        """Call `stop` if a command exceeds its time or CPU time. For `timeout`, see `Sandbox.start`."""
        deadline = self.limits.deadline or DEFAULT_DEADLINE_SECONDS
        seconds = deadline if not timeout > 0 else min(timeout, deadline) if self._caps_commands else timeout

        async def watch_time() -> None:
            await stop(await own_time(self._process, seconds))

        async def measure() -> tuple[float, int]:
            self._count()
            return share.seconds, 0

        with self.running() as share, contextlib.ExitStack() as tasks:
            tasks.callback(asyncio.create_task(watch_time()).cancel)
            if self.limits.cpu is not None:
                tasks.callback(CpuWatch(measure, 0.0, self.limits.cpu, stop).cancel)
            yield
