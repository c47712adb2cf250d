"""Suspends durable functions and saves sessions, with the API of format 4; prints a saved session's CID.

python write_suspended.py BLOB_DIRECTORY
"""

import asyncio
import sys
from pathlib import Path

import wetware

FUNCTION = """
async def tally(first):
    squares = (n * n for n in range(first, 100))
    seen = [next(squares)]
    print("before")
    seen.append(await expect("a number"))
    await sleep(1.5)
    return [*seen, next(squares)]
"""


async def main(blob_dir):
    async with wetware.Node(blob_dir=blob_dir) as node, node.interpreter(keep="ada") as python:
        await python.run("visits = iter([1, 2, 3]); next(visits)")
    async with wetware.connect() as client:
        for name in ("finished", "suspended"):
            await client.functions.start(FUNCTION, 3, name=name)
        while sum([state.state == "waiting" async for state in client.functions.states()]) < 2:  # noqa: ASYNC110
            await asyncio.sleep(0.1)
        await client.functions.answer("finished/1", 1)
        await client.functions.wait("finished")
        async with wetware.RemoteNode(client.session).interpreter() as python:
            await python.run("kept = {'answer': 42}")
            print(await python.save())


asyncio.run(main(Path(sys.argv[1])))
