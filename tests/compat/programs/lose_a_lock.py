"""Prints what becomes of a lock's block, and of a lease's, whose lease has ended.

python lose_a_lock.py ADDRESS
"""

import asyncio
import sys

from wetware import connect
from wetware.kv import LeaseLostError
from wetware.schema.store_capnp import Lease


async def main(address):
    async with connect([address]) as client:
        store = client.store
        for holding, step in (
            (store.lock("lock"), lambda: store.narrowed("app/").put("plan", "stale")),
            (store.lease(), asyncio.Event().wait),
        ):
            try:
                async with holding as held:
                    await store.narrowed("app/").put("plan", "held")
                    await held.capability._as(Lease).end()
                    await step()
            except LeaseLostError:
                print("lost", (await store.get("app/plan")).value.decode())


asyncio.run(main(sys.argv[1]))
