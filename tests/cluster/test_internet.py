"""Every feature works between homes that cannot reach each other. The tests share one cluster."""

import asyncio
import itertools
import json
import os

import pytest
from guests_fixtures import PYTHON_GUESTS
from internet_cluster import HOMES, MAX_OUTAGE_SECONDS, call, internet_cluster, seconds_until_calls_work
from node_fleet import HELLO, SLEEP, WAIT_SECONDS
from waiting import block_until

from wetware import Channel
from wetware.services.pubsub.topic import join, router_of

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

RING = list(itertools.pairwise([*HOMES, next(iter(HOMES))]))
"""Pairs in which each home is once the first, and once the second."""
around_the_homes = pytest.mark.parametrize(("one", "other"), RING)

CHAIN = """
import asyncio, sys
from wetware import Child, FailoverSpawner, Supervisor
from wetware.guest import connect

async def main(name=None, *rest):
    if name is None:
        await asyncio.sleep(3600)
    async with connect() as host:
        start = FailoverSpawner(host.cluster, None, where=[f"name={name}"], args=rest, executor="cluster")
        async with Supervisor([Child(name, start)]) as supervisor:
            await supervisor.wait()

asyncio.run(main(*sys.argv[1:]))
"""
"""A supervision tree with one level on each node that the arguments name."""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    folder = tmp_path_factory.mktemp("net")
    with internet_cluster(folder) as cluster:
        cluster.server("server", "--data", folder / "store")
        for name in HOMES:
            (volume := folder / f"{name}.volume").mkdir()
            cluster.laptop(name, "--volume", f"{name}={volume}")
        cluster.meet()
        yield cluster


@pytest.fixture
async def nodes(cluster):
    removals = cluster.removals()
    async with cluster.sessions() as nodes:
        yield nodes
    assert cluster.removals() == removals


async def test_every_node_calls_every_other_at_the_first_attempt(nodes):
    await asyncio.gather(*(call(*pair) for pair in itertools.permutations(nodes.values(), 2)))


def test_commands_on_a_laptop_reach_all_nodes(cluster):
    lines = cluster.ww("no_udp", "cluster", "run", "--spread", "4", HELLO).splitlines()
    assert len({line.split(":")[0].split("@")[1] for line in lines}) == 4
    assert json.loads(cluster.ww("random_ports", "ps", "--json"))["unreachable"] == []


def test_ls_shows_the_relayed_nodes_and_doctor_passes(cluster):
    block_until(lambda: "unknown" not in cluster.ww("server", "ls"))  # the dial-backs have to time out first
    rows = cluster.ww("server", "ls").splitlines()
    for name, node in cluster.nodes.items():
        [row] = [row for row in rows if node.peer in row]
        assert ("relayed" if name in HOMES else "direct") in row
    cluster.ww("no_udp", "doctor", code=0)


async def test_client_outside_the_homes_uses_each_laptop(cluster):
    async with cluster.connect(cluster.seed) as client:
        for name in HOMES:
            laptop = await client.at(cluster.nodes[name].peer)
            assert laptop.peer == cluster.nodes[name].peer
            assert await laptop.blobs.read(await laptop.blobs.put(name.encode())) == name.encode()
            assert await (await laptop.spawn(HELLO)).wait() == 0


@around_the_homes
async def test_remote_spawn_fetches_its_program_from_another_home(nodes, one, other):
    program = f'(module (memory (export "memory") 1) (data (i32.const 0) "{one}") (func (export "_start")))'
    first = await nodes[one].spawn(program.encode())
    second = await (await nodes[one].dial(nodes[other].peer)).spawn(first.cid)
    assert (await second.wait(), second.node.peer) == (0, nodes[other].peer)


@around_the_homes
async def test_link_and_monitor_report_an_exit_in_another_home(nodes, one, other):
    near, far = await nodes[one].spawn(SLEEP), await nodes[other].spawn(SLEEP)
    watched = await (await nodes[one].dial(nodes[other].peer)).find(far.pid)
    await near.link(watched)
    await far.kill()
    assert (await watched.monitor()).kind == "killed"
    reason = await near.monitor()
    assert (reason.kind, reason.origin, reason.lost) == ("linked", far.address, False)


