"""The limits on each snippet (step) of a persistent interpreter.

The host measures the process's CPU time, for all threads together. It also does so between steps, because a
snippet can write its own reply and keep running.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
from dataclasses import fields
from typing import TYPE_CHECKING, Final

from wetware.errors import LocalError, WetwareError
from wetware.process.reasons import Limit
from wetware.wasm.limits import DEFAULT_LIMITS, Limits

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Mapping

__all__ = ["MIN_CPU_BETWEEN_STEPS", "CpuWatch", "checked_step_limits", "expire", "step_values"]

MIN_CPU_BETWEEN_STEPS: Final = 1.0
"""The seconds of CPU time that an interpreter may always use after a reply, for example to free memory."""
_STEP_LIMITS: Final = ("deadline", "cpu", "output")
_BUSY_CHECK_SECONDS: Final = 0.01
_IDLE_CHECK_SECONDS: Final = 0.25
_CORES: Final = max(8, os.cpu_count() or 1)  # a remote node may have more than this machine


def checked_step_limits(given: Limits | Mapping[str, object] | None) -> Limits:
    """Convert the argument `step_limits`. Raises `LocalError` for a limit that cannot apply to one step."""
    limits = Limits.of(given)
    for name in (field.name for field in fields(Limits)):
        if name not in _STEP_LIMITS and getattr(limits, name) != getattr(DEFAULT_LIMITS, name):
            raise LocalError(f"step_limits takes only {', '.join(_STEP_LIMITS)}: pass {name} in `limits`")
    return limits


def step_values(limits: Limits) -> dict[str, float]:
    """Return the step limits that are set, by name."""
    return {name: value for name, value in limits.as_dict().items() if name in _STEP_LIMITS}


async def expire(limit: asyncio.Timeout, _why: Limit) -> None:
    """Make a timeout expire now: the `stop` of a `CpuWatch` over a step."""
    if not limit.expired():
        limit.reschedule(0)


class CpuWatch:
    """Calls a function once a process has used a given amount of CPU time.

    Args:
        measure: Returns the process's total CPU time, and its memory.
        used: The CPU time from which to count; None for the first measurement.
        allowed: The seconds of CPU time that the process may use from then on.
        stop: Called with the limit that was exceeded.
        spent: The part of `allowed` that counts as used at that first measurement.

    Attributes:
        exceeded: That limit, or None.
        start: The CPU time from which it counts, once that is known.
    """

    def __init__(
        self,
        measure: Callable[[], Awaitable[tuple[float, int]]],
        used: float | None,
        allowed: float,
        stop: Callable[[Limit], Awaitable[None]],
        spent: float = 0.0,
    ) -> None:
        self.start = used
        self.exceeded: Limit | None = None
        self._measure, self._stop = measure, stop
        # Most watches end before their first measurement, and a timer is much cheaper than a task.
        delay = 0.0 if used is None else allowed / _CORES
        self._waiting: asyncio.TimerHandle | asyncio.Task[None] | None = (
            asyncio.get_running_loop().call_later(delay, self._begin, spent, allowed)
        )

    def _begin(self, spent: float, allowed: float) -> None:
        self._waiting = asyncio.create_task(self._watch(spent, allowed))

    def cancel(self) -> None:
        """Stop watching."""
        if self._waiting is not None:
            self._waiting.cancel()
            self._waiting = None  # the cancelled task refers to this object, which would keep the process

    async def _watch(self, spent: float, allowed: float) -> None:
        used = delay = 0.0
        while used <= allowed:
            await asyncio.sleep(delay)
            before = used
            with contextlib.suppress(WetwareError):  # a remote node may answer the next time
                total, _ = await self._measure()
                self.start = total - spent if self.start is None else self.start
                used = total - self.start
            # Subprocesses can use all cores at once. Without the minimum, a process that sleeps just below
            # its limit would keep the host busy.
            delay = max(
                (allowed - used) / _CORES, _IDLE_CHECK_SECONDS if used == before else _BUSY_CHECK_SECONDS
            )
        self.exceeded = Limit("cpu", used, allowed)
        with contextlib.suppress(WetwareError):  # the process was lost with its node
            await self._stop(self.exceeded)
