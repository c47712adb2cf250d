"""Encoding of messages between members: valid messages round trip, and all others are refused."""

import random

import pytest

from wetware.raft.core import (
    APPEND_THREAD,
    APPLY_THREAD,
    FORWARDED_TYPES,
    ConfState,
    Entry,
    EntryType,
    Message,
    MessageType,
    Snapshot,
)
from wetware.raft.core.errors import ProtocolError
from wetware.raft.node.core.codec import (
    Item,
    decode_batch,
    decode_item,
    decode_snapshot_header,
    encode_batch,
    encode_item,
    encode_snapshot_header,
    message_size,
)

BIG = 2**64 - 3
MESSAGES = [
    Message(MessageType.HEARTBEAT, to=1, from_=2, term=3, commit=4, context=b"x" * 16),
    Message(MessageType.APP_RESP, 1, BIG, BIG, BIG, BIG, reject=True, reject_hint=BIG),
    Message(
        MessageType.APP,
        to=1,
        from_=3,
        term=9,
        log_term=8,
        index=7,
        entries=[Entry(9, 8, EntryType.NORMAL, b""), Entry(9, 9, EntryType.CONF_CHANGE_V2, b"\0" * 300)],
        commit=6,
    ),
    Message(MessageType.PROP, to=1, from_=4, entries=[Entry(data=b"command")]),
    # A former voter reports its commit index. Without it, the last voter may wait forever.
    Message(MessageType.VOTE_RESP, to=1, from_=2, term=7, reject=True, commit=12, log_term=6),
    Message(MessageType.PRE_VOTE_RESP, to=1, from_=2, term=7, reject=True, commit=12, log_term=6),
]


def test_batch_round_trips():
    batch = encode_batch(MESSAGES)
    assert decode_batch(batch, 1) == MESSAGES
    assert decode_batch(memoryview(batch), 1) == MESSAGES
    assert len(batch) == 3 + sum(map(message_size, MESSAGES))
    assert decode_batch(encode_batch([]), 1) == []


def test_every_truncation_and_bit_flip_is_refused_or_harmless():
    batch = encode_batch(MESSAGES)
    whole = {3}
    for count in range(1, len(MESSAGES) + 1):
        whole.add(len(encode_batch(MESSAGES[:count])))
    for end in range(len(batch)):
        if end in whole:
            assert decode_batch(batch[:end], 1) == MESSAGES[: len(decode_batch(batch[:end], 1))]
        else:
            with pytest.raises(ProtocolError):
                decode_batch(batch[:end], 1)
    dice = random.Random(1)
    for _ in range(3000):
        damaged = bytearray(batch)
        for _ in range(dice.randrange(1, 4)):
            damaged[dice.randrange(len(damaged))] ^= 1 << dice.randrange(8)
        try:
            for message in decode_batch(damaged, 1):
                assert message.to == 1
                assert message.from_ not in (0, 1, APPEND_THREAD, APPLY_THREAD)
        except ProtocolError:
            pass


@pytest.mark.parametrize("sender", [0, 1, APPEND_THREAD, APPLY_THREAD])
def test_message_with_a_reserved_sender_id_is_refused(sender):
    with pytest.raises(ProtocolError, match="sender"):
        decode_batch(encode_batch([Message(MessageType.APP_RESP, to=1, from_=sender, term=1)]), 1)
    head = encode_snapshot_header(
        Message(MessageType.SNAP, to=1, from_=sender, term=1, snapshot=Snapshot(1, 1, ConfState((1,))))
    )
    with pytest.raises(ProtocolError, match="sender"):
        decode_snapshot_header(head, 1)


def test_message_forwarded_back_to_its_sender_is_dropped():
    back = [Message(kind, to=1, from_=1, entries=[Entry(data=b"asked")]) for kind in sorted(FORWARDED_TYPES)]
    other = Message(MessageType.HEARTBEAT, to=1, from_=2, term=3)
    assert decode_batch(encode_batch([*back, other]), 1, 2) == [other]


@pytest.mark.parametrize(
    "kind",
    [
        MessageType.HUP,
        MessageType.STORAGE_APPEND_RESP,
        MessageType.UNREACHABLE,
        MessageType.SNAP,
        pytest.param(99, marks=pytest.mark.interpreted),  # a compiled message rejects this value
    ],
)
def test_local_message_types_are_refused(kind):
    message = Message(MessageType.APP, to=1, from_=2, term=1)
    message.type = kind
    with pytest.raises(ProtocolError, match="unknown type"):
        decode_batch(encode_batch([message]), 1)


def test_message_addressed_to_another_member_is_refused():
    with pytest.raises(ProtocolError, match="member 1 arrived at member 2"):
        decode_batch(encode_batch(MESSAGES), 2)


@pytest.mark.parametrize("junk", [b"", b'{"type":3}', b"ww\x02", b"xx"])
def test_batch_or_snapshot_in_an_unknown_encoding_is_refused(junk):
    with pytest.raises(ProtocolError, match="encoding"):
        decode_batch(junk, 1)
    with pytest.raises(ProtocolError, match="encoding"):
        decode_snapshot_header(junk, 1)


def test_snapshot_round_trips():
    state = ConfState((1, 2), (3,), (4, BIG), (5,), auto_leave=True)
    message = Message(MessageType.SNAP, to=1, from_=2, term=7, snapshot=Snapshot(5, 6, state, b"data" * 9))
    encoded = encode_snapshot_header(message)
    assert decode_snapshot_header(encoded, 1).complete(b"data" * 9) == message
    for data in (b"", b"data" * 8, b"date" * 9, b"data" * 10):
        with pytest.raises(ProtocolError, match="does not match its header"):
            decode_snapshot_header(encoded, 1).complete(data)
    for end in range(3, len(encoded)):
        with pytest.raises(ProtocolError):
            decode_snapshot_header(encoded[:end], 1)
    with pytest.raises(ProtocolError, match="length"):
        decode_snapshot_header(encoded + b"x", 1)
    for wrong in (Snapshot(0, 1, state), Snapshot(1, 0, state)):
        message.snapshot = wrong
        with pytest.raises(ProtocolError, match="missing its term or index"):
            decode_snapshot_header(encode_snapshot_header(message), 1)


def test_key_value_item_round_trips_through_its_encoding_and_malformed_bytes_are_refused():
    for item in (Item(b"", b""), Item(b"key", b""), Item(b"", b"value"), Item(b"k" * 300, b"v" * 5)):
        assert decode_item(encode_item(item)) == item
    for junk in (b"", b"abc", b"\x05\0\0\0abcd"):
        with pytest.raises(ProtocolError, match="cannot be decoded as a key and a value"):
            decode_item(junk)
