"""A node's part in the work of its cluster: it claims tasks that are due, and has them done.

Rules that hold here:

1. A node holds one lease for all its tasks, from the first one on: where there are none, the store is left
   alone. When the lease ends, with the node or for want of the store, the tasks are free for others
   (test_no_job_is_lost_with_a_node).
2. What comes of a task is written only if its record is as this node has left it. So a node that was taken
   for dead writes nothing over the work of the one that came after it
   (test_no_job_is_lost_and_each_has_one_result).
3. A node that has not reached the store for as long as its lease lasts without it says so (`cut_off`): by
   then others may have its tasks. Jobs go on, since their results are compared.
4. Which tasks are begun is decided in `work/core/schedule.py`; what is done with those of one kind,
   by its `TaskRunner`.
5. A node whose clock has jumped too far begins nothing (test_a_clock_that_jumps_by_a_year).
6. A task that cannot be claimed is held alone (`task_runner.py`); all other work continues.

The named tests are in `tests/cli/test_cli_work.py` and `tests/work/`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import random
import time
from typing import TYPE_CHECKING, Any, Final

from wetware.errors import BrokenError, ClosedError, LimitError, WetwareError
from wetware.kv.core.transaction import MAX_KEYS, MAX_TRANSACTION, CompactedError, Transaction
from wetware.kv.server import RESERVED
from wetware.work.answers import remove_all
from wetware.work.core.quota import WorkQuota
from wetware.work.core.records import HOLDERS, TURN, WORK, Place, Turn
from wetware.work.core.waiting import waiting_key
from wetware.work.node.clock_watch import ClockWatch
from wetware.work.node.cpu_load import SAMPLE_SECONDS

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Mapping, Sequence

    from wetware.kv.client import HeldLease
    from wetware.kv.core.transaction import Committed, Item
    from wetware.kv.own_records import OwnRecords
    from wetware.work.core.schedule import Choice
    from wetware.work.core.waiting import Waiting
    from wetware.work.node.admission import Admission
    from wetware.work.node.task_runner import Claim, TaskRunner

__all__ = ["Worker"]

SECONDS: Final = 6.0
"""The lease's time where this node cannot be reached."""
PAUSE: Final = 0.5
"""Seconds before the store is asked again when it has failed."""
LOOK: Final = 1.0
"""Seconds between two questions whether this node still has its lease."""
AT_ONCE: Final = MAX_KEYS // 8
"""The maximum number of tasks in one claim, which names up to eight keys for each."""

_log = logging.getLogger("wetware.jobs")


class _LostError(Exception):
    """This node's lease has ended, or may have: others may have its tasks."""


