"""The store's state: keys with their values, versions and leases, and the events that watches read.

Invariants:

1. Each change gets the next revision. An item's version is the revision of its last write; version 0 means
   that the key does not exist.
2. A transaction is atomic: it compares versions first, and writes nothing if one differs.
3. A lease's number is the revision that granted it. Ending it deletes the keys last written with it.
4. The newest events are retained, also in snapshots, up to `MAX_EVENTS` and `MAX_EVENT_BYTES`. A watch that
   needs older ones fails; it never skips events.
5. The same changes in the same order give the same state and results on every member. Nothing here depends on
   time: the end of a lease is an ordinary change.
6. A transaction that makes the store grow must fit below a limit. Until `has_reserve` is set, there is one
   limit, and deletions do not count, as in earlier versions. Afterwards, the net growth must fit below the
   limit of the transaction's `Space`. Logs are replayed with these limits, so they must never change.

No I/O. Tests: `tests/kv/test_keyspace.py`.
"""

from __future__ import annotations

import struct
from bisect import bisect_right
from itertools import islice
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sortedcontainers import SortedList  # type: ignore[import-untyped]  # the package has no types

from wetware.errors import LimitError, RemoteError
from wetware.kv.core.transaction import (
    MAX_PAGE_ITEMS,
    MAX_TRANSACTION_BYTES,
    Committed,
    CompactedError,
    Event,
    Item,
    Lease,
    Transaction,
    key_size,
)

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

__all__ = [
    "MAX_EVENTS",
    "MAX_EVENT_BYTES",
    "MAX_STORE_BYTES",
    "ROW_HEADER",
    "Keyspace",
    "State",
    "size_limit",
]

MAX_EVENTS = 10_000
MAX_EVENT_BYTES = 32 << 20
"""The maximum total size of the values in retained events."""
MAX_STORE_BYTES = 1 << 30
"""The total size of all keys and values beyond which the store rejects new data."""
_RESERVE_SIXTEENTHS: Final = (0, 1, 3, 4)
"""How far each `Space` reaches beyond `MAX_STORE_BYTES`, in sixteenths of it."""

ROW_HEADER: Final = struct.Struct("<QQQ")
"""The header before an item's value: its version, `created` and lease.

Each item is a single bytes object. An `Item` would take 160 more bytes, and slow down garbage collection.
"""
_ROW_HEADER_BYTES: Final = 24
_GAP_KEY: Final = ".ww/gap"
"""The reserved key of the event that ends a gap in the revisions. Its value is the last one before it."""


class State(NamedTuple):
    """The complete state of a store.

    Attributes:
        revision: the revision of the last change.
        size: the total bytes of all keys and values.
        leases: the active leases.
        rows: the items by key, unordered. Each is encoded as a `ROW_HEADER` header followed by the value.
        events: the revision of the last compacted event, and the fields of all retained events.
        has_reserve: see `Keyspace`.
    """

    revision: int
    size: int
    leases: dict[int, Lease]
    rows: dict[str, bytes]
    events: tuple[int, list[tuple[str, bytes | None, int]]]
    has_reserve: bool = False


def size_limit(space: int) -> int:
    """Return the size up to which writes with this `Space` may fill a store that has a reserve."""
    return MAX_STORE_BYTES + MAX_STORE_BYTES * _RESERVE_SIXTEENTHS[space] // 16


def _event_version(event: tuple[str, bytes | None, int]) -> int:
    return event[2]


def _item_from_row(key: str, row: bytes) -> Item:
    version, created, lease = ROW_HEADER.unpack_from(row)
    return Item(key, row[_ROW_HEADER_BYTES:], version, created, lease)


