"""The binary encoding of the store's log entries, their outcomes, and snapshots.

    entry       format, kind; then the transaction, the terms of a lease, the leases that end, or a revision
    outcome     kind, revision; then the current items, or the reason for the rejection
    snapshot    format, revisions, counts; then leases, items, events

Invariants:

1. The first byte of an entry or a snapshot is its format version. A member that does not know the version
   stops, because it would otherwise diverge from the other members.
2. An entry uses the lowest format that can express it, which makes rolling upgrades possible. Only the
   entry that opens the reserve, and the snapshots after it, have format 2. The entry that skips revisions
   has format 3.
3. A transaction may end with a byte for its `Space`. That byte has no effect until the reserve is open.

Integers are little-endian; text and bytes are length-prefixed. Cap'n Proto messages would take ten times as
long to encode and decode, and every write waits for both.
"""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, Final

from wetware.errors import InternalError, LimitError, RemoteError
from wetware.kv.core.keyspace import ROW_HEADER, State
from wetware.kv.core.transaction import Committed, Item, Lease, Space, Transaction

if TYPE_CHECKING:
    from collections.abc import Generator, Iterable, Iterator, Sequence

    from wetware.kv.core.keyspace import Keyspace

__all__ = [
    "OPEN_RESERVE_ENTRY",
    "NewerEntryError",
    "apply",
    "encode_commit_entry",
    "encode_grant_lease_entry",
    "encode_revoke_leases_entry",
    "encode_skip_entry",
    "encode_snapshot_parts",
    "outcome_of",
    "read_snapshot",
    "revision_if_successful",
]

FORMAT_VERSION: Final = 1
_RESERVE_FORMAT_VERSION: Final = 2
_SKIP_FORMAT_VERSION: Final = 3
# the kinds of entries
_COMMIT: Final = 0
_GRANT: Final = 1
_END: Final = 2
_OPEN_RESERVE: Final = 3
_SKIP: Final = 4
# the kinds of outcomes
_DONE: Final = 0
_VERSION_MISMATCH: Final = 1
_REFUSED: Final = 2
_FULL: Final = 3
_ENTRY_HEADER: Final = struct.Struct("<BB")  # format, kind
_ENTRY_HEADER_BYTES: Final = _ENTRY_HEADER.size
_COMMIT_ENTRY_HEADER: Final = _ENTRY_HEADER.pack(FORMAT_VERSION, _COMMIT)
OPEN_RESERVE_ENTRY: Final = _ENTRY_HEADER.pack(_RESERVE_FORMAT_VERSION, _OPEN_RESERVE)
_SKIP_ENTRY_HEADER: Final = _ENTRY_HEADER.pack(_SKIP_FORMAT_VERSION, _SKIP)
_TRANSACTION_HEADER: Final = struct.Struct("<QBBB")  # lease; numbers of expected keys, puts and deletes
_TRANSACTION_HEADER_BYTES: Final = _TRANSACTION_HEADER.size
_EXPECTED_VERSION_HEADER: Final = struct.Struct("<HQ")  # key length, version
_PUT_HEADER: Final = struct.Struct("<HI")  # key length, value length
_PUT_HEADER_BYTES: Final = _PUT_HEADER.size
_DELETE_HEADER: Final = struct.Struct("<H")  # key length
_LEASE_DURATION_FORMAT: Final = struct.Struct("<d")
_UINT64: Final = struct.Struct("<Q")
_OUTCOME_HEADER: Final = struct.Struct("<BQ")  # kind, revision
_COUNT_FORMAT: Final = struct.Struct("<B")
_SNAPSHOT_HEADER: Final = struct.Struct(
    "<BQQIII"
)  # format, revision, compacted revision; lease, item, event counts
_LEASE_HEADER: Final = struct.Struct("<QdB")  # number, seconds, length of the home
_KEY_VALUE_LENGTHS: Final = struct.Struct("<HI")  # key length, value length; then `ROW_HEADER`, key and value
_ITEM_HEADER_BYTES: Final = _KEY_VALUE_LENGTHS.size + ROW_HEADER.size
_EVENT_HEADER: Final = struct.Struct("<HIQB")  # key length, value length, version, kind
_DELETED, _PUT_OVERWRITTEN, _PUT_CURRENT = range(3)
"""Event kinds in a snapshot. `_PUT_CURRENT` omits the value, which is the item's current one."""
_MAX_ITEMS_PER_STEP: Final = 1000
"""The maximum items or events encoded or decoded in one step: about a millisecond of work."""
_SNAPSHOT_PART_BYTES: Final = 1 << 20
"""The approximate maximum size of one part of an encoded snapshot."""


class NewerEntryError(InternalError):
    """A log entry was written by a newer version of wetware, and this version cannot apply it."""


