"""A snippet calls its granted functions by name, without a login."""

import asyncio
from contextvars import ContextVar
from functools import partial

import pytest
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY
from raw_calls import raw_guests
from waiting import until

from wetware import Limits, Usage, leash
from wetware.base.values.message_pack import unpack
from wetware.capnp.rpc.core.frames import MAX_ARGUMENT_BYTES, ReplyFrame
from wetware.errors import BrokenError, LocalError
from wetware.host.guest_connection import GUEST_CONNECTION_OPTIONS
from wetware.schema.host_object_capnp import HostObject_Server
from wetware.wasm.scheduling.loop_thread import LoopThread

pytestmark = OTHER_MODE_NIGHTLY

LOGGED_IN = "from wetware.guest import session\nbool(session._host)"


def echo(value):
    return value


class Gate:
    """A host function that waits until it is opened, and reports its start and its cancellation."""

    def __init__(self):
        self.started, self.opened, self.cancelled = asyncio.Event(), asyncio.Event(), asyncio.Event()

    async def __call__(self):
        self.started.set()
        try:
            await self.opened.wait()
        except asyncio.CancelledError:
            self.cancelled.set()
            raise
        return "opened"


@pytest.mark.parametrize("isolation", ["shared", pytest.param("process", marks=pytest.mark.slow)])
async def test_call_returns_its_result_and_is_counted(node, isolation):
    usage, source = Usage(), f"assert await echo(['é', b'\\xff']) == ['é', b'\\xff']\n{LOGGED_IN}"
    result = await node.run(source, capabilities={"echo": echo}, usage=usage, isolation=isolation)
    assert (result.value, usage.calls) == (False, 1), result.stderr
    assert usage.bytes > 0


@ISOLATED_TOO
async def test_two_host_function_calls_of_one_snippet_can_be_in_progress_at_the_same_time(node):
    gate = Gate()
    source = "import asyncio\nawait asyncio.gather(wait(), release())"
    result = await node.run(source, capabilities={"wait": gate, "release": gate.opened.set})
    assert result.value == ["opened", None], result.stderr


async def test_calls_start_in_order_whatever_their_sizes(node):
    seen = []
    source = (
        "import asyncio\n"
        "await asyncio.gather(*(note(n, 'x' * size) for n, size in enumerate([1, large, 1, 1])))\n"
        "await asyncio.gather(*(note(n, '') for n in range(4, count)))"
    )
    values = {"large": 256 << 10, "count": 128}
    result = await node.run(source, values=values, capabilities={"note": lambda n, _: seen.append(n)})
    assert result.ok, result.stderr
    assert seen == list(range(128))


@pytest.mark.slow
async def test_calls_beyond_the_limit_of_the_connection_wait_and_start_in_order(node):
    seen, gate, count = [], Gate(), GUEST_CONNECTION_OPTIONS.limits.calls_in + 128

    async def note(number):
        seen.append(number)
        await gate()

    source = """
import asyncio, concurrent.futures
calls = asyncio.gather(*map(note, range(count)))
await asyncio.sleep(0)
concurrent.futures.ThreadPoolExecutor().submit(asyncio.run, echo(0)).result()
from wetware.guest import connect
async with connect() as host:
    for _ in range(3):
        await host.process.info()  # by now, the host has received every call that was sent
concurrent.futures.ThreadPoolExecutor().submit(asyncio.run, release()).result()
len(await calls)"""
    granted = {"note": note, "echo": echo, "release": gate.opened.set}
    result = await node.run(source, values={"count": count}, capabilities=granted)
    assert (result.stderr, result.value) == ("", count)
    assert seen == list(range(count))


async def test_keyword_argument_can_be_named_self(node):
    source = """
from wetware.guest import connect
async with connect() as host:
    results = [await f(self=1), await host.capability("f")(self=2)]
results"""
    result = await node.run(source, capabilities={"f": lambda **named: named})
    assert result.value == [{"self": 1}, {"self": 2}], result.stderr


async def test_capability_name_that_is_not_a_string_is_rejected(node):
    for start in (partial(node.run, "1"), partial(node.spawn, b"")):
        with pytest.raises(LocalError, match=r"invalid capabilities .5: .*names"):
            await start(capabilities={5: echo})


