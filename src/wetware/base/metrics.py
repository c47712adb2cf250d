"""Metric values, independent of any exporter. `cli/metrics.py` converts them to the Prometheus format."""

from __future__ import annotations

from bisect import bisect_left
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

__all__ = ["LATENCY_BUCKETS", "Histogram", "Metric"]

LATENCY_BUCKETS: Final = (0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0)


class Histogram:
    """Counts observations in buckets.

    Attributes:
        bounds: the inclusive upper bound of each bucket, ascending.
        counts: the observations in each bucket, not cumulative. The extra last bucket has no upper bound.
        total: the sum of all observations.
    """

    __slots__ = ("bounds", "counts", "total")

    def __init__(self, bounds: Sequence[float] = LATENCY_BUCKETS) -> None:
        self.bounds = bounds
        self.counts = [0] * (len(bounds) + 1)
        self.total = 0.0

    def observe(self, value: float) -> None:
        """Count one observation."""
        self.counts[bisect_left(self.bounds, value)] += 1
        self.total += value


class Metric(NamedTuple):
    """The current value of a metric.

    Attributes:
        name: the name, without the prefix `wetware_`. A counter's name ends in `_total`. The name of a metric
            that describes the whole cluster, and that every node therefore reports, starts with `cluster_`.
        help: a one-line description.
        value: a number, a histogram, or one number for each value of `label`.
        label: the name of the label. Its values must come from a fixed set, never from users.
    """

    name: str
    help: str
    value: float | Histogram | Mapping[str, float]
    label: str = ""

    @property
    def kind(self) -> Literal["counter", "gauge", "histogram"]:
        """The Prometheus type."""
        if isinstance(self.value, Histogram):
            return "histogram"
        return "counter" if self.name.endswith("_total") else "gauge"
