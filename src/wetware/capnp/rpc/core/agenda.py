"""The callback queue (the "agenda") of an RPC endpoint (a "vat").

Invariants:

1. Every delivery to a local object and every flush of a promise's queue goes through the vat's one agenda, in
   FIFO order. That preserves the order of calls (E-order), and keeps long promise chains from recursing
   (`tests/capnp/test_core_promises.py`).
2. A callback never runs inside the code that posted it.
3. A destructor may post from any thread at any time: `deque.append` is atomic, and `wake` only schedules.
4. Nothing else is safe in another thread, so calls, waits and cancellations check for one
   (`tests/capnp/test_foreign_threads.py`).
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any, Final

from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["CallbackQueue", "foreign_thread_error"]

_MAX_RUN_SECONDS: Final = 0.02
_UNTIMED_CALLBACKS: Final = 2
"""The clock is read only while more callbacks are queued, so an ordinary call does not pay for it."""


def _do_nothing() -> None:
    """Do nothing. This is the default `wake` callback, for an owner that calls `run` itself."""


def _never() -> bool:
    return False


def foreign_thread_error() -> LocalError:
    """Return the error for the use of a capability or a call outside its event loop."""
    return LocalError(
        "this capability or call belongs to an event loop in another thread: use it there, or pass "
        "`exported` functions that do"
    )


class CallbackQueue:
    """A FIFO queue of callbacks.

    Attributes:
        due: the pending callbacks, as pairs of a function and its argument.
        busy: whether the queue is being run, or is about to be.
        wake: called when a callback is posted while the queue is not busy; must be safe in a destructor and
            in any thread.
        cpu_clock: if set, limits the time of a run. All calls that waited for a promise are queued at once.
        loop: its event loop, if any. The core does not use it.
        is_foreign_thread: returns whether that loop is running in another thread than the caller's.
    """

    __slots__ = ("busy", "cpu_clock", "due", "is_foreign_thread", "loop", "wake")

    def __init__(self, wake: Callable[[], None] = _do_nothing) -> None:
        self.due: deque[tuple[Callable[[Any], object], Any]] = deque()
        self.busy = False
        self.wake = wake
        self.cpu_clock: Callable[[], float] | None = None
        self.loop: object = None
        self.is_foreign_thread: Callable[[], bool] = _never

    def post(self, do: Callable[[Any], object], what: Any) -> None:
        """Queue a call of the function `do` with the argument `what`."""
        self.due.append((do, what))
        if not self.busy:
            self.wake()

    def run(self, limit: int = 1000) -> bool:
        """Run at most `limit` queued callbacks; return whether any are left.

        An exception from a callback is a bug and propagates; the remaining callbacks stay queued.
        """
        items = self.due
        if not items:
            return False
        was_busy, self.busy = self.busy, True
        clock, ends = self.cpu_clock, 0.0
        try:
            while items and limit:
                if clock is not None and (ends or len(items) > _UNTIMED_CALLBACKS):
                    now = clock()
                    ends = ends or now + _MAX_RUN_SECONDS
                    if now > ends:
                        self.wake()
                        break
                limit -= 1
                do, what = items.popleft()
                do(what)
        finally:
            self.busy = was_busy
        return bool(items)

    def __len__(self) -> int:
        return len(self.due)
