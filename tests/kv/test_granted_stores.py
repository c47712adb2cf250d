"""A store that a client grants is remade by the program's node, if that gives exactly the same store."""

import pytest
from guests_fixtures import PYTHON_GUESTS
from tenant_cluster import TENANT, TenantCluster, tenant_cluster

from wetware import RemoteError, WetwareError, leash
from wetware.guest import connect
from wetware.kv.client import Store
from wetware.kv.granted_stores import remade_stores

pytestmark = PYTHON_GUESTS

WRITER = 'grant = ["exec", "store"]'


async def remade(store, user):
    """Return what a program on the node of `user` gets in place of a store, or None."""
    found = await remade_stores({"state": store}, user.session)
    return Store(found["state"]) if found else None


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
        cluster.nodes[1].guests.revoke(creator.id, "nothing on this node serves the account any more")
        assert await own.write() == b"kept"
        assert (await later.node.store.get("app/note")).value == b"kept"
        with pytest.raises(WetwareError):
            await (await later.node.cap_store.get("leashed")).write()