@around_the_homes
async def test_handed_off_channel_delivers_in_order_after_its_giver_has_left(cluster, nodes, one, other):
    channel = await Channel.make_at(nodes[one].session, str, 4)
    kind, sent = type(channel.capability), [str(number) for number in range(30)]
    await nodes[one].cap_store.set(one, channel.capability)
    async with cluster.sessions(one, other) as giver:
        given = await giver[one].cap_store.get(one, kind)
        await giver[other].cap_store.set(one, given)
    far_end = Channel(await nodes[other].cap_store.get(one, kind), str)

    async def receive():
        return [value async for value in channel]

    async with asyncio.TaskGroup() as tasks:
        received = tasks.create_task(receive())
        for value in sent:
            await far_end.send(value)
        await far_end.close()
    assert received.result() == sent


@around_the_homes
async def test_topic_delivers_in_order_to_another_home(nodes, one, other):
    source, target = [await join(router_of(nodes[name].session), one) for name in (one, other)]
    sent = [b"%d" % number for number in range(30)]
    async with asyncio.timeout(WAIT_SECONDS), target.subscribe() as messages:
        first = asyncio.ensure_future(anext(messages))
        while not first.done():  # the publisher's node has yet to learn of the subscription
            await source.publish(b"")
            await asyncio.wait([first], timeout=0.1)
        await source.publish(*sent)
        received = []
        while len(received) < len(sent):
            if content := (await anext(messages)).content:
                received.append(content)
    assert received == sent


@around_the_homes
async def test_blob_from_another_home_crosses_the_server_which_does_not_store_it(cluster, nodes, one, other):
    content, server = os.urandom(5 << 20), cluster.hosts["server"]
    cid = await nodes[one].blobs.put(content)
    before = server.sent_bytes()
    await nodes[other].blobs.fetch(cid)
    assert await nodes[other].blobs.read(cid) == content
    assert cid not in [blob.cid for blob in await nodes["server"].blobs.list()]
    assert server.sent_bytes() - before > len(content)


@around_the_homes
async def test_job_from_one_home_runs_in_another(nodes, one, other):
    jobs = await nodes[one].jobs(one)
    await jobs.use("item * 2", dirs={"/data": other})  # only that node has the volume
    items = {"small": b"ab", "stored as a blob": os.urandom(300_000)}
    await jobs.add(items)
    results = [done async for done in jobs.results()]
    assert {done.key: done.value for done in results} == {key: item * 2 for key, item in items.items()}
    assert {attempt.node for done in results for attempt in done.attempts} == {nodes[other].peer}


async def test_supervision_tree_spans_the_homes_restarts_a_branch_and_leaves_no_orphans(nodes, tmp_path):
    async def children_when(condition):
        async with asyncio.timeout(2 * WAIT_SECONDS):
            while True:
                pids = [
                    [each.pid for each in await nodes[name].ps() if each.cid == root.cid] for name in rest
                ]
                if condition(*pids):
                    return pids
                await asyncio.sleep(0.2)

    first, *rest = HOMES
    (program := tmp_path / "chain.py").write_text(CHAIN)
    root = await nodes[first].spawn(program, args=rest, executor="cluster")
    [branch], [leaf] = await children_when(lambda branches, leaves: branches and leaves)
    await (await nodes[rest[0]].find(branch)).kill()
    branches, leaves = await children_when(lambda _, leaves: leaves and leaf not in leaves)
    assert (len(branches), len(leaves), branch in branches) == (1, 1, False)
    await root.kill()
    await children_when(lambda branches, leaves: not branches and not leaves)


@pytest.mark.nightly
@pytest.mark.parametrize("name", HOMES)
@pytest.mark.parametrize("changed", ["laptop", "router"])
async def test_calls_work_again_after_a_change_of_address(cluster, name, changed):
    """A laptop can see that its own address has changed, but not that its router's has."""
    host, internet = cluster.hosts[name], cluster.internet
    async with cluster.sessions() as nodes:
        pairs = list(itertools.permutations(nodes.values(), 2))
        await seconds_until_calls_work(pairs)
        if changed == "laptop":
            host.move(internet.home(**HOMES[name]))
        else:
            host.network.router.move(internet)
        outage = await seconds_until_calls_work(pairs)
    print(f"{name}: calls work {outage:.1f} s after the {changed} has changed its address")
    assert outage < MAX_OUTAGE_SECONDS
