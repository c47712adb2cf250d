"""Decides which message to one class is delivered next. No I/O.

It is fed the changes of the messages' records, in the store's order. Invariants:

1. No message is offered before it is due. The delay after a failure counts only if this inbox has offered
   that attempt to the current replicas: others may have new code.
2. Of the undelayed messages from one key to another, only the oldest that has not failed for good is offered.
   The next one follows when that one's record is gone, so a node that lags cannot change their order.
3. A key has one delivery at a time, and keys take turns, so a slow key delays no other.
4. Waiting messages cost no time: nothing here iterates over them, except for a change of owners or time.

Tests: `tests/durable_actors/test_inbox.py`.
"""

from __future__ import annotations

import math
from bisect import bisect_left, insort
from itertools import islice
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.durable_actors.core.records import Message

__all__ = ["Inbox", "Letter"]


class Letter(NamedTuple):
    """A message's record: its key in the store, its version, and its header."""

    record: str
    version: int
    message: Message

    @property
    def place(self) -> tuple[int, int, str]:
        """Orders the messages of one sender."""
        return self.message.sent_at(self.version), self.message.position, self.record


class Inbox:
    """The messages to one class.

    Attributes:
        failed: the records of the messages that have failed, or keep failing.
    """

    def __init__(self) -> None:
        self.failed: set[str] = set()
        self._parked: set[str] = set()
        self._tried: set[str] = set()  # the records that were offered since the replicas have changed
        self._letters: dict[str, Letter] = {}
        self._lanes: dict[tuple[str, str], list[tuple[int, int, str]]] = {}  # by sender and key, in order
        self._timers: list[tuple[float, str]] = []  # in order
        self._timer_of: dict[str, float] = {}
        self._due: dict[str, dict[str, float]] = {}  # by key, then record: since when
        self._keys_in_turn: dict[str, None] = {}
        self._busy: set[str] = set()
        self._put_off: dict[str, float] = {}  # by record: its first retry, or each would reset its age

    def __len__(self) -> int:
        return len(self._letters) + len(self._parked)

    @property
    def next_due(self) -> float:
        """The time at which `take` may next have more to offer."""
        return self._timers[0][0] if self._timers else math.inf

    def records_for(self, key: str, limit: int) -> list[str]:
        """Return the records of a key's messages that are still tried, among the first `limit` of all."""
        return [each.record for each in islice(self._letters.values(), limit) if each.message.key == key]

    def oldest_due(self, now: float) -> float:
        """Return for how many seconds the message that has waited longest has been due."""
        times = [self.next_due, *(next(iter(due.values())) for due in self._due.values())]
        times.append(next(iter(self._put_off.values()), math.inf))
        return max(now - min(times), 0.0)

    def put(self, letter: Letter, now: float) -> None:
        """Add a message, or replace it because its record was rewritten."""
        self._take_out(letter.record, now)
        message = letter.message
        if message.needs_attention:
            self.failed.add(letter.record)
        if message.has_failed:
            self._parked.add(letter.record)
            return
        self._letters[letter.record] = letter
        if not message.is_delayed:
            lane = self._lanes.setdefault((message.sender, message.key), [])
            insort(lane, letter.place)
            if lane[0][2] != letter.record:
                return
            if len(lane) > 1:  # its record was rewritten, or the messages are being loaded
                self._unschedule(self._letters[lane[1][2]])
        self._schedule_when_due(letter, now)

    def remove(self, record: str, now: float) -> None:
        """Remove a message, because its record was deleted, or now names another class."""
        self._tried.discard(record)
        self._take_out(record, now)

    def _take_out(self, record: str, now: float) -> None:
        self.failed.discard(record)
        self._parked.discard(record)
        self._put_off.pop(record, None)
        if (letter := self._letters.pop(record, None)) is None:
            return
        self._unschedule(letter)
        message = letter.message
        if message.is_delayed:
            return
        lane = self._lanes[message.sender, message.key]
        index = bisect_left(lane, letter.place)
        del lane[index]
        if not lane:
            del self._lanes[message.sender, message.key]
        elif index == 0:
            self._schedule_when_due(self._letters[lane[0][2]], now)

    def on_owners_changed(self, now: float) -> None:
        """Consider the keys again that were another node's, and retry at once what has failed."""
        waiting = sorted(self._tried & self._timer_of.keys())
        self._tried.clear()
        for record in waiting:
            self._unschedule(self._letters[record])
            self._schedule_when_due(self._letters[record], now)
        self._keys_in_turn = dict.fromkeys(self._due)

    def on_clock_set_back(self, now: float) -> None:
        """Schedule everything again. A wrong clock would otherwise delay messages, or release them early."""
        for record in [*self._timer_of, *(record for due in self._due.values() for record in due)]:
            letter = self._letters[record]
            self._unschedule(letter)
            self._schedule_when_due(letter, now)

    def take(self, now: float, is_mine: Callable[[str], bool]) -> Letter | None:
        """Return a message to deliver now. The caller must then call `finish`."""
        passed = bisect_left(self._timers, (math.nextafter(now, math.inf),))
        for due, record in self._timers[:passed]:
            del self._timer_of[record]
            key = self._letters[record].message.key
            self._due.setdefault(key, {})[record] = due
            self._keys_in_turn[key] = None
        del self._timers[:passed]
        while self._keys_in_turn:
            key = next(iter(self._keys_in_turn))
            del self._keys_in_turn[key]
            if key in self._due and key not in self._busy and is_mine(key):
                letter = self._letters[next(iter(self._due[key]))]
                self._unschedule(letter)
                self._busy.add(key)
                self._tried.add(letter.record)
                return letter
        return None

    def finish(self, letter: Letter, retry_at: float) -> None:
        """End a delivery. Unless its record changes first, the message is offered again at `retry_at`."""
        message = letter.message
        self._busy.discard(message.key)
        self._keys_in_turn[message.key] = None
        if self._letters.get(letter.record) != letter:
            return
        if message.is_delayed or self._lanes[message.sender, message.key][0][2] == letter.record:
            self._unschedule(letter)
            self._schedule(letter.record, retry_at)
            self._put_off.setdefault(letter.record, retry_at)

    def _schedule_when_due(self, letter: Letter, now: float) -> None:
        is_stale = letter.message.attempts and letter.record not in self._tried  # invariant 1
        self._schedule(letter.record, now if is_stale else letter.message.due or now)

    def _schedule(self, record: str, due: float) -> None:
        self._timer_of[record] = due
        insort(self._timers, (due, record))

    def _unschedule(self, letter: Letter) -> None:
        if (due := self._timer_of.pop(letter.record, None)) is not None:
            del self._timers[bisect_left(self._timers, (due, letter.record))]
        key = letter.message.key
        if key in self._due and self._due[key].pop(letter.record, None) is not None and not self._due[key]:
            del self._due[key]
