"""A program calls its grants from any loop or thread, and stays controllable while it waits for its node."""

import asyncio
import concurrent.futures

import pytest
from guests_fixtures import PYTHON_GUESTS
from waiting import until

from wetware import Dir, Node, Proxy, exported, process_of
from wetware.guest import granted
from wetware.process.reasons import Killed

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow, pytest.mark.parametrize("isolation", ["shared", "process"])]


@pytest.fixture
async def node(shared_node):
    async with shared_node(Node) as running:
        yield running


class Host:
    """The granted object. Each number has its own gate."""

    def __init__(self):
        self._gates, self._waiting, self._cancelled = {}, [], []

    def echo(self, value):
        return value

    async def call_back(self, callback: Proxy):
        return await callback()

    def handle(self):
        return exported(self.echo)

    async def wait(self, number):
        self._waiting.append(number)
        try:
            await self._gates.setdefault(number, asyncio.Event()).wait()
        except asyncio.CancelledError:
            self._cancelled.append(number)
            raise
        return number

    def release(self, number):
        self._gates.setdefault(number, asyncio.Event()).set()

    async def has_started(self, number):
        await until(lambda: number in self._waiting)

    async def was_cancelled(self, number):
        await until(lambda: number in self._cancelled)


PRELUDE = """
import asyncio, concurrent.futures, threading
from wetware.guest import granted
host, pool = granted("host"), concurrent.futures.ThreadPoolExecutor(4)

def in_new_loop(call):
    return asyncio.new_event_loop().run_until_complete(call)

async def together(number):
    return (await asyncio.gather(host.wait(number), host.release(number)))[0]

async def give_up(number):
    async with asyncio.timeout(None) as timeout:
        call = asyncio.ensure_future(host.wait(number))
        await host.has_started(number)
        timeout.reschedule(0)
        await call

async def after_timeout(number):
    try:
        await give_up(number)
    except TimeoutError:
        await host.was_cancelled(number)
        return number
"""
PROGRAMS = {
    "loops in turn": """
for number, call in enumerate([host.echo, together, after_timeout] * 2):
    assert in_new_loop(call(number)) == number
assert asyncio.run(host.echo(6)) == in_new_loop(host.echo(6)) == 6
""",
    "loops while the first has a handle": """
handle = in_new_loop(host.handle())
for number, call in enumerate([host.echo, together, after_timeout, handle]):
    assert in_new_loop(call(number)) == number
""",
    "thread beside the running loop": """
async def main():
    assert await host.echo(0) == 0
    assert await asyncio.to_thread(asyncio.run, host.echo(1)) == 1
    waiting = asyncio.ensure_future(asyncio.to_thread(asyncio.run, host.wait(2)))
    await host.has_started(2)
    await host.release(2)
    assert await waiting == 2
asyncio.run(main())
""",
    "thread while the loop is blocked": """
async def main():
    assert await host.echo(0) == 0
    assert [*pool.map(asyncio.run, map(host.echo, range(8)))] == [*range(8)]
    assert await host.echo(1) == 1
asyncio.run(main())
""",
    "thread that calls first": """
async def main():
    waiting = pool.submit(asyncio.run, host.wait(1))
    await host.has_started(1)
    await host.release(1)
    assert await together(2) == 2
    assert waiting.result() == 1
asyncio.run(main())
""",
    "thread that outlives the loop": """
async def main():
    await host.echo(0)
    waiting = pool.submit(asyncio.run, host.wait(1))
    await host.has_started(1)
    return waiting
waiting = asyncio.run(main())
asyncio.run(host.release(1))
assert waiting.result() == 1
assert [*pool.map(asyncio.run, map(host.echo, range(8)))] == [*range(8)]
""",
}
ONLY_IN_PROGRAMS = {
    "concurrent calls of a thread": """
async def use_handle():
    return await (await host.handle())(3)
async def main():
    await host.echo(0)
    assert [*pool.map(asyncio.run, [together(1), after_timeout(2), use_handle()])] == [1, 2, 3]
asyncio.run(main())
""",
    "callback of a thread while the loop is blocked": """
async def main():
    await host.echo(0)
    assert pool.submit(asyncio.run, host.call_back(lambda: 7)).result() == 7
asyncio.run(main())
""",
    "after the loop has closed": """
from wetware.guest.blocking_calls import call_and_block
assert call_and_block("echo", 1) == 1
handle = asyncio.run(host.handle())
assert call_and_block("echo", 2) == 2
""",
    "threads that compete for the connection": """
import sys
sys.setswitchinterval(0.0002)
results = pool.map(asyncio.run, map(host.echo, range(100)))
assert [asyncio.run(host.echo(number)) for number in range(20)] + [*results] == [*range(20), *range(100)]
""",
}


