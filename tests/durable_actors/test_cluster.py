"""Durable actors on three real nodes, under faults and planned changes; see also `cluster_workload.py`."""

import asyncio
import contextlib
import signal

import pytest
from cluster_account import Account
from cluster_workload import Outage, ThreeNodes, Workload
from etcd_server import HAS_ETCD, etcd_server
from guests_fixtures import NEEDS_PYTHON_GUESTS
from network_namespaces import Network, unavailable_reason
from postgres_server import NEEDS_POSTGRES, postgres_servers
from waiting import until

from wetware import connect
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.dialer import UnreachableError
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import LimitError
from wetware.kv import LeaseLostError

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800), NEEDS_PYTHON_GUESTS]

NO_NETWORK = unavailable_reason()
NO_FIREWALL = unavailable_reason(routers=True)
NEEDS_ETCD = pytest.mark.skipif(not HAS_ETCD, reason="etcd or aetcd is not installed")
NIGHTLY = pytest.mark.nightly
SMALL_STORE = "from wetware.kv.core import keyspace; keyspace.MAX_STORE_BYTES = 4 << 20"
SHORT_DELAYS = "from wetware.durable_actors.core import turn; turn.MAX_RETRY_SECONDS = 1.0"


async def register(client, version, replicas=None):
    await client.actors.register(Account, replicas=replicas, call_timeout=120, env={"VERSION": str(version)})


@contextlib.asynccontextmanager
async def cluster(fleet, engine="embedded", *, replicas=3, hosts=()):
    """Yield three nodes with the class, and a client of each."""
    async with contextlib.AsyncExitStack() as stack:
        words = ["--grace", "120s"]
        if engine == "etcd":
            port = await stack.enter_async_context(etcd_server(fleet.folder / "etcd"))
            words += ["--store", f"etcd://127.0.0.1:{port}"]
        elif engine == "postgres":
            server = stack.enter_context(postgres_servers())().create()
            words += ["--store", server.address(server.new_database())]
        nodes = ThreeNodes(fleet, *words, hosts=hosts)
        await nodes.start(0, 1, 2)
        clients = [await stack.enter_async_context(nodes.client(number)) for number in range(3)]
        await register(clients[0], 0, replicas)
        yield nodes, clients
    nodes.check_logs()


async def host_of_replica(nodes, client, index=0):
    """Return the number of a node that runs a replica, once all are ready."""
    state = await (await client.service("Account")).ready()
    process = state.replicas[index % len(state.replicas)].process
    return next(number for number, node in nodes.running.items() if node.peer in process)


def others(number):
    return [each for each in range(3) if each != number]


@pytest.mark.parametrize(
    ("engine", "rounds"),
    [
        ("embedded", 1),
        pytest.param("embedded", 4, marks=pytest.mark.soak),
        pytest.param("etcd", 2, marks=[NIGHTLY, NEEDS_ETCD]),
        pytest.param("postgres", 2, marks=[NIGHTLY, *NEEDS_POSTGRES]),
    ],
)
async def test_planned_changes_fail_no_call_and_repeat_no_turn(fleet, engine, rounds):
    async with cluster(fleet, engine, replicas=1) as (nodes, clients):

        async def restart():
            number = await host_of_replica(nodes, clients[0])
            assert await asyncio.to_thread(nodes.running.pop(number).stop) == 0
            await nodes.start(number)

        async with Workload(clients).running(with_slow_turns=True) as workload:
            for version in range(rounds):
                await register(clients[0], version, replicas=3)
                await register(clients[0], version + 1)
                assert await clients[1].actors[Account]["any"].version() == str(version + 1)
                if version % 2:
                    await restart()
                await register(clients[0], version + 1, replicas=1)
                await restart()
                await workload.progress()
        assert workload.errors == []
        await workload.check_that_no_turn_was_repeated()


