"""Run a guest with an attenuated capability, call the guest, and then revoke the capability.

    python examples/python/embedding/run.py

The guest is `guest.py`, in its own process. A membrane around the store decides what the guest may do with
it; neither the store nor the guest is aware of that.
"""

import asyncio
from pathlib import Path
from typing import Any

import wetware
from wetware.capnp.rpc.exceptions import CallError
from wetware.capnp.rpc.membrane import Membrane, methods, only
from wetware.errors import BrokenError
from wetware.schema.capstore_capnp import CapStore

GUEST = Path(__file__).parent / "guest.py"


class Store(CapStore.Server):
    """An in-memory capability store."""

    def __init__(self) -> None:
        self.kept: dict[str, Any] = {}

    async def set(self, *, id: str, cap: Any, context: Any) -> None:
        self.kept[id] = cap

    async def get(self, *, id: str, context: Any) -> dict[str, Any]:
        return {"cap": self.kept.get(id)}


async def main() -> None:
    async with wetware.Node() as node:
        store = Store()
        store.kept["public/greeting"] = store.kept["secret"] = Store()

        # Attenuated: the guest can read but not write. Revocable: by the holder of `lease`.
        lease = Membrane(only(methods(CapStore, "get")))
        process = await node.spawn(GUEST, capabilities={"store": lease.wrap(store)})

        # Wait for the capability that the guest provides.
        front = await process.capability(CapStore)
        print("greeting:", bool((await front.get(id="greeting")).cap))
        print("secret:", bool((await front.get(id="secret")).cap))
        try:
            await front.set(id="greeting", cap=None)
        except CallError as error:
            print("set:", error)

        lease.revoke("the contract has ended")
        try:
            await front.get(id="greeting")
        except CallError as error:
            print("get:", error)

        # The guest itself keeps running until it is killed.
        process.kill()
        try:
            await process.capability(CapStore)
        except BrokenError as error:
            print(error)


asyncio.run(main())
