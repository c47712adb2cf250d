"""Times a step in its process's own time, which only its node can measure."""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Final

from wetware.capnp.client import hook_of
from wetware.capnp.rpc.membrane import deciding
from wetware.errors import WetwareError
from wetware.host.run_clock import elapsed_cap
from wetware.process.reasons import NODE_CPU, Limit, deadline_reached
from wetware.sandbox.step_limits import expire

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Iterable

    from wetware.capnp.client import Client

__all__ = ["own_time_limit", "remote_time"]

_HEAD_START_SECONDS: Final = 0.05
"""At most this much of a step is elapsed time, so that a short one needs no clock and no further call."""


@contextlib.asynccontextmanager
async def own_time_limit(
    sleep: Callable[[float], Awaitable[Limit]], seconds: float, on_starved: Callable[[Limit], object]
) -> AsyncIterator[asyncio.Timeout]:
    """Like `asyncio.timeout`, by a function that sleeps in a process's own time and returns the verdict."""
    head_start = min(_HEAD_START_SECONDS, seconds / 10)
    waiting: asyncio.TimerHandle | asyncio.Task[None]

    async def watch() -> None:
        verdict = await sleep(seconds - head_start)
        if verdict.which == NODE_CPU:
            on_starved(verdict)
        await expire(limit, verdict)

    def start_watch() -> None:
        nonlocal waiting
        waiting = asyncio.create_task(watch())

    async with asyncio.timeout(None) as limit:
        waiting = asyncio.get_running_loop().call_later(head_start, start_watch)
        try:
            yield limit
        finally:
            waiting.cancel()


async def remote_time(sandbox: Callable[[], Client], seconds: float, granted: Iterable[Client]) -> Limit:
    """Like `own_time`, on another node. If that or a leash refuses the timer, elapsed time counts."""
    approvals = deciding(granted)
    while seconds > 0:
        before = sum(each.seconds for each in approvals)
        if await _starves(sandbox, seconds):
            return Limit(NODE_CPU)
        # The node cannot see this program's leashes, so it has counted the waits for their approval.
        waited = sum(each.seconds for each in approvals) - before
        seconds = waited and max(waited, _HEAD_START_SECONDS)
    return deadline_reached()


async def _starves(sandbox: Callable[[], Client], seconds: float) -> bool:
    """Wait until a process has had some time. Return True if the bound on elapsed time comes first."""
    from wetware.schema.sandbox_capnp import Sandbox  # the schemas are slow to import

    loop = asyncio.get_running_loop()
    began = loop.time()
    try:
        async with asyncio.timeout(elapsed_cap(seconds)):  # the node may never answer
            return (await Sandbox(hook_of(sandbox())).timer(seconds=seconds)).starved
    except TimeoutError:
        return True
    except WetwareError:
        await asyncio.sleep(began + seconds - loop.time())
        return False
