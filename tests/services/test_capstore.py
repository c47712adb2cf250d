"""A node's capability store: handles, limits, and the failure of providers, clients and the store."""

import asyncio
import gc
from pathlib import Path
from types import SimpleNamespace

import pytest

from wetware import leash
from wetware.capnp.rpc.exceptions import DisconnectedError, FailedError
from wetware.capnp.rpc.membrane import Membrane, methods, only
from wetware.capnp.rpc.vat import Vat, local
from wetware.cluster.core.policy import Grant
from wetware.errors import BrokenError, LimitError, LocalError, RemoteError
from wetware.schema.capstore_capnp import CapStore, VersionedStore
from wetware.schema.core_capnp import Session
from wetware.schema.process_capnp import BytecodeCache, BytecodeCache_Server
from wetware.services.capstore import Entry, Store
from wetware.services.capstore.core.table import ENTRY_QUOTA
from wetware.services.capstore.server import NodeCapStore
from wetware.spawn.options import Options
from wetware.spawn.wire import new_spawn_request

CAP = 60


class Thing(BytecodeCache_Server):
    """A capability to store. `has` returns whether it is asked for its own name."""

    def __init__(self, name=b"thing"):
        self.name = name

    async def has(self, *, cid, context):
        return {"has": bytes(cid) == self.name}


Thing.__abstractmethods__ = frozenset()


class Place:
    """A node's store, and clients that each have their own connection."""

    def __init__(self):
        self.node = NodeCapStore()
        self.vats = []

    def client(self, account="somebody", grant=("capStore",)):
        theirs = Vat(self.node.create_handle_for_grant(account, grant))
        mine = Vat()
        connection, _ = mine.connect_memory(theirs)
        self.vats += [mine, theirs]
        store = Store(connection.bootstrap(CapStore))
        store.connection = connection
        return store

    async def close(self):
        for vat in self.vats:
            await vat.close()
        self.node.close()


class ClientStore(Store):
    __slots__ = ("connection",)


@pytest.fixture
async def place(monkeypatch):
    monkeypatch.setattr(f"{__name__}.Store", ClientStore)
    place = Place()
    async with asyncio.timeout(CAP):
        yield place
    await place.close()


async def test_get_returns_the_capability_that_was_set(place):
    one, other = place.client("one"), place.client("other")
    mine = Thing()
    assert await one.set("thing", mine) == 1
    # a capability that returns to its owner is the original object
    assert local(await one.get("thing")) is mine
    found = await other.get("thing", BytecodeCache)
    assert (await found.has(cid=b"thing")).has
    assert await other.set("thing", Thing(b"another")) == 2  # overwrites
    assert (await (await one.get("thing", BytecodeCache)).has(cid=b"another")).has


async def test_unknown_name_raises(place):
    with pytest.raises(RemoteError, match="capability with id 'nothing' not found"):
        await place.client().get("nothing")


@pytest.mark.parametrize("name", ["", "x" * 256])
async def test_invalid_name_is_rejected(place, name):
    with pytest.raises(RemoteError, match="name"):
        await place.client().set(name, Thing())


async def test_null_capability_is_rejected(place):
    with pytest.raises(RemoteError, match="null capability"):
        await place.client().capability.set(id="x", cap=None)


async def test_compare_and_set_checks_the_version(place):
    one, other = place.client("one"), place.client("other")
    version = await one.compare_and_set("leader", Thing(b"one"))
    assert await other.compare_and_set("leader", Thing(b"other")) is None
    assert await other.compare_and_set("leader", Thing(b"other"), version + 7) is None
    newer = await other.compare_and_set("leader", Thing(b"other"), version)
    assert newer > version
    assert not await one.delete("leader", version)
    assert await one.delete("leader", newer)
    assert not await one.delete("leader")


async def test_name_can_be_claimed_again_after_its_provider_dies(place):
    """One of many claimants gets the name. When it dies, another one does."""
    claimants = [place.client(f"claimant {number}") for number in range(5)]
    while claimants:
        won = [await each.compare_and_set("leader", Thing()) for each in claimants]
        (winner,) = [each for each, version in zip(claimants, won, strict=True) if version]
        claimants.remove(winner)
        winner.connection.kill("it dies")


