"""A cancellation reaches the functions that a durable function has started, and no others."""

import asyncio
import time
from dataclasses import replace
from types import SimpleNamespace

import pytest
from guests_fixtures import PYTHON_GUESTS
from memory_cluster import WAIT_SECONDS
from waiting import until

from wetware import Cluster, Node
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import BrokenError, LimitError
from wetware.process.reasons import Killed
from wetware.work import function_children
from wetware.work.core.functions import Function
from wetware.work.core.records import RecordKey
from wetware.work.function_children import Parent
from wetware.work.functions import Functions
from wetware.work.node import function_turn, sweeper, turn_children
from wetware.work.node.claimer import Claimer
from wetware.work.node.function_turn import FunctionTurn
from wetware.work.node.turn_children import TurnChildren

pytestmark = PYTHON_GUESTS

PROGRAM = """
async def run(code):
    import ast, inspect
    names = {"expect": expect, "continue_as_new": continue_as_new, "functions": functions}
    done = eval(compile(code, "code", "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT), names)
    if inspect.isawaitable(done):
        await done
"""
WAIT = "await expect('go')"


def starting(name, code=WAIT, options=""):
    return f"await functions.start('run', {code!r}, name={name!r}, {options})\n"


@pytest.fixture
async def functions(tmp_path):
    async with (
        asyncio.timeout(WAIT_SECONDS),
        Node(data=tmp_path / "data") as node,
        Cluster(node, ns="children", runtime=RuntimeDirectory(tmp_path / "run")),
    ):
        await node.functions.register(PROGRAM, capabilities={"functions": node.functions})
        yield node.functions


@pytest.fixture
def records(functions):
    return functions._access._work.narrowed("functions/")


async def suspended(functions, *names):
    for name in names:
        while not ((state := await functions.state(name)) and state.state == "waiting" and state.asks):
            assert state is None or state.reason is None, await functions.result(name)
            await asyncio.sleep(0.02)


async def assert_killed(functions, *names):
    for name in names:
        assert (await functions.wait(name)).reason == Killed(), name


async def assert_unaffected(functions, *names):
    await suspended(functions, *names)
    for name in names:
        await functions.answer(f"{name}/1")
        assert (await functions.wait(name)).ok, name


async def keys(records, prefix):
    return [item.key.removeprefix(prefix) async for item in records.items(prefix)]


@pytest.mark.slow
async def test_running_parent_cancels_its_descendants_but_not_detached_ones_or_those_of_its_cleanup(
    functions, records
):
    await functions.start("run", WAIT, name="shared")
    code = starting("child", f"continue_as_new({starting('grandchild') + WAIT!r})")
    code += starting("detached", options="detached=True") + starting("shared")
    code += f"try:\n await functions.wait('child')\n print('went on')\nfinally:\n {starting('undo')}"
    await functions.start("run", code, name="parent")
    await suspended(functions, "child", "grandchild", "detached")
    assert await functions.cancel("parent") == 1
    await assert_killed(functions, "parent", "child", "grandchild")
    assert (await functions.wait("parent")).stdout == ""
    await assert_unaffected(functions, "detached", "shared", "undo")
    assert await keys(records, "child/") == []


@pytest.mark.slow
async def test_starts_that_wait_for_a_slot_do_not_escape_the_cancellation(functions, monkeypatch):
    start, cancel, begun, may_end = Functions.start_registered, TurnChildren.cancel, [], asyncio.Event()

    async def start_slowly(self, *arguments, name):
        begun.append(name)
        await may_end.wait()
        return await start(self, *arguments, name=name)

    async def cancel_and_release(children):
        may_end.set()
        await cancel(children)

    monkeypatch.setattr("wetware.spawn.calls.object_server.MAX_CONCURRENT_CALLS", 2)
    monkeypatch.setattr(Functions, "start_registered", start_slowly)
    monkeypatch.setattr(TurnChildren, "cancel", cancel_and_release)
    starts = f"[functions.start('run', {WAIT!r}, name=name) for name in 'abcde']"
    code = f"import asyncio\ntry:\n await asyncio.gather(*{starts})\nfinally:\n {starting('undo')}"
    await functions.start(PROGRAM, code, name="parent", capabilities={"functions": functions})
    await until(lambda: len(begun) == 2)
    await functions.cancel("parent")
    await assert_killed(functions, "parent", *begun[:2])
    assert begun[2:] == ["undo"]
    await assert_unaffected(functions, "undo")


