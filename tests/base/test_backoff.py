"""Backoff delays between retries."""

import itertools
import random

from wetware.base.backoff import ExponentialBackoff, exponential_delay


def test_backoff_delays_stay_within_jitter_bounds():
    backoff = ExponentialBackoff(1.0, 8.0, random.Random(1))
    now, times = 0.0, []
    while now < 60:
        if backoff.start_attempt_if_due(now):
            times.append(now)
        now += 0.01
    gaps = [later - earlier for earlier, later in itertools.pairwise(times)]
    for gap, wanted in zip(gaps, [1, 2, 4, 8, 8, 8], strict=False):
        assert 0.79 * wanted <= gap <= 1.22 * wanted
    backoff.reset()
    assert backoff.start_attempt_if_due(now + 100)
    assert backoff.next <= now + 100 + 1.2


def test_exponential_delay_doubles_up_to_the_maximum():
    assert [exponential_delay(attempt, 0.5, 3) for attempt in range(5)] == [0.5, 1, 2, 3, 3]
    assert exponential_delay(10_000, 0.5, 3) == 3


def test_reset_restores_the_initial_delay():
    backoff = ExponentialBackoff(1, 8)
    assert [backoff.wait() for _ in range(3)] == [1, 2, 4]
    backoff.reset()
    assert backoff.wait() == 1
