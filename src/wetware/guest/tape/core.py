"""The tape of one attempt at a turn: its entries, its clock values and its random bytes. No I/O."""

from __future__ import annotations

from _blake2 import blake2b
from collections import deque
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

__all__ = ["CLOCK", "IDLE", "REPLY", "SEND", "START", "Entry", "Reading", "Tape"]

START, CLOCK, REPLY, SEND = "start", "clock", "reply", "send"
"""The kinds of entries that this file interprets."""
IDLE: Final = -1
"""The `value` of an event that an idle function has received."""
MAX_EXACT_READINGS: Final = 256
POLLING_STEPS: Final = 128
"""After that many readings without an event, the clock advances by this fraction of the time since then."""
_NOT_KEPT: Final = -1


class Reading(NamedTuple):
    """The wall clock and the monotonic clock, in nanoseconds."""

    wall: int
    monotonic: int


class Entry(NamedTuple):
    """One input.

    Attributes:
        kind, subject: what has happened, and to which call, timer, wait or socket.
        value: for an event, the loop's iterations since the previous one; for a socket, the bytes or the
            negated error; for the clock, how often it was read.
        calls: for the clock, how many calls the function had made. A `retry` finds the reading by that.
        wall, monotonic: see `Reading`.
    """

    kind: str
    subject: str = ""
    value: int = 0
    calls: int = 0
    wall: int = 0
    monotonic: int = 0


class Tape:
    """Gives out what earlier attempts have recorded, and records what follows.

    Args:
        seed: the turn's secret.
        recorded: the entries of earlier attempts.
        stored: the label of each call whose reply the node has, by its mark, oldest first.
        failed: the entries of the attempts before a `retry`.

    Attributes:
        stored: as above.
        unmade: the part of `stored` that this attempt has not asked for yet.
        last_reading: the latest reading of any earlier attempt.
        ranks: the order in which the attempts before a `retry` have received their replies, by mark.
    """

    def __init__(
        self, seed: bytes, recorded: Iterable[Entry], stored: Mapping[str, str], failed: Sequence[Entry] = ()
    ) -> None:
        self._state, self._draws = seed, 0
        self._recorded = deque(recorded)
        self._pending: list[Entry] = []
        self._has_input = self._has_output = False  # whether `_pending` matters, and only through sends
        self._calls = 0
        self._last = Reading(0, 0)
        self._readings, self._polls_since = 0, 0
        self._kept = _readings_by_calls(failed)
        readings = (Reading(*each[-2:]) for each in (*failed, *self._recorded) if each.kind == CLOCK)
        self.last_reading = max(readings, key=lambda each: each.monotonic, default=None)
        self.stored, self.unmade = stored, dict(stored)
        self.ranks = {each.subject: rank for rank, each in enumerate(failed) if each.kind == REPLY}

    # --- entries
    @property
    def next_entry(self) -> Entry | None:
        """The entry to replay next; None at the end of the tape."""
        return self._recorded[0] if self._recorded else None

    def skip_readings(self) -> None:
        """Drop the readings before the next other entry. A cache may have saved the function from them."""
        while self._recorded and self._recorded[0].kind == CLOCK:
            self._see(Reading(*self._recorded.popleft()[-2:]))

    def add(self, entry: Entry, content: bytes = b"", *, is_implied: bool = False) -> None:
        """Replay the next entry, which must be this one, or record it at the end of the tape.

        `content` is the data that came with it. An entry `is_implied` if a replay can find it without the
        tape, as for the reply to a lone call. It then causes no write.
        """
        if self._recorded:
            self._recorded.popleft()
        else:
            self._pending.append(entry)
            self._has_output |= entry.kind == SEND
            self._has_input |= entry.kind != SEND and not is_implied
        self._readings = 0
        self._mix(f"{entry.kind} {entry.subject}\0".encode(errors="replace"), content)

    def abandon(self) -> None:
        """End the replay early."""
        self._recorded.clear()
        self.unmade.clear()

    def note_call(self, mark: str) -> None:
        """Note that the function has made a call."""
        self._calls += 1
        self.unmade.pop(mark, None)

    @property
    def pending_count(self) -> int:
        """The number of entries that are not stored yet."""
        return len(self._pending)

    def has_pending(self, kind: str) -> bool:
        """Return whether an entry of this kind is not stored yet."""
        return any(each.kind == kind for each in self._pending)

    def is_needed_for(self, effect: str) -> bool:
        """Return whether the pending entries must be stored before an effect of this kind."""
        return self._has_input or (self._has_output and effect != SEND)

    def take_pending(self) -> list[Entry]:
        """Return the entries to store."""
        pending, self._pending = self._pending, []
        self._has_input = self._has_output = False
        return pending

    # --- the clock
    def read_clock(self, now: Reading, *, is_kept: bool = True) -> Reading:
        """Return the time that the function sees. A `retry` sees it again if it `is_kept`."""
        if self._recorded:
            if (entry := self._recorded[0]).kind == CLOCK:
                self._recorded.popleft()
                if entry.value > 1:
                    self._recorded.appendleft(entry._replace(value=entry.value - 1))
                self._see(Reading(*entry[-2:]))
            return self._last if self._last.wall else now
        calls = self._calls if is_kept else _NOT_KEPT
        if kept := self._kept.get(calls):
            now = Reading(*kept[0][-2:])
            kept[0] = kept[0]._replace(value=kept[0].value - 1)
            if kept[0].value <= 0:
                kept.popleft()
        elif not self._readings:
            self._polls_since = now.monotonic
        step = (now.monotonic - self._polls_since) // POLLING_STEPS
        is_polling = self._readings >= MAX_EXACT_READINGS and now.monotonic - self._last.monotonic <= step
        latest = self._pending[-1] if self._pending else None
        if latest is not None and latest.kind == CLOCK and (is_polling or now == self._last):
            self._pending[-1] = latest._replace(value=latest.value + 1)
        else:
            self._pending.append(Entry(CLOCK, "", 1, calls, *now))
            self._has_input = True
            self._readings += 1
            self._see(now)
        return self._last

    def _see(self, reading: Reading) -> None:
        if reading != self._last:
            self._last = reading
            self._mix(b"%d %d" % reading)

    # --- random bytes
    def _mix(self, head: bytes, content: bytes = b"") -> None:
        digest = blake2b(head, key=self._state)
        digest.update(content)
        self._state, self._draws = digest.digest(), 0

    def draw(self, size: int) -> bytes:
        """Return random bytes, which depend on the seed and on every input so far."""
        drawn = bytearray()
        while len(drawn) < size:
            self._draws += 1
            drawn += blake2b(b"%d" % self._draws, key=self._state, person=b"draw").digest()
        return bytes(drawn[:size])


def _readings_by_calls(failed: Iterable[Entry]) -> dict[int, deque[Entry]]:
    """Group the readings of failed attempts. Those of a later `retry` replace the earlier ones."""
    found: dict[int, deque[Entry]] = {}
    renewed: set[int] = set()
    for entry in failed:
        if entry.kind == START:
            renewed.clear()
        elif entry.kind == CLOCK and entry.calls != _NOT_KEPT:
            if entry.calls not in renewed:
                renewed.add(entry.calls)
                found[entry.calls] = deque()
            found[entry.calls].append(entry)
    return found
