"""Services on a simulated cluster whose nodes die, are partitioned, and are wrongly presumed dead."""

import asyncio
import contextlib
import random
from functools import partial
from types import SimpleNamespace

import pytest
import virtual_time
from simulated_store import SimulatedStore

import wetware.capnp.rpc.vat  # noqa: F401 - it makes capabilities of servers
from wetware.errors import BrokenError, LocalError
from wetware.kv.internal_records import InternalRecords
from wetware.kv.server import StoreService
from wetware.pool.core.placement import Candidate
from wetware.process.reasons import Exited, Killed, Shutdown
from wetware.work.access import NodeAccess, list_queues_and_services
from wetware.work.node import claimer, replica_runner
from wetware.work.node.claimer import Claimer
from wetware.work.node.node_lease import LEASE_SECONDS
from wetware.work.node.replica_runner import ReplicaRunner
from wetware.work.services import Service

pytestmark = pytest.mark.search

NODES, REPLICAS = 4, 5
RECOVERY_SECONDS = 10.0
"""The maximum seconds from the loss of a node until all replicas run again."""


class Process:
    """A fake process that logs its start and its exit."""

    site = None

    def __init__(self, log, env, program):
        self._log, self.program = log, program
        self._copy, self._fence = env["WW_COPY"], int(env["WW_FENCE"])
        self.address = f"{env['WW_FENCE']}@node"
        self._end = asyncio.get_running_loop().create_future()
        self._record(1)

    def _record(self, change):
        self._log.append((asyncio.get_running_loop().time(), change, self._copy, self._fence))

    def ended(self, reason):
        if not self._end.done():
            self._end.set_result(reason)
            self._record(-1)

    async def monitor(self):
        return await asyncio.shield(self._end)

    async def kill(self):
        self.ended(Killed())

    async def log(self, *, stderr, offset):
        return 0, b"", True


class Node:
    """A simulated node, whose processes die with it."""

    must_reuse_workers = False

    def __init__(self, store, chance, log):
        self.store, self._chance, self._log = store, chance, log
        self.processes, self._working = [], None

    async def spawn_with(self, program, options, _purpose):
        await asyncio.sleep(self._chance.uniform(0.05, 0.5))
        self.processes.append(Process(self._log, options.env, program.content))
        if program.content == b"broken":
            asyncio.get_running_loop().call_later(0.2, self.processes[-1].ended, Exited(3))
        return self.processes[-1]

    def start(self):
        service = StoreService(lambda: self.store)
        kinds = [partial(ReplicaRunner, session=lambda _account: self, me=lambda: Candidate("node"))]
        claimer = self.claimer = Claimer(InternalRecords(service), "node", kinds)
        claimer._random = self._chance
        self._working = asyncio.create_task(claimer.run())

    async def die(self):
        for process in self.processes:
            process.ended(Killed())
        self._working.cancel()
        await asyncio.wait([self._working])
        await self.store.revoke_leases(list(self.store.leases))


async def disturb(nodes, chance):
    """Take out a random node in one of three ways, and wait for the recovery."""
    node = chance.choice(nodes)
    match chance.randrange(3):
        case 0:
            await node.die()
            await asyncio.sleep(chance.uniform(0.0, 20.0))
            node.start()
        case 1:  # partitioned: its leases expire unless it reconnects in time
            node.store.cut = True
            leases = list(node.store.leases)
            node.store._notify_watchers()
            if (seconds := chance.uniform(1.0, 20.0)) > LEASE_SECONDS:
                await asyncio.sleep(LEASE_SECONDS)
                await node.store.revoke_leases(leases)
                seconds -= LEASE_SECONDS
            await asyncio.sleep(seconds)
            node.store.cut = False
        case 2:  # presumed dead while it is alive
            await node.store.revoke_leases(list(node.store.leases))
    await asyncio.sleep(RECOVERY_SECONDS)


def start_cluster(chance, log, monkeypatch, count=NODES, trouble=0.01):
    """Start simulated nodes, and return them with a handle for a service."""
    loop = asyncio.get_running_loop()
    for module in (replica_runner, claimer):
        monkeypatch.setattr(module, "time", SimpleNamespace(time=lambda: 1e9 + loop.time()))
    store = SimulatedStore(chance, trouble)
    nodes = [Node(store.node_view(), chance, log) for _ in range(count)]
    for node in nodes:
        node.start()
    account = StoreService(lambda: store)
    account.home = "ada/1"
    return nodes, Service(NodeAccess(account, None), "web")


