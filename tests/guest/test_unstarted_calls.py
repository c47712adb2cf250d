"""A snippet, a program or durable work fails if code that it called never ran."""

import textwrap

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import Node
from wetware.base.guest_protocol.job_protocol import FAIL_EXIT_CODE, JOB_INFO_VARIABLE
from wetware.base.guest_protocol.snippet_request import JOB_VARIABLE
from wetware.process.reasons import Exited

pytestmark = PYTHON_GUESTS


@pytest.fixture
async def node(shared_node):
    async with shared_node(Node) as running:
        yield running


async def run_function(node, body, answers=None):
    """Run a durable function whose body starts in line 3."""
    source = "import asyncio; from wetware.guest.functions import *\nasync def work():\n"
    async with node.interpreter(capabilities={"pay": lambda: None}) as python:
        begun = await python.run(
            f"{source}{textwrap.indent(body, ' ')}\nawait begin('w', work, [], {{}}, 60)"
        )
        if answers:
            await python.run(f"await go_on({answers}, 60)")
        return begun.stdout, await python.run("result()")


@pytest.mark.guarantee("approvals")
@pytest.mark.slow
async def test_pending_approval_raises_when_it_is_tested_for_truth(node):
    for test in ("approve('ada', '?')", "not approve('ada', '?')", "all([approve('ada', '?')])"):
        printed, result = await run_function(node, f"print('yes' if {test} else 'no')")
        assert (printed, result.ok) == ("", False)
        assert "not awaited: add `await` in line 3 of work" in result.stderr.splitlines()[-1]


async def test_pending_approval_works_wherever_a_coroutine_does(node):
    body = """
approve('ada', 'closed').close()
asyncio.create_task(approve('ada', 'cancelled')).cancel()
first = asyncio.create_task(approve('ada', '1'))
calls = first, approve('ada', '2'), asyncio.wait_for(approve('ada', '3'), 99)
return [bool(each) for each in await asyncio.gather(*calls)]"""
    _, result = await run_function(node, body, {"1": True, "2": False, "3": True})
    assert result.value == [True, False, True], result


@pytest.mark.slow
async def test_function_fails_with_the_line_that_never_ran(node):
    for body in ("pay()", "approve('ada', '?')", "global kept; kept = sleep(1)", "return pay()"):
        _, result = await run_function(node, body)
        assert not result.ok
        assert f"add `await` in line 3 of work: {body}" in result.stderr.splitlines()[-1]
        assert "`close()`" in result.stderr
        assert "Traceback" not in result.stderr
    _, result = await run_function(node, "yield 1")
    assert "generator, which nothing runs: return a list instead; see line 2 of work" in result.stderr


@pytest.mark.slow
async def test_job_fails_with_the_line_that_never_ran(node):
    given = {"capabilities": {"pay": lambda: None}}
    for source in (
        "\npay()",
        "\nkept = pay()\n1",
        "import sys\nif pay(): sys.exit(0)",
        "import warnings; warnings.simplefilter('ignore')\npay()\n1",
        "\ndef rows(): yield 1\nrows()",
    ):
        result = await node.run(source, env={JOB_VARIABLE: "1"}, **given)
        assert not result.ok, source
        assert " line 2 of " in result.stderr.splitlines()[-1]


class Door:
    def allows(self, user):
        return False


GUARDS = {"allowed": lambda user: False, "door": Door()}


@pytest.mark.slow
async def test_host_call_as_a_condition_raises_in_runs_and_sessions(node):
    async with node.interpreter(capabilities=GUARDS) as python:
        for line in (
            "if allowed('ada'): print('in')",
            "print(not door.allows('ada'))",
            "print([user for user in 'ab' if allowed(user)])",
            "assert door.allows('ada')",
            "kept = allowed('ada'); print(1 if kept else 0)",
            "print(list(filter(door.allows, 'ab')))",
            "warnings.simplefilter('ignore'); print(1 if allowed('ada') else 0)",
        ):
            source = f"import warnings\n{line}"
            for result in (await node.run(source, capabilities=GUARDS), await python.run(source)):
                assert (result.ok, result.stdout) == (False, ""), line
                assert "not awaited: add `await` in line 2" in result.stderr
        assert (await python.run("await allowed('ada')")).value is False


