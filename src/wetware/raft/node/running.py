"""Drives the I/O-free `Member` state machine (`core/member.py`) from an asyncio event loop.

Invariants:

1. A member runs on one event loop. Only writes to a durable log may run in a thread (`writer`).
2. The events of one loop iteration (a *turn*) are processed together, so many puts become one proposal, one
   write, and one message per peer.
3. No failure ends the host program. A member that cannot continue stops, sets `failure`, and fails its
   pending requests. An error from the state machine does not even stop the member (`replica`).
4. All tasks belong to the member and end with it.
5. With `ReadMode.SAFE`, a stall of the process counts as one tick however long it was, since a member that
   did not run learned nothing about its leader. With lease reads, every tick counts (see `rawnode`).
"""

# ruff: noqa: ASYNC109 - the deadlines are known to the group, which says what came of a request

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import random
from typing import TYPE_CHECKING, Any, Final, Self

from wetware.base.eager_tasks import exempt_own_tasks
from wetware.base.uninterrupted import shield
from wetware.errors import LocalError, WetwareError
from wetware.raft.core import ReadMode, Snapshot
from wetware.raft.node.applier import Applier
from wetware.raft.node.core.member import Member
from wetware.raft.node.errors import (
    NodeFailedError,
    StoppedError,
)
from wetware.raft.node.links import Links
from wetware.raft.node.machine import ItemMap
from wetware.raft.node.options import Options
from wetware.raft.node.store import MemoryLog
from wetware.raft.node.writer import Writer

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Coroutine, Sequence
    from types import TracebackType

    from wetware.raft.node.core.snapshots import WriteJob
    from wetware.raft.node.machine import StateMachine
    from wetware.raft.node.ports import OutcomeReceiver, PeerPort
    from wetware.raft.node.store import Store

__all__ = ["MemberRuntime"]

log: Final = logging.getLogger("wetware.raft")

_STEPS_PER_LOOP_ITERATION: Final = 4
_TICKS_BETWEEN_CLEANUPS: Final = 20


