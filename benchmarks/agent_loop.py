"""Benchmark what an agent's loop pays for: snippets in a session, and calls of host functions.

Monty (`pip install pydantic-monty`), which runs a subset of Python, is included if it is installed. The cases
alternate in rounds, so that background load affects all equally. Each figure is the median of all operations.
"""

import asyncio
import contextlib
import time

import wetware
from peer_tools import has_monty
from report import Report, median
from report import options as parse
from sizes import sized

ROUNDS = 6
WARM_UP_ROUNDS = 1
CALLS = 200
SNIPPET, CALL = "a snippet in a session", "one call of a host function"
OPERATIONS_PER_ROUND = {SNIPPET: 200, CALL: 4}


async def echo(value: int) -> int:
    return value


async def wetware_cases(stack):
    granted = {"echo": echo}
    node = await stack.enter_async_context(wetware.Node())
    python = await stack.enter_async_context(node.interpreter(capabilities=granted))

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

    return {SNIPPET: snippet, CALL: calls}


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
    report.finish(options.json)


if __name__ == "__main__":
    main()