async def test_import_that_the_snippet_has_blocked_gets_no_hint(node):
    result = await node.run("import sys\nsys.modules['csv'] = None\nimport csv")
    assert result.stderr.endswith("import of csv halted; None in sys.modules\n")


async def test_timeout_in_the_guest_cancels_the_host_function(node):
    gate = Gate()
    async with node.interpreter(capabilities={"wait": gate, "echo": echo}) as python:
        result = await python.run("import asyncio\nasync with asyncio.timeout(0.01): await wait()")
        assert "TimeoutError" in result.stderr
        await gate.cancelled.wait()
        assert (await python.run("await echo(1)")).value == 1


async def test_end_of_the_process_cancels_the_host_function(node):
    gate = Gate()
    running = asyncio.ensure_future(node.run("await wait()", capabilities={"wait": gate}))
    await gate.started.wait()
    running.cancel()
    await gate.cancelled.wait()
    await asyncio.wait([running])


@pytest.mark.slow
@pytest.mark.parametrize("source", ["await wait()", "await start()\nwhile True: await echo(1)"])
async def test_cancellation_interrupts_a_snippet_that_does_nothing_but_call_the_host(node, source):
    gate = Gate()
    granted = {"wait": gate, "echo": echo, "start": gate.started.set}
    async with node.interpreter(capabilities=granted) as python:
        running = asyncio.ensure_future(python.run(source))
        await gate.started.wait()
        running.cancel()
        await asyncio.wait([running])
        assert (await python.run("await echo(2)")).value == 2


async def test_disconnected_error_of_a_capability_reaches_the_snippet_as_a_disconnected_error(node):
    class Gone(HostObject_Server):
        async def call(self, **_):
            raise BrokenError("the shop has closed")

    result = await node.run("await shop()", capabilities={"shop": Gone()})
    assert "DisconnectedError: the shop has closed" in result.stderr


async def test_pending_call_fails_in_a_forked_session_and_completes_in_the_original_session(node):
    gate = Gate()
    async with node.interpreter(capabilities={"wait": gate}) as python:
        await python.run("import asyncio\ntask = asyncio.create_task(wait())\nawait asyncio.sleep(0)")
        await gate.started.wait()
        (fork,) = await python.fork()
        gate.opened.set()
        async with fork:
            assert "resumed in another process" in (await fork.run("await task")).stderr
            assert (await fork.run("await wait()")).value == "opened"
        assert (await python.run("await task")).value == "opened"


LARGE = "x" * (1 << 20)


async def test_host_pauses_calls_if_the_guest_does_not_read_the_replies():
    started = []
    async with raw_guests({"f": lambda: started.append(1) or LARGE}) as (guest,):
        for number in range(64):
            guest.send(number, "f")
        await until(lambda: guest.process.connection._pipe.blocked)
        assert len(started) <= GUEST_CONNECTION_OPTIONS.limits.send_bytes // len(LARGE)
        await until(lambda: guest.reply(63))
        assert all(unpack(guest.reply(number).result) == LARGE for number in range(64))


@pytest.mark.slow
async def test_reply_is_replaced_by_an_error_if_the_guest_has_too_many_unread_bytes(monkeypatch):
    async def fetch():
        await gate()
        return LARGE * 3

    monkeypatch.setattr("wetware.host.buffer_charge.MAX_ROOM_WAIT_SECONDS", 0)
    gate = Gate()
    async with raw_guests({"f": fetch}, limits=Limits(memory=64 << 20)) as (guest,):
        for number in range(40):
            guest.send(number, "f")
        await until(lambda: guest.answers.running == 40)
        gate.opened.set()
        await until(lambda: not guest.answers.running)
        await until(lambda: all(map(guest.reply, range(40))))
        refused = [each for each in map(guest.reply, range(40)) if not isinstance(each, ReplyFrame)]
        assert {each.exception.reason[:25] for each in refused} == {"the caller is not reading"}
        assert (unpack(guest.reply(0).result), guest.process.reason) == (LARGE * 3, None)


