"""The invariants of `base/values/message_pack.py`."""

import datetime as dt
import enum
import itertools
import math
import tracemalloc
from collections import OrderedDict

import msgpack
import pytest

from wetware.base.steps import UnfinishedError, briefly, finish
from wetware.base.values import message_pack, plain_data
from wetware.base.values.message_pack import pack_if_plain, unpack, unpacking

LIMIT = 4 << 20
SMALL_LIMIT = 128 << 10


def unpack_in_steps(content, limit=LIMIT, charge=None):
    return finish(unpacking(content, limit, charge))


DECODERS = pytest.mark.parametrize("decode", [unpack, unpack_in_steps])


def list_of(item, count):
    return b"\xdd" + count.to_bytes(4) + item * count


def peak_of(function):
    """Return the most bytes that a function has held."""
    tracemalloc.start()
    try:
        function()
        return tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()


def peak_of_refusal(decode, content, match="not plain data"):
    def refuse():
        with pytest.raises(ValueError, match=match):
            decode(content)

    return peak_of(refuse)


@DECODERS
@pytest.mark.parametrize(
    "value",
    [
        [None, True, False, 1, 1.0, -0.0, math.inf, math.nan, "", "é\0", b"", b"\xff"],
        [-(2**63), 2**64 - 1],
        {1: 2, None: 3, 0.5: 4, b"key": 5, False: 6, "$bytes": {"$map": []}},
        list(range(65)),
        dict.fromkeys(range(65)),
        [[]] * 257,
        [{"name": "é" * 30, "tags": [number]} for number in range(2000)],
        [bytes(300_000), list(range(65)), "é" * 100_000],
    ],
    ids=lambda value: str(len(value)),
)
def test_plain_value_keeps_its_types_and_its_order(decode, value):
    assert repr(decode(memoryview(pack_if_plain(value)))) == repr(value)


@pytest.mark.parametrize(
    "value",
    [
        *(2**70, 2**64, -(2**63) - 1, "\ud800", {(1, 2): 3}, (1, 2), {1}, OrderedDict(a=1)),
        *(enum.IntEnum("Size", "SMALL").SMALL, enum.StrEnum("Size", "SMALL").SMALL),
        *(dt.datetime(2020, 1, 1, tzinfo=dt.UTC), object()),
    ],
    ids=lambda value: type(value).__name__,
)
def test_value_that_needs_more_than_the_formats_types_is_not_packed(value):
    assert pack_if_plain(["before", value]) is None
    assert pack_if_plain(7) == b"\x07"


def test_list_that_contains_itself_is_not_packed():
    cycle = []
    cycle.append(cycle)
    assert pack_if_plain(cycle) is None


@pytest.mark.parametrize("last", [None, object()], ids=["packed", "not packed"])
def test_large_value_leaves_no_buffer_behind(last):
    value = [bytes(LIMIT), last]
    tracemalloc.start()
    try:
        pack_if_plain(value)
        assert tracemalloc.get_traced_memory()[0] < 256 << 10
    finally:
        tracemalloc.stop()


@DECODERS
@pytest.mark.parametrize("before", [0, 100, 70_000])  # each has its own call of the library
@pytest.mark.parametrize(
    "item",
    [
        *map(msgpack.packb, [msgpack.ExtType(5, bytes(size)) for size in (0, 1, 300)]),
        *map(msgpack.packb, [msgpack.Timestamp(1), msgpack.Timestamp(1, 1), msgpack.Timestamp(-1, 1)]),
        b"\xc7\0\xff",
        *(b"\x81\x91\1\1", b"\x81\x80\1"),
        *(b"\xa3\xed\xa0\x80", b"\xc1", b"\x91" * 2000 + b"\0", b"\xa2a", b"\0\0", b""),
    ],
    ids=[
        *("empty extension", "extension", "long extension", "timestamp32", "timestamp64", "timestamp96"),
        *("empty timestamp", "list as key", "map as key"),
        *("surrogate", "reserved byte", "too deep", "short text", "further bytes", "missing item"),
    ],
)
@pytest.mark.guarantee("frames")
def test_other_types_and_malformed_content_are_refused(decode, item, before):
    with pytest.raises(ValueError, match=r"^not plain data: \S"):
        decode(b"\xdd" + (before + 1).to_bytes(4) + bytes(before) + item)


@DECODERS
@pytest.mark.parametrize("count", [2000, 20_000])
def test_keys_of_a_long_map_are_counted_where_hashes_are_short(decode, count, monkeypatch):
    monkeypatch.setattr(message_pack, "_HAS_SHORT_HASHES", True)
    monkeypatch.setattr(message_pack, "_MAX_UNCOUNTED_KEYS", 128)
    value = [dict.fromkeys(range(count), "item"), dict.fromkeys(map(str, range(count))), {None: {}}]
    assert decode(pack_if_plain(value)) == value
    with pytest.raises(ValueError, match="same hash"):
        decode(b"\xdf" + count.to_bytes(4) + b"\xcd\1\1\xc0" * count)  # here, only equal keys collide


