"""Measures whether this node has idle CPU."""

from __future__ import annotations

import time
from typing import Final

from wetware.base.system.cpus import usable_cpus

__all__ = ["CPU_SAMPLE_SECONDS", "CpuLoad"]

CPU_SAMPLE_SECONDS: Final = 0.25
BUSY_CPU_FRACTION: Final = 0.75
"""The share of all CPUs above which the node counts as busy."""


class CpuLoad:
    """Measures the CPU usage of this operating-system process, including its guests, between two samples."""

    def __init__(self) -> None:
        self._sampled_at, self._cpu_seconds_at_sample, self._idle = (
            time.monotonic(),
            time.process_time(),
            False,
        )

    def is_idle(self) -> bool:
        """Return whether the latest sample showed spare CPU capacity."""
        now = time.monotonic()
        if now - self._sampled_at >= CPU_SAMPLE_SECONDS:
            used = time.process_time()
            self._idle = (
                used - self._cpu_seconds_at_sample
                < BUSY_CPU_FRACTION * (now - self._sampled_at) * usable_cpus()
            )
            self._sampled_at, self._cpu_seconds_at_sample = now, used
        return self._idle
