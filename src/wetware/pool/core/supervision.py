"""The supervisor's state machine: which children to start, stop and restart. No I/O.

    core = Supervision(children, strategy="one-for-one", intensity=3, period=5.0)
    do = core.begin(now)
    do = core.started(name, now)
    do = core.ended(name, now, normal=..., why=...)   # also if it failed to start
    do = core.advance(now)                            # at `core.next_deadline`
    do = core.stop(now)

The strategies are those of Erlang/OTP. Given the children a, b and c, an exit of b restarts:

=================  =======================================
`one-for-one`      b
`one-for-all`      a, b, c, after a and c were stopped
`rest-for-one`     b, c, after c was stopped
=================  =======================================

Invariants:

1. Children are started in order, each once the previous one is running, and are stopped one by one in reverse
   order (start-and-stop). With `one-for-one`, a slow restart does not delay other children (one-for-one).
2. A `permanent` child is always restarted, a `transient` one only after an abnormal exit, and a `temporary`
   one never. The exit of a child that is not restarted does not affect the others (kinds).
3. No child is started while another is being stopped, so two instances of a child never overlap
   (one-for-all).
4. After more than `intensity` exits within `period` seconds, the supervisor stops all children and gives up
   (gives-up). Exits that the supervisor caused do not count. Backoff can space exits so widely that this
   never happens; `max_failures` limits a child's consecutive failures however far apart they are.
5. A child that fails repeatedly is restarted with exponential backoff, which is reset once it has run for
   `steady` seconds (backs-off).
6. Every `StartChild` is followed by one `started` or one `ended`, and every `started` by one `ended`. A
   `StopChild` may be issued while a child is starting; the child is then ended as soon as it has started.
7. The last instruction is a single `SupervisionFinished` or `GaveUp`, issued once no child is running.
8. An event takes O(log n) time for n children, unless it affects all of them
   (test_cost_of_supervision_grows_linearly_with_the_number_of_children).

The names in parentheses are transcripts in `tests/client/transcripts/`. Source:
https://www.erlang.org/doc/system/sup_princ.html.
"""

from __future__ import annotations

import math
from collections import Counter, deque
from dataclasses import dataclass
from heapq import heappop, heappush
from typing import TYPE_CHECKING, Final, Literal, get_args

from wetware.base.backoff import exponential_delay
from wetware.base.keyword_arguments import to_seconds
from wetware.errors import InternalError, LocalError
from wetware.pool.core.child_history import ChildHistory
from wetware.spawn.tree_status import TreeStatus, combine

if TYPE_CHECKING:
    from collections.abc import Mapping

__all__ = [
    "Backoff",
    "GaveUp",
    "Instruction",
    "Restart",
    "StartChild",
    "StopChild",
    "Strategy",
    "Supervision",
    "SupervisionFinished",
]

Strategy = Literal["one-for-one", "one-for-all", "rest-for-one"]
Restart = Literal["permanent", "transient", "temporary"]


@dataclass(frozen=True, slots=True)
class Backoff:
    """Exponential backoff between restarts of a child.

    The first restart is immediate. The next waits `first` seconds, and the delay then doubles up to `most`.

    Attributes:
        first: the initial delay in seconds.
        most: the maximum delay in seconds.
        steady: the uptime in seconds after which a child's failure count is reset.
    """

    first: float = 0.1
    most: float = 10.0
    steady: float = 10.0

    def __post_init__(self) -> None:
        if not (0 <= self.first <= self.most and self.steady >= 0):
            raise LocalError(
                "invalid backoff: the initial delay (`first`), the maximum delay (`most`) and the uptime "
                "that resets the delay (`steady`) must be 0 or more seconds, "
                "and `first` must not exceed `most`"
            )

    def delay(self, failures: int) -> float:
        """Return the delay in seconds after this many consecutive failures."""
        if failures <= 1:
            return 0.0
        return exponential_delay(failures - 2, self.first, self.most)


@dataclass(frozen=True, slots=True)
class StartChild:
    """An instruction to start a child process."""

    name: str


@dataclass(frozen=True, slots=True)
class StopChild:
    """An instruction to stop a child process that is running or starting."""

    name: str


@dataclass(frozen=True, slots=True)
class SupervisionFinished:
    """The supervisor has finished: no child is running or due to be restarted."""


@dataclass(frozen=True, slots=True)
class GaveUp:
    """The supervisor has stopped all children because the restart limit was exceeded.

    Attributes:
        why: a message that names the child that exited last, and gives the number of exits.
    """

    why: str


Instruction = StartChild | StopChild | SupervisionFinished | GaveUp

_STATE_DOWN: Final = "down"
_STATE_STARTING: Final = "starting"
_STATE_UP: Final = "up"
_STATE_STOPPING: Final = "stopping"


