"""The timers of a durable function whose turn runs late, or is repeated."""

import contextlib
import time
from types import SimpleNamespace

import pytest
from guests_fixtures import PYTHON_GUESTS
from interrupted_functions import function_node, without_tape
from memory_cluster import WAIT_SECONDS
from waiting import until

import wetware
from wetware.base.guest_protocol.function_protocol import (
    ANSWER_TIMES,
    NEXT_REPLY_TIME,
    POLL_TIME,
    WAIT_DEADLINES,
)
from wetware.errors import LocalError
from wetware.work import answers as stored_answers
from wetware.work import function_questions
from wetware.work.core.functions import EARLY_ANSWER_PREFIX, WaitDeadlines
from wetware.work.function_questions import FunctionQuestions
from wetware.work.node import function_turn

pytestmark = PYTHON_GUESTS

TWO_ANSWERS = """
from wetware.guest.functions import begin, expect, go_on, result, set_clock_ahead
import asyncio
set_clock_ahead(0)

async def f():
    seen = []
    try:
        async with asyncio.timeout(3600):
            seen.append(await asyncio.wait_for(expect(), 3600))
            seen.append(await expect())
    except TimeoutError:
        seen.append("timed out")
    await asyncio.wait_for(asyncio.sleep(0.01), 600)  # a new timer gets its full time
    return seen

await begin("f", f, [], {}, 60)
"""


@pytest.fixture
async def rig(tmp_path):
    async with function_node(tmp_path) as rig:
        yield rig


@pytest.mark.slow
async def test_answer_wins_only_if_it_was_accepted_before_the_deadline(tmp_path):
    async with wetware.Node(blob_dir=tmp_path / "blobs") as node:
        async with node.interpreter() as python:
            deadline = (await python.run(TWO_ANSWERS)).value["until"]
            saved = await python.save()
        for offsets, expected in [
            ([-600, -300], ["1", "2"]),
            ([-600, 600], ["1", "timed out"]),
            ([600], ["timed out"]),
        ]:
            async with node.interpreter(start=saved) as python:
                await python.run("set_clock_ahead(7200)")
                for number, offset in zip("12", offsets, strict=False):
                    answers = {number: number, ANSWER_TIMES: {number: deadline + offset}}
                    report = (await python.run(f"await go_on({answers}, 60)")).value
                while not report.get("done"):
                    report = (await python.run("await go_on({}, 60)")).value
                assert (await python.run("result()")).value == expected


OLDER_REPLY = """
from wetware.guest.functions import begin, expect, go_on, result, set_clock_ahead
import asyncio, threading
set_clock_ahead(0)

async def f():
    start, cancel = asyncio.ensure_future(expect()), asyncio.ensure_future(expect())
    try:
        async with asyncio.timeout(3600):
            await start
            threading.Thread(target=(finish := threading.Event()).wait).start()
            await asyncio.sleep(1.2)  # long, but the thread prevents a suspension
            finish.set()
    except TimeoutError:
        return "timed out"
    return "cancelled" if cancel.done() else "shipped"

await begin("f", f, [], {}, 60)
"""


@pytest.mark.slow
async def test_timer_and_answer_wait_for_an_older_reply_while_the_function_cannot_be_suspended(tmp_path):
    async with wetware.Node(blob_dir=tmp_path / "blobs") as node, node.interpreter() as python:
        report = (await python.run(OLDER_REPLY)).value
        deadline = report["until"]
        await python.run("set_clock_ahead(7200)")
        times = {"1": deadline - 900, "2": deadline - 100}
        answers = {"1": "go", "2": "cancel", ANSWER_TIMES: times, NEXT_REPLY_TIME: deadline - 500}
        while not report.get("done"):
            report = (await python.run(f"await go_on({answers}, 60)")).value
        assert (await python.run("result()")).value == "shipped"


SPAN = """
import asyncio

async def f():
    try:
        async with asyncio.timeout(3600):
            await checkpoint()
            await app.do("reserve")
            await app.do("ship")
            {last}
    except TimeoutError:
        return "timed out"
    await app.gate()
    return "shipped"
"""


@pytest.mark.parametrize(
    ("last", "expected"), [("pass", "shipped"), ("await app.gate(); await app.slow('never')", "timed out")]
)
@pytest.mark.slow
async def test_deadline_that_passes_during_an_outage_waits_for_the_stored_replies(
    rig, monkeypatch, last, expected
):
    await rig.start(SPAN.format(last=last))
    await rig.reached(lambda: rig.app.gates[""])
    later = "__import__('wetware.guest.functions').guest.functions.set_clock_ahead(7200)\n"
    monkeypatch.setattr(function_turn, "RESUME_SNIPPET", later + function_turn.RESUME_SNIPPET)
    await rig.interrupt()
    assert await rig.value() == expected
    assert (rig.app.calls[:2], rig.app.calls.count("ship"), await rig.warnings()) == (
        ["reserve", "ship"],
        1,
        [],
    )


