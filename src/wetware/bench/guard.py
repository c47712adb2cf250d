"""The regression guard: compares machine-independent counts with the committed ones.

    python -m wetware.bench.guard [--quick]     writes new counts to `guard.json` next to this file

Invariants:

1. An increase of ten percent in any count fails, and calls for a timing (`TIMING_ADVICE`). A decrease
   passes, and is committed with its cause.
2. Counts are compared only with those of the same Python minor version and build (compiled or not). If
   there are none, that is reported and nothing is compared.
3. Instructions are counted with valgrind, if it is installed and the run is not a quick one.
"""

from __future__ import annotations

import asyncio
import json
import os
import re
import shutil
import sys
from asyncio.subprocess import PIPE
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final, cast

from wetware.bench.guard_cases import CASES
from wetware.bench.guard_counts import RUNS_PER_COUNT
from wetware.bench.guard_sandbox import SANDBOX_CASES
from wetware.bench.measuring import is_compiled
from wetware.bench.results import Cell, Section, Table
from wetware.errors import InternalError

__all__ = [
    "BASELINE_PATH",
    "TIMING_ADVICE",
    "TOLERANCE",
    "find_regressions",
    "guard",
    "interpreter_description",
    "measure_counts",
]

BASELINE_PATH: Final = Path(__file__).with_name("guard.json")
TOLERANCE: Final = 1.1
TIMING_ADVICE: Final = (
    "a count has risen: time the operation before and after the change, and do not tune code to the count. "
    "If the time is acceptable, record the new counts with `python -m wetware.bench.guard`"
)
_INSTRUCTION_COUNT_PATTERN: Final = re.compile(rb"I\s+refs:\s+([\d,]+)")
_CASE_TITLES: Final = {name: case[0] for name, case in (CASES | SANDBOX_CASES).items()}

Counts = Mapping[str, Mapping[str, float]]


def interpreter_description() -> str:
    """Describe the Python interpreter, since the measured operation counts depend on it.

    The description has Python's minor version, and whether the core modules are compiled to native code.
    """
    return f"{sys.version_info.major}.{sys.version_info.minor}{' compiled' if is_compiled() else ''}"


async def guard(_folder: Path, *, quick: bool, say: Callable[[str], None]) -> Section:
    """Measure the operation counts of each benchmark case, and compare them with the committed baseline."""
    section = Section(
        "guard",
        "Guard",
        "The cost of one operation in interpreter steps, memory, system calls and bytes sent, "
        "next to the committed counts. An increase of more than ten percent fails, and calls for a timing.",
        {"runs": RUNS_PER_COUNT, "interpreter": interpreter_description()},
    )
    found = await measure_counts(instructions=not quick and shutil.which("valgrind") is not None, say=say)
    if not quick and shutil.which("valgrind") is None:
        section.left_out.append("instructions: valgrind is not installed")
    committed = json.loads(BASELINE_PATH.read_text(encoding="utf-8")).get(interpreter_description(), {})
    if not committed:
        section.left_out.append(
            f"the comparison: no counts were committed for Python {interpreter_description()}"
        )
    if risen := find_regressions(found, committed):
        section.failed += [*risen, TIMING_ADVICE]
    rows: list[list[Cell]] = []
    for name, counts in found.items():
        for what, count in counts.items():
            before = committed.get(name, {}).get(what)
            rows.append([_CASE_TITLES[name], what, count, before, count / before if before else None])
    section.tables.append(
        Table("Counts", ["operation", "counter", "measured", "baseline", "measured / baseline"], rows)
    )
    return section


def find_regressions(found: Counts, committed: Counts) -> list[str]:
    """Return a description of each count that has grown by more than the tolerance."""
    return [
        f"{_CASE_TITLES[name]}: {what} {count:,.5g}, baseline {committed[name][what]:,.5g}"
        for name, counts in found.items()
        for what, count in counts.items()
        if what in committed.get(name, {}) and count > committed[name][what] * TOLERANCE
    ]


async def measure_counts(*, instructions: bool, say: Callable[[str], None]) -> dict[str, dict[str, float]]:
    """Measure the operation counts of all benchmark cases, each in a separate process."""
    found = cast("dict[str, dict[str, float]]", json.loads(await _run()))
    if instructions:
        for name in CASES:  # valgrind would also count the threads that run guests
            counts = found[name]
            few, many = [await _count_instructions(name, runs) for runs in (1, 3)]
            counts["instructions"] = (many - few) / 2 / RUNS_PER_COUNT
            say(f"{CASES[name][0]}: {counts['instructions']:,.0f} instructions")
    return found


async def _count_instructions(name: str, runs: int) -> int:
    program = ["valgrind", "--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=/dev/null"]
    told = _INSTRUCTION_COUNT_PATTERN.search(await _run(name, str(runs), wrapper=program))
    if told is None:
        raise InternalError("valgrind did not report an instruction count")
    return int(told[1].replace(b",", b""))


async def _run(*words: str, wrapper: tuple[str, ...] | list[str] = ()) -> bytes:
    """Run the program that counts operations, and return its stdout.

    If `wrapper` specifies a wrapper command, run the program under that command, and return stderr instead.
    """
    process = await asyncio.create_subprocess_exec(
        *(*wrapper, sys.executable, "-m", "wetware.bench.guard_counts", *words),
        env={**os.environ, "PYTHONHASHSEED": "0", "WW_ISOLATION": "shared"},  # it counts in one process
        stdout=PIPE,
        stderr=PIPE,
    )
    out, errors = await process.communicate()
    if process.returncode:
        raise InternalError(f"a benchmark of the regression check failed:\n{errors.decode(errors='replace')}")
    return errors if wrapper else out


def _write(*, quick: bool) -> None:
    """Save this interpreter's counts as the baseline. Unmeasured instruction counts keep their old values."""
    known = json.loads(BASELINE_PATH.read_text(encoding="utf-8")) if BASELINE_PATH.exists() else {}
    found = asyncio.run(
        measure_counts(instructions=not quick and shutil.which("valgrind") is not None, say=print)
    )
    before = known.get(interpreter_description(), {})
    known[interpreter_description()] = {
        name: {
            **{what: count for what, count in before.get(name, {}).items() if what == "instructions"},
            **{what: round(count, 3) for what, count in counts.items()},
        }
        for name, counts in found.items()
    }
    BASELINE_PATH.write_text(json.dumps(known, indent=1, sort_keys=True) + "\n", encoding="utf-8")


if __name__ == "__main__":
    _write(quick="--quick" in sys.argv)
