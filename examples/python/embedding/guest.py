"""A guest that is granted a capability store, and lets its callers look up entries such as `greeting`.

It provides the same interface, and forwards calls with a prefix added to each name. Holders of this process
therefore cannot reach any other part of the store.
"""

import asyncio
from typing import Any

from wetware.guest import connect
from wetware.schema.capstore_capnp import CapStore


class Front(CapStore.Server):
    def __init__(self, store: CapStore) -> None:
        self.store = store

    async def get(self, *, id: str, context: Any) -> Any:
        return self.store.get(id=f"public/{id}")  # a tail call: the store's response need not be awaited here

    async def set(self, *, id: str, cap: Any, context: Any) -> Any:
        return self.store.set(id=f"public/{id}", cap=cap)


async def main() -> None:
    async with connect() as host:
        await host.provide(Front(host.capability("store", CapStore)))
        await asyncio.Event().wait()


asyncio.run(main())
