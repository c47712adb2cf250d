"""Limits on the work that a small message can cause in its reader."""

import everything_capnp as e
import pytest

from wetware.capnp import to_dict, to_json
from wetware.capnp.errors import DecodeError, MessageLimitError
from wetware.capnp.wire.canonical import canonical
from wetware.capnp.wire.copying import copy_struct
from wetware.capnp.wire.framing import frame, read_message
from wetware.capnp.wire.message import DEFAULT_LIMITS, Limits, MessageBuilder, MessageReader
from wetware.capnp.wire.reader import StructReader
from wetware.errors import LimitError, LocalError, RemoteError


def words(*lines):
    return bytes.fromhex("".join(lines))


def bomb():
    """Return 56 bytes that declare half a billion zero-size structs."""
    count = (1 << 29) - 1
    return (
        words(
            "00000000 06000000",  # one segment of 6 words
            "00000000 00000100",
            "01000000 07000000",  # a list of structs, of 0 words
        )
        + (count << 2).to_bytes(4, "little")
        + bytes(4)
        + bytes(24)
    )


def test_list_of_zero_size_elements_counts_against_the_traversal_limit():
    data = bomb()
    assert len(data) == 56
    message = read_message(data)
    with pytest.raises(MessageLimitError) as caught:
        _ = message.root(e.Empties).list
    assert isinstance(caught.value, LimitError)
    assert isinstance(caught.value, RemoteError)
    # The declared size alone exhausts the budget, without any traversal.
    assert message.budget < 0
    void = words("00000000 02000000", "00000000 00000100", "01000000 f8ffffff")
    with pytest.raises(MessageLimitError):
        _ = read_message(void).root(e.Lists).voids


def test_millions_of_zero_size_elements_are_rejected():
    """A few words that declare a million structs or Voids would expand to hundreds of megabytes."""
    tag = (1_000_000 << 2).to_bytes(4, "little") + bytes(4)
    structs = words("00000000 03000000", "00000000 00000100", "01000000 07000000") + tag
    voids = words("00000000 02000000", "00000000 00000100", "01000000") + (1_000_000 << 3).to_bytes(
        4, "little"
    )
    for kind, message in ((e.Empties, structs), (e.Lists, voids)):
        with pytest.raises(MessageLimitError):
            to_dict(kind.read(message))
    assert len(e.Lists.read(frame(e.Lists.new(voids=[None] * 10_000))).voids) == 10_000


@pytest.mark.slow
def test_conversion_of_aliased_pointers_hits_the_traversal_limit():
    """In 12,000 bytes, a thousand pointers to one list of a thousand numbers expand to a million."""
    count = 1000

    def pointer(offset, code):
        return (offset << 2 | 1).to_bytes(4, "little") + (count << 3 | code).to_bytes(4, "little")

    root = words("00000000 00001600") + bytes(17 * 8) + pointer(4, 6) + bytes(4 * 8)
    rows = b"".join(pointer(count - 1 - row, 4) for row in range(count))
    message = MessageReader([root + rows + bytes(count * 4)])
    lists, before = message.root(e.Lists), message.budget
    assert len(lists.matrix[999]) == count
    for convert in (to_dict, to_json):
        with pytest.raises(MessageLimitError):
            convert(lists)
    assert before - message.budget < 600_000  # its fields may still be read


def test_copying_or_canonicalizing_a_pointer_bomb_hits_the_limit():
    for use in (canonical, lambda s: copy_struct(MessageBuilder(), MessageBuilder().segment, 8, s)):
        with pytest.raises(MessageLimitError):
            use(read_message(bomb()).root(StructReader))


def loop():
    """Return a struct whose ten pointers all point to itself."""
    pointers = b"".join(
        (-(i + 1) << 2).to_bytes(4, "little", signed=True) + words("00000a00") for i in range(10)
    )
    return MessageReader([words("00000000 00000a00") + pointers])


