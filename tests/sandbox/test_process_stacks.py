"""`Process.stack`, and the backtrace of a process that is ended at a limit on time."""

import asyncio
import contextlib

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from tenant_cluster import SLEEPER, TENANT, tenant_cluster
from waiting import until

from wetware import LocalError, RemoteError, WetwareError, leash
from wetware.host.process import Process
from wetware.process.call_stacks import MAX_CALL_STACKS, MAX_DEPTH
from wetware.process.reasons import Limit
from wetware.process.stimuli import Kill
from wetware.schema.process_capnp import Process as ProcessClient
from wetware.wasm.isolation.guest import IsolatedGuest

pytestmark = NEEDS_PYTHON_GUESTS

SLOW = pytest.mark.slow
EVERY_MODE = pytest.mark.parametrize(
    "mode", ["shared", pytest.param("process", marks=SLOW), pytest.param("account", marks=SLOW)]
)
BOTH_MODES = pytest.mark.parametrize("mode", ["shared", pytest.param("process", marks=SLOW)])

SLEEPS = "import time\ndef nap(secret):\n    time.sleep(600)\nnap('s3' + 'cret')"
SPINS = "def find_route():\n    while True: pass\nfind_route()"
THREADS_AND_TASKS = """\
import asyncio, threading
lock, never = asyncio.Lock(), threading.Lock()
def blocked():
    never.acquire()
async def rows():
    await lock.acquire()
    yield
async def read():
    async for _ in rows(): pass
async def transfer():
    async with lock:
        reader = asyncio.create_task(read(), name="reader")
        print(thread.ident, asyncio.current_task().get_name(), flush=True)
        await lock.acquire()
never.acquire()
(thread := threading.Thread(target=blocked)).start()
asyncio.run(transfer())
"""


@pytest.fixture
def start(node, tmp_path):
    @contextlib.asynccontextmanager
    async def start(source, on=node, **options):
        (path := tmp_path / "stuck.py").write_text(source)
        async with await on.spawn(path, **options) as process:
            yield process

    return start


def own_calls(stack):
    return [(each.function, each.line) for each in stack.frames if each.file == "stuck.py"]


async def stack_with(process, *texts):
    return await until(
        process.stack, lambda stack: all(text in stack.format(all_frames=True) for text in texts)
    )


@EVERY_MODE
@pytest.mark.parametrize(
    "line",
    [
        "while True: pass",
        "sum(range(10**15))",
        "__import__('time').sleep(600)",
        "while True: print('x' * 9999)",
    ],
    ids=["loop", "native code", "sleep", "unread output"],
)
async def test_stack_names_the_line_at_which_a_program_is_stuck(start, mode, line):
    source = f"class Map:\n    def route(self):\n        {line}\n\nMap().route()"
    async with start(source, isolation=mode, stdout="pipe") as process:
        stack = await stack_with(process, "Map.route (stuck.py:3)")
    (main,) = stack.threads
    assert (main.name, main.truncated, stack.tasks, stack.truncated) == ("main", False, (), False)
    assert own_calls(main) == [("Map.route", 3), ("<module>", 5)]
    assert main.frames[-1].function == "<module>"  # not the calls that start a program


@BOTH_MODES
async def test_stack_shows_each_thread_and_task(start, mode):
    async with start(THREADS_AND_TASKS, isolation=mode, stdout="pipe") as process:
        thread, task = (await anext(aiter(process.stdout))).decode().split()
        stack = await stack_with(process, "HostSelector.select", "rows (stuck.py:6)", "blocked (stuck.py:4)")
    assert {each.name: own_calls(each) for each in (*stack.threads, *stack.tasks)} == {
        "main": [("<module>", 17)],
        thread: [("blocked", 4)],
        task: [("transfer", 14)],
        "reader": [("rows", 6), ("read", 9)],
    }
    lines = "\n".join(stack.backtrace())
    assert "transfer (stuck.py:14), task 1" in lines
    assert "reader" not in lines
    assert f"blocked (stuck.py:4), thread {thread}" in lines


WAITING_METHODS = """\
import asyncio
from wetware.guest import connect
class Shop:
    async def at_once(self):
        await asyncio.Event().wait()
    async def later(self):
        await asyncio.sleep(0.001)
        await asyncio.Event().wait()
async def main():
    async with connect() as host:
        await host.provide(Shop())
        await asyncio.Event().wait()
asyncio.run(main())
"""


