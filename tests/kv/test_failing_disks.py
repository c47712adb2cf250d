"""Stores on full and slow disks, simulated below the real log."""

import gc
import random
import time
import tracemalloc
from types import SimpleNamespace

import pytest

from wetware.errors import BrokenError, ClosedError
from wetware.kv import Store, local_replica
from wetware.kv.cluster_store import ClusterStore
from wetware.kv.replica_directory import ReplicaDirectory
from wetware.raft.log import DurableLog
from wetware.raft.testing.disk import SimulatedDisk


@pytest.fixture
async def place(tmp_path, monkeypatch):
    """Yield the store of a standalone node, and its simulated disk."""
    disk = SimulatedDisk(random.Random(1))
    monkeypatch.setattr(ReplicaDirectory, "log", lambda _: DurableLog.open(disk))
    cluster_store = ClusterStore(tmp_path, SimpleNamespace())
    yield SimpleNamespace(disk=disk, store=Store(cluster_store.service.handle()), replica=cluster_store.own)
    await cluster_store.close()


async def test_writes_fail_while_the_disk_is_full_and_succeed_after_space_is_freed(place, monkeypatch):
    monkeypatch.setattr(local_replica, "REOPEN_AFTER_SECONDS", 0.0)
    await place.store.put("first", "x")
    place.disk.capacity = sum(len(place.disk.contents(name)) for name in place.disk.names()) + 200_000
    written = []

    async def fill():
        while len(written) < 100:
            await place.store.put(f"{len(written)}", bytes(100_000))
            written.append(f"{len(written)}")

    with pytest.raises((BrokenError, ClosedError), match="no space left"):
        await fill()
    with pytest.raises((BrokenError, ClosedError), match="no space left"):
        await place.store.put("more", bytes(300_000))
    place.disk.capacity = None  # the operator has freed space
    await place.store.put("last", "x")
    found = [item.key async for item in place.store.items()]
    assert {"first", "last", *written} <= set(found)


async def test_reopening_on_a_full_disk_frees_the_failed_replica(place, monkeypatch):
    monkeypatch.setattr(local_replica, "REOPEN_AFTER_SECONDS", 0.0)
    for number in range(20):
        await place.store.put(str(number), bytes(1_000_000))
    place.disk.capacity = sum(len(place.disk.contents(name)) for name in place.disk.names()) + 10_000
    failed = set()  # as peers hold them, through their capabilities

    async def memory_after_failures(count):
        for _ in range(count):
            with pytest.raises((BrokenError, ClosedError), match="no space left"):
                await place.store.put("more", bytes(1_000_000))
            failed.add(place.replica.engine)
        gc.collect()
        return tracemalloc.get_traced_memory()[0]

    first = place.replica.engine
    tracemalloc.start()
    try:
        before = await memory_after_failures(2)
        after = await memory_after_failures(5)
    finally:
        tracemalloc.stop()
    assert len(failed) == 7
    assert after - before < 20_000_000  # the data of one replica
    with pytest.raises(BrokenError, match="reopened its replica"):
        await first.events("", 1)
    assert len((await place.store.get("19")).value) == 1_000_000


async def test_slow_disk_is_logged_once(place, caplog, monkeypatch):
    await place.store.put("first", "x")
    monkeypatch.setattr("wetware.raft.node.writer.SLOW_WRITE_SECONDS", 0.01)
    place.disk.watch = lambda operation, _: time.sleep(0.05 * (operation == "sync"))
    assert [await place.store.put(str(number), "x") for number in range(3)] == [2, 3, 4]
    assert (await place.store.get("first")).version == 1
    assert caplog.text.count("the disk is slow") == 1