@pytest.mark.parametrize("ending", ["pass", "await expect()"])
@pytest.mark.slow
async def test_other_calls_of_a_repeated_turn_are_reported_in_stderr(rig, ending, monkeypatch):
    without_tape(monkeypatch)
    await rig.start(f"async def f(): import uuid; await app.do(uuid.uuid4().hex); await app.gate(); {ending}")
    await rig.interrupt_at_gate()
    if ending != "pass":
        await until(lambda: rig.functions.state("f"), lambda state: state.asks and state.state == "waiting")
        await rig.functions.answer("f/1")
    stderr = (await rig.functions.wait("f")).stderr
    [warning] = await rig.warnings()
    assert stderr == f"warning: {warning}\n"
    assert "before acting on an input that is not recorded" in warning


@pytest.mark.slow
async def test_stored_reply_that_loses_to_a_timeout_counts_as_skipped(rig, monkeypatch):
    without_tape(monkeypatch)
    monkeypatch.setattr("wetware.work.node.reply_order.ORDER_TIMEOUT_SECONDS", WAIT_SECONDS)
    await rig.node.cap_store.set("cluster/is_repeated", lambda _random: bool(rig.app.gates[""]))
    source = """
async def f():
    import asyncio, uuid
    seconds = 0.3 if await is_repeated(uuid.uuid4().hex) else None
    try:
        await asyncio.wait_for(app.do("pay"), seconds)
    except TimeoutError:
        return
    await app.gate()
"""
    await rig.start(source, capabilities={"is_repeated": "cluster/is_repeated"})
    await rig.interrupt_at_gate()
    assert "skipped 2 completed" in (await rig.functions.wait("f")).stderr


@pytest.mark.slow
async def test_delays_of_retrying_do_not_use_up_the_time_for_cleanup(rig, monkeypatch):
    deadlines = []
    cancellation = function_turn.Cancellation
    deadline = cancellation.deadline.fget
    monkeypatch.setattr(
        cancellation, "deadline", property(lambda self: deadlines.append(deadline(self)) or deadlines[-1])
    )
    await rig.start(
        "async def f():\n  try: await app.gate()\n  finally: await retrying(app, backoff='5m').fail('undo')"
    )
    await rig.reached(lambda: rig.app.gates[""])
    await rig.functions.cancel("f")
    await rig.reached(lambda: rig.app.calls)
    # The deadline keeps moving, although no call is in progress.
    await rig.reached(lambda: len({each for each in deadlines if each < float("inf")}) > 6)


WAITS = """
import asyncio, threading

async def in_group():
    async with asyncio.timeout(3600), asyncio.TaskGroup() as group:
        group.create_task(ask("ada", "why?"))

async def remind():
    reply = asyncio.ensure_future(expect())
    await asyncio.wait([reply], timeout=3600)
    return await reply

async def shielded():
    reply = expect()
    try:
        await asyncio.wait_for(asyncio.shield(reply), 3600)
    except TimeoutError:
        return await reply

async def f():
    {first}
    try:
        return await {wait}
    except TimeoutError:
        return "timed out"
"""
STAY = "threading.Thread(target=threading.Event().wait, daemon=True).start()"


BLOCKED = """
from wetware.guest.functions import begin, expect, go_on, result, set_clock_ahead
import asyncio, time
set_clock_ahead(0)
blocks = asyncio.Event()

async def block():
    await blocks.wait()
    set_clock_ahead(7200)  # as if this task had computed for that long

async def f():
    task = asyncio.create_task(block())
    try:
        return await asyncio.wait_for(expect(), 3600)
    except TimeoutError:
        return "timed out"
"""


@pytest.mark.parametrize("is_reported", [True, False])
@pytest.mark.parametrize(("offset", "expected"), [(-600, "yes"), (600, "timed out"), (None, "timed out")])
@pytest.mark.slow
async def test_timeout_does_not_overtake_an_answer_while_another_task_blocks(
    tmp_path, is_reported, offset, expected
):
    async with wetware.Node(blob_dir=tmp_path / "blobs") as node, node.interpreter() as python:
        await python.run(BLOCKED)
        if is_reported:
            await python.run("await begin('f', f, [], {}, 60)")
        resume = "go_on({}, 60)" if is_reported else "begin('f', f, [], {}, 60)"
        report = (await python.run(f"blocks.set() or await {resume}")).value
        assert (list(report["asks"]), report["rests"]) == (["1"], False)
        deadline = report[WAIT_DEADLINES]["1"]
        answers = {} if offset is None else {"1": "yes", ANSWER_TIMES: {"1": deadline + offset}}
        assert (await python.run(f"await go_on({answers}, 60)\nresult()")).value == expected


@pytest.mark.slow
async def test_resumed_function_polls_again_if_its_answers_are_older_than_its_timeout(tmp_path):
    async with wetware.Node(blob_dir=tmp_path / "blobs") as node, node.interpreter() as python:
        deadline = (await python.run(f"{BLOCKED}\nawait begin('f', f, [], {{}}, 60)")).value["until"]
        await python.run(f"set_clock_ahead(7200)\nawait go_on({ {POLL_TIME: deadline - 900} }, 60)")
        answers = {"1": "yes", ANSWER_TIMES: {"1": deadline - 600}}
        assert (await python.run(f"await go_on({answers}, 60)\nresult()")).value == "yes"