class MemberRuntime:
    """A running Raft member. The subclass in `node.py` adds the request methods.

    Args:
        node_id: the member's id: positive, below 2**64 - 2, and never used by another member of the group.
        connect: opens a transport (`PeerPort`) to a member, given the member's id.
        machine: the state machine in its initial state; by default an `ItemMap`.
        store: the log: a `DurableLog`, or by default a `MemoryLog`. The node closes it.
        founders: the voters of a new group, identical on each of them; empty for a member that will be added
            to a group. Ignored if the log is not empty.
        options: the member's settings.

    Attributes:
        id: the member's id.
        failure: the error that stopped the member, or None.
        before_responses: called in each turn, after entries were applied and before their callers are
            answered. Responses that it sends share a write with those.

    Raises:
        LocalError: the arguments contradict each other.
        CorruptLogError, DiskError: the log cannot be read.
    """

    def __init__(
        self,
        node_id: int,
        connect: Callable[[int], Awaitable[PeerPort]],
        *,
        machine: StateMachine | None = None,
        store: Store | None = None,
        founders: Sequence[int] = (),
        options: Options | None = None,
    ) -> None:
        self.id = node_id
        self.options = options or Options()
        self.machine: StateMachine = ItemMap() if machine is None else machine
        self.failure: NodeFailedError | None = None
        self.before_responses: Callable[[], None] = lambda: None
        self._store: Store = MemoryLog() if store is None else store
        if founders and not self._store.last_index():
            if node_id not in founders:
                raise LocalError(
                    f"member {node_id} is not a founder of the group; start it without `founders`, then add "
                    "it to the group"
                )
            self._bootstrap_cluster(founders)
        self.member = Member(
            node_id,
            self._store,
            self.machine,
            self.options,
            randbelow=random.SystemRandom().randrange,
            randbytes=os.urandom,
            report=_log_failure,
        )
        self._links = Links(
            self.member,
            connect,
            self.options,
            reply=self._piggyback_sender_for,
            spawn=self._start_background_task,
            disconnected=self._on_peer_disconnected,
            snapshot_sent=self._on_snapshot_sent,
        )
        self._leader_waiters: set[asyncio.Future[None]] = set()
        self._leadership = self.member.leadership
        self._paused = self._scheduled = self._had_event = False
        self._ended = False
        self._applier = Applier(self.member, self._start_background_task, self._wake, lambda: self._ended)
        self._stop = asyncio.Event()
        self._stopped = asyncio.Event()
        self._deadline_timer: asyncio.TimerHandle | None = None
        self._task_group: asyncio.TaskGroup | None = None
        self._main: asyncio.Task[None] | None = None
        self._tasks: set[asyncio.Task[None]] = set()

    def _bootstrap_cluster(self, founders: Sequence[int]) -> None:
        step = self._store.prepare(snapshot=Snapshot.for_new_cluster(founders))
        self._store.flush(step)
        self._store.publish_batch(step)

    # --- lifecycle

    async def start(self) -> None:
        """Start participating in the group.

        Raises:
            LocalError: the member was already started.
        """
        if self._main is not None:
            raise LocalError(
                "the member was already started; to restart, create a new member on the same log"
            )
        started = asyncio.Event()
        exempt_own_tasks()
        self._main = asyncio.create_task(self._run(started), name=f"raft member {self.id}")
        await started.wait()

    async def stop(self) -> None:
        """Stop, transferring leadership first if necessary. Pending requests fail with `StoppedError`."""
        if self._main is None:
            self._ended = True
            self._stopped.set()
            self._store.close()
            self._main = asyncio.create_task(asyncio.sleep(0))
            return
        if not (self._ended or self._stop.is_set() or self._paused):
            with contextlib.suppress(WetwareError):
                await self._before_stop()
        self._stop.set()
        await shield(self._main)

    async def _before_stop(self) -> None:
        """Hook that is called before a graceful stop."""

    async def stopped(self) -> None:
        """Wait until the member has stopped for any reason.

        If an error stopped it, `failure` holds the error.
        """
        await self._stopped.wait()

    def pause(self) -> None:
        """Make the member stop responding, as if its process had been suspended.

        Messages are lost, and requests wait until their deadlines.
        """
        self._paused = True

    def resume(self) -> None:
        """Undo `pause`."""
        self._paused = False
        self._wake()

    async def __aenter__(self) -> Self:
        await self.start()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self.stop()

    async def _run(self, started: asyncio.Event) -> None:
        self._loop = asyncio.get_running_loop()
        self._call_soon = self._callback_scheduler()
        self._writer = Writer(
            self._loop,
            self._on_write_done,
            f"raft-log-{self.id}",
            in_memory=isinstance(self._store, MemoryLog),
        )
        try:
            async with asyncio.TaskGroup() as group:
                self._task_group = group
                self._start_background_task(self._tick_loop)
                started.set()
                if self.member.conf_state.voters == (self.id,):
                    self.member.core.campaign()  # the only voter need not wait for an election timeout
                self._advance_now()
                await self._stop.wait()
                self._end()
                for task in list(self._tasks):
                    task.cancel()
        finally:
            self._end()
            self._task_group = None
            # Join the writer thread first: closing the log under a running write would corrupt its state.
            self._writer.close()
            self.member.log.prepare_shutdown()
            self._store.close()
            self._stopped.set()
            started.set()

    def _end(self) -> None:
        if not self._ended:
            self._ended = True
            self.member.stop()
            self._acknowledge_batches()
            self._deliver_outcomes()
            self._wake_leader_waiters()

    async def _run_guarded(self, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        try:
            await work()
        except (Exception, SystemExit) as error:  # noqa: BLE001 - invariant 3
            self._fail(error)

    def _fail(self, error: BaseException) -> None:
        if self._ended:
            return
        self._ended = True
        log.error("member %d stopped after an error", self.id, exc_info=error)
        self.failure = NodeFailedError(f"member {self.id} has failed: {error}; fix that and restart it")
        self.failure.__cause__ = error
        self.member.fail()
        self._acknowledge_batches()
        self._deliver_outcomes()
        self._wake_leader_waiters()
        self._stop.set()

    def _start_background_task(self, work: Callable[[], Coroutine[Any, Any, None]]) -> asyncio.Task[None]:
        assert self._task_group is not None, "only a running member has work"
        task = self._task_group.create_task(self._run_guarded(work))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    # --- turns

    def _wake(self) -> None:
        """Schedule a call of `Member.advance`. All events of one event loop iteration share a single call."""
        self._had_event = True
        self._schedule_iteration()

    def _callback_scheduler(self) -> Callable[[Callable[[], None]], object]:
        """Return the function that schedules a callback."""
        return self._loop.call_soon

    def _schedule_iteration(self) -> None:
        if not self._scheduled and self._task_group is not None:
            self._scheduled = True
            self._call_soon(self._run_iteration)

    def _advance_now(self) -> None:
        """Advance the member immediately."""
        self._had_event = True
        self._run_iteration()

    def _run_iteration(self) -> None:
        self._scheduled = False
        if self._ended:
            return
        member = self.member
        try:
            again = not self._paused and self._do_pending_work()
            # Not `is`: a compiled class returns a new tuple each time, and the waiters would spin.
            if member.leadership != self._leadership:
                self._leadership = member.leadership
                self._wake_leader_waiters()
            self.before_responses()
            self._deliver_outcomes()
        except (Exception, SystemExit) as error:  # noqa: BLE001 - invariant 3
            self._fail(error)
        else:
            if again:
                self._schedule_iteration()

    def _do_pending_work(self) -> bool:
        """Do the work of this event loop iteration, and return whether work remains for the next iteration.

        Messages are sent before disk writes and the state machine run, because other members are waiting for
        the messages. Likewise, callers get their results before further entries are applied.
        """
        member = self.member
        for _ in range(_STEPS_PER_LOOP_ITERATION):
            if self._had_event:
                self._had_event = False
                member.advance(self._loop.time())
                self._links.send()
                self._set_timer()
            if self._start_next_log_write():
                self._links.send()  # acknowledgements
                self._had_event = True
                if not member.has_work_to_apply:
                    continue
            if self._applier.busy or not member.has_work_to_apply:
                return False
            self._applier.begin()
            self._had_event = True
            if member.has_outcomes:
                break
        return True

    def _deliver_outcomes(self) -> None:
        outcomes = self.member.take_outcomes()
        if not outcomes:
            return
        for token, result in outcomes:
            if token is None or token.done():
                continue
            if isinstance(result, WetwareError):
                token.set_exception(result)
            else:
                token.set_result(result)
        self._flush_responses()

    def _flush_responses(self) -> None:
        """Send buffered responses now. Called after requests were answered; subclasses may override it."""

    async def _tick_loop(self) -> None:
        loop, tick = self._loop, self.options.tick
        every_tick = self.options.read_mode is ReadMode.LEASE
        due = loop.time() + tick
        count = 0
        while True:
            await asyncio.sleep(due - loop.time())
            now = loop.time()
            ticks = 1
            due += tick
            while due <= now:
                due += tick
                ticks += 1
            if self._paused:
                ticks = 0
            elif not every_tick:
                ticks = min(ticks, 1)
            self.member.tick(now, ticks)
            self._acknowledge_batches()
            self._advance_now()
            count += 1
            if not count % _TICKS_BETWEEN_CLEANUPS:
                self._links.forget_nonmembers()

    def _start_next_log_write(self) -> bool:
        """Start the next log write if no write is in progress.

        Return whether a write has finished and given the member new work.
        """
        again, member, writer = False, self.member, self._writer
        while not writer.busy and (job := member.next_write()) is not None:
            if not (job.light or writer.write(job)):
                break
            again |= member.on_write_done(job)
            if job.partial:
                return True  # let the loop run between two chunks of a snapshot
        return again

    def _on_write_done(self, job: WriteJob, error: Exception | None) -> None:
        if self._ended:
            return
        if error is not None:
            self._fail(error)
            return
        try:
            self.member.on_write_done(job)
        except Exception as failure:  # noqa: BLE001 - invariant 3
            self._fail(failure)
        else:
            self._advance_now()

    # --- peers

    def _set_timer(self) -> None:
        """Set a timer for `Member.next_deadline`, so that the member runs then even if no event arrives."""
        due, alarm = self.member.next_deadline, self._deadline_timer
        if due is None or (alarm is not None and alarm.when() <= due):
            return  # an early alarm is harmless
        if alarm is not None:
            alarm.cancel()
        self._deadline_timer = self._loop.call_at(due, self._on_timer)

    def _on_timer(self) -> None:
        self._deadline_timer = None
        self._advance_now()

    def _piggyback_sender_for(self, peer: int) -> Callable[[bytes], None] | None:  # noqa: ARG002 - used by subclasses
        """Return a function that piggybacks a batch of messages on the response to a call from `peer`.

        Return None if the peer has no pending call.
        """
        return None

    def _acknowledge_batches(self) -> None:
        """Acknowledge all pending batches from peers at once, to reduce the number of responses.

        Subclasses override this method.
        """

    def _on_peer_disconnected(self, peer: int) -> None:
        if not (self._paused or self._ended):
            self.member.on_peer_disconnected(peer)
            self._wake()

    def _on_snapshot_sent(self, peer: int, ok: bool) -> None:
        if not self._ended:
            self.member.snapshot_sent(peer, ok=ok)
            self._wake()

    # --- requests

    def _check_running(self) -> None:
        if self.failure is not None:
            raise NodeFailedError(f"member {self.id} has failed; ask another member")
        if self._ended or self._task_group is None:
            raise StoppedError(f"member {self.id} is not running; ask another member")

    def _deadline(self, timeout: float | None) -> float:
        return self._loop.time() + (self.options.timeout if timeout is None else timeout)

    def request(
        self, ask: Callable[[Any, float], None], token: OutcomeReceiver, timeout: float | None = None
    ) -> None:
        """Start a request by calling `ask(token, deadline)`. `token` later receives the outcome."""
        self._check_running()
        ask(token, self._deadline(timeout))
        self._wake()

    async def _request(self, ask: Callable[[Any, float], None], timeout: float | None) -> Any:
        self._check_running()
        token: asyncio.Future[Any] = self._loop.create_future()
        self.request(ask, token, timeout)
        return await token

    async def _wait_for_leader_change(self, timeout: float) -> None:
        """Wait until the leader or the term changes, or the timeout expires."""
        waiter: asyncio.Future[None] = self._loop.create_future()
        self._leader_waiters.add(waiter)
        try:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(timeout):
                    await waiter
        finally:
            self._leader_waiters.discard(waiter)
        self._check_running()

    def _wake_leader_waiters(self) -> None:
        for waiter in self._leader_waiters:
            if not waiter.done():
                waiter.set_result(None)


def _log_failure(what: str, error: BaseException | None) -> None:
    log.warning("%s", what, exc_info=error)
