"""`call_in` decides the thread, the event loop and the context of host functions and tools."""

import asyncio
import contextvars
import sqlite3
import threading
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY
from memory_cluster import Cluster

import wetware
from wetware import AsyncSandbox, Node, exported, leash
from wetware.agents.async_session import AsyncSession
from wetware.agents.session import Session
from wetware.base.values import plain_data
from wetware.blocking import run_on_background_node
from wetware.capnp.client import hook_of
from wetware.errors import LimitError
from wetware.sandbox import call_places
from wetware.sandbox.call_places import WAITER, BlockedThread, CallPlace
from wetware.sandbox.interpreter import Interpreter
from wetware.schema.host_object_capnp import HostObject
from wetware.spawn.calls import object_server

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]

CAP = 120
PATIENT = {"deadline": CAP}
PLACES = "caller", "thread", "node"
START_QUERY = "import asyncio\ntask = asyncio.ensure_future(query())\nawait started()"
USER = contextvars.ContextVar("user", default="nobody")


def where():
    name = threading.current_thread().name
    return {"wetware": "node", "wetware-call": "thread"}.get(name.partition("_")[0], "caller")


async def where_async():
    return where()


FUNCTIONS = {"plain": where, "native": where_async, "wrapped": lambda: where_async()}  # noqa: PLW0108 - not async
ASK_ALL = "[await plain(), await native(), await wrapped()]"


def client_of(place, function):
    return HostObject(hook_of(place.apply({"f": function})["f"]))


async def call(client, *arguments, number=""):
    reply = await client.call(method="", arguments=plain_data.encode([arguments, {}]), number=number)
    return reply.message or plain_data.decode(bytes(reply.result))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "call_in", "blocking", "awaited"),
    [
        ("capability", None, "caller node node", "node node node"),
        ("capability", "thread", "thread node node", "thread caller caller"),
        ("tool", None, "thread thread thread", "thread caller caller"),  # this thread runs an event loop
        ("tool", "thread", "thread thread thread", "thread caller caller"),
        *(
            (kind, *row)
            for kind in ("capability", "tool")
            for row in (
                ("caller", "caller node node", "thread caller caller"),
                ("node", "node node node", "node node node"),
            )
        ),
    ],
)
async def test_functions_run_where_the_reference_says(kind, call_in, blocking, awaited):
    with Session(capabilities=FUNCTIONS if kind == "capability" else {}, call_in=call_in) as session:
        session.define(FUNCTIONS if kind == "tool" else {})
        assert session.run(ASK_ALL).value == blocking.split()
        assert (await session.run_async(ASK_ALL)).value == awaited.split()


@pytest.mark.slow
def test_tool_runs_in_the_calling_thread_and_may_run_a_loop_even_in_a_notebook():
    async def cell():
        return session.run("nested()").value

    with Session() as session:
        session.define({"nested": lambda: asyncio.run(where_async())})
        assert session.run("nested()").value == "caller"
        assert asyncio.run(cell()) == "thread"


@pytest.mark.slow
async def test_awaited_calls_default_to_the_nodes_loop_except_in_an_async_sandbox(node):
    given = {"capabilities": {"here": lambda: threading.current_thread() is caller}}
    caller = threading.current_thread()
    assert (await node.run("await here()", **given)).value is True
    async with node.interpreter(**given) as python, AsyncSession(node, **given) as session:
        assert (await python.run("await here()")).value is True
        assert (await session.run("await here()")).result.value is True
    async with AsyncSandbox(capabilities=FUNCTIONS) as box:
        assert (await box.run(ASK_ALL)).value == ["thread", "caller", "caller"]


@pytest.mark.slow
async def test_tools_of_an_awaited_session_run_in_parallel(node):
    both = threading.Barrier(2)
    source = """from concurrent.futures import ThreadPoolExecutor
sorted(ThreadPoolExecutor(2).map(lambda _: meet(), range(2)))"""
    async with AsyncSession(node) as session:
        await session.define({"meet": lambda: both.wait(CAP)})
        assert (await session.run(source)).result.value == [0, 1]


