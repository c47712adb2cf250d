"""Benchmark CPU-bound Python (`programs/everyday.py`) in wetware, Pyodide, pyeryx and native CPython.

All alternate within one run. Each figure is CPU time relative to the native CPython that WW_NATIVE_PYTHON
names, or to this one by default. A CPython built without optimisations is 1.5 times slower, which flatters
all the others.

Pyodide is included if node is installed and `npm install --prefix build/bench pyodide` was run. pyeryx is
included if the native CPython has it, or the Python that ERYX_PYTHON names.
"""

import asyncio
import contextlib
import os
import runpy
import shutil
import subprocess

import wetware
from peer_tools import BUILT, PROGRAMS, report_skipped
from report import Report, median
from report import options as parse
from sizes import sized
from wetware.bench.languages import native_python
from wetware.bench.measuring import cpu_time, ratio, run_interleaved_async

EVERYDAY = PROGRAMS / "everyday.py"
SOURCE = EVERYDAY.read_text(encoding="utf-8")
SIZES = runpy.run_path(str(EVERYDAY))["SIZES"]
MIN_RUN_SIZE = 2
"""The size of a nearly empty run, whose time is subtracted."""
LIMITS = wetware.Limits(memory="512MiB")
GOALS = {"a run": "<= 3.3", "a run, ww start": "<= 3.3", "an isolated run": "<= 2.8"}
NATIVE = f"""
import sys
sys.path.insert(0, {str(PROGRAMS)!r})
import everyday
print("ready", flush=True)
for line in sys.stdin:
    name, size = line.split()
    print(everyday.run(name, int(size)), flush=True)
"""
ERYX = f"""
import sys, eryx
source = open({str(EVERYDAY)!r}).read()
sandbox = eryx.Sandbox()
print("ready", flush=True)
for line in sys.stdin:
    name, size = line.split()
    print(sandbox.execute(source + f"\\nprint(run({{name!r}}, {{size}}))").stdout_text.strip(), flush=True)
"""


class Peer:
    """A long-lived subprocess that runs one request per input line."""

    def __init__(self, *command):
        self.process = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1
        )
        if self.process.stdout.readline().strip() != "ready":
            raise SystemExit(f"{command[0]} failed to load the benchmark programs")

    async def __call__(self, name, size):
        return await asyncio.to_thread(self._ask, name, size)

    def _ask(self, name, size):
        began = cpu_time([self.process.pid])
        self.process.stdin.write(f"{name} {size}\n")
        result = self.process.stdout.readline().strip()
        return cpu_time([self.process.pid]) - began, result

    def close(self):
        self.process.stdin.close()
        self.process.stdout.close()
        self.process.wait()


def peers(python):
    """Return the baselines that are installed."""
    found = {"native": Peer(python, "-I", "-c", NATIVE)}
    node, pyodide = shutil.which("node"), BUILT / "node_modules" / "pyodide"
    if node and pyodide.is_dir():
        found["Pyodide"] = Peer(node, str(PROGRAMS / "pyodide.mjs"), str(pyodide), str(EVERYDAY))
    else:
        report_skipped("Pyodide", f"it needs Node.js and {pyodide}")
    eryx = os.environ.get("ERYX_PYTHON", python)
    if subprocess.run([eryx, "-c", "import eryx"], stderr=subprocess.DEVNULL, check=False).returncode:
        report_skipped("pyeryx", f"it is not installed for {eryx}")
    else:
        found["pyeryx"] = Peer(eryx, "-c", ERYX)
    return found


def fresh_variant(node, **options):
    async def run(name, size):
        done = await node.run(f"{SOURCE}\nprint(run({name!r}, {size}))", limits=LIMITS, **options)
        return done.cpu, done.stdout.strip() or done.stderr

    return run


def persistent_variant(python):
    async def run(name, size):
        done = await python.run(f"print(run({name!r}, {size}))", timeout="2m")
        return done.cpu, done.stdout.strip() or done.stderr

    return run


async def measure(report, names, python, rounds):
    others = peers(python)
    async with (
        wetware.Node() as node,
        wetware.Node(command=True) as started,
        contextlib.AsyncExitStack() as stack,
        node.interpreter(limits=LIMITS) as session,
    ):
        await started.prepare()  # like a node that has already run Python
        await node.prepare(isolation=sized("process", "shared"))
        isolated = await stack.enter_async_context(node.interpreter(limits=LIMITS, isolation="process"))
        await session.run(SOURCE)
        await isolated.run(SOURCE)
        ways = {
            "a run": fresh_variant(node),
            "a session": persistent_variant(session),
            "a run, ww start": fresh_variant(started),
            "an isolated run": fresh_variant(node, isolation="process"),
            "an isolated session": persistent_variant(isolated),
            **others,
        }
        relative = {way: [] for way in ways if way != "native"}
        for name in names:
            results = set()

            async def once(way, name=name, results=results):
                took, result = await way(name, sized(SIZES[name], 2 * MIN_RUN_SIZE))
                results.add(result)
                return took - (await way(name, MIN_RUN_SIZE))[0]

            for way in ways.values():  # Pyodide's code is optimised while it runs
                await once(way)
            turns = {what: lambda way=way: once(way) for what, way in ways.items()}
            times = await run_interleaved_async(turns, rounds)
            if len(results) != 1:
                raise SystemExit(f"{name}: the results differ: {', '.join(sorted(results))}")
            report.add(f"{name}, native", median(times["native"]) * 1000, "ms")
            for way, ratios in relative.items():
                ratios.append(ratio(times[way], times["native"]))
                report.add(f"{name}: {way}", ratios[-1], "× native")
        for way, ratios in relative.items():
            report.add(f"median: {way}", median(ratios), "× native", GOALS.get(way, ""))
    for peer in others.values():
        peer.close()


def main():
    chosen = parse(__doc__, list(SIZES))
    report = Report("computing")
    asyncio.run(measure(report, chosen.parts, native_python(), sized(3 if chosen.quick else 9)))
    report.finish(chosen.json)


if __name__ == "__main__":
    main()