async def test_listing_is_paginated(place, monkeypatch):
    monkeypatch.setattr("wetware.services.capstore.server.PAGE_SIZE", 3)
    store = place.client()
    for name in ("b/2", "a", "b/1", "b/4", "b/3", "c"):
        await store.set(name, Thing())
    assert [entry.name for entry in await store.list()] == ["a", "b/1", "b/2", "b/3", "b/4", "c"]
    assert [entry.name for entry in await store.list("b/")] == ["b/1", "b/2", "b/3", "b/4"]
    assert await store.list("nothing") == []


# --- permissions ---
async def test_handle_can_be_restricted_but_not_widened(place):
    store = place.client()
    await store.set("a", Thing())
    reader, writer = store.read_only(), store.write_only()
    await reader.get("a")
    await writer.set("b", Thing())
    for refused in (
        reader.set("c", Thing()),
        reader.delete("a"),
        reader.compare_and_set("c", Thing()),
        writer.get("a"),
        writer.list(),
        anext(writer.watch()),
        writer.read_only().get("a"),
        writer.read_only().set("c", Thing()),
        reader.namespace("a").write_only().set("x", Thing()),
    ):
        with pytest.raises(RemoteError, match=r"this handle does not permit (reading|writing)"):
            await refused


async def test_store_restricted_to_a_namespace_cannot_access_entries_outside_it(place):
    store = place.client()
    await store.set("theirs", Thing())
    inner = store.namespace("mine")
    await inner.set("x", Thing())
    await inner.set("../theirs", Thing())
    with pytest.raises(RemoteError, match="not found"):
        await inner.get("theirs")
    assert [entry.name for entry in await inner.list()] == ["../theirs", "x"]
    assert [entry.name for entry in await store.list()] == ["mine/../theirs", "mine/x", "theirs"]
    assert [entry.name for entry in await inner.namespace("deeper").list()] == []
    assert [entry.name for entry in await store.namespace("mine").list("x")] == ["x"]


async def test_policy_controls_store_access(place):
    await place.client("all", Grant(everything=True)).set("a", Thing())
    await place.client("read", Grant(frozenset({"capStore:read"}))).get("a")
    with pytest.raises(RemoteError, match="does not permit"):
        await place.client("read", Grant(frozenset({"capStore:read"}))).set("a", Thing())
    with pytest.raises(RemoteError, match="does not permit"):
        await place.client("write", Grant(frozenset({"capStore:write"}))).get("a")
    assert place.node.create_handle_for_grant("nobody", Grant(frozenset({"view"}))) is None


async def test_program_gets_the_store_it_was_granted(place):
    mine, other = place.client("mine").capability, place.client("other").capability

    def handed(cap_store, own):
        asked = new_spawn_request(
            Options(cap_store=cap_store), SimpleNamespace(session=own), output="null", inherits=False
        )
        return asked.session.cap_store

    session = Session.new(cap_store=mine)
    assert handed(True, session) == mine
    assert handed(other, session) == other
    assert not handed(False, session)
    with pytest.raises(LocalError, match="cannot grant a capability store"):
        handed(True, Session.new())


async def test_access_to_the_store_can_be_restricted_and_revoked_with_a_membrane(place):
    store = place.client()
    await store.set("a", Thing())
    membrane = Membrane(only(methods(VersionedStore, "get")))
    lesser = ClientStore(membrane.wrap(store.capability))
    await lesser.get("a")
    with pytest.raises(RemoteError, match="does not permit"):
        await lesser.list()
    membrane.revoke("enough")
    with pytest.raises(BrokenError, match="enough"):
        await lesser.get("a")
    await store.get("a")


