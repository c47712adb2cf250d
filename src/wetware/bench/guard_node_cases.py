"""The regression guard's workloads that need a node or a store: a remote spawn, a job, and a put.

They count the node's own work. To keep the counts independent of timing, no guest runs (each process exits as
it starts), the store uses no disk, and the event loop's clock advances only when a case advances it.
"""

from __future__ import annotations

import asyncio
import itertools
from contextlib import asynccontextmanager, contextmanager
from typing import TYPE_CHECKING, Any, Final, cast

from wetware.accounts.work_session import WorkSession
from wetware.capnp.rpc.vat import Vat
from wetware.client.remote import RemoteNode
from wetware.cluster.core.policy import AccountLimits, Grant, Policy
from wetware.cluster.keys.identity import PeerId
from wetware.host.account_sessions import AccountSessions
from wetware.kv.core.entries import apply, encode_commit_entry, outcome_of
from wetware.kv.core.keyspace import Keyspace
from wetware.kv.embedded import EmbeddedEngine
from wetware.kv.engine import measure_by_listing
from wetware.kv.internal_records import InternalRecords
from wetware.kv.server import StoreService
from wetware.kv.watches import AwaitedWatch, Watches
from wetware.node import Node
from wetware.process.reasons import Exited
from wetware.raft.node.store import MemoryLog
from wetware.schema.core_capnp import Executor, Session
from wetware.schema.store_capnp import Store
from wetware.wasm.runtime.engine import wat_to_wasm
from wetware.work.access import NodeAccess
from wetware.work.jobs import Jobs
from wetware.work.node.accounts import WorkAccounts
from wetware.work.node.admission import AdmissionControl
from wetware.work.node.claimer import Claimer
from wetware.work.node.job_runner import JobRunner

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterable, Iterator, Sequence
    from pathlib import Path

    from wetware.bench.guard_cases import Run, Traffic
    from wetware.kv.core.transaction import Committed, Event, Item, Lease, Transaction

__all__ = ["job_case", "put_case", "remote_spawn_case"]

_EMPTY_PROGRAM: Final = b'(module (memory (export "memory") 1) (func (export "_start")))'
_ACCOUNT: Final = PeerId.from_public_key(bytes(32))
_JOB_SLOTS: Final = 4
_LOOP_ITERATION_SECONDS: Final = 0.0001
"""How far the clock advances with each iteration of the event loop while jobs run."""


class _ManualClock:
    """A clock that stands still until `now` is changed."""

    def __init__(self, now: float) -> None:
        self.now = now

    def __call__(self) -> float:
        return self.now


@contextmanager
def _manual_loop_clock() -> Iterator[_ManualClock]:
    """Replace the event loop's clock, so that no timer fires until the clock is advanced."""
    loop: Any = asyncio.get_running_loop()
    loop.time = _ManualClock(loop.time())
    try:
        yield loop.time
    finally:
        del loop.time


@asynccontextmanager
async def _node_without_guests(folder: Path) -> AsyncIterator[tuple[Node, bytes, _ManualClock]]:
    """Yield a node that runs no guest code, a loaded program, and a manual event loop clock."""
    async with Node(features=False, cache=False, blob_dir=folder / "blobs") as node:
        await node.load(program := wat_to_wasm(_EMPTY_PROGRAM))
        cast("Any", node.guests.executor)._scheduler.start = lambda _fiber: Exited(0)  # noqa: SLF001 - see above
        with _manual_loop_clock() as clock:
            yield node, program, clock


@asynccontextmanager
async def remote_spawn_case(folder: Path, _traffic: Traffic) -> AsyncIterator[Run]:
    """Spawn a process through a connection, and monitor it."""
    async with (
        _node_without_guests(folder) as (node, program, _),
        Vat() as vat,
        Vat(node.guests.executor_for_account(_ACCOUNT, AccountLimits())) as other,
    ):
        connection, _ = vat.connect_memory(other)
        remote = RemoteNode(cast("Session", Session.new(exec=connection.bootstrap(Executor))))
        cid = (await remote.spawn(program)).cid

        async def run(count: int) -> None:
            for _ in range(count):
                assert await (await remote.spawn(cid)).monitor() == Exited(0)

        yield run


