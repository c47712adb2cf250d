"""Watches that wait at this node's replica without a task."""

import asyncio
import contextlib

import pytest
from waiting import until

from wetware import Node
from wetware.capnp.rpc.vat import Vat
from wetware.errors import BrokenError, RemoteError
from wetware.kv import Store
from wetware.kv.core.transaction import CompactedError, Event, Transaction
from wetware.kv.server import StoreService
from wetware.schema.store_capnp import Store as StoreClient


@pytest.fixture
def service(embedded):
    service = StoreService(lambda: embedded)
    service.local_engine = lambda: embedded
    return service


def watches_of(handle):
    return handle.holder.quota.used["watches of the store"]


async def waiting_watch(handle, store=None, since=0):
    task = asyncio.ensure_future((store or Store(handle)).changes("a", since))
    await until(lambda: watches_of(handle))
    return task


async def test_watch_ignores_other_keys_and_returns_simultaneous_writes_in_one_response(service, embedded):
    handle = service.handle("ada")
    watch = await waiting_watch(handle)
    await embedded.commit(Transaction(puts={"other": b""}))
    assert watches_of(handle) == 1
    await asyncio.gather(*(embedded.commit(Transaction(puts={key: b"x"})) for key in ("a1", "a2")))
    assert watches_of(handle) == 0
    assert await watch == ([Event("a1", b"x", 2), Event("a2", b"x", 3)], 3)


@pytest.mark.parametrize("how", ["cancel", "disconnect"])
async def test_abandoned_watch_is_removed_and_frees_its_quota(service, embedded, how):
    handle = service.handle("ada")
    async with Vat() as vat, Vat(handle) as other:
        connection, _ = vat.connect_memory(other)
        watch = await waiting_watch(handle, Store(connection.bootstrap(StoreClient)))
        watch.cancel() if how == "cancel" else await connection.close()
        await until(lambda: not watches_of(handle))
        with contextlib.suppress(Exception, asyncio.CancelledError):
            await watch
    await embedded.commit(Transaction(puts={"a": b""}))
    assert (embedded.watches._waiting, watches_of(handle)) == ({}, 0)


async def test_revoked_account_receives_no_events(service, embedded):
    watch = await waiting_watch(service.handle("ada"))
    service.revoke("ada", "no longer welcome")
    await embedded.commit(Transaction(puts={"a": b""}))
    with pytest.raises(RemoteError, match="no longer welcome"):
        await watch


async def test_watch_fails_when_the_only_store_engine_stops(service, embedded):
    handle = service.handle("ada")
    watch = await waiting_watch(handle)
    await embedded.stop()
    with pytest.raises(BrokenError, match="stopped"):
        await watch
    assert watches_of(handle) == 0


@pytest.mark.parametrize("replaced", [False, True])
async def test_watch_continues_if_the_replica_is_reopened_but_fails_if_it_is_replaced(tmp_path, replaced):
    async with Node(data=tmp_path) as node:
        store = node.features.kv.store
        since = await node.store.put("first", "")
        store.service.local_engine = lambda: store.own.engine  # whether or not the route is still cached
        handle = store.service.handle("ada")
        watch = await waiting_watch(handle, since=since)
        await store.own.close()
        store.own.divergences += replaced
        await store.commit(Transaction(puts={"a": b"x"}))
        if replaced:
            with pytest.raises(CompactedError):
                await watch
        else:
            assert (await watch)[0] == [Event("a", b"x", since + 1)]
        assert watches_of(handle) == 0
