"""The classes that a node knows: where their replicas are, and those that run here.

In a cluster, the runner of services reports both (`work/node/actor_replicas.py`). A node that has no replica
of any class only routes, and runs no task.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import logging
import math
import time
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.base.versions import CURRENT_VERSION, Version
from wetware.cluster.keys.identity import PeerId
from wetware.durable_actors.caller import Caller
from wetware.durable_actors.core.records import ClassKeys
from wetware.durable_actors.core.turn import Response, Status
from wetware.durable_actors.node.account_records import AccountRecords
from wetware.durable_actors.node.class_data import ClassData
from wetware.durable_actors.node.class_host import ClassHost, LocalReplica, Surroundings, not_registered
from wetware.durable_actors.node.postman import Postman
from wetware.durable_actors.node.process_pool import ProcessPool
from wetware.durable_actors.node.router import Router
from wetware.durable_actors.node.sweeper import sweep_events, sweep_held_receipts, sweep_locks, sweep_receipts
from wetware.durable_actors.node.turn_process import ClassRights
from wetware.durable_actors.spent_receipts import SpentReceipts
from wetware.errors import BrokenError, ClosedError, WetwareError
from wetware.kv.client import Store
from wetware.kv.core.transaction import Space
from wetware.kv.internal_records import InternalRecords
from wetware.spawn.options import Options, changed
from wetware.work.core.records import WORK_PREFIX
from wetware.work.core.replicas import SERVICE_KEY
from wetware.work.node.clock_watch import ClockWatch
from wetware.work.node.hash_seeds import HashSeeds

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence

    from wetware.durable_actors.core.turn import Request
    from wetware.durable_actors.deployment import ClassSettings
    from wetware.durable_actors.granted import ActorGrant
    from wetware.durable_actors.node.process_pool import Launch
    from wetware.kv.server import StoreService
    from wetware.schema import actors_capnp as wire
    from wetware.work.core.replicas import ReadyReplica, RunId
    from wetware.work.node.node_lease import NodeLease

__all__ = ["AccountActors", "Hosts", "RunningClass"]

SWEEP_SECONDS: Final = 60.0
_SWEEPS_PER_HELD_SWEEP: Final = 10
"""Held receipts have no order, so their sweep reads them all."""
_UNLOCK_RETRY_SECONDS: Final = 0.5
_VERSION_CHECK_SECONDS: Final = 1.0

_log: Final = logging.getLogger("wetware.actors")


class Hosts:
    """The durable actors of one node.

    Args:
        service: the node's key-value store.
        me: its peer id.
        quota: returns how many bytes an account may store; None for any number.
        reach: see `Router`.
        lease: the node's lease; None outside a cluster.

    Attributes:
        classes: those with a replica on any node, by account and name.
    """

    def __init__(
        self,
        service: StoreService[PeerId],
        me: str,
        quota: Callable[[str], int | None],
        reach: Callable[[str, str], Awaitable[wire.ActorHost]],
        lease: NodeLease | None,
    ) -> None:
        self.me = me
        self.service = service
        self.classes: dict[tuple[str, str], ClassHost] = {}
        self.router = Router(me, reach)
        self.is_in_cluster = lease is not None
        self._quota = quota
        self._lease = lease
        self._clock = ClockWatch() if lease is None else lease.clock
        self._store = InternalRecords(service)
        self.postman = Postman(
            self._store.with_space(Space.FINISH), self.classes, self._trusted_time, self.release
        )
        self._spent: dict[str, SpentReceipts] = {}  # by account
        self._pools: dict[ProcessPool, str] = {}  # each with its account
        self._duties: asyncio.Task[None] | None = None
        self._was_upgraded: bool | None = None
        self._next_version_check = -math.inf

    def records(self, account: str) -> AccountRecords:
        """Return an account's records."""
        return AccountRecords(self.service, account, partial(self._quota, account), self._is_upgraded)

    async def seeded(self, options: Options, keys: ClassKeys) -> Options:
        """Return the options of a class's process, with the hash seed that all its processes share."""
        store = self._store.with_space(Space.FINISH)  # a class must also start if the store is full
        seeds = HashSeeds(store.get, lambda expect, put: store.commit(expect=expect, put=put))
        return changed(options, env={**(options.env or {}), **await seeds.variables(keys.prefix)})

    def release(self, account: str, receipts: Sequence[str], size: int = 0) -> None:
        """See `Transport`."""
        if account not in self._spent:
            self._spent[account] = SpentReceipts(self.records(account).delete_receipts)
        self._spent[account].add(receipts, size)

    def close(self) -> None:
        """Release everything. The replicas have stopped."""
        self.router.close()
        for each in self._spent.values():
            each.close()

    def _trusted_time(self) -> float | None:
        return time.time() if self._clock.is_clock_trustworthy() else None

    async def _is_upgraded(self) -> bool:
        """Return whether all nodes have this release. Only the first turns wait for their discovery."""
        if (now := time.monotonic()) >= self._next_version_check:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(None if self._was_upgraded is None else 0):
                    self._was_upgraded = not await self.service.nodes_before(CURRENT_VERSION)
            self._next_version_check = now + _VERSION_CHECK_SECONDS
        return bool(self._was_upgraded)

    # --- replicas
    def set_replicas(self, account: str, name: str, replicas: Sequence[ReadyReplica]) -> None:
        """Record the ready replicas of a class, on all nodes."""
        if replicas or (account, name) in self.classes:
            host = self._host(account, name)
            if host.routes.update(replicas, asyncio.get_running_loop().time()):
                host.on_routes_changed()
                self.postman.on_owners_changed(host.keys)
                self.router.forget(account)

    def forget(self, account: str, name: str) -> None:
        """Record that a class was removed. Its replicas may still be finishing their turns."""
        self.set_replicas(account, name, ())
        if (host := self.classes.get((account, name))) is not None and not host.replicas:
            del self.classes[account, name]

    def _host(self, account: str, name: str) -> ClassHost:
        if (host := self.classes.get((account, name))) is None:
            node = Surroundings(self.me, time.time, self._locked)
            host = self.classes[account, name] = ClassHost(name, self.records(account), node)
        return host

    @contextlib.asynccontextmanager
    async def _locked(self, record: str) -> AsyncIterator[None]:
        if self._lease is None or (lease := self._lease.held) is None:
            raise BrokenError("this node has no lease")
        store = self._store.with_space(Space.FINISH)  # a node has no more locks than turns
        try:
            await store.commit(put={record: self.me}, lease=lease)
            yield
        finally:
            # Also after an error, since the write may have been applied. The lock would block its key.
            while self._lease.held is lease and not _is_cancelled():
                with contextlib.suppress(BrokenError, ClosedError):
                    if (found := await store.get(record)) is not None and found.lease == lease.number:
                        await store.commit(expect={record: found.version}, delete=[record])
                    break
                await asyncio.sleep(_UNLOCK_RETRY_SECONDS)

    def run_class(
        self,
        keys: ClassKeys,
        run: RunId,
        settings: ClassSettings,
        grants: Mapping[str, ActorGrant],
        call_timeout: float,
        launch: Launch,
    ) -> RunningClass:
        """Run the turns that are routed to a replica on this node, until the result is closed."""
        caller = Caller(AccountActors(self, keys.account))
        rights = ClassRights(
            keys.account, keys.name, grants, call_timeout, caller, self.records(keys.account)
        )
        on_shortage = partial(self._shrink_pools, keys.account)
        pool = ProcessPool(launch, rights, settings.turn_timeout, on_shortage)
        host = self._host(*keys)
        host.replicas[run] = LocalReplica(settings, pool)
        self._pools[pool] = keys.account
        if self._duties is None:
            self._duties = asyncio.create_task(self._do_duties(), name="durable actors")
        return RunningClass(host.replicas[run], pool, partial(self._stop_class, host, run, pool))

    def _shrink_pools(self, account: str) -> None:
        for pool, owner in self._pools.items():
            if owner == account:
                pool.shrink()

    async def _stop_class(self, host: ClassHost, run: RunId, pool: ProcessPool) -> None:
        if self._pools.pop(pool, None) is None:
            return
        duties = None
        if not self._pools:
            duties, self._duties = self._duties, None
        try:
            await host.stop_replica(run)
        finally:
            if duties is not None:
                duties.cancel()
            await pool.close()
            if duties is not None:
                await asyncio.wait([duties])

    async def drain(self, seconds: float) -> None:
        """Start no more turns, and wait this long for the running ones."""
        replicas = [each for host in self.classes.values() for each in host.replicas.values()]
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await asyncio.gather(*(each.drain() for each in replicas))

    # --- while a replica runs here
    async def _do_duties(self) -> None:
        while True:
            try:
                async with asyncio.TaskGroup() as tasks:
                    tasks.create_task(self.postman.run())
                    tasks.create_task(self._sweep_regularly())
            except Exception:  # noqa: BLE001 - or no message would be delivered here again, in silence
                _log.exception("the delivery of messages has failed, and restarts; please report this")
                await asyncio.sleep(SWEEP_SECONDS)

    async def _sweep_regularly(self) -> None:
        # It starts at once, because an embedded node may never run for a whole interval.
        for count in itertools.count():
            await asyncio.sleep(SWEEP_SECONDS if count else 1.0)
            for host in list(self.classes.values()):
                if host.replica_for("") is not None:  # so one node sweeps each class
                    await self.sweep(host, held=not count % _SWEEPS_PER_HELD_SWEEP)

    async def sweep(self, host: ClassHost, *, held: bool) -> None:
        """Delete a class's old records; with `held`, also the receipts of work that has ended."""
        try:
            if (now := self._trusted_time()) is not None:
                await sweep_receipts(host.records, host.keys, now)
            await sweep_events(host.records, host.keys)
            await sweep_locks(host.records, host.keys, host.known_locks, asyncio.get_running_loop().time())
            if held:
                await sweep_held_receipts(host.records, host.keys)
        except BrokenError, ClosedError:  # the next sweep continues
            pass
        except (WetwareError, ValueError) as error:
            _log.warning("cannot delete old records of the class %s: %s", host.keys.name, error)


