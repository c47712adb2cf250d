"""Runs the turns of one class on this node, for the keys that it owns.

`core/turn.py` decides what a turn reads and commits, and `core/turn_queue.py` when it starts. Invariants:

1. A turn that has started runs to its end, even if its caller leaves. A waiting call is then dropped.
2. A read-only turn commits nothing, whatever its process returns.
3. When a key moves to another node during a turn, this node locks it until that turn has ended. The lock only
   spares the turn a repetition: the commit is safe without it.
4. A wait for a key that the caller itself holds fails at once. Any other awaited call fails once one
   turn has kept it waiting for its timeout, which ends every deadlock.

Tests: `tests/durable_actors/test_durable_simulation.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import enum
import math
from collections import Counter
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple, Protocol

from wetware.base.guest_protocol.turns import SHOW_METHOD
from wetware.base.metrics import Histogram
from wetware.durable_actors.core.records import ClassKeys
from wetware.durable_actors.core.routing import Routes
from wetware.durable_actors.core.row_view import MAX_REPLACED_BYTES, RowView
from wetware.durable_actors.core.turn import (
    DELETE_METHOD,
    Outcome,
    Reply,
    Response,
    Seen,
    Status,
    after_sweep,
    answer_without_running,
    failure,
    frees_space,
    is_void,
    keys_to_read,
    renewal_for,
    response_after,
    within_limits,
    writes_for,
)
from wetware.durable_actors.core.turn_queue import TurnQueue
from wetware.durable_actors.node.account_records import conflict_of
from wetware.durable_actors.node.row_reader import RowReader, RowViews, StaleRowsError
from wetware.durable_actors.node.turn_process import Turn
from wetware.errors import BrokenError, ClosedError, LimitError, LocalError, WetwareError
from wetware.kv.core.transaction import Space

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    from wetware.durable_actors.core.turn import Request
    from wetware.durable_actors.core.turn_queue import Ticket
    from wetware.durable_actors.deployment import ClassSettings
    from wetware.durable_actors.node.account_records import AccountRecords
    from wetware.work.core.replicas import RunId

__all__ = ["ClassHost", "ClassStats", "LocalReplica", "Surroundings", "TurnResult", "not_registered"]

MAX_CONFLICTS: Final = 3
"""After so many, the call is routed again: another node evidently runs turns of its key."""
_LOCK_POLL_SECONDS: Final = 0.1
_UNLOCK_WAIT_SECONDS: Final = 1.0
_CONTENDED: Final = Response(Status.UNKNOWN, reason="another node keeps changing its key")
_MOVED: Final = Response(Status.NOT_RUN, reason="its key is moving to another replica")


def not_registered(name: str) -> LocalError:
    """Return the error for a class that has no code."""
    return LocalError(f"the class {name!r} is not registered: call `actors.register`, or `ww actor register`")


class _Pool(Protocol):
    def __len__(self) -> int: ...

    async def run(self, turn: Turn) -> Outcome: ...


class Surroundings(NamedTuple):
    """What a class needs of its node.

    Attributes:
        me: the node's peer id.
        clock: returns the time in seconds since the epoch.
        lock: returns a context in which a record exists under the node's lease, with `me` as its value.
    """

    me: str
    clock: Callable[[], float]
    lock: Callable[[str], contextlib.AbstractAsyncContextManager[object]]


@dataclass(eq=False, slots=True)
class LocalReplica:
    """A replica on this node.

    Attributes:
        turns: the tasks of its running turns.
        is_draining: whether it has stopped taking new ones.
    """

    settings: ClassSettings
    pool: _Pool
    turns: set[asyncio.Task[Response]] = field(default_factory=set)
    is_draining: bool = False

    def is_read_only(self, request: Request) -> bool:
        """Return whether a call needs neither its key nor a commit. A message must be deleted."""
        return request.message is None and self.forbids_writes(request.method)

    def forbids_writes(self, method: str) -> bool:
        """Return whether a method is marked as read-only."""
        return method in self.settings.read_only or method == SHOW_METHOD

    async def drain(self) -> None:
        """Take no new turns, and wait for the running ones."""
        self.is_draining = True
        while self.turns:  # they may await further ones
            await asyncio.wait(self.turns)


class TurnResult(enum.StrEnum):
    """How a run of a method has ended."""

    COMMITTED = enum.auto()
    UNCHANGED = enum.auto()
    FAILED = enum.auto()
    CONFLICT = enum.auto()


@dataclass(slots=True)
class ClassStats:
    """What this node has done for a class: the runs of its methods, and their durations."""

    results: Counter[TurnResult] = field(default_factory=Counter)
    seconds: Histogram = field(default_factory=Histogram)


@dataclass(eq=False, slots=True)
class _Call:
    """An attempt on this node.

    Attributes:
        started: gets the task of its turn, or None if the key has moved while it waited.
        has_run: whether its method may have started. Its id must not change after that.
        is_abandoned: whether its caller has stopped waiting.
    """

    request: Request
    is_read_only: bool
    started: asyncio.Future[asyncio.Task[Response] | None]
    has_run: bool = False
    is_abandoned: bool = False


class ClassHost:
    """One class, as this node knows it. It may have no replica here.

    Attributes:
        routes: the ready replicas on all nodes.
        replicas: those on this node, by their runs.
        known_locks: see `sweep_locks`.
    """

    def __init__(self, name: str, records: AccountRecords, node: Surroundings) -> None:
        self.keys = ClassKeys(records.account, name)
        self.records = records
        self.routes = Routes()
        self.replicas: dict[RunId, LocalReplica] = {}
        self.stats = ClassStats()
        self.known_locks: dict[tuple[str, int], float] = {}
        self._node = node
        self._loop = asyncio.get_running_loop()
        self._queue = TurnQueue()
        self._views = RowViews(records)
        self._calls: dict[Ticket, _Call] = {}  # those that are waiting
        self._writing: dict[str, asyncio.Task[Response]] = {}  # by key, from the start of its method
        self._locks: dict[asyncio.Task[Response], asyncio.Task[None]] = {}

    @property
    def waiting(self) -> int:
        """The number of calls that have not started."""
        return self._queue.waiting

    def replica_for(self, key: str) -> LocalReplica | None:
        """Return the replica that runs a key's turns; None if that is not on this node, or is stopping."""
        owner = self.routes.owner(key)
        replica = self.replicas.get(owner.run) if owner and owner.peer == self._node.me else None
        return None if replica is None or replica.is_draining else replica

    def replica_to_run(self, request: Request) -> LocalReplica | None:
        """Return the replica for an attempt, as `replica_for` does for its key.

        A stopping replica also takes the calls that the class's own turns await, if no other one can. Its
        successor starts only after those turns.
        """
        if (replica := self.replica_for(request.key)) is not None:
            return replica
        owner = self.routes.owner(request.key)
        is_own = any(holder.partition("/")[0] == request.name for holder in request.origin.holders)
        if is_own and (owner is None or owner.peer == self._node.me):
            return next((each for each in self.replicas.values() if each.is_draining and each.turns), None)
        return None

    def on_routes_changed(self) -> None:
        """Lock the keys that have moved away during their turns."""
        for key, turn in self._writing.items():
            owner = self.routes.owner(key)
            if turn not in self._locks and (owner is None or owner.peer != self._node.me):
                self._locks[turn] = self._loop.create_task(self._hold_lock(key, turn), name="lock of a key")

    async def _hold_lock(self, key: str, turn: asyncio.Task[Response]) -> None:
        try:
            with contextlib.suppress(WetwareError):  # at worst, the turn runs twice
                async with self._node.lock(self.keys.lock(key)):
                    await asyncio.wait([turn])
        finally:
            del self._locks[turn]

    async def stop_replica(self, run: RunId) -> None:
        """Cancel the turns of a replica, and forget it."""
        replica = self.replicas.pop(run)
        replica.is_draining = True
        for turn in replica.turns:
            turn.cancel()
        await replica.drain()
        if not self.replicas and self._locks:
            # A store without a quorum must not delay the stop. The tasks continue, and end with the node's
            # lease at the latest: if they were cancelled, their locks would block the keys.
            await asyncio.wait(self._locks.values(), timeout=_UNLOCK_WAIT_SECONDS)

    # --- waiting
    async def call(self, request: Request) -> Response:
        """Run one attempt. Raises `LocalError` or `LimitError` if it is refused without any effect."""
        if (replica := self.replica_to_run(request)) is None:
            return _MOVED
        started: asyncio.Future[asyncio.Task[Response] | None] = self._loop.create_future()
        call = _Call(request, replica.is_read_only(request), started)
        if not call.is_read_only and request.address in request.origin.holders:
            problem = f"{request.name}[{request.key!r}] is waiting for this call of {request.method}"
            remedy = "call the method on `self`, mark it as read-only, or use `keyed.send`"
            return Response(
                Status.DONE, Reply(raised="RuntimeError", message=f"deadlock: {problem}: {remedy}")
            )
        ticket = self._queue.add(request.key, request.origin.depth, is_read_only=call.is_read_only)
        self._calls[ticket] = call
        try:
            self._start_turns()
            if not started.done() and not await self._wait_for_start(call):
                self._withdraw(ticket)
                return await self._guarded(call, self._time_out(call))
            if (turn := started.result()) is None:
                return _MOVED
            await asyncio.wait([turn])
        except asyncio.CancelledError:
            call.is_abandoned = True
            self._withdraw(ticket)
            raise
        return (
            Response(Status.UNKNOWN, reason="its replica has stopped") if turn.cancelled() else turn.result()
        )

    def _withdraw(self, ticket: Ticket) -> None:
        if self._calls.pop(ticket, None) is not None:
            self._queue.withdraw(ticket)

    async def _wait_for_start(self, call: _Call) -> bool:
        """Return False if one turn of the key has outlasted the call's timeout."""
        key = call.request.key
        timeout = math.inf if call.is_read_only else call.request.origin.timeout
        while not call.started.done():
            writer = self._queue.writer_of(key)
            await asyncio.wait([call.started], timeout=None if math.isinf(timeout) else max(timeout, 0.01))
            if not call.started.done() and writer is not None and writer == self._queue.writer_of(key):
                return False
        return True

    def _start_turns(self) -> None:
        while (ticket := self._queue.start_next()) is not None:
            call = self._calls.pop(ticket)
            replica = self.replica_to_run(call.request)
            # An update may have changed which methods are read-only.
            if replica is None or replica.is_read_only(call.request) != call.is_read_only:
                self._queue.finish(ticket)
                call.started.set_result(None)
            else:
                call.started.set_result(self._start_turn(call, ticket, replica))

    def _start_turn(self, call: _Call, ticket: Ticket, replica: LocalReplica) -> asyncio.Task[Response]:
        async def run() -> Response:
            turn = self._read_only_turn if call.is_read_only else self._writing_turn
            return await self._guarded(call, turn(call, replica))

        def on_done(task: asyncio.Task[Response]) -> None:
            replica.turns.discard(task)
            if self._writing.get(call.request.key) is task:
                del self._writing[call.request.key]
            if not task.cancelled():
                task.exception()  # or asyncio would log it, if the caller has left
            self._queue.finish(ticket)
            self._start_turns()

        task = self._loop.create_task(run(), name=f"turn of {self.keys.name}")
        replica.turns.add(task)
        task.add_done_callback(on_done)
        return task

    @staticmethod
    async def _guarded(call: _Call, turn: Coroutine[object, object, Response]) -> Response:
        """Turn the loss of the store or of a process into a response, with which the caller tries again."""
        try:
            return await turn
        except (BrokenError, ClosedError) as error:
            return Response(Status.UNKNOWN if call.has_run else Status.NOT_RUN, reason=str(error))

    # --- running
    async def _read(self, request: Request, *, is_read_only: bool) -> Seen:
        is_upgraded = await self.records.is_upgraded()
        items, revision = await self.records.get(keys_to_read(self.keys, request, is_read_only=is_read_only))
        seen = Seen(self.keys, request, items, revision, is_upgraded=is_upgraded)
        if seen.record is None:
            raise not_registered(request.name)
        return seen

    async def _read_only_turn(self, call: _Call, replica: LocalReplica) -> Response:
        for conflicts in range(MAX_CONFLICTS):
            with self._views.following(call.request.key) as view, contextlib.suppress(StaleRowsError):
                await self._views.wait_for_commit(call.request.key)  # it has begun without this view
                response = await self._read_only_run(call, replica, view)
                return response._replace(receipts=()) if conflicts else response
            self.stats.results[TurnResult.CONFLICT] += 1
        if not view.is_overfull:
            return _CONTENDED
        problem = (
            f"other calls keep replacing over {MAX_REPLACED_BYTES} bytes of rows during {call.request.method}"
        )
        remedy = "read fewer rows in each call, or remove `keyed.read_only`"
        return Response(Status.DONE, Reply(raised="RuntimeError", message=f"{problem}: {remedy}"))

    async def _read_only_run(self, call: _Call, replica: LocalReplica, view: RowView) -> Response:
        request = call.request._replace(is_repeated=True) if call.has_run else call.request
        seen = await self._read(request, is_read_only=True)
        # The calls that the method awaits inherit its stamp.
        if (renewal := renewal_for(request, seen, self._node.clock())) is not None:
            return renewal
        if request.method == SHOW_METHOD and not seen.state:
            outcome = failure(f"the class {request.name} has no key {request.key!r}", "LookupError")
        else:
            call.has_run = True
            outcome = await self._run_method(replica, Turn(request, seen, is_read_only=True), view)
        self.stats.results[TurnResult.FAILED if outcome.reply.raised else TurnResult.UNCHANGED] += 1
        return response_after(request, seen, outcome, None)

    async def _writing_turn(self, call: _Call, replica: LocalReplica) -> Response:
        for conflicts in range(MAX_CONFLICTS):
            seen = await self._read_when_free(call, replica)
            if isinstance(seen, Response):
                return seen
            self._writing[call.request.key] = _current_turn()
            call.has_run = True
            with contextlib.suppress(StaleRowsError):
                outcome = await self._outcome(call.request, seen, replica)
                awaited = outcome.awaited.after_rerun() if conflicts else outcome.awaited
                outcome = within_limits(call.request, seen, outcome)._replace(awaited=awaited)
                if (response := await self._commit(call, seen, outcome)) is not None:
                    return response
            self.stats.results[TurnResult.CONFLICT] += 1
        return _CONTENDED

    async def _read_when_free(self, call: _Call, replica: LocalReplica) -> Seen | Response:
        """Begin a turn once the key's former owner has finished. Return a response if it must not run."""
        request = call.request._replace(is_repeated=True) if call.has_run else call.request
        deadline = self._loop.time() + request.origin.timeout
        while True:
            began = self._loop.time()
            seen = await self._read(request, is_read_only=False)
            if (response := answer_without_running(request, seen, self._node.clock())) is not None:
                return response
            if self.replica_to_run(request) is not replica:
                return _MOVED._replace(status=Status.UNKNOWN) if call.has_run else _MOVED
            lock = seen.items.get(self.keys.lock(request.key))
            # From before the read: the former owner's lock must have been written by then.
            delay = self.routes.handover_delay(request.key, self._node.me, began)
            if not delay and (lock is None or lock.value == self._node.me.encode()):
                return seen
            if not (delay or call.has_run) and began >= deadline:  # the locked turn may be waiting for this
                return await self._time_out(call)
            await asyncio.sleep(delay or _LOCK_POLL_SECONDS)

    async def _outcome(self, request: Request, seen: Seen, replica: LocalReplica) -> Outcome:
        if is_void(request, seen):
            return Outcome(Reply())
        if request.method == DELETE_METHOD:
            return Outcome(Reply(b"true" if seen.state else b"false"), is_deleted=bool(seen.state))
        forbids_writes = replica.forbids_writes(request.method)
        outcome = await self._run_method(replica, Turn(request, seen, forbids_writes))
        if forbids_writes:
            return Outcome(outcome.reply, awaited=outcome.awaited)
        if outcome.changes_key and not (outcome.is_deleted or outcome.state or seen.state):
            return failure("the process of the class has sent no state for a new key", "RuntimeError")
        return outcome

    async def _run_method(self, replica: LocalReplica, turn: Turn, view: RowView | None = None) -> Outcome:
        began, seen, key = self._loop.time(), turn.seen, turn.request.key
        if seen.head.has_rows and seen.state:
            view = view or RowView()
            view.start(seen.version(self.keys.head(key)))
            rows = RowReader(self.records, self._views, key, seen, view)
            async with rows.running():
                outcome = await replica.pool.run(turn._replace(rows=rows))
        else:
            if view is not None:
                view.start(0)  # so it keeps nothing
            outcome = await replica.pool.run(turn)
        self.stats.seconds.observe(self._loop.time() - began)
        return outcome

    async def _time_out(self, call: _Call) -> Response:
        """Fail a call that has not started. It needs a receipt like any error, for its other attempts."""
        request = call.request
        outcome = failure(
            f"{request.name}[{request.key!r}] has been busy with one call for "
            f"{request.origin.timeout:g} s, so {request.method} has not run: if keys wait for each other, "
            "use `keyed.send`, and otherwise raise call_timeout",
            "TimeoutError",
        )
        seen = await self._read(request, is_read_only=False)
        response = answer_without_running(request, seen, self._node.clock())
        return response or await self._commit(call, seen, outcome) or _MOVED

    async def _commit(self, call: _Call, seen: Seen, outcome: Outcome) -> Response | None:
        """Commit a turn, and return its response. Return None after a conflict."""
        # A caller that has left may be repeating its call through another node.
        request = call.request._replace(is_repeated=True) if call.is_abandoned else call.request
        writes = writes_for(request, seen, outcome, self._node.clock())
        # A message must be listed as failing, so that it can be discarded. Its error has a bounded size.
        is_failed_message = request.message is not None and bool(outcome.reply.raised)
        space = Space.FINISH if is_failed_message or frees_space(request, seen, outcome) else Space.NEW_DATA
        # An operator's deletion must also work after the quota was lowered. It adds one receipt for a key.
        apply = partial(self.records.apply, space=space, is_capped=request.method != DELETE_METHOD)
        commit = partial(self._views.commit, request.key, seen, outcome)
        try:
            while (
                writes is not None
                and (found := conflict_of(await commit(partial(apply, writes)))) is not None
            ):
                if (writes := after_sweep(request, seen, writes, found)) is None:
                    return None
        except LimitError as error:
            # Without a receipt, nothing stops an earlier attempt, or that of the calling turn's other run.
            # And retried work must not take a call for refused if its awaited calls have made changes.
            origin = call.request.origin
            if call.request.is_repeated or origin.depth or (origin.links and outcome.awaited.has_changed):
                return Response(Status.EXPIRED, reason=str(error))
            raise
        result = TurnResult.COMMITTED if outcome.changes_key else TurnResult.UNCHANGED
        self.stats.results[TurnResult.FAILED if outcome.reply.raised else result] += 1
        return response_after(request, seen, outcome, writes)


def _current_turn() -> asyncio.Task[Response]:
    task = asyncio.current_task()
    assert task is not None, "each turn has its own task"
    return task
