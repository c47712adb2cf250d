"""Interpreters that keep their state between snippets."""

import asyncio

import anyio
import pytest
from guests_fixtures import PYTHON_GUESTS
from isolated_node import BOTH_WAYS
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY
from memory_cluster import until
from session_parts import steps_of

from wetware import Limits
from wetware.errors import ClosedError, LocalError
from wetware.process.reasons import Exited
from wetware.sandbox import agent_limits
from wetware.sandbox import step_runner as module

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]


async def test_variables_and_files_persist_between_snippets(node):
    async with node.interpreter(values={"a": 1}, files={"f": "1"}) as python:
        assert (await python.run("x = a")).value is None
        assert (await python.run("x + 1")).value == 2
        assert (await python.run("_ + 1")).value == 3
        assert (await python.run("open('f', 'a').write('2')")).files == {"f": b"12"}
        assert (await python.run("open('f').read() + input()", stdin="3")).value == "123"
        assert (await python.run("open('f').read()", files={"f": "new"})).value == "new"


@ISOLATED_TOO
@pytest.mark.slow
async def test_result_has_the_exception_and_the_repr_as_fields(node):
    async with node.interpreter() as python:
        for run in node.run, python.run:
            result = await run("raise OSError('a\\nKeyError: b')")
            assert (result.error.name, result.error.message) == ("OSError", "a\nKeyError: b")
            assert result.error.traceback == result.stderr
            for source, text in ("1, [2]", "(1, [2])"), ("{(1,): 2}", "{(1,): 2}"), ("[1, {2: b''}]", ""):
                result = await run(source)
                assert (result.value_repr, result.error) == (text, None)
        odd = await python.run("class Odd(Exception): __str__ = None\nraise Odd")
        assert (odd.error.name, odd.error.message) == ("Odd", "<exception str() failed>")


@pytest.mark.slow
async def test_huge_message_and_endless_repr_leave_the_session_alive(node):
    async with node.interpreter() as python:
        result = await python.run("raise OSError(chr(0x1f600) * 1_100_000)")
        assert (result.exit_code, "characters omitted" in result.error.message) == (1, True)
        await python.run("class Slow(tuple):\n  def __repr__(self):\n    while True: pass")
        assert (await python.run("Slow()", timeout=0.5)).reason.which == "deadline"
        assert python.alive


@pytest.mark.slow
async def test_input_asks_for_no_terminal_and_can_be_interrupted_or_replaced(node):
    async with node.interpreter() as python:
        source = "import os, sys; asked = []; sys.stdin.fileno = lambda: asked.append(1); [input('?'), asked]"
        result = await python.run(source, stdin="a\n")
        assert (result.stdout, result.value) == ("?", ["a", []])
        error = (await python.run("input()")).error
        assert (error.name, error.traceback.count("File ")) == ("EOFError", 1)
        assert not (await python.run("sys.stdin = open(os.pipe()[0]); input()", timeout=0.2)).ok
        await python.run("import builtins; builtins.input = lambda: 'own'")
        assert (await python.run("input()", stdin="a")).value == "own"


async def test_select_accepts_the_standard_input_of_a_snippet(node):
    source = (
        "import select, sys; [select.select([sys.stdin], [], [], 60)[0] == [sys.stdin], sys.stdin.read()]"
    )
    async with node.interpreter() as python:
        for text in "", "a", "":
            assert (await python.run(source, stdin=text)).value == [True, text]


@pytest.mark.slow
@pytest.mark.parametrize("waits", ["", "await asyncio.sleep(0)\n"])
async def test_context_variables_persist_between_snippets(node, waits):
    async with node.interpreter() as python:
        await python.run("import asyncio, contextvars, decimal\nuser = contextvars.ContextVar('user')")
        await python.run(f"{waits}user.set('ada')\ndecimal.getcontext().prec = 3")
        result = await python.run(f"{waits}[user.get(), str(decimal.Decimal(1) / 3)]")
        assert result.value == ["ada", "0.333"]


async def test_exception_ends_only_the_snippet(node):
    async with node.interpreter() as python:
        await python.run("def f(): 1 / 0")
        result = await python.run("f()")
        assert result.reason == Exited(1)
        assert 'File "<snippet 1>", line 1, in f\n    def f(): 1 / 0' in result.stderr
        assert (await python.run("print('on')")).stdout == "on\n"


