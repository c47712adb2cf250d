"""A member that the policy does not list gets no work, however a client chooses its nodes."""

import asyncio
import contextlib
from types import SimpleNamespace

import pytest
from cluster_of_nodes import TIMEOUT_SECONDS, NodeFactory, all_see_all
from tenant_cluster import SLEEPER, TENANT, tenant_cluster
from waiting import until

from wetware import Node, connect
from wetware.admin.command_error import CommandError
from wetware.admin.fleet import Fleet
from wetware.admin.nodes import NodeRow
from wetware.base.versions import OutdatedNodesError
from wetware.cli.cluster.node_selection import choose_nodes
from wetware.client.failover import ClientClusterView, FailoverSpawner, RemoteCluster
from wetware.cluster.core.policy import Grant, Policy
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.dialer import UnreachableError
from wetware.errors import LocalError, RemoteError
from wetware.pool.core.placement import NoNodeError

REFUSAL = "does not grant it 'peering'"


@pytest.fixture
async def world(tmp_path):
    """Two accepted nodes, and a stranger without a policy. None of them runs processes."""
    account, *keys = (ephemeral_key() for _ in range(3))
    policy = Policy.only([key.peer for key in (account, *keys)], Grant(everything=True))
    async with asyncio.timeout(TIMEOUT_SECONDS), NodeFactory(tmp_path) as place:
        first, second = [await place.start(key=key, policy=policy) for key in keys]
        stranger = await place.start()
        await all_see_all([first, second, stranger])

        def login(*peers, **options):
            return place.stack.enter_async_context(
                connect(peers, key=account, runtime=place.runtime, **options)
            )

        yield SimpleNamespace(
            first=first, second=second, stranger=stranger, login=login, place=place, policy=policy
        )


def peers_of(records):
    return {record.peer for record in records}


async def stop(client, *nodes):
    connection = client.connection
    for node in nodes:
        await node.__aexit__(None, None, None)
    await until(lambda: connection.is_closed)


def discover_only(monkeypatch, world, *nodes):
    entries = {entry.peer: entry for entry in type(world.place.runtime).entries(world.place.runtime)}
    monkeypatch.setattr(world.place.runtime, "entries", lambda _ns: [entries[node.me] for node in nodes])


async def test_work_goes_only_to_nodes_that_the_policy_accepts(tmp_path):
    async with tenant_cluster(tmp_path, 2, ada=TENANT) as cluster, Node(runners=1) as node:
        stranger = await cluster.place.start(node, meta=["name=bob", "gpu=yes"])
        await all_see_all([*cluster.clusters, stranger])
        ada, accepted = await cluster.login("ada"), {each.me.text for each in cluster.clusters}
        for view in (ClientClusterView(ada.client), RemoteCluster(ada.node)):
            processes = [await FailoverSpawner(view, SLEEPER)() for _ in range(6)]
            assert {process.node.peer for process in processes} <= accepted == peers_of(await view.nodes())
            with pytest.raises(NoNodeError):
                await FailoverSpawner(view, SLEEPER, where=["gpu=yes"])()
        fleet = Fleet(ada.client, [NodeRow.of(each) for each in await ada.client.nodes()], TIMEOUT_SECONDS)
        assert peers_of(choose_nodes(fleet, None, 6, ())) == accepted
        for name, where in (("bob", ()), (stranger.me.text, ()), (None, ("gpu=yes",))):
            with pytest.raises(CommandError):
                choose_nodes(fleet, name, None, where)
        for reach in (ada.client.at, ada.node.dial):
            with pytest.raises(RemoteError, match=REFUSAL):
                await reach(stranger.me)
        # These are the nodes that are asked for blobs, programs and approval requests.
        assert cluster.nodes[0].guests.remote_nodes.cluster.peer_ids() == [cluster.clusters[1].me]
        await stranger.__aexit__(None, None, None)


async def test_node_that_a_reload_removes_is_refused_despite_an_open_connection(tmp_path):
    async with tenant_cluster(tmp_path, 2, ada=TENANT) as cluster:
        here, there = cluster.clusters
        async with connect(here.address, key=cluster.keys["ada"], runtime=cluster.place.runtime) as client:
            assert not (await client.at(there.me)).through
            policy = cluster.policy()
            del policy.accounts[here.me], policy.accounts[there.me]
            here.use_policy(policy)
            assert peers_of(await client.nodes()) == {here.me.text}
            with pytest.raises(RemoteError, match=REFUSAL):
                await client.at(there.me)
            here.use_policy(cluster.policy())
            assert (await client.at(there.me)).peer == there.me.text


async def test_every_query_of_a_view_omits_unaccepted_members(world):
    client = await world.login(world.first.address)
    accepted, view = {world.first.me.text, world.second.me.text}, client.session.view
    for limit in (2, (1 << 64) - 1):
        assert peers_of(await client.nodes(constraints=[{"limit": limit}])) == accepted
    assert peers_of(await client.unaccepted_members()) == {world.stranger.me.text}
    for derived in (view, view.reverse().view, view.snapshot().view):
        found = await derived.lookup(selector={"match": {"peer": world.stranger.me.text}})
        assert found.result.which == "nothing"


