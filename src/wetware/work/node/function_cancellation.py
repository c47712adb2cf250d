"""Decides when a cancelled function gets its `CancelledError`, and how long it may then clean up.

The effects of an interrupted turn are not in the saved state, so a function that was cancelled there would
not undo them. With a tape, the guest holds the cancellation until its replay has ended. Without one, as in
an interpreter of 0.5.0, it first *catches up*: it repeats the turn from its journal. Invariants:

1. While it catches up, its new calls and requests are held, and those are never sent.
2. It has caught up at the first of them, or once no stored reply is left for it to reach.
3. Waiting for calls, or between their attempts, extends the time for cleanup, by at most
   `MAX_CLEANUP_WAIT_SECONDS`.

Tests: `tests/work/test_function_cancellation.py`.
"""

from __future__ import annotations

import asyncio
import math
from enum import Enum, auto
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.function_protocol import MUST_CANCEL_NAME
from wetware.capnp.rpc.membrane import Membrane
from wetware.work.core.functions import MAX_CLEANUP_WAIT_SECONDS

if TYPE_CHECKING:
    from collections.abc import Awaitable

    from wetware.capnp.rpc.membrane import Crossing
    from wetware.work.node.call_journal import CallJournal

__all__ = ["CATCH_UP_SNIPPET", "Cancellation", "Phase"]

# A blocking request keeps the event loop from running, so no snippet could cancel the function there. This is
# source, and not part of the guest's SDK, because a suspended function keeps the SDK of its release.
_CANCEL_AT_BLOCKING_REQUEST: Final = f"""
import _socket, _thread, asyncio, socket
from wetware.guest import functions

main_thread = _thread.get_ident()

def must_cancel():
    try:
        return bool(_socket.getaddrinfo({MUST_CANCEL_NAME.encode()!r}, 1))
    except OSError:
        return False

def guard(name, method):
    def guarded(self, *arguments):
        if self.gettimeout() != 0 and _thread.get_ident() == main_thread and must_cancel():
            if (task := functions._mine().task) is not asyncio.current_task():
                task.cancel()
            raise asyncio.CancelledError
        return method(self, *arguments)
    setattr(socket.socket, name, guarded)

for name in "connect", "connect_ex", "send", "sendall":
    guard(name, getattr(socket.socket, name))
"""
# The function's globals may shadow any built-in. The file name keeps these frames out of its tracebacks.
CATCH_UP_SNIPPET: Final = (
    "(lambda builtins, source: builtins.exec(builtins.compile(source, 'wetware/catch_up', 'exec'), {}))"
    f"(__import__('builtins'), {_CANCEL_AT_BLOCKING_REQUEST!r})"
)


class Phase(Enum):
    """How far a turn has got with a cancellation."""

    RUNNING = auto()
    CATCHING_UP = auto()
    CAUGHT_UP = auto()
    """The next snippet delivers the cancellation."""
    CLEANING_UP = auto()


class Cancellation:
    """The cancellation of one attempt at a turn.

    Args:
        journal: the attempt's journal.
        interrupted_seconds: how long an earlier attempt at the turn can have run; 0 if there was none.
        grace_seconds: the time for cleanup.

    Attributes:
        phase: the current phase.
        network_gate: wraps the function's network capabilities, to hold requests while it catches up.
    """

    def __init__(self, journal: CallJournal, interrupted_seconds: float, grace_seconds: float) -> None:
        self._journal = journal
        self._interrupted_seconds = interrupted_seconds
        self._grace_seconds = grace_seconds
        self._loop = asyncio.get_running_loop()
        self._phase_ends = math.inf
        self._waited_before = 0.0
        self._replayed_calls = 0  # at the function's previous report
        self.phase = Phase.RUNNING
        self.network_gate = Membrane(self._check_request)

    @property
    def is_repeated_turn(self) -> bool:
        """Whether an earlier attempt may have had effects that the saved state does not know."""
        return bool(self._interrupted_seconds) or self._journal.is_behind

    def must_catch_up(self, *, has_run: bool) -> bool:
        """Return whether a cancelled function must catch up. `has_run` refers to this attempt."""
        if has_run:
            return self._journal.is_behind
        return self.is_repeated_turn and not self._journal.was_cancelled_at_start

    def start_catching_up(self, *, holds_calls: bool = True) -> None:
        """Start the time for catching up, and hold all new calls and requests unless the guest does."""
        self.phase = Phase.CATCHING_UP
        self._journal.holds_new_calls = holds_calls
        seconds = min(self._interrupted_seconds or math.inf, MAX_CLEANUP_WAIT_SECONDS)
        self._phase_ends = self._loop.time() + seconds

    def has_caught_up(self, *, idle_seconds: float, has_answer: bool) -> bool:
        """Judge a function's report. `idle_seconds` is how long it will do nothing, unless it is answered."""
        journal = self._journal
        has_advanced = journal.replayed_calls > self._replayed_calls
        self._replayed_calls = journal.replayed_calls
        left = self._phase_ends - self._loop.time()
        if left <= 0:
            return True
        if has_advanced or has_answer:  # it may be about to enter the block that undoes the last reply
            return False
        return bool(journal.held_calls) or not journal.is_behind or idle_seconds > left

    def stop_catching_up(self) -> None:
        """Make the next snippet deliver the cancellation. Until then, calls and requests are still held."""
        self.phase = Phase.CAUGHT_UP

    def start_cleanup(self) -> None:
        """Record that the function gets its cancellation now, and let its further calls pass."""
        self._phase_ends = self._loop.time() + self._grace_seconds
        self._waited_before = self._journal.waited_seconds
        self._journal.is_cleanup = True
        self._journal.holds_new_calls = False
        self.phase = Phase.CLEANING_UP

    def on_blocking_request(self) -> bool:
        """Return whether `CATCH_UP_SNIPPET` must raise the cancellation. The guest's thread calls this."""
        if self.phase is not Phase.CATCHING_UP:
            return False
        self.start_cleanup()
        return True

    @property
    def deadline(self) -> float:
        """The time of the event loop at which the function is stopped."""
        if self.phase is Phase.CLEANING_UP:
            waited = self._journal.waited_seconds - self._waited_before
            return self._phase_ends + min(waited, MAX_CLEANUP_WAIT_SECONDS)
        return self._phase_ends + self._grace_seconds

    def _check_request(self, _request: Crossing) -> Awaitable[None] | None:
        return self._journal.hold() if self._journal.holds_new_calls else None