@asynccontextmanager
async def put_case(_folder: Path, _traffic: Traffic) -> AsyncIterator[Run]:
    """Write a key through a connection, and receive the event. The store has one Raft member."""
    engine = EmbeddedEngine(1, cast("Any", None), log=MemoryLog(), founder=True)
    service: StoreService[PeerId] = StoreService(lambda: engine)
    service.local_engine = lambda: engine
    async with Vat() as vat, Vat(service.handle(_ACCOUNT)) as other:
        store = vat.connect_memory(other)[0].bootstrap(Store)

        async def run(count: int) -> None:
            for _ in range(count):
                watch = store.watch(prefix="key", since=engine.keyspace.revision)
                written = await store.commit(transaction={"puts": [{"key": "key", "value": bytes(100)}]})
                assert [event.version for event in (await watch).events] == [written.revision]

        with _manual_loop_clock():
            await engine.start()
            try:
                yield run
            finally:
                service.close()
                await engine.stop()


class _MemoryEngine:
    """An in-memory `Engine` without a log.

    Like Raft, it commits all transactions of one event loop iteration in a single write.
    Each such write, and each linearizable read, counts as one message.
    """

    def __init__(self, traffic: Traffic) -> None:
        self.keyspace = Keyspace()
        self._traffic = traffic
        self._watches = Watches()
        self._proposed: list[tuple[bytes, asyncio.Future[bytes]]] = []

    async def get(self, keys: Sequence[str]) -> tuple[list[Item], int]:
        self._traffic.messages += 1
        return [item for key in keys if (item := self.keyspace.get(key))], self.keyspace.revision

    async def page(
        self, prefix: str, after: str, limit: int, since: int = 0, *, values: bool = True
    ) -> tuple[list[Item], bool, int]:
        self._traffic.messages += 1
        del since  # the caller filters
        return *self.keyspace.page(prefix, after, limit, values=values), self.keyspace.revision

    async def measure(self, prefix: str) -> tuple[int, int]:
        return await measure_by_listing(self, prefix)

    async def commit(self, transaction: Transaction) -> Committed:
        loop = asyncio.get_running_loop()
        if not self._proposed:
            loop.call_soon(self._write)
        self._proposed.append((encode_commit_entry(transaction), applied := loop.create_future()))
        return outcome_of(await applied)

    def _write(self) -> None:
        proposed, self._proposed = self._proposed, []
        self._traffic.messages += 1
        for entry, applied in proposed:
            self._traffic.bytes += len(entry)
            applied.set_result(apply(self.keyspace, entry))
        self._watches.answer_all(self.keyspace)

    async def events(
        self, prefix: str | tuple[str, ...], since: int, *, values: bool = True
    ) -> tuple[list[Event], int]:
        del values
        self._watches.add(watch := AwaitedWatch(prefix, since), self.keyspace)
        return await watch.future

    async def grant_lease(self, lease: Lease) -> int:
        return self.keyspace.grant_lease(lease)

    async def revoke_leases(self, leases: Iterable[int]) -> None:
        self.keyspace.revoke_leases(leases)


@asynccontextmanager
async def job_case(folder: Path, traffic: Traffic) -> AsyncIterator[Run]:
    """Add jobs, run them on one node, read their results, and remove them."""
    engine, unused = _MemoryEngine(traffic), cast("Any", None)
    service: StoreService[PeerId] = StoreService(lambda: engine)
    service.home, policy = f"{_ACCOUNT}/1", Policy("allow", Grant(frozenset({"exec"})))
    async with _node_without_guests(folder) as (node, program, clock):
        sessions = AccountSessions(lambda: node.guests, (_ACCOUNT, 1, "anna"), policy, unused, {})
        admission = AdmissionControl(WorkAccounts(policy, sessions, service, unused, (), unused), WorkSession)
        kinds = [lambda claimer: JobRunner(claimer, admission.recent_session, _JOB_SLOTS)]
        working = asyncio.create_task(Claimer(InternalRecords(service), "anna", kinds, None, admission).run())
        jobs, numbers = Jobs(NodeAccess(service, unused), "q"), itertools.count()
        (path := folder / "empty.wasm").write_bytes(program)
        await jobs.use(path)

        async def run_jobs(count: int) -> None:
            keys = [f"{next(numbers):06}" for _ in range(count)]
            await jobs.add(keys)
            assert [done.ok async for done in jobs.results()] == [True] * count
            await jobs.remove(*keys)

        async def run(count: int) -> None:
            running = asyncio.create_task(run_jobs(count))
            while not running.done():
                clock.now += _LOOP_ITERATION_SECONDS
                await asyncio.sleep(0)
            running.result()

        try:
            yield run
        finally:
            working.cancel()
            await asyncio.wait([working])
