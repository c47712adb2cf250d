"""`Store.lock`: mutual exclusion and fencing tokens, on each engine."""

import asyncio

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import Node
from wetware.errors import BrokenError, LimitError, LocalError, RemoteError
from wetware.kv import Store


@pytest.mark.slow
async def test_lock_is_mutually_exclusive_and_fencing_tokens_increase(store):
    tokens = []

    async def hold():
        async with store.lock("leader") as lock:
            tokens.append(lock.token)
            assert (await store.get("leader")).version == lock.token == tokens[-1]

    await asyncio.gather(*(hold() for _ in range(5)))
    assert len(tokens) == 5
    assert tokens == sorted(set(tokens))
    assert await store.get("leader") is None


async def test_holder_of_a_lost_lock_is_notified_and_cannot_write_with_its_old_token(store):
    async with store.lock("leader") as first:
        lost = asyncio.create_task(first.lost())
        assert await store.commit(expect={first.key: first.token}, put={"a": "1"})
        assert not lost.done()
        await store.delete("leader")
        await lost
        async with store.lock("leader") as second:
            assert second.token > first.token
            assert not await store.commit(expect={first.key: first.token}, put={"a": "2"})


async def test_a_lock_released_during_an_outage_becomes_free(store, engine, monkeypatch):
    end, failures = engine.revoke_leases, [BrokenError("no majority")] * 2

    async def failing_end(leases):
        if failures:
            raise failures.pop()
        await end(leases)

    monkeypatch.setattr(engine, "revoke_leases", failing_end)
    async with store.lock("leader", seconds=1000):
        pass
    async with asyncio.timeout(30), store.lock("leader"):
        assert not failures


async def test_key_that_its_holder_writes_through_any_handle_stays_on_the_lease(store, service):
    async with store.lock("app/leader", seconds="1m") as lock:
        lost = asyncio.create_task(lock.lost())
        assert await store.commit(expect={lock.key: lock.token}, put={lock.key: "a"})
        await asyncio.gather(
            Store(service.handle()).put(lock.key, "b"), store.narrowed("app/").put("leader", "c")
        )
        await store.commit(put={lock.key: "d", "address": "d"}, lease=lock)
        assert (await store.commit(expect={"missing": 1}, put={lock.key: "e"}))[::2] == (False, ())
        with pytest.raises(LocalError, match="must stay on the lease"):
            await store.commit(put={lock.key: "f", "plan": "f"})
        await store.put("other/leader", "plain")
        item = await store.get(lock.key)
        assert (item.value, item.version, item.lease) == (b"d", lock.token, lock.number)
        assert not lost.done()
    await lost
    assert [item.key async for item in store.items()] == ["other/leader"]


async def test_holder_of_a_lost_lock_cannot_write_its_key(store, engine):
    async with store.lock("leader") as lock:
        await engine.revoke_leases([lock.number])
        assert not await store.commit(expect={lock.key: lock.token}, put={lock.key: "a"})
        with pytest.raises(RemoteError, match="was lost"):
            await store.put("leader", "a")
    assert await store.get("leader") is None


async def test_lock_on_a_key_without_a_lease_warns_and_waits(store, caplog):
    async def acquire(seconds):
        async with store.lock("leader", seconds=seconds):
            pass

    await store.put("leader", "plain")
    for seconds, error in ((0, LimitError), ("soon", LocalError), (None, LocalError)):
        with pytest.raises(error, match="invalid lease duration"):  # before it waits
            await acquire(seconds)
    waiting = asyncio.create_task(acquire(10))
    async with asyncio.timeout(60):
        while "has no lease" not in caplog.text:  # noqa: ASYNC110 - a log has no event
            await asyncio.sleep(0.01)
    assert not waiting.done()
    await store.delete("leader")
    await waiting


GUEST = """
from wetware.guest import connect

async with connect() as host, host.store.lock("leader") as lock:
    assert await host.store.commit(expect={lock.key: lock.token}, put={"plan": "b"})
lock.token
"""


class TestGuests:
    pytestmark = PYTHON_GUESTS

    @pytest.mark.slow
    async def test_guest_gets_a_lock_with_a_higher_token_after_the_host_releases_it(self, tmp_path):
        async with Node(data=tmp_path) as node:
            async with node.store.lock("leader") as lock:
                running = asyncio.ensure_future(node.run(GUEST, capabilities={"store": node.store}))
            result = await running
            assert result.ok, result.stderr
            assert lock.token < result.value < (await node.store.get("plan")).version
            assert await node.store.get("leader") is None
