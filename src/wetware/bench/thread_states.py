"""Reads the thread states of another process from Linux's /proc, without that process's cooperation.

Invariants:

1. Time running and time waiting for a CPU are totals kept by Linux. The remaining time is divided by
   sampling which system call a thread sleeps in.
2. A thread that waits for the GIL sleeps on an address in the interpreter's static data. A thread that waits
   for any other lock, or for a queue, sleeps on a heap address.
"""

from __future__ import annotations

import ctypes
import platform
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

__all__ = ["STATES", "ThreadTimes", "Threads", "python_runtime_address"]

STATES: Final = (
    "running",
    "waiting for a CPU",
    "GIL",
    "locks and queues",
    "polling",
    "file I/O",
    "other",
)

_SYSTEM_CALL_NUMBERS: Final = {  # system call numbers: futex, the polling calls, and writes that reach a disk
    "x86_64": ({202}, {7, 232, 281, 271}, {0, 1, 17, 18, 19, 20, 74, 75}),
    "aarch64": ({98}, {22, 73}, {63, 64, 65, 66, 67, 68, 82, 83}),
}
_MAX_PY_RUNTIME_BYTES: Final = 1 << 20
"""Larger than `_PyRuntime` in any Python version, and smaller than its distance from the heap."""


@dataclass(slots=True)
class ThreadTimes:
    """The statistics of one thread: seconds running, seconds runnable, samples taken and sleep causes."""

    running: float = 0.0
    delayed: float = 0.0
    seen: int = 0
    asleep: Counter[str] = field(default_factory=Counter)

    def shares(self, seconds: float, looks: int) -> dict[str, float]:
        """Return the fraction of a period that the thread spent in each state.

        The period lasted `seconds`, and `looks` is the number of samples taken in it.
        """
        awake = {"running": self.running / seconds, "waiting for a CPU": self.delayed / seconds}
        left = max(self.seen / looks - sum(awake.values()), 0.0)
        asleep = self.asleep.total() or 1
        return awake | {state: left * self.asleep[state] / asleep for state in STATES[2:]}


class Threads:
    """Collects statistics on the threads of a process, from the first call of `sample` to the last."""

    def __init__(self, pid: int) -> None:
        self._folder = Path(f"/proc/{pid}/task")
        self._futexes, self._polls, self._files = _SYSTEM_CALL_NUMBERS.get(
            platform.machine(), (set(), set(), set())
        )
        self._runtime = python_runtime_address(pid)
        self._first: dict[int, tuple[float, float]] = {}
        self.times: dict[int, ThreadTimes] = {}
        self.looks = 0

    def sample(self) -> None:
        """Sample all threads once."""
        self.looks += 1
        for folder in self._folder.iterdir():
            thread = int(folder.name)
            try:
                running, delayed, _ = map(int, (folder / "schedstat").read_text(encoding="ascii").split())
                call = (folder / "syscall").read_text(encoding="ascii").split()
            except OSError:  # it has exited
                continue
            first = self._first.setdefault(thread, (running / 1e9, delayed / 1e9))
            times = self.times.setdefault(thread, ThreadTimes())
            times.running, times.delayed = running / 1e9 - first[0], delayed / 1e9 - first[1]
            times.seen += 1
            if call[0] != "running":
                times.asleep[self._classify_system_call(call)] += 1

    def _classify_system_call(self, call: list[str]) -> str:
        number = int(call[0])
        if number in self._futexes:
            inside = 0 <= int(call[1], 16) - self._runtime < _MAX_PY_RUNTIME_BYTES if self._runtime else False
            return "GIL" if inside else "locks and queues"
        return "polling" if number in self._polls else "file I/O" if number in self._files else "other"


def python_runtime_address(pid: int) -> int:
    """Return the address of the interpreter's static data in another process that runs the same Python.

    Returns 0 if it is unknown.
    """
    try:
        here = ctypes.addressof(ctypes.c_char.in_dll(ctypes.pythonapi, "_PyRuntime"))
    except ValueError:  # Python was built without this symbol
        return 0
    mine, other = (
        _mapped_file_addresses(Path("/proc/self/maps")),
        _mapped_file_addresses(Path(f"/proc/{pid}/maps")),
    )
    # The data may be in the anonymous mapping after the file's own, so use the last file that starts before
    # it.
    file = max((start, name) for name, start in mine.items() if start <= here)[1]
    return other[file] + here - mine[file] if file in other else 0


def _mapped_file_addresses(path: Path) -> Mapping[str, int]:
    """Return the start address of each mapped file."""
    found: dict[str, int] = {}
    for line in path.read_text(encoding="utf-8").splitlines():
        fields = line.split(maxsplit=5)
        if len(fields) == 6 and fields[5].startswith("/"):
            found.setdefault(fields[5], int(fields[0].partition("-")[0], 16))
    return found
