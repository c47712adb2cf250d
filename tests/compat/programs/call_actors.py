"""Calls an actor, a durable actor and a function, with the names of the previous release. Prints JSON."""

import asyncio
import json
from decimal import Decimal

from durable_classes import Cart, Line, Status

import wetware


class Log:
    def __init__(self):
        self.seen = []

    def total(self, price, postage):
        return price + postage

    def add(self, value):
        self.seen.append(value[:1])
        return value

    def take(self):
        seen, self.seen = self.seen, []
        return "".join(seen)


async def order_of_large_calls(log):
    """Send large and small calls at once, and return the order in which they have run."""
    values = [letter * (200_000 if letter in "ace" else 1) for letter in "abcdef"]
    assert await asyncio.gather(*map(log.add, values)) == values
    return await log.take()


async def main():
    async with wetware.connect(timeout=600) as client:
        log = await client.actor(Log)
        leashed = wetware.Proxy(wetware.leash(log, max_calls=14))
        found = {"total": repr(await log.total(Decimal(19), Decimal("4.90")))}
        # Each second round knows whether the receiver takes raw parts.
        found["large calls"] = [await order_of_large_calls(each) for each in (log, log, leashed, leashed)]

        await client.actors.register(Cart)
        cart = client.actors.get(Cart, typed=[Line, Status])["ada"]
        found["durable"] = repr(await cart.add(2))
        await cart.announce(Decimal("1.10"))
        found["events"] = [repr(each) async for each in cart.events(follow=False)]

        await client.functions.start("async def order(item): return [item, await expect()]", "tea", name="f")
        await client.functions.answer("f/1", 7)
        found["function"] = (await client.functions.wait("f")).value
    print(json.dumps(found))


asyncio.run(main())
