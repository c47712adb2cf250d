"""The metrics of the key-value store.

They come from this node's local state, so they are available even without a quorum.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.base.metrics import Metric
from wetware.kv.core.keyspace import MAX_STORE_BYTES
from wetware.kv.external import StoreSize

if TYPE_CHECKING:
    from wetware.kv.cluster_store import ClusterStore

__all__ = ["store_metrics"]


def store_metrics(store: ClusterStore, external: StoreSize | None = None) -> list[Metric]:
    """Return the write latency, and the state of this node's replica or the size of an external store."""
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
        return metrics if external is None else [*metrics, *_size_metrics(external)]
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


def _size_metrics(size: StoreSize) -> list[Metric]:
    known = (
        ("store_keys", "Keys in the store.", size.keys),
        ("store_size_bytes", "Size of all keys and values, or of etcd's data.", size.bytes),
        ("store_size_max_bytes", "Size at which the store rejects new data.", size.limit),
    )
    return [Metric(name, text, value) for name, text, value in known if value is not None]