@pytest.mark.slow
async def test_timeout_reaches_children_from_before_a_successor_and_a_retry(functions, records):
    fails_once = "if not await functions.result('ended'): raise ValueError\n"
    code = starting("child") + starting("ended") + starting("reused")
    await functions.start("run", code + f"continue_as_new({fails_once + WAIT!r})", name="parent")
    assert "ValueError" in (await functions.wait("parent")).stderr
    await assert_unaffected(functions, "ended")
    await functions.retry("parent")
    await suspended(functions, "parent")
    assert await keys(records, "child/parent/") == ["child", "reused"]
    await functions.remove("reused")
    await functions.start("run", WAIT, name="reused")
    task = Function.read((await records.get("function/parent")).value)
    await records.put("function/parent", replace(task, expires=time.time()).content())
    assert (await functions.wait("parent")).reason.which == "execution_timeout"
    await assert_killed(functions, "child")
    await assert_unaffected(functions, "reused")


@pytest.mark.slow
async def test_children_outlive_a_parent_that_returns_or_is_removed_and_its_namesake(functions):
    await functions.start("run", starting("first"), name="parent")
    assert (await functions.wait("parent")).ok
    await functions.remove("parent")
    await functions.start("run", starting("second") + WAIT, name="parent")
    await suspended(functions, "parent")
    await functions.remove("parent")
    await functions.start("run", WAIT, name="parent")
    await functions.cancel("parent")
    await assert_killed(functions, "parent")
    await assert_unaffected(functions, "first", "second")


@pytest.mark.slow
@pytest.mark.parametrize("then", [None, "remove", pytest.param("restart", marks=pytest.mark.nightly)])
async def test_children_end_although_no_node_can_resume_their_cancelled_parent(functions, records, then):
    await functions.start("run", starting("child") + WAIT, name="parent")
    await suspended(functions, "parent")
    task = Function.read((await records.get("function/parent")).value)
    await records.put("function/parent", replace(task, where=["gpu=yes"]).content())
    if then is None:
        await functions.cancel("parent")
    else:  # as if the cancellation had not been passed on yet
        await records.put(f"cancel/parent/{task.instance_id}", b"")
        await getattr(functions, then)("parent")
    await assert_killed(functions, "child")


@pytest.mark.slow
async def test_next_attempt_cancels_the_children_that_a_lost_one_has_not_reached(
    functions, records, monkeypatch
):
    await functions.start("run", starting("a") + starting("b") + WAIT, name="parent")
    await suspended(functions, "parent")
    task = Function.read((await records.get("function/parent")).value)

    async def die(*_):
        monkeypatch.undo()
        await functions.cancel("a")
        await records.put("function/parent", replace(task, begun=1).content())  # its lease has expired
        raise asyncio.CancelledError

    monkeypatch.setattr(Claimer, "cancel_children", die)
    await records.put(f"cancel/parent/{task.instance_id}", b"")
    await assert_killed(functions, "parent", "a", "b")


@pytest.mark.slow
async def test_no_attempt_can_find_the_end_of_a_child_in_the_journal_before_its_cancellation(
    functions, monkeypatch
):
    cancel_children, completed = Claimer.cancel_children, []

    async def cancel_slowly(claimer, place):
        await cancel_children(claimer, place)
        if place.key == "parent":
            await functions.wait("child")
            await asyncio.sleep(0.3)
            completed.extend(each.call for each in (await functions.details("parent")).calls)

    monkeypatch.setattr(Claimer, "cancel_children", cancel_slowly)
    code = "try:\n await functions.wait('child')\nfinally:\n print((await functions.wait('child'))['ok'])"
    await functions.start("run", starting("child") + code, name="parent")
    await suspended(functions, "child")
    await until(lambda: functions.state("parent"), lambda state: state.lines)
    await functions.cancel("parent")
    assert (await functions.wait("parent")).stdout == "False\n"
    assert completed == ["functions.start"]


@pytest.mark.slow
async def test_cleanup_that_starts_at_a_blocking_request_keeps_the_functions_that_it_starts(
    functions, records, monkeypatch
):
    async def catch_up(turn, _python, *, has_run):
        if turn._place.key == "parent" and turn._must_end() and not turn.journal.is_cleanup:
            turn._cancellation.start_catching_up()
            assert turn._cancellation.on_blocking_request()

    await functions.start("run", f"{starting('child')}{WAIT}\n{starting('undo')}", name="parent")
    await suspended(functions, "parent")
    monkeypatch.setattr(FunctionTurn, "_cancels_by_tape", False)
    monkeypatch.setattr(FunctionTurn, "_catch_up_if_cancelled", catch_up)
    task = Function.read((await records.get("function/parent")).value)
    await records.commit(put={f"cancel/parent/{task.instance_id}": b"", "answer/parent/1": b"null"})
    await assert_killed(functions, "child")
    await functions.wait("parent")
    await assert_unaffected(functions, "undo")


