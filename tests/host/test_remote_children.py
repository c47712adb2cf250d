"""A process's children on other nodes: the right to spawn them, their limits, and their lifetime."""

import asyncio
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from tenant_cluster import SLEEPER, TENANT, tenant_cluster
from waiting import until

import wetware
from wetware.errors import BrokenError, LimitError, RemoteError
from wetware.guest import Host, NotGrantedError
from wetware.host.process_capability import ProcessFacade
from wetware.pool.core.placement import NoNodeError
from wetware.schema.core_capnp import Executor
from wetware.spawn.options import Options
from wetware.spawn.wire import new_spawn_request

TREE = Path(__file__).parents[1] / "guests" / "py" / "supervision_tree.py"
MIB = 1 << 20


@pytest.fixture
async def cluster(tmp_path):
    async with tenant_cluster(tmp_path, 2, ada=TENANT) as running:
        running.ada, running.plans = await running.login("ada"), {}
        for node in running.nodes:
            node.guests.extensions.append(PlanRecorder(running.plans))
        yield running


class PlanRecorder(wetware.Extension):
    def __init__(self, plans):
        self.plans = plans

    def start_process(self, plan):
        self.plans["last"] = plan


def acting_as(cluster, number, pid, client):
    """Return the process that was spawned last, with the session that its node builds for it."""
    guests = cluster.nodes[number].guests
    process = guests.executor.find(pid)
    session = guests.session(process, cluster.plans.pop("last"))
    return SimpleNamespace(process=process, session=session, executor=session.exec, client=client)


async def start_root(cluster, executor="cluster", **spec):
    root = await cluster.ada.node.spawn(SLEEPER, executor=executor, **spec)
    return acting_as(cluster, 0, root.pid, root.client)


async def spawn(cluster, parent, number=1, /, lineage=None, **spec):
    request = new_spawn_request(Options(**spec), parent, output="null", inherits=False)
    request.program.bytecode, request.node = SLEEPER, cluster.clusters[number].me.text
    if lineage:
        request.lineage = lineage
    answer = await parent.executor.spawn(request=request)
    return acting_as(cluster, number, answer.started.pid, answer.process)


@pytest.mark.guarantee("remote-children")
async def test_remote_child_has_no_more_rights_than_its_parent(cluster):
    unrelated = await (await cluster.login("ada", 1)).node.spawn(SLEEPER)
    root = await start_root(cluster, limits={"memory": 8 * MIB, "cpu": 50, "subprocesses": 0})
    child = await spawn(cluster, root, executor=True, limits={"memory": 64 * MIB})
    limits = child.process.fiber.limits
    assert (limits.memory, limits.cpu, limits.subprocesses) == (8 * MIB, 50, 0)
    assert str(child.process.entry.owner.name) == cluster.ada.id
    assert not any([child.session.view, child.session.cap_store, len(child.session.extra)])
    assert [row.pid for row in (await child.executor.ps()).procs] == [child.process.pid]
    for call, message in [
        (lambda: root.executor.dial_peer(peer_id=cluster.clusters[1].me.binary), "cannot dial"),
        (lambda: child.client.link_local(other=unrelated.pid), "not found"),
        (lambda: child.executor.narrowed(cluster=True), "does not have that right"),
        (lambda: spawn(cluster, child, 0), 'executor="cluster"'),
        (lambda: spawn(cluster, root, detached=True), "cannot have `detached`"),
        (lambda: spawn(cluster, root, parent=child.client), "cannot have `parent`"),
    ]:
        with pytest.raises(RemoteError, match=message):
            await call()
    with pytest.raises(RemoteError, match="total_"):
        await spawn(cluster, await start_root(cluster, limits={"total_processes": 5}))


async def test_remote_children_count_towards_the_usage_of_their_ancestors(cluster):
    root = await start_root(cluster)
    parent = await spawn(cluster, root, 0, executor="cluster")
    ended, live = [await spawn(cluster, parent) for _ in range(2)]
    usages = root.process.usage, parent.process.usage
    before = [usage.calls for usage in usages]

    def added():
        return [usage.calls - calls for usage, calls in zip(usages, before, strict=True)]

    ended.process.usage.calls += 1
    await ended.client.kill()
    await until(lambda: added() == [1, 1])
    live.process.usage.calls += 10
    live.process.charge_cpu(50 * 10**9)
    await usages[0].refresh()
    assert (added(), [50 <= usage.cpu < 100 for usage in usages]) == ([11, 11], [True, True])
    live.process.usage.calls += 100
    root.process.kill()
    await until(lambda: added() == [111, 111] and not usages[0]._live)


