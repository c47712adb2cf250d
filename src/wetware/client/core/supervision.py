"""Supervision: which children to start, to stop and to start again. No I/O.

    core = Supervision(children, strategy="one-for-one", intensity=3, period=5.0)
    do = core.begin(now)
    do = core.started(name, now)
    do = core.ended(name, now, normal=..., why=...)   # also where it could not be started
    do = core.advance(now)                            # at `core.wakes_at`
    do = core.stop(now)

Strategies, as Erlang/OTP has them: of children that stand in the order a, b, c, the end of b starts again

=================  =======================================
`one-for-one`      b
`one-for-all`      a, b, c, after a and c were stopped
`rest-for-one`     b, c, after c was stopped
=================  =======================================

Rules that hold here:

1. Children are started one after the other in their order, each when the one before it runs; and stopped one
   after the other in the opposite order (start-and-stop). Where each is for itself (`one-for-one`), one that
   is slow to start again keeps no other waiting (one-for-one).
2. A `permanent` child is restarted after every end, a `transient` one after an abnormal end, a `temporary`
   one never. The end of a child that is not restarted does not affect the others (kinds).
3. Nothing is started while something is being stopped, so that two instances of a child never run
   (one-for-all).
4. After more than `intensity` ends within `period` seconds the supervisor stops everything and gives up
   (gives-up). Ends that it caused itself do not count.
5. A child that fails repeatedly is restarted with exponential back-off, which is reset once it has run for
   `steady` seconds (backs-off).
6. Every `Start` is followed by one `started` or one `ended`, every `started` by one `ended`. A `Stop` may
   come while a child starts; then it ends when it would have started.
7. The last instruction is one `Finished` or `GaveUp`, when no child runs any more.

8. What an event costs grows with the logarithm of the number of children, unless it concerns them all
   (test_many_children).

The names in brackets are transcripts in `tests/client/transcripts/`. Source:
https://www.erlang.org/doc/system/sup_princ.html.
"""

from __future__ import annotations

from collections import Counter, deque
from dataclasses import dataclass
from heapq import heappop, heappush
from typing import TYPE_CHECKING, Final, Literal, get_args

from wetware.base.backoff import exponential
from wetware.errors import InternalError, LocalError

if TYPE_CHECKING:
    from collections.abc import Mapping

__all__ = [
    "Backoff",
    "Finished",
    "GaveUp",
    "Instruction",
    "Restart",
    "Start",
    "Stop",
    "Strategy",
    "Supervision",
]

Strategy = Literal["one-for-one", "one-for-all", "rest-for-one"]
Restart = Literal["permanent", "transient", "temporary"]


@dataclass(frozen=True, slots=True)
class Backoff:
    """How long to wait before a child is started again.

    The first time not at all, then `first` seconds, then twice as long each time, up to `most`.

    Attributes:
        first: seconds.
        most: seconds.
        steady: seconds after which a child that runs counts as one that never failed.
    """

    first: float = 0.1
    most: float = 10.0
    steady: float = 10.0

    def __post_init__(self) -> None:
        if not (0 <= self.first <= self.most and self.steady >= 0):
            raise LocalError("invalid backoff: expected 0 <= first <= most and steady >= 0, in seconds")

    def delay(self, failures: int) -> float:
        """The seconds to wait after this number of failures in a row."""
        if failures <= 1:
            return 0.0
        return exponential(failures - 2, self.first, self.most)


@dataclass(frozen=True, slots=True)
class Start:
    """Start a child."""

    name: str


@dataclass(frozen=True, slots=True)
class Stop:
    """End a child, whether it runs or is being started."""

    name: str


@dataclass(frozen=True, slots=True)
class Finished:
    """The supervisor is done: no child runs, and none is to be started any more."""


@dataclass(frozen=True, slots=True)
class GaveUp:
    """The supervisor is done as with `Finished`, but because children ended too often.

    Attributes:
        why: the child that ended last, and how often children had ended.
    """

    why: str


Instruction = Start | Stop | Finished | GaveUp

_DOWN: Final = "down"
_STARTING: Final = "starting"
_UP: Final = "up"
_STOPPING: Final = "stopping"