async def history(seed, monkeypatch):
    chance, loop, log = random.Random(seed), asyncio.get_running_loop(), []
    nodes, service = start_cluster(chance, log, monkeypatch)
    await _until_done(service.run, b"first", replicas=REPLICAS)
    await _until_done(service.ready)
    began = loop.time()
    for _ in range(6):
        await disturb(nodes, chance)
    ended = loop.time()
    check(log, began, ended)
    await _until_done(service.update, b"broken")
    await _settled(service)
    await _until_done(service.update, b"second")
    await _settled(service)
    running = [process.program for node in nodes for process in node.processes if not process._end.done()]
    assert running == [b"second"] * REPLICAS
    for program, kept in ((b"third", b"third"), (b"broken", b"third"), (b"fourth", b"fourth")):
        await _until_done(service.update, program, max_surge=1)
        async with asyncio.timeout(120):
            while not (state := await _until_done(service.state)).settled:
                assert {copy.number for copy in state.copies if copy.state == "ready"} == set(range(REPLICAS))
                assert len(state.copies) <= REPLICAS + 1
                await asyncio.sleep(0.2)
        await asyncio.sleep(1)
        running = [each.program for node in nodes for each in node.processes if not each._end.done()]
        assert running == [kept] * REPLICAS
    for node in nodes:
        await node.die()


def check(log, began, ended):
    """Assert that surplus replicas last at most one lease, and missing ones at most `RECOVERY_SECONDS`."""
    running, since, fences = 0, None, {}
    for time, change, copy, fence in [*log, (ended, 0, "", 0)]:
        if since is not None and time > began and running != REPLICAS:
            lasted = time - max(since, began)
            assert lasted <= (LEASE_SECONDS if running > REPLICAS else RECOVERY_SECONDS), (
                f"{running} copies for {lasted:.1f} s"
            )
        if change > 0:
            assert fence > fences.get(copy, 0), "a fencing token decreased"
            fences[copy] = fence
        before, running = running, running + change
        if (before > REPLICAS, before < REPLICAS) != (running > REPLICAS, running < REPLICAS):
            since = time


async def _settled(service):
    async with asyncio.timeout(120):
        while not (await _until_done(service.state)).settled:  # noqa: ASYNC110 - the store may be out of reach
            await asyncio.sleep(0.5)


async def _until_done(function, *arguments, **named):
    while True:
        with contextlib.suppress(BrokenError):
            return await function(*arguments, **named)
        await asyncio.sleep(0.1)


@pytest.mark.slow
@pytest.mark.seeds(range(2), quick=1)
def test_replica_count_recovers_after_node_failures(seed, monkeypatch):
    virtual_time.run(history(seed, monkeypatch))


@pytest.mark.slow
@pytest.mark.seeds(range(100, 400))
def test_replica_count_recovers_after_node_failures_in_300_simulations(seed, monkeypatch):
    virtual_time.run(history(seed, monkeypatch))


REQUEST_SECONDS = 8.0


class BusySite:
    """A fake site that always has a slow request in progress."""

    async def ready(self):
        pass

    async def address(self):
        return "http://site"

    async def drain(self):
        await asyncio.sleep(REQUEST_SECONDS)


@contextlib.asynccontextmanager
async def busy_singleton(monkeypatch, count, seed=0):
    """Yield a ready service with one busy replica, the nodes, and the log of starts and exits."""
    monkeypatch.setattr(Process, "site", BusySite())
    log = []
    nodes, service = start_cluster(random.Random(seed), log, monkeypatch, count, trouble=0.0)
    try:
        async with asyncio.timeout(120):
            await service.run(b"first")
            await service.ready()
            yield service, nodes, log
    finally:
        for node in nodes:
            await node.die()


@pytest.mark.slow
@pytest.mark.parametrize("count", [1, NODES])
@pytest.mark.parametrize("surged", [False, True], ids=["first slot", "second slot"])
@pytest.mark.parametrize("command", ["scale", "remove"])
def test_singleton_does_not_overlap_with_a_removed_replica(monkeypatch, command, surged, count):
    async def scenario(seed):
        async with busy_singleton(monkeypatch, count, seed) as (service, _, log):
            if surged:
                await service.update(b"second", max_surge=1)
                await service.ready()
                await asyncio.sleep(REQUEST_SECONDS + 1)
            log.clear()
            await (service.scale(0) if command == "scale" else service.remove())
            await (service.scale(1) if command == "scale" else service.run(b"again"))
            await asyncio.sleep(REQUEST_SECONDS / 2)
            summary = str(await service.state())
            await service.ready()
            assert [change for _, change, _, _ in log] == [-1, 1]
            assert summary == "replica 0 is starting: waiting for its previous process to exit"

    for seed in range(3):
        virtual_time.run(scenario(seed))


