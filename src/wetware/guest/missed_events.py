"""Gives a durable function the timers and answers that it has missed, in the order of their times.

A turn may run long after it became due. Without an order, every timer would then expire at once, even if the
answer or the reply that it guards had come in time. Invariants:

1. The loop's clock always shows the present. Only timers from before a suspension, and expired timeouts of
   waits, are held back, so the ones that the function starts afterwards get their full time.
2. The function reacts to an event before it gets one of the other kind.
3. A timer or an answer waits for the stored replies that are older, unless the function is at rest.
4. A saved function has only parked timers here, and any node's next snippet restores them.

Tests: `tests/work/test_function_timers.py`.
"""

from __future__ import annotations

import asyncio
import heapq
import math
import time
from collections import deque
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from wetware.guest.loop import GuestLoop

__all__ = ["MissedEvents"]

MAX_REACTION_ITERATIONS: Final = 1000
"""How many iterations of the loop the next event waits for. A task that always yields must not block it."""


class _Event(NamedTuple):
    """A timer, or the number of an answered wait, with its time in seconds since the epoch."""

    at: float
    what: asyncio.TimerHandle | str


class MissedEvents:
    """The timers and answers that a function has not received yet.

    Args:
        loop: the function's event loop.
        deliver: gives an answer to the wait with that number.
        has_new_waits: returns whether the function has a wait for which the node has not sought an answer.

    Attributes:
        answers: the answers that are held back, by the numbers of their waits.
    """

    def __init__(
        self, loop: GuestLoop, deliver: Callable[[str, object], None], has_new_waits: Callable[[], bool]
    ) -> None:
        self._loop = loop
        self._deliver = deliver
        self._has_new_waits = has_new_waits
        self._parked: list[_Event] = []
        self._events: deque[_Event] = deque()
        self._next_reply_at = math.inf
        self._is_reacting = False
        self.answers: dict[str, object] = {}

    def __bool__(self) -> bool:
        return bool(self._events)

    @property
    def is_overdue(self) -> bool:
        """Whether an event is held back although its time has come."""
        return bool(self._events) and self._events[0].at <= time.time()

    @property
    def timers(self) -> list[asyncio.TimerHandle]:
        """The timers that are held back."""
        return [what for _, what in (*self._events, *self._parked) if not isinstance(what, str)]

    def park_expired(self, timer: asyncio.TimerHandle, at: float) -> None:
        """Run a timer again in the next snippet, after the answers from before `at`."""
        self._parked.append(_Event(at, timer))

    def park_timers(self) -> None:
        """Take the timers out of the loop, which would run them before the next snippet has its answers."""
        timers: list[asyncio.TimerHandle] = self._loop._scheduled  # type: ignore[attr-defined]  # noqa: SLF001 - asyncio has no public API for it
        to_epoch = time.time() - self._loop.time()
        for timer in timers:
            if not timer.cancelled():
                timer._scheduled = False  # type: ignore[attr-defined]  # noqa: SLF001 - or `cancel` would count it as in the loop
                self._parked.append(_Event(timer.when() + to_epoch, timer))
        timers[:] = sorted(timer for timer in timers if timer.cancelled())

    def resume(
        self, answers: Mapping[str, object], times: Mapping[str, float] | None, next_reply_at: float
    ) -> None:
        """Add the answers and the parked timers, and start to release them. Without `times`, all at once."""
        now = time.time()
        # An answer cannot be from the future, whatever the clock of its sender says.
        added = [_Event(min((times or {}).get(number, 0.0), now), number) for number in answers]
        self.answers.update(answers)
        self._events = deque(sorted([*self._events, *added, *self._parked], key=lambda event: event.at))
        self._parked.clear()
        self._next_reply_at = next_reply_at
        while times is None and self._events:
            self._release_first()
        if not self._is_reacting:
            self._release_batch()

    def stop_waiting_for_replies(self) -> None:
        """Release the next events of a function at rest, which will not ask for a stored reply otherwise."""
        self._next_reply_at = max(self._next_reply_at, self._events[0].at)
        self._release_batch()

    def _may_release_first(self) -> bool:
        at, what = self._events[0]
        if isinstance(what, str):
            return at <= self._next_reply_at
        if what.cancelled():
            return True
        # The answer to a new wait may have been accepted before this deadline too.
        return at <= self._next_reply_at and not (self.is_overdue and self._has_new_waits())

    def _release_batch(self) -> None:
        """Release the next events of one kind. One timer at a time would start calls after their deadline."""
        kind = None
        while self._events and self._may_release_first() and kind in (None, type(self._events[0].what)):
            kind = type(self._events[0].what)
            self._release_first()
        self._is_reacting = kind is not None and bool(self._events)
        if self._is_reacting:
            # Twice, because an expired timer joins the ready callbacks only in the next iteration.
            self._loop.call_soon(self._loop.call_soon, self._continue_after_reaction, MAX_REACTION_ITERATIONS)

    def _continue_after_reaction(self, iterations: int) -> None:
        # Not the loop's `on_idle`: a task that waits for a reply may block the loop without calling that.
        if iterations and self._loop._ready:  # type: ignore[attr-defined]  # noqa: SLF001 - private to asyncio
            self._loop.call_soon(self._continue_after_reaction, iterations - 1)
        else:
            self._release_batch()

    def _release_first(self) -> None:
        what = self._events.popleft().what
        if isinstance(what, str):
            self._deliver(what, self.answers.pop(what))
        elif not what.cancelled():
            what._scheduled = True  # type: ignore[attr-defined]  # noqa: SLF001 - as `call_at` does
            heapq.heappush(self._loop._scheduled, what)  # type: ignore[attr-defined]  # noqa: SLF001 - as above
