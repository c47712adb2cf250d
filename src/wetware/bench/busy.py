"""The busy workload: a fixed number of loop iterations, divided among processes and CPUs.

Invariants:

1. All cells of a row do the same work. The speed-up is the time on one CPU divided by the time on
   several, in the same round.
2. The CPU limit applies to the whole node, with its workers, as if the machine had no more.
3. Programs are compiled and run once before any measurement.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from itertools import product
from pathlib import Path
from typing import Any, Final

from wetware.bench.languages import Program, build
from wetware.bench.measuring import available_cpus, median, pinned_to_cpus, ratio, run_interleaved_async
from wetware.bench.nodes import MODES, started_nodes
from wetware.bench.results import Cell, Chart, Section, Table
from wetware.errors import LocalError, WetwareError
from wetware.node import Node
from wetware.spawn.options import IsolationMode

__all__ = ["busy_workload", "core_counts"]

_TOTAL_ITERATIONS: Final = {"C": 800_000_000, "Go": 800_000_000, "Python": 4_000_000}
"""The total loop iterations of all processes in a run: about one second on one CPU."""
_CLUSTER_SIZE: Final = 3

Spawn = Callable[[int, Sequence[str]], Any]
"""Starts the process with this number and these arguments, and reiterations an object to wait on."""


def core_counts(available: int) -> list[int]:
    """Return the CPU counts to measure: 1, 2, 4 … up to all available."""
    return [count for count in (2**power for power in range(16)) if count < available] + [available]


async def busy_workload(folder: Path, *, quick: bool, say: Callable[[str], None]) -> Section:
    """Measure a CPU-bound workload on a single node and on a cluster of three nodes, in each mode."""
    cores = core_counts(len(available_cpus()))
    processes = [1, 2, 8] if quick else [1, 2, 4, 8, 32]
    rounds, part = (2, 2) if quick else (3, 1)
    section = Section(
        "busy",
        "Busy workload",
        "A counting loop with a fixed number of iterations, divided among processes. Total is from the "
        "first spawn to the last exit; spawning is the same with no iterations. Speed-up is the total on "
        "one CPU divided by the total on several.",
        {
            "rounds": rounds,
            "loop turns": {name: work // part for name, work in _TOTAL_ITERATIONS.items()},
            "processors": cores,
        },
    )
    if len(cores) == 1:
        section.left_out.append("speed-up: this program may use only one CPU")
    speed_up: dict[str, list[tuple[float, float]]] = {}
    totals: dict[str, list[tuple[float, float]]] = {}
    programs = await asyncio.to_thread(build, list(_TOTAL_ITERATIONS), folder)
    section.left_out += [what for program in programs if program.guest is None for what in program.missing]
    places = {"one node": _one_node, "three nodes": _three_node_cluster}
    for mode, (place, started) in product(MODES, places.items()):
        rows: list[list[Cell]] = []
        where = f"{place}, {mode}"
        async with started("shared" if mode == "shared" else "process") as (prepare, pids):
            for program in programs:
                if program.guest is None:
                    continue
                name = f"{program.language}, {where}"
                try:
                    spawn = await prepare(program)
                except WetwareError as error:
                    section.left_out.append(f"{name}: {error}")
                    continue
                work = _TOTAL_ITERATIONS[program.language] // part
                for count in processes:
                    found = await _measure_round_durations(spawn, pids, cores, count, work, rounds)
                    seconds = [median(found[each, work]) for each in cores]
                    faster = [ratio(found[1, work], found[each, work]) for each in cores]
                    spawning = median(found[cores[-1], 0]) * 1000
                    rows.append([program.language, count, *seconds, *faster[1:], spawning])
                    say(f"{name}, {count} processes: {seconds[-1]:.3g} s, {faster[-1]:.2f} times as fast")
                    totals.setdefault(name, []).append((count, seconds[-1]))
                    speed_up[name] = list(zip(cores, faster, strict=True))  # the largest process count wins
        columns = ["", "processes", *(f"total on {each}, s" for each in cores)]
        columns += [*(f"speed-up on {each}" for each in cores[1:]), "spawning, ms"]
        section.tables.append(Table(f"Busy workload on {where}", columns, rows))
    section.charts += [
        Chart(f"Speed-up of {processes[-1]} processes", "CPUs", "times as fast", speed_up, guide="x"),
        Chart(f"Total time on {cores[-1]} CPUs", "processes that share the work", "seconds", totals),
    ]
    return section


async def _measure_round_durations(
    spawn: Spawn, pids: Sequence[int], cores: Sequence[int], count: int, work: int, rounds: int
) -> dict[tuple[int, int], list[float]]:
    """Return the duration of each round in seconds, keyed by CPU count and amount of work."""

    def variant(cpus: int, iterations: int) -> Callable[[], Any]:
        async def run() -> float:
            with pinned_to_cpus(cpus, pids):
                return await _run(spawn, count, iterations)

        return run

    ways = {(each, iterations): variant(each, iterations) for iterations in (0, work) for each in cores}
    named = {f"{each} {iterations}": run for (each, iterations), run in ways.items()}
    found = await run_interleaved_async(named, rounds)
    return dict(zip(ways, found.values(), strict=True))


async def _run(spawn: Spawn, count: int, work: int) -> float:
    arguments = ["counting", str(work // count)]

    async def run_one(number: int) -> int:
        process = await spawn(number, arguments)
        return int(await process.wait())

    began = time.perf_counter()
    codes = await asyncio.gather(*(run_one(number) for number in range(count)))
    took = time.perf_counter() - began
    if any(codes):
        raise LocalError(f"a benchmark process failed with exit code {max(codes)}")
    return took


Prepare = Callable[[Program], Any]


@asynccontextmanager
async def _one_node(isolation: IsolationMode) -> AsyncIterator[tuple[Prepare, Sequence[int]]]:
    async with Node() as node:

        async def prepare(program: Program) -> Spawn:
            assert program.guest is not None
            loaded = await node.load(program.guest)

            async def spawn(_number: int, arguments: Sequence[str]) -> Any:
                return await node.spawn(loaded, args=arguments, stdout="null", isolation=isolation)

            await (await spawn(0, ["counting", "1"])).wait()
            return spawn

        yield prepare, ()


@asynccontextmanager
async def _three_node_cluster(isolation: IsolationMode) -> AsyncIterator[tuple[Prepare, Sequence[int]]]:
    async with started_nodes([()] * _CLUSTER_SIZE) as fleet:
        nodes = fleet.nodes

        async def prepare(program: Program) -> Spawn:
            assert program.guest is not None
            cid = None
            for node in nodes:
                first = await node.remote.spawn(program.guest, args=["counting", "1"], isolation=isolation)
                await first.wait()
                cid = first.cid

            async def spawn(number: int, arguments: Sequence[str]) -> Any:
                assert cid is not None
                return await nodes[number % _CLUSTER_SIZE].remote.spawn(
                    cid, args=arguments, isolation=isolation
                )

            return spawn

        yield prepare, [node.pid for node in nodes]