# --- entries
def encode_commit_entry(transaction: Transaction) -> bytes:
    """Encode the log entry that commits a transaction."""
    expected, puts, deletes, lease, space = transaction
    parts = [_COMMIT_ENTRY_HEADER, _TRANSACTION_HEADER.pack(lease, len(expected), len(puts), len(deletes))]
    for key, version in expected.items():
        name = key.encode()
        parts += [_EXPECTED_VERSION_HEADER.pack(len(name), version), name]
    for key, value in puts.items():
        name = key.encode()
        parts += [_PUT_HEADER.pack(len(name), len(value)), name, value]
    for key in deletes:
        name = key.encode()
        parts += [_DELETE_HEADER.pack(len(name)), name]
    if space:
        parts.append(bytes([space]))
    return b"".join(parts)


def _decode_transaction(entry: bytes, at: int) -> Transaction:
    lease, expected_count, put_count, delete_count = _TRANSACTION_HEADER.unpack_from(entry, at)
    at += _TRANSACTION_HEADER_BYTES
    expected, puts, deletes = {}, {}, []
    size: int  # declared, so that compiled code computes the offsets with native integers
    value_size: int
    for _ in range(expected_count):
        size, version = _EXPECTED_VERSION_HEADER.unpack_from(entry, at)
        at += _EXPECTED_VERSION_HEADER.size + size
        expected[entry[at - size : at].decode()] = version
    for _ in range(put_count):
        size, value_size = _PUT_HEADER.unpack_from(entry, at)
        middle = at + _PUT_HEADER_BYTES + size
        at = middle + value_size
        puts[entry[middle - size : middle].decode()] = entry[middle:at]
    for _ in range(delete_count):
        (size,) = _DELETE_HEADER.unpack_from(entry, at)
        at += _DELETE_HEADER.size + size
        deletes.append(entry[at - size : at].decode())
    space = min(entry[at], Space.FINISH) if at < len(entry) else Space.NEW_DATA
    # twice as fast as calling the class
    return tuple.__new__(Transaction, (expected, puts, tuple(deletes), lease, space))


def encode_grant_lease_entry(lease: Lease) -> bytes:
    """Encode the log entry that grants a lease."""
    return (
        _ENTRY_HEADER.pack(FORMAT_VERSION, _GRANT)
        + _LEASE_DURATION_FORMAT.pack(lease.seconds)
        + lease.home.encode()
    )


def encode_revoke_leases_entry(leases: Iterable[int]) -> bytes:
    """Encode the log entry that ends leases."""
    return _ENTRY_HEADER.pack(FORMAT_VERSION, _END) + b"".join(map(_UINT64.pack, leases))


def encode_skip_entry(revision: int) -> bytes:
    """Encode the log entry that advances the store to at least `revision`."""
    return _SKIP_ENTRY_HEADER + _UINT64.pack(revision)


def apply(keyspace: Keyspace, entry: bytes) -> bytes:
    """Apply a log entry, and return its encoded outcome for `outcome_of`.

    Raises:
        NewerEntryError: this version does not know the entry's format.
    """
    version, kind = _ENTRY_HEADER.unpack_from(entry)
    if (version != FORMAT_VERSION or kind > _END) and not (
        entry == OPEN_RESERVE_ENTRY or entry.startswith(_SKIP_ENTRY_HEADER)
    ):
        raise NewerEntryError(
            "the store's log has an entry written by a newer version of wetware: upgrade this node"
        )
    at = _ENTRY_HEADER_BYTES
    try:
        if kind == _COMMIT:
            committed = keyspace.commit(_decode_transaction(entry, at))
            if not committed.done:
                return _OUTCOME_HEADER.pack(_VERSION_MISMATCH, committed.revision) + _pack(committed.found)
        elif kind == _GRANT:
            (seconds,) = _LEASE_DURATION_FORMAT.unpack_from(entry, at)
            keyspace.grant_lease(Lease(seconds, entry[at + _LEASE_DURATION_FORMAT.size :].decode()))
        elif kind == _OPEN_RESERVE:
            keyspace.has_reserve = True
        elif kind == _SKIP:
            keyspace.skip_to(_UINT64.unpack_from(entry, at)[0])
        else:
            keyspace.revoke_leases([number for (number,) in _UINT64.iter_unpack(entry[at:])])
    except LimitError as error:
        return _OUTCOME_HEADER.pack(_FULL, keyspace.revision) + str(error).encode()
    except RemoteError as error:
        return _OUTCOME_HEADER.pack(_REFUSED, keyspace.revision) + str(error).encode()
    return _OUTCOME_HEADER.pack(_DONE, keyspace.revision)


def revision_if_successful(answer: bytes) -> bytes | None:
    """Return the revision of a successful outcome as eight bytes; None for any other outcome."""
    return answer[1:] if answer[0] == _DONE else None


def outcome_of(answer: bytes) -> Committed:
    """Decode the outcome of a log entry.

    Raises:
        LimitError: the store is full.
        RemoteError: the entry was rejected; the message gives the reason.
    """
    kind, revision = _OUTCOME_HEADER.unpack_from(answer)
    if kind == _DONE:
        return Committed(done=True, revision=revision)
    rest = answer[_OUTCOME_HEADER.size :]
    if kind == _VERSION_MISMATCH:
        return Committed(done=False, revision=revision, found=_decode_items(rest))
    if kind == _FULL:
        raise LimitError(rest.decode(), limit="store")
    raise RemoteError(rest.decode())


