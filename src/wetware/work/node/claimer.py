"""The claimer of a node: it claims the tasks that are due, and hands them to their runners.

`work/core/schedule.py` decides which tasks start, and one `TaskRunner` per kind runs them. Invariants:

1. A node holds one lease for all its tasks (`node_lease.py`). When the lease expires, because the node died
   or lost the store, other nodes can claim the tasks.
2. The outcome of a task is written only if its record is unchanged since the claim. So a node that was
   presumed dead cannot overwrite the work of its successor.
3. A node that has not reached the store for a whole lease period sets `cut_off`: other nodes may have its
   tasks by then. Jobs continue, since rule 2 protects their results.
4. A node whose clock has jumped too far starts nothing.
5. If a task cannot be claimed, only that task is held (`task_runner.py`). All other work continues.
6. A node neither loads nor keeps the records of finished work (`work/unfinished.py`, `sweeper.py`).

Tests: `tests/work/` and `tests/cli/test_cli_work.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import logging
import random
import time
from typing import TYPE_CHECKING, Any, Final

from wetware.base.backoff import exponential_delay
from wetware.cluster.environment import GRACE_SECONDS
from wetware.errors import BrokenError, ClosedError, LimitError, LocalError, WetwareError
from wetware.kv.core.transaction import (
    MAX_TRANSACTION_BYTES,
    MAX_TRANSACTION_KEYS,
    CompactedError,
    Space,
    Transaction,
)
from wetware.kv.named_blobs import NOT_REPLICATED
from wetware.kv.server import RESERVED_PREFIX
from wetware.work.answers import delete_messages
from wetware.work.core.groups import GROUP_CLAIM_PREFIX, group_claim_records
from wetware.work.core.records import LEASE_HOLDER_PREFIX, QUEUE_CLAIM_KEY, QueueClaim, RecordKey
from wetware.work.core.waiting import OUTCOME_NOT_STORED, WaitingReason, waiting_reason_key
from wetware.work.function_children import cancel_children
from wetware.work.node.cpu_load import CPU_SAMPLE_SECONDS
from wetware.work.node.node_lease import LEASE_CHECK_INTERVAL_SECONDS, NodeLease
from wetware.work.node.quota import WorkQuota
from wetware.work.node.sweeper import Sweeper
from wetware.work.pacing import Pacer
from wetware.work.unfinished import changes_of_work, unfinished_work

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Mapping, Sequence

    from wetware.kv.client import HeldLease
    from wetware.kv.core.transaction import Committed, Item
    from wetware.kv.internal_records import InternalRecords
    from wetware.work.core.schedule import ClaimCandidate
    from wetware.work.node.admission import AdmissionControl
    from wetware.work.node.task_runner import Claim, TaskRunner

__all__ = ["Claimer"]

RETRY_DELAY_SECONDS: Final = 0.5
"""The delay before a failed request to the store is retried."""
LAST_WRITES_SECONDS: Final = 3.0
"""How long a stopping node waits for the tasks that it has ended to store their output."""
MAX_RETRY_SECONDS_WHILE_STORE_FULL: Final = 30.0
MAX_REASONS_IN_RESERVE: Final = 1000
"""Further reasons for waiting count as new data, because an account can cause any number of them."""
MAX_TASKS_PER_CLAIM: Final = MAX_TRANSACTION_KEYS // 9
"""The maximum number of tasks in one claim, which uses up to nine keys for each, and one for the lease."""

_log = logging.getLogger("wetware.jobs")


class _LeaseLostError(Exception):
    """This node's lease has expired, so other nodes may have taken over its tasks."""


def _serializes_claims(key: str) -> bool:
    """Return whether a key is that of a `QueueClaim` or `GroupClaim` record."""
    place = RecordKey.parse(key)
    return place is not None and place.kind in (QUEUE_CLAIM_KEY, GROUP_CLAIM_PREFIX)


def _check_fits(expect: Collection[str], put: Mapping[str, bytes], delete: Collection[str]) -> None:
    """Raise `LocalError` if no store would accept a transaction, however much space it has."""
    try:
        Transaction(
            {RESERVED_PREFIX + key: 0 for key in expect},
            {RESERVED_PREFIX + key: value for key, value in put.items()},
            tuple(RESERVED_PREFIX + key for key in delete),
        ).check()
    except LimitError as error:
        raise LocalError(str(error)) from None