class _Child:
    __slots__ = (
        *("at", "begun", "failures", "name", "not_before", "restart", "since", "state", "to_stop", "wanted"),
        *("history", "is_alive"),
    )

    def __init__(self, at: int, name: str, restart: Restart, steady: float) -> None:
        self.at = at  # position in the start order
        self.name = name
        self.restart = restart
        self.state = _STATE_DOWN
        self.wanted = True  # whether it should be running
        self.begun = False  # whether its first start has succeeded or failed
        self.to_stop = False  # whether to stop it once the later children have stopped
        self.since = 0.0  # when its start was requested or, if it `is_alive`, completed
        self.is_alive = False
        self.history = ChildHistory(name, steady)
        self.failures = 0
        self.not_before = 0.0

    @property
    def is_waiting(self) -> bool:
        """Whether the child is waiting to be started."""
        return self.wanted and self.state == _STATE_DOWN


class Supervision:
    """The state machine of one supervisor.

    Args:
        children: the restart policy of each child by name, in start order.
        strategy: which other children to restart when one exits.
        intensity: the maximum number of exits tolerated within `period`.
        period: the window in seconds over which exits are counted.
        backoff: the delays between restarts.
        max_failures: the maximum number of consecutive failures of one child; None for no limit.
    """

    def __init__(
        self,
        children: Mapping[str, Restart],
        *,
        strategy: Strategy = "one-for-one",
        intensity: int = 3,
        period: float = 5.0,
        backoff: Backoff | None = None,
        max_failures: int | None = None,
    ) -> None:
        if strategy not in get_args(Strategy):
            raise LocalError(f"unknown strategy {strategy!r}: use one of {', '.join(get_args(Strategy))}")
        for name, restart in children.items():
            if restart not in get_args(Restart):
                raise LocalError(
                    f"child {name!r} has the unknown restart policy {restart!r}: use one of "
                    f"{', '.join(get_args(Restart))}"
                )
        period = to_seconds("period", period, maximum=math.inf)
        if intensity < 0 or period <= 0:
            raise LocalError("intensity must be 0 or more, and period must be a positive number of seconds")
        if max_failures is not None and (type(max_failures) is not int or max_failures < 0):
            raise LocalError(f"invalid max_failures {max_failures!r}: use an integer from 0, or None")
        self._backoff = backoff or Backoff()
        self._children = [
            _Child(at, name, restart, self._backoff.steady)
            for at, (name, restart) in enumerate(children.items())
        ]
        self._by_name = {child.name: child for child in self._children}
        self._one_for_one = strategy == "one-for-one"
        self._strategy = strategy
        self._intensity = intensity
        self._period = period
        self._max_failures = max_failures
        self._exit_times: deque[float] = deque()
        self._give_up_reason = ""
        self._closing = self._finished = False
        # The number of children in each state, and the number that are down permanently.
        self._count = Counter({_STATE_DOWN: len(self._children)})
        self._finished_count = 0
        # Two heaps, which may contain stale entries. `_to_stop` yields the last child first. `_to_start` is
        # ordered by restart time for `one-for-one`; otherwise by position, starting at `_not_before`.
        self._to_stop: list[int] = []
        self._to_start: list[tuple[float, int]] = []
        self._first_unstarted = 0  # the first child whose initial start is still pending
        self._not_before = 0.0
        if self._one_for_one:
            self._queue_first_start()
        else:
            self._to_start = [(0.0, child.at) for child in self._children]

    @property
    def next_deadline(self) -> float | None:
        """The time at which to call `advance`; None if no timer is needed."""
        if self._finished or self._count[_STATE_STOPPING] or self._next_child_to_stop() is not None:
            return None
        child = self._next_child_to_start()
        if child is None:
            return None
        return child.not_before if self._one_for_one else self._not_before

    @property
    def all_running(self) -> bool:
        """Whether every child that should be running is running."""
        return self._count[_STATE_UP] + self._finished_count == len(self._children)

    def status(self, now: float) -> TreeStatus:
        """Return the health of the children."""
        return combine(
            [
                each.history.status(0.0 if each.is_waiting else now - each.since, running=each.is_alive)
                if each.wanted
                else each.history.final_status()
                for each in self._children
                if each.wanted or (each.history.failures and not self._closing)
            ]
        )

    # --- what happens ---
    def begin(self, now: float) -> list[Instruction]:
        """Start the first child."""
        return self._step(now)

    def advance(self, now: float) -> list[Instruction]:
        """Advance the clock, and start the children whose backoff has elapsed."""
        return self._step(now)

    def started(self, name: str, now: float) -> list[Instruction]:
        """Report that a child has started."""
        child = self._by_name[name]
        if child.state == _STATE_STARTING:
            self._set_state(child, _STATE_UP)
            self._mark_first_start(child)
        elif child.state != _STATE_STOPPING:
            raise InternalError(f"child {name!r} was reported as started while it is {child.state}")
        child.since, child.is_alive = now, True
        return self._step(now)

    def ended(self, name: str, now: float, *, normal: bool, why: str) -> list[Instruction]:
        """Report that a child has exited or failed to start.

        Args:
            name: the child.
            now: the current time.
            normal: whether the child exited normally.
            why: a description of the exit reason.
        """
        child = self._by_name[name]
        if child.state == _STATE_DOWN:
            raise InternalError(f"child {name!r} has ended twice")
        asked, was_up = child.state == _STATE_STOPPING, child.state == _STATE_UP
        self._set_state(child, _STATE_DOWN)
        lasted, child.is_alive = now - child.since if child.is_alive else None, False
        child.history.add(lasted, why, normal=normal, stopped=asked or child.to_stop)
        if asked or self._closing:
            pass
        elif child.restart == "temporary" or (child.restart == "transient" and normal):
            self._disable_restart(child)
        elif not child.to_stop:  # otherwise it was about to be stopped anyway
            self._schedule_restart(
                child, now, steady=was_up and now - child.since >= self._backoff.steady, why=why
            )
        child.to_stop = False
        if child.is_waiting:
            heappush(self._to_start, (child.not_before if self._one_for_one else 0.0, child.at))
        self._mark_first_start(child)
        return self._step(now)

    def stop(self, now: float) -> list[Instruction]:
        """Stop all children."""
        self._begin_shutdown()
        return self._step(now)

    # --- decisions ---
    def _schedule_restart(self, child: _Child, now: float, *, steady: bool, why: str) -> None:
        ends = self._exit_times
        ends.append(now)
        while ends[0] < now - self._period:
            ends.popleft()
        excess = ""
        if len(ends) > self._intensity:
            excess = f"{len(ends)} exits within {self._period:g} s (maximum {self._intensity})"
        elif self._max_failures is not None and child.history.failures > self._max_failures:
            excess = f"failure {child.history.failures} in a row (maximum {self._max_failures})"
        if excess:
            why, newline, details = why.partition("\n")
            self._give_up_reason = f"{child.name} {why}; restart limit exceeded: {excess}{newline}{details}"
            self._begin_shutdown()
            return
        child.failures = 1 if steady else child.failures + 1
        child.not_before = now + self._backoff.delay(child.failures)
        if self._one_for_one:
            return
        self._not_before = max(self._not_before, child.not_before)  # the other children share its backoff
        for other in self._children[0 if self._strategy == "one-for-all" else child.at :]:
            if other.restart == "temporary" and other.state != _STATE_DOWN:
                self._disable_restart(other)
            self._queue_for_stopping(other)

    def _begin_shutdown(self) -> None:
        self._closing = True
        for child in self._children:
            self._disable_restart(child)
            self._queue_for_stopping(child)

    def _step(self, now: float) -> list[Instruction]:
        """Return the instructions that are due now."""
        if self._finished or self._count[_STATE_STOPPING]:
            return []
        last = self._next_child_to_stop()
        if last is not None:
            last.to_stop = False
            self._set_state(last, _STATE_STOPPING)
            return [StopChild(last.name)]
        due = []
        while (child := self._next_child_to_start()) is not None:
            if (child.not_before if self._one_for_one else self._not_before) > now:
                break
            heappop(self._to_start)
            self._set_state(child, _STATE_STARTING)
            child.since = now
            due.append(child.at)
        if due:
            return [StartChild(self._children[at].name) for at in sorted(due)]
        if self._finished_count == len(self._children):
            self._finished = True
            return [GaveUp(self._give_up_reason)] if self._give_up_reason else [SupervisionFinished()]
        return []

    # --- the state of children ---
    def _set_state(self, child: _Child, state: str) -> None:
        self._finished_count -= child.state == _STATE_DOWN and not child.wanted
        self._count[child.state] -= 1
        child.state = state
        self._count[state] += 1
        self._finished_count += state == _STATE_DOWN and not child.wanted

    def _disable_restart(self, child: _Child) -> None:
        """Prevent a child from being started again."""
        self._finished_count += child.is_waiting
        child.wanted = False

    def _mark_first_start(self, child: _Child) -> None:
        child.begun = True
        if self._one_for_one and child.at == self._first_unstarted:
            self._first_unstarted += 1
            self._queue_first_start()

    def _queue_first_start(self) -> None:
        """Queue the first child that has never been started. All children before it have been started."""
        if self._first_unstarted < len(self._children):
            heappush(self._to_start, (0.0, self._first_unstarted))

    def _queue_for_stopping(self, child: _Child) -> None:
        if child.state in (_STATE_UP, _STATE_STARTING) and not child.to_stop:
            child.to_stop = True
            heappush(self._to_stop, -child.at)

    def _next_child_to_stop(self) -> _Child | None:
        """Return the last child, in start order, that is due to be stopped."""
        heap = self._to_stop
        while heap and not self._children[-heap[0]].to_stop:
            heappop(heap)
        return self._children[-heap[0]] if heap else None

    def _next_child_to_start(self) -> _Child | None:
        """Return the next child to start. Only `one-for-one` starts several children concurrently."""
        heap = self._to_start
        if not self._one_for_one and self._count[_STATE_STARTING]:
            return None
        while heap:
            time, at = heap[0]
            child = self._children[at]
            if child.is_waiting and (not self._one_for_one or time == child.not_before):
                return child
            heappop(heap)
        return None