@pytest.mark.parametrize("drain", [0, 40])
@pytest.mark.parametrize("count", [2, 3])
def test_update_with_a_fixed_port_takes_a_free_node_or_is_rolled_back(monkeypatch, count, drain):
    spawn = Node.spawn_with

    async def spawn_and_bind(node, *arguments):
        if any(not each._end.done() for each in node.processes):
            raise LocalError("another program is already listening on that address")
        return await spawn(node, *arguments)

    monkeypatch.setattr(Node, "spawn_with", spawn_and_bind)
    monkeypatch.setattr(Process, "site", BusySite())

    async def scenario(seed):
        nodes, service = start_cluster(random.Random(seed), [], monkeypatch, count, trouble=0.0)
        options = {"serve": "0.0.0.0:80", "max_surge": 1, "drain": drain}
        try:
            await asyncio.sleep(1)  # a node that is still loading could leave both replicas to another
            await service.run(b"first", replicas=2, **options)
            await asyncio.sleep(120)
            await service.update(b"second", **options)
            await asyncio.sleep(300)
            running = [each.program for node in nodes for each in node.processes if not each._end.done()]
            assert running == [b"second" if count == 3 else b"first"] * 2
            assert ("add a node" in str(await service.state())) == (count == 2)
        finally:
            for node in nodes:
                await node.die()

    for seed in range(3):
        virtual_time.run(scenario(seed))


def test_replicas_that_share_the_first_node_move_only_when_it_is_lost(monkeypatch):
    async def scenario():
        nodes, service = start_cluster(random.Random(0), [], monkeypatch, 3, trouble=0.0)
        await asyncio.sleep(1)
        for node in nodes[1:]:
            await node.die()
        await service.run(b"first", replicas=3)
        await service.ready()
        for node in nodes[1:]:
            node.start()
        await asyncio.sleep(60)
        assert [len(node.processes) for node in nodes] == [3, 0, 0]
        await nodes[0].die()
        await asyncio.sleep(RECOVERY_SECONDS)
        assert sorted(len(node.processes) for node in nodes[1:]) == [1, 2]
        for node in nodes[1:]:
            await node.die()

    virtual_time.run(scenario())


def test_update_without_a_node_is_rolled_back_while_a_replica_drains(monkeypatch):
    monkeypatch.setattr(Process, "site", BusySite())

    async def scenario():
        nodes, service = start_cluster(random.Random(0), [], monkeypatch, 2, trouble=0.0)
        options = {"serve": "0.0.0.0:0", "drain": 300}
        try:
            await service.run(b"first", replicas=2, **options)
            await asyncio.sleep(30)
            await service.scale(1)
            await asyncio.sleep(1)
            await service.update(b"second", where=["gpu=yes"], **options)
            await asyncio.sleep(60)
            assert "no node can run it" in str(await service.state())
        finally:
            for node in nodes:
                await node.die()

    virtual_time.run(scenario())


def test_replica_does_not_wait_for_a_removed_replica_whose_node_has_died(monkeypatch):
    async def scenario():
        async with busy_singleton(monkeypatch, NODES) as (service, nodes, _):
            await service.scale(0)
            await asyncio.sleep(1)
            await next(node for node in nodes if node.processes).die()
            await service.scale(1)
            async with asyncio.timeout(REQUEST_SECONDS / 2):
                assert (await service.ready()).ready == 1

    virtual_time.run(scenario())


def test_removed_service_is_not_listed_while_it_stops_and_leaves_no_records(monkeypatch):
    async def scenario():
        async with busy_singleton(monkeypatch, 1) as (service, _, _):
            await service.remove()
            assert await service._access.call_with_record_store(list_queues_and_services) == ([], [])
            await asyncio.sleep(REQUEST_SECONDS + 1)
            assert await service._records() == {}

    virtual_time.run(scenario())


def test_replica_is_not_ready_while_it_stops_for_an_update(monkeypatch):
    async def scenario():
        async with busy_singleton(monkeypatch, 1) as (service, _, _):
            await service.update(b"second")
            await asyncio.sleep(REQUEST_SECONDS / 2)
            (copy,) = (await service.state()).copies
            assert (copy.state, copy.detail, copy.address) == ("stopping", "it is being replaced", "")

    virtual_time.run(scenario())


def test_replica_is_not_ready_once_its_node_shuts_down(monkeypatch):
    async def scenario():
        async with busy_singleton(monkeypatch, 1) as (service, (node,), _):
            await node.claimer.drain(0.0)
            await asyncio.sleep(1)
            state = await service.state()
            assert (state.ready, str(state)) == (0, "replica 0 is stopping: its node is shutting down")
            node.processes[0].ended(Shutdown())
            await asyncio.sleep(1)
            assert [copy.state for copy in (await service.state()).copies] == ["waiting"]

    virtual_time.run(scenario())
