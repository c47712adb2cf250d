"""The option that sets the default size of process pools."""

from __future__ import annotations

import os
from typing import Final

from wetware.base.guest_protocol.process_calls import POOL_PROCESSES_VARIABLE as VARIABLE

__all__ = ["install"]

_cpu_count: Final = os.cpu_count


def cpu_count() -> int | None:
    """Return the number of CPUs, from which programs derive the size of their pools."""
    if not (text := os.environ.get(VARIABLE) or "0").isdecimal():
        raise ValueError(f"{VARIABLE} is {text!r}: set it to a number of processes")
    return int(text) or _cpu_count()


def install() -> None:
    """Make `os.cpu_count` follow the option."""
    vars(os).update(cpu_count=cpu_count, process_cpu_count=cpu_count)
