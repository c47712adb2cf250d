"""Helpers for all measurements: interleaving, medians, CPU affinity and machine details.

Invariants:

1. The variants under comparison alternate in each round, so that a load spike affects all of them equally.
   A ratio is the median of the per-round ratios.
2. Any setting changed for a measurement (CPU affinity) is restored afterwards, even on failure.
"""

from __future__ import annotations

import contextlib
import importlib
import os
import platform
import statistics
import time
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from datetime import UTC, datetime
from importlib import metadata
from pathlib import Path
from typing import TypeVar

from wetware.wasm.system.engine_library import current_library

__all__ = [
    "available_cpus",
    "busy_machine_warning",
    "children",
    "cpu_time",
    "machine_info",
    "median",
    "percentile",
    "pinned_to_cpus",
    "ratio",
    "run_interleaved",
    "run_interleaved_async",
]

T = TypeVar("T")

median = statistics.median


def percentile(values: Iterable[float], share: float) -> float:
    """Return a percentile of the values. `share` is a fraction, such as 0.99."""
    ordered = sorted(values)
    return ordered[min(len(ordered) - 1, int(len(ordered) * share))]


def ratio(first: Sequence[float], second: Sequence[float]) -> float:
    """Return the median of the per-round ratios of two interleaved measurements."""
    return median([one / other for one, other in zip(first, second, strict=True)])


def run_interleaved(ways: Mapping[str, Callable[[], T]], rounds: int) -> dict[str, list[T]]:
    """Run the variants interleaved, and return each one's results by round."""
    found: dict[str, list[T]] = {name: [] for name in ways}
    for name in _run_order(ways, rounds):
        found[name].append(ways[name]())
    return found


async def run_interleaved_async(
    ways: Mapping[str, Callable[[], Awaitable[T]]], rounds: int
) -> dict[str, list[T]]:
    """Run asynchronous variants interleaved, and return each variant's results by round."""
    found: dict[str, list[T]] = {name: [] for name in ways}
    for name in _run_order(ways, rounds):
        found[name].append(await ways[name]())
    return found


def _run_order(names: Iterable[str], rounds: int) -> Iterator[str]:
    """Yield the run order. Every second round is reversed, so that drift affects all variants equally."""
    names = list(names)
    for number in range(rounds):
        yield from names[:: -1 if number % 2 else 1]


def available_cpus() -> list[int]:
    """Return the ids of the CPUs that this process may use."""
    return sorted(os.sched_getaffinity(0))


@contextlib.contextmanager
def pinned_to_cpus(count: int, pids: Sequence[int] = ()) -> Iterator[None]:
    """Restrict all threads of this process, of those in `pids`, and of their workers, to `count` CPUs."""
    usual = set(available_cpus())
    try:
        _set_affinity([os.getpid(), *pids], set(sorted(usual)[:count]))
        yield
    finally:
        _set_affinity([os.getpid(), *pids], usual)


def _set_affinity(pids: Sequence[int], chosen: set[int]) -> None:
    for pid in pids:
        with contextlib.suppress(FileNotFoundError):  # a worker has exited
            for thread in Path(f"/proc/{pid}/task").iterdir():
                with contextlib.suppress(ProcessLookupError):  # it has already exited
                    os.sched_setaffinity(int(thread.name), chosen)
            _set_affinity(children(pid), chosen)


def children(pid: int) -> list[int]:
    """Return the running children of a process."""
    found: list[int] = []
    for thread in Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has already exited
            found += map(int, (thread / "children").read_text().split())
    return found


def cpu_time(pids: Iterable[int]) -> float:
    """Return the total CPU time of these processes in seconds, with nanosecond resolution."""
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)  # clock_getcpuclockid(3)


def is_compiled() -> bool:
    """Return whether the performance-critical modules are compiled to native code, as in a wheel."""
    core = importlib.import_module("wetware.capnp.rpc.core.connection").__file__ or ""
    return not core.endswith(".py")


def machine_info() -> dict[str, object]:
    """Return the conditions that the results depend on: the machine, its load, and software versions."""
    return {
        "time": datetime.now(UTC).isoformat(timespec="seconds"),
        "processor": _read_field(Path("/proc/cpuinfo"), "model name") or platform.machine(),
        "processors": len(available_cpus()),
        "memory": _read_field(Path("/proc/meminfo"), "MemTotal"),
        "system": f"{platform.system()} {platform.release()} {platform.machine()}",
        "load": round(os.getloadavg()[0], 2),
        "python": platform.python_version(),
        "compiled": is_compiled(),
        "wetware": metadata.version("wetware"),
        "wasmtime": current_library().version,
    }


def busy_machine_warning(facts: Mapping[str, object]) -> str:
    """Return a warning if the machine was busy with other work, otherwise an empty string."""
    load, count = (float(str(facts[name])) for name in ("load", "processors"))
    if load < count / 4:
        return ""
    return f"the machine was busy (load {load:g}): speed-ups and times are worse than on a quiet one"


def _read_field(path: Path, name: str) -> str:
    with contextlib.suppress(OSError):
        for line in path.read_text(encoding="utf-8").splitlines():
            if line.startswith(name):
                return line.partition(":")[2].strip()
    return ""
