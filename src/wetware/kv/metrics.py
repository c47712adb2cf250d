"""The metrics of the key-value store.

They are available even without a quorum, and during an outage of etcd or PostgreSQL.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Final

from wetware.base.metrics import Metric
from wetware.errors import WetwareError
from wetware.kv.core.keyspace import MAX_STORE_BYTES
from wetware.kv.external import StoreSize

if TYPE_CHECKING:
    from wetware.kv.cluster_store import ClusterStore
    from wetware.kv.external import ExternalEngine

__all__ = ["external_metrics", "store_metrics"]

PROBE_SECONDS: Final = 1.0
"""Less than a scrape waits for a feature."""


def store_metrics(store: ClusterStore) -> list[Metric]:
    """Return the write latency, and the state of this node's replica."""
    operations = store.service.operations
    warnings = [] if operations is None else operations.report()["problems"]
    metrics = [
        Metric(
            "store_write_duration_seconds",
            "Latency of the writes that this node has completed.",
            store.service.write_seconds,
        ),
        Metric("store_warnings", "Warnings of `ww kv status` about this node.", len(warnings)),
    ]
    if store.blobs.bucket is not None:
        metrics += store.blobs.bucket.bucket.metrics()
    engine = store.own.engine
    if engine is None:
        return metrics
    status, keyspace = engine.node.status(), engine.keyspace
    reachable = len({*store.live_members, status.id}.intersection(status.voters))
    working = reachable - bool(store.own.failure and status.id in status.voters)
    return [
        *metrics,
        Metric("store_has_leader", "1 if the replica knows a leader.", engine.has_leader),
        Metric("store_is_leader", "1 if the replica is the leader.", status.leader == status.id),
        Metric("store_has_quorum", "1 if most voters are available.", working > len(status.voters) // 2),
        Metric("store_voters", "Voters in the Raft group.", len(status.voters)),
        Metric("store_voters_reachable", "Voters that this node sees, including itself.", reachable),
        Metric("store_term", "The Raft term, which each election increases.", status.term),
        Metric("store_committed_index", "The last log entry known to be committed.", status.committed),
        Metric("store_applied_index", "The last log entry that the replica has applied.", status.applied),
        *_size_metrics(StoreSize(keyspace.size, MAX_STORE_BYTES, len(keyspace))),
    ]


async def external_metrics(engine: ExternalEngine) -> list[Metric]:
    """Return whether etcd or PostgreSQL serves this node, and the store's size."""
    is_reachable, size = False, None
    with contextlib.suppress(WetwareError, TimeoutError):
        async with asyncio.timeout(PROBE_SECONDS):
            await engine.get(())
            is_reachable = True
            size = await engine.size()
    reachable = Metric("store_is_reachable", "1 if etcd or PostgreSQL serves this node.", is_reachable)
    return [reachable, *([] if size is None else _size_metrics(size))]


def _size_metrics(size: StoreSize) -> list[Metric]:
    known = (
        ("store_keys", "Keys in the store.", size.keys),
        ("store_size_bytes", "Size of all keys and values, or of etcd's data.", size.bytes),
        ("store_size_max_bytes", "Size at which the store rejects new data.", size.limit),
    )
    return [Metric(name, text, value) for name, text, value in known if value is not None]
