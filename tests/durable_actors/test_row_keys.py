"""The stored form of a row's key."""

import enum

import pytest
from hypothesis import given
from hypothesis import strategies as st

from wetware.base.guest_protocol.turns import MAX_ROW_KEY_BYTES
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.durable_actors.core.records import ClassKeys
from wetware.guest.turns.row_keys import decode_row_key, encode_row_key
from wetware.kv.core.transaction import key_size
from wetware.kv.server import RESERVED_PREFIX

TEXT = st.text("\0\1\2a\n\xff日\U0010ffff", max_size=3)
PARTS = TEXT | st.binary(max_size=3) | st.integers(-(2**128) + 1, 2**128 - 1) | st.integers(-17, 17)
KEYS = TEXT | st.lists(PARTS, max_size=3).map(tuple)


def natural(key):
    parts = [key] if isinstance(key, str) else key
    return [([bytes, int, str].index(type(each)), each) for each in parts], isinstance(key, tuple)


def has_prefix(key, prefix):
    if isinstance(prefix, str):
        text = key[0] if isinstance(key, tuple) and key else key
        return isinstance(text, str) and text.startswith(prefix)
    return not prefix or (isinstance(key, tuple) and key[: len(prefix)] == prefix)


@given(KEYS, KEYS)
def test_stored_form_keeps_the_key_its_order_and_its_prefixes(first, second):
    one, other = encode_row_key(first), encode_row_key(second)
    assert decode_row_key(one) == first
    assert (one.encode() < other.encode()) == (natural(first) < natural(second))
    assert other.startswith(one) == has_prefix(second, first)


def test_stored_form_never_changes():
    assert encode_row_key("a\0") == "sa\1\1"
    assert encode_row_key(("a\0\1", b"\xff", 0, 255, -1, -16)) == "sa\1\1\1\2\0b\xff\0iI0\0iJff\0iGf\0iFf0\0"


def test_lists_enum_members_and_booleans_count_as_their_values():
    key = enum.StrEnum("Name", ["ada"]).ada, enum.IntEnum("Number", ["one"]).one, True
    assert encode_row_key(key) == encode_row_key(["ada", 1, 1])


@pytest.mark.parametrize(
    ("key", "remedy"),
    [
        (7, r"write \(7,\)"),
        ({"a"}, "use text or a tuple"),
        (("a", 1.5), "such as cents"),
        ((None,), "cannot contain None"),
        ((2**128,), "128 bits"),
        ("\ud800", "surrogate"),
        ("é" * 300, "use its hash"),
    ],
)
def test_invalid_key_is_refused_with_a_remedy(key, remedy):
    with pytest.raises(ValueError, match=remedy):
        encode_row_key(key)


def test_longest_key_fits_into_the_store():
    keys = ClassKeys(str(ephemeral_key().peer), "\U00020000" * 64)
    assert key_size(RESERVED_PREFIX + keys.rows("key", 1) + "x" * MAX_ROW_KEY_BYTES) > MAX_ROW_KEY_BYTES