async def test_children_limit_counts_children_on_all_nodes(cluster):
    root = await start_root(cluster, limits={"children": 1})
    child = await spawn(cluster, root)
    for number, message in enumerate(["children reached: 1 of 1", "limit of 1 children"]):
        with pytest.raises(LimitError, match=message):
            await spawn(cluster, root, number)
    await child.client.kill()
    await child.client.wait()
    await spawn(cluster, root)


@pytest.mark.parametrize("method", ["wait", "monitor", "reason", "info"])
async def test_place_is_free_when_a_call_that_arrives_with_the_exit_returns(cluster, monkeypatch, method):
    root = await start_root(cluster, limits={"children": 1})
    child = await spawn(cluster, root)
    executor, serve = child.process.executor, getattr(ProcessFacade, method)
    execute, exited = type(executor)._execute, asyncio.Event()

    def wake_the_late_call_first(self, instructions):
        if child.process.reason is not None:
            exited.set()
        execute(self, instructions)

    async def arrive_with_the_exit(self, *, context):
        await asyncio.sleep(0)
        child.process.kill()
        await exited.wait()
        return await serve(self, context=context)

    await child.client.id()  # the wait of the parent's node has arrived
    monkeypatch.setattr(type(executor), "_execute", wake_the_late_call_first)
    monkeypatch.setattr(ProcessFacade, method, arrive_with_the_exit)
    await getattr(child.client, method)()
    assert root.process.entry.child_count == 0
    await spawn(cluster, root)


@pytest.mark.slow
async def test_remote_child_of_an_isolated_process_is_isolated(cluster):
    assert (await spawn(cluster, await start_root(cluster, isolation="process"))).process.isolated


@pytest.mark.guarantee("reused-workers")
@pytest.mark.slow
@pytest.mark.parametrize("number", [0, 1], ids=["local", "remote"])
async def test_child_shares_workers_only_as_far_as_its_parent_does(cluster, number):
    async def label_of_child(parent, **spec):
        child = (await spawn(cluster, await start_root(cluster, **parent), number, **spec)).process
        assert child.isolated
        return child.reuse_label

    asked = {"isolation": "account", "isolation_label": "bob"}
    assert await label_of_child({"isolation": "process"}, **asked) == ""
    assert await label_of_child({"isolation": "account"}, isolation="process") == ""
    assert await label_of_child({"isolation": "account"}, executor=True) == ""  # grants without a label
    alice, bob = ({"isolation_label": name} for name in ("alice", "bob"))
    labels = [await label_of_child(*each) for each in ([alice], [alice], [bob])]
    labels += [await label_of_child(parent, **asked) for parent in (alice, bob)]
    assert labels[0] == labels[1]
    assert len({*labels, ""}) == 5


async def test_leash_on_the_executor_also_holds_for_other_nodes(cluster):
    root = await start_root(cluster)
    own = root.executor
    root.executor = wetware.leash(own, only=["spawn"]).client._as(Executor)
    with pytest.raises(RemoteError, match="dialPeer"):
        await spawn(cluster, root)
    root.executor = wetware.leash(own, only=["spawn", "dialPeer", "narrowed"]).client._as(Executor)
    await spawn(cluster, root)
    with pytest.raises(RemoteError, match="on a leash"):
        await spawn(cluster, root, executor=True)


@pytest.mark.guarantee("remote-children")
@pytest.mark.slow
@pytest.mark.parametrize("cause", ["kill", "revoke", "link"])
async def test_descendants_end_with_the_root_although_they_are_still_held(cluster, cause):
    root = await start_root(cluster)
    child = await spawn(cluster, root, executor="cluster")
    sibling = await spawn(cluster, root, capabilities={"other": child.client}, link=cause == "link")
    grandchild = await spawn(cluster, child, 0)
    tree = [each.process for each in (root, child, sibling, grandchild)]
    assert all(process.entry.live for process in tree)
    if cause == "revoke":
        cluster.nodes[0].guests.revoke(cluster.ada.id, "revoked")
    else:
        (root if cause == "kill" else sibling).process.kill()
    await asyncio.gather(*(process.monitor() for process in tree))