def test_pointer_cycle_hits_the_nesting_limit():
    def walk(one):
        for _ in range(100):
            one = one.pointers

    with pytest.raises(MessageLimitError, match="nest"):
        walk(loop().root(e.Pointers))


def test_exponential_pointer_graph_hits_the_traversal_limit():
    """Ten pointers at each of 30 levels give 10^30 paths; the copy stops after `traversal_words`."""
    level = b"".join(((9 - i) << 2).to_bytes(4, "little") + words("00000a00") for i in range(10))
    segment = words("00000000 00000a00") + level * 30 + bytes(80)
    message = MessageReader([segment], limits=Limits(traversal_words=100_000))
    out = MessageBuilder()
    with pytest.raises(MessageLimitError, match="traversal limit"):
        copy_struct(out, out.segment, 8, message.root(StructReader))
    assert out.size() < 8 * 100_000


def test_rereading_a_field_uses_little_traversal_budget():
    payload = bytes(1 << 20)
    message = read_message(bytes(frame(e.Pointers.new(data=payload, text="x" * (1 << 20)))))
    root = message.root(e.Pointers)
    before = message.budget
    for _ in range(500):
        assert len(root.data) == 1 << 20
        assert len(root.text) == 1 << 20
    # The first read is charged in full, and each later one at 1/64.
    assert before - message.budget < 2 * 131_100 + 2 * 500 * 2100


def test_indexing_a_list_in_a_loop_stays_within_the_traversal_limit():
    message = read_message(bytes(frame(e.Lists.new(points=[{"x": i} for i in range(5000)]))))
    lists = message.root(e.Lists)
    assert sum(lists.points[i].x for i in range(len(lists.points))) == 5000 * 4999 // 2


def test_reading_a_large_field_thousands_of_times_exceeds_the_traversal_limit():
    message = read_message(bytes(frame(e.Pointers.new(data=bytes(1 << 20)))))
    root = message.root(e.Pointers)
    with pytest.raises(MessageLimitError):
        sum(len(root.data) for _ in range(10_000))


def test_low_traversal_limit_still_allows_one_pass_over_a_large_message():
    limits = Limits(traversal_words=1000, message_bytes=1 << 30)
    message = read_message(bytes(frame(e.Pointers.new(data=bytes(1 << 20)))), limits=limits)
    assert len(message.root(e.Pointers).data) == 1 << 20


def test_each_pointer_to_a_shared_object_counts_against_the_limit():
    """A caller that follows 1000 pointers to the same megabyte would process a gigabyte."""
    size = 1 << 20
    count = 1000
    head = words("00000000 00000100") + words("01000000") + (6 | count << 3).to_bytes(4, "little")
    pointers = b"".join(
        ((count - 1 - i) << 2 | 1).to_bytes(4, "little") + (2 | size << 3).to_bytes(4, "little")
        for i in range(count)
    )
    message = MessageReader([head + pointers + bytes(size)])
    from wetware.capnp.wire.listtypes import DATA_LIST

    root = message.root(StructReader)
    with pytest.raises(MessageLimitError):
        sum(len(element) for element in DATA_LIST.read(root, 0))


def test_default_limits_have_the_expected_values():
    assert Limits(traversal_words=8 << 20, nesting=64, segments=512, message_bytes=64 << 20) == DEFAULT_LIMITS


def test_maximum_nesting_does_not_overflow_the_stack():
    """Readers recurse, so the largest permitted nesting limit must fit the stack."""
    with pytest.raises(LocalError):
        Limits(nesting=201)
    message = loop()
    message.nesting = 200
    with pytest.raises(MessageLimitError, match="nest"):
        canonical(message.root(StructReader))


def test_decode_error_can_be_caught_as_remote_error():
    with pytest.raises(RemoteError) as caught:
        MessageReader([words("01000000 02000000")]).root(e.Person)
    assert isinstance(caught.value, DecodeError)
    assert "struct" in str(caught.value)