@pytest.mark.slow
async def test_host_call_as_a_condition_raises_in_a_python_guest(node, tmp_path):
    (program := tmp_path / "guest.py").write_text("""
import asyncio
from wetware.guest import connect
async def main():
    async with connect() as host:
        if host.capability("allowed")("ada"): print("in")
asyncio.run(main())
""")
    result = await node.run(program, capabilities=GUARDS)
    assert (result.ok, result.stdout) == (False, "")
    assert "not awaited: add `await` in line 6" in result.stderr


PRELUDE = "import asyncio, inspect, sys, threading, types\nasync def own(): pass\n"
FORGOTTEN = (
    "for user in 'ab': allowed(user)",
    "kept = door.allows('ada')",
    "allowed('ada')",
    "allowed('ada') == True",
    "kept = types.SimpleNamespace(call=allowed('ada'), last=1)",
    "kept = [own() for _ in 'ab']",
    "own()",
    "kept = {'call': own(), 'last': 1}",
    "asyncio.sleep(1); 1",
    "allowed('ada'); sys.exit()",
)
STARTED = (
    "allowed('ada').close()",
    "call = allowed('ada'); assert inspect.iscoroutine(call); await call",
    "assert inspect.iscoroutinefunction(door.allows)",
    "await asyncio.wait_for(asyncio.gather(allowed('a'), door.allows('b'), own()), 99)",
    "await own(); task = asyncio.create_task(asyncio.wait_for(allowed('ada'), 99))",
    "await own(); loop = asyncio.get_running_loop(); loop.call_later(99, loop.create_task, allowed('a')); 1",
    "from unittest.mock import AsyncMock; AsyncMock()(1); 1",
    "await own()\ntry: asyncio.run(own())\nexcept RuntimeError: await own()",
    "threading.Thread(target=asyncio.run, args=[own()]).start()",
    "try: await asyncio.wait_for(asyncio.sleep(99, own()), 0.001)\nexcept TimeoutError: pass",
)


@pytest.mark.slow
async def test_snippet_and_single_run_fail_with_the_line_of_a_call_that_never_started(node):
    async with node.interpreter(capabilities=GUARDS) as python:
        for line in (*FORGOTTEN, *STARTED):
            source = PRELUDE + line
            for result in (await node.run(source, capabilities=GUARDS), await python.run(source)):
                assert result.ok == (line in STARTED), (line, result.stderr)
                if not result.ok:
                    assert "a call never started" in result.error.message
                    assert result.error.message.endswith(f">: {line}")
                    assert "unstarted.py" not in result.stderr
            assert (await python.run("kept = _ = None")).ok, line


@pytest.mark.slow
async def test_snippet_is_blamed_only_for_its_own_calls(node):
    calls = []
    queued = """
queue = asyncio.Queue()
async def work():
    while True: await (await queue.get())
worker = asyncio.create_task(work())
queue.put_nowait(note(1))"""
    async with node.interpreter(capabilities={"note": calls.append}) as python:
        failed = await python.run(PRELUDE + "def fail():\n call = own()\n 1 / 0\nkept = note(0); fail()")
        assert failed.error.name == "ZeroDivisionError"
        assert "never started" in (await python.run("asyncio.gather(note(0)); 1")).error.message
        for source in "del kept; import gc; gc.collect()", queued, "await asyncio.sleep(0); await note(2)":
            result = await python.run(source)
            assert (result.ok, result.stderr) == (True, ""), source
        handled = "await own(); sent = [note(0)]\ntry: int('x')\nexcept ValueError: pass"
        for source in "queue.put_nowait(note(3)); kept = note(0)", handled:
            assert "never started" in (await python.run(source)).error.message, source
        await python.run("await queue.put(note(4))\nwhile not queue.empty(): await note(5)\nawait note(5)")
    assert {*calls} == {1, 2, 3, 4, 5}


@pytest.mark.slow
async def test_check_holds_after_a_failed_await_and_through_threads(node):
    async with node.interpreter(capabilities=GUARDS) as python:
        await python.run(
            PRELUDE + "import gc; gc.disable(); from concurrent.futures import ThreadPoolExecutor"
        )
        assert not (await python.run("await allowed()")).ok
        for source in "allowed('ada')", "kept = [allowed(user) for user in 'ab']":
            assert "never started" in (await python.run(source)).error.message
        for source in (
            "kept = await asyncio.to_thread(allowed, 'ada')",
            "[*ThreadPoolExecutor().map(allowed, 'ab')]",
        ):
            message = (await python.run(source)).error.message
            assert "given to a thread or an executor" in message
            assert "`asyncio.run(f(x))` in the thread" in message
        assert "never started" in (await python.run("kept = await asyncio.to_thread(own)")).error.message


