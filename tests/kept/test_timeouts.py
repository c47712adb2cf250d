"""A sandbox's timeout ends after its duration, whatever the wall clocks say."""

import asyncio
import contextlib
import random
import time
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest
import virtual_time
from simulated_store import SimulatedStore

from wetware.errors import BrokenError
from wetware.kept.node import ledger, timeouts
from wetware.kept.node.keeper import Keeper
from wetware.kept.node.ledger import Address, Entry, Ledger, Record
from wetware.kv.internal_records import InternalRecords
from wetware.kv.server import StoreService
from wetware.work.node.node_lease import NodeLease

YEAR = 365 * 86400
ADDRESS = Address("ada", "0" * 20)


class World:
    def __init__(self, monkeypatch):
        self.shift, loop, engine = 0, asyncio.get_running_loop(), SimulatedStore(random.Random(0), trouble=0)
        clock = SimpleNamespace(**vars(time) | {"time": lambda: 2e9 + loop.time() + self.shift})
        for module in ledger, timeouts:
            monkeypatch.setattr(module, "time", clock)
        self.store = InternalRecords(StoreService(lambda: engine))

    @contextlib.asynccontextmanager
    async def node(self):
        ledger = Ledger(self.store, SimpleNamespace(bucket=None), "node")
        keeper = Keeper(
            ledger, None, NodeLease(self.store, "node"), None, SimpleNamespace(memory=SimpleNamespace())
        )
        yield keeper.ledger
        await keeper.close()

    async def create(self, node, **fields):
        record = Record(created=0.0, **fields).with_timeout(1000)
        await node.write(Entry(ADDRESS, record), record)

    async def exists_after(self, seconds):
        await asyncio.sleep(seconds)
        return await self.store.get(ADDRESS.record) is not None


@pytest.mark.slow
@pytest.mark.parametrize("name", ["", "session"])
@pytest.mark.parametrize(("writer", "later"), [(0, YEAR), (0, 3600), (-YEAR, 0), (YEAR, 0), (0, -YEAR)])
def test_timeout_is_exact_although_a_clock_is_wrong(monkeypatch, writer, later, name):
    async def run():
        world = World(monkeypatch)
        async with world.node() as first:
            world.shift = writer
            await world.create(first, name=name)
            world.shift = later
            await asyncio.sleep(300)
            async with world.node() as second, world.node():
                assert await world.exists_after(695)
                assert await second.get(ADDRESS)
                assert (await first.get(ADDRESS)).info().expires_within(10)
                assert not await world.exists_after(10)

    virtual_time.run(run())


@pytest.mark.parametrize("shift", [0, YEAR])
def test_restarts_neither_shorten_nor_restart_a_timeout(monkeypatch, shift):
    async def run():
        world, found = World(monkeypatch), []
        async with world.node() as node:
            await world.create(node)
        world.shift = shift
        for _ in range(4):
            async with world.node():
                found.append(await world.exists_after(330))
        assert found == [True, True, True, False]

    virtual_time.run(run())


@pytest.mark.guarantee("lifetimes")
@pytest.mark.parametrize("shift", [0, YEAR])
@pytest.mark.parametrize("restarts", [False, True])
def test_lifetime_outlasts_no_pause_timeout_or_restart(monkeypatch, shift, restarts):
    changes = Record.as_paused, Record.as_resumed, lambda each: each.with_timeout(None), Record.as_paused

    async def run():
        world, found = World(monkeypatch), []
        async with contextlib.AsyncExitStack() as running:
            node = await running.enter_async_context(world.node())
            record = Record(created=0.0).with_timeout(YEAR).with_lifetime(1000)
            await node.write(Entry(ADDRESS, record), record)
            world.shift = shift
            for change in changes:
                if restarts:
                    await running.aclose()
                    node = await running.enter_async_context(world.node())
                await node.update(ADDRESS, change)
                found.append(await world.exists_after(330))
        assert found == [True, True, True, False]

    virtual_time.run(run())


def test_lifetime_ends_a_sandbox_that_its_timeout_has_paused(monkeypatch):
    async def run():
        world = World(monkeypatch)
        async with world.node() as node:
            record = Record(created=0.0, on_timeout="pause").with_timeout(100).with_lifetime(1000)
            await node.write(Entry(ADDRESS, record), record)
            assert await world.exists_after(995)
            assert (await node.get(ADDRESS)).record.paused
            assert not await world.exists_after(10)

    virtual_time.run(run())


def test_named_session_gets_its_whole_expiry_after_its_holder_was_lost(monkeypatch):
    async def run():
        world = World(monkeypatch)
        async with world.node() as node:
            await world.create(node, name="session", running=True)
            assert [await world.exists_after(seconds) for seconds in (1990, 20)] == [True, False]

    virtual_time.run(run())


@pytest.mark.parametrize(
    ("box", "only_files", "seconds"), [("a1", False, 50), ("a1", True, 58), ("n1", False, 58)]
)
def test_stop_repeats_a_save_until_its_deadline(monkeypatch, box, only_files, seconds):
    async def main():
        world, clock = World(monkeypatch), asyncio.get_running_loop().time
        ledger.time.monotonic = clock
        monkeypatch.setattr("wetware.kept.node.keeper.time", ledger.time)
        async with world.node() as node:
            began, node._save = clock(), AsyncMock(side_effect=BrokenError("down"))
        with pytest.raises(BrokenError):
            await node.save(
                ledger.Claim(Address("ada", box), 1), SimpleNamespace(files_are_newer=only_files), None
            )
        assert clock() - began == pytest.approx(seconds, abs=1.1)

    virtual_time.run(main())
