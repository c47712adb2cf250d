"""The member ring: successors and predecessors."""

import random

import pytest
from heartbeats import peer
from hypothesis import given
from hypothesis import strategies as st

from wetware.cluster.core.ring import Ring


def ring(me, *others):
    made = Ring(peer(me))
    for other in others:
        made.add(peer(other))
    return made


def test_successors_and_predecessors_wrap_around_the_ends_of_the_ring():
    made = ring(3, 1, 2, 4, 5)
    assert made.successors(2) == [peer(4), peer(5)]
    assert made.successors(9) == [peer(4), peer(5), peer(1), peer(2)]
    assert made.predecessors(2) == [peer(2), peer(1)]
    assert ring(3).successors(2) == ring(3).predecessors(2) == []
    made.discard(peer(4))
    made.discard(peer(4))
    assert made.successors(2) == [peer(5), peer(1)]
    assert made.is_among_successors(peer(2), 2, peer(5))
    assert not made.is_among_successors(peer(2), 1, peer(5))
    assert not made.is_among_successors(peer(2), 9, peer(2))
    assert made.is_among_successors(peer(4), 1, peer(1)) or made.is_among_successors(peer(4), 2, peer(1))


@pytest.mark.slow
@given(st.sets(st.integers(0, 60), min_size=1, max_size=30), st.integers(1, 8))
def test_successor_and_predecessor_relations_in_the_ring_are_inverses(members, count):
    """With the same members, A is a successor of B exactly if B is a predecessor of A."""
    rings = {me: ring(me, *(members - {me})) for me in members}
    for a in members:
        for b in members - {a}:
            assert (peer(b) in rings[a].successors(count)) == (peer(a) in rings[b].predecessors(count))
            assert (peer(b) in rings[a].successors(count)) == rings[a].is_among_successors(
                peer(a), count, peer(b)
            )


@given(st.integers(1, 30), st.integers(0, 8), st.integers(0, 99))
def test_random_sample_excludes_self_and_the_given_peer(size, count, seed):
    made = ring(0, *range(1, size))
    without = peer(1) if size > 1 else None
    chosen = made.sample(random.Random(seed), count, without)
    assert len(chosen) == len(set(chosen)) == min(count, max(size - 2, 0))
    assert peer(0) not in chosen
    assert without not in chosen
