"""The times at which the lines of a captured stream were written.

`Process.log` returns them like a further part of the stream: a read at `WRITE_TIMES_OFFSET + N` gives the
entries for the bytes from N on. The offset of the reply is larger if times are missing: see `reply_offset`.
"""

from __future__ import annotations

import math
import struct
from array import array
from bisect import bisect_right
from typing import Final

__all__ = ["WRITE_TIMES_OFFSET", "WriteTimes"]

WRITE_TIMES_OFFSET: Final = 1 << 62
_ENTRY: Final = struct.Struct("<QQ")
_CAPACITY_BYTES_PER_ENTRY: Final = 8 * _ENTRY.size
_MIN_ENTRIES: Final = 8


class WriteTimes:
    """Maps offsets in a stream to nanoseconds since the epoch, in an eighth of the stream's `capacity`.

    If that is too little, the oldest lines share the time of an earlier line.
    """

    __slots__ = ("_exact_from", "_max_entries", "_offsets", "_times")

    def __init__(self, capacity: int = 0) -> None:
        self._max_entries = max(capacity // _CAPACITY_BYTES_PER_ENTRY, _MIN_ENTRIES)
        self._offsets, self._times = array("Q"), array("Q")
        self._exact_from = 0

    def add(self, offset: int, time_ns: int) -> None:
        """Record the time of a write."""
        if len(self._offsets) >= self._max_entries:
            self._exact_from = self._offsets[self._max_entries // 2]
            thinned = slice(1, self._max_entries // 2, 2)
            del self._offsets[thinned], self._times[thinned]
        self._offsets.append(offset)
        self._times.append(time_ns)

    def at(self, offset: int) -> int:
        """Return the time of the line that starts at an offset, or 0 if it is unknown."""
        after = bisect_right(self._offsets, offset)
        return self._times[after - 1] if after else 0

    def encode(self, since: int, max_bytes: int) -> bytes:
        """Return the first entries for the bytes from the offset `since` on."""
        first = max(bisect_right(self._offsets, since) - 1, 0)
        part = slice(first, first + max_bytes // _ENTRY.size)
        return b"".join(map(_ENTRY.pack, self._offsets[part], self._times[part]))

    def reply_offset(self, offset: int) -> int:
        """Return the first offset, from that of a read on, after which no time is missing."""
        return max(offset, WRITE_TIMES_OFFSET + self._exact_from)

    def tail(self, since: int, capacity: int) -> WriteTimes:
        """Return the times of the bytes from the offset `since` on, for a smaller capacity.

        If they do not fit, the latest fill one half of it, and the others are thinned evenly.
        """
        kept = WriteTimes(capacity)
        first = max(bisect_right(self._offsets, since) - 1, 0)
        exact, half = first, kept._max_entries // 2
        kept._exact_from = self._exact_from
        if len(self._offsets) - first > kept._max_entries:
            exact = len(self._offsets) - half
            kept._exact_from = max(self._exact_from, self._offsets[exact])
        for part in slice(first, exact, math.ceil((exact - first) / half) or 1), slice(exact, None):
            kept._offsets += self._offsets[part]
            kept._times += self._times[part]
        return kept

    def extend(self, encoded: bytes) -> int:
        """Append the result of `encode`. Return the offset of the last entry, or 0 if there is none."""
        offset = 0
        for offset, time_ns in _ENTRY.iter_unpack(encoded[: len(encoded) - len(encoded) % _ENTRY.size]):
            self._offsets.append(offset)
            self._times.append(time_ns)
        return offset
