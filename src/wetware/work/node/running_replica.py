"""The process of a replica on this node, the events that end it, and its graceful stop."""

from __future__ import annotations

import asyncio
import contextlib
from dataclasses import dataclass
from typing import TYPE_CHECKING

from wetware.errors import WetwareError
from wetware.serving.settings import DRAIN_GRACE_SECONDS

if TYPE_CHECKING:
    from wetware.process.reasons import ExitReason
    from wetware.work.node.actor_replicas import RunningTurns
    from wetware.work.node.run_record import RunRecord
    from wetware.work.sessions import ReplicaProcess

    _Event = asyncio.Future[ExitReason] | asyncio.Future[str] | asyncio.Future[object] | asyncio.Future[None]

__all__ = ["RunningReplica"]


@dataclass(eq=False, slots=True)
class RunningReplica:
    """A replica whose process has started.

    Attributes:
        process: its process.
        record: the record of this run.
        drain_time: how long it keeps serving after it was taken out, in seconds.
        end: resolves when the process exits.
        ready: resolves to its address when it is ready.
        cut_off: resolves when this node has lost contact with the store.
        unhealthy: resolves to the reason why its health check demands a restart.
        turns: for a class of durable actors, runs its calls.
        taken_out: ends with the drain time; None until `take_out` is called.
    """

    process: ReplicaProcess
    record: RunRecord
    drain_time: float
    end: asyncio.Future[ExitReason]
    ready: asyncio.Future[str]
    cut_off: asyncio.Future[object]
    unhealthy: asyncio.Future[str]
    turns: RunningTurns | None = None
    taken_out: asyncio.Task[None] | None = None

    @property
    def was_ready(self) -> bool:
        """True if the replica has become ready."""
        return self.ready.done() and not self.ready.cancelled() and self.ready.exception() is None

    @property
    def has_finished_turns(self) -> bool:
        """True if it belongs to a class, was taken out, and has no running turn."""
        return self.turns is not None and self.taken_out is not None and self.taken_out.done()

    async def wait_for_event(self, changed: asyncio.Event) -> None:
        """Wait until `changed` is set, or the replica becomes ready or has to stop."""
        waiting: asyncio.Future[object] = asyncio.ensure_future(changed.wait())
        pending = [each for each in (self.ready, self.taken_out) if each is not None and not each.done()]
        events: list[_Event] = [waiting, self.end, self.cut_off, self.unhealthy, *pending]
        try:
            await asyncio.wait(events, return_when=asyncio.FIRST_COMPLETED)
        finally:
            waiting.cancel()

    def take_out(self, reason: str) -> asyncio.Task[None]:
        """Stop counting as ready. Return a task that ends with the drain time."""
        self.record.report_stopping(reason)
        self.taken_out = self.taken_out or asyncio.create_task(self._keep_serving())
        return self.taken_out

    async def _keep_serving(self) -> None:
        if self.turns is not None:
            draining = asyncio.ensure_future(self.turns.drain())
            try:
                ends: list[_Event] = [draining, self.end, self.cut_off]
                await asyncio.wait(ends, return_when=asyncio.FIRST_COMPLETED)
            finally:
                draining.cancel()
        if self.drain_time and self.was_ready:
            events: list[_Event] = [self.end, self.cut_off]
            await asyncio.wait(events, timeout=self.drain_time, return_when=asyncio.FIRST_COMPLETED)

    async def drain(self, reason: str) -> None:
        """Serve for the drain time, and finish the requests in progress. The caller then kills it."""
        await self.take_out(reason)
        if self.process.site is not None and not self.cut_off.done():
            with contextlib.suppress(WetwareError, TimeoutError):
                async with asyncio.timeout(DRAIN_GRACE_SECONDS + 1):
                    await self.process.site.drain()

    async def kill_and_wait(self) -> None:
        """Kill the process and wait for its exit. Otherwise a singleton could overlap with its successor."""
        await self.process.kill()
        await self.process.monitor()

    async def close(self) -> None:
        """Stop watching the process, and kill it."""
        for watch in (self.end, self.ready, self.cut_off):
            watch.cancel()
        if self.turns is not None:
            await self.turns.close()
        with contextlib.suppress(WetwareError):  # the node is stopping, which also ends the process
            await self.process.kill()