class Claimer:
    """Claims and runs the cluster's tasks on one node.

    Args:
        store: the job, service and function records in the key-value store.
        name: this node's peer id.
        kinds: creates the runner for each kind of task.
        quota: counts the records of accounts; by default, no account has a quota.
        admission: checks work against the node's policy; by default, all work is accepted.
        lease: the node's lease, if it has other users.
        check_placement: raises `WetwareError` unless work with this `where` is for this node.

    Attributes:
        name, quota, admission, check_placement: as above.
        mine: the number of this node's lease; 0 until it has one.
        cut_off: set while this node cannot reach the store. Other nodes may then have taken over this node's
            tasks.
    """

    def __init__(
        self,
        store: InternalRecords,
        name: str,
        kinds: Sequence[Callable[[Claimer], TaskRunner[Any]]],
        quota: WorkQuota | None = None,
        admission: AdmissionControl | None = None,
        lease: NodeLease | None = None,
        check_placement: Callable[[object], None] = lambda _where: None,
    ) -> None:
        self.check_placement = check_placement
        self._node_lease = lease or NodeLease(store, name)
        self.admission = admission
        self.quota = quota or WorkQuota(store)
        self.mine = 0
        self.cut_off = self._node_lease.cut_off
        self._stores = {space: store.with_space(space) for space in Space}
        self._store = self._stores[Space.FINISH]
        self._clock = self._node_lease.clock
        self._paused = False  # True while no tasks start because the clock is wrong
        self.name = name
        self._draining = False
        self._lease: HeldLease | None = None
        self._holder_version = 0  # of the record that names this node as the holder of its lease
        self._waiting_records: dict[str, bytes] = {}
        self._unwritten_keys: set[str] = set()
        self._waiting_records_changed = asyncio.Event()
        self._runners = [make(self) for make in kinds]
        self._followers: dict[str, list[TaskRunner[Any]]] = {}  # by the kind of record
        for runner in self._runners:
            for kind in dict.fromkeys((runner.kind, *runner.follows)):
                self._followers.setdefault(kind, []).append(runner)
        self._sweeper = Sweeper(self._store, self._now, self._may_sweep, self._report_unswept)
        self._random = random.Random()  # noqa: S311 - not used for security

    @staticmethod
    def _now() -> float:
        return time.time()

    def _may_sweep(self) -> bool:
        return not self._draining and self._clock.is_clock_trustworthy()

    def _report_unswept(self, place: RecordKey, reason: str) -> None:
        self.set_waiting_reason(
            place, WaitingReason(place.kind, self.name, reason, time.time()) if reason else None
        )

    async def run(self) -> None:
        """Claim and run tasks until cancelled."""
        logged = ""
        while True:
            try:
                await self._watch_and_run_tasks()
            except WetwareError as error:
                if str(error) != logged:
                    _log.warning("this node cannot start work for now: %s", error)
                    logged = str(error)
            except _LeaseLostError as error:
                _log.warning("%s: other nodes take over its work", error)
            except Exception:  # noqa: BLE001 - or the node would do no work from here on, and not say so
                _log.exception("the claimer of tasks failed and restarts; please report this")
            await asyncio.sleep(RETRY_DELAY_SECONDS)

    @property
    def is_draining(self) -> bool:
        """Whether this node has begun to stop."""
        return self._draining

    async def drain(self, seconds: float) -> None:
        """Stop claiming tasks, and wait up to `seconds` for the running jobs to finish and store results."""
        self._draining = True
        loop = asyncio.get_running_loop()
        deadline = loop.time() + seconds
        for runner in self._runners:
            runner.on_node_draining()
        await self._wait_for_tasks(seconds)
        for runner in self._runners:
            runner.on_node_drained()
        await self._wait_for_tasks(deadline - loop.time())
        for runner in self._runners:
            runner.on_node_stopping()
        if runs := self._tasks_to_finish():
            await asyncio.wait(runs, timeout=LAST_WRITES_SECONDS)

    async def leave(self) -> None:
        """Give the running jobs the default time to finish, unless `drain` has given them another."""
        if not self._draining:
            self._draining = True
            await self._wait_for_tasks(GRACE_SECONDS)
            if self._tasks_to_finish():
                _log.warning("the node ends unfinished work: give it more time with `cluster.drain(seconds)`")
                await self.drain(0)

    def _tasks_to_finish(self) -> list[asyncio.Future[None]]:
        return [run for runner in self._runners for run in runner.tasks_to_finish]

    async def _wait_for_tasks(self, seconds: float) -> None:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                while True:
                    if runs := self._tasks_to_finish():
                        await asyncio.wait(runs)
                    elif self.mine and any(runner.claiming for runner in self._runners):
                        await asyncio.sleep(RETRY_DELAY_SECONDS / 10)
                    else:
                        break

    def set_waiting_reason(self, target: RecordKey, waiting: WaitingReason | None) -> None:
        """Record why this node is not starting a task or a whole queue. None clears the reason."""
        key = waiting_reason_key(target, self.name)
        if waiting is None:
            self._waiting_records.pop(key, None)
        else:
            self._waiting_records[key] = waiting.content()
        self._unwritten_keys.add(key)
        self._waiting_records_changed.set()

    async def _write_waiting_reasons(self) -> None:
        """Write the reasons why this node is not starting tasks.

        The records expire with this node's lease.
        """
        self._unwritten_keys = set(self._waiting_records)
        while True:
            self._waiting_records_changed.clear()
            while self._unwritten_keys:
                key = self._unwritten_keys.pop()
                try:
                    if key in self._waiting_records:
                        await self._take_lease()
                    if key in self._waiting_records:
                        are_few = len(self._waiting_records) <= MAX_REASONS_IN_RESERVE
                        store = self._stores[Space.FINISH if are_few else Space.NEW_DATA]
                        await store.put(key, self._waiting_records[key], lease=self._lease)
                    else:
                        await self._store.delete(key)
                except BrokenError, ClosedError:
                    self._unwritten_keys.add(key)
                    await asyncio.sleep(RETRY_DELAY_SECONDS)
                except WetwareError as error:  # the store is full; the log has the reason
                    _log.debug("cannot store why work waits: %s", error)
            await self._waiting_records_changed.wait()

    async def _watch_and_run_tasks(self) -> None:
        """Watch the store, and claim and run tasks, until this node loses its lease."""
        self.mine = 0
        try:
            async with asyncio.TaskGroup() as tasks:
                tasks.create_task(self._watch_records())
                tasks.create_task(self._monitor_lease())
                tasks.create_task(self._write_waiting_reasons())
                tasks.create_task(self._sweeper.run())
                for runner in self._runners:
                    tasks.create_task(self._claim_loop(runner))
        except BaseExceptionGroup as group:
            raise group.exceptions[0] from None
        finally:
            try:
                await asyncio.gather(*(runner.stop() for runner in self._runners))
            finally:
                self._node_lease.release(self._lease)  # this frees the tasks that were just stopped

    async def _take_lease(self) -> None:
        if not self.mine:
            lease = await self._node_lease.take()
            if not self.mine:
                self.mine, self._lease, self._holder_version = lease.number, lease, self._node_lease.version

    async def _monitor_lease(self) -> None:
        """Raise `_LeaseLostError` once the lease has ended. Meanwhile, resume the work that can continue."""
        while not self.mine or self._lease is self._node_lease.held:
            for runner in self._runners:
                runner.retry_postponed()
            if self._clock.is_clock_trustworthy() and self._paused:
                self._paused = False
                self._wake()
            await asyncio.sleep(LEASE_CHECK_INTERVAL_SECONDS)
        raise _LeaseLostError("this node's lease has expired")

    # --- watching the store
    async def _watch_records(self) -> None:
        """Keep the schedulers in sync with the store. Reload all records if the watch has missed changes."""
        pacer = Pacer()
        while True:
            try:
                since = await self._store.revision()
                self.quota.reset_usage()
                for runner in self._runners:
                    runner.clear_cached_records()
                async for item in unfinished_work(self._store, self._followers, self._sweeper.on_unread):
                    await pacer.before(item.value, item.version)
                    # A `QueueClaim` record that is newer than the tasks loaded so far would let a claim
                    # exceed the queue's limit. The watch delivers it later, after the tasks that were
                    # claimed with it.
                    if item.version <= since or not _serializes_claims(item.key):
                        self._dispatch_change(item.key, item.value, item.version, item.created)
                for runner in self._runners:
                    runner.on_synced()
                self._wake()
                while True:
                    events, since = await changes_of_work(self._store, self._followers, since)
                    for key, value, version in events:
                        await pacer.before(value, version)
                        if value is None and key == f"{LEASE_HOLDER_PREFIX}{self.mine}":
                            raise _LeaseLostError("this node's lease has expired")
                        self._dispatch_change(key, value, version)
            except BrokenError, ClosedError, CompactedError:
                await asyncio.sleep(RETRY_DELAY_SECONDS)

    def _wake(self) -> None:
        for runner in self._runners:
            runner.wakeup.set()

    def _dispatch_change(self, key: str, value: bytes | None, version: int, created: int = 0) -> None:
        if (place := RecordKey.parse(key)) is not None:
            if not created:  # a change, not a loaded record
                self.quota.record_change(place, value, version)
                self._sweeper.on_change(place, value)
            for runner in self._followers.get(place.kind, ()):
                if created and place.kind == runner.kind:
                    runner.schedule.set_creation_version(place, created)
                runner.on_change(place, value, version)
                runner.wakeup.set()
        elif key.startswith(LEASE_HOLDER_PREFIX):
            number = int(key.removeprefix(LEASE_HOLDER_PREFIX))
            for runner in self._runners:
                (runner.schedule.on_lease_expired if value is None else runner.schedule.on_lease_granted)(
                    number
                )
            self._wake()

    # --- claiming
    async def _claim_loop(self, runner: TaskRunner[Any]) -> None:
        """Claim tasks of one kind whenever the runner is below its concurrency limit."""
        while True:
            runner.wakeup.clear()
            self._paused = self._paused or not self._clock.is_clock_trustworthy()
            stopped, slots = self._paused or self._draining, min(runner.free_slots, MAX_TASKS_PER_CLAIM)
            runner.schedule.me = self.mine
            if not stopped and (
                choices := runner.schedule.choose_tasks(
                    time.time(), slots, self._random.randrange, runner.extra_slots_per_account()
                )
            ):
                for choice in choices[MAX_TASKS_PER_CLAIM:]:
                    runner.schedule.release_chosen_task(choice)
                await self._claim_or_release_tasks(runner, choices[:MAX_TASKS_PER_CLAIM])
                continue
            due = None if stopped else runner.schedule.next_deadline
            wait = None if due is None else due - time.time()
            if not stopped and slots <= 0 and runner.schedule.has_ready_tasks:  # the CPU may become idle
                wait = CPU_SAMPLE_SECONDS
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(wait):
                    await runner.wakeup.wait()

    async def _claim_or_release_tasks(self, runner: TaskRunner[Any], choices: list[ClaimCandidate]) -> None:
        queues = {choice.place._replace(key="") for choice in choices}
        refused = {queue.queue for queue in queues if not runner.accept_or_postpone_queue(queue)}
        for choice in choices:
            if choice.place.queue in refused:
                runner.schedule.release_chosen_task(choice)
        if not (choices := [choice for choice in choices if choice.place.queue not in refused]):
            return
        runner.claiming.update(choice.place for choice in choices)
        claimed = 0
        try:
            if not self.mine:
                await self._take_lease()
            claimed = await self._claim_tasks(runner, choices)
        except BrokenError, ClosedError:
            await asyncio.sleep(RETRY_DELAY_SECONDS)
        except LimitError as error:  # the store is full: giving up the lease would end the running tasks
            for queue in queues:
                runner.postpone(queue, error)
        if claimed < len(choices):
            free = await self._filter_unclaimed_tasks(choices)
            for choice in choices:
                if choice in free:
                    runner.claiming.discard(choice.place)
                runner.schedule.release_chosen_task(choice, changed=choice not in free)

    async def _claim_tasks(self, runner: TaskRunner[Any], choices: list[ClaimCandidate]) -> int:
        """Claim the chosen tasks that are still unclaimed, and return how many were claimed.

        The tasks start when the watch delivers the changed records.
        """
        wanted: dict[str, tuple[ClaimCandidate, Claim]] = {}
        size, pacer = 0, Pacer()
        for choice, content in await self._records(runner, choices):
            if size > MAX_TRANSACTION_BYTES // 2:
                break
            await pacer.before(content, choice.version)
            try:
                task = runner.decode_task(content)
                if choice.last:
                    await runner.fail_after_last_attempt(choice, task)
                    continue
                await runner.check_task(choice.place, task)
                claim = await runner.prepare_claim(choice.place, task)
                _check_fits([choice.group_claim.key] if choice.group_claim else [], claim.put, claim.delete)
            except BrokenError, ClosedError:
                raise
            except Exception as error:  # noqa: BLE001 - rule 5
                runner.postpone(choice.place, error)
                continue
            size += sum(len(value) + 4 * len(key) for key, value in claim.put.items())
            if not wanted or size <= MAX_TRANSACTION_BYTES // 2:
                wanted[str(choice.place)] = choice, claim
        own_key = f"{LEASE_HOLDER_PREFIX}{self.mine}"
        while wanted:
            expect = {key: choice.version for key, (choice, _) in wanted.items()}
            expect |= {
                f"{LEASE_HOLDER_PREFIX}{choice.holder}": 0 for choice, _ in wanted.values() if choice.holder
            }
            # A claim that is delayed until the lease has expired would use up an attempt that never starts.
            expect[own_key] = self._holder_version
            puts = {key: value for _, claim in wanted.values() for key, value in claim.put.items()}
            deletes = [key for _, claim in wanted.values() for key in claim.delete]
            queue_claims = {
                f"{choice.place.queue}{QUEUE_CLAIM_KEY}": choice.queue_claim
                for choice, _ in wanted.values()
                if choice.queue_claim
            }
            group_claims = [choice.group_claim for choice, _ in wanted.values() if choice.group_claim]
            expect |= {update.key: update.version for update in group_claims}
            puts |= group_claim_records(group_claims)
            expect |= {key: update.version for key, update in queue_claims.items()}
            puts |= {key: QueueClaim(update.until).content() for key, update in queue_claims.items()}
            outcome = await self._stores[runner.claim_space].commit(expect=expect, put=puts, delete=deletes)
            if outcome:
                return len(wanted)
            versions = {item.key: item.version for item in outcome.found}
            if versions.get(own_key) != self._holder_version:
                raise _LeaseLostError("this node's lease has expired")
            wanted = {
                key: (choice, claim)
                for key, (choice, claim) in wanted.items()
                if versions.get(key) == choice.version
                and f"{LEASE_HOLDER_PREFIX}{choice.holder}" not in versions
                and (
                    not choice.group_claim
                    or versions.get(choice.group_claim.key, 0) == choice.group_claim.version
                )
                and (
                    not choice.queue_claim
                    or versions.get(f"{choice.place.queue}{QUEUE_CLAIM_KEY}", 0) == choice.queue_claim.version
                )
            }
        return 0

    async def _records(
        self, runner: TaskRunner[Any], choices: list[ClaimCandidate]
    ) -> list[tuple[ClaimCandidate, bytes]]:
        """Pair each chosen task with its record, omitting tasks whose record is known to have changed."""
        found = {choice: runner.cached_record(choice) for choice in choices}
        if large := [choice for choice, content in found.items() if content is None]:
            read = {(item.key, item.version): item.value for item in await self._read_task_records(large)}
            found |= {choice: read.get((str(choice.place), choice.version)) for choice in large}
        return [(choice, content) for choice, content in found.items() if content is not None]

    async def _filter_unclaimed_tasks(self, choices: list[ClaimCandidate]) -> list[ClaimCandidate]:
        """Return the chosen tasks that no node has claimed, judging by their record versions."""
        while True:
            try:
                versions = {item.key: item.version for item in await self._read_task_records(choices)}
            except BrokenError, ClosedError:
                await asyncio.sleep(RETRY_DELAY_SECONDS)
            else:
                return [choice for choice in choices if versions.get(str(choice.place)) == choice.version]

    async def _read_task_records(self, choices: list[ClaimCandidate]) -> list[Item]:
        return await self._store.get_all([str(choice.place) for choice in choices])

    @staticmethod
    async def retrying[T](request: Callable[[], Awaitable[T]]) -> T:
        """Repeat a request until the store responds.

        The calling task is cancelled if this node loses its lease.
        """
        while True:
            try:
                return await request()
            except BrokenError, ClosedError:
                await asyncio.sleep(RETRY_DELAY_SECONDS)

    async def read_record(self, key: str) -> Item | None:
        """Read a record, retrying until the store responds."""
        return await self.retrying(lambda: self._store.get(key))

    async def list_records(self, prefix: str) -> AsyncIterator[Item]:
        """Yield the records with a prefix, retrying like `read_record`."""
        last = ""
        while True:
            try:
                async for item in self._store.items(prefix):
                    if item.key > last:
                        last = item.key
                        yield item
            except BrokenError, ClosedError:
                await asyncio.sleep(RETRY_DELAY_SECONDS)
            else:
                return

    async def write_records(
        self,
        expect: Mapping[str, int],
        put: Mapping[str, bytes],
        delete: Collection[str] = (),
        blobs: Collection[str] = (),
        *,
        leased: bool = False,
        space: Space = Space.FINISH,
    ) -> Committed:
        """Write the outcome of a task, retrying until the store responds.

        The calling task is cancelled if this node loses its lease. A successful write may be reported as
        failed: if its response is lost, the retry fails the version check. With `leased`, the records
        expire with this node's lease, and the write fails if that has ended.
        """
        lease = self._lease if leased else None
        if leased:
            expect = {**expect, f"{LEASE_HOLDER_PREFIX}{self.mine}": self._holder_version}
        waiting: RecordKey | None = None
        try:
            while True:
                try:
                    return await self._stores[space].commit(
                        expect=expect, put=put, delete=delete, lease=lease, blobs=blobs
                    )
                except (BrokenError, ClosedError) as error:
                    if error.error_code == NOT_REPLICATED and waiting is None:
                        waiting = self._report_unstored_outcome(next(iter(expect), ""), error)
                await asyncio.sleep(RETRY_DELAY_SECONDS)
        finally:
            if waiting is not None:
                self.set_waiting_reason(waiting, None)

    def _report_unstored_outcome(self, key: str, error: Exception) -> RecordKey | None:
        if (place := RecordKey.parse(key)) is not None:
            task, reason = f"{place.kind}{place.key}", f"{OUTCOME_NOT_STORED}: {error}"
            self.set_waiting_reason(place, WaitingReason(task, self.name, reason, time.time()))
        return place

    async def write_when_possible(
        self,
        expect: Mapping[str, int],
        put: Mapping[str, bytes],
        delete: Collection[str] = (),
        blobs: Collection[str] = (),
        *,
        leased: bool = False,
    ) -> Committed:
        """Like `write_records`, but also retry while the store is full, or the task would run again."""
        for attempt in itertools.count():
            try:
                return await self.write_records(expect, put, delete, blobs, leased=leased)
            except LimitError as error:
                if not attempt:
                    _check_fits(expect, put, delete)  # or it would wait forever
                    _log.warning("cannot store the outcome of %s yet: %s", next(iter(expect)), error)
                await asyncio.sleep(
                    exponential_delay(attempt, RETRY_DELAY_SECONDS, MAX_RETRY_SECONDS_WHILE_STORE_FULL)
                )
        raise AssertionError("unreachable")

    async def cancel_children(self, function: RecordKey) -> None:
        """Cancel the functions that a function has started, retrying until the store accepts that."""
        while True:
            try:
                return await cancel_children(self._store, function.key, queue=function.queue)
            except BrokenError, ClosedError, LimitError:
                await asyncio.sleep(RETRY_DELAY_SECONDS)

    async def delete_messages(self, function: RecordKey) -> None:
        """Delete the messages that an ended function has left behind, retrying until the store responds."""
        await self.retrying(lambda: delete_messages(self._store, function.key, queue=function.queue))