def _is_cancelled() -> bool:
    task = asyncio.current_task()
    return task is not None and task.cancelling() > 0


class RunningClass:
    """A replica on this node.

    Attributes:
        pool: its processes.
        drain: takes no new turns, and waits for the running ones.
        close: cancels its turns, and kills its processes.
    """

    def __init__(
        self, replica: LocalReplica, pool: ProcessPool, close: Callable[[], Awaitable[None]]
    ) -> None:
        self.pool = pool
        self.drain = replica.drain
        self.close = close


class AccountActors:
    """One account's actors, from this node. It is the `Transport` of the node's own callers."""

    def __init__(self, hosts: Hosts, account: str) -> None:
        self._hosts = hosts
        self._account = account
        self.records = hosts.records(account)

    def data(self, name: str) -> ClassData:
        """Return a class's data."""
        return ClassData(self.records, ClassKeys(self._account, name))

    async def send(self, next_attempt: Callable[[], Request]) -> Response:
        """See `Transport`."""
        request = next_attempt()
        if not request.key.isprintable():  # an older owner would refuse it
            await self._hosts.service.require_version(Version(0, 6), f"the key {request.key!r}")
        host = self._hosts.classes.get((self._account, request.name))
        response = None if host is None else await self._hosts.router.send(host, request)
        return response or await self._without_replica(request.name)

    def release(self, receipts: Sequence[str], size: int) -> None:
        """See `Transport`."""
        self._hosts.release(self._account, receipts, size)

    async def call_here(self, request: Request) -> Response:
        """Run an attempt that another node has forwarded."""
        if (host := self._hosts.classes.get((self._account, request.name))) is None:
            return Response(Status.NOT_RUN, reason="its replica has moved to another node")
        return await host.call(request)

    async def _without_replica(self, name: str) -> Response:
        if not self._hosts.is_in_cluster:
            raise not_registered(name)
        # From the store, because this node may not have seen a class that was just registered.
        wanted = [ClassKeys(self._account, name).record, f"{WORK_PREFIX}{self._account}/{name}/{SERVICE_KEY}"]
        try:
            found, _ = await self.records.get(wanted)
        except (BrokenError, ClosedError) as error:
            return Response(Status.NOT_RUN, reason=str(error))
        if len(found) < len(wanted):
            raise not_registered(name)
        return Response(Status.NOT_RUN, reason="the class has no ready replica: see `ww service ls`")

    async def read_events(self, name: str, key: str, after: int, *, wait: bool) -> tuple[int, list[bytes]]:
        """See `Transport`."""
        watch = None
        if wait:  # in the account's name, so that its watches are counted
            account = PeerId.parse(self._account) if self._hosts.is_in_cluster else None
            watch = Store(self._hosts.service.internal_handle("", account)).changes
        return await self.data(name).events(key, after, watch)
