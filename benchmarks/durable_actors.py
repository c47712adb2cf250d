"""Durable actors on three nodes: the CPU time of a call, relative to a `store.put` in the same round.

The time is that of the client and all nodes. The client is connected to a node that forwards each call to the
class's only replica, whose pool is warm. The part `scale` compares ten keys and alarms with 100,000 keys and
10,000 alarms; with --quick, with a tenth of those. The part `rows` changes a score in a leaderboard of 100
players, and in one of 100,000.
"""

import asyncio
import contextlib
import random
import sys
import tempfile
import time
from collections import defaultdict
from pathlib import Path

from process_tree import tree_cpu_seconds, wait_for_compilation
from report import Report, median, options
from sizes import sized

sys.path += [str(Path(__file__).parent / "programs"), str(Path(__file__).parents[1] / "tests" / "support")]

from durable_board import Board
from durable_cart import Cart
from node_fleet import Fleet
from store_voters import until_three_vote

from wetware import connect
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory

CONCURRENT_KEYS = sized(50, 2)
ALARMS_PER_KEY = 10
PLAYERS_PER_CALL = 25
SETTLE_SECONDS = sized(5, 0)
PUT = "store.put"


class Bench:
    """A client of three nodes with the class."""

    def __init__(self, client, nodes, rounds):
        self.carts = client.actors[Cart]
        self._actors = client.actors
        self._store = client.store
        self._pids = [node.process.pid for node in nodes]
        self._rounds = rounds

    def _cpu_seconds(self):
        return time.process_time() + sum(map(tree_cpu_seconds, self._pids))

    async def _milliseconds(self, call, count, concurrency=1):
        before = self._cpu_seconds()
        for first in range(0, count, concurrency):
            await asyncio.gather(*map(call, range(first, first + concurrency)))
        return 1000 * (self._cpu_seconds() - before) / count

    async def report_calls(self, report, suffix=""):
        carts = [self.carts[f"cart-{number}"] for number in range(CONCURRENT_KEYS)]
        count = sized(100)
        cases = {
            PUT: (lambda _: self._store.put("x", "y"), count),
            "a read": (lambda _: carts[0].count("tea"), count),
            "a write": (lambda _: carts[0].add("tea"), count),
            "a write, with 50 keys at once": (
                lambda number: carts[number % len(carts)].add("tea"),
                sized(6) * len(carts),
                len(carts),
            ),
        }
        times = defaultdict(list)
        for _ in range(sized(3)):  # fills the pool
            await self._milliseconds(*cases["a write, with 50 keys at once"])
        for _ in range(self._rounds):
            for name, case in cases.items():
                times[name].append(await self._milliseconds(*case))
        for name, own in times.items():
            ratios = sorted(each / put for each, put in zip(own, times[PUT], strict=True))
            note = "" if name == PUT else f"{median(ratios):.2f} puts ({ratios[0]:.2f} to {ratios[-1]:.2f})"
            report.add(name + suffix, median(own), "ms of CPU", note, median(ratios))

    async def report_rows(self, report, many):
        boards = await self._actors.register(Board)
        for players in 100, many:
            for first in range(0, players, PLAYERS_PER_CALL):
                await boards[str(players)].join(first, PLAYERS_PER_CALL)

        def score_among(players):
            return lambda _: boards[str(players)].score(random.randrange(players), random.randrange(1 << 20))

        cases = {
            "changing an attribute": lambda _: boards["plain"].count(),
            "changing a score among few": score_among(100),
            "changing a score among many": score_among(many),
            "the top ten among many": lambda _: boards[str(many)].top(),
        }
        times = defaultdict(list)
        for _ in range(self._rounds):
            for name, call in cases.items():
                times[name].append(await self._milliseconds(call, sized(100)))
        for name, own in times.items():
            ratio = median([a / b for a, b in zip(own, times["changing an attribute"], strict=True)])
            report.add(name, median(own), "ms of CPU", f"{ratio:.2f} changes of an attribute", ratio)

    async def report_idle(self, report, suffix):
        await asyncio.sleep(SETTLE_SECONDS)
        seconds = sized(2 * self._rounds, 0.1)
        before = sum(map(tree_cpu_seconds, self._pids))
        await asyncio.sleep(seconds)
        used = sum(map(tree_cpu_seconds, self._pids)) - before
        report.add(f"an idle node{suffix}", 1000 * used / seconds / len(self._pids), "ms of CPU/s")

    async def store_keys(self, numbers, alarms):
        """Store these keys. The first of them set this many alarms."""
        waiting = enumerate(numbers)

        async def store():
            for index, number in waiting:
                cart = self.carts[f"stored-{number}"]
                await (cart.remind(ALARMS_PER_KEY) if index * ALARMS_PER_KEY < alarms else cart.add("tea"))

        await asyncio.gather(*(store() for _ in range(CONCURRENT_KEYS)))


@contextlib.asynccontextmanager
async def three_nodes(folder, rounds):
    with contextlib.closing(Fleet(folder)) as fleet:
        words = "--listen", "127.0.0.1:0", "--no-multicast"
        nodes = [fleet.start(*words, "--data", str(folder / f"node{number}")) for number in range(3)]
        fleet.meet(nodes)
        login = {"runtime": RuntimeDirectory(folder / "run"), "key": ephemeral_key()}
        async with connect([nodes[0].address], **login) as client:
            await client.store.put("x", "y")
            await until_three_vote(client.store)
            await client.actors.register(Cart)
            [replica] = (await (await client.service("Cart")).ready()).replicas
        entry = next(node for node in nodes if node.peer not in replica.process)
        async with connect([entry.address], **login) as client:
            await client.actors[Cart]["cart-0"].add("tea")
            for node in nodes:
                await asyncio.to_thread(wait_for_compilation, node.process.pid)
            yield Bench(client, nodes, rounds)


async def main():
    chosen = options(__doc__, ["calls", "scale", "rows"])
    report = Report("Durable actors")
    with tempfile.TemporaryDirectory() as folder:
        async with three_nodes(Path(folder), sized(7 if chosen.quick else 11)) as bench:
            if "calls" in chosen.parts:
                await bench.report_calls(report)
            if "rows" in chosen.parts:
                await bench.report_rows(report, sized(10_000 if chosen.quick else 100_000, 125))
            if "scale" in chosen.parts:
                many = sized(10_000 if chosen.quick else 100_000, 20)
                for suffix, numbers, alarms in (
                    (", among few keys and alarms", range(10), 10),
                    (", among many keys and alarms", range(10, many), many // 10 - 10),
                ):
                    await bench.store_keys(numbers, alarms)
                    await bench.report_calls(report, suffix)
                    await bench.report_idle(report, suffix)
    report.finish(chosen.json)


if __name__ == "__main__":
    asyncio.run(main())
