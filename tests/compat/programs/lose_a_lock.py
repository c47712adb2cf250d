"""Prints what becomes of a lock's block whose lease has ended, with a write and without.

python lose_a_lock.py ADDRESS
"""

import asyncio
import sys

from wetware import connect
from wetware.kv import LeaseLostError, tenure
from wetware.schema.store_capnp import Lease


async def main(address):
    async with connect([address]) as client:
        store = client.store
        async with store.lease(), store.lock("lock"):
            await asyncio.sleep(1.5 * tenure.CHECK_SECONDS)
        for step in lambda: store.narrowed("app/").put("plan", "stale"), store.revision:
            try:
                async with store.lock("lock") as held:
                    await store.narrowed("app/").put("plan", "held")
                    await held.capability._as(Lease).end()
                    await step()
            except LeaseLostError:
                print("lost", (await store.get("app/plan")).value.decode())


asyncio.run(main(sys.argv[1]))
