"""etcd's history never fills it, and a listing transfers each value once."""

import contextlib
import os

import pytest
from etcd_server import HAS_ETCD, etcd_server

from wetware.errors import LimitError
from wetware.kv.core.transaction import CompactedError, Space, Transaction
from wetware.kv.etcd import EtcdAddress, EtcdEngine

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not HAS_ETCD, reason="needs the program etcd and the package aetcd"),
]
QUOTA = 32 << 20


@pytest.fixture
async def connect(tmp_path, monkeypatch):
    monkeypatch.setattr("wetware.kv.etcd.compaction.CHECK_INTERVAL_SECONDS", 3600)
    async with contextlib.AsyncExitStack() as stack:
        server = etcd_server(tmp_path / "etcd", f"--quota-backend-bytes={QUOTA}", "--backend-batch-limit=1")
        port = await stack.enter_async_context(server)

        def connect(query):
            engine = EtcdEngine(EtcdAddress.parse(f"etcd://127.0.0.1:{port}{query}"), "tests")
            stack.push_async_callback(engine.close)
            return engine

        yield connect


async def rewrite(engine, times, size=500_000):
    return [(await engine.commit(Transaction(puts={"a": os.urandom(size)}))).revision for _ in range(times)]


async def is_retained(engine, version):
    try:
        await engine.events("a", version)
    except CompactedError:
        return False
    return True


async def test_history_makes_room_for_new_data(connect):
    engine = connect("?quota=32MiB")
    assert len(await rewrite(engine, 2 * QUOTA // 100_000, size=100_000)) > 600


@pytest.mark.parametrize("query", ["?quota=32MiB", ""])
async def test_history_is_compacted_above_half_of_the_quota(connect, query, monkeypatch):
    monkeypatch.setattr("wetware.kv.etcd.engine.ASSUMED_QUOTA_BYTES", QUOTA)
    engine = connect(query)
    first, _ = await rewrite(engine, 2)
    for _ in range(2):
        await engine.compactor.compact(lambda: 0)
    assert await is_retained(engine, first)

    await rewrite(engine, 32)
    await engine.compactor.compact(lambda: 0)
    assert not await is_retained(engine, first)


async def test_compaction_waits_for_a_backup_until_new_data_would_be_refused(connect):
    engine = connect("?quota=32MiB")
    engine.compactor.hold()
    first, *_ = await rewrite(engine, 34)
    for _ in range(2):
        await engine.compactor.compact(lambda: 0)
    assert await is_retained(engine, first)

    await rewrite(engine, 20)
    assert not await is_retained(engine, first)


async def test_history_stays_if_a_compaction_would_gain_nothing(connect):
    engine = connect("?quota=32MiB")
    numbers = iter(range(1000))

    async def fill():
        for number in numbers:
            await engine.commit(Transaction(puts={f"k{number}": bytes(50_000)}))

    with pytest.raises(LimitError):
        await fill()
    first, _ = [
        (await engine.commit(Transaction(puts={"a": b""}, space=Space.FINISH))).revision for _ in "12"
    ]
    for _ in range(2):
        await engine.compactor.compact(lambda: 0)
        with pytest.raises(LimitError):
            await fill()
    assert await is_retained(engine, first)

    await engine.commit(Transaction(deletes=tuple(f"k{number}" for number in range(120))))
    await rewrite(engine, 10, size=50_000)


async def test_history_of_the_stated_age_is_compacted(connect):
    engine = connect("?compact=1h")
    old = await rewrite(engine, 5, size=1)
    await engine.compactor.compact(lambda: 0)
    await rewrite(engine, 1, size=1)
    await engine.compactor.compact(lambda: 3599)
    assert await is_retained(engine, old[0])

    await engine.compactor.compact(lambda: 3600)
    assert [await is_retained(engine, each) for each in (old[0], old[-1])] == [False, True]
    assert not await engine.compactor.history_growth_warning()


async def test_listing_transfers_each_value_once(etcd, monkeypatch):
    for number in range(200):
        await etcd.commit(Transaction(puts={f"k{number:03}": bytes(400_000)}))
    run, asked = etcd.keys.run, []

    async def counting(operations):
        asked.extend(each.request_range.limit for each in operations)
        return await run(operations)

    monkeypatch.setattr(etcd.keys, "run", counting)
    assert await etcd.measure("k") == (200, 200 * 400_004)
    assert sum(asked) < 220
