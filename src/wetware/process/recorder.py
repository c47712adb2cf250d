"""Records the most recent stimuli of a process table, and formats them as a replayable transcript.

Invariants:

1. Recording only appends to a fixed-size ring buffer; text is generated on demand.
2. The buffer holds entries but not the executor's objects (`Spawn.what`), so it keeps no process's resources
   alive.
3. The transcript uses the language of `tests/process/process_transcript.py`, so a production failure can be
   turned into a test. If the buffer holds every stimulus, replaying it produces the same table
   (test_replaying_a_recorded_history_reproduces_the_process_table). If older stimuli were dropped, the
   transcript first creates the processes that it mentions, in the states implied by the later stimuli.
"""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Hashable
from typing import TYPE_CHECKING, Any, Final

from wetware.base.records import record
from wetware.process.entry import INIT_PID, Entry
from wetware.process.reasons import Exited, Killed, Limit, Linked, NodeLost, Trapped
from wetware.process.states import EXITED, STARTING
from wetware.process.stimuli import (
    HandlerRegistered,
    Link,
    Pause,
    Released,
    Spawn,
    Started,
    Stimulus,
    Stopped,
    Unlink,
)

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.process.reasons import ExitReason

__all__ = ["DEFAULT_HISTORY_LENGTH", "Recorder"]

DEFAULT_HISTORY_LENGTH: Final = 256
"""The number of stimuli to retain: enough for about fifty short-lived processes."""


SpawnRecord = tuple[Entry, Entry | None, Entry | None, tuple[Hashable, ...]]
"""A successful `Spawn`: the new process, the requesting process, the linked process, and the monitors."""


@record(slots=True)
class RefusalRecord:
    """A record of an event that the process table refused, with the type of the error.

    For a refused spawn, `ppid` is the pid of the requested parent.
    """

    stimulus: Stimulus | None
    ppid: int
    error: str


class Recorder:
    """A ring buffer of the process table's most recent input events (stimuli), for debugging.

    Args:
        length: the number of events to keep.
    """

    __slots__ = ("_ring", "add")

    def __init__(self, length: int = DEFAULT_HISTORY_LENGTH) -> None:
        self._ring: deque[Stimulus | SpawnRecord | RefusalRecord] = deque(maxlen=length)
        self.add = self._ring.append
        """Records a stimulus that is about to be handled."""

    def record_spawn(self, entry: Entry, stimulus: Spawn) -> None:
        """Replace the last recorded event, a `Spawn`, with a record of the process that was created."""
        if self._ring:
            self._ring[-1] = (entry, stimulus.by, stimulus.link_to, stimulus.monitors)

    def record_failure(self, error: Exception, *, refused: bool) -> None:
        """Record that the last event was refused, or triggered a bug that a replay should reproduce."""
        if not self._ring:
            return
        last = self._ring[-1]
        if isinstance(last, Spawn):
            self._ring[-1] = RefusalRecord(None, last.ppid, type(error).__name__)
        elif refused and not isinstance(last, tuple | RefusalRecord):
            self._ring[-1] = RefusalRecord(last, 0, type(error).__name__)

    def transcript(self) -> str:
        """Return the recorded events as a transcript, oldest first. Refused events appear as comments."""
        records = list(self._ring)
        writer = _TranscriptWriter()
        lines = list(writer.setup_lines(records))
        for item in records:
            lines += writer.lines(item)
        return "\n".join(lines)


