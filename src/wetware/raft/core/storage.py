"""The interface through which the core reads the durable log, and a log in memory.

Invariants:

1. The core only reads. Its caller writes, in this order for each `Ready`: hard state, snapshot, entries.
2. A storage holds one snapshot (index zero means none), and consecutive entries from `first_index` to
   `last_index`. The entries start right after the index up to which the log was compacted, or at which a
   snapshot was installed. The term at that index is known too.
3. Writing entries at an index that exists replaces it *and drops everything after it* (thesis figure 3.1,
   AppendEntries, step 3).
4. A storage must never lose acknowledged data (thesis 3.8, "persisted state").

Tested by test_core_log in tests/raft/.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from wetware.errors import LocalError
from wetware.raft.core.errors import (
    CompactedError,
    SnapshotOutOfDateError,
    UnavailableError,
)
from wetware.raft.core.messages import (
    EMPTY_CONF_STATE,
    EMPTY_HARD_STATE,
    ConfState,
    Entry,
    HardState,
    Snapshot,
    entries_within_size,
)

if TYPE_CHECKING:
    from collections.abc import Sequence

__all__ = ["MemoryStorage", "Storage", "entries_within_size"]


class Storage(Protocol):
    """The interface through which the Raft core reads the persisted part of the log."""

    def initial_state(self) -> tuple[HardState, ConfState]:
        """Return the stored hard state, and the membership at the applied index.

        If nothing was applied since the snapshot, that is the snapshot's membership. Both are empty on a node
        that has never been part of a cluster.
        """
        ...

    def entries(self, low: int, high: int, max_size: int) -> Sequence[Entry]:
        """Return the entries in the range [low, high): up to `max_size` bytes, but at least one entry.

        See `entries_within_size`.

        Raises:
            CompactedError: `low` was compacted away.
            UnavailableError: `high - 1` is past the last entry.
        """
        ...

    def term(self, index: int) -> int:
        """Return the term of the entry at `index`, which must be at least `first_index() - 1`.

        Raises:
            CompactedError: `index` was compacted away.
            UnavailableError: `index` is past the last entry.
        """
        ...

    def first_index(self) -> int:
        """Return the index of the first available entry, or of the next entry if the log is empty."""
        ...

    def last_index(self) -> int:
        """Return the index of the last entry, or the snapshot's index if there are no entries."""
        ...

    def snapshot(self) -> Snapshot:
        """Return a snapshot for a follower that is too far behind.

        The snapshot should be recent, and ideally created on demand at the applied index. A follower ignores
        a snapshot whose `conf_state` does not list that follower.

        Raises:
            SnapshotUnavailableError: no snapshot is available yet. The core retries after the next heartbeat
                response.
        """
        ...


class MemoryStorage:
    """An in-memory log for tests and guests. It is also the reference model for the durable log.

    Args:
        snapshot: the initial snapshot (`Snapshot.for_new_cluster` for a new cluster), or None for a node
            that will join an existing cluster.
    """

    __slots__ = ("_base", "_base_term", "_entries", "_snapshot", "conf_state", "hard_state")

    def __init__(self, snapshot: Snapshot | None = None) -> None:
        self.hard_state: HardState = EMPTY_HARD_STATE
        self.conf_state: ConfState = EMPTY_CONF_STATE
        self._snapshot = Snapshot(0, 0, EMPTY_CONF_STATE)
        self._base = 0  # the index before the first entry, and its term
        self._base_term = 0
        self._entries: list[Entry] = []
        if snapshot is not None:
            self.apply_snapshot(snapshot)

    def initial_state(self) -> tuple[HardState, ConfState]:
        """See `Storage.initial_state`."""
        return self.hard_state, self.conf_state

    def first_index(self) -> int:
        """See `Storage.first_index`."""
        return self._base + 1

    def last_index(self) -> int:
        """See `Storage.last_index`."""
        return self._base + len(self._entries)

    def term(self, index: int) -> int:
        """See `Storage.term`."""
        position = index - self._base
        if position < 0:
            raise CompactedError(f"index {index} was compacted away; the log starts after {self._base}")
        if position == 0:
            return self._base_term
        if position > len(self._entries):
            raise UnavailableError(f"index {index} is past the last entry, {self.last_index()}")
        return self._entries[position - 1].term

    def entries(self, low: int, high: int, max_size: int) -> Sequence[Entry]:
        """See `Storage.entries`."""
        if low <= self._base:
            raise CompactedError(f"index {low} was compacted away; the log starts after {self._base}")
        if high > self.last_index() + 1:
            raise UnavailableError(f"index {high - 1} is past the last entry, {self.last_index()}")
        return entries_within_size(self._entries[low - self._base - 1 : high - self._base - 1], max_size)

    def snapshot(self) -> Snapshot:
        """See `Storage.snapshot`."""
        return self._snapshot

    def set_hard_state(self, hard_state: HardState) -> None:
        """Store term, vote and commit index."""
        self.hard_state = hard_state

    def append(self, entries: Sequence[Entry]) -> None:
        """Store consecutive entries, truncating the log from their first index. Skips compacted entries.

        Raises:
            LocalError: there would be a gap after the last entry.
        """
        if not entries:
            return
        first = entries[0].index
        if first > self.last_index() + 1:
            raise LocalError(f"entries from index {first} would leave a gap after entry {self.last_index()}")
        if entries[-1].index <= self._base:
            return
        if first <= self._base:
            entries = entries[self._base + 1 - first :]
            first = self._base + 1
        del self._entries[first - self._base - 1 :]
        self._entries.extend(entries)

    def apply_snapshot(self, snapshot: Snapshot) -> None:
        """Replace the whole log with a snapshot.

        Raises:
            SnapshotOutOfDateError: the stored snapshot is at least as recent.
        """
        if snapshot.index <= self._snapshot.index:
            raise SnapshotOutOfDateError(
                f"the snapshot at {snapshot.index} is not newer than the one at {self._snapshot.index}"
            )
        self._snapshot = snapshot
        self.conf_state = snapshot.conf_state
        self._base = snapshot.index
        self._base_term = snapshot.term
        self._entries = []

    def create_snapshot(self, index: int, conf_state: ConfState | None = None, data: bytes = b"") -> Snapshot:
        """Store a snapshot of the state machine at `index`. The entries are retained until `compact`.

        Args:
            index: an applied index.
            conf_state: the membership at that index, or None if it has not changed.
            data: the serialized state.

        Raises:
            SnapshotOutOfDateError: the stored snapshot is at least as recent.
            UnavailableError: `index` is past the last entry.
        """
        if index <= self._snapshot.index:
            raise SnapshotOutOfDateError(f"a snapshot at {self._snapshot.index} is already stored")
        term = self.term(index)
        if conf_state is not None:
            self.conf_state = conf_state
        self._snapshot = Snapshot(index, term, self.conf_state, data)
        return self._snapshot

    def compact(self, index: int) -> None:
        """Drop the entries up to and including `index`.

        Raises:
            CompactedError: the entries were already dropped.
            UnavailableError: `index` is past the last entry.
        """
        if index <= self._base:
            raise CompactedError(f"the log is already compacted up to index {self._base}")
        term = self.term(index)
        del self._entries[: index - self._base]
        self._base = index
        self._base_term = term
