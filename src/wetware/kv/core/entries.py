"""The binary encoding of the store's log entries, their outcomes, and snapshots.

    entry       format, kind; then the transaction, the terms of a lease, or the leases that end
    outcome     kind, revision; then the current items, or the reason for the rejection
    snapshot    format, revisions, counts; then leases, items, events

Invariants:

1. The first byte of an entry or a snapshot is its format version. A member that does not know the version
   stops, because it would otherwise diverge from the other members.
2. An entry uses the lowest format that can express it, which makes rolling upgrades possible.

Integers are little-endian; text and bytes are length-prefixed. Cap'n Proto messages would take ten times as
long to encode and decode, and every write waits for both.
"""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, Final

from wetware.errors import InternalError, LimitError, RemoteError
from wetware.kv.core.keyspace import ROW, State
from wetware.kv.core.transaction import Committed, Item, Lease, Transaction

if TYPE_CHECKING:
    from collections.abc import Generator, Iterable, Iterator, Sequence

    from wetware.kv.core.keyspace import Keyspace

__all__ = [
    "NewerEntryError",
    "apply",
    "commit_entry",
    "grant_entry",
    "outcome_of",
    "read_snapshot",
    "revoke_leases_entry",
    "snapshot_parts",
    "success_revision",
]

FORMAT: Final = 1
_COMMIT, _GRANT, _END = range(3)
_DONE, _VERSION_MISMATCH, _REFUSED, _FULL = range(4)
_ENTRY: Final = struct.Struct("<BB")  # format, kind
_TRANSACTION: Final = struct.Struct("<QBBB")  # lease; numbers of expected keys, puts and deletes
_EXPECTED_VERSION: Final = struct.Struct("<HQ")  # key length, version
_PUT: Final = struct.Struct("<HI")  # key length, value length
_DELETE: Final = struct.Struct("<H")  # key length
_LEASE_DURATION: Final = struct.Struct("<d")
_NUMBER: Final = struct.Struct("<Q")
_OUTCOME: Final = struct.Struct("<BQ")  # kind, revision
_COUNT: Final = struct.Struct("<B")
_SNAPSHOT_HEADER: Final = struct.Struct(
    "<BQQIII"
)  # format, revision, compacted revision; lease, item, event counts
_LEASE: Final = struct.Struct("<QdB")  # number, seconds, length of the home
_SIZES: Final = struct.Struct("<HI")  # key length, value length; then `ROW`, key and value
_ITEM_HEADER_BYTES: Final = _SIZES.size + ROW.size
_EVENT: Final = struct.Struct("<HIQB")  # key length, value length, version, kind
_DELETED, _PUT_OVERWRITTEN, _PUT_CURRENT = range(3)
"""Event kinds in a snapshot. `_PUT_CURRENT` omits the value, which is the item's current one."""
_BATCH_ITEMS: Final = 1000
"""The maximum items or events encoded or decoded in one step: about a millisecond of work."""
_PART_BYTES: Final = 1 << 20
"""The approximate maximum size of one part of an encoded snapshot."""


class NewerEntryError(InternalError):
    """A log entry was written by a newer version of wetware, and this version cannot apply it."""


# --- entries
def commit_entry(transaction: Transaction) -> bytes:
    """Encode the log entry that commits a transaction."""
    expected, puts, deletes, lease = transaction
    parts = [
        _ENTRY.pack(FORMAT, _COMMIT),
        _TRANSACTION.pack(lease, len(expected), len(puts), len(deletes)),
    ]
    for key, version in expected.items():
        name = key.encode()
        parts += [_EXPECTED_VERSION.pack(len(name), version), name]
    for key, value in puts.items():
        name = key.encode()
        parts += [_PUT.pack(len(name), len(value)), name, value]
    for key in deletes:
        name = key.encode()
        parts += [_DELETE.pack(len(name)), name]
    return b"".join(parts)