async def test_call_waits_while_no_node_is_running(fleet):
    words = "--data", str(fleet.folder / "node"), "--no-multicast", "--listen", "127.0.0.1:0"
    node = await asyncio.to_thread(fleet.start, *words)
    async with connect(runtime=RuntimeDirectory(fleet.folder / "run"), key=ephemeral_key()) as client:
        await register(client, 0)
        account = client.actors[Account]["a"]
        await account.write("before")
        assert await asyncio.to_thread(node.stop) == 0
        call = asyncio.ensure_future(account.write("during"))
        with pytest.raises(UnreachableError):
            await client.reached()
        await asyncio.to_thread(fleet.start, *words)
        assert await call == "before"
        assert [name async for _, name in account.events(follow=False)] == ["before", "during"]


class Gate:
    """A worker's method that returns only once the test opens it."""

    def __init__(self):
        self.was_reached = asyncio.Event()
        self.is_open = asyncio.Event()

    async def wait(self):
        self.was_reached.set()
        await self.is_open.wait()


@pytest.mark.parametrize("is_job_on_the_node", [True, False], ids=["job", "call to a worker"])
async def test_calls_go_on_while_a_stopping_node_waits_for_other_work(fleet, is_job_on_the_node):
    async with cluster(fleet, replicas=1) as (nodes, clients):
        number = await host_of_replica(nodes, clients[0])
        elsewhere = others(number)[0]
        node, client, gate = nodes.running[number], clients[elsewhere], Gate()
        account = client.actors[Account]["a"]
        provider = clients[elsewhere if is_job_on_the_node else number]
        await (await provider.reached()).cap_store.set("cluster/gate", gate)
        jobs = await client.jobs("jobs")
        await jobs.use(
            "await gate.wait()\nawait account.write('by the job')",
            capabilities={"gate": "cluster/gate", "account": account},
            where=[f"peer={nodes.running[number if is_job_on_the_node else elsewhere].peer}"],
            limits={"deadline": "10m"},
        )
        await jobs.add(["one"])
        await gate.was_reached.wait()
        node.send(signal.SIGTERM)
        await asyncio.to_thread(node.event, "stopping")
        if not is_job_on_the_node:
            await until(lambda: host_of_replica(nodes, client), lambda host: host != number)
        await account.write("by a client")
        gate.is_open.set()
        assert (await jobs.result("one", wait="10m")).value == "by a client"


async def kill(nodes, workload, number):
    nodes.running.pop(number).kill()
    await workload.progress()
    await nodes.start(number)


async def freeze(nodes, workload, number):
    nodes.running[number].send(signal.SIGSTOP)
    try:
        await workload.progress(*others(number))
    finally:
        nodes.running[number].send(signal.SIGCONT)
    await workload.progress()


@pytest.mark.search
@pytest.mark.parametrize(
    ("engine", "faults"),
    [
        pytest.param("etcd", [kill], marks=NEEDS_ETCD, id="etcd-kill"),
        pytest.param("postgres", [freeze, kill], marks=[NIGHTLY, *NEEDS_POSTGRES], id="postgres"),
        pytest.param("embedded", [kill, freeze] * 3, marks=NIGHTLY, id="embedded-long"),
        pytest.param("etcd", [freeze, kill] * 2, marks=[pytest.mark.soak, NEEDS_ETCD], id="etcd-long"),
    ],
)
async def test_history_is_linearizable_while_nodes_are_killed_and_frozen(fleet, engine, faults):
    async with cluster(fleet, engine) as (nodes, clients), Workload(clients).running() as workload:
        for index, fault in enumerate(faults):
            await fault(nodes, workload, await host_of_replica(nodes, clients[0], index))
    assert workload.errors == []