@pytest.mark.parametrize(
    ("grant", "own", "shared"),
    [
        (["capStore"], True, True),
        (["capStore:write"], True, True),
        (["capStore:node"], True, False),
        (["capStore:cluster"], False, True),
        (["capStore:read", "capStore:cluster"], False, True),
        (["capStore:node", "capStore:cluster"], True, True),
    ],
)
async def test_node_local_and_cluster_wide_names_can_be_written_only_with_the_matching_grant(
    place, grant, own, shared
):
    store = place.client("somebody", Grant(frozenset(grant)))
    for name, allowed in (("stamp", own), ("cluster/stamp", shared)):
        calls = (
            lambda name=name: store.set(name, Thing()),
            lambda name=name: store.compare_and_set(name, Thing()),
            lambda name=name: (
                store.namespace("cluster").set("other", Thing()) if "/" in name else store.delete(name)
            ),
            lambda name=name: store.delete(name),
        )
        for call in calls:
            if allowed:
                await call()
            else:
                with pytest.raises(RemoteError, match=f"capStore:{'cluster' if '/' in name else 'node'}"):
                    await call()


# --- limits ---
async def test_number_of_entries_is_limited_per_account(place):
    place.node.quotas._account_limits = {**place.node.quotas._account_limits, ENTRY_QUOTA: 2}
    first, second = place.client("greedy"), place.client("greedy")
    await first.set("a", Thing())
    await second.set("b", Thing())
    with pytest.raises(LimitError, match=r"quota of \d+ stored capabilities.* is used up"):
        await first.set("c", Thing())
    await place.client("modest").set("c", Thing())
    await first.delete("b")
    await second.set("d", Thing())


async def test_calls_of_a_revoked_account_fail_while_other_accounts_keep_their_access(place):
    bad, good = place.client("bad"), place.client("good")
    await bad.set("a", Thing())
    await good.set("b", Thing())
    inner = bad.namespace("x")
    await inner.list()
    place.node.revoke("bad", "the account is locked")
    for refused in (bad.get("b"), inner.set("c", Thing()), bad.read_only().list()):
        with pytest.raises(FailedError, match="the account is locked"):
            await refused
    assert await good.list() == [Entry("b", 2, "live")]


async def test_number_of_watchers_is_limited_per_account(place):
    place.node.quotas._account_limits = dict.fromkeys(place.node.quotas._account_limits, 2)
    store = place.client("curious")
    waiting = [asyncio.ensure_future(anext(store.watch())) for _ in range(2)]
    while len(place.node._watching) < 2:  # noqa: ASYNC110 - nobody tells
        await asyncio.sleep(0)
    with pytest.raises(LimitError, match="watchers of the capability store"):
        await anext(store.watch())
    for call in waiting:
        call.cancel()
    await asyncio.wait(waiting)
    while place.node._watching:  # noqa: ASYNC110 - nobody tells
        await asyncio.sleep(0)
    assert set(place.node.quotas.node.used.values()) == {0}


# --- failures ---
async def test_entry_is_marked_as_lost_when_its_provider_dies(place):
    provider, user = place.client("provider"), place.client("user")
    await provider.set("a", Thing())
    held = await user.get("a", BytecodeCache)
    watching = user.watch()
    assert await anext(watching) == Entry("a", 1, "live")
    provider.connection.kill("it dies")
    with pytest.raises(DisconnectedError, match="provider of the capability 'a' is gone"):
        await user.get("a")
    with pytest.raises(DisconnectedError):
        await held.has(cid=b"")
    assert await anext(watching) == Entry("a", 1, "lost")
    assert await user.list() == [Entry("a", 1, "lost")]
    await user.set("a", Thing())
    assert await anext(watching) == Entry("a", 3, "live")


async def test_watcher_is_notified_when_a_provider_dies_even_if_nobody_looks_the_name_up(place):
    provider, user = place.client("provider"), place.client("user")
    await provider.set("a", Thing())
    watching = user.watch()
    await anext(watching)
    provider.connection.kill("it dies")
    assert await anext(watching) == Entry("a", 1, "lost")


