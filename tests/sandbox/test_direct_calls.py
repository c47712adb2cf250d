"""A snippet calls its granted functions without an RPC connection, with the same behaviour as over one."""

import asyncio
from contextvars import ContextVar
from functools import partial

import pytest
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY

from wetware import Usage
from wetware.capnp.client import hook_of
from wetware.errors import BrokenError, LocalError
from wetware.host import direct_calls
from wetware.host.direct_calls import MAX_CALL_BYTES, MAX_OPEN_CALLS, DirectCalls
from wetware.host.guest_connection import GUEST_CONNECTION_OPTIONS
from wetware.schema.host_object_capnp import HostObject, HostObject_Server
from wetware.spawn.calls.host_objects import exported
from wetware.wasm.scheduling.loop_thread import LoopThread

pytestmark = OTHER_MODE_NIGHTLY

CONNECTED = "from wetware.guest import session\nbool(session._connection)"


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
    usage, source = Usage(), f"assert await echo(['é', b'\\xff']) == ['é', b'\\xff']\n{CONNECTED}"
    result = await node.run(source, capabilities={"echo": echo}, usage=usage, isolation=isolation)
    assert (result.value, usage.calls) == (False, 1), result.stderr
    assert usage.bytes > 0


@ISOLATED_TOO
async def test_two_host_function_calls_of_one_snippet_can_be_in_progress_at_the_same_time(node):
    gate = Gate()
    source = "import asyncio\nawait asyncio.gather(wait(), release())"
    result = await node.run(source, capabilities={"wait": gate, "release": gate.opened.set})
    assert result.value == ["opened", None], result.stderr


async def test_calls_start_in_order_even_if_some_are_direct_and_others_use_the_rpc_connection(node):
    seen = []
    source = (
        "import asyncio\n"
        "await asyncio.gather(*(note(n, 'x' * size) for n, size in enumerate([1, large, 1, 1])))\n"
        "await asyncio.gather(*(note(n, '') for n in range(4, count)))"
    )
    values = {"large": MAX_CALL_BYTES, "count": 2 * MAX_OPEN_CALLS}
    result = await node.run(source, values=values, capabilities={"note": lambda n, _: seen.append(n)})
    assert result.ok, result.stderr
    assert seen == list(range(2 * MAX_OPEN_CALLS))


@pytest.mark.slow
async def test_calls_beyond_the_limit_of_the_connection_wait_and_start_in_order(node):
    seen, gate, count = [], Gate(), GUEST_CONNECTION_OPTIONS.limits.calls_in + 2 * MAX_OPEN_CALLS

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


class Guest:
    """The thread of a guest that sends calls, and reads replies only when told to."""

    def wake(self):
        pass

    def call_on_loop(self, callback):
        callback()


async def test_host_pauses_calls_if_the_guest_does_not_read_the_replies(monkeypatch):
    monkeypatch.setattr(direct_calls, "PAUSE_AT_UNREAD_BYTES", 150)
    started = []
    calls, guest = DirectCalls({"f": exported(lambda: started.append(1) or "x" * 100)}, ()), Guest()
    accepted = [calls.send(guest, number, "f", "", b"[[],{}]") for number in range(MAX_OPEN_CALLS + 1)]
    assert (accepted, len(started)) == ([True] * MAX_OPEN_CALLS + [False], 2)
    assert calls.take_reply(guest, 0) == f'r"{"x" * 100}"'
    assert len(started) == 3
    calls.close()


async def test_reply_is_replaced_by_an_error_if_the_guest_has_too_many_unread_bytes(monkeypatch):
    monkeypatch.setattr(direct_calls, "MAX_UNREAD_BYTES", 5)
    gate, guest = Gate(), Guest()
    calls = DirectCalls({"f": exported(gate)}, ())
    for number in (1, 2):
        calls.send(guest, number, "f", "", b"[[],{}]")
    gate.opened.set()
    while (second := calls.take_reply(guest, 2)) is None:  # noqa: ASYNC110 - a few iterations of the loop
        await asyncio.sleep(0)
    assert second.startswith("f1the caller is not reading")
    assert calls.take_reply(guest, 1) == 'r"opened"'


async def test_ungranted_oversized_duplicate_and_late_calls_are_refused():
    calls, guest = DirectCalls({"f": exported(echo)}, ()), Guest()
    assert not calls.send(guest, 1, "g", "", b"")
    assert not calls.send(guest, 1, "f", "", bytes(MAX_CALL_BYTES + 1))
    assert calls.send(guest, 1, "f", "", b"not plain data")
    assert not calls.send(guest, 1, "f", "", b"[[1],{}]")
    assert calls.take_reply(guest, 1).startswith("xTypeError\0")
    calls.close()
    assert not calls.send(guest, 2, "f", "", b"[[1],{}]")


def failing(kind):
    raise {"reported": KeyError("tea"), "hidden": OSError("secret"), "exit": SystemExit(3)}[kind]


@ISOLATED_TOO
@pytest.mark.parametrize("kind", ["reported", "hidden", "exit"])
async def test_exported_object_fails_in_the_same_way_with_and_without_a_message(kind):
    server, guest = exported(failing), Guest()
    calls = DirectCalls({"server": server, "client": HostObject(hook_of(server))}, ())
    for number, name in enumerate(["server", "client"]):
        calls.send(guest, number, name, "", f'[["{kind}"],{{}}]'.encode())
    without_message, with_message = calls.take_reply(guest, 0), calls.take_reply(guest, 1)
    assert without_message == with_message
    assert without_message[0] == ("f" if kind == "exit" else "x")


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
