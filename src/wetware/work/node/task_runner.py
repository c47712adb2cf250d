"""The base class for the runners of jobs, replicas, functions and timers.

A task that this node cannot start is *postponed*: the node leaves it to other nodes, and stores the reason
once.

1. `check_queue` and `check_task` run before the claim. If they raise, the task's record is not touched.
2. If a start fails after the claim, `run_task` asks `classify_start_error` whether the task fails. If not,
   it calls `postpone` and releases the claim. The task is claimed again only after a probe has succeeded, so
   waiting causes no writes.
3. `run_task` calls `on_task_started` once a start has succeeded.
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

from wetware.base.backoff import exponential_delay
from wetware.errors import LocalError, WetwareError
from wetware.kv.core.transaction import Space
from wetware.work.core.records import Task
from wetware.work.core.schedule import TaskScheduler
from wetware.work.core.waiting import (
    RunsElsewhereError,
    StartError,
    WaitingError,
    WaitingReason,
    classify_start_error,
)
from wetware.work.node.cpu_load import CpuLoad
from wetware.work.node.current_work import context_for

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection, Sequence

    from wetware.work.core.records import RecordKey
    from wetware.work.core.schedule import ClaimCandidate
    from wetware.work.node.claimer import Claimer

    Probe = Callable[[], Awaitable[None]]

__all__ = ["Claim", "TaskRunner"]

T = TypeVar("T", bound=Task)

_log: Final = logging.getLogger("wetware.jobs")

FIRST_POSTPONEMENT_SECONDS: Final = 1.0
MAX_POSTPONEMENT_SECONDS: Final = 60.0
MAX_REASON_LENGTH: Final = 1000
MAX_CONCURRENT_PROBES: Final = 4
MAX_RECHECKED_QUEUES: Final = 50
"""How many of an account's refused queues one retry checks again. They take turns."""
MAX_CACHED_RECORD_BYTES: Final = 512
"""The size up to which a task's record is kept in memory, so that claiming the task needs no read."""


@dataclass(slots=True)
class _Postponement:
    """A task or queue that this node has postponed, with its retry backoff and its readiness check."""

    since: float
    until: float = 0.0
    count: int = 0
    reason: str = ""
    busy: bool = False
    refused_queue: bool = False
    persists: Callable[[], bool] | None = None
    probe: Probe | None = None
    probing: asyncio.Task[None] | None = None


class Claim(NamedTuple):
    """The puts and deletes that a node commits to the key-value store in order to claim a task."""

    put: dict[str, bytes]
    delete: list[str]


