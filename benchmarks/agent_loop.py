"""Benchmark what an agent's loop pays for: fresh runs, snippets in a session, and calls of host functions.

Monty (`pip install pydantic-monty`), which runs a subset of Python, is included if it is installed. The cases
alternate in rounds, so that background load affects all equally. Each figure is the median of all operations.
"""

import asyncio
import contextlib
import importlib.util
import time

import wetware
from peer_tools import report_skipped
from report import Report, median
from report import options as parse
from sizes import sized

ROUNDS = 6
WARM_UP_ROUNDS = 1
CALLS = 200
IMPORTS = "import json, re, csv, datetime, collections, statistics, pathlib"

EMPTY, WITH_CALL, WITH_IMPORTS, SNIPPET, CALL = (
    "a fresh run of `1 + 1`",
    "a fresh run that calls one host function",
    "a fresh run that imports seven standard modules",
    "a snippet in a session",
    "one call of a host function",
)
OPERATIONS_PER_ROUND = {EMPTY: 60, WITH_CALL: 60, WITH_IMPORTS: 60, SNIPPET: 200, CALL: 4}
GOALS = {  # the case and the system that each case is compared with, and the highest ratio
    WITH_CALL: (EMPTY, "wetware", 1.5),
    WITH_IMPORTS: (EMPTY, "wetware", 2),
    SNIPPET: (SNIPPET, "Monty", 2.5),
    CALL: (CALL, "Monty", 0.8),
}


async def echo(value: int) -> int:
    return value


async def wetware_cases(stack):
    granted = {"echo": echo}
    node = await stack.enter_async_context(wetware.Node())
    python = await stack.enter_async_context(node.interpreter(capabilities=granted))

    def checked(run, source, **options):
        async def operation():
            result = await run(source, **options)
            assert result.ok, result.stderr

        return operation

    return {
        EMPTY: checked(node.run, "1 + 1"),
        WITH_CALL: checked(node.run, "await echo(1)", capabilities=granted),
        WITH_IMPORTS: checked(node.run, IMPORTS),
        SNIPPET: checked(python.run, "1 + 1"),
        CALL: checked(python.run, f"for i in range({CALLS}): await echo(i)"),
    }


def monty_cases(stack):
    if importlib.util.find_spec("pydantic_monty") is None:
        report_skipped("Monty", "pydantic-monty is not installed")
        return {}
    if importlib.util.find_spec("opentelemetry") is None:
        # Monty imports it for each snippet and host call, and a failing import searches `sys.path` each time.
        raise SystemExit("Monty is several times slower without opentelemetry-api: install that package")
    import pydantic_monty

    granted = {"echo": lambda value: value}
    pool = stack.enter_context(pydantic_monty.Monty())
    kept = stack.enter_context(stack.enter_context(pydantic_monty.Monty()).checkout())

    def fresh(source):
        async def operation():
            with pool.checkout() as session:
                session.feed_run(source, external_lookup=granted)

        return operation

    async def snippet():
        kept.feed_run("1 + 1")

    return {
        EMPTY: fresh("1 + 1"),
        WITH_CALL: fresh("echo(1)"),
        SNIPPET: snippet,
        CALL: fresh(f"for i in range({CALLS}): echo(i)"),
    }


async def measure(rounds):
    """Return the median milliseconds of each case, by (case, system)."""
    times = {}
    async with contextlib.AsyncExitStack() as stack:
        systems = {"wetware": await wetware_cases(stack), "Monty": monty_cases(stack)}
        for number in range(WARM_UP_ROUNDS + rounds):
            for case, count in OPERATIONS_PER_ROUND.items():
                for system, cases in systems.items():
                    for _ in range(sized(count) if case in cases else 0):
                        began = time.perf_counter()
                        await cases[case]()
                        took = (time.perf_counter() - began) * 1000 / (CALLS if case == CALL else 1)
                        if number >= WARM_UP_ROUNDS:
                            times.setdefault((case, system), []).append(took)
    return {key: median(values) for key, values in times.items()}


def main():
    options = parse(__doc__, ["all"])
    report = Report("an agent's loop")
    found = asyncio.run(measure(sized(2 if options.quick else ROUNDS)))
    for (case, system), milliseconds in found.items():
        report.add(f"{case}: {system}", milliseconds, "ms")
    for case, (other, system, highest) in GOALS.items():
        if (other, system) in found:
            unit = "of Monty" if system == "Monty" else "of an empty run"
            report.add(f"{case}: ratio", found[case, "wetware"] / found[other, system], unit, f"<= {highest}")
    report.finish(options.json)


if __name__ == "__main__":
    main()