@BOTH_MODES
async def test_stack_shows_the_methods_that_are_waiting_in_calls(start, mode):
    async with start(WAITING_METHODS, isolation=mode) as process:
        shop = await process.capability()
        calls = asyncio.gather(shop.at_once(), shop.later(), return_exceptions=True)
        stack = await stack_with(process, "Shop.at_once (stuck.py:5)", "Shop.later (stuck.py:8)")
    await calls
    assert sorted(filter(None, map(own_calls, stack.tasks))) == [
        [("Shop.at_once", 5)],
        [("Shop.later", 8)],
        [("main", 12)],
    ]
    assert not any(each.truncated for each in stack.tasks)


async def test_line_is_right_at_the_end_of_a_long_function(start):
    body = "    x = max(\n\n        1, 2)\n" * 500
    async with start(
        f"import time\ndef long():\n{body}    time.sleep(600)\nlong()", stdout="pipe"
    ) as process:
        stack = await stack_with(process, "long (stuck.py:1503)")
    assert own_calls(stack.threads[0]) == [("long", 1503), ("<module>", 1504)]


async def test_task_that_blocks_its_loop_shows_the_blocking_call(start):
    source = "import asyncio, time\ndef nap():\n    time.sleep(600)\nasync def main():\n    nap()\n"
    source += "asyncio.run(main())"
    async with start(source) as process:
        (task,) = (await stack_with(process, "nap (stuck.py:3)")).tasks
    assert own_calls(task) == [("nap", 3), ("main", 5)]


@pytest.mark.guarantee("stacks")
@BOTH_MODES
async def test_stack_has_escaped_names_and_no_variables(start, mode):
    names = "co_qualname='\\x1b[2J\\n\\u202eж', co_filename='é' * 9999 + '😀'"
    rename = f"nap.__code__ = nap.__code__.replace({names})"
    async with start(SLEEPS.replace("\nnap(", f"\n{rename}\nnap("), isolation=mode) as process:
        stack = await stack_with(process, "😀:3")
    assert rf"  in \x1b[2J\n\u202eж (…{'é' * 98}😀:3)" in str(stack).splitlines()
    assert "s3cret" not in repr(stack)


@SLOW
@BOTH_MODES
async def test_deep_calls_and_many_tasks_are_truncated(start, mode):
    source = """\
import asyncio, time
def deep(n):
    return deep(n - 1) if n else time.sleep(600)
async def main():
    tasks = [asyncio.create_task(asyncio.sleep(600)) for _ in range(1000)]
    await asyncio.sleep(0)
    print(flush=True)
    deep(500)
asyncio.run(main())
"""
    async with start(source, isolation=mode, stdout="pipe") as process:
        await anext(aiter(process.stdout))
        stack = await until(process.stack, lambda each: len(each.threads[0].frames) == MAX_DEPTH)
    assert (stack.threads[0].truncated, stack.truncated, len(stack.tasks)) == (True, True, MAX_CALL_STACKS)
    assert str(stack).endswith("(further threads or tasks are not shown)")


@pytest.mark.guarantee("stacks")
async def test_paused_process_has_a_stack_and_an_ended_one_is_refused(start):
    async with start(SLEEPS) as process:
        before = await stack_with(process, "nap (stuck.py:3)")
        process.pause(force=True)
        assert own_calls((await process.stack()).threads[0]) == own_calls(before.threads[0])
    with pytest.raises(LocalError, match=f"process {process.pid} has ended: killed"):
        await process.stack()
    async with start(SLEEPS) as successor:  # it can get the same memory
        await stack_with(successor, "nap")
        assert not process.fiber.read_stack().threads


@SLOW
async def test_paused_worker_is_refused_until_it_is_resumed(start):
    async with start(SLEEPS, isolation="process") as process:
        await stack_with(process, "nap")
        process.pause(force=True)
        with pytest.raises(LocalError, match="paused: resume it"):
            await process.stack()
        process.resume()
        await stack_with(process, "nap")


@BOTH_MODES
async def test_other_programs_are_refused(node, mode):
    async with await node.spawn(SLEEPER, isolation=mode) as process:
        with pytest.raises(LocalError, match="is not a Python program"):
            await process.stack()


@SLOW
@BOTH_MODES
async def test_python_subprocess_has_its_own_stack(node, start, mode):
    source = f"import subprocess\nsubprocess.run(['python', '-c', {SLEEPS!r}])"
    async with start(source, isolation=mode) as root:
        (child,) = await until(lambda: [each for each in node.ps() if each.ppid == root.pid])
        await stack_with(node.guests.executor.find(child.pid), "nap (<string>:3)")
        assert "nap" not in str(await stack_with(root, "<module> (stuck.py:2)"))
    await until(lambda: not node.ps())  # the subprocess ends after its root


