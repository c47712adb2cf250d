"""Operators list and purge accounts, and change the policy of a running node."""

import pytest
from tenant_cluster import SLEEPER, TENANT, tenant_cluster
from waiting import until

from wetware.admin.command_error import CommandError
from wetware.capnp.rpc.vat import local
from wetware.cli.policy_file import PolicyFile
from wetware.errors import LimitError, RemoteError, WetwareError
from wetware.host.executor_capability import ExecutorFacade


async def fill(user):
    await user.store.put("k", "v")
    await user.blobs.put(b"the same for all")
    await user.client.secrets.set("mail", "token")
    await (await user.client.jobs("q")).add(["a"], delay="30 days")
    await user.node.spawn(SLEEPER, detached=True)


async def usage(operator):
    entries = (await operator.accounts.list()).accounts
    return {entry.name: {each.resource: each.used for each in entry.usage} for entry in entries}


@pytest.mark.slow
async def test_purge_deletes_one_account_and_leaves_the_others(tmp_path):
    async with tenant_cluster(tmp_path, ada=TENANT, bob=TENANT, root='grant = ["accounts"]') as cluster:
        ada, bob, root = [await cluster.login(name) for name in cluster.keys]
        await fill(ada)
        await fill(bob)
        _held = [await user.node.sandboxes.capability.hold(name="s") for user in (ada, bob)]
        before = await usage(root)
        assert all(before["ada"].values())
        assert all(before["bob"].values())
        for _ in range(2):
            await root.accounts.purge(id=ada.id)
        await until(lambda: len(cluster.nodes[0].ps()) == 1)
        assert await usage(root) == {**before, "ada": dict.fromkeys(before["ada"], 0)}
        assert await ada.blobs.list() == []


@pytest.mark.slow
async def test_policy_change_revokes_only_the_accounts_that_lose_a_grant(tmp_path):
    async with tenant_cluster(tmp_path, ada=TENANT, bob=TENANT, cleo='grant = "all"') as cluster:
        ada, bob, cleo = [await cluster.login(name) for name in cluster.keys]
        kept, *_ = [await user.node.spawn(SLEEPER, detached=True) for user in (ada, bob, cleo)]
        await ada.blobs.put(bytes(600))
        limited = 'grant = ["tenant", "pubsub"]\nlimits = { blobs = 1000 }'
        cluster.clusters[0].use_policy(cluster.policy(ada=limited, bob="deny = true", cleo=TENANT))
        await until(lambda: [row.pid for row in cluster.nodes[0].ps()] == [kept.pid])
        assert len(await ada.node.ps()) == 1
        for user in (bob, cleo):
            with pytest.raises(WetwareError):
                await user.node.ps()
        with pytest.raises(RemoteError, match="may not log in"):
            await cluster.login("bob")
        assert await (await cluster.login("cleo")).node.ps() == []
        with pytest.raises(LimitError):
            await (await cluster.login("ada")).blobs.put(bytes(601))


async def test_process_of_a_tenant_sees_only_processes_of_that_tenant(tmp_path):
    async with tenant_cluster(tmp_path, ada=TENANT, bob=TENANT) as cluster:
        ada, bob = [await cluster.login(name) for name in cluster.keys]
        guests, executors = cluster.nodes[0].guests, []
        guests.connect = lambda plan, process: executors.append(local(guests.session(process, plan).exec))
        start = guests.executor.start
        guests.executor.start = lambda plan: (plan.connect(process := start(plan)), process)[1]
        hers, sibling = await ada.node.spawn(SLEEPER), await bob.node.spawn(SLEEPER)
        child = await bob.node.spawn(SLEEPER, executor="all")
        executor = executors[-1]
        assert isinstance(executor, ExecutorFacade)
        seen = [row["pid"] for row in (await executor.ps(context=None))["procs"]]
        assert seen == [sibling.pid, child.pid]
        assert executor.parent_of(hers.pid) == child.pid


def test_a_policy_file_is_applied_once_it_is_stable_and_valid(tmp_path):
    path = tmp_path / "policy.toml"
    path.write_text('[login]\npolicy = "allow"')
    file = PolicyFile(path)
    assert file.load().rule == "allow"
    assert file.poll() is None
    for change in (lambda: path.write_text("[login"), lambda: path.write_text(""), path.unlink):
        change()
        assert file.poll() is None
        with pytest.raises(CommandError, match="the policy"):
            file.poll()
        assert file.poll() is None
    path.write_text('[login]\npolicy = "only"')
    assert file.poll() is None
    assert file.poll().rule == "only"