def _transaction(entry: bytes, at: int) -> Transaction:
    lease, expected_count, put_count, delete_count = _TRANSACTION.unpack_from(entry, at)
    at += _TRANSACTION.size
    expected, puts, deletes = {}, {}, []
    for _ in range(expected_count):
        size, version = _EXPECTED_VERSION.unpack_from(entry, at)
        at += _EXPECTED_VERSION.size + size
        expected[entry[at - size : at].decode()] = version
    for _ in range(put_count):
        size, value_size = _PUT.unpack_from(entry, at)
        middle = at + _PUT.size + size
        at = middle + value_size
        puts[entry[middle - size : middle].decode()] = entry[middle:at]
    for _ in range(delete_count):
        (size,) = _DELETE.unpack_from(entry, at)
        at += _DELETE.size + size
        deletes.append(entry[at - size : at].decode())
    return tuple.__new__(Transaction, (expected, puts, tuple(deletes), lease))  # twice as fast as the class


def grant_entry(lease: Lease) -> bytes:
    """Encode the log entry that grants a lease."""
    return _ENTRY.pack(FORMAT, _GRANT) + _LEASE_DURATION.pack(lease.seconds) + lease.home.encode()


def revoke_leases_entry(leases: Iterable[int]) -> bytes:
    """Encode the log entry that ends leases."""
    return _ENTRY.pack(FORMAT, _END) + b"".join(map(_NUMBER.pack, leases))


def apply(keyspace: Keyspace, entry: bytes) -> bytes:
    """Apply a log entry, and return its encoded outcome for `outcome_of`.

    Raises:
        NewerEntryError: this version does not know the entry's format.
    """
    version, kind = _ENTRY.unpack_from(entry)
    if version != FORMAT or kind > _END:
        raise NewerEntryError(
            "the store's log has an entry written by a newer version of wetware: upgrade this node"
        )
    at = _ENTRY.size
    try:
        if kind == _COMMIT:
            committed = keyspace.commit(_transaction(entry, at))
            if not committed.done:
                return _OUTCOME.pack(_VERSION_MISMATCH, committed.revision) + _pack(committed.found)
        elif kind == _GRANT:
            (seconds,) = _LEASE_DURATION.unpack_from(entry, at)
            keyspace.grant(Lease(seconds, entry[at + _LEASE_DURATION.size :].decode()))
        else:
            keyspace.end([number for (number,) in _NUMBER.iter_unpack(entry[at:])])
    except LimitError as error:
        return _OUTCOME.pack(_FULL, keyspace.revision) + str(error).encode()
    except RemoteError as error:
        return _OUTCOME.pack(_REFUSED, keyspace.revision) + str(error).encode()
    return _OUTCOME.pack(_DONE, keyspace.revision)


def success_revision(answer: bytes) -> bytes | None:
    """Return the revision of a successful outcome as eight bytes; None for any other outcome."""
    return answer[1:] if answer[0] == _DONE else None


def outcome_of(answer: bytes) -> Committed:
    """Decode the outcome of a log entry.

    Raises:
        LimitError: the store is full.
        RemoteError: the entry was rejected; the message gives the reason.
    """
    kind, revision = _OUTCOME.unpack_from(answer)
    if kind == _DONE:
        return Committed(done=True, revision=revision)
    rest = answer[_OUTCOME.size :]
    if kind == _VERSION_MISMATCH:
        return Committed(done=False, revision=revision, found=_items(rest))
    if kind == _FULL:
        raise LimitError(rest.decode(), limit="store")
    raise RemoteError(rest.decode())


def _pack(items: Sequence[Item]) -> bytes:
    parts = [_COUNT.pack(len(items))]
    for key, value, version, created, lease in items:
        name = key.encode()
        parts += [_SIZES.pack(len(name), len(value)), ROW.pack(version, created, lease), name, value]
    return b"".join(parts)


def _items(data: bytes) -> tuple[Item, ...]:
    items = []
    at = _COUNT.size
    for _ in range(data[0]):
        size, value_size = _SIZES.unpack_from(data, at)
        version, created, lease = ROW.unpack_from(data, at + _SIZES.size)
        middle = at + _ITEM_HEADER_BYTES + size
        at = middle + value_size
        items.append(Item(data[middle - size : middle].decode(), data[middle:at], version, created, lease))
    return tuple(items)


