"""Who gets a process's description, and what it hides from them."""

import json
from dataclasses import asdict

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from tenant_cluster import SLEEPER, TENANT, TenantCluster, tenant_cluster
from waiting import until

from wetware import RemoteError
from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.process.description import RelatedProcess
from wetware.schema.core_capnp import Executor
from wetware.services.http.capability import Http
from wetware.spawn.options import changed

ACCOUNTS = {
    "ada": TENANT,
    "bob": TENANT,
    "exec": 'grant = ["view", "exec"]',
    "root": 'grant = "all"',
}


@pytest.fixture
async def cluster(tmp_path):
    async with tenant_cluster(tmp_path, **ACCOUNTS) as running:
        yield running


def request_for(executor, process, session):
    time = round(process.created * 1000)
    return executor.describe(pid=process.pid, time=time, dial_key=bytes(session.dial_key))


@pytest.mark.guarantee("descriptions")
async def test_only_the_account_and_operators_get_a_description(cluster):
    ada, bob, other, root = [await cluster.login(name) for name in ACCOUNTS]
    process = await ada.node.spawn(SLEEPER, name="hers")
    assert (await process.describe()).account == ada.id
    assert (await (await root.node.find(process.pid)).describe()).name == "hers"
    with pytest.raises(RemoteError, match="belongs to another account"):
        await (await other.node.find(process.pid)).describe()  # although it may list and kill the process
    with pytest.raises(RemoteError, match="is not visible to this account"):
        await request_for(bob.node.executor, process, bob.node.session)
    await process.kill()
    await process.monitor()
    with pytest.raises(RemoteError, match="is not visible to this account"):
        await request_for(bob.node.executor, process, bob.node.session)


@pytest.mark.guarantee("descriptions")
async def test_holder_of_a_process_or_of_a_narrowed_executor_gets_no_description(cluster):
    ada = await cluster.login("ada")
    process = await ada.node.spawn(SLEEPER)
    with pytest.raises(UnimplementedError):
        await request_for(process.client._as(Executor), process, ada.node.session)
    with pytest.raises(RemoteError, match="programs cannot describe"):
        await request_for((await ada.node.executor.narrowed()).executor, process, ada.node.session)


@pytest.mark.guarantee("descriptions")
async def test_session_that_a_program_has_dialled_gets_no_description(tmp_path):
    async with tenant_cluster(tmp_path, 2, ada=TENANT, root='grant = "all"') as cluster:
        ada, root, far = await cluster.login("ada"), await cluster.login("root"), cluster.clusters[1].me
        process = await (await ada.node.dial(far)).spawn(SLEEPER)
        assert (await process.describe()).process == process.address
        for_program = (await ada.node.executor.dial_peer(peer_id=far.binary, dial_key=b"x")).session
        with pytest.raises(RemoteError, match="programs cannot describe"):
            await request_for(for_program.exec, process, for_program)
        with pytest.raises(RemoteError, match="a direct connection"):
            await (await (await root.node.dial(far)).find(process.pid)).describe()


class Prying:
    async def attempt(self, pid, time):
        import wetware.guest
        from wetware.schema.core_capnp import Executor

        host = await wetware.guest.connect()
        lent = next(each.client for each in host.session.extra)._as(Executor)
        errors = []
        for executor in (host.session.exec, lent):
            try:
                errors.append((await executor.describe(pid=pid, time=time)).json)
            except Exception as error:  # noqa: BLE001 - the test checks its text
                errors.append(str(error))
        return errors


@pytest.mark.guarantee("descriptions")
@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_guest_gets_no_description_with_its_own_or_its_clients_executor(cluster):
    root = await cluster.login("root")
    process = await root.node.spawn(SLEEPER)
    guest = await root.node.actor(Prying, executor="all", capabilities={"lent": root.node.executor})
    errors = await guest.attempt(process.pid, round(process.created * 1000))
    assert ["programs cannot describe" in each for each in errors] == [True, True]


@pytest.mark.guarantee("descriptions")
@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_guest_on_another_node_gets_no_description_with_its_clients_executor(tmp_path):
    async with tenant_cluster(tmp_path, 2, root='grant = "all"') as cluster:
        near, far = await cluster.login("root"), await cluster.login("root", 1)
        process = await near.node.spawn(SLEEPER)
        guest = await far.node.actor(Prying, executor="all", capabilities={"lent": near.node.executor})
        errors = await guest.attempt(process.pid, round(process.created * 1000))
        assert ["programs cannot describe" in each for each in errors] == [True, True]


