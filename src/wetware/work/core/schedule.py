"""The choice of the tasks that a node begins next. No I/O.

    schedule = Schedule()
    schedule.use(queue, Bounds(tries=2))
    schedule.put(place, task, version)         # as the store tells it, in the order of the versions
    schedule.lost(number)                      # a lease has ended
    for choice in schedule.next(now, room, pick): ...
    schedule.give_back(choice)                 # it could not be claimed, for want of the store

Every node has such a schedule for each kind of task, and all of them see the same records. A node claims a
task by writing itself into its record, on condition that the record is as the node has seen it: so of several
that choose one task, one gets it.

Rules that hold here:

1. A task is chosen when nobody who lives holds it, it is due, and the bounds of its queue are known
   (test_what_is_chosen).
2. A task that was begun as often as it may be is chosen all the same: its node was lost, and somebody has to
   say so (test_the_last_try).
3. Accounts take turns, and so do the queues of an account (test_turns). In a queue, the largest priority goes
   first (test_priorities).
4. Tasks of equal priority go in the order in which they were added (test_order_survives_a_restart). If other
   nodes may claim at the same time, a node chooses at random among the first few, or all would choose the
   same tasks (test_nodes_choose_differently).
5. A choice is not made again until the store tells of that task, or `give_back` is called
   (test_chosen_once).
6. Where a queue has a bound, each claim also writes the queue's turn, on condition that it is as it was when
   the node counted what runs. So no two nodes count the same room (test_at_once, test_a_rate).
7. With `patience`, a node that has tasks of a queue leaves further ones to others first, and the longer the
   more it has ahead of them (test_patience).
8. A paused task or queue is not chosen (test_paused_work_is_skipped).

The named tests are in `tests/work/test_schedule.py`; `test_work_simulation.py` has whole clusters.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from heapq import heappop, heappush
from typing import TYPE_CHECKING, Final, NamedTuple

from sortedcontainers import SortedSet  # type: ignore[import-untyped]

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.work.core.records import Place, Task

__all__ = ["Bounds", "Choice", "Schedule", "TurnTaken"]

WINDOW: Final = 16
"""The number of tasks among which a node chooses, for each other node."""
BURST: Final = 0.1
"""Seconds of a rate that may be used up ahead: a node that looked for each task alone would do nothing
else."""

MOST_LEAD: Final = 3
"""The most times that a node has patience: nodes that have fewer tasks may not be able to take any."""


class Bounds(NamedTuple):
    """The bounds of a queue.

    Attributes:
        tries: how often a task may be begun.
        at_once: the most tasks that run at a time in the whole cluster; 0 for no bound.
        rate: the most tasks that are begun in a second; 0 for no bound.
        patience: seconds for which a node that has tasks of the queue leaves others to other nodes, for each
            one that it would be ahead of them.
    """

    tries: float = math.inf
    at_once: int = 0
    rate: float = 0.0
    patience: float = 0.0


class TurnTaken(NamedTuple):
    """The write of a queue's turn that belongs to a claim.

    Attributes:
        version: the version that the record of the turn has to have.
        until: the time up to which the rate is used up with this claim.
    """

    version: int
    until: float


class Choice(NamedTuple):
    """A task that this node is to claim.

    Attributes:
        place: the task.
        version: the version that its record has to have.
        holder: the lease that has to have ended; 0 for none.
        last: whether it was begun as often as it may be, and is given up.
        turn: the turn of its queue; None where that has no bound.
    """

    place: Place
    version: int
    holder: int = 0
    last: bool = False
    turn: TurnTaken | None = None


class _Known(NamedTuple):
    version: int
    begun: int
    holder: int
    due: float
    priority: int
    order: tuple[int, float]


class _Turn(NamedTuple):
    version: int = 0
    until: float = 0.0


class Schedule:
    """The tasks of one kind in a cluster, as one node knows them.

    Attributes:
        me: the lease of this node; 0 for none.
    """

    def __init__(self) -> None:
        self.me = 0
        self._tasks: dict[Place, _Known] = {}
        self._bounds: dict[str, Bounds] = {}  # of each queue that is open
        self._taken: dict[str, _Turn] = {}
        self._taking: set[str] = set()  # queues whose turn this node is writing
        self._ready: dict[str, dict[int, SortedSet[tuple[tuple[int, float], Place]]]] = {}  # by priority
        self._paused: set[Place] = set()
        self._paused_queues: set[str] = set()
        self._sizes = Counter[str]()  # the number of tasks, by queue
        self._created: dict[Place, int] = {}
        self._crowded: dict[str, float] = {}  # since when this node leaves the tasks of a queue to others
        self._later: list[tuple[float, Place, int]] = []
        self._looks_at = math.inf  # when a bound lets a queue go on
        self._held: dict[int, set[Place]] = defaultdict(set)
        self._chosen: set[Place] = set()  # of which the store has told nothing since
        self._holders: set[int] = set()
        self._turns: dict[str, None] = {}  # accounts, the next one first
        self._queues: dict[str, dict[str, None]] = {}  # of each account, likewise

    # --- what the store tells
    def lives(self, number: int) -> None:
        """A node holds the lease of this number."""
        self._holders.add(number)

    def lost(self, number: int) -> None:
        """The lease of this number has ended: the tasks of its node are free."""
        self._holders.discard(number)
        for place in self._held.pop(number, ()):
            self._make_ready(place)

    def use(self, queue: str, bounds: Bounds | None) -> None:
        """The tasks of a queue may be begun within these bounds; None: not any more."""
        if bounds is None:
            self._bounds.pop(queue, None)
        else:
            self._bounds[queue] = bounds
            account = queue.split("/")[1]
            self._queues.setdefault(account, {})[queue] = None
            self._turns[account] = None

    def knows(self, queue: str) -> bool:
        """Whether tasks of a queue may be begun."""
        return queue in self._bounds

    def turn(self, queue: str, until: float, version: int) -> None:
        """Some node has taken the turn of a queue; version 0: its record was removed."""
        self._taken[queue] = _Turn(version, until)
        self._taking.discard(queue)

    def created(self, place: Place, version: int) -> None:
        """Note the version at which a task was added, before `put`, if its record has changed since."""
        self._created[place] = version

    def has(self, target: Place) -> bool:
        """Return whether a task exists; for a place without a key, whether its queue has any."""
        return target in self._tasks if target.key else target.queue in self._sizes

    def pause(self, target: Place) -> None:
        """Stop choosing a task; for a place without a key, all tasks of its queue."""
        if not target.key:
            self._paused_queues.add(target.queue)
        elif target not in self._paused:
            self._paused.add(target)
            if target in self._tasks:
                self._forget_ready(target)

    def resume(self, target: Place, now: float) -> None:
        """Undo `pause`."""
        if not target.key:
            self._paused_queues.discard(target.queue)
        elif target in self._paused:
            self._paused.discard(target)
            known = self._tasks.get(target)
            if known and known.holder not in self._holders and known.due <= now:
                self._make_ready(target)

    def put(self, place: Place, task: Task, version: int) -> None:
        """A task is new, or its record has changed."""
        before, created = self._tasks.get(place), self._created.pop(place, version)
        # Tasks that were added in one transaction differ in `due` by a microsecond each.
        order = (created, task.due) if before is None else before.order
        self.remove(place)
        self._tasks[place] = _Known(version, task.begun, task.holder, task.due, task.priority, order)
        self._sizes[place.queue] += 1
        if task.holder in self._holders:
            self._held[task.holder].add(place)
        elif not task.due:
            self._make_ready(place)
        elif task.due < math.inf:
            heappush(self._later, (task.due, place, version))

    def remove(self, place: Place) -> None:
        """A task has ended, or was removed."""
        self._chosen.discard(place)
        known = self._tasks.get(place)
        if known is None:
            return
        if known.holder in self._held:
            self._held[known.holder].discard(place)
            if not self._held[known.holder]:
                del self._held[known.holder]
        self._forget_ready(place)
        del self._tasks[place]
        self._sizes[place.queue] -= 1
        if not self._sizes[place.queue]:
            del self._sizes[place.queue]

    def _make_ready(self, place: Place) -> None:
        if place in self._paused:
            return
        known, levels = self._tasks[place], self._ready.setdefault(place.queue, {})
        if known.priority not in levels:
            levels[known.priority] = SortedSet()
        levels[known.priority].add((known.order, place))

    def _forget_ready(self, place: Place) -> None:
        known = self._tasks[place]
        levels, priority = self._ready.get(place.queue, {}), known.priority
        if (known.order, place) in levels.get(priority, ()):
            levels[priority].remove((known.order, place))
            if not levels[priority]:
                del levels[priority]
            if not levels:
                del self._ready[place.queue]
                self._crowded.pop(place.queue, None)

    # --- what to do
    def next(
        self, now: float, room: int, pick: Callable[[int], int], spare: Callable[[str], int] = lambda _: 0
    ) -> list[Choice]:
        """The tasks to claim.

        Args:
            now: the time, in seconds from the epoch.
            room: the most tasks that this node can begin.
            pick: draws a number from 0 to below the given one.
            spare: gives the number of tasks that an account may start even if there is no room.
        """
        self._wake(now)
        self._looks_at = math.inf
        chosen: list[Choice] = []
        counts = Counter[str]()
        by_account = Counter[str]()

        def may_start(account: str) -> bool:
            return len(chosen) < room or by_account[account] < spare(account)

        while (queue := self._next_queue(now, counts, may_start)) is not None:
            levels, bounds = self._ready[queue], self._bounds[queue]
            ready = levels[max(levels)]
            # With a bound, the queue's turn lets only one node claim at a time.
            rivals = 0 if bounds.at_once or bounds.rate else len(self._holders) - (self.me in self._holders)
            _, place = ready[pick(min(len(ready), WINDOW * rivals)) if rivals else 0]
            known = self._tasks[place]
            by_account[place.account] += 1
            self._forget_ready(place)
            self._chosen.add(place)
            last = known.begun >= bounds.tries
            counts[queue] += 1
            turn = self._take_turn(queue, now, counts[queue])
            chosen.append(Choice(place, known.version, known.holder, last, turn))
        self._taking.update(choice.place.queue for choice in chosen if choice.turn)
        return chosen

    def _wake(self, now: float) -> None:
        while self._later and self._later[0][0] <= now:
            _, place, version = heappop(self._later)
            known = self._tasks.get(place)
            if known is not None and known.version == version:
                self._make_ready(place)

    def _next_queue(self, now: float, chosen: Counter[str], may_start: Callable[[str], bool]) -> str | None:
        """The queue whose turn it is; None where no task may be begun."""
        for account in list(self._turns):
            queues = self._queues[account]
            for queue in list(queues):
                if queue not in self._bounds:  # it is open no more
                    del queues[queue]
                elif queue in self._ready and may_start(account) and self._allows(queue, now, chosen[queue]):
                    queues[queue] = queues.pop(queue)
                    self._turns[account] = self._turns.pop(account)
                    return queue
            if not queues:
                del self._turns[account], self._queues[account]
        return None

    def _allows(self, queue: str, now: float, chosen: int) -> bool:
        """Whether the bounds of a queue allow one task more than this node has chosen just now."""
        if queue in self._paused_queues:
            return False
        bounds = self._bounds[queue]
        if bounds.patience and (waits := self._lead(queue)):
            until = self._crowded.setdefault(queue, now) + waits * bounds.patience
            if until > now:
                self._looks_at = min(self._looks_at, until)
                return False
        if queue in self._taking:
            return False
        if bounds.at_once:
            running = sum(place.queue == queue for held in self._held.values() for place in held)
            if running + chosen >= bounds.at_once:
                return False
        if bounds.rate:
            free_at = self._used_until(queue, now, chosen) - BURST
            if free_at > now:
                self._looks_at = min(self._looks_at, free_at)
                return False
        return True

    def _lead(self, queue: str) -> int:
        """The number of tasks of a queue that one more would put this node ahead; 0 for its first."""
        counts = {number: sum(place.queue == queue for place in held) for number, held in self._held.items()}
        mine = counts.pop(self.me, 0) + sum(place.queue == queue for place in self._chosen)
        least = min((counts.get(number, 0) for number in self._holders if number != self.me), default=mine)
        return min(max(mine + 1 - least, 1), MOST_LEAD) if mine else 0

    def _take_turn(self, queue: str, now: float, count: int) -> TurnTaken | None:
        """The turn that belongs to a claim of so many tasks."""
        bounds = self._bounds[queue]
        if not bounds.at_once and not bounds.rate:
            return None
        return TurnTaken(self._taken.get(queue, _Turn()).version, self._used_until(queue, now, count))

    def _used_until(self, queue: str, now: float, count: int) -> float:
        """The time up to which the rate of a queue is used up when so many more tasks are begun now."""
        rate = self._bounds[queue].rate
        if not rate:
            return 0.0
        turn, latest = self._taken.get(queue, _Turn()), now + BURST + 1 / rate
        if turn.until > latest:  # it was taken under a lower rate, which must not delay tasks any more
            turn = self._taken[queue] = turn._replace(until=latest)
        return max(now, turn.until) + count / rate

    def give_back(self, choice: Choice, *, changed: bool = False) -> None:
        """A task was not claimed; its record is as it was, or has changed, of which the store tells."""
        self._taking.discard(choice.place.queue)
        self._chosen.discard(choice.place)
        known = self._tasks.get(choice.place)
        if not changed and known is not None and known.version == choice.version:
            self._make_ready(choice.place)

    @property
    def has_ready(self) -> bool:
        """Whether any task is due and free."""
        return bool(self._ready)

    @property
    def wakes_at(self) -> float | None:
        """The time at which there may be something to begin, if the store tells nothing; None for never."""
        first = min(self._later[0][0] if self._later else math.inf, self._looks_at)
        return None if first == math.inf else first
