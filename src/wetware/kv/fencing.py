"""Keeps fencing tokens increasing after the store discards a replica whose history had diverged.

A token is a revision. If the abandoned history was ahead, the surviving one would issue its tokens again, and
services that have seen the higher tokens would reject the new holders.
"""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING, Final

from wetware.errors import WetwareError
from wetware.kv.core.transaction import Lease
from wetware.kv.embedded import EmbeddedEngine
from wetware.kv.remote import RemoteEngine

if TYPE_CHECKING:
    from wetware.kv.cluster_store import ClusterStore

__all__ = ["advance_revision_to"]

LEASE_GRANTS_PER_BATCH: Final = 256
RETRY_INTERVAL_SECONDS: Final = 0.5
MAX_SKIPPED_REVISIONS: Final = 10_000_000

log: Final = logging.getLogger("wetware.store")


async def advance_revision_to(store: ClusterStore, revision: int) -> None:
    """Advance the store's revision to at least `revision`, retrying until that succeeds.

    Each step grants and ends a batch of leases. This advances the revision without changing a key or emitting
    an event. The log entry that skips revisions is used only for large gaps.
    """
    granted: list[int] = []
    while True:
        try:
            if granted:
                await store.revoke_leases(granted)
            missing = revision - (await store.get(()))[1]
            if missing <= 0:
                return
            if missing > MAX_SKIPPED_REVISIONS:
                engine = await store.engine()
                assert isinstance(engine, EmbeddedEngine | RemoteEngine), "only a replica can be abandoned"
                store.own.check_no_replica_is_outdated()  # it could not apply the skip
                await engine.skip_to(revision)
                return
            grants = [
                store.grant_lease(Lease(1.0, store.service.home))
                for _ in range(min(missing, LEASE_GRANTS_PER_BATCH))
            ]
            results = await asyncio.gather(*grants, return_exceptions=True)
            granted = [each for each in results if isinstance(each, int)]
            if granted:
                continue
        except WetwareError as error:
            log.debug("cannot advance the store's version yet: %s", error)
        await asyncio.sleep(RETRY_INTERVAL_SECONDS)