@pytest.mark.slow
async def test_links_count_only_for_the_function_that_made_them_and_are_swept(
    functions, records, monkeypatch
):
    await functions.start("run", starting("child") + WAIT, name="parent")
    await suspended(functions, "parent", "child")
    # A client of 0.5.0 removes the parent, and starts a namesake.
    await records.put("digest/parent", (await records.get("digest/parent")).value)
    await functions.cancel("parent")
    await assert_killed(functions, "parent")
    await records.put("child/removed/child", b"")
    monkeypatch.setattr(sweeper, "LEFTOVER_DELAY_SECONDS", 0)
    await assert_unaffected(functions, "child")
    await until(lambda: keys(records, "child/"), [].__eq__)


@pytest.mark.slow
async def test_links_to_finished_children_are_deleted_within_a_turn(functions, records, monkeypatch):
    monkeypatch.setattr(turn_children, "STARTS_PER_SWEEP", 1)
    code = starting("first", "") + "await functions.wait('first')\n" + starting("second")
    await functions.start("run", code + "await functions.wait('second')", name="parent")
    await suspended(functions, "second")
    assert await keys(records, "child/parent/") == ["second"]


@pytest.mark.slow
async def test_function_whose_last_wait_is_unknown_fails_instead_of_moving_answers(functions, monkeypatch):
    monkeypatch.setattr(function_turn, "LAST_WAIT_SNIPPET", "1 / 0")
    await functions.start("run", "expect(); continue_as_new('')", name="f")
    result = await functions.wait("f")
    assert not result.ok
    assert "ZeroDivisionError" in result.stderr


@pytest.fixture
async def cancelled_parent(functions, records):
    """Provide the attempt of a parent whose node has not noticed its cancellation."""
    task = Function(started=1.0, unique=True, begun=1, where=["gpu=yes"])
    await records.commit(put={"function/parent": task.content(), f"cancel/parent/{task.instance_id}": b""})
    return Functions(functions._access, parent=Parent("parent", await records.put("attempts/parent", b"")))


async def test_cancelled_parent_starts_no_child_while_it_is_removed(functions, cancelled_parent, monkeypatch):
    async def start_late(*_):
        monkeypatch.undo()
        with pytest.raises(BrokenError, match="has ended"):
            await cancelled_parent.start("run", WAIT, name="child")

    monkeypatch.setattr("wetware.work.functions.delete_messages", start_late)
    await functions.remove("parent")


async def test_cancelled_parent_is_not_removed_if_its_children_cannot_be_cancelled(
    functions, cancelled_parent, monkeypatch
):
    async def refuse(*_):
        raise LimitError("the quota is full")

    await cancelled_parent.start("run", WAIT, name="child")
    monkeypatch.setattr(function_children, "cancel_children", refuse)
    with pytest.raises(LimitError):
        await functions.remove("parent")
    assert await functions.cancel("parent") == 1


async def test_attempt_that_has_lost_its_claim_starts_no_child(functions, records):
    fence = await records.put("attempts/parent", b"")
    await records.put("attempts/parent", b"")
    stale = Functions(functions._access, parent=Parent("parent", fence))
    with pytest.raises(BrokenError, match="has ended"):
        await stale.start("run", WAIT, name="child")
    assert await functions.state("child") is None


async def test_cancellation_waits_for_a_start_in_progress_and_refuses_later_ones():
    events, may_end = [], asyncio.Event()

    class FakeClaimer:
        async def cancel_children(self, _):
            events.append("cancelled")

    async def send():
        await may_end.wait()
        events.append("started")

    children = TurnChildren(SimpleNamespace(claimer=FakeClaimer()), RecordKey("", "", "parent"), 1)
    tasks = [asyncio.create_task(children.start(send)), asyncio.create_task(children.cancel())]
    await asyncio.sleep(0)
    late = asyncio.create_task(children.start(send))
    may_end.set()
    await asyncio.gather(*tasks)
    assert not late.done()  # or a replay could get its error before the cancellation
    children.may_show_ends.set()
    with pytest.raises(ValueError, match="was cancelled"):
        await late
    await children.cancel()
    assert events == ["started", "cancelled"]
