"""The runner of one kind of task on a node: the part that all kinds have in common.

A task that this node cannot start is *held*: the node leaves it to others, and stores once why it waits.

1. `check_queue` and `check_task` run before the claim. If they raise, the task's record is not touched.
2. If a start fails after the claim, `do` asks `classify` whether the task fails. If not, it calls `hold` and
   writes the task back. It calls `started` once a start has succeeded.
"""

from __future__ import annotations

import asyncio
import logging
import math
import time
from abc import ABC, abstractmethod
from collections import Counter
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, ClassVar, Final, Generic, NamedTuple, TypeVar, cast

from wetware.base.backoff import exponential
from wetware.errors import LocalError, WetwareError
from wetware.work.core.records import Task
from wetware.work.core.schedule import Schedule
from wetware.work.core.waiting import StartError, Waiting, classify
from wetware.work.node.cpu_load import CpuLoad

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.work.core.records import Place
    from wetware.work.core.schedule import Choice
    from wetware.work.node.worker import Worker

__all__ = ["Claim", "TaskRunner"]

T = TypeVar("T", bound=Task)

_log: Final = logging.getLogger("wetware.jobs")

FIRST_HOLD_SECONDS: Final = 1.0
MAX_HOLD_SECONDS: Final = 60.0
MAX_REASON_LENGTH: Final = 1000


@dataclass(slots=True)
class _Hold:
    """Work that this node does not start: since when, until when, and how often it has tried."""

    since: float
    until: float = 0.0
    count: int = 0
    reason: str = ""
    busy: bool = False
    refused_queue: bool = False


class Claim(NamedTuple):
    """The records that are written when a node claims a task, and the keys that are deleted."""

    put: dict[str, bytes]
    delete: list[str]


