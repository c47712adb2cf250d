"""The option that gives process pools real processes instead of threads (`guest/pools.py`)."""

from __future__ import annotations

import os
from typing import Final

from wetware.base.guest_protocol.process_calls import POOL_PROCESSES_VARIABLE as VARIABLE

__all__ = ["VARIABLE", "install", "processes"]

_cpu_count: Final = os.cpu_count


def processes() -> int:
    """Return the default number of a pool's processes, or 0 if pools run on threads."""
    if not (text := os.environ.get(VARIABLE) or "0").isdecimal():
        raise ValueError(f"{VARIABLE} is {text!r}: set it to a number of processes, or to 0 for threads")
    return int(text)


def cpu_count() -> int | None:
    """Return the number of CPUs, from which programs derive the size of their pools."""
    return processes() or _cpu_count()


def install() -> None:
    """Make `os.cpu_count` follow the option."""
    vars(os).update(cpu_count=cpu_count, process_cpu_count=cpu_count)
