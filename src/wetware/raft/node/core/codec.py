"""The wire encoding of message batches, snapshot headers, and the items of a put.

Invariants:

1. Lengths, types and addresses from a peer are validated before the core sees them. Any failure raises
   `ProtocolError` and rejects the whole batch.
2. A peer cannot impersonate this member or its storage threads, or send local-only message types: it could
   forge acknowledgements that way. An authenticated peer cannot impersonate another member either, except in
   forwarded requests, which carry the original sender (`tests/raft/test_node_codec.py`).
3. A snapshot's header has only the length and checksum of its data, which follows in chunks.
4. A request that this member forwarded comes back to it if it has since become the leader. It is dropped,
   because the member retries its requests after every leader change.

A batch::

    "ww" version (1) | message …
    message: type flags (1 each) | to from term log_term index commit hint (8 each) | context length (2)
             | number of entries (4) | context | entry …
    entry:   term index (8 each) | type (1) | length (4) | data

Everything is little-endian.
"""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, Final, NamedTuple
from zlib import crc32

from wetware.raft.core import Entry, EntryType, Message, MessageType, Snapshot, is_local_target
from wetware.raft.core.errors import ProtocolError
from wetware.raft.core.messages import FORWARDED_TYPES, LOCAL_TYPES
from wetware.raft.log.snapshots import decode_conf_state, encode_conf_state

if TYPE_CHECKING:
    from collections.abc import Sequence

__all__ = [
    "Item",
    "SnapshotHead",
    "decode_batch",
    "decode_item",
    "decode_snapshot_header",
    "encode_batch",
    "encode_item",
    "encode_snapshot_header",
    "message_size",
]

_MAGIC: Final = b"ww\x01"
_MESSAGE_HEADER: Final = struct.Struct("<BBQQQQQQQHI")
_ENTRY_HEADER: Final = struct.Struct("<QQBI")
_ENTRY_HEADER_BYTES: Final = _ENTRY_HEADER.size
_SNAPSHOT_HEADER: Final = struct.Struct("<QQQQQQI")
_LENGTH_FORMAT: Final = struct.Struct("<I")
_LENGTH_BYTES: Final = _LENGTH_FORMAT.size
_REJECT_FLAG: Final = 1
_MESSAGE_TYPES: Final = {
    int(kind): kind for kind in MessageType if kind not in LOCAL_TYPES and kind is not MessageType.SNAP
}
_ENTRY_TYPES: Final = {int(kind): kind for kind in EntryType}


class Item(NamedTuple):
    """The key and value of a put, as the state machine receives them."""

    key: bytes
    value: bytes


def encode_item(item: Item) -> bytes:
    """Encode an item as a command: the key's length (4 bytes), the key, then the value."""
    return _LENGTH_FORMAT.pack(len(item.key)) + item.key + item.value


def decode_item(command: bytes) -> Item:
    """Decode a command written by `encode_item`.

    Raises:
        ProtocolError: the bytes are not an item.
    """
    if len(command) >= _LENGTH_BYTES:
        key_size: int = _LENGTH_FORMAT.unpack_from(command)[0]
        end = _LENGTH_BYTES + key_size
        if end <= len(command):
            # twice as fast as Item()
            return tuple.__new__(Item, (command[_LENGTH_BYTES:end], command[end:]))
    raise ProtocolError("a command in the log cannot be decoded as a key and a value")


def message_size(message: Message) -> int:
    """Return the approximate encoded size of a message."""
    return (
        _MESSAGE_HEADER.size
        + len(message.context)
        + sum([_ENTRY_HEADER_BYTES + len(entry[3]) for entry in message.entries])
    )


def encode_batch(messages: Sequence[Message]) -> bytes:
    """Encode messages to one peer, in order."""
    parts = [_MAGIC]
    add = parts.append
    for message in messages:
        entries = message.entries
        add(
            _MESSAGE_HEADER.pack(
                message.type,
                _REJECT_FLAG if message.reject else 0,
                message.to,
                message.from_,
                message.term,
                message.log_term,
                message.index,
                message.commit,
                message.reject_hint,
                len(message.context),
                len(entries),
            )
        )
        if message.context:
            add(message.context)
        for term, index, kind, data in entries:
            add(_ENTRY_HEADER.pack(term, index, kind, len(data)))
            add(data)
    return b"".join(parts)


