"""Handles between a host and its snippets."""

import asyncio
import contextlib
import sqlite3
import threading
import weakref
from collections.abc import Awaitable, Callable

import pytest
from guests_fixtures import PYTHON_GUESTS
from raw_calls import raw_guests
from waiting import until

from wetware import AsyncSandbox, Channel, Process, Proxy, RemoteError, Sandbox, WetwareError, exported, leash
from wetware.capnp.rpc.core.frames import ReplyFrame

pytestmark = PYTHON_GUESTS

Callback = Callable[..., Awaitable[object]]
MODES = pytest.mark.parametrize("isolation", ["shared", pytest.param("process", marks=pytest.mark.slow)])


class OutOfStockError(Exception):
    left: int


class Session:
    def whoami(self):
        return "ada"


class Shop:
    def __init__(self):
        self._sessions = weakref.WeakSet()
        self._listeners = []
        self._log = []

    def login(self):
        self._sessions.add(session := Session())
        return exported(session)

    def sessions(self):
        return len(self._sessions)

    def listen(self, listener: Callback):
        self._listeners.append(listener)

    async def announce(self, text):
        return [await each(text) for each in self._listeners]

    def lines(self):
        try:
            yield from "abc"
        finally:
            self._log.append("closed")

    def buy(self):
        error = OutOfStockError("no tea")
        error.left = 2
        raise error

    def crash(self):
        raise ZeroDivisionError


TOUR = """
import wetware

class OutOfStockError(Exception): ...

seen = [await (await shop.login()).whoami(), [line async for line in await shop.lines()]]
await shop.listen(lambda text: text.upper())
await shop.listen(double)
seen.append(await shop.announce("a"))
try:
    await shop.buy()
except OutOfStockError as error:
    seen.append([str(error), error.left])
try:
    await shop.crash()
except wetware.RemoteError as error:
    seen.append(isinstance(error, RuntimeError))
async for line in await shop.lines():
    break
seen
"""


@MODES
@pytest.mark.parametrize("wrap", [lambda shop: shop, lambda shop: leash(shop, max_calls=99)])
async def test_snippet_passes_callbacks_and_gets_objects_streams_and_errors(node, isolation, wrap):
    shop = Shop()
    granted = {"shop": wrap(exported(shop, errors=[OutOfStockError])), "double": lambda text: 2 * text}
    result = await node.run(TOUR, capabilities=granted, isolation=isolation)
    assert result.value == ["ada", ["a", "b", "c"], ["A", "aa"], ["no tea", 2], True], result.stderr
    await until(lambda: shop._log == ["closed", "closed"] and not shop.sessions())
    with pytest.raises(WetwareError):
        await shop.announce("b")


async def test_snippet_gets_and_passes_processes_and_channels(node):
    lines = Channel.make(str, 1)
    source = """
import wetware
process, lines = await get()
await lines.send("hello")
back = wetware.Channel.make(int, 1)
await stop(process, back)
(await process.monitor()).kind, await back.receive()
"""

    async def stop(process: Process, back: Channel[int]):
        await process.kill()
        await back.send(len((await process.monitor()).kind))

    async with node.interpreter(capabilities={}) as idle:
        await idle.run("1")
        (info,) = node.ps()
        granted = {"get": lambda: [node.find(info.pid), lines.sender()], "stop": stop}
        result = await node.run(source, capabilities=granted)
    assert result.value == ("killed", 6), result.stderr
    assert await lines.receive() == "hello"


@MODES
async def test_callback_raises_between_steps_and_after_a_pause(node, isolation):
    shop = Shop()
    async with AsyncSandbox(cluster=node, capabilities={"shop": shop}, isolation=isolation) as box:
        assert (await box.run("await shop.listen(lambda x: 2 * x)")).ok
        await box.run("session = await shop.login()")
        for _ in range(2):
            with pytest.raises(RemoteError, match="this handle's sandbox"):
                await shop.announce("a")
        assert (await box.run("await shop.announce('b'), await session.whoami()")).value == (["bb"], "ada")
        await box.pause()
        with pytest.raises(WetwareError):
            await shop.announce("c")
        await until(lambda: not shop.sessions())
        assert (await box.run("await session.whoami()")).error.name == "DisconnectedError"
        assert (await box.run("await (await shop.login()).whoami()")).value == "ada"


