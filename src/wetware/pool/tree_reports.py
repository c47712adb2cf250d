"""Reports the combined status of a guest's supervisors to its host. In a client, this does nothing."""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Final

from wetware.spawn.tree_status import REPORT_SENDERS, combine

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable

    from wetware.pool.core.supervision import Supervision

__all__ = ["reporting"]

MIN_INTERVAL_SECONDS: Final = 0.1


class _Reporter:
    """Reports on the supervisors of one event loop, until none is left."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.supervisors: list[Supervision] = []
        self.changed = asyncio.Event()
        self._task = loop.create_task(self._run(loop), name="supervision reports")

    async def _run(self, loop: asyncio.AbstractEventLoop) -> None:
        changed_at = loop.time()
        try:
            while True:
                self.changed.clear()
                status = combine([each.status(loop.time()) for each in self.supervisors])
                for send in REPORT_SENDERS:
                    await send(status)
                if not (self.supervisors or self.changed.is_set()):
                    return
                await asyncio.sleep(MIN_INTERVAL_SECONDS)
                # Uptimes grow without events. The delay grows too, so that a quiet tree costs almost nothing.
                with contextlib.suppress(TimeoutError):
                    await asyncio.wait_for(self.changed.wait(), (loop.time() - changed_at) / 8)
                if self.changed.is_set():
                    changed_at = loop.time()
        finally:
            del _reporters[loop]


_reporters: Final[dict[asyncio.AbstractEventLoop, _Reporter]] = {}


@contextlib.asynccontextmanager
async def reporting(supervisor: Supervision) -> AsyncIterator[Callable[[], None]]:
    """Include a supervisor in the reports. Yield a function to call after each of its events."""
    if not REPORT_SENDERS:
        yield lambda: None
        return
    loop = asyncio.get_running_loop()
    reporter = _reporters[loop] = _reporters.get(loop) or _Reporter(loop)
    reporter.supervisors.append(supervisor)
    try:
        yield reporter.changed.set
    finally:
        reporter.supervisors.remove(supervisor)
        reporter.changed.set()