# --- snapshots
def snapshot_parts(state: State) -> Iterator[bytes]:
    """Encode a snapshot in parts, so that the event loop can run between them."""
    revision, _, leases, rows, (compacted, events) = state
    head = [_SNAPSHOT_HEADER.pack(FORMAT, revision, compacted, len(leases), len(rows), len(events))]
    for number, lease in leases.items():
        home = lease.home.encode()
        head += [_LEASE.pack(number, lease.seconds, len(home)), home]
    yield b"".join(head)
    part: list[bytes] = []
    size = 0
    for key, row in rows.items():
        if len(part) == 4 * _BATCH_ITEMS or size > _PART_BYTES:
            yield b"".join(part)
            part, size = [], 0
        name = key.encode()
        part += [_SIZES.pack(len(name), len(row) - ROW.size), row[: ROW.size], name, row[ROW.size :]]
        size += len(row)
    yield b"".join(part)
    for start in range(0, len(events), _BATCH_ITEMS):
        part = []
        for key, value, version in events[start : start + _BATCH_ITEMS]:
            now = rows.get(key)
            name, content = key.encode(), b""
            if value is None:
                kind = _DELETED
            elif now is not None and ROW.unpack_from(now)[0] == version:
                kind = _PUT_CURRENT
            else:
                kind, content = _PUT_OVERWRITTEN, value
            part += [_EVENT.pack(len(name), len(content), version, kind), name, content]
        yield b"".join(part)


def read_snapshot(data: bytes, start: int = 0) -> Generator[None, None, State]:
    """Decode the snapshot at offset `start`, yielding between parts so that the event loop can run.

    Raises:
        RemoteError: the snapshot is damaged or incomplete.
    """
    if data[start : start + 1] != bytes([FORMAT]):
        raise RemoteError("the store's snapshot was written by a newer version of wetware: upgrade this node")
    leases: dict[int, Lease] = {}
    events: list[tuple[str, bytes | None, int]] = []
    rows: dict[str, bytes] = {}
    try:
        _, revision, compacted, lease_count, item_count, event_count = _SNAPSHOT_HEADER.unpack_from(
            data, start
        )
        at = start + _SNAPSHOT_HEADER.size
        for _ in range(lease_count):
            number, seconds, size = _LEASE.unpack_from(data, at)
            at += _LEASE.size + size
            leases[number] = Lease(seconds, data[at - size : at].decode())
        rows_start = at
        for first in range(0, item_count, _BATCH_ITEMS):
            at = _read_rows(data, at, min(_BATCH_ITEMS, item_count - first), rows)
            yield
        total = at - rows_start - item_count * _ITEM_HEADER_BYTES
        for _ in range(event_count):
            size, value_size, version, kind = _EVENT.unpack_from(data, at)
            middle = at + _EVENT.size + size
            at = middle + value_size
            key = data[middle - size : middle].decode()
            value = None
            if kind != _DELETED:
                value = rows[key][ROW.size :] if kind == _PUT_CURRENT else data[middle:at]
            events.append((key, value, version))
    except (struct.error, UnicodeDecodeError, KeyError):
        raise RemoteError("the store's snapshot is damaged or truncated") from None
    if at != len(data) or len(rows) != item_count:
        raise RemoteError("the store's snapshot is damaged: its length does not match its header")
    return State(revision, total, leases, rows, (compacted, events))


def _read_rows(data: bytes, at: int, count: int, rows: dict[str, bytes]) -> int:
    """Decode `count` items at offset `at` into `rows`, and return the offset after them."""
    head, sizes = _ITEM_HEADER_BYTES, _SIZES.size
    for _ in range(count):
        size, value_size = _SIZES.unpack_from(data, at)
        middle = at + head + size
        end = middle + value_size
        rows[data[middle - size : middle].decode()] = data[at + sizes : at + head] + data[middle:end]
        at = end
    return at