class _Child:
    __slots__ = (
        *("at", "begun", "failures", "name", "not_before", "restart", "since", "state", "to_stop", "wanted"),
    )

    def __init__(self, at: int, name: str, restart: Restart) -> None:
        self.at = at  # in the order of the children
        self.name = name
        self.restart = restart
        self.state = _DOWN
        self.wanted = True  # whether it is to run
        self.begun = False  # whether its first start has come to something
        self.to_stop = False  # whether it is to be stopped when those after it have been
        self.since = 0.0
        self.failures = 0
        self.not_before = 0.0

    @property
    def waits(self) -> bool:
        """Whether the child is to be started."""
        return self.wanted and self.state == _DOWN


class Supervision:
    """The decisions of one supervisor.

    Args:
        children: by name, when each child is started again; in the order of starting.
        strategy: which other children are started again when one ends.
        intensity: the most ends within `period` at which the supervisor does not give up.
        period: the time in seconds in which ends are counted.
        backoff: the pauses before a child is started again.
    """

    def __init__(
        self,
        children: Mapping[str, Restart],
        *,
        strategy: Strategy = "one-for-one",
        intensity: int = 3,
        period: float = 5.0,
        backoff: Backoff | None = None,
    ) -> None:
        if strategy not in get_args(Strategy):
            raise LocalError(f"unknown strategy {strategy!r}: use one of {', '.join(get_args(Strategy))}")
        for name, restart in children.items():
            if restart not in get_args(Restart):
                raise LocalError(
                    f"child {name!r} has the unknown restart policy {restart!r}: use one of "
                    f"{', '.join(get_args(Restart))}"
                )
        if intensity < 0 or period <= 0:
            raise LocalError("intensity must be 0 or more, and period must be a positive number of seconds")
        self._children = [_Child(at, name, restart) for at, (name, restart) in enumerate(children.items())]
        self._by_name = {child.name: child for child in self._children}
        self._alone = strategy == "one-for-one"
        self._strategy = strategy
        self._intensity = intensity
        self._period = period
        self._backoff = backoff or Backoff()
        self._ends: deque[float] = deque()
        self._gave_up = ""
        self._closing = self._over = False
        # how many children are in each state, and how many are down and not to be started
        self._count = Counter({_DOWN: len(self._children)})
        self._done = 0
        # heaps, whose entries may be out of date: those to be stopped, the last one first; and those to be
        # started: `one-for-one` by time, once all before them have begun; else by place, at `_not_before`
        self._to_stop: list[int] = []
        self._to_start: list[tuple[float, int]] = []
        self._first = 0  # the first child that has not begun
        self._not_before = 0.0
        if self._alone:
            self._admit()
        else:
            self._to_start = [(0.0, child.at) for child in self._children]

    @property
    def wakes_at(self) -> float | None:
        """When `advance` is to be called; None for never."""
        if self._over or self._count[_STOPPING] or self._next_to_stop() is not None:
            return None
        child = self._next_to_start()
        if child is None:
            return None
        return child.not_before if self._alone else self._not_before

    @property
    def complete(self) -> bool:
        """Whether every child runs that is to run."""
        return self._count[_UP] + self._done == len(self._children)

    # --- what happens ---
    def begin(self, now: float) -> list[Instruction]:
        """Start the first child."""
        return self._step(now)

    def advance(self, now: float) -> list[Instruction]:
        """Let time pass."""
        return self._step(now)

    def started(self, name: str, now: float) -> list[Instruction]:
        """A child runs."""
        child = self._by_name[name]
        if child.state == _STARTING:
            self._enter(child, _UP)
            child.since = now
            self._begun(child)
        elif child.state != _STOPPING:
            raise InternalError(f"child {name!r} was reported as started while it is {child.state}")
        return self._step(now)

    def ended(self, name: str, now: float, *, normal: bool, why: str) -> list[Instruction]:
        """A child has ended, or could not be started.

        Args:
            name: the child.
            now: the time.
            normal: whether the child has done its work.
            why: the reason, in words.
        """
        child = self._by_name[name]
        if child.state == _DOWN:
            raise InternalError(f"child {name!r} has ended twice")
        asked, was_up = child.state == _STOPPING, child.state == _UP
        self._enter(child, _DOWN)
        if asked or self._closing:
            pass
        elif child.restart == "temporary" or (child.restart == "transient" and normal):
            self._forgo(child)
        elif not child.to_stop:  # else it only came before its turn
            self._again(child, now, steady=was_up and now - child.since >= self._backoff.steady, why=why)
        child.to_stop = False
        if child.waits:
            heappush(self._to_start, (child.not_before if self._alone else 0.0, child.at))
        self._begun(child)
        return self._step(now)

    def stop(self, now: float) -> list[Instruction]:
        """Stop all children."""
        self._close()
        return self._step(now)

    # --- decisions ---
    def _again(self, child: _Child, now: float, *, steady: bool, why: str) -> None:
        ends = self._ends
        ends.append(now)
        while ends[0] < now - self._period:
            ends.popleft()
        if len(ends) > self._intensity:
            self._gave_up = (
                f"{child.name} {why}; restart limit exceeded: {len(ends)} exits within {self._period:g} s "
                f"(maximum {self._intensity})"
            )
            self._close()
            return
        child.failures = 1 if steady else child.failures + 1
        child.not_before = now + self._backoff.delay(child.failures)
        if self._alone:
            return
        self._not_before = max(self._not_before, child.not_before)  # the others wait for it
        for other in self._children[0 if self._strategy == "one-for-all" else child.at :]:
            if other.restart == "temporary" and other.state != _DOWN:
                self._forgo(other)
            self._stop_later(other)

    def _close(self) -> None:
        self._closing = True
        for child in self._children:
            self._forgo(child)
            self._stop_later(child)

    def _step(self, now: float) -> list[Instruction]:
        """The next instructions."""
        if self._over or self._count[_STOPPING]:
            return []
        last = self._next_to_stop()
        if last is not None:
            last.to_stop = False
            self._enter(last, _STOPPING)
            return [Stop(last.name)]
        due = []
        while (child := self._next_to_start()) is not None:
            if (child.not_before if self._alone else self._not_before) > now:
                break
            heappop(self._to_start)
            self._enter(child, _STARTING)
            due.append(child.at)
        if due:
            return [Start(self._children[at].name) for at in sorted(due)]
        if self._done == len(self._children):
            self._over = True
            return [GaveUp(self._gave_up)] if self._gave_up else [Finished()]
        return []

    # --- the state of children ---
    def _enter(self, child: _Child, state: str) -> None:
        self._done -= child.state == _DOWN and not child.wanted
        self._count[child.state] -= 1
        child.state = state
        self._count[state] += 1
        self._done += state == _DOWN and not child.wanted

    def _forgo(self, child: _Child) -> None:
        """Note that a child is not to be started any more."""
        self._done += child.waits
        child.wanted = False

    def _begun(self, child: _Child) -> None:
        child.begun = True
        if self._alone and child.at == self._first:
            self._first += 1
            self._admit()

    def _admit(self) -> None:
        """Let the first child that has not begun be started: all before it have begun."""
        if self._first < len(self._children):
            heappush(self._to_start, (0.0, self._first))

    def _stop_later(self, child: _Child) -> None:
        if child.state in (_UP, _STARTING) and not child.to_stop:
            child.to_stop = True
            heappush(self._to_stop, -child.at)

    def _next_to_stop(self) -> _Child | None:
        """The last of the children that are to be stopped."""
        heap = self._to_stop
        while heap and not self._children[-heap[0]].to_stop:
            heappop(heap)
        return self._children[-heap[0]] if heap else None

    def _next_to_start(self) -> _Child | None:
        """The child to be started next; of a strategy of several, when no other is being started."""
        heap = self._to_start
        if not self._alone and self._count[_STARTING]:
            return None
        while heap:
            time, at = heap[0]
            child = self._children[at]
            if child.waits and (not self._alone or time == child.not_before):
                return child
            heappop(heap)
        return None
