"""The tail of the log that stable storage has not acknowledged yet.

Invariants:

1. `entries[i]` has the index `offset + i`; storage holds the log up to `offset - 1`, and perhaps a tail that
   these replace.
2. A snapshot that is not stored yet lies before all entries: its index is `offset - 1` or smaller.
3. What was handed out for storing is *in progress*: it stays here until it is acknowledged, but is not handed
   out again.
4. An acknowledgement counts only for an entry that is still here with the same term. One for an entry that
   was overwritten in the meantime says nothing about its replacement.

Source: thesis 3.5 and 10.2.1; the leader may commit an entry that is not on its own disk, so the two ends of
the log move apart.

Tested by test_core_log in tests/raft/.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.errors import InternalError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.raft.core.messages import Entry, Snapshot

__all__ = ["Unstable"]


class Unstable:
    """The log entries, and possibly a snapshot, that are not in stable storage yet.

    Args:
        offset: the index that follows the last entry in stable storage.
    """

    __slots__ = ("entries", "in_progress", "offset", "snapshot", "snapshot_in_progress")

    def __init__(self, offset: int) -> None:
        self.offset = offset
        self.in_progress = offset  # the index behind the last entry that was handed out
        self.entries: list[Entry] = []
        self.snapshot: Snapshot | None = None
        self.snapshot_in_progress = False

    def term(self, index: int) -> int | None:
        """Return the term at `index`, or None if it is not in the unstable tail."""
        position = index - self.offset
        if position >= 0:
            return self.entries[position].term if position < len(self.entries) else None
        if self.snapshot is not None and self.snapshot.index == index:
            return self.snapshot.term
        return None

    def slice(self, low: int, high: int) -> list[Entry]:
        """Return the entries in the range [low, high), which must be within the unstable tail."""
        if not self.offset <= low <= high <= self.offset + len(self.entries):
            raise InternalError(
                f"entries {low}…{high} are outside the unstable tail {self.offset}…+{len(self.entries)}"
            )
        return self.entries[low - self.offset : high - self.offset]

    def next_entries(self) -> list[Entry]:
        """Return the entries that have not been passed to storage yet."""
        return self.entries[self.in_progress - self.offset :]

    def next_snapshot(self) -> Snapshot | None:
        """Return the snapshot if it has not been passed to storage yet, or else None."""
        return None if self.snapshot_in_progress else self.snapshot

    def accept(self) -> None:
        """Record that all entries and the snapshot have been passed to storage."""
        self.in_progress = self.offset + len(self.entries)
        self.snapshot_in_progress = self.snapshot is not None

    def stored_to(self, index: int, term: int) -> bool:
        """Drop the entries up to `index`, because storage has acknowledged them.

        Nothing is dropped if the entry at `index` no longer has this term (rule 4 in the module docstring).
        """
        position = index - self.offset
        if not 0 <= position < len(self.entries) or self.entries[position].term != term:
            return False
        del self.entries[: position + 1]
        self.offset = index + 1
        self.in_progress = max(self.in_progress, self.offset)
        return True

    def snapshot_stored(self, index: int) -> None:
        """Drop the unstable snapshot if it has this index, because storage has acknowledged it."""
        if self.snapshot is not None and self.snapshot.index == index:
            self.snapshot = None
            self.snapshot_in_progress = False

    def restore(self, snapshot: Snapshot) -> None:
        """Replace the unstable entries and snapshot with this snapshot."""
        self.offset = self.in_progress = snapshot.index + 1
        self.entries = []
        self.snapshot = snapshot
        self.snapshot_in_progress = False

    def append(self, entries: Sequence[Entry]) -> None:
        """Append entries, replacing any from the first entry's index onward."""
        first = entries[0].index
        if first <= self.offset:
            self.entries = list(entries)
            self.offset = self.in_progress = first
            return
        if first < self.offset + len(self.entries):
            del self.entries[first - self.offset :]
            self.in_progress = min(self.in_progress, first)
        self.entries.extend(entries)
