"""Times a step of a remote session in the process's own time, which only its node can measure."""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Final

from wetware.capnp.client import hook_of
from wetware.capnp.rpc.membrane import deciding
from wetware.errors import WetwareError
from wetware.host.run_clock import elapsed_cap
from wetware.process.reasons import NODE_CPU, Limit
from wetware.sandbox.step_limits import expire
from wetware.schema.sandbox_capnp import Sandbox

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Iterable

    from wetware.capnp.client import Client

__all__ = ["remote_time_limit"]

_HEAD_START_SECONDS: Final = 0.05
"""This much of a step is elapsed time, so that a short one needs no further call."""


@contextlib.asynccontextmanager
async def remote_time_limit(
    sandbox: Callable[[], Client],
    seconds: float,
    granted: Iterable[Client],
    on_starved: Callable[[Limit], object],
) -> AsyncIterator[asyncio.Timeout]:
    """Like `own_time_limit`. With a node or a leash that refuses the timer, elapsed time counts."""
    approvals = deciding(granted)
    head_start = min(_HEAD_START_SECONDS, seconds / 10)

    async def watch(credited: float) -> None:
        left = seconds - head_start
        while left > 0:
            if await _starves(sandbox, left):
                on_starved(Limit(NODE_CPU))
                break
            # The node cannot see this program's leashes, so it has counted the waits for their approval.
            waited = sum(each.seconds for each in approvals)
            left = max(waited - credited, _HEAD_START_SECONDS) if waited > credited else 0
            credited = waited
        await expire(limit)

    def start_watch(credited: float) -> None:
        timers.callback(asyncio.create_task(watch(credited)).cancel)

    async with asyncio.timeout(None) as limit:
        with contextlib.ExitStack() as timers:
            before = sum(each.seconds for each in approvals)
            timers.callback(asyncio.get_running_loop().call_later(head_start, start_watch, before).cancel)
            yield limit


async def _starves(sandbox: Callable[[], Client], seconds: float) -> bool:
    """Wait until a process has had some time. Return True if the bound on elapsed time comes first."""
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
