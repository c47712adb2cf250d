"""Behavior that all engines share."""

import asyncio

import pytest

from wetware.errors import LimitError, LocalError, RemoteError
from wetware.kv import CompactedError, Event, Store


async def first(events, count):
    found = []
    async for event in events:
        found.append(event)
        if len(found) == count:
            return found
    raise AssertionError("a watch never ends")


@pytest.mark.slow
async def test_put_get_and_delete_track_versions(store):
    assert await store.get("a") is None
    one = await store.put("a", "1")
    two = await store.put("a", b"\xff")
    assert 0 < one < two
    item = await store.get("a")
    assert (item.key, item.value, item.version, item.created, item.lease) == ("a", b"\xff", two, one, 0)
    await store.delete("a", "none")
    assert await store.get("a") is None


async def test_transaction_is_atomic(store):
    assert await store.commit(expect={"a": 0, "b": 0}, put={"a": "1", "b": "1"})
    version = (await store.get("a")).version
    refused = await store.commit(expect={"a": version, "b": 0, "c": 0}, put={"c": "1"}, delete=["a"])
    assert not refused
    assert [(item.key, item.version) for item in refused.found] == [("a", version), ("b", version)]
    assert await store.get("c") is None
    done = await store.commit(expect={"a": version}, put={"c": "1"}, delete=["a"])
    assert done
    assert (await store.get("c")).version == done.revision


@pytest.mark.slow
async def test_concurrent_compare_and_swap_loses_no_increment(store):
    async def add():
        for _ in range(5):
            while True:
                item = await store.get("count")
                version, count = (0, 0) if item is None else (item.version, int(item.value))
                if await store.commit(expect={"count": version}, put={"count": str(count + 1)}):
                    break

    await asyncio.gather(*(add() for _ in range(5)))
    assert (await store.get("count")).value == b"25"


@pytest.mark.slow
async def test_items_are_filtered_by_prefix_and_sorted(store):
    keys = [f"jobs/{number:04}" for number in range(1200)]
    for start in range(0, 1200, 100):
        await store.commit(put=dict.fromkeys(keys[start : start + 100], "x"))
    await store.commit(put={"job": "", "jobs0": "", "日本": "", "é": ""})
    assert [item.key async for item in store.items("jobs/")] == keys
    assert [item.key async for item in store.items()][-3:] == ["jobs0", "é", "日本"]
    assert [item async for item in store.items("none")] == []


@pytest.mark.slow
async def test_listing_returns_every_item_despite_large_values(store):
    value = b"x" * 1_000_000
    for number in range(70):
        await store.put(f"large/{number:02}", value)
    assert [len(item.value) async for item in store.items("large/")] == [1_000_000] * 70


async def test_watch_yields_each_change_in_order(store):
    begin = await store.put("a/0", "before")
    watching = asyncio.create_task(first(store.watch("a/", since=begin), 5))
    one = await store.put("a/1", "1")
    await store.put("b", "of no interest")
    two = await store.put("a/1", "2")
    both = (await store.commit(put={"a/2": "3"}, delete=["a/1"])).revision
    last = await store.put("a/1", "4")
    events_seen = await watching
    assert events_seen[:2] == [Event("a/1", b"1", one), Event("a/1", b"2", two)]
    assert set(events_seen[2:4]) == {Event("a/2", b"3", both), Event("a/1", None, both)}
    assert events_seen[4] == Event("a/1", b"4", last)
    assert await first(store.watch("a/", since=two), 3) == events_seen[2:]


async def test_watch_starts_at_the_current_revision_by_default(store, monkeypatch):
    changes, started = Store.changes, asyncio.Event()

    def report_start(*arguments):
        started.set()
        return changes(*arguments)

    monkeypatch.setattr(Store, "changes", report_start)
    await store.put("a", "before")
    events = store.watch("a")
    next_event = asyncio.create_task(anext(events))
    await started.wait()
    version = await store.put("a", "after")
    assert await next_event == Event("a", b"after", version)
    await events.aclose()


