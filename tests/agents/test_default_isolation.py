"""Agents' code runs in a worker unless the caller chooses otherwise."""

import contextlib
import resource

import pytest
import wasmtime
from guests_fixtures import PYTHON_GUESTS
from memory_cluster import Cluster

from wetware import Node
from wetware.agents.async_session import AsyncSession, run_single_step

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]
SPIN = bytes(
    wasmtime.wat2wasm('(module (memory (export "memory") 1) (func (export "_start") (loop (br 0))))')
)
TWO_BUSY_CHILDREN = """
import subprocess, sys, time
children = [subprocess.Popen([sys.executable, "-c", "while True: pass"]) for _ in range(2)]
"""
REMEDY = 'isolation="shared"'


@pytest.mark.parametrize(
    ("given", "of_session", "of_step"),
    [
        ({}, [True, False], [True, True]),  # only the same source could follow that step
        ({"isolation": "shared"}, [False, False], [False, False]),
        ({"isolation_label": "a"}, [True, True], [True, True]),
    ],
)
async def test_sessions_and_single_steps_are_isolated_by_default(given, of_session, of_step):
    async def mode():
        (process,) = [node.find(row.pid) for row in node.ps()]
        return [process.isolated, bool(process.reuse_label)]

    spec = {"capabilities": {"mode": mode}, **given}
    async with Node() as node:
        single = await run_single_step(node, "await mode()", spec, stdin="", files={})
        async with AsyncSession(node, **spec) as session:
            assert (await session.run("await mode()")).result.value == of_session
        assert single.result.value == of_step


async def is_remedy_named(step):
    """Repeat a step with longer timeouts, until it has had enough CPU time to tell."""
    for seconds in (1, 3, 9, 27):
        result = await step(seconds)
        assert result.reason.which == "deadline"
        if REMEDY in result.stderr:
            return True
    return False


@pytest.mark.nightly
async def test_timeout_names_shared_mode_only_if_isolation_has_slowed_the_step():
    async with Cluster() as cluster:
        node = (await cluster.client()).node
        async with node.interpreter(isolation="auto", files={"spin": SPIN}) as python:
            await python.run("import os; os.chmod('spin', 0o755)")
            assert await is_remedy_named(lambda seconds: python.commands.run(["./spin"], timeout=seconds))
            alone = await python.commands.run(["python", "-c", "while True: pass"], timeout=1)
            assert (alone.reason.which, alone.stderr) == ("deadline", "")
            await python.run(TWO_BUSY_CHILDREN)
            assert await is_remedy_named(lambda seconds: python.run("time.sleep(99)", timeout=seconds))
        source = f"{TWO_BUSY_CHILDREN}time.sleep(99)"
        assert await is_remedy_named(lambda s: node.run(source, isolation="auto", limits={"deadline": s}))


@pytest.mark.nightly
async def test_500_sessions_work_under_the_usual_soft_limit_on_descriptors():
    usual = resource.getrlimit(resource.RLIMIT_NOFILE)
    async with Node() as node, contextlib.AsyncExitStack() as stack:
        stack.callback(resource.setrlimit, resource.RLIMIT_NOFILE, usual)
        resource.setrlimit(resource.RLIMIT_NOFILE, (1024, usual[1]))
        sessions = [await stack.enter_async_context(AsyncSession(node, values={"n": n})) for n in range(500)]
        assert [(await each.run("n")).result.value for each in sessions] == list(range(500))