class Meeting:
    def __init__(self):
        self._both = threading.Barrier(2)

    def meet(self):
        self._both.wait(CAP)
        return USER.get()

    def child(self):
        return exported(Meeting())


@pytest.mark.slow
@pytest.mark.parametrize("share", [exported, leash])
async def test_objects_own_threads_apply_unless_the_run_has_its_own_call_in(node, share):
    source = """import asyncio
child = await room.child()
await asyncio.gather(room.meet(), room.meet(), child.meet(), child.meet())"""
    USER.set("ada")
    given = {"capabilities": {"room": share(exported(Meeting(), call_in="thread"))}}
    async with node.interpreter(**given) as python:
        USER.set("bob")
        assert (await python.run(source)).value == ["bob"] * 4
        assert (await node.run(source, **given)).value == ["bob"] * 4
    given = {"capabilities": {"room": share(exported(Meeting(), call_in="thread"))}}
    assert wetware.run(source, **given).value == ["bob"] * 4
    given = {"capabilities": {"name": share(exported(lambda: threading.get_ident(), call_in="thread"))}}  # noqa: PLW0108 - for its signature
    assert wetware.run("await name()", call_in="caller", **given).value == threading.get_ident()
    with wetware.Sandbox(**given) as box:
        assert box.run("await name()").value == threading.get_ident()


def test_function_that_needs_a_running_loop_gets_a_hint():
    given = {"capabilities": {"now": lambda: asyncio.get_running_loop().time()}}
    assert 'make the function async, or pass call_in="node"' in wetware.run("await now()", **given).stderr
    assert wetware.run("await now()", call_in="node", **given).ok


class Account:
    def who(self):
        return USER.get()

    async def who_async(self):
        return USER.get()

    def rows(self):
        yield USER.get()

    async def rows_async(self):
        yield USER.get()

    def child(self):
        return exported(Account())

    async def call_back(self, callback: Callable[..., Awaitable[str]]):
        return await callback(self.who)


ASK_USER = """[
    await account.who(), await account.who_async(), await anext(await account.rows()),
    await anext(await account.rows_async()), await (await account.child()).who(),
    await account.call_back(lambda who: who()),
]"""


@pytest.mark.slow
@pytest.mark.parametrize("call_in", [None, "thread", "node"])
@pytest.mark.parametrize("is_leashed", [False, True])
async def test_functions_and_a_leashs_callbacks_get_the_context_of_their_step(node, call_in, is_leashed):
    def note(_call):
        seen.add(USER.get())
        return True

    USER.set("ada")
    seen, account = set(), exported(Account())
    granted = leash(account, ask=note, record=note) if is_leashed else account
    given = {"capabilities": {"account": granted}, "call_in": call_in}
    async with node.interpreter(**given) as python:
        for name in "bob", "eve":
            USER.set(name)
            seen.clear()
            assert (await python.run(ASK_USER)).value == [name] * 6
            assert (await node.run(ASK_USER, **given)).value == [name] * 6
            assert seen == ({name} if is_leashed else set())


@pytest.mark.slow
@pytest.mark.parametrize("call_in", [None, "thread", "node"])
def test_blocking_runs_sessions_and_tools_get_the_context_of_their_step(call_in):
    def serve():
        USER.set("ada")
        given = {"capabilities": {"account": exported(Account())}, "call_in": call_in}
        with Session(**given) as session:
            session.define({"who": Account().who})
            USER.set("bob")
            assert wetware.run(ASK_USER, **given).value == ["bob"] * 6
            assert session.run(f"{ASK_USER} + [who()]").value == ["bob"] * 7

    contextvars.copy_context().run(serve)


@pytest.mark.slow
async def test_async_tool_runs_on_the_loop_of_an_async_session():
    async with Node() as node, AsyncSession(node) as session:
        await session.define(FUNCTIONS)
        assert (await session.run(ASK_ALL)).result.value == ["thread", "caller", "caller"]


