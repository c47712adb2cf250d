"""One leash serves several event loops at once, with shared rules."""

import asyncio
import threading

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from other_loop import other_loop
from waiting import until
from web_server import WebServer

import wetware
from wetware import BrokenError, Http, LocalError, Proxy, exported, leash
from wetware.capnp.client import hook_of
from wetware.guest import granted
from wetware.leashes import leash as leash_module
from wetware.schema.http_capnp import Requester
from wetware.spawn.calls.object_server import MAX_CONCURRENT_CALLS


async def call(held, *arguments):
    return await Proxy(held)(*arguments)


def thread_id():
    return threading.get_ident()


@pytest.mark.parametrize("depth", [1, 2])
async def test_each_loop_serves_its_own_calls(depth):
    held = leash(thread_id) if depth == 1 else leash(leash(thread_id))
    async with other_loop() as there:
        for _ in range(2):
            assert await call(held) == thread_id()
            assert await there(lambda: call(held)) != thread_id()


@pytest.mark.guarantee("leashes")
async def test_loops_share_the_counters_and_the_record():
    records = []
    held = leash(lambda: "paid", max_calls=30, record=records.append)

    async def use():
        return await asyncio.gather(*(call(held) for _ in range(20)), return_exceptions=True)

    async with other_loop() as there:
        first, second = await asyncio.gather(there(use), use())
    assert (first + second).count("paid") == 30
    assert [each.done for each in records].count(False) == 10


@pytest.mark.guarantee("leashes")
async def test_revocation_ends_the_calls_of_all_loops_and_of_later_ones():
    begun = []

    async def wait():
        begun.append(None)
        await asyncio.Event().wait()

    held = leash(wait)
    async with other_loop() as there, other_loop() as later:
        calls = [asyncio.ensure_future(call(held)), there(lambda: call(held))]
        await until(lambda: len(begun) == 2)
        held.revoke("enough")
        for each in *calls, later(lambda: call(held)):
            with pytest.raises(BrokenError, match="enough"):
                await each


@pytest.mark.guarantee("leashes")
async def test_no_call_passes_once_another_thread_has_revoked_the_leash():
    begun = []
    held = leash(lambda: begun.append(None))
    proxy = Proxy(held)
    thread = threading.Thread(target=held.revoke)
    thread.start()
    thread.join()  # this loop has had no turn since
    with pytest.raises(BrokenError, match="revoked"):
        await proxy()
    assert not begun


@pytest.mark.parametrize("is_in_threads", [False, True])
async def test_calls_that_wait_for_a_slot_on_two_loops_all_return(is_in_threads):
    async def slow():
        await asyncio.sleep(0)
        return 1

    held = leash(exported(lambda: 1, call_in="thread") if is_in_threads else slow)

    async def use():
        return sum(await asyncio.gather(*(call(held) for _ in range(2 * MAX_CONCURRENT_CALLS))))

    async with other_loop() as there:
        assert [await use(), await there(use)] == [2 * MAX_CONCURRENT_CALLS] * 2


async def test_approver_is_asked_on_the_loop_of_each_call():
    asked = []
    held = leash(thread_id, ask=lambda _call: asked.append(thread_id()) or True)
    async with other_loop() as there:
        assert [await call(held), await there(lambda: call(held))] == asked


async def test_shown_leash_is_listed_on_one_open_loop(monkeypatch):
    listed = []
    monkeypatch.setattr(leash_module, "register_leash", lambda _status: listed.append(thread_id()))
    held = leash(thread_id, shown=True)
    async with other_loop() as there:
        first = await there(lambda: call(held))
        await call(held)
        assert listed == [first]
    await call(held)
    assert listed == [first, thread_id()]


async def test_each_loop_has_its_own_http_connections_and_both_share_the_quota():
    async def get():
        return (await held.client._as(Requester).get(url="http://site.test/")).response.status

    async with WebServer({"/": "hello"}) as web, other_loop() as there:
        held = leash(http := Http(f"site.test={web.at}", requests=2))
        assert [await get(), await there(get)] == [200, 200]
        assert len({each._pool for each in http._senders.values()}) == 2
        with pytest.raises(wetware.LimitError, match="used up"):
            await get()

        async def close():
            http.released()

        await asyncio.gather(close(), there(close))


async def test_leash_of_another_loops_object_calls_it_there():
    held = leash(Proxy(hook_of(exported(thread_id))))
    async with other_loop() as there:
        assert await there(lambda: call(held)) == thread_id()


async def test_leash_of_an_object_with_a_limit_raises_on_a_second_loop():
    held = leash(exported(thread_id, max_concurrent_calls=1))
    await call(held)
    async with other_loop() as there:
        with pytest.raises(LocalError, match="belongs to an event loop in another thread"):
            await there(lambda: call(held))
    assert await call(held) == thread_id()


class User:
    async def use(self):
        return await granted("tool")(0)


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_actor_and_sandbox_share_a_leash():
    shared = leash(lambda n: n, max_calls=102)
    async with wetware.Node() as node:
        user = await node.actor(User, capabilities={"tool": shared})
        await user.use()
        async with wetware.AsyncSandbox(capabilities={"tool": shared}) as box:
            assert (await box.run("sum([await tool(1) for _ in range(100)])")).value == 100
            await user.use()
            assert "used up" in (await box.run("await tool(1)")).stderr


ECHO = """
handle, _ = await tally.echo(tally, tally)
again, are_equal = await tally.echo(handle, handle)
[again == handle, are_equal]
"""


class Tally:
    def __init__(self):
        self.seen = []

    def add(self, number):
        self.seen.append(number)

    def numbers(self):
        yield from self.seen

    async def ask(self, callback):
        return await callback(len(self.seen))

    def echo(self, first, second):
        return first, first == second

    def fail(self):
        raise OSError("only its creator sees this")


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
@pytest.mark.parametrize("grant", [lambda actor: actor, leash], ids=["plain", "leashed"])
async def test_sandbox_calls_an_actor_of_another_loop(grant):
    source = """
import asyncio
await asyncio.gather(*map(tally.add, range(50)))
[[each async for each in await tally.numbers()], await tally.ask(lambda count: 2 * count)]
"""
    async with (
        wetware.Node() as node,
        await node.actor(Tally) as actor,
        wetware.AsyncSandbox(capabilities={"tally": grant(actor)}) as box,
    ):
        result = await box.run(source)
        assert result.value == [list(range(50)), 100], result.stderr
        echoed = await box.run(ECHO)
        assert echoed.value == [True, True], echoed.stderr
        failed = await box.run("await tally.fail()")
        assert (failed.ok, "only its creator" in failed.stderr) == (False, False)
