"""Writes the records that format 14 has added, with its code; prints facts about them.

    python write_durable.py FOLDER

These are the states, events, messages, alarms and receipts of the durable actors in `durable_classes.py`, and
the journal of a function whose first turn was interrupted, so that it has no saved interpreter.
"""

import asyncio
import json
import sys
from decimal import Decimal
from pathlib import Path
from unittest import mock

from durable_classes import Cart, Ledger, LockedError

import wetware
from wetware.capnp import frame
from wetware.cluster.keys.key_paths import load_ring
from wetware.durable_actors.caller import Caller
from wetware.durable_actors.spent_receipts import SpentReceipts
from wetware.durable_actors.wire import request_fields
from wetware.schema import actors_capnp

JOB = """
count, line = await cart.add(item)
assert await state.get("open"), "the shop is closed"
[count, str(line.price)]
"""
FUNCTION = """
async def checkout():
    receipt = await shop.charge("tea")
    try:
        await shop.reserve("milk")
    except ValueError as error:
        refusal = str(error)
    catalogue = await shop.catalogue()
    count, _ = await cart.add(1)
    return [receipt, refusal, catalogue == "tea " * 20_000, count, await shop.ship()]
"""


class Shop:
    """A worker whose `ship` never returns."""

    def __init__(self):
        self.shipping = asyncio.get_running_loop().create_future()

    def charge(self, item):
        return {"item": item, "price": Decimal("1.10")}

    def reserve(self, item):
        raise ValueError(f"there is no {item}")

    def catalogue(self):
        return "tea " * 20_000  # a reply of this size is a blob

    async def ship(self):
        self.shipping.set_result(wetware.idempotency_key())
        await asyncio.Event().wait()


async def write_events(carts):
    """Leave a key with the events 2 and 3, and a deleted key that has had one."""
    for price in "1.10", "2.20", "3.30":
        await carts["events"].announce(Decimal(price))
    await carts["deleted"].announce(Decimal(0))
    await carts["deleted"].close()


async def write_messages(client, carts, ledgers):
    """Leave a message that was given up, three that wait for a replica, and two alarms."""
    await ledgers["locked"].lock(True)
    await carts["sender"].post("locked", Decimal("9.90"))
    while not [each async for each in ledgers.messages(failed=True)]:  # noqa: ASYNC110 - no event reports it
        await asyncio.sleep(0.2)
    await (service := await client.service("Ledger")).scale(0)
    while (await service.state()).replicas:  # noqa: ASYNC110 - as above
        await asyncio.sleep(0.1)
    await carts["sender"].post("main", Decimal(1), Decimal(2))
    await carts["sender"].post("main", Decimal(3))
    await carts["alarms"].set_alarms()
    assert len([each async for each in ledgers.messages()]) == 4


async def write_receipts(client, carts):
    """Leave the receipts of a client's call and of a failed job. Return the repetition of that call."""
    with (
        mock.patch.object(Caller, "call", autospec=True, side_effect=Caller.call) as call,
        mock.patch.object(SpentReceipts, "add"),  # as if the reply had been lost
    ):
        await carts["client"].add(5)
    repeated = call.call_args.args[1]._replace(attempt=1 << 20, is_repeated=True)
    await carts["client"].add(1)

    granted = {"cart": carts["job"], "state": (await client.reached()).store.narrowed("shop/")}
    await (jobs := await client.jobs("orders")).use(JOB, capabilities=granted, typed=True)
    await jobs.add({"order": 5})
    assert "the shop is closed" in (await jobs.result("order", wait="10m")).stderr
    await carts["job"].add(1)
    return bytes(frame(actors_capnp.Request.new(**request_fields(repeated)))).hex()


async def write_journal(client, carts, shop):
    """Start a function, and return the idempotency key of the call in which it stays."""
    granted = {"shop": "cluster/shop", "cart": carts["function"]}
    await client.functions.start(FUNCTION, name="checkout", capabilities=granted, typed=True)
    key = await shop.shipping
    assert len((await client.functions.details("checkout")).calls) == 4
    return key


async def main(folder):
    ring = load_ring(folder / "home" / "cluster.key")
    async with (
        asyncio.timeout(600),
        wetware.Node(data=folder / "durable") as node,
        wetware.Cluster(node, listen="127.0.0.1:0", multicast=False, ring=ring),
        wetware.connect(ring=ring) as client,
    ):
        ledgers = await client.actors.register(Ledger, errors=[LockedError])
        carts = await client.actors.register(Cart, capabilities={"ledgers": ledgers})
        await carts["state"].fill()
        await write_events(carts)
        await write_messages(client, carts, ledgers)
        facts = {"repeated call": await write_receipts(client, carts)}
        await node.cap_store.set("cluster/shop", wetware.exported(shop := Shop()))
        facts["idempotency key"] = await write_journal(client, carts, shop)
    print(json.dumps(facts))


asyncio.run(main(Path(sys.argv[1])))
