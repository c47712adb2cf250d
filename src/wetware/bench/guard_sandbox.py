"""The guard's counts for the Python sandbox: fresh runs, snippets in a session, and calls of host functions.

A guest runs on whichever thread the scheduler chooses, so these cases cannot be counted from outside like
those in `guard_cases.py`.

Invariants:

1. "guest steps" are the bytecode instructions that the guest executes, which the guest counts itself. For a
   fresh run, they are those of the snippet and of the code that it calls.
2. "host code" is the number of distinct bytecode instructions that the host executes in `_COUNTED_PACKAGES`.
   The number of times that the host has to wait for the guest hardly changes it.
3. Each count is the smallest of `ROUNDS`, which excludes work that is done only once.
"""

from __future__ import annotations

import asyncio
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable
    from types import FrameType

    from wetware.sandbox.result import Result

__all__ = ["SANDBOX_CASES", "measure_sandbox_counts"]

ROUNDS: Final = 4


class SandboxCase(NamedTuple):
    """A snippet, and whether it runs in a session instead of a fresh interpreter."""

    title: str
    source: str
    in_session: bool = False


SANDBOX_CASES: Final = {
    "run": SandboxCase("a fresh run", "1 + 1"),
    "run with a call": SandboxCase("a fresh run that calls a host function", "await echo(1)"),
    "run with imports": SandboxCase(
        "a fresh run that imports seven standard modules",
        "import json, re, csv, datetime, collections, statistics, pathlib",
    ),
    "snippet": SandboxCase("a snippet in a session", "1 + 1", in_session=True),
    "host calls": SandboxCase(
        "a snippet with 20 calls of a host function", "for i in range(20): await echo(i)", in_session=True
    ),
}

_PACKAGE_DIRECTORY: Final = Path(__file__).parent.parent
_COUNTED_PACKAGES: Final = tuple(
    str(_PACKAGE_DIRECTORY / name) for name in ("sandbox", "spawn", "capnp", "base")
)
_TIMING_DEPENDENT_FILES: Final = ("running.py", "session_streams.py", "loop_turns.py")
_START_COUNTING_SNIPPET: Final = """\
import itertools, sys
steps = itertools.count()
sys.monitoring.use_tool_id(2, "guard")
sys.monitoring.register_callback(2, sys.monitoring.events.INSTRUCTION, lambda *_: next(steps))
sys.monitoring.set_events(2, sys.monitoring.events.INSTRUCTION)
"""
_READ_COUNT_SNIPPET: Final = "next(steps)"


async def _echo(value: int) -> int:
    return value


async def measure_sandbox_counts() -> dict[str, dict[str, float]]:
    """Measure the operation counts of each sandbox benchmark case."""
    from wetware.node import Node

    found: dict[str, dict[str, float]] = {}
    async with Node() as node:
        for name, case in SANDBOX_CASES.items():
            options: Any = {"capabilities": {"echo": _echo}} if "echo" in case.source else {}
            if case.in_session:
                async with node.interpreter(**options) as python:
                    host = await _count_host_instructions(python.run, case.source)
                    guest = await _count_guest_steps(python.run, case.source)
            else:
                host = await _count_host_instructions(node.run, case.source, **options)
                result = await node.run(
                    f"{_START_COUNTING_SNIPPET}{case.source}\n{_READ_COUNT_SNIPPET}", **options
                )
                guest = _result_value_or_raise(result)
            found[name] = {"guest steps": guest, "host code": host}
    return found


def _result_value_or_raise(result: Result) -> Any:
    if not result.ok:
        raise RuntimeError(f"a snippet of the regression check failed ({result.reason}): {result.stderr}")
    return result.value


async def _count_guest_steps(run: Callable[[str], Awaitable[Result]], source: str) -> int:
    """Count the guest's steps for a snippet, including the handling of its request and its reply."""

    async def steps_for(*sources: str) -> int:
        before: int = _result_value_or_raise(await run(_READ_COUNT_SNIPPET))
        for each in sources:
            _result_value_or_raise(await run(each))
        after: int = _result_value_or_raise(await run(_READ_COUNT_SNIPPET))
        return after - before

    _result_value_or_raise(await run(_START_COUNTING_SNIPPET))
    with_snippet = min([await steps_for(source) for _ in range(ROUNDS)])
    return with_snippet - min([await steps_for() for _ in range(ROUNDS)])


async def _count_host_instructions(run: Callable[..., Awaitable[Result]], source: str, **options: Any) -> int:
    """Count the distinct Python bytecode instructions that this host thread executes to run a snippet."""
    executed: set[tuple[object, int]] = set()

    def trace(frame: FrameType, event: str, _argument: object) -> Any:
        if event == "call":
            file = frame.f_code.co_filename
            if not file.startswith(_COUNTED_PACKAGES) or file.endswith(_TIMING_DEPENDENT_FILES):
                return None
            frame.f_trace_opcodes, frame.f_trace_lines = True, False
        elif event == "opcode":
            executed.add((frame.f_code, frame.f_lasti))
        return trace

    _result_value_or_raise(
        await run(source, **options)
    )  # loads the interpreter, which would take long under the trace
    counts = []
    for _ in range(ROUNDS):
        executed.clear()
        task = asyncio.ensure_future(run(source, **options))
        sys.settrace(trace)
        try:
            _result_value_or_raise(await task)
        finally:
            sys.settrace(None)
        counts.append(len(executed))
    return min(counts)
