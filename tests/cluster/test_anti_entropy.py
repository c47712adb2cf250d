"""Per-bucket hashes of the member list."""

import pytest
from heartbeats import peer
from hypothesis import given
from hypothesis import strategies as st

from wetware.cluster.core.anti_entropy import BUCKET_COUNT, MemberBuckets, bucket_of


def parts(members):
    made = MemberBuckets()
    for number, epoch in members.items():
        made.put(peer(number), epoch)
    return made


@pytest.mark.slow
@given(st.dictionaries(st.integers(0, 200), st.integers(0, 3), max_size=20), st.randoms())
def test_membership_digest_depends_only_on_current_members(members, chance):
    """Earlier members and the order of changes have no effect."""
    made = MemberBuckets()
    steps = [(n, e) for n in members for e in range(4)] + [(n, 9) for n in range(5)]
    chance.shuffle(steps)
    for number, epoch in steps:
        made.put(peer(number), epoch)
    for number in range(5):
        made.discard(peer(number))
        made.discard(peer(number))
    for number, epoch in members.items():
        made.put(peer(number), epoch)
        made.put(peer(number), epoch)
    assert made.hashes == parts(members).hashes
    assert made.members(range(BUCKET_COUNT)) == {peer(n): e for n, e in members.items()}


def test_digest_comparison_finds_the_buckets_that_differ():
    one, two = parts({1: 1, 2: 1, 70: 1}), parts({1: 1, 2: 2})
    assert set(one.differing_buckets(two.hashes)) == {bucket_of(peer(2)), bucket_of(peer(70))}
    assert one.differing_buckets(one.hashes) == []
    assert one.size(bucket_of(peer(70))) == 1
    assert parts({}).hashes == (0,) * BUCKET_COUNT
