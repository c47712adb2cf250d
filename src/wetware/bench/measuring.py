"""The parts of all measurements: taking turns, medians, processors, and what the machine is.

Rules that hold here:

1. Ways that are compared take turns, round by round, so that a busy moment meets all alike. A ratio is the
   median of the rounds' ratios.
2. Whatever is changed for a measurement (processors) is as before when it ends, however it ends.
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

__all__ = [
    "by_turns",
    "children",
    "disturbance",
    "machine",
    "median",
    "on_processors",
    "percentile",
    "processor_time",
    "processors",
    "ratio",
    "turns",
]

T = TypeVar("T")

median = statistics.median


def percentile(values: Iterable[float], share: float) -> float:
    """The value below which this share of all values lies."""
    ordered = sorted(values)
    return ordered[min(len(ordered) - 1, int(len(ordered) * share))]


def ratio(ours: Sequence[float], theirs: Sequence[float]) -> float:
    """The median of the ratios of rounds that were measured by turns."""
    return median([one / other for one, other in zip(ours, theirs, strict=True)])


def turns(ways: Mapping[str, Callable[[], T]], rounds: int) -> dict[str, list[T]]:
    """The results of each way, round by round."""
    found: dict[str, list[T]] = {name: [] for name in ways}
    for name in _order(ways, rounds):
        found[name].append(ways[name]())
    return found


async def by_turns(ways: Mapping[str, Callable[[], Awaitable[T]]], rounds: int) -> dict[str, list[T]]:
    """As `turns`, for coroutines."""
    found: dict[str, list[T]] = {name: [] for name in ways}
    for name in _order(ways, rounds):
        found[name].append(await ways[name]())
    return found


def _order(names: Iterable[str], rounds: int) -> Iterator[str]:
    """Each second round runs backwards: what grows or wears off with time then meets all alike."""
    names = list(names)
    for number in range(rounds):
        yield from names[:: -1 if number % 2 else 1]


def processors() -> list[int]:
    """The numbers of the processors that this program may use."""
    return sorted(os.sched_getaffinity(0))


@contextlib.contextmanager
def on_processors(count: int, pids: Sequence[int] = ()) -> Iterator[None]:
    """Keep all threads of this program, and of the others named, on this number of processors."""
    usual = set(processors())
    try:
        _keep([os.getpid(), *pids], set(sorted(usual)[:count]))
        yield
    finally:
        _keep([os.getpid(), *pids], usual)


def _keep(pids: Sequence[int], chosen: set[int]) -> None:
    for pid in pids:
        for thread in Path(f"/proc/{pid}/task").iterdir():
            with contextlib.suppress(ProcessLookupError):  # it has ended meanwhile
                os.sched_setaffinity(int(thread.name), chosen)


def children(pid: int) -> list[int]:
    """The processes that a process has started and that have not ended."""
    return [int(child) for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


def processor_time(pids: Iterable[int]) -> float:
    """Seconds that these processes have had of all processors, to the nanosecond."""
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)  # clock_getcpuclockid(3)


def is_compiled() -> bool:
    """Whether the busiest modules run as native code, as they do from a wheel."""
    core = importlib.import_module("wetware.capnp.rpc.core.connection").__file__ or ""
    return not core.endswith(".py")


def machine() -> dict[str, object]:
    """The circumstances on which the figures depend.

    The machine, the versions, and how busy the machine is.
    """
    return {
        "time": datetime.now(UTC).isoformat(timespec="seconds"),
        "processor": _field(Path("/proc/cpuinfo"), "model name") or platform.machine(),
        "processors": len(processors()),
        "memory": _field(Path("/proc/meminfo"), "MemTotal"),
        "system": f"{platform.system()} {platform.release()} {platform.machine()}",
        "load": round(os.getloadavg()[0], 2),
        "python": platform.python_version(),
        "compiled": is_compiled(),
        **{name: metadata.version(name) for name in ("wetware", "wasmtime")},
    }


def disturbance(facts: Mapping[str, object]) -> str:
    """A warning for figures that were measured while the machine had other work; empty if it had none."""
    load, count = (float(str(facts[name])) for name in ("load", "processors"))
    if load < count / 4:
        return ""
    return f"the machine was busy (load {load:g}): speed-ups and times are worse than on a quiet one"


def _field(path: Path, name: str) -> str:
    with contextlib.suppress(OSError):
        for line in path.read_text(encoding="utf-8").splitlines():
            if line.startswith(name):
                return line.partition(":")[2].strip()
    return ""