@pytest.mark.slow
async def test_program_fails_at_its_end_but_a_subprocess_only_warns(node, tmp_path):
    (program := tmp_path / "guest.py").write_text(PRELUDE + "own()")
    result = await node.run(program)
    assert (result.ok, "add `await` in line 3 of " in result.stderr) == (False, True)
    source = f"import subprocess\nsubprocess.run(['python', '-c', {PRELUDE + 'own()'!r}]).returncode"
    result = await node.run(source)
    assert (result.value, "never awaited" in result.stderr) == (0, True)


async def test_job_may_close_or_cancel_a_call(node):
    source = (
        "import asyncio, os\npay().close()\nasyncio.create_task(pay()).cancel()\nawait pay()\n[*os.environ]"
    )
    result = await node.run(source, env={JOB_VARIABLE: "1"}, capabilities={"pay": lambda: None})
    assert (result.ok, result.value, result.stderr) == (True, ["HOME"], "")


HELPERS = """
async def later(call): await asyncio.sleep(99); await call
async def fail(*calls): raise ValueError
async def give_up(call):
    try: await fail()
    except ValueError: return
async def start(): asyncio.gather(asyncio.sleep(99))
"""


async def run_as_function_and_job(node, body):
    source = f"import asyncio\nasync def work():{textwrap.indent(HELPERS + body, ' ')}\nasyncio.run(work())"
    job = await node.run(source, env={JOB_VARIABLE: "1"}, capabilities={"pay": lambda: None})
    return (await run_function(node, HELPERS + body))[1], job


@pytest.mark.slow
async def test_interrupted_and_background_coroutines_need_not_start_their_calls(node):
    body = """
asyncio.create_task(asyncio.wait_for(later(pay()), 99)).cancel()
try: await asyncio.wait_for(asyncio.gather(later(pay()), later(pay())), 0.001)
except TimeoutError: pass
try: await fail(pay(), pay())
except ValueError: pass
await give_up(pay())
background = asyncio.create_task(later(pay()))
asyncio.gather(later(pay()))
await asyncio.create_task(start())
asyncio.gather(background)
asyncio.gather(pay()).cancel()"""
    for result in await run_as_function_and_job(node, body):
        assert result.ok, result.stderr


@pytest.mark.slow
@pytest.mark.parametrize(
    "body",
    [
        "asyncio.gather(later(pay()))",
        "later(pay())",
        "paid = pay()\ntry: await fail()\nexcept ValueError: pass",
    ],
)
async def test_missing_await_fails_around_other_calls_and_before_a_handled_error(node, body):
    for result in await run_as_function_and_job(node, body):
        assert not result.ok
        assert f"of work: {body.splitlines()[0]}" in result.stderr


@pytest.mark.slow
async def test_work_stops_before_it_acts_on_the_truth_of_a_call(node):
    for test in (
        "if asyncio.wait_for(approve('ada', '?'), 9)",
        "if asyncio.gather(approve('ada', '?'), approve('bob', '?'))",
        "if expect()",
        "if asyncio.shield(approve('ada', '?'))",
        "from asyncio import create_task\nif create_task(approve('ada', '?'))",
        "if not not asyncio.ensure_future(expect())",
        "task = asyncio.create_task(approve('ada', '?'))\nif asyncio.gather(task)",
        "async def decide(): return await approve('ada', '?')\nif decide()",
    ):
        printed, result = await run_function(node, f"{test}: print('paid')")
        assert (printed, result.ok) == ("", False), test
        assert f"of work: {test.splitlines()[-1]}" in result.stderr.splitlines()[-1]
    job = await node.run("if pay(): print('paid')", env={JOB_VARIABLE: "1"}, capabilities={"pay": lambda: 0})
    assert (job.stdout, job.ok) == ("", False)


TASK_TESTS = """
done, loop, queue = [], asyncio.get_running_loop(), asyncio.Queue()
async def note(): await pay(); await asyncio.sleep(0); print(end=''); done.append(1); queue.put_nowait(1)
assert asyncio.create_task(note())
assert loop.create_task(note()) and asyncio.ensure_future(note())
if not asyncio.shield(note()) or not asyncio.gather(note(), note()): raise ValueError
assert asyncio.run_coroutine_threadsafe(note(), loop)
async with asyncio.TaskGroup() as group: assert group.create_task(note())
for _ in range(8): await queue.get()
if not done: await approve('ada', 'not in those tasks')
return len(done)"""


