"""Benchmark saving, forking and resuming a 10 MB session, against pyeryx and `dill` with the same variables.

`dill` pickles in this process, without isolation. pyeryx is included if it is installed for this Python,
or for the one that ERYX_PYTHON names.

`save` is the time until a session has run its next snippet, while the snapshot is written in the
background. CPU time covers the whole program, and is the better measure on a busy machine.
"""

import asyncio
import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import wetware
from peer_tools import installed
from report import Report, median
from report import options as parse
from sizes import sized

STATE = (
    "table = [str(number) for number in range({0}, {0} + 100_000)]; index = dict.fromkeys(range(20_000), 'x')"
)
KINDS = (
    *("save", "save, CPU time", "save until written", "fork", "fork, CPU time"),
    *("resume", "resume, CPU time", "resume by name", "resume by name, CPU time"),
)
FORKS = sized(20)
FORKS_FOR_MEMORY = sized(200)
ROUNDS = 15

ERYX = """
import json, sys, time, eryx
state, rounds = sys.argv[1], int(sys.argv[2])
times = {"save": [], "resume": []}
session = eryx.Session()
for number in range(rounds):
    session.execute(state.format(number))
    began = time.perf_counter()
    saved = session.snapshot_state()
    times["save"].append((time.perf_counter() - began) * 1000)
    began = time.perf_counter()
    other = eryx.Session()
    other.restore_state(saved)
    other.execute("assert len(table) == 100_000")
    times["resume"].append((time.perf_counter() - began) * 1000)
print(json.dumps(times))
"""


async def in_wetware(rounds):
    """Return the milliseconds of each operation, and the megabytes of a fork before and after a snippet."""
    times = {name: [] for name in KINDS}

    async def resumed(node, start):
        before, used = time.perf_counter(), time.process_time()
        async with node.interpreter(start=start) as python:
            took = time.perf_counter() - before, time.process_time() - used
            assert (await python.run("len(table)")).value == 100_000
        return [1000 * seconds for seconds in took]

    with tempfile.TemporaryDirectory() as folder:
        async with wetware.Node(blob_dir=Path(folder)) as node, node.interpreter() as python:
            for number in range(rounds + 1):
                assert (await python.run(STATE.format(number))).ok
                began, used = time.perf_counter(), time.process_time()
                saving = asyncio.create_task(python.save())
                await asyncio.sleep(0)  # let it start first
                assert (await python.run("len(table)")).value == 100_000
                continued = (time.perf_counter() - began) * 1000, (time.process_time() - used) * 1000
                saved = await saving
                whole = (time.perf_counter() - began) * 1000
                began, used = time.perf_counter(), time.process_time()
                forks = await python.fork(FORKS)
                forking = (time.perf_counter() - began) * 1000 / FORKS
                each = (time.process_time() - used) * 1000 / FORKS
                for fork in forks:
                    await fork.close()
                row = (
                    *continued,
                    whole,
                    forking,
                    each,
                    *await resumed(node, saved),
                    *await resumed(node, str(saved)),
                )
                if number:  # the first round is a warm-up
                    for kind, value in zip(times, row, strict=True):
                        times[kind].append(value)
            before = proportional_memory_mb()
            forks = await python.fork(FORKS_FOR_MEMORY)
            idle = proportional_memory_mb()
            for fork in forks:
                assert (await fork.run("len(table)")).value == 100_000
            fork_mb = [(size - before) / FORKS_FOR_MEMORY for size in (idle, proportional_memory_mb())]
            for fork in forks:
                await fork.close()
    return times, fork_mb


def proportional_memory_mb():
    """Return this process's memory, counting a page once however often it is mapped."""
    return int(Path("/proc/self/smaps_rollup").read_text().partition("Pss:")[2].split()[0]) * 1024 / 1e6


def pickled(rounds):
    """Measure the same variables with `dill`. Return None if it is not installed."""
    if not installed("dill"):
        return None
    import dill

    times = {"save": [], "resume": []}
    for number in range(rounds):
        names = {}
        exec(STATE.format(number), names)
        names.pop("__builtins__")
        began = time.perf_counter()
        saved = dill.dumps(names)
        times["save"].append((time.perf_counter() - began) * 1000)
        began = time.perf_counter()
        assert len(dill.loads(saved)["table"]) == 100_000
        times["resume"].append((time.perf_counter() - began) * 1000)
    return times


def eryx(rounds):
    """Measure the same with pyeryx. Return None if it is not installed."""
    python = os.environ.get("ERYX_PYTHON") or (sys.executable if installed("eryx") else "")
    if not python:
        return None
    done = subprocess.run([python, "-c", ERYX, STATE, str(rounds)], stdout=subprocess.PIPE, check=True)
    return json.loads(done.stdout)


def main():
    options = parse(__doc__, ["sessions"])
    report = Report("sessions")
    rounds = sized(ROUNDS // 4 if options.quick else ROUNDS)
    measured, (idle_mb, used_mb) = asyncio.run(in_wetware(rounds))
    for kind, values in measured.items():
        report.add(kind, median(values), "ms")
    report.add("fork, memory", idle_mb, "MB")
    report.add("fork, memory after a snippet", used_mb, "MB")
    for name, times in (("pyeryx", eryx(rounds)), ("dill", pickled(rounds))):
        for kind, values in (times or {}).items():
            report.add(f"{name}, {kind}", median(values), "ms")
    report.finish(options.json)


if __name__ == "__main__":
    main()
