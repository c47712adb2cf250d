"""The cluster's key-value store: versioned keys, transactions, watches and leases.

`Store` (`client.py`) is the client, also for guests, and `tenure.py` stops a block whose lease is lost.
`server.py` is the node's side, `lease_checks.py` answers such a block, and `usage.py` enforces an account's
limits. `granted_stores.py` gives a program the store of its own node, which
`revocation_reports.py` ends if another node revokes the account.
`cluster_store.py` routes each request to an engine (`engine.py`). In `embedded.py`, each
change is a Raft entry that is applied to `core/keyspace.py`, and `watches.py` answers the watches. `etcd/`
and `postgres/` implement the same interface and that of `external.py`; `external_address.py` chooses one.
`remote.py` forwards for a node without a replica.

Each node describes its replica in its heartbeat. `core/group.py` chooses the voters from these descriptions,
among nodes that can dial each other (`voter_paths.py`), and `leader.py` makes the changes. `operations.py`
has status, removal and recovery. `replica_guard.py` keeps old and cloned replicas out.

The leader pings each node that has leases (`lease_expiry.py`). It ends them when their time has passed
(`core/lease_times.py`), or on evidence that the node has exited (`cluster/net/liveness.py`).

Before a value is written, the blobs that it names are made durable (`durability.py`): `named_blobs.py`
replicates them, or `bucket/` uploads them. `backup/` has backup and restore. `cluster_names.py` stores the
cluster-wide names of the capability store, and `metrics.py` has the metrics.
"""

from wetware.kv.client import HeldLease, HeldLock, Store, store_of
from wetware.kv.core.transaction import Committed, CompactedError, Event, Item
from wetware.kv.tenure import LeaseLostError

__all__ = [
    "Committed",
    "CompactedError",
    "Event",
    "HeldLease",
    "HeldLock",
    "Item",
    "LeaseLostError",
    "Store",
    "store_of",
]