@pytest.mark.slow
@pytest.mark.parametrize(
    "source",
    [
        "while True: x += 1",
        "import asyncio\nawait asyncio.sleep(1000)",
        "async def spin():\n    while True: pass\nawait spin()",
        "async def spin():\n    while True: pass\nawait asyncio.gather(asyncio.sleep(99), spin())",
        "import asyncio\nwith asyncio.Runner() as runner: runner.run(asyncio.sleep(99))",
        "while True: await tool()",
        "while True: print(x)",
        "import time\ntime.sleep(1000)",
        "import re\nre.match('(a+)+$', 'a' * 40 + 'b')",
        "class Late:\n    def __del__(self):\n        while True: pass\nLate()\nwhile True: pass",
    ],
)
@pytest.mark.parametrize("isolation", BOTH_WAYS)
async def test_variables_survive_the_interruption_of_a_snippet(node, source, isolation):
    async def tool():
        await asyncio.sleep(0)

    async with node.interpreter(capabilities={"tool": tool}, isolation=isolation) as python:
        await python.run("import asyncio\nx = 1")
        result = await python.run(source, timeout="200ms")
        assert (result.reason.which, result.exit_code) == ("deadline", None)
        assert "KeyboardInterrupt: interrupted by the host" in result.stderr
        assert (await python.run("import asyncio\nawait asyncio.sleep(0)\nx >= 1")).value is True


async def test_output_limit_interrupts_only_the_snippet(node):
    async with node.interpreter(limits=Limits(output="100kB")) as python:
        result = await python.run("while True: print('x' * 999)")
        assert result.reason.which == "output"
        assert len(result.stdout_bytes) + len(result.stderr_bytes) == 100_000
        assert (await python.run("print('on')")).stdout == "on\n"


async def test_cancellation_interrupts_the_snippet(node):
    async with node.interpreter() as python:
        await python.run("x = 1")
        running = asyncio.create_task(python.run("while True: x += 1"))
        await asyncio.sleep(0.1)
        running.cancel()
        with pytest.raises(asyncio.CancelledError):
            await running
        assert (await python.run("x >= 1")).value is True


async def test_snippet_is_interrupted_cleanly_if_its_task_is_cancelled_in_every_loop_iteration(node):
    async with node.interpreter() as python:
        await python.run("x = 1")
        with anyio.move_on_after(0.1) as scope:  # cancels in every loop iteration
            await python.run("while True: x += 1")
        assert scope.cancelled_caught
        assert (await python.run("x >= 1")).value is True


@pytest.mark.slow
async def test_interpreter_stays_usable_if_a_snippet_times_out_while_its_input_is_being_sent(node):
    async with node.interpreter() as python:
        await python.run("x = 1")
        await python.run("1", values={"much": bytes(20 << 20)}, timeout=0.001)
        assert (await python.run("x")).value == 1


@pytest.mark.slow
async def test_uninterruptible_snippet_ends_the_interpreter(node, monkeypatch):
    monkeypatch.setattr(module, "INTERRUPT_GRACE_SECONDS", 0.1)
    async with node.interpreter() as python:
        await python.run("None")
        timeout, before = asyncio.timeout(None), steps_of(python).process.info().cpu
        monkeypatch.setattr(steps_of(python).meter, "time_limit", lambda *_: timeout)
        running = asyncio.create_task(python.run("sum(range(10**12))"))
        # Until the snippet is inside `sum`, it can be interrupted.
        await until(lambda: steps_of(python).process.info().cpu > before + 0.05)
        timeout.reschedule(0)
        result = await running
        assert result.reason.which == "deadline"
        assert not python.alive
        with pytest.raises(ClosedError, match="has ended \\(reached its deadline limit"):
            await python.run("1")


async def test_interpreter_survives_a_memory_error(node):
    async with node.interpreter(limits=Limits(memory="64MiB")) as python:
        result = await python.run("x = []\nwhile True: x.append(bytes(1 << 20))")
        assert result.reason.which == "memory"
        assert (await python.run("del x\n1")).value == 1


