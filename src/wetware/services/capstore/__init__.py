"""The capability store: each node's registry of named capabilities.

    await store.set("greeter", Greeter())
    greeter = await store.get("greeter", GreeterClient)

`store.py` is the client, which also runs inside guests. `server.py` is a thin RPC server around the state
machine in `core/table.py`.

Several workers can serve one cluster-wide name (`shared_names.py`, `kv/cluster_names.py`). Each has its own
entry, among which a lookup chooses. A stopping node marks its entries, and awaits the calls through it.
"""

from __future__ import annotations

from wetware.services.capstore.store import Entry, Store, store_of

__all__ = ["Entry", "Store", "store_of"]