async def test_guest_sdk_restarts_a_child_elsewhere_when_its_node_is_lost(cluster):
    with pytest.raises(NotGrantedError, match='executor="cluster"'):
        await Host(Mock(), (await start_root(cluster, executor=True)).session).spawn(SLEEPER, where=[])
    host = Host(Mock(), (await start_root(cluster)).session)
    here, there = (each.me.text for each in cluster.clusters)
    with pytest.raises(NoNodeError, match="nowhere"):
        await host.spawn(SLEEPER, node="nowhere")
    far = await host.spawn(SLEEPER, node=there)
    children = [wetware.Child(name, wetware.FailoverSpawner(host.cluster, SLEEPER)) for name in "abcd"]
    events = asyncio.Queue()
    async with wetware.Supervisor(children, intensity=9, on_event=events.put_nowait) as tree:
        await tree.ready()
        restarts = {name: int(child.peer == there) for name, child in tree.running.items()}
        assert set(restarts.values()) == {0, 1}
        orphan = cluster.nodes[1].guests.executor.find(far.pid)
        await cluster.clusters[1].__aexit__(None, None, None)
        await orphan.monitor()
        assert (await far.monitor()).kind == "node_lost"
        while tree.restarts != restarts:
            await events.get()
        assert {child.peer for child in tree.running.values()} == {here}
        listed = [row.lineage for row in await cluster.ada.node.ps() if row.lineage]
        assert {each.child: each.restarts for each in listed} == restarts


@pytest.mark.slow
@pytest.mark.timeout(400)
@NEEDS_PYTHON_GUESTS
async def test_supervisor_in_a_guest_reports_the_traceback_of_a_remote_child(cluster):
    args = ["report", cluster.clusters[1].me.text]
    root = await cluster.nodes[0].spawn(TREE, args=args, executor="cluster", stdout="capture")
    output = (await root.stdout.read()).decode()
    assert output.startswith("{'done': 0}\nthe supervisor gave up")
    assert "ValueError: planted\n" in output
    assert output.endswith("{'bad': 1}\n")


@pytest.mark.guarantee("remote-children")
async def test_child_is_not_placed_on_a_member_that_the_policy_does_not_accept_as_a_node(cluster):
    here, there = cluster.clusters
    policy = cluster.policy()
    policy.accounts[there.me] = policy.accounts[cluster.keys["ada"].peer]  # a tenant has started this member
    here.use_policy(policy)
    host = Host(Mock(), (await start_root(cluster)).session)
    children = [await host.spawn(SLEEPER, where=[]) for _ in range(4)]
    assert {child.peer for child in children} == {here.me.text}
    with pytest.raises(BrokenError, match="does not grant it 'peering'"):
        await (await host.cluster.at(there.me.text)).spawn(SLEEPER)
    with pytest.raises(NoNodeError):
        await host.spawn(SLEEPER, node=there.me.text)


async def test_guest_cannot_claim_another_parent_for_its_child(cluster):
    root = await start_root(cluster)
    lineage = {"child": "w", "parent": f"9@{cluster.clusters[1].me}"}
    near, far = [(await spawn(cluster, root, number, lineage=lineage)).process.lineage for number in (0, 1)]
    assert (near.child, near.parent) == ("w", "")
    assert (far.child, far.parent) == ("w", f"{root.process.pid}@{cluster.clusters[0].me}")


def leash_executor_on_other_node(cluster, **rules):
    policy, account = cluster.policy(), cluster.keys["ada"].peer
    policy.accounts[account] = replace(policy.accounts[account], leashes={"exec": rules})
    cluster.clusters[1].use_policy(policy)


async def test_leash_in_the_other_nodes_policy_binds_the_child_and_leaves_no_orphan(cluster):
    leash_executor_on_other_node(cluster, max_calls={"spawn": 2})
    root = await start_root(cluster)
    child = await spawn(cluster, root, executor=True)
    grandchild = await spawn(cluster, child)
    for parent in (child, root):
        with pytest.raises(RemoteError, match="spawn"):
            await spawn(cluster, parent)
    root.process.kill()
    await asyncio.gather(child.process.monitor(), grandchild.process.monitor())


async def test_placement_skips_a_node_whose_leash_allows_no_children(cluster):
    leash_executor_on_other_node(cluster, only=["ps"])
    host = Host(Mock(), (await start_root(cluster)).session)
    children = [await host.spawn(SLEEPER, where=[]) for _ in range(4)]
    assert {child.peer for child in children} == {cluster.clusters[0].me.text}
