"""The in-memory index of the log: each entry's location, and a cache of the newest entries. No I/O.

The index costs 20 bytes per entry. The newest entries are cached up to a size limit, since those are what
followers and the state machine request. Older ones are read from disk.
"""

from __future__ import annotations

from array import array
from bisect import bisect_left, bisect_right
from typing import TYPE_CHECKING, Final

from wetware.raft.core.messages import ENTRY_OVERHEAD_BYTES, Entry, EntryType
from wetware.raft.log.segments import RecordLocation

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

__all__ = ["EntryIndex"]

_OFFSET_BITS: Final = 32


class EntryIndex:
    """An in-memory lookup table with the term, size and disk location of each log entry.

    Attributes:
        before: the log index that precedes the first entry.
        before_term: the term at that index.
    """

    def __init__(self, before: int, before_term: int, *, cache_size: int) -> None:
        self.before = before
        self.before_term = before_term
        self._terms = array("Q")
        self._locations = array("Q")
        self._sizes = array("I")
        self._changes: list[int] = []  # the indexes of membership changes
        self._cache: dict[int, Entry] = {}  # contiguous, ends with the last entry
        self._cache_size = cache_size
        self._cached = 0

    @property
    def first(self) -> int:
        """The index of the first entry, or of the next one if the log is empty."""
        return self.before + 1

    @property
    def last(self) -> int:
        """The index of the last entry. For an empty log, this is the index just before the log's start."""
        return self.before + len(self._terms)

    def term(self, index: int) -> int:
        """Return the term of the entry at `index`, which may also be just before the log's start."""
        return self.before_term if index == self.before else self._terms[index - self.before - 1]

    def size(self, index: int) -> int:
        """Return the length of an entry's data in bytes."""
        return self._sizes[index - self.before - 1]

    def location(self, index: int) -> RecordLocation:
        """Return an entry's location on disk."""
        packed = self._locations[index - self.before - 1]
        return RecordLocation(packed >> _OFFSET_BITS, packed & ((1 << _OFFSET_BITS) - 1))

    def cached_entry(self, index: int) -> Entry | None:
        """Return an entry from the cache, or None if it is not cached."""
        return self._cache.get(index)

    def has_conf_change(self, after: int, through: int) -> bool:
        """Return whether any entry in the range (`after`, `through`] is a membership change."""
        return bisect_right(self._changes, through) > bisect_right(self._changes, after)

    def append(
        self,
        index: int,
        term: int,
        kind: int,
        size: int,
        location: RecordLocation,
        *,
        entry: Entry | None = None,
    ) -> None:
        """Add an entry, replacing those at its index and above. `index` is from `first` to `last + 1`."""
        if index <= self.last:
            self.truncate(index)
        self._terms.append(term)
        self._locations.append(location.sequence << _OFFSET_BITS | location.offset)
        self._sizes.append(size)
        if kind != EntryType.NORMAL:
            self._changes.append(index)
        if entry is not None:
            self._cache[index] = entry
            self._cached += size + ENTRY_OVERHEAD_BYTES
            while self._cached > self._cache_size:
                # Not `next(iter(...))`: it would skip over the slots of all earlier evictions, every time.
                self._uncache(index + 1 - len(self._cache))

    def extend(self, entries: Sequence[Entry], locations: Sequence[RecordLocation]) -> None:
        """Add and cache consecutive entries, like `append`."""
        for entry, location in zip(entries, locations, strict=True):
            self.append(entry.index, entry.term, entry.type, len(entry.data), location, entry=entry)

    def entries(self, low: int, high: int, max_size: int, read: Callable[[int], Entry]) -> list[Entry]:
        """Return entries like `Storage.entries`. `read` is called for each one that is not cached."""
        found: list[Entry] = []
        size = 0
        for index in range(low, high):
            size += self.size(index) + ENTRY_OVERHEAD_BYTES
            if size > max_size and found:
                break
            entry = self.cached_entry(index)
            found.append(read(index) if entry is None else entry)
        return found

    def _uncache(self, index: int) -> None:
        self._cached -= len(self._cache.pop(index).data) + ENTRY_OVERHEAD_BYTES

    def clear_cache(self) -> None:
        """Free the cached entries. The index still has their locations."""
        self._cache.clear()
        self._cached = 0

    def truncate(self, index: int) -> None:
        """Forget the entries at `index` and above."""
        for gone in range(max(index, self.last + 1 - len(self._cache)), self.last + 1):
            self._uncache(gone)
        keep = index - self.before - 1
        del self._terms[keep:], self._locations[keep:], self._sizes[keep:]
        del self._changes[bisect_left(self._changes, index) :]

    def drop_through(self, index: int) -> None:
        """Forget the entries up to and including `index`, which must exist.

        The term of the entry at `index` is retained.
        """
        self.before_term = self.term(index)
        for gone in range(max(self.first, self.last + 1 - len(self._cache)), index + 1):
            self._uncache(gone)
        count = index - self.before
        self.before = index
        del self._terms[:count], self._locations[:count], self._sizes[:count]
        del self._changes[: bisect_right(self._changes, index)]