async def test_capability_is_reachable_if_its_provider_is_connected_through_another_node(place):
    """The store's node is connected only to the provider's node, which stays alive."""
    behind, between = place.client("behind"), NodeCapStore()
    vats = Vat(between.create_handle()), Vat()
    provider, _ = vats[1].connect_memory(vats[0])
    await Store(provider.bootstrap(CapStore)).set("x", Thing())
    await behind.set("a", between.table.get("x")[0])
    assert (await (await behind.get("a", BytecodeCache)).has(cid=b"thing")).has
    place.node.sweep(ping_remote=True)
    await behind.get("a")
    provider.kill("it dies")
    place.node.sweep(ping_remote=True)
    watching = place.client("user").watch()
    while (entry := await anext(watching)).state != "lost":
        pass
    assert entry.name == "a"
    between.close()
    for vat in vats:
        await vat.close()


async def test_calls_and_watchers_get_an_error_when_the_connection_to_the_store_is_lost(place):
    user = place.client()
    watching = user.watch()
    await user.set("a", Thing())
    await anext(watching)
    waits = asyncio.ensure_future(anext(watching))
    await asyncio.sleep(0)
    user.connection.kill("the node is gone")
    with pytest.raises(BrokenError):
        await waits
    with pytest.raises(BrokenError):
        await user.get("a")


async def test_dead_client_leaves_no_watchers(place):
    user = place.client("user")
    watching = user.watch()
    await user.set("a", Thing())
    await anext(watching)
    waits = asyncio.ensure_future(anext(watching))
    while not place.node._watching:  # noqa: ASYNC110 - nobody tells
        await asyncio.sleep(0)
    user.connection.kill("it dies")
    with pytest.raises(BrokenError):
        await waits
    while place.node._watching:  # noqa: ASYNC110 - nobody tells
        await asyncio.sleep(0)


async def test_deleted_capability_is_released(place):
    released = asyncio.Event()

    class Watched(Thing):
        def released(self):
            released.set()

    store = place.client()
    await store.set("a", Watched())
    place.node.sweep(ping_remote=True)
    await store.delete("a")
    while not released.is_set():
        gc.collect()
        await asyncio.sleep(0)


# --- watching ---
async def test_watch_is_filtered_by_prefix(place):
    store = place.client()
    await store.set("jobs/1", Thing())
    watching = store.namespace("jobs").watch("1")
    assert await anext(watching) == Entry("1", 1, "live")
    await store.set("jobs/2", Thing())
    await store.set("jobs/1", Thing())
    assert await anext(watching) == Entry("1", 3, "live")
    await store.delete("jobs/1")
    assert (await anext(watching)).state == "deleted"


async def test_slow_watcher_eventually_gets_the_latest_state(place, monkeypatch):
    """This holds even if the deletion history was truncated meanwhile."""
    monkeypatch.setattr("wetware.services.capstore.core.table.MAX_TOMBSTONES", 2)
    store = place.client()
    for name in "abcde":
        await store.set(name, Thing())
    watching = store.watch()
    known = {(await anext(watching)).name for _ in range(5)}
    for name in "abcd":
        await store.delete(name)
    await store.set("f", Thing())
    for _ in range(5):
        entry = await anext(watching)
        known.remove(entry.name) if entry.state == "deleted" else known.add(entry.name)
    assert known == {"e", "f"}


async def test_plain_objects_and_functions_need_no_schema():
    class Shop:
        def price(self, item):
            return {"tea": 3}[item]

    store = Store(NodeCapStore().local_client())
    await store.set("shop", Shop())
    await store.compare_and_set("double", lambda n: 2 * n)
    shop, double = await store.get("shop"), await store.get("double")
    assert await double(await shop.price("tea")) == 6
    with pytest.raises(KeyError):
        await shop.price("coffee")
    with pytest.raises(TypeError, match="only methods"):
        bool(shop.is_open)
    for mistake in Path(), NodeCapStore():
        with pytest.raises(LocalError, match="is not a capability"):
            await store.set("mistake", mistake)
    await store.set("leashed", leash(Shop()))
    with pytest.raises((AttributeError, PermissionError)):  # the leash's own methods are not exported
        await (await store.get("leashed")).revoke()
    await store.set("typed", Thing())
    with pytest.raises(RemoteError, match="pass its class"):
        await (await store.get("typed")).has(cid=b"")
