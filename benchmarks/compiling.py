"""The `compiling` part of `engine.py`: compilation to native code, compared with plain wasmtime."""

import resource
import time

from guests import build
from report import median
from sizes import sized
from wetware import Node


def total_cpu_seconds():
    """Return the CPU seconds of this process and of its reaped children."""
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    return time.process_time() + children.ru_utime + children.ru_stime


def plain(wasm):
    from wasmtime import Engine, Module

    Module(Engine(), wasm)


async def part_compiling(report, quick):
    """Compile a Go program, in a compiler process that starts and ends with the node."""
    wasm = sized(build.go_program, build.c_program)("hello").read_bytes()
    took = {}

    async def by_node(*, command):
        async with Node(command=command, cache=False) as node:
            await node.load(wasm)

    for _ in range(sized(2 if quick else 5)):
        for way in ("plain", "ww run", "node"):
            wall, used = time.perf_counter(), total_cpu_seconds()
            if way == "plain":
                plain(wasm)
            else:
                await by_node(command=way == "ww run")
            took.setdefault(way, []).append((total_cpu_seconds() - used, time.perf_counter() - wall))
    used, wall = ({way: median([t[i] for t in times]) for way, times in took.items()} for i in (0, 1))
    report.add(f"compiling {len(wasm) / 1e6:.1f} MB of Go, plain wasmtime", used["plain"] * 1e3, "ms")
    for what, ratio in (
        ("ww run, CPU time", used["ww run"] / used["plain"]),
        ("ww run, wall-clock time", wall["ww run"] / wall["plain"]),
        ("nodes, CPU time", used["node"] / used["plain"]),
    ):
        report.add(f"compiling for {what}: wetware / plain wasmtime", ratio, "×")
