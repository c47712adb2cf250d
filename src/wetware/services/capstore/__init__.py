"""The capability store: each node's registry of named capabilities.

    await store.set("greeter", Greeter())
    greeter = await store.get("greeter", GreeterClient)

`store` is the client for programs; `server` is the node's side.
"""

from __future__ import annotations

from wetware.services.capstore.store import Entry, Store, store_of

__all__ = ["Entry", "Store", "store_of"]