def test_function_shares_the_callers_transaction_and_may_start_a_run(caplog):
    with closing(sqlite3.connect(":memory:")) as database:
        database.execute("create table t (n)")
        database.execute("insert into t values (7)")
        given = {"read": lambda: database.execute("select n from t").fetchone()[0]}
        given["nested"] = lambda: wetware.run("await read()", capabilities=given).value
        assert wetware.run("await read() * await nested()", capabilities=given).value == 49
        assert 'call_in="caller"' in wetware.run("await read()", capabilities=given, call_in="node").stderr
        assert 'call_in="caller"' in caplog.text


@pytest.mark.slow
@pytest.mark.parametrize("share", [exported, leash, lambda f: leash(leash(f), ask=lambda _: True)])
def test_requests_that_share_an_object_wait_together_in_their_own_threads(share):
    def meet():
        everybody.wait(CAP)
        return threading.get_ident(), USER.get()

    def request(name):
        USER.set(name)
        result = wetware.run("await meet()", capabilities={"meet": shared}, call_in="caller", limits=PATIENT)
        assert result.value == (threading.get_ident(), name), result.stderr

    everybody = threading.Barrier(8)
    shared = run_on_background_node(lambda _: asyncio.sleep(0, share(meet)))
    with ThreadPoolExecutor(8) as requests:
        list(requests.map(request, "abcdefgh"))


@pytest.mark.slow
async def test_remote_runs_that_share_a_leash_keep_their_contexts():
    async def request(name):
        USER.set(name)
        return (await remote.run("await who()", capabilities={"who": who}, call_in="caller")).value

    who = leash(lambda: f"{USER.get()} {where()}")
    async with Cluster() as cluster:
        remote = (await cluster.client()).node
        assert await asyncio.gather(*map(request, "ab")) == ["a thread", "b thread"]


@pytest.mark.parametrize("call_in", PLACES)
@pytest.mark.parametrize("restrict", [exported, leash])
async def test_order_limits_and_idempotency_keys_hold_in_each_place(call_in, restrict):
    def note(delay):
        time.sleep(delay)
        seen.append(wetware.idempotency_key())

    async def note_async():
        seen.append(wetware.call_number())

    async def send():
        calls = [call(plain, (5 - each) / 1000, number=str(each)) for each in range(5)]
        return await asyncio.gather(*calls, call(other, number="last"))

    seen, place = [], CallPlace(call_in)
    plain, other = client_of(place, restrict(note, max_calls=4)), client_of(place, note_async)
    assert [bool(refusal) for refusal in await place.step(send())] == [0, 0, 0, 0, 1, 0]
    assert seen == [*"0123", "last"]


@pytest.mark.parametrize("call_in", [None, *PLACES])
async def test_call_between_steps_gets_nothing_of_a_request(call_in):
    USER.set("ada")
    WAITER.set(BlockedThread(asyncio.get_running_loop(), (submitted := []).append))
    client = client_of(place := CallPlace(call_in), lambda: [where(), USER.get()])
    await place.step(asyncio.sleep(0))
    assert await call(client) == ["caller" if call_in == "node" else "thread", "nobody"]
    assert not submitted


@pytest.mark.parametrize("is_cancelled", [False, True])
async def test_step_waits_for_its_running_function_and_refuses_the_queued(is_cancelled):
    def work():
        loop.call_soon_threadsafe(started.set)
        return release.wait(CAP)

    async def snippet():
        calls.extend(asyncio.create_task(call(client)) for _ in range(70))
        await started.wait()
        if is_cancelled:
            raise asyncio.CancelledError

    calls, loop, started, release = [], asyncio.get_running_loop(), asyncio.Event(), threading.Event()
    client = client_of(place := CallPlace("caller"), work)
    step = asyncio.create_task(place.step(snippet()))
    await started.wait()
    assert not (await asyncio.wait([step], timeout=0.05))[0]
    release.set()
    first, *others = await asyncio.gather(*calls)
    assert first is True
    assert all("step has ended" in each for each in others)
    await asyncio.wait([step])