class TaskRunner(ABC, Generic[T]):
    """Runs the tasks of one kind on a node.

    Args:
        worker: the node's part in the work, which claims tasks for this.
        room: the most tasks at a time.

    Attributes:
        kind: what their keys begin with.
        follows: the other kinds of records that `told` is called with.
        record: the class of their records.
        schedule: chooses among them.
        claiming: those that are being claimed.
        running: those that run, by place and by the number of the run.
        news: set when there may be something to begin.
    """

    kind: ClassVar[str]
    follows: ClassVar[tuple[str, ...]] = ()
    record: ClassVar[type[Task]]

    def __init__(self, worker: Worker, room: int) -> None:
        self.worker = worker
        self.schedule = Schedule()
        self.claiming: set[Place] = set()
        self.running: dict[tuple[Place, int], asyncio.Task[None]] = {}
        self.news = asyncio.Event()
        self._room = room
        self._holds: dict[Place, _Hold] = {}
        self._load = CpuLoad()

    @property
    def room_left(self) -> int:
        """The number of tasks that can be begun now."""
        return self._room - len(self.running) - len(self.claiming)

    def spare_room(self) -> Callable[[str], int]:
        """Return a function that gives the number of tasks that an account may start although room is full.

        Tasks of one account that sleep would otherwise block all others. An account always gets an equal
        share of the room, and all of it while the node has idle CPU.
        """
        active = Counter(place.account for place in (*(place for place, _ in self.running), *self.claiming))

        def spare(account: str) -> int:
            others = len(active) - (account in active)
            if not others:
                return 0
            share = self._room if self._load.is_idle() else max(1, self._room // (others + 1))
            return share - active[account]

        return spare

    @property
    def finishing(self) -> list[asyncio.Task[None]]:
        """The runs that a node that stops waits for."""
        return []

    # --- work that waits
    def check_queue(self, queue: str) -> None:
        """Raise `RefusedError` if this node starts no task of a queue."""
        if self.worker.admission is not None:
            self.worker.admission.recent_session(queue.split("/")[1])

    async def check_task(self, place: Place, task: T) -> None:
        """Raise `WetwareError` if this node is not to claim a task now."""

    def admits(self, target: Place) -> bool:
        """Return whether `check_queue` accepts the queue of a place, and hold the queue if not."""
        target = target._replace(kind=self.kind, key="")
        try:
            self.check_queue(target.queue)
        except WetwareError as error:
            self.hold(target, error)
            self._holds[target].until, self._holds[target].refused_queue = math.inf, True
            return False
        if target in self._holds and self._holds[target].refused_queue:
            self.end_hold(target)
        return True

    def hold(self, target: Place, error: Exception) -> None:
        """Leave a task, or with an empty key its whole queue, to other nodes for a time, and store why."""
        now = time.time()
        hold = self._holds.setdefault(target, _Hold(now))
        if hold.until <= now:  # tasks that were claimed together fail together, which counts once
            hold.until = now + exponential(hold.count, FIRST_HOLD_SECONDS, MAX_HOLD_SECONDS)
            hold.count += 1
        busy, reason = classify(error) is StartError.BUSY, str(error)[:MAX_REASON_LENGTH]
        # Messages about capacity contain figures that change: storing each would be a write per attempt.
        if reason != hold.reason and not (busy and hold.busy):
            _log.log(logging.INFO if busy else logging.WARNING, "%s waits: %s", target, reason)
            task = f"{target.kind}{target.key}"
            self.worker.note(target, Waiting(task, self.worker.name, reason, hold.since))
            hold.reason, hold.busy = reason, busy
        self.schedule.pause(target)

    def end_hold(self, target: Place) -> None:
        """Forget that a task or a queue was held."""
        if self._holds.pop(target, None) is not None:
            self.worker.note(target, None)
            self.schedule.resume(target, time.time())
            self.news.set()

    def started(self, place: Place) -> None:
        """Note that a task has started, so that neither it nor its queue is said to wait."""
        self.end_hold(place)
        queue = place._replace(key="")
        if queue in self._holds and self._holds[queue].until <= time.time():
            self.end_hold(queue)

    def has_queue(self, target: Place) -> bool:
        """Return whether the queue of a place still exists."""
        return self.schedule.has(target)

    def review_holds(self, *, freed: bool = False) -> None:
        """Resume held work whose time has come; with `freed`, also work that only lacked capacity."""
        now = time.time()
        for target, hold in list(self._holds.items()):
            if not (self.has_queue(target) if hold.refused_queue else self.schedule.has(target)):
                self.end_hold(target)
            elif hold.refused_queue:
                if not freed:
                    self.admits(target)
            elif hold.until and (hold.until <= now or (freed and hold.busy)):
                hold.until = 0.0
                self.schedule.resume(target, now)
                self.news.set()

    # --- what the store tells
    def forget(self) -> None:
        """Forget all that the store has told: it is told anew. What runs goes on."""
        self.schedule = Schedule()
        self.claiming.clear()

    def told_all(self) -> None:
        """All that the store has was told since `forget`, or at the start."""

    def take(self, place: Place, value: bytes | None, version: int) -> None:
        """A record has changed; None: it was removed."""
        try:
            if place.kind != self.kind:
                self.told(place, value, version)
            else:
                self.told_of_task(place, None if value is None else self.read(value), version)
        except Exception as error:  # noqa: BLE001 - one record must not stop the work on all others
            _log.warning("%s: %s", place, error if isinstance(error, LocalError) else repr(error))
            self.claiming.discard(place)
            self.schedule.remove(place)

    def read(self, content: bytes) -> T:
        """Read the record of a task. Raises `LocalError`."""
        return cast("T", self.record.read(content))

    def told(self, place: Place, value: bytes | None, version: int) -> None:
        """A record of a kind in `follows` has changed; None: it was removed. Raises `LocalError`."""

    def told_of_task(self, place: Place, task: T | None, version: int) -> None:
        """A task has changed; None: it has ended, or was removed."""
        self.claiming.discard(place)
        if task is None:
            self.schedule.remove(place)
            return
        self.schedule.put(place, task, version)
        # The answer to the claim may have been lost: what the store says is what counts.
        run = task.fence or version
        if task.holder and task.holder == self.worker.mine and (place, run) not in self.running:
            self._begin(place, task, version, run)

    # --- what is done
    async def prepare_claim(self, place: Place, task: T) -> Claim:
        """Return the writes of a claim. Kinds that have to read the store for that override this."""
        return Claim(*self.claim(place, task))

    def claim(self, place: Place, task: T) -> tuple[dict[str, bytes], list[str]]:
        """The records that are written when this node claims a task, and the keys that are deleted."""
        return {str(place): self.claimed(task).content()}, []

    def claimed(self, task: T) -> T:
        """The record of a task that this node has claimed."""
        return replace(task, begun=task.begun + 1, holder=self.worker.mine, fence=0, due=0.0)

    def _begin(self, place: Place, task: T, version: int, run: int) -> None:
        doing = asyncio.create_task(self.do(place, task, version), name=f"{place.kind}{place.key}")
        self.running[place, run] = doing

        def ended(_: object) -> None:
            del self.running[place, run]
            self.news.set()
            if self._holds and not any(each in self._holds for each in (place, place._replace(key=""))):
                self.review_holds(freed=True)
            if not doing.cancelled() and (error := doing.exception()) is not None:
                _log.error("%s was given up here: %r", place, error)

        doing.add_done_callback(ended)

    @abstractmethod
    async def do(self, place: Place, task: T, version: int) -> None:
        """Do a task that this node has claimed, and write what has become of it.

        Args:
            place: the task.
            task: its record, as this node has written it.
            version: the version of the record.
        """

    @abstractmethod
    async def give_up(self, choice: Choice, task: T) -> None:
        """Write that a task was begun as often as it may be, and its last node was lost."""

    async def stop(self) -> None:
        """End all that runs: others may have it."""
        running = list(self.running.values())
        for doing in running:
            doing.cancel()
        if running:
            await asyncio.wait(running)
