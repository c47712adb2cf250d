"""Machine-independent counts: interpreter steps, memory, system calls and traffic.

    python -m wetware.bench.guard_counts [CASE RUNS]

Without arguments, it prints the counts of all cases as JSON. With arguments, it runs one case without
counting, so that valgrind can count instructions.

Invariants:

1. Each kind of count has its own run, because counting affects the other counts.
2. A case is run before it is counted, to fill caches and import modules.
"""

from __future__ import annotations

import asyncio
import gc
import json
import sys
import tempfile
import tracemalloc
from pathlib import Path
from types import FrameType
from typing import Any, Final

from wetware.bench.guard_cases import CASES, Traffic
from wetware.bench.guard_sandbox import measure_sandbox_counts

__all__ = ["RUNS_PER_COUNT", "measure_case_counts"]

RUNS_PER_COUNT: Final = 200
"""The number of runs for each count."""

_SYSTEM_CALL_NAMES: Final = frozenset(
    {"send", "sendmsg", "recv", "recv_into", "poll", "select", "control"}
    | {"read", "readv", "write", "writev", "pread", "pwrite", "preadv", "pwritev", "fsync", "fdatasync"}
    | {"open", "close", "posix_fallocate", "ftruncate", "fstat", "stat", "lseek"}
)


async def measure_case_counts(name: str) -> dict[str, float]:
    """Return the operation counts of one benchmark case, per run."""
    with tempfile.TemporaryDirectory() as folder:
        traffic = Traffic()
        async with CASES[name][1](Path(folder), traffic) as run:
            await run(RUNS_PER_COUNT)
            sent = traffic.messages, traffic.bytes
            await run(RUNS_PER_COUNT)
            found: dict[str, float] = {
                "messages": traffic.messages - sent[0],
                "bytes": traffic.bytes - sent[1],
                "steps": await _count_bytecodes(run),
                "system calls": await _count_system_calls(run),
                "memory": await _peak_memory(run),
            }
    # A lower count only reflects the loop's own system calls for the counting coroutine.
    return {what: count / RUNS_PER_COUNT for what, count in found.items() if count > RUNS_PER_COUNT / 20}


async def _count_bytecodes(run: Any) -> int:
    """Count bytecode instructions."""
    count = 0

    def trace(frame: FrameType, event: str, _argument: object) -> Any:
        nonlocal count
        if event == "call":
            frame.f_trace_opcodes, frame.f_trace_lines = True, False
        elif event == "opcode":
            count += 1
        return trace

    task = asyncio.ensure_future(run(RUNS_PER_COUNT))
    sys.settrace(trace)
    try:
        await task
    finally:
        sys.settrace(None)
    return count


async def _count_system_calls(run: Any) -> int:
    """Count calls of functions that make system calls."""
    count = 0

    def profile(_frame: FrameType, event: str, function: Any) -> None:
        nonlocal count
        if event == "c_call" and function.__name__ in _SYSTEM_CALL_NAMES:
            where = getattr(function, "__module__", None) or type(function.__self__).__name__
            count += where in {"posix", "socket", "SSLSocket", "epoll"}

    task = asyncio.ensure_future(run(RUNS_PER_COUNT))
    sys.setprofile(profile)
    try:
        await task
    finally:
        sys.setprofile(None)
    return count


async def _peak_memory(run: Any) -> int:
    """Return the peak number of allocated bytes."""
    gc.collect()
    gc.disable()
    tracemalloc.start()
    try:
        await run(RUNS_PER_COUNT)
        return tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
        gc.enable()


async def _run_case(name: str, runs: int) -> None:
    with tempfile.TemporaryDirectory() as folder:
        async with CASES[name][1](Path(folder), Traffic()) as run:
            for _ in range(runs):
                await run(RUNS_PER_COUNT)


if __name__ == "__main__":
    if sys.argv[1:]:
        asyncio.run(_run_case(sys.argv[1], int(sys.argv[2])))
    else:
        counts = {name: asyncio.run(measure_case_counts(name)) for name in CASES}
        sys.stdout.write(json.dumps(counts | asyncio.run(measure_sandbox_counts())))
