"""An endless stream passes through three nodes. Each stage runs only while the next one reads."""

import itertools

from local_nodes import run


class Source:
    def numbers(self):
        yield from itertools.count(1)


class Stage:
    async def scaled(self, numbers, factor):
        async for number in numbers:
            yield factor * number


async def main(client):
    numbers = await (await client.actor(Source, node="anna")).numbers()
    for name, factor in ("bert", 2), ("cleo", 5):
        numbers = await (await client.actor(Stage, node=name)).scaled(numbers, factor)
    print([await anext(numbers) for _ in range(3)])


if __name__ == "__main__":
    run(main)
