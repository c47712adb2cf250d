"""Local health: measures this node's lag, which slows its failure detection and is published to others.

Invariants:

1. Time is passed in. `Clock` converts the machine's time into the time in which this node could receive: a
   stall or clock jump counts as one short step. A node that was frozen therefore reads its queued messages
   first, instead of declaring all others dead
   (test_failure_detector_clock_excludes_local_stalls_and_backward_jumps).
2. A lagging node's clock runs proportionally slower, and at the slowest rate while messages are unread. No
   node is declared dead because of unread messages, and a flood slows failure detection without stopping it
   (test_failure_detector_clock_slows_down_while_the_node_lags).
3. A single stall does not count as lag. A node that is repeatedly late publishes its lag and gets
   proportionally longer timeouts, up to `MAX_LAG_LEVEL`
   (test_node_counts_as_lagging_only_if_its_timer_is_late_repeatedly,
   test_measured_lag_returns_to_zero_after_the_timer_has_been_punctual_for_a_full_window).

The named tests are in `tests/cluster/test_local_health.py`. Source: Dadgar, Phillips, Currey: Lifeguard:
local health awareness for more accurate failure detection (2018). Unlike in Lifeguard, a node also reports
its health to its observers.
"""

from __future__ import annotations

from collections import deque
from math import ceil, inf
from typing import Final

__all__ = ["MAX_LAG_LEVEL", "Clock", "LocalHealth"]

MAX_CLOCK_STEP_SECONDS: Final = 0.5
"""The maximum seconds counted between two clock readings. A longer gap is treated as a stall."""
MAX_LAG_LEVEL: Final = 7
"""The maximum lag, which multiplies timeouts by eight."""
MIN_COUNTED_DELAY_IN_HEARTBEATS: Final = 0.25
"""The smallest delay that counts toward the lag, in heartbeat intervals."""
INTERVALS_PER_LAG_LEVEL: Final = 0.75
"""The delay that adds 1 to the lag, in heartbeat intervals."""
LAG_WINDOW_INTERVALS: Final = 15
"""How long a delay affects the lag, in heartbeat intervals. Time lost to delays does not count."""
MAX_SAMPLES: Final = 64


class Clock:
    """A clock that counts only the time in which this node was running, and so excludes stalls.

    Attributes:
        stalled: whether the latest reading came after a stall, or after the system clock jumped forward.
        lag: the node's overload level. This clock runs `1 + lag` times slower than the system clock.
    """

    __slots__ = ("_last", "_skipped_seconds", "lag", "max_step", "stalled")

    def __init__(self, max_step: float = MAX_CLOCK_STEP_SECONDS) -> None:
        self.max_step = max_step
        self.stalled = False
        self.lag = 0
        self._last: float | None = None
        self._skipped_seconds = 0.0

    def read(self, now: float) -> float:
        """Convert a system time to this monotonic clock, which advances at most `max_step` per call."""
        if self._last is None:
            self._last = now
        step = now - self._last
        self._last = now
        self.stalled = step > self.max_step
        counted = min(max(step, 0.0), self.max_step)
        self._skipped_seconds += step - counted / (1 + self.lag)
        return now - self._skipped_seconds


class LocalHealth:
    """Measures how late a node's periodic timer fires, to detect that the node is overloaded.

    Args:
        tick_interval: the expected time between two ticks, in seconds.
        interval: seconds between two heartbeats.

    Attributes:
        lag: the node's overload level, from 0 (not overloaded) to `MAX_LAG_LEVEL`. The node asks its peers to
            multiply their timeouts for this node by `1 + lag`.
    """

    __slots__ = ("_interval", "_on_time_seconds", "_recent_delays", "_tick_interval", "_time", "lag")

    def __init__(self, tick_interval: float, interval: float) -> None:
        self.lag = 0
        self._interval = interval
        self._tick_interval = tick_interval
        self._time = Clock(inf)
        self._on_time_seconds = 0.0
        self._recent_delays: deque[tuple[float, float]] = deque(
            maxlen=MAX_SAMPLES
        )  # (work until then, delay)

    def read(self, now: float) -> float:
        """Return the system time, adjusted so that it never moves backward.

        This time is used for heartbeats and their TTLs.
        """
        return self._time.read(now)

    def record_tick(self, gap: float) -> None:
        """Record a tick that came `gap` seconds after the previous one."""
        # Count at most one tick interval, or a node that is always minutes late would forget every delay.
        self._on_time_seconds += min(gap, self._tick_interval)
        late = (gap - self._tick_interval) / self._interval
        if late >= MIN_COUNTED_DELAY_IN_HEARTBEATS:
            self._recent_delays.append((self._on_time_seconds, late))
        elif not self._recent_delays:
            return
        while (
            self._recent_delays
            and self._recent_delays[0][0] <= self._on_time_seconds - LAG_WINDOW_INTERVALS * self._interval
        ):
            self._recent_delays.popleft()
        # Use the second longest delay: a single one may be a debugger, a suspended machine or a clock jump.
        longest = sorted((late for _, late in self._recent_delays), reverse=True)
        self.lag = min(ceil(longest[1] / INTERVALS_PER_LAG_LEVEL), MAX_LAG_LEVEL) if len(longest) > 1 else 0