def decode_batch(data: bytes | memoryview, self_id: int, peer: int | None = None) -> list[Message]:
    """Decode and validate a batch that a peer sent to the member `self_id`.

    Args:
        data: the batch.
        self_id: the receiver.
        peer: the sender's id, if the sender is authenticated.

    Raises:
        ProtocolError: the batch is malformed, or contains messages that no peer may send.
    """
    data = bytes(data)
    if not data.startswith(_MAGIC):
        raise ProtocolError("the batch of Raft messages has an unsupported encoding")
    messages = []
    at, end = len(_MAGIC), len(data)
    try:
        while at < end:
            kind, flags, to, sender, term, log_term, index, commit, hint, context_size, count = (
                _MESSAGE_HEADER.unpack_from(data, at)
            )
            at += _MESSAGE_HEADER.size
            context = data[at : at + context_size]
            at += context_size
            entries = []
            for _ in range(count):
                entry_term, entry_index, entry_kind, size = _ENTRY_HEADER.unpack_from(data, at)
                at += _ENTRY_HEADER_BYTES
                entries.append(
                    tuple.__new__(
                        Entry, (entry_term, entry_index, _ENTRY_TYPES[entry_kind], data[at : at + size])
                    )
                )
                at += size
            message_kind = _MESSAGE_TYPES[kind]
            if sender == self_id == to and message_kind in FORWARDED_TYPES:
                continue  # invariant 4
            _check_addresses(self_id, to, sender, None if message_kind in FORWARDED_TYPES else peer)
            messages.append(
                Message(
                    message_kind,
                    to,
                    sender,
                    term,
                    log_term,
                    index,
                    entries or (),
                    commit,
                    reject=bool(flags & _REJECT_FLAG),
                    reject_hint=hint,
                    context=context,
                )
            )
    except struct.error:
        raise ProtocolError("a batch of messages is truncated") from None
    except KeyError as error:
        raise ProtocolError(f"a batch contains a message or entry of unknown type {error}") from None
    if at != end:
        raise ProtocolError("a batch of messages is truncated")
    return messages


def _check_addresses(self_id: int, to: int, sender: int, peer: int | None) -> None:
    if to != self_id:
        raise ProtocolError(f"a message for member {to} arrived at member {self_id}")
    if sender in (0, self_id) or is_local_target(sender):
        raise ProtocolError(f"a message names {sender} as its sender, but that id is not a valid peer")
    if peer is not None and sender != peer:
        raise ProtocolError(f"a message names {sender} as its sender but came from member {peer}")


class SnapshotHead(NamedTuple):
    """The header of a snapshot, which is sent before its data.

    Attributes:
        message: the message for the core, without the data.
        size: the length of the data in bytes.
        crc: the CRC-32 of the data.
    """

    message: Message
    size: int
    crc: int

    def complete(self, data: bytes) -> Message:
        """Verify `data` against this header, and return the Raft message that carries the whole snapshot.

        Raises:
            ProtocolError: the data does not match the header.
        """
        if len(data) != self.size or crc32(data) != self.crc:
            raise ProtocolError("a snapshot's data does not match its header; send it again")
        message, snapshot = self.message, self.message.snapshot
        assert snapshot is not None, "a head is made with one"
        message.snapshot = snapshot._replace(data=data)
        return message


def encode_snapshot_header(message: Message) -> bytes:
    """Encode the header of a `SNAP` message."""
    snapshot = message.snapshot
    assert snapshot is not None, "a message of this type has one"
    head = _SNAPSHOT_HEADER.pack(
        message.to,
        message.from_,
        message.term,
        snapshot.index,
        snapshot.term,
        len(snapshot.data),
        crc32(snapshot.data),
    )
    return _MAGIC + head + encode_conf_state(snapshot.conf_state)


def decode_snapshot_header(data: bytes | memoryview, self_id: int, peer: int | None = None) -> SnapshotHead:
    """Decode a header written by `encode_snapshot_header`. The arguments are as for `decode_batch`.

    Raises:
        ProtocolError: the header is malformed, or is one that no peer may send.
    """
    data = bytes(data)
    if not data.startswith(_MAGIC):
        raise ProtocolError("the snapshot header has an unsupported encoding")
    try:
        to, sender, term, index, index_term, size, crc = _SNAPSHOT_HEADER.unpack_from(data, len(_MAGIC))
        membership = data[len(_MAGIC) + _SNAPSHOT_HEADER.size :]
        state = decode_conf_state(membership)
    except struct.error:
        raise ProtocolError("the snapshot header is truncated") from None
    if encode_conf_state(state) != membership:
        raise ProtocolError("the snapshot header has the wrong length")
    _check_addresses(self_id, to, sender, peer)
    if not index or not term or not index_term:
        raise ProtocolError("the snapshot header is missing its term or index")
    message = Message(
        MessageType.SNAP, to=to, from_=sender, term=term, snapshot=Snapshot(index, index_term, state)
    )
    return SnapshotHead(message, size, crc)