class TaskRunner(ABC, Generic[T]):
    """Runs the tasks of one kind on a node.

    Args:
        claimer: the node's claimer, which claims tasks for this runner.
        room: the maximum number of concurrent tasks.

    Attributes:
        kind: the key prefix of the tasks.
        follows: the other kinds of records, whose changes are passed to `on_record`.
        record: the class of the tasks' records.
        schedule: the scheduler that chooses among the tasks.
        claiming: the tasks that are being claimed.
        running: the running tasks, by record key and fencing token.
        wakeup: set when there may be a task to start.
    """

    kind: ClassVar[str]
    follows: ClassVar[tuple[str, ...]] = ()
    record: ClassVar[type[Task]]
    claim_space: ClassVar[Space] = Space.START
    """How far claims may fill the store. They stop early enough for running tasks to store their outcomes."""

    def __init__(self, claimer: Claimer, room: int) -> None:
        self.claimer = claimer
        self.schedule = TaskScheduler()
        self.claiming: set[RecordKey] = set()
        self.running: dict[tuple[RecordKey, int], asyncio.Task[None]] = {}
        self.wakeup = asyncio.Event()
        self._slots = room
        self._small_records: dict[RecordKey, tuple[int, bytes]] = {}
        self._holds: dict[RecordKey, _Postponement] = {}
        self._probe_slots = asyncio.Semaphore(MAX_CONCURRENT_PROBES)
        self._load = CpuLoad()

    @property
    def free_slots(self) -> int:
        """The number of tasks that can start now."""
        return self._slots - len(self.running) - len(self.claiming) + len(self.tasks_without_slot)

    @property
    def tasks_without_slot(self) -> Collection[RecordKey]:
        """The running tasks that have given up their slots."""
        return ()

    def extra_slots_per_account(self) -> Callable[[str], int]:
        """Return a function that gives the number of tasks an account may start while all slots are taken.

        Without extra tasks, one account's sleeping tasks could block all other accounts. Each account can
        always use an equal share of the concurrency limit. While the node has idle CPU, each account can use
        the whole limit.
        """
        active = Counter(place.account for place in (*(place for place, _ in self.running), *self.claiming))
        if self.tasks_without_slot:
            active -= Counter(place.account for place in self.tasks_without_slot)

        def spare(account: str) -> int:
            others = len(active) - (account in active)
            if not others:
                return 0
            share = self._slots if self._load.is_idle() else max(1, self._slots // (others + 1))
            return share - active[account]

        return spare

    @property
    def tasks_to_finish(self) -> Sequence[asyncio.Future[None]]:
        """The running tasks that must finish before a graceful shutdown completes."""
        return []

    def on_node_draining(self) -> None:
        """Called when a graceful shutdown starts, before it waits for `tasks_to_finish`."""

    def on_node_drained(self) -> None:
        """Called after that wait, to end what those tasks may have needed. Then the node waits again."""

    def on_node_stopping(self) -> None:
        """Called when a graceful shutdown has stopped waiting for tasks, and is about to end processes.

        `tasks_to_finish` then get a few more seconds to store why they have ended.
        """

    # --- held work
    def check_queue(self, queue: str) -> None:
        """Raise `RefusedError` if this node refuses all tasks of a queue."""
        if self.claimer.admission is not None:
            self.claimer.admission.recent_session(queue.split("/")[1])

    async def check_task(self, place: RecordKey, task: T) -> None:
        """Raise `WetwareError` if this node should not claim a task now."""

    def accept_or_postpone_queue(self, target: RecordKey) -> bool:
        """Return whether this node may run tasks from a task's queue. If not, postpone all of them here."""
        target = target._replace(kind=self.kind, key="")
        try:
            self.check_queue(target.queue)
        except WetwareError as error:
            self.postpone(target, error)
            self._holds[target].until, self._holds[target].refused_queue = math.inf, True
            return False
        if target in self._holds and self._holds[target].refused_queue:
            self.end_postponement(target)
        return True

    def postpone(self, target: RecordKey, error: Exception, probe: Probe | None = None) -> None:
        """Postpone a task on this node, and store the reason. Other nodes may still run the task.

        If `target` has no key, the whole queue is postponed. `probe` checks whether the task could start: it
        must raise an error while the problem persists, and must neither run the task nor write to the store.
        """
        now = time.time()
        hold = self._holds.setdefault(target, _Postponement(now))
        hold.probe = probe
        hold.persists = error.persists if isinstance(error, WaitingError) else None
        if hold.until <= now:  # tasks that were claimed together fail together, which counts once
            hold.until = now + exponential_delay(
                hold.count, FIRST_POSTPONEMENT_SECONDS, MAX_POSTPONEMENT_SECONDS
            )
            hold.count += 1
        busy, reason = classify_start_error(error) is StartError.BUSY, str(error)[:MAX_REASON_LENGTH]
        if isinstance(error, RunsElsewhereError):
            if hold.reason:
                self.claimer.set_waiting_reason(target, None)
            hold.reason, hold.busy = "", False
        # Messages about capacity contain figures that change: storing each would be a write per attempt.
        elif reason != hold.reason and not (busy and hold.busy):
            _log.log(
                logging.INFO if busy or hold.persists else logging.WARNING, "%s waits: %s", target, reason
            )
            task = f"{target.kind}{target.key}"
            self.claimer.set_waiting_reason(
                target, WaitingReason(task, self.claimer.name, reason, hold.since)
            )
            hold.reason, hold.busy = reason, busy
        self.schedule.pause(target)

    def end_postponement(self, target: RecordKey) -> None:
        """Stop postponing a task or a queue."""
        if (hold := self._holds.pop(target, None)) is not None:
            if hold.probing is not None:
                hold.probing.cancel()
            if hold.reason:
                self.claimer.set_waiting_reason(target, None)
            self.schedule.resume(target, time.time())
            self.wakeup.set()

    def end_refusal(self, place: RecordKey) -> None:
        """Withdraw the reason for not claiming a task that runs elsewhere. Failed starts keep their delay."""
        if place in self._holds and self._holds[place].probe is None:
            self.end_postponement(place)

    def on_task_started(self, place: RecordKey) -> None:
        """Record that a task has started, so that neither it nor its queue is reported as waiting."""
        self.end_postponement(place)
        queue = place._replace(key="")
        if queue in self._holds and self._holds[queue].until <= time.time():
            self.end_postponement(queue)

    def lacks_capacity_for(self, queue: str) -> bool:
        """Return whether a task of a queue is postponed because its start found the node busy."""
        return any(
            target.queue == queue and hold.busy and not hold.refused_queue
            for target, hold in self._holds.items()
        )

    def has_queue(self, target: RecordKey) -> bool:
        """Return whether the queue that `target` belongs to still exists."""
        return self.schedule.has_task(target)

    def retry_postponed(self, *, freed: bool = False) -> None:
        """Retry the postponed tasks and queues whose backoff has elapsed.

        If `freed` is true, also retry those that are waiting for capacity.
        """
        now = time.time()
        rechecked: Counter[str] = Counter()
        for target, hold in list(self._holds.items()):
            if hold.refused_queue and not hold.busy:
                if freed or rechecked[target.account] >= MAX_RECHECKED_QUEUES:
                    continue
                rechecked[target.account] += 1
                self._holds[target] = self._holds.pop(target)  # to the end of the line
            if not (self.has_queue(target) if hold.refused_queue else self.schedule.has_task(target)):
                self.end_postponement(target)
            elif hold.refused_queue:
                self.accept_or_postpone_queue(target)
            elif not freed and hold.persists is not None and not hold.persists():
                self.end_postponement(target)
            elif hold.until and (hold.until <= now or (freed and hold.busy)):
                hold.until = 0.0
                if hold.probe is None:
                    self._resume_postponed(target, hold)
                elif hold.probing is None or hold.probing.done():
                    hold.probing = asyncio.create_task(
                        self._resume_if_startable(target, hold, hold.probe), name=f"probe of {target}"
                    )

    def _resume_postponed(self, target: RecordKey, hold: _Postponement) -> None:
        hold.until = 0.0
        self.schedule.resume(target, time.time())
        self.wakeup.set()

    async def _resume_if_startable(self, target: RecordKey, hold: _Postponement, probe: Probe) -> None:
        """Check whether a postponed task or queue can start now, and resume it if so.

        `probe` performs the check, and raises an error if the work still cannot start. Unlike an attempt to
        claim the task, it writes nothing to the store.
        """
        try:
            async with self._probe_slots:
                await probe()
        except Exception as error:  # noqa: BLE001 - or the work would stay paused forever
            if self._holds.get(target) is not hold:
                return
            if classify_start_error(error) is not StartError.INVALID:
                self.postpone(target, error, probe)
                return
        # After an error of the work itself, the real start follows and reports it.
        self._resume_postponed(target, hold)

    # --- changes in the store
    def clear_cached_records(self) -> None:
        """Drop all cached records before they are loaded again. Running tasks continue."""
        self.schedule = TaskScheduler()
        self.claiming.clear()
        self._small_records.clear()

    def on_synced(self) -> None:
        """Called once all records are loaded, either initially or again after `clear_cached_records`."""

    def on_change(self, place: RecordKey, value: bytes | None, version: int) -> None:
        """Dispatch a changed record. A value of None means that it was deleted."""
        try:
            if place.kind != self.kind:
                self.on_record(place, value, version)
            else:
                if value is not None and len(value) <= MAX_CACHED_RECORD_BYTES:
                    self._small_records[place] = version, value
                else:
                    self._small_records.pop(place, None)
                self.on_task(place, None if value is None else self.decode_task(value), version)
        except Exception as error:  # noqa: BLE001 - one record must not stop the work on all others
            _log.warning("%s: %s", place, error if isinstance(error, LocalError) else repr(error))
            self.claiming.discard(place)
            self.schedule.remove(place)

    def cached_record(self, choice: ClaimCandidate) -> bytes | None:
        """Return a chosen task's cached record, or None if the record has to be read from the store."""
        version, content = self._small_records.get(choice.place, (0, None))
        return content if version == choice.version else None

    def decode_task(self, content: bytes) -> T:
        """Decode the record of a task. Raises `LocalError`."""
        return cast("T", self.record.read(content))

    def on_record(self, place: RecordKey, value: bytes | None, version: int) -> None:
        """Handle a change of a related record, that is, one whose kind is in the class attribute `follows`.

        `value` is None if the record was deleted. Raises `LocalError` if the record is invalid.
        """

    def on_task(self, place: RecordKey, task: T | None, version: int) -> None:
        """Handle a change of a task's record. `task` is None if the task has finished or was removed."""
        self.claiming.discard(place)
        if task is None:
            self.schedule.remove(place)
            return
        self.schedule.put(place, task, version)
        # The response to a claim can be lost, so tasks start from the stored record instead.
        run = task.fence or version
        if task.holder and task.holder == self.claimer.mine and (place, run) not in self.running:
            self._launch_task(place, task, version, run)

    # --- running
    async def prepare_claim(self, place: RecordKey, task: T) -> Claim:
        """Return the `Claim` to commit for a task.

        Subclasses override this method if they need to read the store to build the claim.
        """
        return Claim(*self.claim(place, task))

    def claim(self, place: RecordKey, task: T) -> tuple[dict[str, bytes], list[str]]:
        """Return the records to write and the keys to delete when this node claims a task."""
        return {str(place): self.as_claimed(task).content()}, []

    def as_claimed(self, task: T) -> T:
        """Return a copy of a task's record that is marked as claimed by this node, with one more attempt."""
        return replace(task, begun=task.begun + 1, holder=self.claimer.mine, fence=0, due=0.0)

    def _launch_task(self, place: RecordKey, task: T, version: int, run: int) -> None:
        execution = asyncio.create_task(
            self.run_task(place, task, version), name=f"{place.kind}{place.key}", context=context_for(place)
        )
        self.running[place, run] = execution

        def ended(_: object) -> None:
            del self.running[place, run]
            self.wakeup.set()
            if self._holds and not any(each in self._holds for each in (place, place._replace(key=""))):
                self.retry_postponed(freed=True)
            if not execution.cancelled() and (error := execution.exception()) is not None:
                _log.error("the runner of %s failed: %r", place, error)

        execution.add_done_callback(ended)

    @abstractmethod
    async def run_task(self, place: RecordKey, task: T, version: int) -> None:
        """Run a task that this node has claimed, and store its outcome.

        Args:
            place: the key of the task's record.
            task: its record, as this node wrote it.
            version: the version of that record.
        """

    @abstractmethod
    async def fail_after_last_attempt(self, choice: ClaimCandidate, task: T) -> None:
        """Mark a task as failed, because the node that ran its last allowed attempt was lost."""

    async def stop(self) -> None:
        """Cancel all running tasks, because other nodes may now claim them."""
        running = [*self.running.values(), *(hold.probing for hold in self._holds.values() if hold.probing)]
        for execution in running:
            execution.cancel()
        if running:
            await asyncio.wait(running)
