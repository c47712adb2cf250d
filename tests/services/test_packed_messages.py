"""Packing several messages into one buffer, and rejecting inconsistent sizes."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from wetware.services.pubsub.packed_messages import PackedBatchError, pack_messages, unpack_messages


@pytest.mark.slow
@given(st.lists(st.binary(max_size=40), max_size=30))
def test_packed_messages_unpack_to_the_originals(messages):
    sizes, contents = pack_messages(messages)
    assert unpack_messages(sizes, contents, 30) == tuple(messages)


@pytest.mark.parametrize(
    ("sizes", "contents"),
    [([1], b""), ([], b"a"), ([2, 2], b"abc"), ([1, 1, 1, 0], b"abc"), ([2**32 - 1], b"a")],
)
def test_inconsistent_sizes_are_rejected(sizes, contents):
    with pytest.raises(PackedBatchError, match=r"invalid packed batch: .* and contains \d+ bytes"):
        unpack_messages(sizes, contents, 3)
