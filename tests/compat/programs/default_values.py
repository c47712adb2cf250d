"""Sends decimals without any option, and prints the `repr` of what comes back, as JSON."""

import asyncio
import json
from decimal import Decimal

import wetware

PRICE = Decimal("4.90")


class Till:
    def double(self, price):
        return price + price


async def main():
    async with wetware.connect(timeout=600) as client:
        granted = {"postage": lambda: PRICE}
        async with wetware.AsyncSandbox(cluster=client, capabilities=granted, isolation="shared") as box:
            run = await box.run("price + await postage()", values={"price": PRICE})
        jobs = await client.jobs("prices")
        await jobs.use("item + item")
        await jobs.add({"a": PRICE})
        await client.functions.start("def double(price): return price + price", PRICE, name="double")
        node = await client.reached()
        async with await node.actor(Till) as till:
            await node.cap_store.set("till", till)
            by_name = await (await node.cap_store.get("till")).double(PRICE)
        results = run, await jobs.result("a", wait=300), await client.functions.wait("double")
    print(json.dumps([*(repr(each.value) for each in results), repr(by_name)]))


asyncio.run(main())
