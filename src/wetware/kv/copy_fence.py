"""Keeps a replica that was started from a copy of its directory from issuing fencing tokens again.

Invariants:

1. The replica serves no read or write, for its own node or another, until the store has skipped revisions
   (`core/revision_skips.py`). The directory records that duty, so it survives a restart.
2. While a running member has an earlier version, the replica serves, warns, and skips later. A member that is
   down delays nothing: it may be lost for good, and meanwhile tokens would repeat.

Tests: `tests/kv/test_copied_stores.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError, OutcomeUnknownError
from wetware.kv.core.revision_skips import revision_after_gap
from wetware.raft.node.server import ClientServer

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.kv.embedded import EmbeddedEngine
    from wetware.kv.replica_directory import ReplicaDirectory
    from wetware.kv.store_neighbours import StoreNeighbours
    from wetware.schema.raft_capnp import Raft_PutSessionResults_Fields

__all__ = ["CopyFence", "FencedClientServer"]

log: Final = logging.getLogger("wetware.store")


class CopyFence:
    """Skips revisions once for a replica whose directory is a copy.

    Attributes:
        is_pending: whether requests must call `wait` first.
    """

    def __init__(
        self,
        engine: EmbeddedEngine,
        directory: ReplicaDirectory,
        neighbours: Callable[[], StoreNeighbours | None],
    ) -> None:
        self._engine, self._directory, self._neighbours = engine, directory, neighbours
        self._lock = asyncio.Lock()
        self.is_pending = directory.must_skip_revisions

    def problem(self) -> str:
        """Return why the pending skip is postponed; empty if it is not."""
        neighbours = self._neighbours()
        if not self.is_pending or neighbours is None or not (older := neighbours.members_unable_to_skip()):
            return ""
        return (
            "this node's data directory was copied or moved. If all replicas of the store are old copies, "
            f"fencing tokens repeat until node {min(older)} and all other members are upgraded"
        )

    async def wait(self) -> None:
        """Return once the replica may serve. Raises `BrokenError` if the skip was not confirmed."""
        async with self._lock:
            if not self.is_pending or self.problem():
                return
            await self._engine.node.barrier()
            if (neighbours := self._neighbours()) and not await neighbours.may_skip_revisions():
                return
            state = self._engine.keyspace
            try:
                await self._engine.skip_to(revision_after_gap(state.revision, time.time(), state.skipped_to))
            except OutcomeUnknownError as error:  # the caller's own request was not sent
                raise BrokenError(f"cannot advance the version of the copied store: {error}") from None
            self.is_pending = False
            log.info("the store continues at version %d", self._engine.keyspace.revision)
            with contextlib.suppress(OSError):  # the next start then skips again
                self._directory.record_skip()


class FencedClientServer(ClientServer):
    """Delays the writes of nodes without a replica, which go directly to the Raft member."""

    def __init__(self, engine: EmbeddedEngine, fence: CopyFence) -> None:
        super().__init__(engine.node)
        self._fence = fence

    async def put_session(
        self, *, session: int, sequence: int, acknowledged: int, item: object, context: object
    ) -> Raft_PutSessionResults_Fields:
        await self._fence.wait()
        results: Raft_PutSessionResults_Fields = await super().put_session(
            session=session, sequence=sequence, acknowledged=acknowledged, item=item, context=context
        )
        return results