@ISOLATED_TOO
async def test_system_exit_ends_only_the_snippet_but_os_exit_the_interpreter(node):
    async with node.interpreter() as python:
        assert (await python.run("x = 1\nraise SystemExit(3)")).exit_code == 3
        assert (await python.run("exit()")).ok
        assert (await python.run("import os; os._exit(x + 2)")).exit_code == 3
        with pytest.raises(ClosedError, match="exited with code 3"):
            await python.run("1")


async def test_interpreter_has_the_limits_of_a_sandbox(node):
    async with node.interpreter() as python:
        meter = steps_of(python).meter
        limits = meter.local.fiber.limits
        assert (limits.memory, limits.files, limits.descriptors) == (2 << 30, 1 << 30, 256)
        assert meter.seconds == agent_limits.AGENT_STEP_SECONDS


async def test_idle_timeout_ends_the_interpreter(node):
    async with node.interpreter(idle="50ms") as python:
        await asyncio.wait([steps_of(python).streams.exit])
        with pytest.raises(ClosedError, match="idle limit"):
            await python.run("1")


async def test_concurrent_snippets_run_one_at_a_time(node):
    async with node.interpreter(values={"x": 0}) as python:
        await asyncio.gather(*(python.run("x += 1") for _ in range(10)))
        assert (await python.run("x")).value == 10


async def test_invalid_arguments_are_rejected(node):
    with pytest.raises(LocalError, match="idle: 'soon' is not a duration"):
        node.interpreter(idle="soon")
    with pytest.raises(LocalError, match="each snippet has its own stdin"):
        node.interpreter(stdin="x")


@pytest.mark.slow
async def test_cpu_times_of_snippets_add_up_to_the_process_total_and_exclude_startup(node):
    async with node.interpreter() as python:
        await python.run("0")
        process = steps_of(python).process
        before = process.info().cpu
        times = [(await python.run("1 + 1")).cpu for _ in range(20)]
        assert min(times) > 0
        assert process.info().cpu - before == pytest.approx(sum(times), abs=max(times))
    async with node.interpreter(values={"data": list(range(300_000))}) as python:
        first = (await python.run("1 + 1")).cpu
        assert 0 < first < steps_of(python).process.info().cpu / 2  # most of it was for decoding the values


async def test_each_snippet_gets_a_usable_stdin_whatever_the_previous_one_did_with_its_own(node):
    wrap = "wrapper = io.TextIOWrapper(sys.stdin.buffer)"
    async with node.interpreter() as python:
        await python.run("import io, sys")
        for misuse in ("sys.stdin.close()", "sys.stdin.detach(); None", "sys.stdin = None", wrap):
            assert (await python.run(misuse)).ok
            assert (await python.run(f"{wrap}\nsys.stdin.read() + wrapper.read()")).value == "", misuse
        assert (await python.run("sys.stdin.read(1)", stdin="ab")).value == "a"
        assert (await python.run("sys.stdin.read()")).value == ""


async def test_event_loop_runs_one_more_iteration_after_a_snippet_that_awaits(node):
    async with node.interpreter() as python:
        await python.run("import asyncio\nseen = []\nasync def note(what): seen.append(what)")
        await python.run("task = asyncio.create_task(note('task')); await note('snippet')")
        await python.run(
            "asyncio.get_running_loop().call_later(0, seen.append, 'timer'); await note('again')"
        )
        assert (await python.run("seen")).value == ["snippet", "task", "again", "timer"]
        stopped = await python.run("asyncio.get_running_loop().stop()\nawait asyncio.Event().wait()")
        assert "RuntimeError: Event loop stopped before Future completed." in stopped.stderr


async def test_invalid_file_name_leaves_the_session_alive(node):
    async with node.interpreter(values={"a": 1}) as python:
        for name in "../x", "", "./":
            with pytest.raises(LocalError, match="invalid file name"):
                await python.run("a", files={name: ""})
        assert (await python.run("a", files={"/..x": ""})).value == 1


@pytest.mark.slow
async def test_paused_interpreter_outlasts_its_idle_time(node):
    async with node.interpreter() as python:
        await python.run("x = 1")
        await python.pause()
        python.life.set_idle(0)
        await python._owner.make_due_saves()
        python.life.set_idle(900)
        assert (await python.run("x")).value == 1