class _TranscriptWriter:
    """Formats recorded events as transcript lines, in the order in which they happened."""

    def __init__(self) -> None:
        self._holders: dict[int, Entry] = {}  # the process with each pid, at this point of the transcript
        self._tokens: dict[Hashable, str] = {}
        self._next_pid = 0

    # --- processes that existed before the first record ---
    def setup_lines(self, records: list[Stimulus | SpawnRecord | RefusalRecord]) -> Iterator[str]:
        """Yield the commands that recreate the processes spawned before the first record."""
        spawned = {record[0] for record in records if isinstance(record, tuple)}
        older: dict[Entry, None] = {}
        first: dict[Entry, type] = {}  # the first report of the executor on each process
        for item in records:
            for entry in _referenced_entries(item):
                above: Entry | None = entry
                while above is not None and above.pid != INIT_PID and above not in older:
                    if above not in spawned:
                        older[above] = None
                    above = above.parent
            if type(item) in (Started, Stopped, Released):
                first.setdefault(item.entry, type(item))  # type: ignore[union-attr]  # those have one
        if older:
            yield "# processes that were spawned before, as far as their states are known:"
        ordered = sorted(older, key=lambda entry: (entry.created, entry.pid))
        gone = [entry for entry in ordered if entry.state == EXITED and entry not in first]
        for entry in gone:
            yield from self._format_spawn_lines(entry, "")
            yield f"stopped {entry.pid} {_format_reason(entry.reason)}"
            yield f"released {entry.pid}"
        ordered = [entry for entry in ordered if entry not in gone]
        for entry in ordered:
            yield from self._format_spawn_lines(entry, "")
        for entry in ordered:
            if first.get(entry, entry.state != STARTING) not in (Started, False):
                yield f"started {entry.pid}"
            if entry.handler and not any(type(r) is HandlerRegistered and r.entry is entry for r in records):
                yield f"handler {entry.pid}"
        linked = {frozenset((r.a, r.b)) for r in records if type(r) is Link or type(r) is Unlink}
        for entry in ordered:
            for other in entry.links or ():
                if other in older and entry.pid < other.pid and frozenset((entry, other)) not in linked:
                    yield f"link {entry.pid} {other.pid}"
        for entry in ordered:
            if first.get(entry) is Released:
                yield f"stopped {entry.pid} {_format_reason(entry.reason)}"

    # --- records ---
    def lines(self, record: Stimulus | SpawnRecord | RefusalRecord) -> Iterator[str]:
        """Yield the transcript lines for one recorded event."""
        if isinstance(record, tuple):
            entry, by, link_to, monitors = record
            options = self._format_process_option("by", by) + self._format_process_option("link", link_to)
            if monitors:
                options += f" monitor={','.join(map(self._token_label, monitors))}"
            yield from self._format_spawn_lines(entry, options)
        elif type(record) is RefusalRecord:
            what = (
                f"spawn {record.ppid}" if record.stimulus is None else self._format_stimulus(record.stimulus)
            )
            yield f"# refused ({record.error}): {what}"
        else:
            yield self._format_stimulus(record)

    def _format_spawn_lines(self, entry: Entry, options: str) -> Iterator[str]:
        if entry.pid != self._next_pid:
            yield f"next-pid {entry.pid}"
        self._next_pid = entry.pid + 1
        yield f"spawn {entry.ppid}{options}"
        self._holders[entry.pid] = entry

    def _format_stimulus(self, stimulus: Any) -> str:
        """Format an event as a transcript command: its name, its fields, and the requesting process."""
        kind = type(stimulus)
        words = [re.sub(r"(?<=[a-z])(?=[A-Z])", "-", kind.__name__).lower()]
        if kind is HandlerRegistered:
            words = ["handler"]
        words[0] = {"shutdown-all": "shutdown"}.get(words[0], words[0])
        for name in ("entry", "a", "b"):
            if hasattr(stimulus, name):
                words.append(self._process_label(getattr(stimulus, name)))
        if hasattr(stimulus, "peer"):
            words.append(_escape_word(stimulus.peer))
        if hasattr(stimulus, "token"):
            words.append(self._token_label(stimulus.token))
        if hasattr(stimulus, "reason"):
            words.append(_format_reason(stimulus.reason))
        if kind is Pause and stimulus.force:
            words.append("force")
        if kind is HandlerRegistered and not stimulus.present:
            words.append("gone")
        return " ".join(words) + self._format_process_option("by", getattr(stimulus, "by", None))

    def _format_process_option(self, name: str, entry: Entry | None) -> str:
        return "" if entry is None else f" {name}={self._process_label(entry)}"

    def _process_label(self, entry: Entry) -> str:
        """Return a process's pid, followed by `~` if the pid has since been reused."""
        known = self._holders.get(entry.pid, entry)
        return f"{entry.pid}{'' if known is entry else '~'}"

    def _token_label(self, token: Hashable) -> str:
        return self._tokens.setdefault(token, f"t{len(self._tokens) + 1}")


def _referenced_entries(record: Any) -> Iterator[Entry]:
    """Yield all processes that a record refers to."""
    if type(record) is RefusalRecord:
        record = record.stimulus
    if isinstance(record, tuple):
        named = record[:3]
    else:
        named = tuple(getattr(record, name, None) for name in ("entry", "a", "b", "by"))
    yield from (entry for entry in named if entry is not None)


def _escape_word(text: object) -> str:
    """Return `text` as one word that the transcript parser cannot mistake for an option, comment or pid."""
    word = re.sub(r"[\s=#]+", "_", str(text)) or "_"
    return f"_{word}" if word.isdigit() and not isinstance(text, int) else word


def _format_reason(reason: ExitReason | None) -> str:
    """Format an exit reason for a transcript."""
    match reason:
        case Exited(code):
            return f"exited {code}"
        case Killed(int(by)):
            return f"killed {by}"
        case Limit(which, used, allowed):
            return f"limit {_escape_word(which)}" + ("" if None in (used, allowed) else f" {used} {allowed}")
        case Trapped(message):
            return "trapped " + " ".join(_escape_word(word) for word in message.split()[:20])
        case NodeLost(node):
            return f"node-lost {_escape_word(node)}"
        case Linked(origin, via, lost):
            return f"linked {_escape_word(origin)} {_escape_word(via)}" + (" lost" if lost else "")
        case None:
            return ""
    return reason.kind