async def test_call_that_outlasts_its_step_raises(node):
    calls = []

    def start(callback: Callback):
        calls.append(asyncio.ensure_future(callback()))

    source = """
import asyncio
started = asyncio.Event()
async def wait():
    started.set()
    await asyncio.Event().wait()
await start(wait)
await started.wait()
"""
    async with node.interpreter(capabilities={"start": start}) as session:
        assert (await session.run(source)).ok
        with pytest.raises(RemoteError, match="has ended before it replied"):
            await calls[0]


@pytest.mark.parametrize("count", [200, pytest.param(10_000, marks=pytest.mark.nightly)])
@pytest.mark.parametrize("wrap", [lambda shop: shop, leash])
async def test_dropped_handles_are_released_during_their_step(node, count, wrap):
    source = f"""
for _ in range({count}):
    await (await shop.login()).whoami()
while await shop.sessions():
    pass
"""
    result = await node.run(source, capabilities={"shop": wrap(Shop())}, call_in="node", timeout=600)
    assert result.ok, result.stderr


@pytest.mark.guarantee("handles")
async def test_snippet_can_hold_a_limited_number_of_handles(node):
    source = """
held = []
try:
    while True:
        held += await many()
except Exception as error:
    print(len(held), error)
held.clear()
"""
    result = await node.run(source, capabilities={"many": lambda: [exported(len) for _ in range(1000)]})
    assert result.stdout.startswith("8000 the results would exceed the limit on exported capabilities")


@pytest.mark.guarantee("handles")
async def test_handles_in_replies_that_a_guest_never_takes_are_bounded():
    shop = Shop()
    async with raw_guests({"many": lambda: [shop.login() for _ in range(1000)]}) as (guest,):
        for number in range(10):
            guest.send(number, "many")
        await until(lambda: all(map(guest.reply, range(10))))
        assert sum(isinstance(guest.reply(number), ReplyFrame) for number in range(10)) == 8
        await until(lambda: shop.sessions() == 8000)
        guest.process.kill()
        await until(lambda: not shop.sessions())


@pytest.mark.slow
@pytest.mark.parametrize("wrap", [lambda cursor: cursor, leash])
def test_returned_handles_run_in_the_callers_thread(wrap):
    closed_in = []

    class Table:
        def count(self):
            return database.execute("select 3").fetchone()[0]

        def rows(self):
            try:
                yield from database.execute("select 1 union select 2")
            finally:
                closed_in.append(threading.get_ident())

    async def hand_over(callback: Callback):
        return await callback(Table().count)

    granted = {"table": lambda: wrap(exported(Table())), "hand_over": hand_over}
    with contextlib.closing(sqlite3.connect(":memory:")) as database, Sandbox(capabilities=granted) as box:
        box.run("held = await table()")
        result = box.run("await held.count(), await hand_over(lambda count: count())")
        assert result.value == (3, 3), result.stderr
        box.run("rows = await held.rows()\nrow = await anext(rows)")
        assert box.run("await rows.aclose()\nrow").value == (1,)
    assert closed_in == [threading.get_ident()]


@pytest.mark.slow
async def test_async_function_on_the_callers_loop_can_call_a_handle():
    loop = asyncio.get_running_loop()

    async def each(callback: Proxy):
        return [asyncio.get_running_loop() is loop, await callback(21)]

    async with AsyncSandbox(capabilities={"each": each}) as box:
        assert (await box.run("await each(lambda number: 2 * number)")).value == [True, 42]