@pytest.mark.slow
async def test_tool_may_exit_or_close_its_session():
    async def leave():
        raise SystemExit

    with Session(call_in="caller") as session:
        session.define({"leave": leave, "close": session.close})
        assert "has failed" in (await session.run_async("leave()")).stderr
        assert session.run("close()").reason.kind == "killed"


async def test_cancelled_call_ends_while_the_callers_loop_is_stopped_and_never_starts():
    async def work():
        ran.append(1)

    async def cancel_a_call():
        task = asyncio.create_task(place.current.call(work))
        await asyncio.sleep(0)
        task.cancel()
        await asyncio.wait([task], timeout=CAP)
        assert task.cancelled()

    ran, place = [], CallPlace("caller")
    with closing(asyncio.new_event_loop()) as stopped:
        WAITER.set(stopped)
        await place.step(cancel_a_call(), is_last=True)
        await asyncio.to_thread(stopped.run_until_complete, asyncio.sleep(0.01))
    assert not ran


async def test_cancelled_call_keeps_its_slot_while_it_cleans_up_on_the_callers_loop():
    async def work():
        started.set()
        try:
            await asyncio.Event().wait()
        finally:
            await release.wait()

    async def cancel_a_call():
        task = asyncio.create_task(place.current.call(work))
        await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(started.wait(), here))
        task.cancel()
        await asyncio.wait([task], timeout=0.2)
        has_ended_early = task.done()
        here.call_soon_threadsafe(release.set)
        await asyncio.wait([task])
        return has_ended_early

    here, place = asyncio.get_running_loop(), CallPlace("caller")
    started, release = asyncio.Event(), asyncio.Event()
    WAITER.set(here)
    assert not await asyncio.to_thread(asyncio.run, place.step(cancel_a_call()))


async def test_cancelled_calls_never_pile_up_for_a_busy_thread():
    async def flood():
        for _ in range(5):
            task = asyncio.create_task(place.current.call(lambda: ran.append(1)))
            await asyncio.sleep(0)
            task.cancel()
            await asyncio.wait([task])
        assert len(submitted) == 1
        submitted.pop()()

    ran, place = [], CallPlace("caller")
    WAITER.set(BlockedThread(asyncio.get_running_loop(), (submitted := []).append))
    await place.step(flood())
    assert not ran


@pytest.mark.slow
@pytest.mark.parametrize("size", [1, 300_000], ids=["direct", "rpc"])
@pytest.mark.parametrize("is_async", [False, True])
async def test_ended_run_returns_after_its_function_and_starts_no_further_one(is_async, size):
    async def work(_text):
        process = node.find(node.ps()[-1].pid)
        try:
            process.kill()
            await (asyncio.Event().wait() if is_async else process.monitor())
        finally:
            await asyncio.sleep(0.1)
            finished.append(True)

    def plain(text):
        asyncio.run_coroutine_threadsafe(work(text), loop).result()

    finished, loop = [], asyncio.get_running_loop()
    source = (
        f"import asyncio\nawait asyncio.gather(*[f('x' * {size}) for _ in range({1 if is_async else 3})])"
    )
    async with Node() as node:
        result = await node.run(source, capabilities={"f": work if is_async else plain}, call_in="caller")
        assert (result.reason.kind, finished) == ("killed", [True])


@pytest.mark.slow
@pytest.mark.parametrize("end", ["close", "kill"])
async def test_ended_sandbox_returns_after_the_clean_up_of_a_call_that_was_not_awaited(end):
    async def query():
        started.set()
        try:
            await asyncio.Event().wait()
        finally:
            cancelled.set()
            await release.wait()

    started, cancelled, release = asyncio.Event(), asyncio.Event(), asyncio.Event()
    async with AsyncSandbox(capabilities={"query": query, "started": started.wait}) as box:
        assert (await box.run(START_QUERY)).ok
        ending = asyncio.create_task(getattr(box, end)())
        await cancelled.wait()
        finished_early, _ = await asyncio.wait([ending], timeout=1)
        release.set()
        await ending
    assert not finished_early


