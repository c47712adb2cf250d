"""Exchanges large bytes with an actor, also through a leash, and lets it exchange them with a callback."""

import asyncio
import hashlib

import wetware

SIZES = (100_000, 2_000_000, 3_900_000)  # the last one fits a call only without base64


class Mirror:
    def flip(self, value):
        return value[::-1]

    async def flip_with(self, other, value):
        return await other(value)


def flip(value):
    return value[::-1]


async def main():
    async with wetware.connect(timeout=600) as client:
        mirror = await client.actor(Mirror)
        leashed = wetware.Proxy(wetware.leash(mirror, record=lambda _: None))
        for size in SIZES:
            value = hashlib.shake_128().digest(size)
            for _ in range(2):  # 0.5.0 sends raw parts from its second call on
                assert await mirror.flip(value) == value[::-1], size
                assert await leashed.flip(value) == value[::-1], size
                assert await mirror.flip_with(flip, value) == value[::-1], size
    print("done")


asyncio.run(main())
