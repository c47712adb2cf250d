"""The scheduler's thresholds scale with the measured cost of switching threads."""

import itertools

import pytest

from wetware.wasm.preemption import TICK_SECONDS
from wetware.wasm.thread_hop import (
    MAX_HOP_NS,
    MAX_MEASUREMENT_NS,
    MIN_HOP_NS,
    SAMPLE_COUNT,
    Thresholds,
    measured_hops,
    median_hop,
)


def test_thresholds_are_proportional_to_the_thread_switch_cost():
    quick, slow = Thresholds.of(MIN_HOP_NS), Thresholds.of(2 * MIN_HOP_NS)
    for name in Thresholds._fields:
        assert getattr(slow, name) == 2 * getattr(quick, name)


def test_thresholds_stay_ordered_and_below_the_preemption_interval():
    for hop in (MIN_HOP_NS, MAX_HOP_NS):
        thresholds = Thresholds.of(hop)
        assert thresholds.tiny < thresholds.short < thresholds.long < TICK_SECONDS * 1e9


@pytest.mark.parametrize("bad", [[0], [10**10], [10**10] * 3, [0, *[10**10] * 3]])
def test_outlier_samples_are_ignored(bad):
    assert median_hop([20_000] * 3 + bad + [20_000] * 2) == 20_000


def test_thread_switch_estimate_is_clamped():
    assert median_hop([10**9] * SAMPLE_COUNT) == MAX_HOP_NS
    assert median_hop([1] * SAMPLE_COUNT) == MIN_HOP_NS
    assert median_hop([50_000]) == 50_000


def test_thread_switch_cost_is_half_a_round_trip():
    clock = itertools.count(0, 14_000)
    assert measured_hops(lambda: next(clock)) == [7_000] * SAMPLE_COUNT


def test_measurement_time_is_bounded():
    clock = itertools.count(0, MAX_MEASUREMENT_NS)
    assert measured_hops(lambda: next(clock)) == [MAX_MEASUREMENT_NS // 2]