@SLOW
@BOTH_MODES
async def test_resumed_session_has_a_stack(node, mode):
    async with node.interpreter(isolation=mode) as first:
        await first.run(SLEEPS.rpartition("\n")[0])
        (second,) = await first.fork()
        async with second:
            step = asyncio.create_task(second.run("nap(1)", timeout=600))

            async def stacks():
                return "\n".join(
                    [str(await node.guests.executor.find(each.pid).stack()) for each in node.ps()]
                )

            assert "(idle)" in await until(stacks, lambda text: "in nap (" in text)
            step.cancel()
            await asyncio.wait([step])


@pytest.mark.guarantee("stacks")
async def test_stack_needs_the_rights_of_the_log(start, tmp_path):
    async with tenant_cluster(tmp_path, ada=TENANT, bob=TENANT) as cluster:
        ada, bob = await cluster.login("ada"), await cluster.login("bob")
        async with start(SLEEPS, on=ada.node) as process:
            assert own_calls((await stack_with(process, "nap (")).threads[0])[0] == ("nap", 3)
            with pytest.raises(WetwareError, match="not found"):
                await bob.session.exec.find(pid=process.pid).process.stack()
            client = process.client._as(ProcessClient)
            for rule in (
                {"only": ["wait", "info"]},
                {"max_calls": {"log": 0}},
                {"max_calls": {"readStderr": 0}},
            ):
                with pytest.raises(WetwareError, match=r"stack|log|readStderr"):
                    await leash(client, **rule).client.stack()
            assert (await leash(client, only=["stack"]).client.stack()).threads[0].name == "main"
        with pytest.raises(RemoteError, match="has ended: killed"):
            await process.stack()


@pytest.mark.guarantee("stacks")
@BOTH_MODES
async def test_guest_that_asks_pays_for_the_walk_and_the_observed_process_does_not(
    node, start, monkeypatch, mode
):
    charged, discounted = [], []
    monkeypatch.setattr(Process, "charge_cpu", lambda process, _: charged.append(process.pid))
    monkeypatch.setattr(IsolatedGuest, "_discount_cpu", lambda guest, _: discounted.append(guest))
    async with start(SLEEPS, isolation=mode) as observed:
        await stack_with(observed, "nap (")
        discounted.clear()
        result = await node.run("str(await (await get()).stack())", capabilities={"get": lambda: observed})
        assert discounted == [observed.fiber] * (mode == "process")
    assert "nap (stuck.py:3)" in result.value
    assert len(set(charged)) == 1
    assert observed.pid not in charged


def test_reason_that_an_earlier_version_has_pickled_has_no_backtrace():
    reason = Limit.__new__(Limit)
    reason.__setstate__(["cpu", 2, 1, ""])
    assert (reason, reason.backtrace) == (Limit("cpu", 2, 1), ())


@BOTH_MODES
async def test_run_that_reaches_its_cpu_limit_says_where_it_was(node, mode):
    result = await node.run(SPINS, limits={"cpu": 0.2 if mode == "shared" else 1}, isolation=mode)
    assert result.reason.backtrace == ("find_route (<snippet>:2)", "<module> (<snippet>:3)")
    assert "find_route" in repr(result)
    assert (result.reason.which, result.stderr, "find_route" in str(result.reason)) == ("cpu", "", False)


@SLOW
@EVERY_MODE
async def test_run_that_reaches_its_deadline_says_where_it_was(node, mode):
    await node.run("import time", isolation=mode)  # a reused worker must sample its later runs too
    result = await node.run(SLEEPS, timeout=3, isolation=mode)
    assert (result.reason, result.stderr) == (Limit("deadline", 3, 3), "")
    assert result.reason.backtrace[-2:] == ("nap (<snippet>:3)", "<module> (<snippet>:4)")


@pytest.mark.parametrize(("which", "has_backtrace"), [("deadline", True), ("memory", False)])
async def test_only_limits_on_time_get_a_backtrace_also_from_the_process_table(
    node, start, which, has_backtrace
):
    async with start(SLEEPS) as process:
        await stack_with(process, "nap (")
        node.guests.executor.apply(Kill(process.entry, Limit(which)))
        reason = await process.monitor()
    assert (reason, hash(reason)) == (Limit(which), hash(Limit(which)))
    assert ("nap (stuck.py:3)" in reason.backtrace) is has_backtrace
