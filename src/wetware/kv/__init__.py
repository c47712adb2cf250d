"""The cluster's key-value store: versioned keys, transactions, watches and leases.

`Store` is the client, also for guests. `server` is the node's side. `embedded` and `etcd` are the storage
engines.
"""

from wetware.kv.client import HeldLease, HeldLock, Store, store_of
from wetware.kv.core.transaction import Committed, CompactedError, Event, Item

__all__ = ["Committed", "CompactedError", "Event", "HeldLease", "HeldLock", "Item", "Store", "store_of"]
