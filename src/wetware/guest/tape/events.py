"""Gives a durable function its events one at a time: in the order of the tape, and then as they come."""

from __future__ import annotations

import asyncio
from contextvars import Context, ContextVar, copy_context
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple
from weakref import WeakValueDictionary

from wetware.guest.tape.core import IDLE, TIMER, Entry

if TYPE_CHECKING:
    from collections import deque
    from collections.abc import Callable

    from wetware.guest.loop import GuestLoop
    from wetware.guest.tape.link import TapeLink

__all__ = ["IN_FUNCTION", "WAITING", "Event", "Events", "belongs_to_function"]

IN_FUNCTION: Final[ContextVar[bool | None]] = ContextVar("in a durable function", default=None)
"""True in the function's tasks and callbacks, and False in the tasks that send its calls."""
MAX_BUSY_ITERATIONS: Final = 64
"""How many iterations of the loop an event waits for the function to become idle."""


class Event(NamedTuple):
    """An event that is ready. For `content` and `is_implied`, see `Tape.add`."""

    deliver: Callable[[], object]
    content: bytes = b""
    is_implied: bool = False


WAITING: Final = Event(bool)
"""Stands for an event of the tape that is on its way."""


def belongs_to_function(handle: asyncio.Handle) -> bool:
    """Return whether a callback is the function's, and not the runtime's."""
    return handle.get_context().get(IN_FUNCTION) is True and not handle.cancelled()


class _Timer:
    """The callback of a timer's handle. It only offers the timer, whose own callback runs as an event."""

    def __init__(
        self, offer: Callable[[], None], callback: Callable[..., object], args: tuple[object, ...]
    ) -> None:
        self._offer, self._callback, self._args = offer, callback, args
        self.__self__ = getattr(callback, "__self__", None)  # for `wait_deadlines.py`
        self.handle: asyncio.TimerHandle
        self.context: Context

    def __call__(self) -> None:
        self._offer()

    def expire(self) -> None:
        if not self.handle.cancelled():  # by an earlier timer of the same batch
            self.handle.cancel()  # in a replay, it is still scheduled
            self._callback(*self._args)


class Events:
    """The events of a function's loop.

    Attributes:
        link: the tape of the current turn.
        sources: for each kind, returns the event for a subject, `WAITING`, or None if it cannot happen.
        inbox: the kinds and subjects of the events that have happened, oldest first.
    """

    def __init__(self, loop: GuestLoop, link: TapeLink) -> None:
        self._loop = loop
        self._ready: deque[asyncio.Handle] = vars(loop)["_ready"]
        self._timers: WeakValueDictionary[str, _Timer] = WeakValueDictionary()
        self._expired: dict[str, _Timer] = {}  # nothing else may refer to them
        self._timer_count = 0
        self._iterations = 0  # in which the function has run, since the last event
        self._stalled: list[asyncio.Handle] = []
        self._context = Context()
        self.link = link
        self.sources: dict[str, Callable[[str], Event | None]] = {TIMER: self._timer_event}
        self.inbox: dict[tuple[str, str], None] = {}
        vars(loop)["call_at"] = self._call_at

    def _call_at(
        self, when: float, callback: Callable[..., object], *args: object, context: Context | None = None
    ) -> asyncio.TimerHandle:
        call_at = asyncio.BaseEventLoop.call_at
        if not IN_FUNCTION.get():  # also after the tape has stopped, since a timer can outlast its turn
            return call_at(self._loop, when, callback, *args, context=context)
        self._timer_count += 1
        number = str(self._timer_count)
        timer = self._timers[number] = _Timer(partial(self._on_expired, number), callback, args)
        timer.context = copy_context() if context is None else context
        timer.handle = call_at(self._loop, when, timer, context=self._context)
        return timer.handle

    def _on_expired(self, number: str) -> None:
        self._expired[number] = self._timers[number]
        self.offer(TIMER, number)

    def _timer_event(self, number: str) -> Event | None:
        timer = self._expired.pop(number, None) or self._timers.get(number)
        if timer is None or timer.handle.cancelled():
            return None
        return Event(lambda: self._loop.call_soon(timer.expire, context=timer.context))

    def offer(self, kind: str, subject: str = "") -> None:
        """Note that an event has happened."""
        self.inbox[kind, subject] = None

    def wake(self) -> None:
        """Keep the loop from blocking in this iteration."""
        self._loop.call_soon(bool, context=self._context)

    @property
    def is_busy(self) -> bool:
        """Whether the function has a callback to run."""
        return bool(self._ready) and any(map(belongs_to_function, self._ready))

    def deliver_next(self, finish_replay: Callable[[], bool]) -> None:
        """Deliver the events that are due before the loop's next iteration.

        At the end of the tape, `finish_replay` delivers one more event or ends the replay. It returns False
        if it must wait.
        """
        if self._stalled:
            self._ready.extendleft(reversed(self._stalled))
            self._stalled.clear()
        else:
            self._iterations += self.is_busy
        while self.link.is_replaying and self._replay_one(finish_replay):
            pass
        previous = ""
        while self.inbox and not self.link.is_replaying and (due := self._next_due()):
            kind, subject = due
            # Timers come together. Otherwise a task could start a request although its deadline has passed.
            if self.link.is_recording and not (previous == kind == TIMER or self._may_interrupt()):
                self.wake()
                return
            del self.inbox[kind, subject]
            if (event := self.sources[kind](subject)) not in (None, WAITING):
                self.deliver(kind, subject, event)
                previous = kind

    def _next_due(self) -> tuple[str, str] | None:
        """While a function's calls are held for its cancellation, that must not make them time out."""
        held = TIMER if self.link.awaits_cancellation else ""
        return next((each for each in self.inbox if each[0] != held), None)

    def _may_interrupt(self) -> bool:
        return self._iterations >= MAX_BUSY_ITERATIONS or not self.is_busy

    def deliver(self, kind: str, subject: str, event: Event) -> None:
        """Put an event on the tape, and give it to the function."""
        self.inbox.pop((kind, subject), None)
        if self.link.is_recording:
            is_busy = self.is_busy
            entry = Entry(kind, subject, self._iterations if is_busy else IDLE)
            self.link.add(entry, event.content, is_implied=event.is_implied and not is_busy)
        self._iterations = 0
        event.deliver()

    def _replay_one(self, finish_replay: Callable[[], bool]) -> bool:
        tape, is_busy = self.link.tape, self.is_busy
        if not is_busy:
            tape.skip_readings()
        if (entry := tape.next_entry) is None:
            return (not is_busy or (self._may_interrupt() and not tape.unmade)) and finish_replay()
        if is_busy and not (entry.kind in self.sources and 0 <= entry.value <= self._iterations):
            return False
        event = self.sources[entry.kind](entry.subject) if entry.kind in self.sources else None
        if event is None:
            self.link.differ()
        elif event is not WAITING:
            self.deliver(entry.kind, entry.subject, event)
        elif is_busy:  # the function must not run ahead of its event
            self._stalled = list(filter(belongs_to_function, self._ready))
            for handle in self._stalled:
                self._ready.remove(handle)
        return event is not WAITING
