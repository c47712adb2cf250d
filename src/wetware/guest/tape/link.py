"""Reads a turn's tape from the node, and stores it there. Each request blocks the whole function."""

from __future__ import annotations

import json
from itertools import batched, starmap
from typing import TYPE_CHECKING, Final, cast

from wetware.base.guest_protocol.function_protocol import TAPE_GRANT, TapeRequest
from wetware.guest.blocking_calls import call_and_block
from wetware.guest.runner.seeding import seed_sqlite
from wetware.guest.tape.core import SOCKET_KINDS, START, Entry, Tape

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.base.guest_protocol.function_protocol import TapeStart, TapeStatus

__all__ = ["TapeLink"]

MAX_CHUNK_ENTRIES: Final = 256
ENTRY_BYTES: Final = 300
"""What a reply takes in the journal, besides its content."""


def _ask(request: TapeRequest, text: str = "") -> object:
    return call_and_block(TAPE_GRANT, request.value, text)


class TapeLink:
    """The tape of this attempt, and what the node has last said about it.

    Args:
        on_change: called when the replay ends, the tape stops, or the node has sent a status.
        last_new_call: returns the label of an open call that no earlier attempt has completed, or "".

    Attributes:
        tape: the tape.
        given: what the node has said at the start.
        status: what it has said last.
        is_recording: False once the tape has stopped.
        is_replaying: whether new effects are still held.
        was_cancelled: whether the function has got its cancellation. It is never saved afterwards.
    """

    def __init__(self, on_change: Callable[[], None], last_new_call: Callable[[], str]) -> None:
        self._on_change, self._last_new_call = on_change, last_new_call
        self.given = cast("TapeStart", _ask(TapeRequest.START))
        self.status, self.was_cancelled = self.given["status"], False
        parts: dict[str, list[Entry]] = {"recorded": [], "failed": []}
        stored: dict[str, str] = {}
        for _ in range(self.given["parts"]):
            name, text = cast("list[str]", _ask(TapeRequest.READ))
            if name in parts:
                parts[name] += starmap(Entry, json.loads(text))
            else:
                stored |= json.loads(text)
        self.tape = Tape(bytes.fromhex(self.given.pop("seed")), parts["recorded"], stored, parts["failed"])
        self.is_replaying = bool(parts["recorded"])
        self.is_recording = self.is_replaying or not self.status["is_stopped"]
        # A first turn can be repeated by another build of the interpreter, which orders sets differently.
        start = Entry(START, value=hash(START))
        self._is_other_build = self.tape.next_entry not in (None, start)
        self.tape.add(start)

    @property
    def is_cancellation_due(self) -> bool:
        """Whether the function has yet to get a cancellation."""
        return self.status["is_cancelled"] and not self.was_cancelled

    @property
    def awaits_cancellation(self) -> bool:
        """Whether a cancelled replay only continues to get its stored responses, and must send nothing."""
        return self.status["drops_requests"] and not self.was_cancelled

    def update(self, status: TapeStatus) -> None:
        """Take a status from the node."""
        self.status = status
        if status["is_stopped"] and not self.is_replaying:
            self.is_recording = False
        self._on_change()

    def _request(self, request: TapeRequest, text: str = "") -> None:
        self.update(cast("TapeStatus", _ask(request, text)))

    def add(self, entry: Entry, content: bytes = b"", *, is_implied: bool = False) -> None:
        """Like `Tape.add`. Also ask for a status in time, before the journal is more than half full."""
        self.tape.add(entry, content, is_implied=is_implied)
        if entry.kind not in SOCKET_KINDS:
            self._seed_sqlite()
        had_space = self.status["space"] > 0
        self.status["space"] -= len(content) + ENTRY_BYTES
        is_filled = had_space and self.status["space"] <= 0
        if self.tape.pending_count >= MAX_CHUNK_ENTRIES or (is_filled and self.tape.pending_count):
            self._store()

    def mix_stream(self, name: str, part: bytes) -> None:
        """Like `Tape.mix_stream`, also for SQLite."""
        self.tape.mix_stream(name, part)
        self._seed_sqlite()

    def _seed_sqlite(self) -> None:
        seed_sqlite(self.tape.draw(32))  # it has a generator of its own, which must follow the inputs too

    def before_effect(self, kind: str = "") -> None:
        """Store the tape, if a replay could not get here without it."""
        if self.is_recording and self.tape.is_needed_for(kind):
            self._store()

    def _store(self) -> None:
        for chunk in batched(self.tape.take_pending(), MAX_CHUNK_ENTRIES, strict=False):
            short = [each if each.wall or each.calls else each[: 4 if each.sent else 3] for each in chunk]
            self._request(TapeRequest.APPEND, json.dumps(short, separators=(",", ":")))

    def end_replay(self, doing: str = "") -> None:
        """Let new effects pass. If anything is left to replay, `doing` says what came in its place."""
        if not self.is_replaying:
            return
        self.tape.skip_readings()
        if self.tape.next_entry is not None or self.tape.unmade:
            self.differ(doing)
        else:
            self.is_replaying = False
            self._request(TapeRequest.END_REPLAY, "cancelled" if self.was_cancelled else "")

    def differ(self, doing: str = "") -> None:
        """Report that the replay has left the tape. The node fails the function, or else stops the tape."""
        entry = self.tape.next_entry
        earlier = self.tape.stored.get(entry.subject, "") if entry else ""
        earlier = earlier or next(iter(self.tape.unmade.values()), "")
        call = self._last_new_call()
        if doing:
            now = doing
        elif call:
            now = f"calls {call}{' with other arguments' if call == earlier else ''}"
        else:
            now = "makes no call"
        if entry is not None and entry.sent:
            before = f"sent {entry.sent.rpartition(' ')[0]}"
        else:
            before = f"called {earlier}" if earlier else f"got the event {entry.kind if entry else 'read'!r}"
        self.tape.abandon()
        self.is_replaying = False
        if self._is_other_build:
            self._request(TapeRequest.STOP, "another build of the interpreter has begun the turn")
        self._request(TapeRequest.DIFFER, f"{now} where the interrupted attempt {before}")

    def stop(self, cause: str) -> None:
        """Stop recording, because the function uses `cause`, such as "a thread"."""
        self.end_replay(f"uses {cause}")
        self.before_effect()
        if self.is_recording:
            self._request(TapeRequest.STOP, f"the function uses {cause}")
