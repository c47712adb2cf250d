"""A cancelled durable function runs its compensation, also for a turn that was interrupted."""

import asyncio
from types import SimpleNamespace

import pytest
import virtual_time
from guests_fixtures import PYTHON_GUESTS
from interrupted_functions import function_node, without_tape
from memory_cluster import WAIT_SECONDS
from waiting import until
from web_server import WebServer

from wetware.process.reasons import Killed
from wetware.work.core.functions import MAX_CLEANUP_WAIT_SECONDS, Function
from wetware.work.node import function_turn
from wetware.work.node.call_journal import CallJournal
from wetware.work.node.function_cancellation import Cancellation

pytestmark = PYTHON_GUESTS

TRIP = """
import asyncio, http.client, uuid

async def f(port=0):
    {before}
    booking = await app.do({booked})
    try:
        {waiting}
        await app.do("confirm")
    except asyncio.CancelledError:
        await app.do("undo " + booking)
        {cleanup}
        raise
"""
BLOCKING_REQUEST = "client.request('GET', '{}'); client.getresponse().read()"
ASYNC_REQUEST = (
    "reader, writer = await asyncio.open_connection('site.test', port); "
    "writer.write(b'GET {} HTTP/1.1\\r\\nHost: site.test\\r\\n\\r\\n'); await reader.read(1)"
)
CLIENT = "client = http.client.HTTPConnection('site.test', port)"


def trip(before="pass", booked="'book'", waiting="await app.gate()", cleanup="pass"):
    return TRIP.format(before=before, booked=booked, waiting=waiting, cleanup=cleanup)


def actions(app):
    return [each.split()[0] for each in app.calls]


@pytest.fixture(autouse=True, params=["tape", pytest.param("no tape", marks=pytest.mark.nightly)])
def _interpreter(request, monkeypatch):
    if request.param == "no tape":
        without_tape(monkeypatch)


@pytest.fixture
async def rig(tmp_path):
    async with function_node(tmp_path) as rig:
        yield rig


@pytest.mark.slow
async def test_function_that_is_cancelled_after_a_restart_undoes_its_first_turn(tmp_path, monkeypatch):
    monkeypatch.setattr("wetware.work.node.claimer.LAST_WRITES_SECONDS", WAIT_SECONDS)
    async with function_node(tmp_path) as rig:
        app = rig.app
        await rig.start(trip())
        await rig.reached(lambda: app.gates[""])
        await rig.cluster.drain()
        assert await rig.functions.cancel("f") == 1
    async with function_node(tmp_path, app) as rig:
        assert (await rig.functions.wait("f")).reason == Killed()
        assert (actions(app), app.gates[""], await rig.warnings()) == (["book", "undo"], 1, [])


@pytest.mark.slow
async def test_cleanup_that_is_interrupted_too_continues_where_it_was(rig):
    await rig.start(trip(before="await checkpoint()", cleanup="await app.gate('undo'); await app.do('mail')"))
    await rig.interrupt_at_gate(cancel=True)
    await rig.reached(lambda: rig.app.gates["undo"])
    await rig.interrupt()
    assert (await rig.functions.wait("f")).reason == Killed()
    assert (actions(rig.app), rig.app.gates[""]) == (["book", "undo", "mail"], 1)


@pytest.mark.slow
async def test_interrupted_cleanup_of_a_suspended_function_does_not_take_a_later_answer(rig):
    await rig.start(trip(waiting="await expect()", cleanup="await app.gate(); await app.do('mail')"))
    await until(lambda: rig.functions.state("f"), lambda state: state.asks and state.state == "waiting")
    await rig.functions.cancel("f")
    await rig.reached(lambda: rig.app.gates[""])
    await rig.interrupt()
    await rig.functions.wait("f")
    assert actions(rig.app) == ["book", "undo", "mail"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("before", "request_code", "isolation"),
    [
        (CLIENT, BLOCKING_REQUEST, "shared"),
        (f"{CLIENT}; {BLOCKING_REQUEST.format('/first')}; await checkpoint()", BLOCKING_REQUEST, "process"),
        ("pass", ASYNC_REQUEST, "shared"),
    ],
    ids=["blocking", "restored connection", "async"],
)
async def test_turn_that_catches_up_sends_no_request_but_its_cleanup_does(
    tmp_path, before, request_code, isolation
):
    async def hang(_request):
        await asyncio.Event().wait()

    async with (
        WebServer({"/first": "", "/pay": hang, "/refund": ""}) as web,
        function_node(tmp_path, http=f"site.test:{web.port}={web.at}") as rig,
    ):
        cleanup = f"{CLIENT}; {BLOCKING_REQUEST.format('/refund')}"
        source = trip(before=before, waiting=request_code.format("/pay"), cleanup=cleanup)
        await rig.start(source, web.port, network=True, isolation=isolation)
        await rig.reached(lambda: any(each.target == "/pay" for each in web.asked))
        await rig.interrupt(cancel=True)
        result = await rig.functions.wait("f")
        assert (result.reason, actions(rig.app)) == (Killed(), ["book", "undo"]), result
        assert "guarded" not in result.stderr
    assert [each.target for each in web.asked if each.target != "/first"] == ["/pay", "/refund"]


@pytest.mark.slow
async def test_result_says_if_the_cleanup_could_not_reach_a_completed_call(rig, monkeypatch):
    without_tape(monkeypatch)
    await rig.start(trip(booked="f'book {uuid.uuid4()}'"))
    await rig.interrupt_at_gate(cancel=True)
    assert "the cleanup ran without 1 completed calls" in (await rig.functions.wait("f")).stderr
    assert actions(rig.app) == ["book"]


@pytest.mark.slow
async def test_history_says_that_the_cleanup_was_cut_off(rig, monkeypatch):
    monkeypatch.setattr(function_turn, "CANCEL_GRACE_SECONDS", 0)
    await rig.start("async def f():\n  try: await app.gate()\n  finally: await sleep(600)")
    await rig.reached(lambda: rig.app.gates[""])
    await rig.functions.cancel("f")
    assert (await rig.functions.wait("f")).reason == Killed()
    assert await rig.warnings() == ["the function was stopped, since its 0 s for cleanup were over"]


def test_waiting_for_calls_extends_the_cleanup_by_at_most_ten_minutes():
    async def deadlines():
        runner = SimpleNamespace(claimer=SimpleNamespace(is_draining=False))
        place = SimpleNamespace(queue="", key="f", sibling=str)
        journal = CallJournal(runner, place, Function(), 1, lambda _warning: asyncio.sleep(0))
        cancellation = Cancellation(journal, interrupted_seconds=0, grace_seconds=10)

        def call(seconds):
            return journal.call("key", "app", lambda: asyncio.sleep(seconds, {}), has_handles=True)

        await call(50)  # before the cancellation
        cancellation.start_cleanup()
        found = [cancellation.deadline]
        await asyncio.gather(call(20), call(30))
        await asyncio.sleep(5)
        found.append(cancellation.deadline)
        await call(10_000)
        return [round(each - found[0]) for each in (found[1], cancellation.deadline)]

    assert virtual_time.run(deadlines()) == [30, MAX_CLEANUP_WAIT_SECONDS]
