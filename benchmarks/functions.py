"""Benchmark durable functions: disk usage per function, and the latency from an answer to resumption.

python benchmarks/functions.py [NUMBER]
"""

import asyncio
import statistics
import sys
import tempfile
import time
from pathlib import Path

import wetware
from sizes import sized
from wetware.work.node.function_turn import Session

ANSWERS = 15
WARM_UP = sized(10)


async def approved(order):
    return await expect(f"approval of {order}")  # noqa: F821 - functions have it


def disk(folder):
    """Return the total size of a folder's files, in bytes."""
    return sum(path.stat().st_blocks * 512 for path in folder.rglob("*") if path.is_file())


async def measure(folder, number):
    went_on = asyncio.Event()
    run = Session.run

    async def noted(self, source, **given):
        if (given.get("values") or {}).get("__answers"):
            went_on.set()
        return await run(self, source, **given)

    Session.run = noted
    async with wetware.Node(data=folder) as node, wetware.Cluster(node, ns="functions-benchmark"):
        functions, before = node.functions, 0
        for first, end in ((0, WARM_UP), (WARM_UP, number)):
            before = disk(folder)
            for order in range(first, end):
                await functions.start(approved, order, name=str(order))
            while sum([state.state == "waiting" async for state in functions.states()]) < end:
                await asyncio.sleep(0.2)
        each = (disk(folder) - before) / (number - WARM_UP)
        print(f"{each / 1000:.0f} kB each, {len(node.ps())} processes")
        times = []
        for order in range(min(ANSWERS, number)):
            went_on.clear()
            began = time.perf_counter()
            await functions.answer(f"{order}/1", order)
            await went_on.wait()
            times.append(time.perf_counter() - began)
            await functions.wait(str(order))
        print(f"resumes {1000 * statistics.median(times):.0f} ms after its answer")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        asyncio.run(measure(Path(scratch), int(sys.argv[1]) if len(sys.argv) > 1 else sized(100, 2)))
