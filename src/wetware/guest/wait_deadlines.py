"""Finds the timeouts that will cancel a durable function's waits, so that senders can refuse late answers.

It follows the path of a cancellation through asyncio's private attributes. A wait that it does not reach,
such as one behind `asyncio.shield`, has no deadline. Tests: `tests/work/test_function_timers.py`.
"""

from __future__ import annotations

import asyncio
import math
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterable

__all__ = ["cancellation_times", "seconds_until_last_poll"]

LAST_POLL_SECONDS: Final = 0.2
"""How long before a wait's deadline a running function asks the host for answers once more."""


def seconds_until_last_poll(deadlines: Iterable[float], now: float) -> float:
    """Return how soon the function must report, so that no timeout overtakes an accepted answer."""
    delays = (deadline - LAST_POLL_SECONDS - now for deadline in deadlines)
    return min((delay for delay in delays if delay > 0), default=math.inf)


def cancellation_times(timers: Iterable[asyncio.TimerHandle]) -> dict[object, float]:
    """Return the loop time at which `asyncio.timeout` or `wait_for` cancels each future that it covers."""
    times: dict[object, float] = {}
    groups = _tasks_by_group_future()
    for timer in sorted(timers):
        timeout = getattr(getattr(timer, "_callback", None), "__self__", None)
        pending = [vars(timeout).get("_task")] if isinstance(timeout, asyncio.Timeout) else []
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
