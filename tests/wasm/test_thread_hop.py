"""The scheduler's thresholds scale with the measured cost of switching threads."""

import itertools

import pytest

from wetware.wasm.runtime.preemption import MIN_SLICE_SECONDS, TICK_SECONDS
from wetware.wasm.scheduling.thread_hop import (
    MAX_MEASUREMENT_NS,
    MAX_THREAD_SWITCH_NS,
    MIN_THREAD_SWITCH_NS,
    SAMPLE_COUNT,
    LoopThreadThresholds,
    measure_thread_switches,
    median_thread_switch_ns,
)


def test_scheduling_thresholds_are_proportional_to_the_cost_of_a_thread_switch():
    quick, slow = (
        LoopThreadThresholds.from_thread_switch_time(MIN_THREAD_SWITCH_NS),
        LoopThreadThresholds.from_thread_switch_time(2 * MIN_THREAD_SWITCH_NS),
    )
    for name in LoopThreadThresholds._fields:
        assert getattr(slow, name) == 2 * getattr(quick, name)


def test_scheduling_thresholds_are_in_ascending_order_and_below_the_preemption_interval():
    for hop in (MIN_THREAD_SWITCH_NS, MAX_THREAD_SWITCH_NS):
        thresholds = LoopThreadThresholds.from_thread_switch_time(hop)
        assert thresholds.tiny < thresholds.short < thresholds.long < TICK_SECONDS * 1e9
        assert thresholds.long > MIN_SLICE_SECONDS * 1e9


@pytest.mark.parametrize("bad", [[0], [10**10], [10**10] * 3, [0, *[10**10] * 3]])
def test_estimated_cost_of_a_thread_switch_ignores_outlier_samples(bad):
    assert median_thread_switch_ns([20_000] * 3 + bad + [20_000] * 2) == 20_000


def test_estimated_cost_of_a_thread_switch_is_clamped_to_a_fixed_range():
    assert median_thread_switch_ns([10**9] * SAMPLE_COUNT) == MAX_THREAD_SWITCH_NS
    assert median_thread_switch_ns([1] * SAMPLE_COUNT) == MIN_THREAD_SWITCH_NS
    assert median_thread_switch_ns([50_000]) == 50_000


def test_cost_of_a_thread_switch_is_measured_as_half_of_a_round_trip_between_threads():
    clock = itertools.count(0, 14_000)
    assert measure_thread_switches(lambda: next(clock)) == [7_000] * SAMPLE_COUNT


def test_measuring_the_cost_of_a_thread_switch_stops_at_a_time_limit():
    clock = itertools.count(0, MAX_MEASUREMENT_NS)
    assert measure_thread_switches(lambda: next(clock)) == [MAX_MEASUREMENT_NS // 2]
