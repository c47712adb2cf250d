"""The load that a node publishes."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from wetware.cluster.core.load import MAX_LOAD, MIN_PUBLISHED_LOAD_CHANGE, coarse_load

pytestmark = pytest.mark.slow


@given(st.lists(st.floats(-1, 1000), min_size=1))
def test_published_load_is_rounded_and_changes_only_when_the_real_load_moves_by_a_full_step(loads):
    told = None
    for load in loads:
        before, told = told, coarse_load(load, told)
        assert 0 <= told <= MAX_LOAD
        assert told % MIN_PUBLISHED_LOAD_CHANGE == 0
        assert abs(told - min(max(load, 0), MAX_LOAD)) < MIN_PUBLISHED_LOAD_CHANGE
        if before is not None and before != told:
            assert abs(before - min(max(load, 0), MAX_LOAD)) >= MIN_PUBLISHED_LOAD_CHANGE
