"""Benchmark what an agent's loop pays for: new sandboxes, snippets, and calls of host functions.

"Sandbox" is the default `Sandbox`, and "shared" an interpreter in the node's process, on the caller's loop.

Pyodide (`npm install --prefix build/bench pyodide`), which is CPython in Node.js, and Monty (`pip install
pydantic-monty`), which runs a subset of Python, are included if they are installed. The cases alternate in
rounds, so that background load affects all equally. Each figure is the median of all operations.
"""

import asyncio
import contextlib
import os
import subprocess
import sys
import time

import wetware
from package import PACKAGE
from peer_tools import PROGRAMS, PYODIDE, has_monty, report_skipped
from report import Report, median
from report import options as parse
from sizes import TINY, sized

ROUNDS = 6
WARM_UP_ROUNDS = 1
CALLS = 200
SNIPPET, CALL = "a snippet in a session", "one call of a host function"
FIRST, FURTHER = "a new program, until its first result", "a further session, until its first result"
OPERATIONS_PER_ROUND = {FIRST: 3, FURTHER: 5, SNIPPET: 200, CALL: 4}
os.environ["WW_ISOLATION"] = ""  # a `Sandbox` has its real default
FIRST_SANDBOX = "import wetware; box = wetware.Sandbox(); print(box.run('6 * 7').value, flush=True)"
FIRST_MONTY = """
import pydantic_monty
with pydantic_monty.Monty() as pool, pool.checkout() as session:
    print(session.feed_run("6 * 7"), flush=True)
"""


async def echo(value: int) -> int:
    return value


def first_result(*command):
    """Return an operation that runs a new program. Its time ends with the result, and not with the exit."""

    def run():
        env = {**os.environ, "PYTHONPATH": str(PACKAGE)}
        with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, env=env) as program:
            assert program.stdout.readline() == b"42\n"
            return time.perf_counter()

    return lambda: asyncio.to_thread(run)


def sandbox_cases(stack):
    """Return the cases of the blocking `Sandbox`. The event loop has nothing else to do meanwhile."""
    box = stack.enter_context(wetware.Sandbox(capabilities={"echo": lambda value: value}))

    def checked(source):
        async def operation():
            result = box.run(source)
            assert result.ok, result.stderr

        return operation

    async def further():
        with wetware.Sandbox() as other:
            assert other.run("6 * 7").value == 42
            return time.perf_counter()

    return {
        FIRST: first_result(sys.executable, "-c", FIRST_SANDBOX),
        FURTHER: further,
        SNIPPET: checked("1 + 1"),
        CALL: checked(f"for i in range({CALLS}): await echo(i)"),
    }


async def shared_cases(stack):
    granted = {"echo": echo}
    node = await stack.enter_async_context(wetware.Node())
    if not TINY:  # or the workers' code would be compiled during the measurement
        await node.prepare(isolation="process")
    python = await stack.enter_async_context(node.interpreter(capabilities=granted, isolation="shared"))

    def checked(source):
        async def operation():
            result = await python.run(source)
            assert result.ok, result.stderr

        return operation

    return {
        SNIPPET: checked("1 + 1"),
        CALL: checked(f"for i in range({CALLS}): await echo(i)"),
    }


def monty_cases(stack):
    if not has_monty():
        return {}
    import pydantic_monty

    granted = {"echo": lambda value: value}
    pool = stack.enter_context(pydantic_monty.Monty())
    kept = stack.enter_context(stack.enter_context(pydantic_monty.Monty()).checkout())

    async def calls():
        with pool.checkout() as session:
            session.feed_run(f"for i in range({CALLS}): echo(i)", external_lookup=granted)

    async def snippet():
        kept.feed_run("1 + 1")

    async def further():
        with pool.checkout() as session:
            session.feed_run("6 * 7")
            return time.perf_counter()

    first = first_result(sys.executable, "-c", FIRST_MONTY)
    return {FIRST: first, FURTHER: further, SNIPPET: snippet, CALL: calls}


def pyodide_cases(stack):
    if not PYODIDE.exists():
        report_skipped("Pyodide", "it is not installed")
        return {}
    command = "node", PROGRAMS / "pyodide_session.mjs", PYODIDE
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    peer = stack.enter_context(subprocess.Popen(command, text=True, **pipes))
    assert peer.stdout.readline() == "42\n"

    def timed_by_peer(line):
        async def operation():
            began = time.perf_counter()
            print(line, file=peer.stdin, flush=True)
            return began + float(peer.stdout.readline())

        return operation

    return {
        FIRST: first_result(*command),
        FURTHER: timed_by_peer("new"),
        SNIPPET: timed_by_peer("1 + 1"),
        CALL: timed_by_peer(f"for i in range({CALLS}): echo(i)"),
    }


async def measure(rounds):
    """Return the median milliseconds of each case, by (case, system)."""
    times = {}
    async with contextlib.AsyncExitStack() as stack:
        systems = {
            "shared": await shared_cases(stack),
            "Sandbox": sandbox_cases(stack),
            "Pyodide": pyodide_cases(stack),
            "Monty": monty_cases(stack),
        }
        for number in range(WARM_UP_ROUNDS + rounds):
            for case, count in OPERATIONS_PER_ROUND.items():
                for system, cases in systems.items():
                    for _ in range(sized(count) if case in cases else 0):
                        began = time.perf_counter()
                        ended = await cases[case]() or time.perf_counter()
                        took = (ended - began) * 1000 / (CALLS if case == CALL else 1)
                        if number >= WARM_UP_ROUNDS:
                            times.setdefault((case, system), []).append(took)
    return {key: median(values) for key, values in times.items()}


def main():
    options = parse(__doc__, ["all"])
    report = Report("an agent's loop")
    found = asyncio.run(measure(sized(2 if options.quick else ROUNDS)))
    for (case, system), milliseconds in found.items():
        report.add(f"{case}: {system}", milliseconds, "ms")
    report.finish(options.json)


if __name__ == "__main__":
    main()
