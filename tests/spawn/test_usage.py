"""Resource usage of programs, summed over processes."""

import asyncio
import urllib.request

import pytest
from guests_fixtures import PYTHON_GUESTS
from memory_cluster import EXIT_7, SLEEP, Cluster, until
from web_server import WebServer

from wetware import AsyncSandbox, Serve, Usage
from wetware.capnp.rpc.core.frames import CALL_FORMAT, REPLY_FORMAT
from wetware.spawn.usage import RemoteUsage, UsageTotals

APP = """
from wetware.guest import granted


async def app(scope, receive, send):
    if scope["type"] == "http":
        sum(range(200_000))
        await granted("price")("tea")
        await send({"type": "http.response.start", "status": 200, "headers": []})
        await send({"type": "http.response.body", "body": b"x"})
"""
CALLS = "[await price('tea') for _ in range(3)]"
REQUESTS = "import urllib.request\nfor _ in range(2): urllib.request.urlopen('http://site.test/').read()"


class Fiber:
    """Stands in for a process's fiber with a given usage."""

    total_bytes = 0

    def __init__(self, cpu_ns, memory_bytes):
        self.cpu_ns, self.memory_bytes, self.size = cpu_ns, memory_bytes, 0


def price(item: str) -> float:
    assert item
    return 2.5


def test_memory_usage_is_the_peak_of_the_total_over_all_processes():
    usage = Usage()
    one, two, three = Fiber(1_000_000_000, 10), Fiber(500_000_000, 20), Fiber(0, 5)
    for fiber in (one, two):
        usage.begun(fiber)
    usage.ended(one)
    usage.ended(one)
    usage.begun(three)
    assert (usage.cpu, usage.memory) == (1.5, 30)
    three.memory_bytes = 15
    assert usage.totals == UsageTotals(1.5, 35)


async def test_refreshing_remote_usage_repeatedly_does_not_count_it_twice():
    class Process:
        async def info(self):
            share.apply_totals(UsageTotals(2.0, 10, 3, 2, 1))

    usage, process = Usage(), Process()
    share = RemoteUsage(usage, process.info)
    for _ in range(2):
        await usage.refresh()
    share.apply_totals(UsageTotals(float("nan"), 1 << 60, 9, 9, 9))
    assert usage.totals == UsageTotals(2.0, 10, 3, 2, 1)
    del process
    await usage.refresh()
    assert usage.totals == UsageTotals(2.0, 10, 3, 2, 1)
    assert not usage._live


async def test_usage_includes_the_cpu_time_of_descendants_whether_they_exit_first_or_last(node):
    usage = Usage()
    parent = await node.spawn(SLEEP, usage=usage)
    child = await node.spawn(SLEEP, parent=parent)
    below = await node.spawn(EXIT_7, parent=child)
    other = await node.spawn(SLEEP)
    await below.monitor()
    assert [below.fiber in each.usage._live for each in (parent, child, other)] == [False] * 3
    parent.kill()
    await child.monitor()
    assert not usage._live
    used = sum(process.fiber.cpu_ns for process in (parent, child, below)) / 1e9
    assert usage.cpu == parent.info().usage.cpu == pytest.approx(used)
    assert other.info().usage.cpu == pytest.approx(other.fiber.cpu_ns / 1e9, abs=1)
    other.kill()
    await other.monitor()


class TestInside:
    pytestmark = PYTHON_GUESTS

    @pytest.mark.slow
    async def test_usage_sums_local_and_remote_runs(self, node):
        async with Cluster() as cluster, WebServer({"/": "hello"}) as web:
            there = (await cluster.client()).node
            for place in (node, there):
                usage, http = Usage(), f"site.test={web.at}"
                results = [await place.run(CALLS, capabilities={"price": price}, usage=usage)]
                call_bytes, heads = usage.bytes, 3 * (CALL_FORMAT.size + REPLY_FORMAT.size)
                assert heads + 3 * len("tea") < call_bytes < 3 * heads
                results.append(await place.run(REQUESTS, http=http, usage=usage))
                assert [result.stderr for result in results] == ["", ""]
                assert usage.cpu == pytest.approx(sum(result.cpu for result in results))
                assert usage.memory == max(result.memory for result in results)
                assert (usage.calls, usage.requests) == (3, 2)
                assert usage.bytes > call_bytes + 300

    @pytest.mark.slow
    @pytest.mark.parametrize("isolation", ["shared", "process"])
    async def test_cpu_time_before_a_save_is_not_counted_again(self, node, isolation):
        busy = "import time\nwhile time.process_time() < 3: pass"
        usage = Usage()
        async with AsyncSandbox(cluster=node, isolation=isolation, usage=usage) as box:
            result = await box.run(busy)
            assert usage.memory >= result.memory > 40 << 20
            assert 2.5 < usage.cpu < 5.5
            await box.pause()
            await box.run("1")
            async with await box.fork() as fork:
                await fork.run("1")
        assert 2.5 < usage.cpu < 5.5

    @pytest.mark.slow
    async def test_usage_includes_the_processes_that_serve_requests(self, node, tmp_path):
        path, usage = tmp_path / "app.py", Usage()
        path.write_text(APP)
        serve = Serve("127.0.0.1:0", fresh=True)
        process = await node.spawn(path, serve=serve, capabilities={"price": price}, usage=usage)
        assert await process.site.ready()
        for _ in range(2):
            await asyncio.to_thread(get, process.site.address)
        listed = sum(info.cpu for info in node.ps())
        process.kill()
        await process.monitor()
        await until(lambda: not node.ps())
        info = process.info()
        assert info.cpu == info.usage.cpu == usage.cpu >= listed > 0
        assert info.usage.calls == usage.calls == 2


def get(url):
    with urllib.request.urlopen(url) as answer:
        return answer.read()