def _pack(items: Sequence[Item]) -> bytes:
    parts = [_COUNT_FORMAT.pack(len(items))]
    for key, value, version, created, lease in items:
        name = key.encode()
        parts += [
            _KEY_VALUE_LENGTHS.pack(len(name), len(value)),
            ROW_HEADER.pack(version, created, lease),
            name,
            value,
        ]
    return b"".join(parts)


def _decode_items(data: bytes) -> tuple[Item, ...]:
    items = []
    at = _COUNT_FORMAT.size
    for _ in range(data[0]):
        size, value_size = _KEY_VALUE_LENGTHS.unpack_from(data, at)
        version, created, lease = ROW_HEADER.unpack_from(data, at + _KEY_VALUE_LENGTHS.size)
        middle = at + _ITEM_HEADER_BYTES + size
        at = middle + value_size
        items.append(Item(data[middle - size : middle].decode(), data[middle:at], version, created, lease))
    return tuple(items)


# --- snapshots
def encode_snapshot_parts(state: State) -> Iterator[bytes]:
    """Encode a snapshot in parts, so that the event loop can run between them."""
    revision, _, leases, rows, (compacted, events), has_reserve = state
    form = _RESERVE_FORMAT_VERSION if has_reserve else FORMAT_VERSION
    head = [_SNAPSHOT_HEADER.pack(form, revision, compacted, len(leases), len(rows), len(events))]
    for number, lease in leases.items():
        home = lease.home.encode()
        head += [_LEASE_HEADER.pack(number, lease.seconds, len(home)), home]
    yield b"".join(head)
    part: list[bytes] = []
    size = 0
    for key, row in rows.items():
        if len(part) == 4 * _MAX_ITEMS_PER_STEP or size > _SNAPSHOT_PART_BYTES:
            yield b"".join(part)
            part, size = [], 0
        name = key.encode()
        part += [
            _KEY_VALUE_LENGTHS.pack(len(name), len(row) - ROW_HEADER.size),
            row[: ROW_HEADER.size],
            name,
            row[ROW_HEADER.size :],
        ]
        size += len(row)
    yield b"".join(part)
    for start in range(0, len(events), _MAX_ITEMS_PER_STEP):
        part = []
        for key, value, version in events[start : start + _MAX_ITEMS_PER_STEP]:
            now = rows.get(key)
            name, content = key.encode(), b""
            if value is None:
                kind = _DELETED
            elif now is not None and ROW_HEADER.unpack_from(now)[0] == version:
                kind = _PUT_CURRENT
            else:
                kind, content = _PUT_OVERWRITTEN, value
            part += [_EVENT_HEADER.pack(len(name), len(content), version, kind), name, content]
        yield b"".join(part)


def read_snapshot(data: bytes, start: int = 0) -> Generator[None, None, State]:
    """Decode the snapshot at offset `start`, yielding between parts so that the event loop can run.

    Raises:
        RemoteError: the snapshot is damaged or incomplete.
    """
    form = data[start] if start < len(data) else 0
    if form not in (FORMAT_VERSION, _RESERVE_FORMAT_VERSION):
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
            number, seconds, size = _LEASE_HEADER.unpack_from(data, at)
            at += _LEASE_HEADER.size + size
            leases[number] = Lease(seconds, data[at - size : at].decode())
        rows_start = at
        for first in range(0, item_count, _MAX_ITEMS_PER_STEP):
            at = _read_rows(data, at, min(_MAX_ITEMS_PER_STEP, item_count - first), rows)
            yield
        total = at - rows_start - item_count * _ITEM_HEADER_BYTES
        for _ in range(event_count):
            size, value_size, version, kind = _EVENT_HEADER.unpack_from(data, at)
            middle = at + _EVENT_HEADER.size + size
            at = middle + value_size
            key = data[middle - size : middle].decode()
            value = None
            if kind != _DELETED:
                value = rows[key][ROW_HEADER.size :] if kind == _PUT_CURRENT else data[middle:at]
            events.append((key, value, version))
    except struct.error, UnicodeDecodeError, KeyError:
        raise RemoteError("the store's snapshot is damaged or truncated") from None
    if at != len(data) or len(rows) != item_count:
        raise RemoteError("the store's snapshot is damaged: its length does not match its header")
    return State(revision, total, leases, rows, (compacted, events), form == _RESERVE_FORMAT_VERSION)


def _read_rows(data: bytes, at: int, count: int, rows: dict[str, bytes]) -> int:
    """Decode `count` items at offset `at` into `rows`, and return the offset after them."""
    head, sizes = _ITEM_HEADER_BYTES, _KEY_VALUE_LENGTHS.size
    for _ in range(count):
        size, value_size = _KEY_VALUE_LENGTHS.unpack_from(data, at)
        middle = at + head + size
        end = middle + value_size
        rows[data[middle - size : middle].decode()] = data[at + sizes : at + head] + data[middle:end]
        at = end
    return at
