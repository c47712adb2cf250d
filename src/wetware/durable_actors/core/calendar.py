"""Where in the store the alarms lie that a node does not hold, and when to read them. No I/O.

The keys of all messages are divided into ranges, each with a time before which none of them is due. A time
that is too early costs only a read, so a replaced or cancelled alarm changes nothing here. Invariants:

1. A range's time is at most the due time of each of its messages that the node does not hold.
2. The stored calendar covers all messages up to its revision, held or not. It is one record, so any node may
   replace it, and a backup restores it with its messages. A node reads the later messages by their versions,
   which also finds those that 0.5.0 has written.

Tests: `tests/durable_actors/test_calendar.py`.
"""

from __future__ import annotations

import json
import math
import zlib
from bisect import bisect_left
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from wetware.kv.core.transaction import VERSIONS_SKIPPED_ON_RESTORE

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.kv.core.transaction import Item

__all__ = ["CALENDAR_RECORD", "MESSAGES_PER_RANGE", "Calendar"]

CALENDAR_RECORD: Final = "actor-calendar"
MESSAGES_PER_RANGE: Final = 128
_MAX_STORED_RANGES: Final = 4096
_MAX_STORED_BYTES: Final = 256 * _MAX_STORED_RANGES


class Calendar:
    """The ranges. At first there is one, which must be read at once.

    Attributes:
        next_due: the earliest time of all ranges; infinite if the node holds all messages.
    """

    def __init__(self) -> None:
        self._starts = [""]  # a range has the keys after its start, up to and including the next start
        self._times = [0.0]
        self._additions = [0]  # since the range was read
        self.next_due = 0.0

    def _index(self, record: str) -> int:
        return bisect_left(self._starts, record) - 1

    def add(self, record: str, due: float, soon: float) -> None:
        """Note an alarm that the node does not hold. A range that has grown large is due `soon`."""
        index = self._index(record)
        self._additions[index] += 1
        if self._additions[index] > 2 * MESSAGES_PER_RANGE:  # reading divides it, while there is time
            due = min(due, soon)
        self._times[index] = min(self._times[index], due)
        self.next_due = min(self.next_due, due)

    def next_range(self) -> tuple[str, str | None]:
        """Return the start of the earliest range, and its last key; None if no range follows."""
        index = self._times.index(self.next_due)
        following = self._starts[index + 1 : index + 2]
        return self._starts[index], following[0] if following else None

    def on_read(self, start: str, stopped_at: str | None, *, is_empty: bool) -> None:
        """Reset a range, or only its part up to the key `stopped_at`. The caller then adds its alarms."""
        index = bisect_left(self._starts, start)
        if stopped_at is not None:
            self._starts.insert(index + 1, stopped_at)
            self._times.insert(index + 1, self._times[index])
            self._additions.insert(index + 1, 0)
        self._times[index], self._additions[index] = math.inf, 0
        if index and is_empty:  # or ranges would outlive their alarms
            del self._starts[index], self._times[index], self._additions[index]
        self.next_due = min(self._times)

    def content(self, held: Mapping[str, float], revision: int) -> bytes:
        """Encode it, with the due times of the held messages, for a node that has followed to `revision`."""
        times = list(self._times)
        for record, due in held.items():
            index = self._index(record)
            times[index] = min(times[index], due)
        step = math.ceil(len(times) / _MAX_STORED_RANGES)
        joined = [min(times[first : first + step]) for first in range(0, len(times), step)]
        return zlib.compress(json.dumps([revision, self._starts[::step], joined]).encode(), level=1)

    def load(self, stored: Item) -> int | None:
        """Take over a stored calendar, and return its revision; None if it cannot be used."""
        with suppress(ValueError, TypeError, IndexError, OverflowError, RecursionError, zlib.error):
            text = zlib.decompressobj().decompress(stored.value, _MAX_STORED_BYTES)
            revision, starts, times = json.loads(text)
            ranges = sorted(dict(zip(map(str, starts), map(float, times), strict=True)).items())
            # A node that has not noticed a restore yet describes the abandoned history.
            is_same_history = 0 <= stored.version - revision < VERSIONS_SKIPPED_ON_RESTORE // 2
            if is_same_history and not ranges[0][0] and all(time >= 0 for _, time in ranges):
                self._starts = [start for start, _ in ranges]
                self._times = [time for _, time in ranges]
                self._additions = [0] * len(ranges)
                self.next_due = min(self._times)
                return int(revision)
        return None
