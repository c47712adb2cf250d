"""The tape of one attempt at a turn: its entries, its clock values and its random bytes. No I/O."""

from __future__ import annotations

from _blake2 import blake2b
from collections import deque
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

__all__ = ["IDLE", "REPLY", "SEND", "SOCKET_KINDS", "START", "TIMER", "Entry", "Reading", "Tape"]

START, CLOCK, NUMBER, REPLY, SEND, TIMER = "start", "clock", "number", "reply", "send", "timer"
"""The kinds of entries that this file interprets."""
SOCKET_KINDS: Final = frozenset({SEND, "connect", "receive", "readable", "writable"})
"""Random bytes do not depend on these, whose number and order differ in a `retry`. See `Tape.mix_stream`."""
_READINGS: Final = (CLOCK, NUMBER)
"""The kinds that a replay may skip or add: whether the function reads them can depend on a cache."""
IDLE: Final = -1
"""The `value` of an event that an idle function has received."""
MAX_EXACT_READINGS: Final = 256
POLLING_STEPS: Final = 128
"""After that many readings without an event, the clock advances by this fraction of the time since then."""
TICK_NANOSECONDS: Final = 1000
"""Between those steps, it advances by this much for each reading, so that no duration is zero."""
_NOT_KEPT: Final = -1


class Reading(NamedTuple):
    """The wall clock and the monotonic clock, in nanoseconds."""

    wall: int
    monotonic: int

    def ticked(self) -> Reading:
        """Return the reading that follows while the clock is polled."""
        return Reading(self.wall + TICK_NANOSECONDS, self.monotonic + TICK_NANOSECONDS)


class Entry(NamedTuple):
    """One input.

    Attributes:
        kind, subject: what has happened, and to which call, timer, wait or socket. For a number, the
            subject is its source and its value.
        value: for an event, the loop's iterations since the previous one; for a socket, the bytes or the
            negated error; for the clock, how often it was read.
        sent: for a write to a socket, the label of its request and a checksum.
        calls: for `_READINGS`, how many calls the function had made. A `retry` finds the reading by that.
        wall, monotonic: see `Reading`.
    """

    kind: str
    subject: str = ""
    value: int = 0
    sent: str = ""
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
        self._seed, self._state, self._draws = seed, seed, 0
        self._streams: dict[str, blake2b] = {}
        self._of_streams = 0  # their digests, added up, so that their order does not count
        self._recorded = deque(recorded)
        self._pending: list[Entry] = []
        self._has_input = self._has_output = False  # whether `_pending` matters, and only through sends
        self._calls = 0
        self._last = Reading(0, 0)
        self._readings, self._polls_since = 0, 0
        self._kept = _readings_by_calls(failed)
        clocks = (each for each in (*failed, *self._recorded) if each.kind == CLOCK)
        readings = (Reading(each.wall, each.monotonic + each.value * TICK_NANOSECONDS) for each in clocks)
        self.last_reading = max(readings, key=lambda each: each.monotonic, default=None)
        self.stored, self.unmade = stored, dict(stored)
        self.ranks = {each.subject: rank for rank, each in enumerate(failed) if each.kind == REPLY}

    # --- entries
    @property
    def next_entry(self) -> Entry | None:
        """The entry to replay next; None at the end of the tape."""
        return self._recorded[0] if self._recorded else None

    def skip_readings(self) -> None:
        """Drop the `_READINGS` before the next other entry."""
        while self._recorded and (entry := self._recorded[0]).kind in _READINGS:
            if entry.kind == CLOCK:
                self._see(_take_reading(self._recorded), is_kept=entry.calls != _NOT_KEPT)
            else:
                self.add(entry)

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
        if entry.kind not in SOCKET_KINDS:
            subject = "" if entry.kind == TIMER else entry.subject  # its number counts the timeouts of reads
            self._mix(f"{entry.kind} {subject}\0".encode(errors="replace"), content)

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
        ticked = self._last.ticked()
        if self._recorded and self._recorded[0].kind == CLOCK:
            return self._see(_take_reading(self._recorded), is_kept=is_kept)
        if self._recorded:
            return self._see(ticked if self._last.wall else now, is_kept=False)
        if not self._readings:
            self._polls_since = now.monotonic
        calls = self._calls if is_kept else _NOT_KEPT
        step = (now.monotonic - self._polls_since) // POLLING_STEPS
        if kept := self._kept.get(("", calls)):
            now = _take_reading(kept)
        elif now.monotonic <= ticked.monotonic + step * (self._readings >= MAX_EXACT_READINGS):
            now = ticked
        if now == ticked and self._pending and (latest := self._pending[-1]).kind == CLOCK:
            self._pending[-1] = latest._replace(value=latest.value + 1)
        else:
            self._pending.append(Entry(CLOCK, "", 1, "", calls, *now))
            self._has_input = True
            self._readings += 1
        return self._see(now, is_kept=is_kept)

    def _see(self, reading: Reading, *, is_kept: bool) -> Reading:
        self._last = reading
        if is_kept:  # or a `retry` would get other random values, and so other keys
            self._mix(b"%d %d" % reading)
        return reading

    def read_number(self, source: str, number: str) -> str:
        """Return what the function sees of a `source` such as "st_mtime". A `retry` sees it again."""
        if (entry := self.next_entry) is None:
            kept = self._kept.get((source, self._calls))
            entry = kept.popleft() if kept else Entry(NUMBER, f"{source} {number}", calls=self._calls)
        elif entry.kind != NUMBER:
            return number
        self.add(entry)
        return entry.subject.rpartition(" ")[2]

    # --- random bytes
    def _mix(self, head: bytes, content: bytes = b"") -> None:
        digest = blake2b(head, key=self._state)
        digest.update(content)
        self._state, self._draws = digest.digest(), 0

    def mix_stream(self, name: str, part: bytes) -> None:
        """Make random bytes depend on a stream's next part, but not on its name or on how it is split."""
        if not part:  # or the same bytes would be drawn again
            return
        if (digest := self._streams.get(name)) is None:
            digest = self._streams[name] = blake2b(key=self._seed, person=b"stream")
        else:
            self._of_streams -= int.from_bytes(digest.digest())
        digest.update(part)
        self._of_streams += int.from_bytes(digest.digest())
        self._draws = 0

    def draw(self, size: int) -> bytes:
        """Return random bytes, which depend on the seed and on every input so far."""
        drawn = bytearray()
        while len(drawn) < size:
            self._draws += 1
            drawn += blake2b(
                b"%d %x" % (self._draws, self._of_streams), key=self._state, person=b"draw"
            ).digest()
        return bytes(drawn[:size])


def _take_reading(entries: deque[Entry]) -> Reading:
    """Remove one reading from the first entry."""
    entry = entries.popleft()
    reading = Reading(entry.wall, entry.monotonic)
    if entry.value > 1:
        entries.appendleft(Entry(CLOCK, "", entry.value - 1, "", entry.calls, *reading.ticked()))
    return reading


def _readings_by_calls(failed: Iterable[Entry]) -> dict[tuple[str, int], deque[Entry]]:
    """Group the readings of failed attempts, also by source. Those of a later `retry` replace the others."""
    found: dict[tuple[str, int], deque[Entry]] = {}
    renewed: set[tuple[str, int]] = set()
    for entry in failed:
        if entry.kind == START:
            renewed.clear()
        elif entry.kind in _READINGS and entry.calls != _NOT_KEPT:
            if (key := (entry.subject.rpartition(" ")[0], entry.calls)) not in renewed:
                renewed.add(key)
                found[key] = deque()
            found[key].append(entry)
    return found
