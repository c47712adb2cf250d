"""The Raft log: stable storage and the unstable tail combined, with the commit and apply indexes.

Invariants:

1. applied <= applying <= committed <= last_index. None of them ever moves back; `last_index` may (a tail is
   replaced).
2. A committed entry is never replaced (thesis 3.6.3, "leader completeness", seen from a follower): such a
   message is refused, since it can only come from a fault.
3. A follower hands out no entry for applying while a snapshot waits to be installed.
4. Entries that were handed out and not yet acknowledged as applied are bounded by `max_applying_size`;
   nothing is handed out beyond it, but for a single entry that is larger on its own.

Marks, from left to right::

      first_index            applied   applying     committed          last_index
      ─────┼──────────────────────┼──────────┼────────────┼──────┼────────────┤
      compacted     storage                              unstable.offset

Tested by test_core_log and test_core_replication in tests/raft/.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.errors import InternalError, LocalError
from wetware.raft.core.errors import CompactedError, LostEntriesError, ProtocolError, UnavailableError
from wetware.raft.core.messages import entries_within_size
from wetware.raft.core.unstable import Unstable

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from wetware.raft.core.messages import Entry, HardState, Snapshot
    from wetware.raft.core.storage import Storage

__all__ = ["Log"]


class Log:
    """A node's whole Raft log: the entries in stable storage, followed by those not yet persisted.

    Args:
        storage: the stable part of the log.
        max_applying_size: the maximum bytes of entries that the application has received but not yet reported
            as applied.
    """

    __slots__ = (
        "_applying_size",
        "_max_applying_size",
        "_paused",
        "_storage",
        "applied",
        "applying",
        "committed",
        "last_index",
        "unstable",
    )

    def __init__(self, storage: Storage, max_applying_size: int) -> None:
        self._storage = storage
        self._max_applying_size = max_applying_size
        self._applying_size = 0
        self._paused = False
        self.last_index = storage.last_index()
        # Compacted entries were applied, so they were committed.
        self.committed = self.applying = self.applied = storage.first_index() - 1
        self.unstable = Unstable(self.last_index + 1)

    # --- reading ------------------------------------------------------------------------------------------

    def first_index(self) -> int:
        """Return the index of the first entry that is not compacted."""
        snapshot = self.unstable.snapshot
        return snapshot.index + 1 if snapshot is not None else self._storage.first_index()

    def term(self, index: int) -> int:
        """Return the term of the entry at `index`.

        Raises:
            CompactedError, UnavailableError: as `Storage.term`.
        """
        term = self.unstable.term(index)
        if term is not None:
            return term
        if index > self.last_index:
            raise UnavailableError(f"index {index} is past the last entry, {self.last_index}")
        snapshot = self.unstable.snapshot
        if snapshot is not None and index < snapshot.index:
            raise CompactedError(f"index {index} was compacted away by a snapshot that is not stored yet")
        return self._storage.term(index)

    def last_term(self) -> int:
        """Return the term of the last entry."""
        return self.term(self.last_index)

    def matches(self, index: int, term: int) -> bool:
        """Return whether the entry at `index` has this term.

        If so, the two logs agree up to that entry (Raft thesis 3.5).
        """
        try:
            return self.term(index) == term
        except CompactedError, UnavailableError:
            return False

    def is_up_to_date(self, index: int, term: int) -> bool:
        """Return whether a log with this last entry is at least as up to date as ours (thesis 3.6.1)."""
        last_term = self.last_term()
        return term > last_term or (term == last_term and index >= self.last_index)

    def entries(self, low: int, max_size: int) -> Sequence[Entry]:
        """Return the entries from index `low` on: up to `max_size` bytes, but at least one if any exists.

        Raises:
            CompactedError: `low` was compacted away.
        """
        if low > self.last_index:
            return ()
        return self.slice(low, self.last_index + 1, max_size)

    def slice(self, low: int, high: int, max_size: int) -> Sequence[Entry]:
        """Return the entries in the range [low, high): up to `max_size` bytes, but at least one entry.

        Raises:
            CompactedError: `low` was compacted away.
        """
        offset = self.unstable.offset
        if low >= offset:
            return entries_within_size(self.unstable.slice(low, high), max_size)
        if low < self.first_index():
            raise CompactedError(f"index {low} was compacted away")
        stored = self._storage.entries(low, min(high, offset), max_size)
        if high <= offset or len(stored) < offset - low:
            return stored
        return entries_within_size([*stored, *self.unstable.slice(offset, high)], max_size)

    def scan(self, low: int, high: int, page_size: int) -> Iterator[Sequence[Entry]]:
        """Yield the entries in the range [low, high), in pages of at most `page_size` bytes."""
        while low < high:
            page = self.slice(low, high, page_size)
            if not page:
                raise InternalError(
                    f"the storage returned no entries from {low}, but the log ends at {self.last_index}"
                )
            yield page
            low += len(page)

    def find_conflict_by_term(self, index: int, term: int) -> tuple[int, int]:
        """Find the last entry at or before `index` whose term is at most `term`. Return its index and term.

        After a rejected append, all later entries are known to differ, so one round trip can skip whole terms
        (see the end of section 3.5 of the Raft thesis). The returned term is 0 (unknown) if the entry was
        compacted. This is a binary search, since terms never decrease along a log.
        """
        if index > self.last_index:
            return index, 0
        low = self.first_index() - 1  # the lowest index whose term is known
        if index < low:
            return index, 0
        if self.term(low) > term:
            return max(low - 1, 0), 0
        high = index
        while low < high:
            middle = (low + high + 1) // 2
            if self.term(middle) <= term:
                low = middle
            else:
                high = middle - 1
        return low, self.term(low)

    def snapshot(self) -> Snapshot:
        """Return a snapshot for a follower: the unstable snapshot if there is one, or else the stored one.

        Raises:
            SnapshotUnavailableError: no snapshot is available yet.
        """
        return self.unstable.snapshot or self._storage.snapshot()

    # --- appending and committing -------------------------------------------------------------------------

    def append(self, entries: Sequence[Entry]) -> None:
        """Append entries, or replace the log's tail with them. Committed entries must not be replaced."""
        if not entries:
            return
        first = entries[0].index
        if first <= self.committed:
            raise ProtocolError(f"an append would replace the committed entry at {first}")
        self.unstable.append(entries)
        self.last_index = entries[-1].index

    def maybe_append(self, index: int, term: int, entries: Sequence[Entry], commit: int) -> bool:
        """Append the leader's entries if this log has the preceding entry, given by `index` and `term`.

        This is AppendEntries in figure 3.1 of the Raft thesis. Matching entries are kept, so a duplicate or
        late message never truncates the log. The tail is replaced only from the first conflicting entry.

        Raises:
            ProtocolError: a committed entry differs, or the entries are not consecutive; nothing was changed.
        """
        if not self.matches(index, term):
            return False
        last = index + len(entries)
        if entries and (entries[0].index != index + 1 or entries[-1].index != last):
            raise ProtocolError(f"the entries after index {index} are not consecutive")
        new = self._first_new_entry(entries)
        if new < len(entries):
            self.append(entries[new:])
        self.commit_to(min(commit, last))
        return True

    def _first_new_entry(self, entries: Sequence[Entry]) -> int:
        """Return the position of the first entry that is missing from the log or has a different term."""
        last_index = self.last_index
        for position, entry in enumerate(entries):
            if entry.index > last_index or not self.matches(entry.index, entry.term):
                return position
        return len(entries)

    def commit_to(self, index: int) -> None:
        """Advance the commit index to `index`. The commit index never decreases.

        Raises:
            ProtocolError: the log ends before `index`, so this node has lost entries that it acknowledged.
        """
        if index <= self.committed:
            return
        if index > self.last_index:
            raise LostEntriesError(
                f"the leader expects entry {index} on this node, but the local log ends at "
                f"{self.last_index}: the log was damaged, truncated or emptied; remove this node and let it "
                "join under a new id"
            )
        self.committed = index

    def maybe_commit(self, index: int, term: int) -> bool:
        """Commit up to `index` if that entry is from `term`, the leader's term (thesis 3.6.2, figure 3.7)."""
        if index <= self.committed or not self.matches(index, term):
            return False
        self.commit_to(index)
        return True

    def load(self, state: HardState) -> None:
        """Restore the commit index from the stored hard state.

        Raises:
            LocalError: the stored commit index is outside the log.
        """
        if not self.committed <= state.commit <= self.last_index:
            raise LocalError(
                f"the stored commit index {state.commit} lies outside the log"
                f" {self.committed}…{self.last_index}: the storage has lost entries"
            )
        self.committed = state.commit

    def restore(self, snapshot: Snapshot) -> None:
        """Replace the whole log with a snapshot."""
        self.unstable.restore(snapshot)
        self.committed = snapshot.index
        self.last_index = snapshot.index

    # --- storing ------------------------------------------------------------------------------------------

    def has_next_unstable_entries(self) -> bool:
        """Return whether any entries still have to be handed to storage."""
        unstable = self.unstable
        return unstable.in_progress < unstable.offset + len(unstable.entries)

    def has_unstable_entries(self) -> bool:
        """Return whether any entries have not been acknowledged by storage yet."""
        return bool(self.unstable.entries)

    def next_unstable_entries(self) -> Sequence[Entry]:
        """Return the entries to write to storage next."""
        return self.unstable.next_entries()

    def next_snapshot(self) -> Snapshot | None:
        """Return the snapshot to write to storage next, if any."""
        return self.unstable.next_snapshot()

    def accept_unstable(self) -> None:
        """Record that the unstable entries and snapshot were handed to the application for storage."""
        self.unstable.accept()

    def stored_to(self, index: int, term: int) -> None:
        """Record that the log is persisted up to the entry with this index and term."""
        self.unstable.stored_to(index, term)

    # --- applying -----------------------------------------------------------------------------------------

    def _max_applicable_index(self, *, allow_unstable: bool) -> int:
        """Return the last index that may be applied.

        The entry must be committed and, unless `allow_unstable` is set, also persisted.
        """
        return self.committed if allow_unstable else min(self.committed, self.unstable.offset - 1)

    def has_pending_work(self, *, allow_unstable: bool) -> bool:
        """Return whether there is anything to store or to apply."""
        return (
            self.has_next_unstable_entries()
            or self.has_next_committed_entries(allow_unstable=allow_unstable)
            or self.unstable.next_snapshot() is not None
        )

    def has_next_committed_entries(self, *, allow_unstable: bool) -> bool:
        """Return whether `next_committed_entries` would return any entries."""
        if self.applying >= self.committed or self._paused or self.unstable.snapshot is not None:
            return False
        return self.applying < self._max_applicable_index(allow_unstable=allow_unstable)

    def next_committed_entries(self, *, allow_unstable: bool) -> Sequence[Entry]:
        """Return the next committed entries to apply, up to the limit `max_applying_size`."""
        if not self.has_next_committed_entries(allow_unstable=allow_unstable):
            return ()
        high = self._max_applicable_index(allow_unstable=allow_unstable) + 1
        return self.slice(self.applying + 1, high, self._max_applying_size - self._applying_size)

    def accept_committed(self, index: int, size: int, *, allow_unstable: bool) -> None:
        """Record that the entries up to `index` (`size` bytes) were given to the application to apply."""
        if index > self.committed:
            raise InternalError(f"cannot apply entry {index}: the commit index is only {self.committed}")
        self.applying = index
        self._applying_size += size
        # If the limit truncated the batch, wait for an acknowledgement even if some allowance remains: the
        # next entry did not fit.
        self._paused = self._applying_size >= self._max_applying_size or index < self._max_applicable_index(
            allow_unstable=allow_unstable
        )

    def applied_to(self, index: int, size: int = 0) -> None:
        """Record that the entries up to `index` have been applied. `size` is their size in bytes.

        Raises:
            LocalError: the entry is not committed, or precedes the last applied entry.
        """
        if not self.applied <= index <= self.committed:
            raise LocalError(
                f"cannot apply entry {index}: it is not between the applied index ({self.applied}) "
                f"and the commit index ({self.committed})"
            )
        self.applied = index
        self.applying = max(self.applying, index)
        self._applying_size = max(self._applying_size - size, 0)
        self._paused = self._applying_size >= self._max_applying_size

    def record_snapshot_applied(self, snapshot: Snapshot) -> None:
        """Record that a snapshot is stored and installed."""
        self.unstable.snapshot_stored(snapshot.index)
