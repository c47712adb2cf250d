"""Benchmark subprocesses and the shell in a sandbox, beside native bash and Python in the same run.

The variants alternate, so that background load affects all equally; compare the ratios. CPU times include
every thread and descendant of this process. Needs the shell package.
"""

import asyncio
import os
import resource
import shutil
import subprocess
import sys
import tempfile
import time
import venv

import wetware
from process_tree import children, tree_cpu_seconds, wait_for_compilation
from report import Report, median
from report import options as parse
from sizes import sized
from wetware.wasm.python.command_files import shell_commands

PIPELINE = "seq 1000 | grep 7 | sort -r | head -n 3"
PYTHON_CHILD = "import subprocess, sys; subprocess.run([sys.executable, '-c', 'pass'], check=True)"
ENVIRONMENT = {"PATH": "/usr/local/bin:/usr/bin:/bin", "LANG": "C.UTF-8"}
"""That of a sandbox. A longer path or a larger locale would slow the native programs down."""


def used_seconds():
    """Return the CPU time of this process and all its descendants."""
    # Native programs are timed with `getrusage`, because `/proc` rounds ended children to 10 ms.
    own = time.process_time() + sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    return own + sum(map(tree_cpu_seconds, children(os.getpid())))


async def compare(sandboxed, native, rounds, batch):
    """Return the median milliseconds of CPU time and of elapsed time for each of two variants."""

    async def in_sandbox():
        result = await sandboxed()
        assert result.ok, result.stderr
        return result.stdout

    async def on_host():
        return native().stdout

    assert await in_sandbox() == await on_host()
    samples = {in_sandbox: ([], []), on_host: ([], [])}
    for _ in range(rounds):
        for run, (cpu, elapsed) in samples.items():
            before = used_seconds()
            for _ in range(batch):
                began = time.perf_counter()
                await run()
                elapsed.append(1e3 * (time.perf_counter() - began))
            cpu.append(1e3 * (used_seconds() - before) / batch)
    return [(median(cpu), median(elapsed)) for cpu, elapsed in samples.values()]


def natively(program, *arguments, cwd=None):
    argv = [shutil.which(program), *arguments]
    return lambda: subprocess.run(argv, cwd=cwd, env=ENVIRONMENT, capture_output=True, text=True, check=True)


async def measure(report, mode, python, quick):
    isolation, rounds = "shared" if mode == "shared" else "process", sized(3 if quick else 9)

    async def add(what, sandboxed, native):
        times = await compare(sandboxed, native, rounds, sized(20))
        for clock, ours, theirs in zip(("CPU time", "elapsed"), *times, strict=True):
            name = f"{mode}: {what}, {clock}"
            report.add(name, ours, "ms")
            report.add(f"{name} / native", ours / theirs, "×")

    async with wetware.Node() as node:
        await node.run("", isolation=isolation)
        await asyncio.to_thread(wait_for_compilation, os.getpid())
        await add(
            "echo hi in a fresh sandbox",
            lambda: node.run("echo hi", shell=True, isolation=isolation),
            natively("bash", "-c", "echo hi"),
        )
        async with node.interpreter(isolation=isolation) as session:
            await add(
                "four tools in a session",
                lambda: session.commands.run(PIPELINE),
                natively("bash", "-c", PIPELINE),
            )
            await add("python -c pass", lambda: session.run(PYTHON_CHILD), natively(python, "-c", "pass"))


def main():
    options = parse(__doc__, ["shared", "isolated"])
    if not shell_commands():
        sys.exit("the shell package is missing: build it with `python3 make.py data shell`")
    report = Report("shell")
    with tempfile.TemporaryDirectory() as empty:
        venv.create(empty, symlinks=True)  # the `.pth` files of installed packages would slow down each start
        for mode in options.parts:
            asyncio.run(measure(report, mode, f"{empty}/bin/python", options.quick))
    report.finish(options.json)


if __name__ == "__main__":
    main()
