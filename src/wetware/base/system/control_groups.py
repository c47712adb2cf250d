"""Reads the limits that a container or a service manager has set for this process (cgroup v1 and v2)."""

from __future__ import annotations

from pathlib import Path
from typing import Final

__all__ = ["cpu_quotas", "memory_limits"]

_ROOT: Final = Path("/sys/fs/cgroup")
_OWN: Final = Path("/proc/self/cgroup")


def memory_limits(root: Path = _ROOT, own: Path = _OWN) -> list[int]:
    """Return the memory limits of this process's control groups, in bytes."""
    folders = _folders("memory", root, own)
    return [limit for each in folders for limit in _numbers(each, "memory.max", "memory.limit_in_bytes")]


def cpu_quotas(root: Path = _ROOT, own: Path = _OWN) -> list[float]:
    """Return the CPU quotas of this process's control groups, in CPUs."""
    names = "cpu.max", "cpu.cfs_quota_us", "cpu.cfs_period_us"
    found = [_numbers(each, *names) for each in _folders("cpu", root, own)]
    return [each[0] / each[1] for each in found if len(each) == 2]  # a period alone is no limit


def _folders(controller: str, root: Path, own: Path) -> set[Path]:
    """Return the groups of this process and their ancestors, whose limits apply too."""
    folders = {root, root / controller}
    for line in _read(own).splitlines():
        controllers, _, path = line.partition(":")[2].partition(":")
        if not controllers or controller in controllers.split(","):
            top, place = root / controller if controllers else root, Path(path.lstrip("/"))
            folders.update(top / each for each in (place, *place.parents))
    return folders


def _numbers(folder: Path, *names: str) -> list[int]:
    """Return the positive numbers in these files. `max` and -1 stand for no limit."""
    words = [word for name in names for word in _read(folder / name).split()]
    return [int(word) for word in words if word.isdecimal() and int(word)]


def _read(path: Path) -> str:
    try:
        return path.read_text(encoding="utf-8")
    except OSError, ValueError:
        return ""