@pytest.mark.slow
async def test_sandbox_whose_last_save_fails_still_waits_for_the_clean_up(monkeypatch):
    async def query():
        started.set()
        try:
            await asyncio.Event().wait()
        finally:
            await asyncio.sleep(0.2)
            cleaned.append(True)

    async def close_and_fail(python):
        await close(python)
        raise LimitError("the store is full")

    started, cleaned, close = asyncio.Event(), [], Interpreter.close
    box = AsyncSandbox(capabilities={"query": query, "started": started.wait})
    assert (await box.run(START_QUERY)).ok
    monkeypatch.setattr(Interpreter, "close", close_and_fail)
    with pytest.raises(LimitError):
        await box.close()
    assert cleaned


@pytest.mark.slow
@pytest.mark.parametrize("on_nodes_loop", [False, True])
@pytest.mark.parametrize("first", ["owner", "function"])
async def test_closing_never_waits_for_a_function_that_closes_too(monkeypatch, node, on_nodes_loop, first):
    async def query():
        started.set()
        try:
            await proceed.wait()
        finally:
            try:
                await box.close()
            finally:
                returned.set()

    monkeypatch.setattr(call_places, "CLEANUP_SECONDS", 2 * CAP)
    started, proceed, returned = asyncio.Event(), asyncio.Event(), asyncio.Event()
    functions = {"query": query, "started": started.wait}
    box = AsyncSandbox(capabilities=functions, cluster=node if on_nodes_loop else None)
    assert (await box.run(START_QUERY)).ok
    if first == "function":
        proceed.set()
        await asyncio.wait_for(returned.wait(), CAP)
    _, pending = await asyncio.wait([asyncio.create_task(box.close())], timeout=CAP)
    assert not pending
    assert returned.is_set()


@ISOLATED_TOO
@pytest.mark.slow
def test_interrupt_in_a_function_reaches_the_caller_and_the_session_continues(caplog):
    def interrupt():
        raise KeyboardInterrupt

    given = {"interrupt": interrupt, "where": where, "again": lambda: session.run("1")}
    with Session(capabilities=given, call_in="caller") as session:
        with pytest.raises(KeyboardInterrupt):
            session.run("x = 1\nawait interrupt()")
        assert session.run("x, await where()").value == (1, "caller")
        assert "has failed" not in caplog.text
        assert not session.run("await again()").ok
        assert "use a second session" in caplog.text


@ISOLATED_TOO
async def test_function_that_blocks_the_node_by_default_gets_one_warning(node, monkeypatch, caplog):
    monkeypatch.setattr(object_server, "SLOW_CALL_SECONDS", -1)
    object_server._warn_of_blocking.cache_clear()
    for call_in, count in ("node", 0), (None, 1), (None, 1):
        assert (await node.run("await where()", capabilities={"where": where}, call_in=call_in)).ok
        assert caplog.text.count("where has blocked") == caplog.text.count('call_in="caller"') == count


def test_snippet_can_catch_a_decoding_error_of_a_function():
    source = "try: await f()\nexcept ValueError as error: print(type(error).__name__)"
    assert wetware.run(source, capabilities={"f": lambda: bytes([255]).decode()}).stdout == "UnicodeError\n"


def test_snippet_learns_that_a_function_with_an_unusable_result_has_run():
    result = wetware.run("await f()", capabilities={"f": lambda: [object()]})
    assert "has run, but its result cannot be returned" in result.stderr


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")
def test_plain_tool_of_langchain_runs_in_the_calling_thread():
    tools = pytest.importorskip("langchain_core.tools", reason="`make.py integration` installs it")
    with Session(call_in="caller") as session:
        session.define({each.__name__: tools.tool(each, description="a") for each in (where, where_async)})
        assert session.run("where(), where_async()").value == ("caller", "node")
