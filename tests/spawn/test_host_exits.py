"""A host function's `SystemExit` fails its call, and that of a signal handler ends the program."""

import asyncio
import subprocess
import sys

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware.base.signal_exits import is_from_signal_handler
from wetware.spawn.calls import callers

pytestmark = PYTHON_GUESTS


@pytest.mark.parametrize("rebound", [7, map(pytest.fail, ["it was iterated"])])
def test_exit_is_recognized_whatever_a_function_has_assigned_to_its_arguments(rebound):
    def leave(*words):
        words = rebound
        sys.exit(words)

    with pytest.raises(SystemExit) as end:
        leave()
    assert not is_from_signal_handler(end.value)


async def test_call_fails_even_if_the_check_of_its_exit_is_interrupted(monkeypatch):
    monkeypatch.setattr(callers, "is_interruption", lambda _: sys.exit(7))
    loop = asyncio.get_running_loop()
    failure = loop.create_future()
    with pytest.raises(SystemExit, match="7"):
        callers.run_and_report(sys.exit, loop, lambda _, error: failure.set_result(error))
    assert isinstance(await failure, Exception)


def run_program(source):
    """Run in another process, because a failure would stop the event loop that all tests share."""
    command = [sys.executable, "-c", source]
    return subprocess.run(command, capture_output=True, text=True, timeout=150, check=False)


EXIT_IN_A_TASK = """
import asyncio, sys, wetware
from wetware.agents.session import Session

async def parse(): sys.exit(2)
async def gather(): await asyncio.gather(parse())
async def wait_for(): await asyncio.wait_for(parse(), 600)

TRY = "try: {}()\\nexcept Exception as error: print('caught', repr(error))"
for function in gather, wait_for:
    with wetware.Sandbox(capabilities={"cli": function}) as box:
        print(box.run(TRY.format("await cli")).stdout, end="")
for call_in in "caller", "thread":
    with Session(call_in=call_in) as session:
        session.define({"cli": gather})
        print(session.run(TRY.format("cli")).stdout, end="")
"""


@pytest.mark.slow
def test_exit_in_a_functions_own_task_fails_only_its_call():
    ended = run_program(EXIT_IN_A_TASK)
    assert (ended.returncode, ended.stdout.count("caught")) == (0, 4), ended.stdout + ended.stderr


SIGNAL_IN_A_FUNCTION = """
import asyncio, signal, sys, wetware
from wetware.agents.session import Session

signal.signal(signal.SIGTERM, lambda *_: sys.exit(42))
def plain(): signal.raise_signal(signal.SIGTERM)
async def later(): await asyncio.sleep(0); plain()

async def sandbox(work):
    async with wetware.AsyncSandbox(capabilities={"work": work}) as box:
        await box.run("await work()")

async def tool(work):
    with Session(call_in="thread") as session:
        session.define({"work": work})
        await session.run_async("work()")

async def served(work):
    try: await wetware.Proxy(wetware.exported(work))()
    finally: await asyncio.sleep(0)
"""


@pytest.mark.slow
@pytest.mark.parametrize("main", ["sandbox(later)", "tool(later)", "served(plain)", "served(later)"])
def test_exit_of_a_signal_handler_in_a_function_on_the_main_loop_ends_the_program(main):
    ended = run_program(f"{SIGNAL_IN_A_FUNCTION}\nasyncio.run({main})")
    assert ended.returncode == 42, ended.stderr
