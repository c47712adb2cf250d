"""A store that a client grants is remade by the program's node, if that gives exactly the same store."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from tenant_cluster import TENANT, TenantCluster, tenant_cluster
from waiting import until

from wetware import BrokenError, RemoteError, WetwareError, leash
from wetware.guest import connect
from wetware.host.cluster_peers import ClusterPeers
from wetware.kv.client import Store
from wetware.kv.granted_stores import remade_stores

pytestmark = PYTHON_GUESTS

WRITER = 'grant = ["exec", "store"]'


async def remade(store, user):
    """Return what a program on the node of `user` gets in place of a store, or None."""
    found = await remade_stores({"state": store}, user.session)
    return Store(found["state"]) if found else None


@pytest.mark.guarantee("granted-stores")
@pytest.mark.slow
async def test_store_is_remade_with_its_prefix_and_rights_until_its_account_is_revoked(tmp_path):
    async with tenant_cluster(tmp_path, 2, ada=TENANT) as cluster:
        there, here = await cluster.login("ada", 0), await cluster.login("ada", 1)
        part = here.node.store.narrowed("app/").narrowed("a/")
        writer = await remade(part.capability, there)
        reader = await remade(part.narrowed(read_only=True).narrowed("k").capability, there)
        await writer.put("key", "kept")
        assert [item.key async for item in here.node.store.items()] == ["app/a/key"]
        assert (await reader.get("ey")).value == b"kept"
        with pytest.raises(RemoteError, match="may not write"):
            await reader.put("ey", "changed")
        cluster.nodes[0].guests.revoke(there.id, "it was revoked")
        with pytest.raises(RemoteError, match="it was revoked"):
            await writer.get("key")


async def refusal_of(store):
    try:
        await store.get("key")
    except RemoteError as error:
        return str(error)
    return None


@pytest.mark.slow
@pytest.mark.parametrize("route", ["direct", "dialled program", "dialled store"])
async def test_revocation_on_the_clients_node_ends_only_the_stores_granted_through_it(tmp_path, route):
    async with tenant_cluster(tmp_path, 3, ada=TENANT, bob=TENANT) as cluster:
        there, here, third = [await cluster.login("ada", number) for number in range(3)]
        source, target = here.node, there.node
        if route == "dialled program":
            source, target = third.node, await here.node.dial(there.node.peer)
        elif route == "dialled store":
            source = await here.node.dial(third.node.peer)
        granted = await remade(source.store.capability, target)
        others = [
            await remade(there.node.store.capability, there),
            await remade(third.node.store.capability, there),
            await remade(
                (await cluster.login("bob", 1)).node.store.capability, await cluster.login("bob", 0)
            ),
        ]
        derived = granted.narrowed("k")
        await derived.put("ey", "kept")
        cluster.nodes[1].guests.revoke(here.id, "it was revoked")
        assert "it was revoked" in await until(lambda: refusal_of(granted))
        assert "it was revoked" in await refusal_of(derived)
        assert [await refusal_of(each) for each in others] == [None] * 3
        assert await remade(here.node.store.capability, there) is None


@pytest.mark.slow
async def test_node_keeps_only_the_beginning_of_a_reported_revocations_reason(tmp_path):
    async with tenant_cluster(tmp_path, 2, ada=TENANT) as cluster:
        there, here = await cluster.login("ada", 0), await cluster.login("ada", 1)
        granted = await remade(here.node.store.capability, there)
        cluster.nodes[1].guests.revoke(here.id, "#" * 1500)
        assert (await until(lambda: refusal_of(granted))).count("#") == 500


@pytest.mark.slow
async def test_revocation_reaches_a_node_that_was_unreachable_at_first(tmp_path, monkeypatch):
    async with tenant_cluster(tmp_path, 2, ada=TENANT) as cluster:
        there, here = await cluster.login("ada", 0), await cluster.login("ada", 1)
        granted = await remade(here.node.store.capability, there)
        attempts = []

        async def fail(_peers, peer):
            attempts.append(peer)
            raise BrokenError("unreachable")

        with monkeypatch.context() as patch:
            patch.setattr(ClusterPeers, "peering", fail)
            cluster.nodes[1].guests.revoke(here.id, "it was revoked")
            await until(lambda: len(attempts) > 1)
        assert "it was revoked" in await until(lambda: refusal_of(granted))


@pytest.mark.guarantee("granted-stores")
@pytest.mark.slow
async def test_store_of_another_account_policy_or_cluster_or_on_a_leash_is_not_remade(tmp_path):
    leashed = f'{WRITER}\nleash.store = {{ only = ["get"] }}'
    entries = {"ada": WRITER, "bob": WRITER, "eve": WRITER, "kim": WRITER}
    async with tenant_cluster(tmp_path / "one", 2, **entries) as cluster:
        cluster.clusters[1].use_policy(cluster.policy(eve='grant = ["store:read"]', kim=leashed))
        there = {name: await cluster.login(name, 0) for name in entries}
        here = {name: await cluster.login(name, 1) for name in entries}
        store = here["ada"].node.store
        assert await remade(store.capability, there["ada"]) is not None
        assert await remade(store.capability, there["bob"]) is None
        assert await remade(leash(store, only=["get"]).client, there["ada"]) is None
        assert await remade(Store(leash(store).client).narrowed("a/").capability, there["ada"]) is None
        for name in "eve", "kim":
            assert await remade(here[name].node.store.capability, there[name]) is None
            assert await remade(there[name].node.store.capability, here[name]) is None

        other = TenantCluster(tmp_path / "other", 1, entries)
        other.keys = cluster.keys
        async with other.stack:
            await other.start()
            assert await remade(store.capability, await other.login("ada")) is None


@pytest.mark.guarantee("granted-stores")
async def test_holder_that_claims_an_origin_gets_no_more_than_it_holds(tmp_path):
    async with tenant_cluster(tmp_path, ada=WRITER) as cluster:
        ada = await cluster.login("ada")
        for held in ada.node.store.narrowed("app/"), ada.node.store.narrowed(read_only=True):
            assert not (await held.capability.remake(origin=ada.session.local.store_origin)).store


class Notes:
    async def write(self):
        async with connect() as host:
            since = await host.store.revision()
            async with host.store.lock("lock"):
                await host.store.put("note", "kept")
            return (await anext(host.store.watch("note", since))).value


@pytest.mark.slow
@pytest.mark.parametrize("route", ["direct", "dialled"])
async def test_actor_keeps_its_store_when_its_creator_and_that_node_have_gone(tmp_path, route):
    async with tenant_cluster(tmp_path, 2, ada=TENANT) as cluster:
        creator, later = await cluster.login("ada", 1), await cluster.login("ada", 0)
        node = later.node if route == "direct" else await creator.node.dial(later.node.peer)
        store = creator.node.store.narrowed("app/")
        for name, given in ("own", store), ("leashed", leash(store)):
            notes = await node.actor(Notes, detached=True, capabilities={"store": given})
            assert await notes.write() == b"kept"
            await node.cap_store.set(name, notes)
        own = await later.node.cap_store.get("own")
        await later.node.store.delete("app/note")
        creator.client.connection.kill("the creator has gone")
        await cluster.clusters[1].__aexit__(None, None, None)
        assert await own.write() == b"kept"
        assert (await later.node.store.get("app/note")).value == b"kept"
        with pytest.raises(WetwareError):
            await (await later.node.cap_store.get("leashed")).write()
