"""The number of CPUs for which a node sizes its threads and slots."""

from __future__ import annotations

import math
import os
from functools import cache

from wetware.base.system.control_groups import cpu_quotas

__all__ = ["usable_cpus"]


def usable_cpus() -> int:
    """Return the number of CPUs that this process may use, within its cpuset and its container's quota."""
    count = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    return math.ceil(min(count, _quota()))


@cache
def _quota() -> float:
    return min(cpu_quotas(), default=math.inf)
