"""Store handles: their permissions, and cleanup when their holders disappear."""

import asyncio
import gc

import pytest

from wetware.capnp.rpc.vat import Vat
from wetware.cluster.core.policy import Grant
from wetware.errors import BrokenError, LimitError, RemoteError
from wetware.kv import LeaseLostError, Store, server
from wetware.kv.server import StoreService
from wetware.raft.node.deferred_answers import DeferredAnswer
from wetware.schema.store_capnp import Store as StoreClient


@pytest.fixture
def service(embedded):
    return StoreService(lambda: embedded)


async def keys(store, prefix=""):
    return [item.key async for item in store.items(prefix)]


async def test_handle_can_be_restricted_but_not_widened(store):
    await store.commit(put={"a/b/1": "x", "a/2": "x", "b": "x"})
    inner = store.narrowed("a/")
    assert await keys(inner) == ["2", "b/1"]
    assert (await inner.get("2")).key == "2"
    await inner.put("3", "new")
    assert (await store.get("a/3")).value == b"new"
    await inner.delete("3")
    reader = inner.narrowed("b/", read_only=True)
    assert await keys(reader) == ["1"]
    for write in (reader.put("1", "x"), reader.delete("1"), reader.narrowed().put("1", "x")):
        with pytest.raises(RemoteError, match="may not write"):
            await write
    event = asyncio.create_task(anext(reader.watch(since=await reader.revision())))
    await store.put("a/b/1", "y")
    assert (await event)[:2] == ("1", b"y")


@pytest.mark.parametrize(
    ("names", "reads", "writes"),
    [
        (["store"], ["jobs/1", "other"], ["jobs/1", "other"]),
        (["store:jobs/"], ["jobs/1"], ["jobs/1"]),
        (["store:read:jobs/"], ["jobs/1"], []),
        (["store:read"], ["jobs/1", "other"], []),
        (["store:read:other", "store:jobs/"], ["jobs/1", "other"], ["jobs/1"]),
    ],
)
async def test_grants_limit_reads_and_writes_by_prefix(service, store, names, reads, writes):
    await store.commit(put={"jobs/1": "x", "other": "x"})
    granted = Store(service.handle_for_grant("ada", Grant(frozenset(names))))
    for key in ("jobs/1", "other"):
        for allowed, call in ((key in reads, granted.get(key)), (key in writes, granted.put(key, "y"))):
            if allowed:
                assert await call
            else:
                with pytest.raises(RemoteError, match=f"'{key}'"):
                    await call


async def test_account_gets_no_store_handle_if_its_grant_does_not_include_the_store(service):
    assert service.handle_for_grant("ada", Grant(frozenset({"blobs"}))) is None


async def test_listing_a_partly_granted_prefix_is_rejected(service, store):
    granted = Store(service.handle_for_grant("ada", Grant(frozenset({"store:read:jobs/"}))))
    assert await keys(granted, "jobs/") == []
    with pytest.raises(RemoteError, match="may not read ''"):
        await keys(granted)


async def test_transaction_cannot_compare_an_unreadable_key(service, store):
    await store.put("secret", "x")
    granted = Store(service.handle_for_grant("ada", Grant(frozenset({"store:jobs/"}))))
    with pytest.raises(RemoteError, match="may not read 'secret'"):
        await granted.commit(expect={"secret": 1}, put={"jobs/1": "x"})


@pytest.mark.parametrize("way", ["released", "cut off"])
async def test_lease_ends_when_its_holder_releases_it_or_disconnects(service, store, way):
    theirs, mine = Vat(service.handle("ada")), Vat()
    connection, _ = mine.connect_memory(theirs)
    holder = Store(connection.bootstrap(StoreClient))
    granted = await holder.capability.lease(seconds=1000)
    version = (await holder.commit(put={"leader": "ada"})).revision
    lease, number = granted.lease, granted.number
    await holder.capability.commit(
        transaction={"puts": [{"key": "leader", "value": b"ada"}], "lease": number}
    )
    gone = asyncio.create_task(anext(store.watch("leader", since=version + 1)))
    if way == "released":
        del lease, granted
        gc.collect()
    else:
        await mine.close()
    assert (await gone)[:2] == ("leader", None)
    await mine.close()
    await theirs.close()


async def test_revoking_an_account_ends_its_leases_and_handles(service, store):
    revoked = Store(service.handle("ada"))
    other = Store(service.handle("bert"))
    holding = revoked.lease(1000)
    async with other.lease(1000) as kept:
        lease = await holding.__aenter__()
        version = await revoked.put("a", "x", lease=lease)
        await other.put("b", "x", lease=kept)
        service.revoke("ada", "ada has left")
        assert (await anext(store.watch("a", since=version)))[:2] == ("a", None)
        for call in (revoked.get("a"), revoked.put("a", "x"), revoked.narrowed("b").get("c")):
            with pytest.raises(RemoteError, match="ada has left"):
                await call
        with pytest.raises(LeaseLostError, match="ada has left"):
            await holding.__aexit__(None, None, None)
        assert await keys(store) == ["b"]


async def test_number_of_leases_is_limited_per_account(service, monkeypatch):
    monkeypatch.setitem(service._quotas._account_limits, "leases of the store", 2)
    store = Store(service.handle("ada"))
    async with store.lease(), store.lease():
        with pytest.raises(LimitError, match="leases of the store"):
            await store.lease().__aenter__()
    async with store.lease(), store.lease():
        pass


async def test_pending_write_fails_when_the_quorum_is_lost(monkeypatch):
    class Lost:
        def begin(self, _transaction, context, render, _latency):
            return DeferredAnswer(context, None, render)

        async def get(self, keys):
            raise BrokenError("the majority is lost")

    monkeypatch.setattr(server, "_QUORUM_CHECK_SECONDS", 0)
    engine = Lost()
    service = StoreService(lambda: engine)
    service.local_engine = lambda: engine
    store = Store(service.handle())
    with pytest.raises(BrokenError, match="majority is lost; the write may"):
        await store.put("a", "1")
