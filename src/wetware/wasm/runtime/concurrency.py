"""The number of short runs that start at a time, and for which pools are sized."""

from __future__ import annotations

from typing import Final

from wetware.base.system.cpus import usable_cpus

__all__ = ["CONCURRENT_RUNS"]

CONCURRENT_RUNS: Final = min(max(6, 2 * usable_cpus()), 128)
"""Two for each CPU, up to 64 CPUs. A pool grows only as far as it is used, and is freed regularly."""
