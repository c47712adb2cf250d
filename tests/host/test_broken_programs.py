"""Five broken programs on two nodes. The description and the stack must show each one's cause."""

import asyncio

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from tenant_cluster import tenant_cluster
from waiting import until

import wetware
from wetware import process_of
from wetware.process.description import CallCounts

pytestmark = [pytest.mark.slow, NEEDS_PYTHON_GUESTS]


@pytest.fixture
async def nodes(tmp_path):
    async with tenant_cluster(tmp_path, 2, ada='grant = "all"') as cluster:
        yield [(await cluster.login("ada", number)).node for number in range(2)]


class Exporter:
    def export(self):
        try:
            with open("/in/orders.txt") as source, open("/out/summary.txt", "w") as target:  # noqa: PTH123
                return target.write(source.read())
        except OSError:
            return None


async def test_missing_grant_is_absent_from_the_grants(nodes, tmp_path):
    (folder := tmp_path / "orders").mkdir()
    (folder / "orders.txt").write_text("3 apples")
    exporter = await nodes[0].actor(Exporter, dirs=[wetware.Dir(folder, "/in")])
    assert await exporter.export() is None
    grants = (await process_of(exporter).describe()).grants
    assert [(each.kind, each.name, each.access) for each in grants] == [("directory", "/in", "read-only")]


class Page:
    def read(self):
        return "row"


class Library:
    def open(self):
        return wetware.exported(Page())


class Reader:
    def __init__(self):
        self.pages = []

    async def read(self, library, count):
        self.pages += [await library.open() for _ in range(count)]


async def test_leak_of_handles_grows_the_counts_of_the_holder_and_the_provider(nodes):
    library, reader = await nodes[0].actor(Library), await nodes[1].actor(Reader)
    await reader.read(library, 200)
    provider, holder = [(await process_of(each).describe()).handles for each in (library, reader)]
    assert provider.held < 10 < 200 <= provider.offered
    assert holder.offered < 10 < 200 <= holder.held


class Account:
    def __init__(self):
        self.lock = asyncio.Lock()

    async def settle(self, other, both_locked):
        async with self.lock:
            await both_locked()
            return await other.balance()

    async def balance(self):
        async with self.lock:
            return 0


def is_idle(stack):
    return "Account." not in str(stack).partition("\ntask ")[0]


async def test_actors_that_wait_for_each_other_have_open_calls_and_a_short_stack(nodes):
    first, second = [await node.actor(Account) for node in nodes]
    barrier = asyncio.Barrier(2)

    async def both_locked():
        await barrier.wait()

    calls = asyncio.gather(first.settle(second, both_locked), second.settle(first, both_locked))
    for process in map(process_of, (first, second)):
        await until(process.describe, lambda each: each.calls == CallCounts(running=2, waiting=0, outgoing=1))
        # Until the process is idle, its thread shows the method that it is running.
        stack = await until(process.stack, lambda each: "Lock.acquire" in str(each) and is_idle(each))
        shown = [line.split()[1] for line in str(stack).splitlines() if line.startswith("  in ")]
        assert [each for each in shown if not each.startswith(("<", "_ContextManager"))] == [
            "Account.settle",
            "Lock.acquire",
            "Account.balance",
        ]
        assert "wetware/" in stack.format(all_frames=True)
    calls.cancel()
    await asyncio.gather(calls, return_exceptions=True)


class Batch:
    def finish(self):
        raise SystemExit(0)


async def test_link_that_ends_a_bystander_shows_before_and_after_the_exit(nodes):
    bystander, batch = process_of(await nodes[0].actor(Page)), await nodes[1].actor(Batch)
    await bystander.link(process_of(batch))
    assert [each.process for each in (await bystander.describe()).links] == [process_of(batch).address]
    with pytest.raises(wetware.BrokenError):
        await batch.finish()
    await bystander.monitor()
    with pytest.raises(wetware.RemoteError, match=f"has ended: .*link.*{process_of(batch).address}"):
        await bystander.describe()


class Cache:
    def fill(self):
        self.rows = []
        try:
            while True:
                self.rows.append(bytearray(1 << 20))
        except MemoryError:
            del self.rows[-2:]


@pytest.mark.parametrize("isolation", ["shared", "process"])
async def test_process_near_its_memory_limit_has_used_almost_all_of_it(nodes, isolation):
    cache = await nodes[1].actor(Cache, limits={"memory": "256MiB"}, isolation=isolation)

    async def share():
        memory = next(each for each in (await process_of(cache).describe()).limits if each.name == "memory")
        return memory.used / memory.allowed

    assert await share() < 0.7
    assert "allocations fail when its memory reaches" in (await process_of(cache).describe()).notes[0]
    await cache.fill()
    await until(share, lambda used: 0.95 < used <= 1)
