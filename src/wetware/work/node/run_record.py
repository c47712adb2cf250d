"""Keeps the `Run` record of a replica in the store for as long as its process may exist."""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING

from wetware.errors import WetwareError
from wetware.work.core.replicas import Run, run_key

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.work.core.records import RecordKey
    from wetware.work.node.worker import Worker

__all__ = ["RunRecord"]


class RunRecord:
    """The record of one run of a replica on this node.

    Args:
        worker: writes the record under this node's lease.
        place: the key of the replica's record.
        fence: the fencing token of the run.
    """

    def __init__(self, worker: Worker, place: RecordKey, fence: int) -> None:
        self._worker = worker
        self._claim = {str(place): fence}
        self._key = f"{place.queue}{run_key(place.key_as_int, fence)}"
        self._stop_reason: asyncio.Future[str] = asyncio.get_running_loop().create_future()

    async def hold_during(self, run: Callable[[], Awaitable[None]]) -> None:
        """Write the record, call `run`, and delete the record. Skip `run` if the claim is no longer valid.

        A cancellation leaves the record to the lease, which ends whenever the node cancels its tasks.
        """
        # The condition orders this write before any later claim, so the successor's node has seen it.
        written = await self._worker.write_when_possible(
            self._claim, {self._key: Run().content()}, leased=True
        )
        reporting = asyncio.create_task(self._write_stop_reason(written.revision), name=self._key)
        try:
            if written:
                await run()
        finally:
            reporting.cancel()
            if (task := asyncio.current_task()) is not None and not task.cancelling():
                # Also after a failed write: an earlier attempt may have succeeded, and lost its response.
                await self._worker.write_records({}, {}, [self._key])

    def report_stopping(self, reason: str) -> None:
        """Record in the background why the replica is stopping. An unreachable store must not delay it."""
        if not self._stop_reason.done():
            self._stop_reason.set_result(reason)

    async def _write_stop_reason(self, version: int) -> None:
        content = Run(stopping=await self._stop_reason).content()
        with contextlib.suppress(WetwareError):  # the store is full, or the lease has ended
            await self._worker.write_records({self._key: version}, {self._key: content}, leased=True)