@pytest.mark.parametrize("case", PROGRAMS | ONLY_IN_PROGRAMS)
async def test_program_calls_from_any_loop_and_thread(node, isolation, case, tmp_path):
    (script := tmp_path / "main.py").write_text(
        PRELUDE + (PROGRAMS | ONLY_IN_PROGRAMS)[case] + "print('done')"
    )
    granted = {"host": Host(), "echo": Host().echo}
    result = await node.run(script, capabilities=granted, isolation=isolation, limits={"deadline": 60})
    assert (result.stdout, result.stderr) == ("done\n", "")


@pytest.mark.parametrize("case", PROGRAMS)
async def test_snippet_calls_from_any_loop_and_thread(node, isolation, case):
    async with node.interpreter(capabilities={"host": Host()}, isolation=isolation) as python:
        result = await python.run(PRELUDE + PROGRAMS[case] + "pool.shutdown()")
        assert (result.ok, result.stderr) == (True, "")
        assert (await python.run("await together(9)")).value == 9


async def test_call_that_is_not_awaited_is_sent_before_its_snippet_ends(node, isolation):
    seen, source = [], "import asyncio\ntask = asyncio.create_task(note(1))\nawait asyncio.sleep(0)"
    options = {"capabilities": {"note": seen.append}, "isolation": isolation}
    assert ((await node.run(source, **options)).stderr, seen) == ("", [1])
    async with node.interpreter(**options) as python:
        await python.run(source)
        await until(lambda: seen == [1, 1])
        assert (await python.run("await task, await note(2)")).value == (None, None)


async def test_task_sends_its_call_before_another_task_blocks(node, isolation, tmp_path):
    source = """
import asyncio, os, time
task = asyncio.create_task(touch())
await asyncio.sleep(0)
while not os.path.exists("/data/done"):
    time.sleep(0.01)
"""
    options = {"capabilities": {"touch": (tmp_path / "done").touch}, "isolation": isolation}
    result = await node.run(source, dirs=[Dir(tmp_path, "/data")], limits={"deadline": 60}, **options)
    assert result.ok, result.stderr


async def test_blocking_call_in_a_callback_keeps_the_order_of_calls(node, isolation):
    source = """
from wetware import exported
from wetware.guest.blocking_calls import call_and_block
begun = []
def callback(number):
    begun.append(number)
    return call_and_block("echo", number)
await burst(exported(callback)), begun
"""

    async def burst(callback: Proxy):
        return await asyncio.gather(*map(callback, range(5)))

    result = await node.run(source, capabilities={"burst": burst, "echo": Host().echo}, isolation=isolation)
    assert result.value == ([*range(5)], [*range(5)]), result.stderr


class Counter:
    """Its methods block the loop while threads call the host."""

    def __init__(self):
        self.total = 0

    def add(self, count):
        before = self.total
        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            self.total = before + sum(pool.map(asyncio.run, map(granted("echo"), [1] * count)))
        return self.total

    async def add_async(self, count):
        return self.add(count)


async def test_actor_takes_no_call_while_its_method_waits_for_threads_that_call(node, isolation):
    async with await node.actor(Counter, capabilities={"echo": Host().echo}, isolation=isolation) as counter:
        calls = [each(3) for each in (counter.add, counter.add_async) * 3]
        assert await asyncio.gather(*calls) == [*range(3, 19, 3)]


