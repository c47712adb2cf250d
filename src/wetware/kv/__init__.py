"""The store of a cluster: keys and values with versions, transactions, watches and leases.

`Store` is the client, for guests, too; `server` is the node's side; `embedded` and `etcd` are the engines,
which keep the data.
"""

from wetware.kv.client import HeldLease, HeldLock, Store, store_of
from wetware.kv.core.transaction import Committed, CompactedError, Event, Item

__all__ = ["Committed", "CompactedError", "Event", "HeldLease", "HeldLock", "Item", "Store", "store_of"]
