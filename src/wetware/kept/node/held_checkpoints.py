"""The saves of a named session whose process continues. Its client decides when they are due.

Invariants:

1. The files that outlive the process get the variables of its last checkpoint, even if storing that failed.
2. At most one checkpoint is being stored, and a slow bucket delays its client only briefly.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, cast

from wetware.errors import BrokenError
from wetware.sandbox.core.lifecycle import BUSY_WAIT_SECONDS
from wetware.sandbox.snapshots.save_charge import SaveCharge

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.host.process import Process
    from wetware.sandbox.snapshots.current_files import LocalFiles
    from wetware.sandbox.snapshots.saved import SavedSession
    from wetware.sandbox.snapshots.session_store import LoadedSession

__all__ = ["Checkpoints"]


class Checkpoints:
    """The checkpoints of one process.

    Args:
        process: The process, which pays for the copy of its files.
        files: Returns its files, or None once it has ended.
        store: Replaces the saved state.
    """

    def __init__(
        self,
        process: Process,
        files: Callable[[], LocalFiles | None],
        store: Callable[[SavedSession], Awaitable[None]],
    ) -> None:
        self._process = process
        self._files = files
        self._store = store
        self._charge: SaveCharge | None = None
        self._storing: asyncio.Task[None] | None = None
        self._is_stored = True

    async def save(self, whole: SavedSession | None, *, has_bucket: bool) -> None:
        """Store a snapshot of the process, or else its files if they have changed. Raises `WetwareError`."""
        if (files := self._files()) is None:  # the session saves them next
            return
        snapshot = whole or await files.snapshot()
        if whole or not files.is_saved(snapshot):
            files.mark_saved(snapshot)
            self._is_stored = False
            self._pay_for(None if whole else snapshot)  # a whole snapshot has its own charge
        earlier = self._storing
        if earlier is not None and not earlier.done():
            raise BrokenError("the last save still waits for the bucket")
        self._storing = None
        if not self._is_stored:
            self._storing = storing = asyncio.create_task(self._store_now(snapshot), name="kept sandboxes")
            storing.add_done_callback(lambda task: task.cancelled() or task.exception())
            await asyncio.wait([storing], timeout=BUSY_WAIT_SECONDS if has_bucket else None)
            if storing.done():
                self._storing = None
            # Otherwise a slow failure would never be reported.
            if (ended := storing if storing.done() else earlier) is not None:
                if ended.cancelled():
                    raise BrokenError("a save has given way to a later one")
                ended.result()

    async def _store_now(self, snapshot: SavedSession) -> None:
        self._is_stored = True  # unless a later checkpoint has changes
        try:
            await self._store(snapshot)
        except BaseException:
            self._is_stored = False
            raise

    def _pay_for(self, snapshot: SavedSession | None) -> None:
        self.release()
        if snapshot is not None and self._process.entry.live:
            self._charge = SaveCharge(self._process)
            self._charge.update(cast("LoadedSession", snapshot))

    def give_way(self) -> None:
        """Stop storing a checkpoint, so that a later state need not wait for it."""
        if self._storing is not None and self._storing.cancel():
            self._is_stored = False

    def release(self) -> None:
        """Stop charging the process."""
        if self._charge is not None:
            self._charge.release()
            self._charge = None