async def test_watch_from_a_compacted_revision_raises(store, engine, monkeypatch):
    monkeypatch.setattr("wetware.kv.core.keyspace.MAX_EVENTS", 4)
    versions = [await store.put("a", str(number)) for number in range(12)]
    if hasattr(engine, "trim"):
        monkeypatch.setattr("wetware.kv.postgres.engine.HISTORY_SECONDS", 0)
        await engine.trim()
    elif not hasattr(engine, "keyspace"):
        member = engine.keys.connection.current
        request = engine.keys.rpc.CompactionRequest(revision=versions[-1])
        await member.kv.Compact(request, metadata=member.metadata)
    with pytest.raises(CompactedError, match="read the items"):
        await anext(store.watch("a", since=versions[0]))


async def test_ending_a_lease_deletes_its_keys(store):
    async with store.lease(5) as one, store.lease(5) as two:
        assert 0 < one.number < two.number
        assert await store.commit(expect={"leader": 0}, put={"leader": "one"}, lease=one)
        assert not await store.commit(expect={"leader": 0}, put={"leader": "two"}, lease=two)
        before = (await store.get("leader")).version
        assert (await store.get("leader")).lease == one.number
    assert (await anext(store.watch("leader", since=before)))[:2] == ("leader", None)
    with pytest.raises(RemoteError, match="has ended"):
        await store.put("leader", "one", lease=one)


async def test_overwriting_a_key_detaches_it_from_its_lease(store):
    async with store.lease(5) as lease:
        await store.put("a", "1", lease=lease)
        await store.put("b", "1", lease=lease)
        version = await store.put("a", "2")
    assert (await anext(store.watch("b", since=version)))[:2] == ("b", None)
    assert (await store.get("a")).value == b"2"


async def test_invalid_keys_values_and_leases_are_rejected(store):
    with pytest.raises(LocalError, match="1 to 1024 bytes"):
        await store.put("", "x")
    with pytest.raises(LimitError, match="blobs"):
        await store.put("a", b"x" * (1 << 20))
    with pytest.raises(LimitError, match="1 to 86400 seconds"):
        await store.lease(0.1).__aenter__()


@pytest.mark.slow
async def test_engine_watches_several_prefixes_and_measures_without_values(store, engine):
    since = await store.revision()
    for key in ("a/1", "b/1", "c/1", "c/é"):
        await store.put(key, "12345")
    await store.delete("a/1")
    seen = []
    while len(seen) < 4:
        events, since = await engine.events(("a/", "c/"), since, values=False)
        seen += [(key, value is None) for key, value, _ in events]
    assert seen == [("a/1", False), ("c/1", False), ("c/é", False), ("a/1", True)]
    items, more, _ = await engine.page("c/", "", 10, values=False)
    assert ([(item.key, item.value) for item in items], more) == ([("c/1", b""), ("c/é", b"")], False)
    assert await engine.measure("c/") == (2, 17)
    assert await engine.measure("d") == (0, 0)
    with pytest.raises(RemoteError, match="only the cluster's nodes"):
        await store.capability.measure(prefix="")
    with pytest.raises(RemoteError, match="only the cluster's nodes"):
        await store.capability.watch(only=["a"])


@pytest.mark.slow
async def test_engine_pages_backwards(store, engine):
    keys = [f"r/{number:02}" for number in range(40)] + ["r/é", "r/\U0010ffff", "r/\U0010ffffz"]
    await store.commit(put=dict.fromkeys(["r", "r0", *keys], "x"))
    for key in keys[:4]:
        await store.put(key, bytes(600_000))
    found, more = [], True
    while more:
        items, more = await engine.page_back("r/", found[-1] if found else "", 20)
        found += [item.key for item in items]
    assert found == keys[::-1]
    assert [item.key for item in (await engine.page_back("r/", "s", 1))[0]] == keys[-1:]
    assert await engine.page_back("r/", "a", 5) == await engine.page_back("none", "", 5) == ([], False)
