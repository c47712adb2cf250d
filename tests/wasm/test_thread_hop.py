"""The scheduler's thresholds scale with the measured cost of switching threads."""

import itertools

import pytest

from wetware.wasm.preemption import TICK
from wetware.wasm.thread_hop import LONGEST, PATIENCE, SAMPLES, SHORTEST, Thresholds, hop_of, measured_hops


def test_thresholds_are_proportional_to_a_hop():
    quick, slow = Thresholds.of(SHORTEST), Thresholds.of(2 * SHORTEST)
    for name in Thresholds._fields:
        assert getattr(slow, name) == 2 * getattr(quick, name)


def test_thresholds_stay_ordered_and_below_a_tick():
    for hop in (SHORTEST, LONGEST):
        thresholds = Thresholds.of(hop)
        assert thresholds.tiny < thresholds.short < thresholds.long < TICK * 1e9


@pytest.mark.parametrize("bad", [[0], [10**10], [10**10] * 3, [0, *[10**10] * 3]])
def test_outlier_samples_are_ignored(bad):
    assert hop_of([20_000] * 3 + bad + [20_000] * 2) == 20_000


def test_hop_estimate_is_clamped():
    assert hop_of([10**9] * SAMPLES) == LONGEST
    assert hop_of([1] * SAMPLES) == SHORTEST
    assert hop_of([50_000]) == 50_000


def test_hop_is_half_a_round_trip():
    clock = itertools.count(0, 14_000)
    assert measured_hops(lambda: next(clock)) == [7_000] * SAMPLES


def test_measurement_time_is_bounded():
    clock = itertools.count(0, PATIENCE)
    assert measured_hops(lambda: next(clock)) == [PATIENCE // 2]
