"""Keeps a replica that was started from a copy of its directory from issuing fencing tokens again.

The replica serves no read or write, for its own node or another, until the store has skipped revisions
(`core/revision_skips.py`). The directory records that duty, so it survives a restart.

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
    from wetware.schema.raft_capnp import Raft_PutSessionResults_Fields

__all__ = ["CopyFence", "FencedClientServer"]

log: Final = logging.getLogger("wetware.store")


class CopyFence:
    """Skips revisions once for a replica whose directory is a copy.

    Attributes:
        is_pending: whether requests must call `wait` first.
    """

    def __init__(
        self, engine: EmbeddedEngine, directory: ReplicaDirectory, check: Callable[[], None]
    ) -> None:
        self._engine, self._directory, self._check_members = engine, directory, check
        self._lock = asyncio.Lock()
        self.is_pending = directory.must_skip_revisions

    async def wait(self) -> None:
        """Return once the replica may serve. Raises `BrokenError` if the skip was not confirmed."""
        async with self._lock:
            if not self.is_pending:
                return
            await self._engine.node.barrier()
            self._check_members()  # an outdated voter could not apply the skip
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
