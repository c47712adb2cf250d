"""Finds the timeouts that will cancel a durable function's waits, so that senders can refuse late answers.

It follows the path of a cancellation through asyncio's private attributes. A wait that it does not reach,
such as one behind `asyncio.shield`, has no deadline. Tests: `tests/work/test_function_timers.py`.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

__all__ = ["cancellation_times", "guard_timeouts"]


class _GuardedTimeout:
    """The callback of a timeout's timer. It does nothing if `postpone` takes the timer, to run it again."""

    def __init__(self, timer: asyncio.TimerHandle, postpone: Callable[[asyncio.TimerHandle], bool]) -> None:
        self._timer = timer
        self._postpone = postpone
        self._expire: Callable[[], None] = timer._callback  # type: ignore[attr-defined]  # noqa: SLF001 - private to asyncio
        self.__self__ = _timeout_of(timer)

    def __call__(self) -> None:
        if not self._postpone(self._timer):
            self._expire()


def _timeout_of(handle: asyncio.Handle) -> asyncio.Timeout | None:
    owner = getattr(getattr(handle, "_callback", None), "__self__", None)
    return owner if isinstance(owner, asyncio.Timeout) else None


def guard_timeouts(
    timers: Iterable[asyncio.TimerHandle], postpone: Callable[[asyncio.TimerHandle], bool]
) -> None:
    """Make the timers of `asyncio.timeout` and `wait_for` expire only if `postpone` returns False."""
    for timer in timers:
        if _timeout_of(timer) is not None and not isinstance(timer._callback, _GuardedTimeout):  # type: ignore[attr-defined]  # noqa: SLF001 - private to asyncio
            timer._callback = _GuardedTimeout(timer, postpone)  # type: ignore[attr-defined]  # noqa: SLF001 - as above


def cancellation_times(timers: Iterable[asyncio.TimerHandle]) -> dict[object, float]:
    """Return the loop time at which `asyncio.timeout` or `wait_for` cancels each future that it covers."""
    times: dict[object, float] = {}
    groups = _tasks_by_group_future()
    for timer in sorted(timers):
        timeout = _timeout_of(timer)
        pending = [] if timeout is None else [vars(timeout).get("_task")]
        while pending:
            future = pending.pop()
            if future is not None and future not in times:
                times[future] = timer.when()
                pending.append(getattr(future, "_fut_waiter", None))  # of a task
                pending += getattr(future, "_children", ())  # of `gather`
                pending += groups.get(future, ())
    return times


def _tasks_by_group_future() -> dict[object, set[object]]:
    """Return the tasks of each `TaskGroup`, by the future that the end of its block waits for."""
    owners = (
        getattr(callback, "__self__", None)
        for task in asyncio.all_tasks()
        for callback, _ in getattr(task, "_callbacks", None) or ()
    )
    groups = (vars(owner) for owner in owners if isinstance(owner, asyncio.TaskGroup))
    return {group["_on_completed_fut"]: group["_tasks"] for group in groups}
