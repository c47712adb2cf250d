"""The keys of a store with their values, versions and leases, and the events that watches read.

Rules that hold here:

1. Each change gets the next revision. An item's version is the revision of its last write; 0 stands for a key
   that does not exist (test_a_version_is_the_revision_of_the_last_write).
2. A transaction is done whole or not at all: it compares the versions of keys first, and writes nothing where
   one differs (test_a_transaction_compares_first).
3. A lease is numbered by the revision that granted it, so numbers grow. Its end deletes the keys that were
   last written with it (test_the_end_of_a_lease_deletes_its_keys).
4. Of the events the newest are kept, up to `EVENTS` and `EVENT_BYTES`, through snapshots, too; a reader of
   older ones is refused, never served with a gap (test_a_watch_from_before_the_kept_events).
5. The same changes in the same order lead to the same state, and to the same answers, on every member.
   Nothing here depends on time: the end of a lease is a change like any other.

No I/O. The named tests are in `tests/kv/test_keyspace.py`.
"""

from __future__ import annotations

import struct
from bisect import bisect_right
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sortedcontainers import SortedList  # type: ignore[import-untyped]  # the package has no types

from wetware.errors import LimitError, RemoteError
from wetware.kv.core.transaction import (
    MAX_TRANSACTION,
    PAGE,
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

__all__ = ["BYTES", "EVENTS", "EVENT_BYTES", "ROW", "Keyspace", "State"]

EVENTS = 10_000
EVENT_BYTES = 32 << 20
"""The most bytes of the values of kept events."""
BYTES = 1 << 30
"""The most bytes of all keys and values."""

ROW: Final = struct.Struct("<QQQ")
"""The head before the value of an item: its version, `created` and lease.

An item is one object of bytes: an `Item` with its numbers would take 160 bytes more, and the time of the
garbage collector.
"""
_HEAD: Final = 24


class State(NamedTuple):
    """The whole of a store.

    Attributes:
        revision: the number of the last change.
        size: the bytes of all keys and values.
        leases: the leases that have not ended.
        rows: the items by key, in no order: `ROW`, then the value.
        events: the revision of the last event that is not kept, and the fields of all kept events.
    """

    revision: int
    size: int
    leases: dict[int, Lease]
    rows: dict[str, bytes]
    events: tuple[int, list[tuple[str, bytes | None, int]]]


def _version(event: tuple[str, bytes | None, int]) -> int:
    return event[2]


def _item(key: str, row: bytes) -> Item:
    version, created, lease = ROW.unpack_from(row)
    return Item(key, row[_HEAD:], version, created, lease)


class Keyspace:
    """The state of a store.

    Attributes:
        revision: the number of the last change.
        size: the bytes of all keys and values.
        leases: the leases that have not ended, by their numbers.
    """

    def __init__(self) -> None:
        self.revision = 0
        self.size = 0
        self.leases: dict[int, Lease] = {}
        self._rows: dict[str, bytes] = {}
        self._keys: Any = SortedList()
        self._leased: dict[int, set[str]] = {}
        self._events: list[tuple[str, bytes | None, int]] = []
        self._event_bytes = 0
        self._forgotten = 0
        """The revision of the last event that is not kept."""

    def __len__(self) -> int:
        return len(self._rows)

    # --- changes
    def commit(self, transaction: Transaction) -> Committed:
        """Commit a transaction (rule 2).

        Raises:
            RemoteError: the transaction's lease has ended.
            LimitError: the store is full.
        """
        expected, puts, deletes, lease = transaction
        for key, version in expected.items():
            if self.version(key) != version:
                found = [item for one in expected if (item := self.get(one)) is not None]
                return Committed(done=False, revision=self.revision, found=tuple(found))
        if lease and lease not in self.leases:
            raise RemoteError(f"lease {lease} has ended: what it held may belong to another holder by now")
        rows = self._rows
        growth = 0
        for key, value in puts.items():
            old = rows.get(key)
            growth += len(value) + (key_size(key) if old is None else _HEAD - len(old))
        if growth > 0 and self.size + growth > BYTES:
            raise LimitError(
                f"the store is full, with {BYTES} bytes of keys and values: delete some, or keep large "
                "values as blobs",
                limit="store",
                used=self.size,
                allowed=BYTES,
            )
        gone = [key for key in deletes if key in rows]
        if puts or gone:
            self.revision += 1
        revision = self.revision
        for key, value in puts.items():
            old = rows.get(key)
            if old is None:
                created = revision
                self._keys.add(key)
            else:
                _, created, held = ROW.unpack_from(old)
                if held:
                    self._free(key, held)
            rows[key] = ROW.pack(revision, created, lease) + value
            if lease:
                self._leased.setdefault(lease, set()).add(key)
            self._events.append((key, value, revision))
            self._event_bytes += len(value)
        self.size += growth
        self._delete(gone)
        return tuple.__new__(Committed, (True, revision, ()))  # half the time of the class

    def grant(self, lease: Lease) -> int:
        """Grant a lease; returns its number (rule 3)."""
        self.revision += 1
        self.leases[self.revision] = lease
        return self.revision

    def end(self, leases: Iterable[int]) -> None:
        """End leases, and delete the keys written with them; leases that have ended already are ignored."""
        ended = [lease for lease in leases if self.leases.pop(lease, None) is not None]
        keys = sorted([key for lease in ended for key in self._leased.get(lease, ())])
        if keys:
            self.revision += 1
            self._delete(keys)

    def _delete(self, keys: Sequence[str]) -> None:
        """Delete keys that exist, and drop the oldest events."""
        for key in keys:
            row = self._rows.pop(key)
            self._keys.remove(key)
            self.size -= len(row) - _HEAD + key_size(key)
            _, _, held = ROW.unpack_from(row)
            if held:
                self._free(key, held)
            self._events.append((key, None, self.revision))
        # events are dropped rarely, a fifth of them at once: dropping moves all that are kept
        if len(self._events) > 1.25 * EVENTS or self._event_bytes > 1.25 * EVENT_BYTES:
            kept = size = 0
            while kept < EVENTS and size <= EVENT_BYTES:
                kept += 1
                size += len(self._events[-kept][1] or b"")
            self._forgotten = self._events[-kept][2]
            cut = self._place(self._forgotten)  # the events of one revision go together
            self._event_bytes -= sum([len(value or b"") for _, value, _ in self._events[:cut]])
            del self._events[:cut]

    def _free(self, key: str, lease: int) -> None:
        """Take a key that is replaced or deleted from its lease."""
        keys = self._leased[lease]
        keys.discard(key)
        if not keys:
            del self._leased[lease]

    # --- questions
    def version(self, key: str) -> int:
        """The version of a key; 0 where it does not exist."""
        row = self._rows.get(key)
        return 0 if row is None else ROW.unpack_from(row)[0]

    def get(self, key: str) -> Item | None:
        """The item of a key; None where the key does not exist."""
        row = self._rows.get(key)
        return None if row is None else _item(key, row)

    def page(self, prefix: str, after: str = "", limit: int = PAGE) -> tuple[list[Item], bool]:
        """The items whose keys begin with `prefix` and follow `after`, by key; whether there are more."""
        found: list[Item] = []
        size = 0
        start, inclusive = (prefix, True) if after < prefix else (after, False)
        for key in self._keys.irange(start, None, inclusive=(inclusive, True)):
            if not key.startswith(prefix):
                break
            row = self._rows[key]
            size += len(row) - _HEAD
            if found and (len(found) >= limit or size > MAX_TRANSACTION):
                return found, True
            found.append(_item(key, row))
        return found, False

    def events(self, prefix: str, since: int) -> tuple[list[Event], int]:
        """The events after a revision, of keys that begin with `prefix`, oldest first.

        The second value is the revision up to which they are complete.

        Raises:
            CompactedError: some of the events are not kept any more.
        """
        if since < self._forgotten:
            raise CompactedError(
                f"the events after version {since} are not kept any more, those after {self._forgotten} are: "
                "get the store's revision, read the items, then watch since that revision"
            )
        found: list[Event] = []
        size = 0
        for at in range(self._place(since), len(self._events)):  # `islice` would step over all before
            key, value, version = self._events[at]
            if found and (len(found) >= PAGE or size > MAX_TRANSACTION) and version != found[-1].version:
                return found, found[-1].version
            if key.startswith(prefix):
                found.append(Event(key, value, version))
                size += len(value or b"")
        return found, self.revision

    def _place(self, revision: int) -> int:
        """The number of kept events up to a revision."""
        return bisect_right(self._events, revision, key=_version)

    # --- the whole
    def items(self) -> list[Item]:
        """All items, by key."""
        return [_item(key, self._rows[key]) for key in self._keys]

    def frozen_items(self) -> Iterator[Item]:
        """Iterate over all items by key, as they are now; later changes do not affect the iterator."""
        keys, rows = list(self._keys), self._rows.copy()
        return (_item(key, rows[key]) for key in keys)

    def state(self) -> State:
        """A copy of the whole state, which later changes do not affect; 30 ms for a million items."""
        events = self._forgotten, self._events.copy()
        return State(self.revision, self.size, self.leases.copy(), self._rows.copy(), events)

    def skip(self, revisions: int) -> None:
        """Skip revisions. Watches that started earlier fail: they may have seen changes that are lost."""
        self.revision = self._forgotten = self.revision + revisions
        self._events, self._event_bytes = [], 0

    def restore(self, state: State) -> None:
        """Replace the whole state by a saved one, which is used up."""
        self.revision, self.size, self.leases, self._rows, (self._forgotten, self._events) = state
        self._event_bytes = sum([len(value or b"") for _, value, _ in self._events])
        self._keys = SortedList(self._rows)
        self._leased = {}
        if self.leases:
            for key, row in self._rows.items():
                lease = ROW.unpack_from(row)[2]
                if lease:
                    self._leased.setdefault(lease, set()).add(key)
