"""A node's local clock, which discounts its own stalls, and its measure of sustained lag."""

import pytest

from wetware.cluster.core.local_health import LAG_WINDOW_INTERVALS, MAX_LAG_LEVEL, Clock, LocalHealth


def test_failure_detector_clock_excludes_local_stalls_and_backward_jumps():
    clock = Clock(0.5)
    assert clock.read(1000.0) == 1000.0
    assert clock.read(1000.4) == pytest.approx(1000.4)
    assert clock.read(1020.0) == pytest.approx(1000.9)  # frozen for 20 s
    assert clock.read(1020.1) == pytest.approx(1001.0)
    assert clock.read(500.0) == pytest.approx(1001.0)  # the clock jumped back
    assert clock.read(500.2) == pytest.approx(1001.2)
    assert clock.read(1e9) == pytest.approx(1001.7)


def test_failure_detector_clock_slows_down_while_the_node_lags():
    clock = Clock(0.5)
    clock.read(0.0)
    clock.lag = 3
    assert clock.read(0.4) == pytest.approx(0.1)
    assert clock.read(10.4) == pytest.approx(0.225)  # also a stall
    assert clock.stalled
    clock.lag = 0
    assert clock.read(10.8) == pytest.approx(0.625)


def play(lateness, gaps):
    """Tick with these gaps, and return the lag after each."""
    lags = []
    for gap in gaps:
        lateness.record_tick(gap)
        lags.append(lateness.lag)
    return lags


def test_node_counts_as_lagging_only_if_its_timer_is_late_repeatedly():
    lags = play(LocalHealth(0.1, 1.0), [0.1, 0.3, 3600, 0.1, 0.34, 0.1])
    assert lags == [0] * 6  # one stall, and delays below the threshold
    lags = play(LocalHealth(0.1, 1.0), [0.5, 0.5, 0.1, 2.0, 0.1, 3.0, 0.1])
    assert lags == [0, 1, 1, 1, 1, 3, 3]
    assert play(LocalHealth(0.1, 1.0), [60.0, 60.0, 9.0]) == [0, MAX_LAG_LEVEL, MAX_LAG_LEVEL]


def test_measured_lag_returns_to_zero_after_the_timer_has_been_punctual_for_a_full_window():
    """Late ticks that are more than a window apart do not count as lag."""
    lateness = LocalHealth(0.1, 1.0)
    assert play(lateness, [2.0, 2.0, 1.0])[-1] == 3
    assert play(lateness, [0.1] * (LAG_WINDOW_INTERVALS * 10 - 4))[-1] == 3
    assert play(lateness, [0.1] * 20)[-1] == 0
    assert play(lateness, [2.0, *[0.1] * (LAG_WINDOW_INTERVALS * 10 + 4), 2.0])[-1] == 0


def test_timer_lateness_is_measured_in_heartbeat_intervals():
    lags = play(LocalHealth(0.1, 0.2), [0.3, 0.3, 0.1])
    assert lags == [0, 2, 2]


def test_backward_clock_jumps_are_ignored():
    lateness = LocalHealth(0.1, 1.0)
    assert lateness.read(1000.0) == 1000.0
    assert lateness.read(1e6) == 1e6
    assert lateness.read(5.0) == 1e6
    assert lateness.read(6.0) == 1e6 + 1
