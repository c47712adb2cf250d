"""The `exports` part of `engine.py`: the CPU time of calling a component, and of calls to host objects."""

import time

from report import median
from sizes import sized
from wetware import Exports, Node
from wetware.wasm.python.bundle import MAIN_FILE_NAME, create_archive

ADDER = b"""(component
  (core module $m (func (export "add") (param i32 i32) (result i32) (i32.add (local.get 0) (local.get 1))))
  (core instance $i (instantiate $m))
  (func (export "add") (param "a" s32) (param "b" s32) (result s32) (canon lift (core func $i "add"))))"""
CALLING_GUEST = "for n in range(count): await adder.add(n, 1)"
OFFERING_GUEST = """
import asyncio
from wetware.guest import connect
from wetware.spawn.calls.host_objects import exported

class Adder:
    def add(self, a: int, b: int):
        return a + b

async def main():
    async with connect() as host:
        await host.provide(exported(Adder()))
        await asyncio.Future()

asyncio.run(main())
"""


class Adder:
    def add(self, a: int, b: int):
        return a + b


async def cpu_seconds(process, work):
    """Return the CPU time that a coroutine takes, in the node and in the process's worker."""

    def now():
        return time.process_time() + (process.cpu_and_memory()[0] if process.isolated else 0)

    began = now()
    await work
    return now() - began


async def measure(node, isolation, count, turns):
    """Return the CPU time of one call of an export, of a guest's own object, and of the host's by a guest."""

    async def call(adder):
        for n in range(count):
            await adder.add(n, 1)

    async def call_from_guest():
        result = await python.run(CALLING_GUEST, values={"count": count})
        assert result.ok, result.stderr

    offering = create_archive({MAIN_FILE_NAME: OFFERING_GUEST.encode()})
    async with (
        await node.spawn(ADDER, isolation=isolation) as component,
        await node.spawn(offering, isolation=isolation) as guest,
        node.interpreter(capabilities={"adder": Adder()}, isolation=isolation) as python,
    ):
        exports, offered = await component.capability(), await guest.capability(Exports)
        await call_from_guest()
        python_process = node.find(node.ps()[-1].pid)
        rounds = [
            (
                await cpu_seconds(component, call(exports)),
                await cpu_seconds(guest, call(offered)),
                await cpu_seconds(python_process, call_from_guest()),
            )
            for _ in range(turns + 1)
        ]
    return [median(times) / count for times in zip(*rounds[1:], strict=True)]


async def part_exports(report, quick):
    """Measure the calls by turns, in each isolation mode."""
    async with Node() as node:
        for isolation in ("shared", "process", "account"):
            ours, offered, granted = await measure(node, isolation, sized(1000, 20), sized(3 if quick else 7))
            mode = "" if isolation == "shared" else f", isolation={isolation}"
            report.add(f"a local call of an export, CPU time{mode}", ours * 1e6, "µs")
            report.add(f"a Python guest's call of a host object, CPU time{mode}", granted * 1e6, "µs")
            report.add(f"a call of an object in a Python guest, CPU time{mode}", offered * 1e6, "µs")
            report.add(f"a call of an export / of a Python guest's host object{mode}", ours / granted, "×")