@pytest.mark.slow
async def test_new_task_that_asks_nobody_is_true_and_runs(node):
    for result in await run_as_function_and_job(node, TASK_TESTS):
        assert (result.ok, result.value, result.stderr) == (True, 8, "")


async def test_tested_task_that_returns_false_causes_a_warning(node):
    source = "import asyncio\nif asyncio.create_task(asyncio.sleep(0, False)):\n"
    result = await node.run(f"{source} for _ in range(5): await asyncio.sleep(0)", env={JOB_VARIABLE: "1"})
    assert result.ok
    assert "returned False: add `await` in line 2 " in result.stderr


async def test_new_task_that_can_ask_is_never_true(node):
    body = """
import functools
global decide
async def decide(): return await approve('ada', '?')
async def outer(): return await decide()
async def call(function): return await function()
async def imports(): from wetware.guest.functions import ask as other; return await other('ada', '?')
class Order:
    async def check(self): return await self.confirm()
    async def confirm(self): return await outer()
loop, refused = asyncio.get_running_loop(), []
async with asyncio.TaskGroup() as group:
    for wrap in (asyncio.create_task, loop.create_task, group.create_task, asyncio.ensure_future,
            asyncio.shield, asyncio.gather, functools.partial(asyncio.run_coroutine_threadsafe, loop=loop)):
        for make in (outer, imports, Order().check, lambda: call(functools.partial(approve, 'ada', '?')),
                lambda: asyncio.wait_for(asyncio.shield(decide()), 9)):
            try: assert wrap(make())
            except Exception as error: refused.append('not awaited' in str(error))
    print(sum(refused))"""
    printed, _ = await run_function(node, body)
    assert printed == "35\n"


async def test_function_fails_if_a_tested_task_turns_out_to_be_an_approval(node):
    body = """
async def hidden(): return await globals()['approve']('ada', '?')
if asyncio.create_task(hidden()): await expect()
for _ in range(9): await asyncio.sleep(0)"""
    _, result = await run_function(node, body, {"1": False, "2": False})
    assert not result.ok
    assert "instead of its answer: add `await` in line 5 of work" in result.stderr


async def test_job_fails_if_a_thread_says_so(node):
    source = "from wetware.guest import job\nimport threading\nthreading.Thread(target=job.fail).start()"
    info = '{"queue": "q", "key": "k", "attempt": 1, "max_attempts": 2}'
    result = await node.run(source, env={JOB_VARIABLE: "1", JOB_INFO_VARIABLE: info})
    assert result.reason == Exited(FAIL_EXIT_CODE)


async def test_approval_with_a_timeout_can_be_tested_before_it_is_awaited(node):
    body = """
import types
settings, reply = types.SimpleNamespace(timeout=0.01), expect()
calls = [asyncio.wait_for(approve('ada', '1'), 0)]
for each in calls: assert each
if any(calls):
    calls.append(asyncio.wait_for(reply, settings.timeout))
return [type(each).__name__ for each in await asyncio.gather(*calls, return_exceptions=True)]"""
    _, result = await run_function(node, body)
    assert (result.ok, result.value) == (True, ["TimeoutError"] * 2), result.stderr
    assert not result.stderr


async def test_stored_task_is_true_and_its_open_approval_is_reported_at_the_end(node):
    body = """
tasks = {each: asyncio.shield(approve('ada', each)) for each in ('forgotten', 'awaited')}
withdrawn = asyncio.create_task(approve('ada', 'withdrawn'))
if tasks.get('awaited'): await tasks['awaited']
if withdrawn: withdrawn.cancel()"""
    _, result = await run_function(node, body, {"2": True})
    assert result.ok, result.stderr
    (warning,) = result.stderr.splitlines()
    assert "ended before ada answered 'forgotten'" in warning


async def test_stored_call_that_is_only_tested_is_reported_at_the_end(node):
    _, result = await run_function(
        node, "decision = asyncio.wait_for(approve('ada', '?'), 9)\nif decision: pass"
    )
    assert not result.ok
    assert "add `await` in line 3 of work" in result.stderr
    _, result = await run_function(node, "reply = expect()\nreturn reply.address if reply else None")
    assert "not awaited: add `await` in line 4 of work" in result.stderr.splitlines()[-1]