async def answer_after(seconds, rig, monkeypatch):
    """Answer the function's first wait as if that much time had passed without a turn."""
    await until(lambda: rig.functions.state("f"), lambda state: state.asks)
    later = SimpleNamespace(
        time=lambda: time.time() + seconds, time_ns=lambda: time.time_ns() + int(seconds * 1e9)
    )
    monkeypatch.setattr(stored_answers, "time", later)
    ahead = f"__import__('wetware.guest.functions').guest.functions.set_clock_ahead({seconds})\n"
    monkeypatch.setattr(function_turn, "RESUME_SNIPPET", ahead + function_turn.RESUME_SNIPPET)
    questions = FunctionQuestions(lambda: rig.records)
    if listed := await questions.list():
        return await questions.answer(listed[0].id, True)
    with contextlib.suppress(LocalError):
        await rig.functions.answer("f/1", True)
        return True
    return False


@pytest.mark.parametrize(
    ("first", "wait"),
    [
        ("pass", "approve('ada', 'pay?', timeout='1h')"),
        ("pass", "asyncio.wait_for(approve('ada', 'pay?', timeout='3h'), 3600)"),
        ("pass", "asyncio.wait_for(expect(), 3600)"),
        ("pass", "asyncio.wait_for(asyncio.gather(expect(), expect()), 3600)"),
        ("pass", "in_group()"),
        (STAY, "asyncio.wait_for(expect(), 3600)"),
    ],
)
@pytest.mark.slow
async def test_answer_after_the_timeout_is_refused_although_no_turn_has_run(rig, monkeypatch, first, wait):
    await rig.start(WAITS.format(first=first, wait=wait))
    assert not await answer_after(7200, rig, monkeypatch)
    assert not await rig.stored("answer/")


@pytest.mark.slow
async def test_question_is_listed_only_until_its_timeout(rig, monkeypatch):
    await rig.start(WAITS.format(first="pass", wait="approve('ada', 'pay?', timeout='1h')"))
    questions = FunctionQuestions(lambda: rig.records)
    await until(questions.list)
    monkeypatch.setattr(function_questions, "time", SimpleNamespace(time=lambda: time.time() + 7200))
    assert await questions.list() == []


@pytest.mark.slow
async def test_listing_reads_no_deadlines_while_nobody_is_asked(rig, monkeypatch):
    await rig.start(WAITS.format(first="pass", wait="asyncio.wait_for(expect(), 3600)"))
    await until(lambda: rig.functions.state("f"), lambda state: state.asks)
    monkeypatch.delattr(function_questions, "read_all_deadlines")
    assert await FunctionQuestions(lambda: rig.records).list() == []


@pytest.mark.slow
async def test_listing_decodes_only_the_deadlines_of_functions_that_ask(rig, monkeypatch):
    await rig.start(WAITS.format(first="pass", wait="approve('ada', 'pay?', timeout='1h')"))
    questions = FunctionQuestions(lambda: rig.records)
    await until(questions.list)
    [own] = await rig.stored(EARLY_ANSWER_PREFIX)
    await rig.records.put(own.key.replace("/f/", "/nobody/"), b"forged")
    decoded = []
    monkeypatch.setattr(WaitDeadlines, "read", lambda content: decoded.append(content) or WaitDeadlines())
    assert len(await questions.list()) == 1
    assert set(decoded) == {own.value}


@pytest.mark.slow
async def test_answer_after_the_execution_timeout_is_refused(rig, monkeypatch):
    await rig.start(WAITS.format(first="pass", wait="expect()"), execution_timeout=3600)
    assert not await answer_after(7200, rig, monkeypatch)


@pytest.mark.parametrize(
    ("seconds", "wait"),
    [(1800, "asyncio.wait_for(expect(), 3600)"), (7200, "remind()"), (7200, "shielded()")],
)
@pytest.mark.slow
async def test_answer_is_used_if_no_timeout_has_ended_its_wait(rig, monkeypatch, seconds, wait):
    await rig.start(WAITS.format(first="pass", wait=wait))
    assert await answer_after(seconds, rig, monkeypatch)
    assert await rig.value() is True


@pytest.mark.slow
async def test_answer_that_the_function_has_given_up_in_another_way_is_reported(rig, monkeypatch):
    await rig.start("""
async def f():
    import asyncio
    reply = asyncio.ensure_future(expect())
    await asyncio.wait([reply], timeout=3600)
    reply.cancel()
    await asyncio.sleep(0.01)
""")
    assert await answer_after(7200, rig, monkeypatch)
    assert "the accepted answer #1 was not used" in (await rig.functions.wait("f")).stderr


@pytest.mark.slow
async def test_answer_is_refused_for_a_wait_that_timed_out_before_any_report(rig):
    await rig.start("""
async def f():
    import asyncio, contextlib
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(0):
            await expect()
    await sleep("1h")
""")
    await until(lambda: rig.stored("state/f"))
    with pytest.raises(LocalError, match="has stopped waiting"):
        await rig.functions.answer("f/1")
    await rig.functions.answer("f/2")  # an early answer