@pytest.mark.slow
@pytest.mark.parametrize("restricted_later", [False, True])
async def test_failover_keeps_to_the_nodes_that_the_first_node_accepts(world, monkeypatch, restricted_later):
    if restricted_later:
        world.first.policy.update(Policy.allow_all())
    discover_only(monkeypatch, world, world.first)
    client = await world.login()
    if restricted_later:
        world.first.policy.update(world.policy)
        await client.nodes()
    discover_only(monkeypatch, world, world.stranger)
    await stop(client, world.first)
    assert (await client.reached()).peer == world.second.me.text
    client._timeout = 0.3
    await stop(client, world.second)
    with pytest.raises(UnreachableError):
        await client.reached()


@pytest.mark.parametrize("grant", [None, Grant()])
async def test_client_avoids_a_denied_node_if_all_others_are_accepted(world, monkeypatch, grant):
    world.first.policy.update(Policy("allow", Grant(everything=True), {world.stranger.me: grant}))
    discover_only(monkeypatch, world, world.first)
    client = await world.login()
    discover_only(monkeypatch, world, world.stranger)
    client._timeout = 0.3
    await stop(client, world.second, world.first)
    with pytest.raises(UnreachableError):
        await client.reached()


async def test_pinned_client_logs_in_only_to_a_trusted_node(world, monkeypatch):
    discover_only(monkeypatch, world, world.stranger, world.second, world.first)
    for addresses in ((), (world.stranger.address, world.first.address)):
        client = await world.login(*addresses, trusted_nodes=world.first.me)
        assert client.node == world.first.me
        assert (await client.at(world.second.me)).peer == world.second.me.text
    with pytest.raises(UnreachableError, match="WW_TRUSTED_NODES"):
        await world.login(trusted_nodes=[ephemeral_key().peer.text])


async def test_environment_pins_nodes(world, monkeypatch):
    monkeypatch.setenv("WW_RUNTIME", str(world.place.runtime.path))
    monkeypatch.setenv("WW_TRUSTED_NODES", f"{ephemeral_key().peer} {world.second.me}")
    async with contextlib.AsyncExitStack() as stack:
        key = (await world.login()).key
        assert (await stack.enter_async_context(connect(key=key))).node == world.second.me
        monkeypatch.setenv("WW_TRUSTED_NODES", "anna")
        with pytest.raises(LocalError, match="invalid trusted node 'anna'"):
            await stack.enter_async_context(connect(key=key))


async def test_given_address_stays_the_choice_of_the_user(world):
    client = await world.login(world.first.address)
    client._search._peers += (world.stranger.address,)  # later, so that it cannot win the first race
    await stop(client, world.second, world.first)
    assert (await client.reached()).peer == world.stranger.me.text


async def test_client_without_a_policy_fails_over_to_a_node_that_it_never_saw(tmp_path, monkeypatch):
    async with NodeFactory(tmp_path) as place:
        first = await place.start()
        monkeypatch.setattr("wetware.cluster_client.REFRESH_INTERVAL_SECONDS", TIMEOUT_SECONDS)
        async with connect(key=ephemeral_key(), runtime=place.runtime) as client:
            await client.nodes()
            second = await place.start()
            await stop(client, first)
            assert (await client.reached()).peer == second.me.text


@pytest.mark.slow
async def test_client_refuses_a_node_from_before_the_previous_release(tmp_path, monkeypatch):
    async with tenant_cluster(tmp_path, 2, ada=TENANT) as cluster:
        node = (await cluster.login("ada")).node
        [other] = {each.me.text for each in cluster.clusters} - {node.peer}
        monkeypatch.setattr("wetware.host.account_sessions.CURRENT_VERSION", "0.4")
        with pytest.raises(OutdatedNodesError, match="or stop all nodes"):
            await cluster.login("ada")
        with pytest.raises(OutdatedNodesError, match=other):
            await node.dial(other)


async def test_topics_are_announced_to_a_member_only_while_it_is_accepted(world):
    world.first.node.guests.process_counts = dict
    async with (await world.first.topic("news")).subscribe():
        late = await world.place.start()
        await world.first.wait_for(4)
        announcers = world.first._running_components.relays._announcers
        assert set(announcers) == {world.second.me}
        world.first.use_policy(Policy.only([*world.policy.accounts, late.me], Grant(everything=True)))
        assert set(announcers) == {world.second.me, late.me}


@pytest.mark.slow
def test_ww_lists_an_unaccepted_member_but_does_not_use_it(fleet):
    account, policy = fleet.ww("whoami", "--id", code=0).stdout.decode().strip(), fleet.folder / "policy.toml"
    policy.write_text(f'[login]\npolicy = "only"\n[accounts."{account}"]\n{TENANT}\n')
    fleet.meet([stranger := fleet.start(), node := fleet.start("--policy", str(policy))])
    pin = {"WW_TRUSTED_NODES": node.peer}
    listed = {row["peer"]: row["accepted"] for row in fleet.ask("ls", **pin)["nodes"]}
    assert listed == {node.peer: True, stranger.peer: False}
    (program := fleet.folder / "sleep.wat").write_bytes(SLEEPER)
    fleet.ww("cluster", "run", "--detach", "--spread", "4", program, code=0, **pin)
    assert len(fleet.ask("ps", "--on", node.peer, **pin)["processes"]) == 4