class Worker:
    """The part of one node in the work of its cluster.

    Args:
        store: the part of the cluster's store that has the records of work.
        name: the name of this node.
        kinds: what is done with each kind of task.
        quota: counts the records of accounts; by default, none has a limit.
        admission: checks work against the node's policy; by default, all is accepted.

    Attributes:
        name, quota, admission: the same.
        mine: the number of this node's lease; 0 before there is one.
        cut_off: set while others may have the tasks of this node, since it does not reach the store.
    """

    def __init__(
        self,
        store: OwnRecords,
        name: str,
        kinds: Sequence[Callable[[Worker], TaskRunner[Any]]],
        quota: WorkQuota | None = None,
        admission: Admission | None = None,
    ) -> None:
        self.admission = admission
        self.quota = quota or WorkQuota()
        self.mine = 0
        self.cut_off = asyncio.Event()
        self._store = store
        self._clock = ClockWatch()
        self._paused = False  # whether tasks were left alone, since the clock is wrong
        self.name = name
        self._draining = False
        self._lease: HeldLease | None = None
        self._notes: dict[str, bytes] = {}
        self._unwritten: set[str] = set()
        self._notes_changed = asyncio.Event()
        self._held = contextlib.AsyncExitStack()
        self._leasing = asyncio.Lock()
        self._runners = [make(self) for make in kinds]
        self._random = random.Random()  # noqa: S311 - which task comes first is no secret

    async def run(self) -> None:
        """Work until cancelled."""
        told = ""
        while True:
            try:
                async with contextlib.AsyncExitStack() as self._held:
                    await self._follow_and_work()
            except WetwareError as error:
                if str(error) != told:
                    _log.warning("nothing is begun here for now: %s", error)
                    told = str(error)
            except _LostError as error:
                _log.warning("%s: others have its work", error)
            except Exception:  # noqa: BLE001 - or the node would do no work from here on, and not say so
                _log.exception("the job worker failed and restarts; please report this")
            await asyncio.sleep(PAUSE)

    async def drain(self, seconds: float) -> None:
        """Claim no more tasks, and wait for at most `seconds` until the running jobs have their results."""
        self._draining = True
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                while True:
                    if runs := [run for runner in self._runners for run in runner.finishing]:
                        await asyncio.wait(runs)
                    elif self.mine and any(runner.claiming for runner in self._runners):
                        await asyncio.sleep(PAUSE / 10)
                    else:
                        return

    def note(self, target: Place, waiting: Waiting | None) -> None:
        """Store why this node does not start a task or a queue; None deletes the record."""
        key = waiting_key(target, self.name)
        if waiting is None:
            self._notes.pop(key, None)
        else:
            self._notes[key] = waiting.content()
        self._unwritten.add(key)
        self._notes_changed.set()

    async def _write_notes(self) -> None:
        """Write what `note` was given, under this node's lease, so that the records end with the node."""
        self._unwritten = set(self._notes)
        while True:
            self._notes_changed.clear()
            while self._unwritten:
                key = self._unwritten.pop()
                try:
                    if key in self._notes:
                        await self._take_lease()
                    if key in self._notes:
                        await self._store.put(key, self._notes[key], lease=self._lease)
                    else:
                        await self._store.delete(key)
                except (BrokenError, ClosedError):
                    self._unwritten.add(key)
                    await asyncio.sleep(PAUSE)
                except WetwareError as error:  # the store is full; the log has the reason
                    _log.debug("cannot store why work waits: %s", error)
            await self._notes_changed.wait()

    async def _follow_and_work(self) -> None:
        """Work for as long as the lease lasts."""
        self.mine = 0
        try:
            async with asyncio.TaskGroup() as tasks:
                tasks.create_task(self._follow())
                tasks.create_task(self._keep_contact())
                tasks.create_task(self._write_notes())
                for runner in self._runners:
                    tasks.create_task(self._work(runner))
        except BaseExceptionGroup as group:
            raise group.exceptions[0] from None
        finally:
            await asyncio.gather(*(runner.stop() for runner in self._runners))

    async def _take_lease(self) -> None:
        async with self._leasing:  # one for all kinds
            if not self.mine:
                lease = await self._held.enter_async_context(self._store.lease(SECONDS))
                await self._store.put(f"{HOLDERS}{lease.number}", self.name, lease=lease)
                self.mine, self._lease = lease.number, lease

    async def _keep_contact(self) -> None:
        """Ask the store now and then whether this node still has its lease (rule 3)."""
        loop = asyncio.get_running_loop()
        reached = loop.time()
        while True:
            asked = loop.time()
            for runner in self._runners:
                runner.review_holds()
            if self._clock.is_right() and self._paused:
                self._paused = False
                self._wake()
            with contextlib.suppress(BrokenError, ClosedError, TimeoutError):
                async with asyncio.timeout_at(max(reached, asked - LOOK) + SECONDS):
                    if self.mine and await self._store.get(f"{HOLDERS}{self.mine}") is None:
                        raise _LostError("the store has taken this node for dead")
                reached = asked
            if loop.time() < reached + SECONDS:
                self.cut_off.clear()
                await asyncio.sleep(LOOK)
            else:
                self.cut_off.set()
                await asyncio.sleep(PAUSE)

    # --- what there is
    async def _follow(self) -> None:
        """Keep the schedules as the store is; where changes were missed, read it all again."""
        while True:
            try:
                since = await self._store.revision()
                self.quota.forget()
                for runner in self._runners:
                    runner.forget()
                # the holders first: a task is free where its holder is not known
                for prefix in (HOLDERS, WORK):
                    async for item in self._store.items(prefix):
                        # A turn that is newer than the tasks read so far would let a bound be broken: the
                        # watch tells of it, after the tasks that it was taken for.
                        if item.version <= since or not item.key.endswith(f"/{TURN}"):
                            self._take(item.key, item.value, item.version, item.created)
                for runner in self._runners:
                    runner.told_all()
                self._wake()
                async for key, value, version in self._store.watch(since=since):
                    if value is None and key == f"{HOLDERS}{self.mine}":
                        raise _LostError("the store has taken this node for dead")
                    self._take(key, value, version)
            except (BrokenError, ClosedError, CompactedError):
                await asyncio.sleep(PAUSE)

    def _wake(self) -> None:
        for runner in self._runners:
            runner.news.set()

    def _take(self, key: str, value: bytes | None, version: int, created: int = 0) -> None:
        if key.startswith(HOLDERS):
            number = int(key.removeprefix(HOLDERS))
            for runner in self._runners:
                (runner.schedule.lost if value is None else runner.schedule.lives)(number)
            self._wake()
            return
        if (place := Place.of(key)) is not None:
            self.quota.take(place, value)
            for runner in self._runners:
                if created and place.kind == runner.kind:
                    runner.schedule.created(place, created)
                if place.kind == runner.kind or place.kind in runner.follows:
                    runner.take(place, value, version)
                    runner.news.set()

    # --- what is done
    async def _work(self, runner: TaskRunner[Any]) -> None:
        """Claim tasks of one kind while there is room for them."""
        while True:
            runner.news.clear()
            self._paused = self._paused or not self._clock.is_right()
            stopped, room = self._paused or self._draining, min(runner.room_left, AT_ONCE)
            runner.schedule.me = self.mine
            if not stopped and (
                choices := runner.schedule.next(
                    time.time(), room, self._random.randrange, runner.spare_room()
                )
            ):
                for choice in choices[AT_ONCE:]:
                    runner.schedule.give_back(choice)
                await self._claim_or_give_back(runner, choices[:AT_ONCE])
                continue
            due = None if stopped else runner.schedule.wakes_at
            wait = None if due is None else due - time.time()
            if not stopped and room <= 0 and runner.schedule.has_ready:  # the CPU may become idle
                wait = SAMPLE_SECONDS
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(wait):
                    await runner.news.wait()

    async def _claim_or_give_back(self, runner: TaskRunner[Any], choices: list[Choice]) -> None:
        queues = {choice.place._replace(key="") for choice in choices}
        refused = {queue.queue for queue in queues if not runner.admits(queue)}
        for choice in choices:
            if choice.place.queue in refused:
                runner.schedule.give_back(choice)
        if not (choices := [choice for choice in choices if choice.place.queue not in refused]):
            return
        runner.claiming.update(choice.place for choice in choices)
        claimed = 0
        try:
            if not self.mine:
                await self._take_lease()
            claimed = await self._claim(runner, choices)
        except (BrokenError, ClosedError):
            await asyncio.sleep(PAUSE)
        except LimitError as error:  # the store is full: giving up the lease would end the running tasks
            for queue in queues:
                runner.hold(queue, error)
        if claimed < len(choices):
            free = await self._left(choices)
            for choice in choices:
                if choice in free:
                    runner.claiming.discard(choice.place)
                runner.schedule.give_back(choice, changed=choice not in free)

    async def _claim(self, runner: TaskRunner[Any], choices: list[Choice]) -> int:
        """Write this node into the records of tasks, as far as nobody was faster; `_take` begins them.

        Returns the number of tasks that this node has got.
        """
        wanted: dict[str, tuple[Choice, Claim]] = {}
        size = 0
        for item in await self._items(choices):
            choice = next(each for each in choices if str(each.place) == item.key)
            if item.version != choice.version or size > MAX_TRANSACTION // 2:
                continue
            try:
                task = runner.read(item.value)
                if choice.last:
                    await runner.give_up(choice, task)
                    continue
                await runner.check_task(choice.place, task)
                claim = await runner.prepare_claim(choice.place, task)
                Transaction({}, {RESERVED + key: value for key, value in claim.put.items()}).check()
            except (BrokenError, ClosedError):
                raise
            except Exception as error:  # noqa: BLE001 - rule 6
                runner.hold(choice.place, error)
                continue
            size += sum(len(value) + 4 * len(key) for key, value in claim.put.items())
            if not wanted or size <= MAX_TRANSACTION // 2:
                wanted[item.key] = choice, claim
        while wanted:
            expect = {key: choice.version for key, (choice, _) in wanted.items()}
            expect |= {f"{HOLDERS}{choice.holder}": 0 for choice, _ in wanted.values() if choice.holder}
            puts = {key: value for _, claim in wanted.values() for key, value in claim.put.items()}
            deletes = [key for _, claim in wanted.values() for key in claim.delete]
            turns = {
                f"{choice.place.queue}{TURN}": choice.turn for choice, _ in wanted.values() if choice.turn
            }
            expect |= {key: turn.version for key, turn in turns.items()}
            puts |= {key: Turn(turn.until).content() for key, turn in turns.items()}
            outcome = await self._store.commit(expect=expect, put=puts, delete=deletes)
            if outcome:
                return len(wanted)
            versions = {item.key: item.version for item in outcome.found}
            wanted = {
                key: (choice, claim)
                for key, (choice, claim) in wanted.items()
                if versions.get(key) == choice.version
                and f"{HOLDERS}{choice.holder}" not in versions
                and (not choice.turn or versions.get(f"{choice.place.queue}{TURN}", 0) == choice.turn.version)
            }
        return 0

    async def _left(self, choices: list[Choice]) -> list[Choice]:
        """The chosen tasks whose records are as they were: nobody has claimed them."""
        while True:
            try:
                versions = {item.key: item.version for item in await self._items(choices)}
            except (BrokenError, ClosedError):
                await asyncio.sleep(PAUSE)
            else:
                return [choice for choice in choices if versions.get(str(choice.place)) == choice.version]

    async def _items(self, choices: list[Choice]) -> list[Item]:
        return await self._store.get_all([str(choice.place) for choice in choices])

    async def read(self, key: str) -> Item | None:
        """A record, however long the store takes: the caller ends with the lease."""
        while True:
            try:
                return await self._store.get(key)
            except (BrokenError, ClosedError):
                await asyncio.sleep(PAUSE)

    async def write(
        self,
        expect: Mapping[str, int],
        put: Mapping[str, bytes],
        delete: Collection[str] = (),
        blobs: Collection[str] = (),
    ) -> Committed:
        """Write what has come of a task, however long the store takes: the caller ends with the lease.

        Where the answer was lost, the next try finds other versions: a write that has happened may be told as
        one that has not.
        """
        while True:
            try:
                return await self._store.commit(expect=expect, put=put, delete=delete, blobs=blobs)
            except (BrokenError, ClosedError):
                await asyncio.sleep(PAUSE)

    async def clear(self, prefix: str) -> None:
        """Remove all records whose keys begin so, however long the store takes."""
        while True:
            try:
                return await remove_all(self._store, prefix)
            except (BrokenError, ClosedError):
                await asyncio.sleep(PAUSE)
