"""Benchmark the standard library's C modules, files and large packages in an isolated sandbox.

Each figure is CPU time relative to the native CPython that WW_NATIVE_PYTHON names, preferably an optimised
3.14. The two alternate. The parts `tomlkit` and `openai` need the shell package and the package index.
"""

import asyncio
import math
import os
import runpy
import shutil
import subprocess
import sys
import tempfile
from functools import partial
from pathlib import Path
from statistics import geometric_mean

from peer_tools import PYODIDE
from report import Report, median
from report import options as parse

# isort: split
# `report` has selected the package to measure.
import wetware
from peer_tools import PROGRAMS
from process_tree import wait_for_compilation
from shell import natively, used_seconds
from sizes import sized
from wetware.bench.languages import native_python
from wetware.bench.measuring import cpu_time, ratio, run_interleaved_async
from wetware.sandbox.agent_limits import AGENT_LIMITS
from wetware.wasm.python.command_files import shell_commands
from wetware.wasm.python.interpreters import RECOMPILE_DELAY_SECONDS

WORKLOADS = PROGRAMS / "workloads.py"
FILE_WORKLOADS = "add_file_workloads('memory', {!r}); add_file_workloads('granted', {!r})"
SERVER = """
import sys
print("ready", flush=True)
for name, repetitions in map(str.split, sys.stdin):
    print(run(name, int(repetitions)), flush=True)
"""
NATIVE_SECONDS = sized(0.04, 0.001)
"""Each workload is repeated for about this long."""
TOMLKIT = "tomlkit-0.13.3"
PACKAGES = {  # the requirements, and the arguments of `python`
    "tomlkit": (
        ["pytest", "pyyaml"],
        ["-m", "pytest", "-q", "-p", "no:cacheprovider", sized("tests", "tests/test_utils.py")],
    ),
    "openai": (["openai"], ["-c", "import openai"]),
}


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


def persistent_variant(python):
    async def run(name, size):
        done = await python.run(f"print(run({name!r}, {size}))", timeout="2m")
        return done.cpu, done.stdout.strip() or done.stderr

    return run


async def compare(report, name, sandboxed, native, rounds):
    """Add a row for two functions, each of which returns its CPU time and its result."""
    runs = await run_interleaved_async({"sandboxed": sandboxed, "native": native}, rounds)
    if len(results := {result for each in runs.values() for _, result in each}) != 1:
        sys.exit(f"{name}: the results differ: {results}")
    ours, theirs = ([seconds for seconds, _ in each] for each in runs.values())
    note = f"native: {median(theirs) * 1000:.0f} ms"
    report.add(name, ratio(ours, theirs), "× native", note)


async def measure_workloads(report, start, folder, names, rounds):
    source = WORKLOADS.read_text(encoding="utf-8")
    native = Peer(native_python(), "-I", "-c", source + FILE_WORKLOADS.format("/dev/shm", folder) + SERVER)
    pyodide = PYODIDE.exists() and Peer("node", PROGRAMS / "pyodide.mjs", PYODIDE, WORKLOADS)
    beside_pyodide = []
    async with start() as session:
        await session.run(source + FILE_WORKLOADS.format("/tmp", "/granted"))
        ways = persistent_variant(session), native
        for name in names:
            for way in ways:
                await way(name, 1)
            repetitions = math.ceil(NATIVE_SECONDS / max((await native(name, 1))[0], 1e-4))
            await compare(report, name, *(partial(way, name, repetitions) for way in ways), rounds)
            if pyodide and not name.startswith("files."):
                await pyodide(name, repetitions)  # its engine optimises code once that has run
                both = {
                    "ours": partial(ways[0], name, repetitions),
                    "theirs": partial(pyodide, name, repetitions),
                }
                runs = await run_interleaved_async(both, rounds)
                if len({result for each in runs.values() for _, result in each}) != 1:
                    sys.exit(f"{name}: Pyodide's result differs: {runs}")
                beside_pyodide.append(ratio(*([seconds for seconds, _ in each] for each in runs.values())))
    for peer in filter(None, (native, pyodide)):
        peer.close()
    return beside_pyodide


async def measure_package(report, start, folder, name, rounds):
    """Measure a command's first run after the installation, which compiles bytecode, and its later runs."""
    requirements, arguments = PACKAGES[name]
    project, python = Path(folder, name), f"{folder}/{name}-venv/bin/python"
    subprocess.run([native_python(), "-m", "venv", f"{project}-venv"], check=True)
    pip = python, "-I", "-m", "pip", "-q"
    subprocess.run([*pip, "install", "--no-compile", *requirements], check=True)
    if name == "tomlkit":
        source = "--no-deps", "--no-binary", name, TOMLKIT.replace("-", "==")
        subprocess.run([*pip, "download", "-d", folder, *source], check=True)
        shutil.unpack_archive(f"{folder}/{TOMLKIT}.tar.gz", folder, filter="data")
        Path(folder, TOMLKIT).rename(project)
    project.mkdir(exist_ok=True)

    async def command(words, cwd="/project"):
        result = await session.commands.run(words, cwd=cwd, timeout=600)
        assert result.ok, result.stdout + result.stderr

    async def timed(function, *arguments):
        before = used_seconds()
        await function(*arguments)
        if function is command:  # or the next run would pay for the compilation that this one has started
            await asyncio.to_thread(wait_for_compilation, os.getpid())
        return used_seconds() - before, None

    async with start(installable=requirements) as session:
        await command(f"cp -r /granted/{name} /project && pip install {' '.join(requirements)}", "/")
        sandboxed = partial(timed, command, ["python", *arguments])
        native = partial(timed, asyncio.to_thread, natively(python, *arguments, cwd=project))
        await compare(report, f"{name}, first", sandboxed, native, 1)
        # Once per machine, the node compiles new native modules for workers, which is no part of a later run.
        await asyncio.sleep(sized(RECOMPILE_DELAY_SECONDS, 0))
        await asyncio.to_thread(wait_for_compilation, os.getpid())
        await compare(report, f"{name}, again", sandboxed, native, rounds)


async def measure(report, folder, parts, quick):
    rounds = sized(3 if quick else 9)
    async with wetware.Node() as node:
        await node.prepare(isolation=sized("process", "shared"))
        dirs = [wetware.Dir(folder, "/granted", writable=True)]
        start = partial(node.interpreter, isolation="process", limits=AGENT_LIMITS, dirs=dirs)
        beside_pyodide = await measure_workloads(
            report, start, folder, [each for each in parts if each not in PACKAGES], rounds
        )
        for name in (each for each in parts if each in PACKAGES):
            await measure_package(report, start, folder, name, 1 if quick else rounds)
    return beside_pyodide


def main():
    names = [*runpy.run_path(str(WORKLOADS))["WORKLOADS"]]
    names += [f"files.{size}.{place}" for place in ("memory", "granted") for size in ("small", "large")]
    options = parse(__doc__, [*names, *PACKAGES])
    if PACKAGES.keys() & options.parts and not shell_commands():
        sys.exit("the shell package is missing: build it with `python3 make.py data shell`")
    report = Report("libraries")
    with tempfile.TemporaryDirectory() as folder:
        beside_pyodide = asyncio.run(measure(report, folder, options.parts, options.quick))
    report.add("geometric mean", geometric_mean(row.value for row in report.rows), "× native")
    if beside_pyodide:
        report.add("without files and packages", geometric_mean(beside_pyodide), "× Pyodide")
    report.finish(options.json)


if __name__ == "__main__":
    main()