async def test_ungranted_and_malformed_calls_fail():
    async with raw_guests({"f": echo}) as (guest,):
        guest.send(1, "g")
        guest.send(2, "f", packed=b"not plain data")
        guest.send(3, "f", 1)
        await until(lambda: guest.reply(1) and guest.reply(2) and guest.reply(3))
        assert "no capability of that name was granted" in guest.reply(1).exception.reason
        assert (guest.reply(2).raised, unpack(guest.reply(3).result)) == ("TypeError", 1)


@pytest.mark.parametrize(
    ("number", "size"), [(1, 0), (2, MAX_ARGUMENT_BYTES)], ids=["duplicate", "oversized"]
)
async def test_invalid_call_ends_the_connection_and_later_calls_do_not_run(number, size):
    gate, seen = Gate(), []
    async with raw_guests({"wait": gate, "note": seen.append}) as (guest,):
        guest.send(1, "wait")
        await gate.started.wait()
        guest.send(number, "note", bytes(size))
        await gate.cancelled.wait()
        guest.send(3, "note", 1)
        assert (guest.process.connection.rpc_state, seen) == (None, [])


def failing(kind):
    raise {"reported": KeyError("tea"), "hidden": OSError("secret"), "exit": SystemExit(3)}[kind]


@pytest.mark.parametrize("kind", ["reported", "hidden", "exit"])
async def test_exported_object_fails_in_the_same_way_whether_or_not_it_runs_at_once(kind):
    def outcome(reply):
        return (reply.raised, reply.message) if isinstance(reply, ReplyFrame) else reply.exception.reason

    async with raw_guests({"server": failing, "leashed": leash(failing)}) as (guest,):
        guest.send(0, "server", kind)
        guest.send(1, "leashed", kind)
        await until(lambda: guest.reply(0) and guest.reply(1))
        assert outcome(guest.reply(0)) == outcome(guest.reply(1))
        assert isinstance(guest.reply(0), ReplyFrame) == (kind != "exit")


@pytest.fixture
def on_loop_thread(monkeypatch):
    """Make every guest that can run on the event loop's thread do so, however slow the machine is."""
    monkeypatch.setattr(LoopThread, "_may_run_on_loop_thread", lambda *_, **__: True)
    monkeypatch.setattr(LoopThread, "should_start_inline", lambda _, fiber: bool(fiber.store))


@pytest.mark.slow
@pytest.mark.usefixtures("on_loop_thread")
async def test_host_function_never_runs_in_the_asyncio_task_that_runs_the_snippet(node):
    caller = asyncio.current_task()

    async def look():
        async with asyncio.timeout(60):
            inner = await node.run("await echo(1)", capabilities={"echo": echo})
        return [inner.value, asyncio.current_task() is caller]

    async with node.interpreter(capabilities={"look": look}) as python:
        for run in (python.run, partial(node.run, capabilities={"look": look})):
            assert [(await run("await look()")).value for _ in range(4)] == [[1, False]] * 4
    assert asyncio.current_task() is caller


@pytest.mark.usefixtures("on_loop_thread")
async def test_running_a_snippet_always_yields_to_the_event_loop(node):
    async with node.interpreter() as python:
        for _ in range(10):
            turns = []
            asyncio.get_running_loop().call_soon(turns.append, 1)
            await python.run("1")
            assert turns == [1]


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", pytest.param("process", marks=pytest.mark.slow)])
async def test_host_functions_see_only_the_context_variables_of_their_own_run(node, isolation):
    user = ContextVar("user", default="nobody")

    async def slowly():
        before = user.get()
        user.set("changed")
        await asyncio.sleep(0)
        return [before, user.get()]

    async def run_as(name):
        if name != "nobody":
            user.set(name)
        granted = {"quickly": lambda: user.get(), "slowly": slowly}  # noqa: PLW0108 - a function, not a method
        source = "[await quickly(), await slowly(), await quickly()]"
        result = await node.run(source, capabilities=granted, isolation=isolation)
        assert result.value == [name, [name, "changed"], name]

    for names in (["ada"], ["nobody"], ["bob", "eve", "nobody"]):
        await asyncio.gather(*map(run_as, names))