@pytest.mark.guarantee("descriptions")
@pytest.mark.slow
async def test_link_to_another_accounts_process_on_another_node_is_hidden(tmp_path):
    async with tenant_cluster(tmp_path, 2, ada=TENANT, bob=TENANT, root='grant = "all"') as cluster:
        for requester in (0, 1):  # only one of the two nodes coordinates their links
            ada, bob = await cluster.login("ada", requester), await cluster.login("bob", 1 - requester)
            hers, his = await ada.node.spawn(SLEEPER), await bob.node.spawn(SLEEPER)
            hers_too = await (await cluster.login("ada", 1 - requester)).node.spawn(SLEEPER)
            await hers.link(his)
            await hers.link(hers_too)
            assert [each.process for each in (await hers.describe()).links] == ["", hers_too.address]
            assert [each.process for each in (await his.describe()).links] == [""]
            assert [each.process for each in (await hers_too.describe()).links] == [hers.address]
            root = await cluster.login("root", requester)
            links = (await (await root.node.find(hers.pid)).describe()).links
            assert [each.process for each in links] == [his.address, hers_too.address]


@pytest.mark.guarantee("descriptions")
async def test_description_hides_the_processes_and_stores_of_other_accounts(cluster):
    ada, bob, root = [await cluster.login(name) for name in ("ada", "bob", "root")]
    lent = cluster.nodes[0].guests.cap_store.create_handle_for_grant(
        cluster.keys["bob"].peer, cluster.policy().decide(cluster.keys["bob"].peer)
    )
    hers, his = await ada.node.spawn(SLEEPER), await bob.node.spawn(SLEEPER, name="his secret")
    local = cluster.nodes[0].guests.executor.find(hers.pid)
    local.granted = changed(local.granted, cap_store=lent.narrowed("his secret/"))
    await local.link(cluster.nodes[0].guests.executor.find(his.pid))
    described = await hers.describe()
    assert described.links == (RelatedProcess(note="a process of another account"),)
    assert [each.note for each in described.grants] == ["another account has lent it"]
    assert "his secret" not in repr(described)
    assert bob.id not in repr(described)
    for_operator = await (await root.node.find(hers.pid)).describe()
    assert for_operator.links == (RelatedProcess(his.address, "his secret"),)
    assert for_operator.grants[0].scope[0].endswith("his secret/*")


@pytest.mark.guarantee("descriptions")
async def test_description_has_no_secret_and_only_operators_see_host_paths(tmp_path):
    (folder := tmp_path / "on-the-host").mkdir()
    cluster = TenantCluster(
        tmp_path, 1, {"ada": 'grant = ["exec", "http", "volume:photos"]', "root": 'grant = "all"'}
    )
    http = Http("*.example.org", secrets={"a.example.org": {"Authorization": "hunter2"}})
    async with cluster.stack:
        await cluster.start(volumes={"photos": folder}, http=http)
        ada, root = await cluster.login("ada"), await cluster.login("root")
        process = await ada.node.spawn(
            SLEEPER,
            args=["hunter2"],
            env={"TOKEN": "hunter2"},
            stdin=b"hunter2",
            dirs={"/data": ada.node.volume("photos")},
            capabilities={"http": ada.node.network["http"]},
        )
        own, for_operator = await process.describe(), await (await root.node.find(process.pid)).describe()
    assert [(each.kind, each.name, each.scope) for each in own.grants] == [
        ("directory", "/data", ()),
        ("http", "http", ("*.example.org:80,443",)),
    ]
    assert for_operator.grants[0].scope == (str(folder),)
    assert "hunter2" not in json.dumps([asdict(own), asdict(for_operator)])


@pytest.mark.guarantee("descriptions")
async def test_leash_on_listings_covers_descriptions_and_revocation_ends_them(tmp_path):
    leashed = 'grant = ["exec"]\nleash.exec = { max_calls = { ps = 1 } }'
    async with tenant_cluster(tmp_path, ada=leashed, bob=TENANT) as cluster:
        ada, bob = await cluster.login("ada"), await cluster.login("bob")
        process = await ada.node.spawn(SLEEPER, executor=True)
        (grant,) = (await process.describe()).grants
        assert (grant.kind, grant.leash) == ("executor", ("0 of 1 calls of ps left",))
        with pytest.raises(RemoteError, match="used up"):
            await process.describe()
        his = await bob.node.spawn(SLEEPER)
        cluster.nodes[0].guests.revoke(bob.id, "he has left")
        await until(cluster.nodes[0].ps, lambda rows: len(rows) == 1)
        with pytest.raises(RemoteError, match="he has left"):
            await his.describe()