@pytest.mark.search
@pytest.mark.parametrize(
    ("outage_seconds", "faults"),
    [pytest.param(0, [], id="short"), pytest.param(180, [kill, freeze], marks=NIGHTLY, id="long")],
)
async def test_work_outlasts_an_outage_while_replicas_share_nodes_and_scale(fleet, outage_seconds, faults):
    if not outage_seconds:
        fleet.patch(SHORT_DELAYS)
    async with cluster(fleet, replicas=5) as (nodes, clients), Workload(clients).running() as workload:
        await (outage := Outage(clients[1])).start()
        for index, fault in enumerate([*faults, None]):
            await register(clients[0], 0, replicas=[2, 6, 4][index])
            await workload.progress()
            await asyncio.sleep(outage_seconds / (len(faults) + 1))
            if fault is not None:
                await fault(nodes, workload, await host_of_replica(nodes, clients[0], index))
        await outage.end()
    assert workload.errors == []


@pytest.fixture
def hosts(fleet):
    with contextlib.closing(Network()) as network:
        yield network.add(4)
        fleet.close()


@pytest.mark.search
@pytest.mark.skipif(bool(NO_NETWORK), reason=NO_NETWORK)
@pytest.mark.parametrize("cuts", [1, pytest.param(4, marks=pytest.mark.soak)])
async def test_history_is_linearizable_while_nodes_are_partitioned(fleet, hosts, cuts):
    with hosts[3].entered():
        async with cluster(fleet, hosts=hosts) as (nodes, clients), Workload(clients).running() as workload:
            for index in range(cuts):
                number = await host_of_replica(nodes, clients[0], index)
                hosts[number].cut()
                await asyncio.to_thread(
                    nodes.running[others(number)[0]].event, "left", peer=nodes.running[number].peer
                )
                await workload.progress(*others(number))
                hosts[number].mend()
                await workload.progress()


@NIGHTLY
@pytest.mark.skipif(bool(NO_FIREWALL), reason=NO_FIREWALL)
async def test_client_of_a_node_that_is_cut_off_from_the_others_continues_there(fleet, hosts):
    async def hold():
        async with client.store.lock("lock", seconds=5):
            is_held.set()
            await asyncio.Event().wait()

    with hosts[3].entered():
        async with cluster(fleet, hosts=hosts) as (nodes, [client, other, _]):
            account, is_held = client.actors[Account]["a"], asyncio.Event()
            await account.write("before")
            holding = asyncio.create_task(hold())
            await is_held.wait()
            stream, watch = account.events(after=0), client.store.watch("plan", await client.store.revision())
            assert (await anext(stream))[1] == "before"
            following = asyncio.gather(anext(stream), anext(watch))
            with hosts[0].parted_from(hosts[1], hosts[2]):
                assert await account.write("during") == "before"
                async with other.store.lock("lock"):
                    await other.store.put("plan", "b")
                event, change = await following
                assert (event[1], change.value) == ("during", b"b")
                assert str(client.node) != nodes.running[0].peer
                with pytest.raises(LeaseLostError):
                    await holding
            await asyncio.gather(stream.aclose(), watch.aclose())


async def fill(store):
    """Fill the store to its last bytes, and return the keys."""
    keys = []
    for size in 1 << 19, 1 << 15, 1 << 11, 1 << 7, 1:
        with contextlib.suppress(LimitError):
            while True:
                await store.put(f"filler/{len(keys)}", bytes(size))
                keys.append(f"filler/{len(keys)}")
    return keys


async def test_full_store_refuses_writes_serves_reads_and_loses_no_message(fleet):
    fleet.patch(SMALL_STORE)
    async with cluster(fleet) as (_, clients), Workload(clients).running() as workload:
        account = clients[1].actors[Account]["own"]
        await account.write("kept")
        fillers = await fill(clients[0].store)
        with pytest.raises(LimitError, match="the store is full"):
            await account.write("x" * 100_000)
        assert await account.read() == "kept"
        await until(lambda: len(workload.errors) > 20)
        for key in fillers:
            await clients[0].store.delete(key)
        assert await account.write("later") == "kept"
    assert [error for error in workload.errors if not isinstance(error, LimitError)] == []
