"""Time limits that exclude time spent waiting for approval.

A granted capability may be wrapped in a proxy (a leash) that delays a call until a person approves it.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING

from wetware.base.deadline import Deadline
from wetware.spawn.options import capability_of

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterable
    from contextlib import AbstractAsyncContextManager

__all__ = ["deadline_excluding_approval_waits", "timeout_excluding_approval_waits"]


def deadline_excluding_approval_waits(seconds: float | None, given: Iterable[object]) -> Deadline | None:
    """Return a deadline that pauses while any of the `given` capabilities waits for approval.

    Returns None if there is no time limit, or if no capability can wait for approval.
    """
    if seconds is None:
        return None
    from wetware.capnp.rpc.membrane import deciding

    watches = deciding(capability_of(what) for what in given)
    return Deadline(seconds, lambda: sum(watch.seconds for watch in watches)) if watches else None


def timeout_excluding_approval_waits(
    seconds: float, given: Iterable[object]
) -> AbstractAsyncContextManager[asyncio.Timeout]:
    """Like `asyncio.timeout`, but pause while any of the `given` capabilities waits for approval."""
    deadline = deadline_excluding_approval_waits(seconds, given) if given else None
    return asyncio.timeout(seconds) if deadline is None else _pausing_time_limit(seconds, deadline)


@contextlib.asynccontextmanager
async def _pausing_time_limit(seconds: float, deadline: Deadline) -> AsyncIterator[asyncio.Timeout]:
    loop = asyncio.get_running_loop()
    async with asyncio.timeout(None) as limit:

        def check_deadline() -> None:
            if left := deadline.seconds_left():
                timers.append(loop.call_later(left, check_deadline))
            else:
                limit.reschedule(loop.time())

        timers = [loop.call_later(seconds, check_deadline)]
        try:
            yield limit
        finally:
            timers[-1].cancel()