async def test_session_is_saved_and_forked_after_a_call(node, isolation):
    options = {"capabilities": {"host": Host()}, "isolation": isolation}
    async with node.interpreter(**options) as python:
        assert (await python.run(PRELUDE + "await after_timeout(1)")).value == 1
        (fork,) = await python.fork()
        async with fork, node.interpreter(start=await python.save(), **options) as resumed:
            for number, each in enumerate([python, fork, resumed], 2):
                result = await each.run(f"await together({number})")
                assert (result.value, result.stderr) == (number, "")


async def test_idle_session_uses_no_cpu_time(node, isolation):
    async with node.interpreter(capabilities={"host": Host()}, isolation=isolation) as python:
        await python.run("await host.echo(1)")
        await assert_is_idle(node.find(node.ps()[-1].pid))


async def assert_is_idle(process):
    async def is_unchanged():
        before = process.cpu_and_memory()[0]
        await asyncio.sleep(0.3)
        return process.cpu_and_memory()[0] == before

    await until(is_unchanged)


class Busy:
    def say(self, text):
        print(text)

    async def ask(self, callback: Proxy):
        print("asking")
        return await callback(1)

    async def start_timer(self, callback: Proxy):
        async def later():
            await asyncio.sleep(0.02)
            await callback(2)
            await asyncio.sleep(3600)

        self._task = asyncio.create_task(later())

    async def start_thread(self, callback: Proxy):
        return await asyncio.to_thread(asyncio.run, callback(3))

    async def read_line(self):
        reader, self._writer = await asyncio.open_connection("granted.test", 7)
        return await reader.readline()


async def test_actor_prints_and_has_timers_threads_and_sockets_between_calls(node, isolation):
    async def greet(_reader, writer):
        await until(lambda: 4 in seen)
        writer.write(b"hello\n")
        writer.close()

    seen = []
    async with await asyncio.start_server(greet, "127.0.0.1", 0) as server:
        grant = f"granted.test:7=127.0.0.1:{server.sockets[0].getsockname()[1]}"
        actor = await node.actor(Busy, isolation=isolation, tcp=grant, stdout="capture")
        async with process_of(actor) as process:
            for _ in range(300):  # more than a worker exchanges in one time slice
                await actor.say("x")
            await until(process.log, lambda log: str(log).count("x") >= 300)
            await actor.start_timer(exported(seen.append))
            await until(lambda: seen == [2])
            reading = asyncio.ensure_future(actor.read_line())
            await actor.start_thread(exported(seen.append))
            await actor.ask(exported(lambda _: seen.append(4)))
            assert (await reading, seen) == (b"hello\n", [2, 3, 4])
            await assert_is_idle(process)


async def test_actor_is_inspected_paused_and_killed_while_it_waits_for_a_reply(node, isolation):
    host = Host()
    actor = await node.actor(Busy, isolation=isolation, stdout="capture")
    async with process_of(actor) as process:
        await assert_is_idle(process)
        asking = asyncio.ensure_future(actor.ask(exported(host.wait)))
        await host.has_started(1)
        await until(process.log, lambda log: "asking" in str(log))
        assert "ask" in str(await process.stack())
        await process.pause(force=True)
        host.release(1)
        await assert_is_idle(process)
        assert not asking.done()
        await process.resume()
        assert await asking == 1
        asking = asyncio.ensure_future(actor.ask(exported(lambda _: host.wait(2))))
        await host.has_started(2)
        await process.kill()
        assert await process.monitor() == Killed()
        await host.was_cancelled(2)
        await asyncio.gather(asking, return_exceptions=True)


async def test_snippet_is_interrupted_while_it_waits_for_a_reply(node, isolation):
    async with node.interpreter(capabilities={"host": (host := Host())}, isolation=isolation) as python:
        running = asyncio.ensure_future(python.run("kept = 5\nawait host.wait(1)"))
        await host.has_started(1)
        running.cancel()
        await host.was_cancelled(1)
        await asyncio.wait([running])
        assert (await python.run("await host.echo(kept)")).value == 5