class Keyspace:
    """The state machine of a store.

    Attributes:
        revision: the revision of the last change.
        size: the total bytes of all keys and values.
        leases: the active leases, by number.
        has_reserve: whether the log has opened the reserve (`reserve.py`).
        skipped_to: the target of the last `skip_to`; 0 if there was none since the snapshot that was loaded.
    """

    def __init__(self) -> None:
        self.revision = 0
        self.size = 0
        self.has_reserve = False
        self.skipped_to = 0
        self.leases: dict[int, Lease] = {}
        self._rows: dict[str, bytes] = {}
        self._keys: Any = SortedList()
        self._leased: dict[int, set[str]] = {}
        self._events: list[tuple[str, bytes | None, int]] = []
        self._event_bytes = 0
        self._compacted = 0
        """The revision of the newest event that was dropped."""

    def __len__(self) -> int:
        return len(self._rows)

    # --- changes
    def commit(self, transaction: Transaction) -> Committed:
        """Commit a transaction atomically.

        Raises:
            RemoteError: the transaction's lease has ended.
            LimitError: the store is full.
        """
        expected, puts, deletes, lease, space = transaction
        for key, version in expected.items():
            if self.version(key) != version:
                found = [item for one in expected if (item := self.get(one)) is not None]
                return Committed(done=False, revision=self.revision, found=tuple(found))
        if lease and lease not in self.leases:
            raise RemoteError(f"lease {lease} has ended: its keys may now belong to another holder")
        rows = self._rows
        growth = 0
        for key, value in puts.items():
            old = rows.get(key)
            growth += len(value) + (key_size(key) if old is None else _ROW_HEADER_BYTES - len(old))
        gone = [key for key in deletes if key in rows] if deletes else []
        if self.size + growth > MAX_STORE_BYTES:
            self._check_space(growth, gone, space)
        if puts or gone:
            self.revision += 1
        revision = self.revision
        for key, value in puts.items():
            old = rows.get(key)
            if old is None:
                created = revision
                self._keys.add(key)
            else:
                _, created, held = ROW_HEADER.unpack_from(old)
                if held:
                    self._detach_from_lease(key, held)
            rows[key] = ROW_HEADER.pack(revision, created, lease) + value
            if lease:
                self._leased.setdefault(lease, set()).add(key)
            self._events.append((key, value, revision))
            self._event_bytes += len(value)
        self.size += growth
        self._delete(gone)
        return tuple.__new__(Committed, (True, revision, ()))  # twice as fast as the class

    def _check_space(self, growth: int, deleted: Sequence[str], space: int) -> None:
        allowed = MAX_STORE_BYTES
        if self.has_reserve:
            allowed = size_limit(space)
            growth -= sum([len(self._rows[key]) - _ROW_HEADER_BYTES + key_size(key) for key in deleted])
        if growth > 0 and self.size + growth > allowed:
            raise LimitError(
                f"the store is full (limit: {allowed} bytes): delete keys or the results of jobs, or store "
                "large values as blobs",
                limit="store",
                used=self.size,
                allowed=allowed,
            )

    def grant_lease(self, lease: Lease) -> int:
        """Grant a lease, and return its number."""
        self.revision += 1
        self.leases[self.revision] = lease
        return self.revision

    def revoke_leases(self, leases: Iterable[int]) -> None:
        """End leases, and delete their keys. Leases that have already ended are ignored."""
        ended = [lease for lease in leases if self.leases.pop(lease, None) is not None]
        keys = sorted([key for lease in ended for key in self._leased.get(lease, ())])
        if keys:
            self.revision += 1
            self._delete(keys)

    def _delete(self, keys: Sequence[str]) -> None:
        """Delete existing keys, and compact the event history if it is too large."""
        for key in keys:
            row = self._rows.pop(key)
            self._keys.remove(key)
            self.size -= len(row) - _ROW_HEADER_BYTES + key_size(key)
            _, _, held = ROW_HEADER.unpack_from(row)
            if held:
                self._detach_from_lease(key, held)
            self._events.append((key, None, self.revision))
        # Compact rarely, a fifth at a time: each deletion from the list moves all retained events.
        if len(self._events) > 1.25 * MAX_EVENTS or self._event_bytes > 1.25 * MAX_EVENT_BYTES:
            kept = size = 0
            while kept < MAX_EVENTS and size <= MAX_EVENT_BYTES:
                kept += 1
                size += len(self._events[-kept][1] or b"")
            self._compacted = self._events[-kept][2]
            cut = self._count_events_through(self._compacted)  # drop all events of a revision together
            self._event_bytes -= sum([len(value or b"") for _, value, _ in self._events[:cut]])
            del self._events[:cut]

    def _detach_from_lease(self, key: str, lease: int) -> None:
        """Detach an overwritten or deleted key from its lease."""
        keys = self._leased[lease]
        keys.discard(key)
        if not keys:
            del self._leased[lease]

    # --- reads
    def version(self, key: str) -> int:
        """Return the version of a key; 0 if it does not exist."""
        row = self._rows.get(key)
        return 0 if row is None else ROW_HEADER.unpack_from(row)[0]

    def get(self, key: str) -> Item | None:
        """Return the item of a key; None if it does not exist."""
        row = self._rows.get(key)
        return None if row is None else _item_from_row(key, row)

    def page(
        self, prefix: str, after: str = "", limit: int = MAX_PAGE_ITEMS, *, values: bool = True
    ) -> tuple[list[Item], bool]:
        """Return a page of the items with `prefix` after the key `after`, and whether more follow."""
        found: list[Item] = []
        size = 0
        start, inclusive = (prefix, True) if after < prefix else (after, False)
        for key in self._keys.irange(start, None, inclusive=(inclusive, True)):
            if not key.startswith(prefix):
                break
            row = self._rows[key] if values else self._rows[key][:_ROW_HEADER_BYTES]
            size += len(row) - _ROW_HEADER_BYTES
            if found and (len(found) >= limit or size > MAX_TRANSACTION_BYTES):
                return found, True
            found.append(_item_from_row(key, row))
        return found, False

    def keys(self, prefix: str, after: str, limit: int) -> list[str]:
        """Return the first `limit` keys with `prefix` after the key `after`."""
        following = self._keys.irange(max(prefix, after), None, inclusive=(after < prefix, True))
        return [key for key in islice(following, limit) if key.startswith(prefix)]

    def size_of(self, key: str) -> int:
        """Return the bytes of an existing key and its value."""
        return key_size(key) + len(self._rows[key]) - _ROW_HEADER_BYTES

    def changed_keys(self, prefix: str, since: int) -> set[str] | None:
        """Return the keys with `prefix` that changed after `since`; None if those events were compacted."""
        start = self._count_events_through(since)
        if since < self._compacted or self._is_in_gap(since, start):
            return None
        recent = self._events[start:]
        return {key for key, _, _ in recent if key.startswith(prefix)}

    def events(self, prefix: str | tuple[str, ...], since: int) -> tuple[list[Event], int]:
        """Return the events after revision `since` for keys with `prefix`, oldest first.

        The second result is the revision up to which the events are complete.

        Raises:
            CompactedError: some of the events were compacted.
        """
        if since < self._compacted:
            raise CompactedError(
                f"the events after version {since} were compacted, up to {self._compacted}: "
                "get the store's revision, read the items, then watch since that revision"
            )
        start = self._count_events_through(since)
        if self._is_in_gap(since, start):
            raise CompactedError(
                f"the store has gone back to a state before version {since}: "
                "get the store's revision, read the items, then watch since that revision"
            )
        found: list[Event] = []
        size = 0
        for at in range(start, len(self._events)):  # `islice` would iterate from the start
            key, value, version = self._events[at]
            if (
                found
                and (len(found) >= MAX_PAGE_ITEMS or size > MAX_TRANSACTION_BYTES)
                and version != found[-1].version
            ):
                return found, found[-1].version
            if key.startswith(prefix):
                found.append(Event(key, value, version))
                size += len(value or b"")
        return found, self.revision

    def _is_in_gap(self, revision: int, next_event: int) -> bool:
        """Return whether a revision was skipped, given the index of the first event after it."""
        if next_event == len(self._events):
            return False
        key, value, _ = self._events[next_event]
        return key == _GAP_KEY and value is not None and revision > int(value)

    def _count_events_through(self, revision: int) -> int:
        """Return the number of retained events up to and including a revision."""
        return bisect_right(self._events, revision, key=_event_version)

    # --- snapshots
    def items(self) -> list[Item]:
        """Return all items in key order."""
        return [_item_from_row(key, self._rows[key]) for key in self._keys]

    def frozen_items(self) -> Iterator[Item]:
        """Iterate over all items by key, as they are now; later changes do not affect the iterator."""
        keys, rows = list(self._keys), self._rows.copy()
        return (_item_from_row(key, rows[key]) for key in keys)

    def state(self) -> State:
        """Return a copy of the state that later changes do not affect. Takes 30 ms for a million items."""
        events = self._compacted, self._events.copy()
        return State(
            self.revision, self.size, self.leases.copy(), self._rows.copy(), events, self.has_reserve
        )

    def skip_to(self, revision: int) -> None:
        """Advance the revision counter to `revision`, unless it has reached that already.

        Only watches from a skipped revision fail: they have seen changes that this store lacks.
        """
        self.skipped_to = revision
        if revision > self.revision:
            gap_start = b"%d" % self.revision
            self._events.append((_GAP_KEY, gap_start, revision))
            self._event_bytes += len(gap_start)
            self.revision = revision

    def skip_revisions(self, revisions: int) -> None:
        """Advance the revision counter by `revisions`.

        Existing watches then fail, because they may have delivered changes that have since been lost.
        """
        self.revision = self._compacted = self.revision + revisions
        self._events, self._event_bytes = [], 0

    def restore(self, state: State) -> None:
        """Replace the state with a saved one. The caller must not use `state` afterwards."""
        self.revision, self.size, self.leases, self._rows, events, self.has_reserve = state
        self._compacted, self._events = events
        self._event_bytes = sum([len(value or b"") for _, value, _ in self._events])
        self._keys = SortedList(self._rows)
        self._leased = {}
        if self.leases:
            for key, row in self._rows.items():
                lease = ROW_HEADER.unpack_from(row)[2]
                if lease:
                    self._leased.setdefault(lease, set()).add(key)
