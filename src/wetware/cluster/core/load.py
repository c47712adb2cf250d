"""The load and CPU count that a node publishes in its heartbeats."""

from __future__ import annotations

from typing import Final

__all__ = ["LOAD_KEY", "MAX_LOAD", "NO_WORK_META_ENTRY", "PROCESSORS_KEY", "coarse_load"]

LOAD_KEY: Final = "ww.load"
"""The metadata key under which a node publishes its load: runnable processes per processor."""
NO_WORK_META_ENTRY: Final = "ww.work=no"
"""Published by a node that declines the cluster's work. It still runs what is addressed to it directly."""
PROCESSORS_KEY: Final = "ww.processors"
"""The metadata key under which a node publishes the number of its processors."""
MIN_PUBLISHED_LOAD_CHANGE: Final = 0.25
"""The smallest change in load that is published. Each change is gossiped to the whole cluster."""
MAX_LOAD: Final = 99.0


def coarse_load(load: float, told: float | None) -> float:
    """Return the load to publish. It ignores changes below `MIN_PUBLISHED_LOAD_CHANGE`.

    Args:
        load: runnable processes per processor.
        told: the most recently published load; None if no load has been published yet.
    """
    load = min(max(load, 0.0), MAX_LOAD)
    if told is not None and abs(load - told) < MIN_PUBLISHED_LOAD_CHANGE:
        return told
    return round(load / MIN_PUBLISHED_LOAD_CHANGE) * MIN_PUBLISHED_LOAD_CHANGE