@DECODERS
def test_empty_content_is_refused(decode):
    with pytest.raises(ValueError, match="truncated"):
        decode(b"")


@DECODERS
@pytest.mark.parametrize("length", [64, 65, 60_000, 2**32 - 1])
@pytest.mark.parametrize("kind", [b"\xdd", b"\xdf"], ids=["lists", "maps"])
def test_nested_headers_allocate_little_before_their_items_are_found(decode, kind, length):
    header = kind + length.to_bytes(4) + b"\0"
    content = header * 1000 + bytes(min(length, 60_000))  # enough for any one of the lists
    assert peak_of_refusal(decode, content) < 1 << 20


@DECODERS
@pytest.mark.parametrize("kind", [b"\xdb", b"\xc6", b"\xc9"], ids=["text", "bytes", "extension"])
def test_declared_length_of_a_scalar_allocates_nothing(decode, kind):
    assert peak_of_refusal(decode, kind + b"\x7f\xff\xff\xff" + bytes(10)) < 1 << 20


@pytest.mark.parametrize("item", [b"\x80", b"\x90", b"\x91\x90", b"\x81\0\x80"], ids=bytes.hex)
@pytest.mark.guarantee("frames")
def test_many_small_containers_build_little_more_than_json_within_the_limit(item):
    content = list_of(item, SMALL_LIMIT // len(item))
    as_json = b"[%b0]" % (b"[[[]]]," * (SMALL_LIMIT // 7))
    peak = peak_of_refusal(lambda each: unpack_in_steps(each, SMALL_LIMIT), content, "wetware.Large")
    assert peak < 2 * peak_of(lambda: plain_data.decode(as_json))


@pytest.mark.parametrize(
    "item", [{}, [], [[]], [[[[[[]]]]]], {"": {}}, {"": {"": {"": {"": {"": {}}}}}}], ids=str
)
def test_containers_that_fit_the_limit_as_json_are_not_refused(item):
    limit = 4 * SMALL_LIMIT
    value = [item] * (limit // (len(plain_data.encode(item)) + 1))
    assert unpack_in_steps(pack_if_plain(value), limit) == value


@pytest.mark.parametrize("item", [b"\x80", b"\x91\x90"], ids=bytes.hex)
@pytest.mark.guarantee("frames")
def test_containers_are_charged_before_the_value_is_finished(item):
    charges = []
    steps = unpacking(list_of(item, 2 * SMALL_LIMIT // len(item)), LIMIT, charges.append)
    uncharged = []
    tracemalloc.start()
    try:
        uncharged += (tracemalloc.get_traced_memory()[0] - sum(charges) for _ in steps)
    finally:
        tracemalloc.stop()
    assert len(uncharged) > 10
    assert max(uncharged) < 12 * 2 * SMALL_LIMIT  # the slots of the outer list, and the library's buffer
    assert sum(charges) == 0


@pytest.mark.parametrize("item", [b"\xe0", b"\xa2ab", b"\xa2\xc4\x80", b"\xcd\1\1"], ids=bytes.hex)
def test_scalars_take_at_most_forty_times_their_size(item):
    content = list_of(item, SMALL_LIMIT // len(item))
    assert peak_of(lambda: unpack_in_steps(content)) < 40 * len(content) + (256 << 10)


@pytest.mark.parametrize("ending", ["finished", "malformed", "too large", "closed"])
def test_charge_returns_to_zero(ending):
    charges = []
    content = list_of(b"\x80", SMALL_LIMIT)[:-1] + (b"\xc7\0\5" if ending == "malformed" else b"\0")
    steps = unpacking(content, SMALL_LIMIT if ending == "too large" else LIMIT, charges.append)
    if ending == "closed":
        next(_ for _ in steps if charges)
        steps.close()
    elif ending == "finished":
        finish(steps)
    else:
        with pytest.raises(ValueError, match="not plain data"):
            finish(steps)
    totals = [*itertools.accumulate(charges)]
    assert max(totals) > 0
    assert totals[-1] == min(totals) == 0


def test_many_values_are_not_built_before_their_turn():
    steps = unpacking(list_of(b"\x80", 60_000), LIMIT, None)

    def start():
        with pytest.raises(UnfinishedError):
            briefly(steps)

    assert peak_of(start) < 64 << 10


def test_large_bytes_and_text_take_one_step():
    value = [[bytes(LIMIT // 2)], {"text": "é" * (LIMIT // 8)}]
    assert briefly(unpacking(pack_if_plain(value), LIMIT, None), 1) == value
