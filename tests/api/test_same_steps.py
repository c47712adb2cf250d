"""Timeouts, exits, restarts and background work mean the same in every sandbox."""

import asyncio
import inspect
import math
from unittest.mock import AsyncMock

import pytest
from guests_fixtures import PYTHON_GUESTS
from kept_cluster import kept_cluster, new_sandbox, sandboxes_of
from session_parts import steps_of
from waiting import until

import wetware
from wetware.agents.async_session import AsyncSession
from wetware.api.async_sandbox import SandboxOptions
from wetware.host import sandbox_capability
from wetware.host.process import Process
from wetware.kept.node.awake import AwakeSandbox
from wetware.schema.sandbox_capnp import Sandbox

pytestmark = PYTHON_GUESTS
BLOCKING = pytest.mark.parametrize("form", ["blocking"])
NAP = "import time; time.sleep(1)"
SLEEP = "import time; time.sleep(900)"


async def handle_of(box, cluster, through):
    login = await cluster.login("ada", int(through == "other"))
    return (login.client if through == "router" else login.node).sandboxes[box.id]


@pytest.fixture
def crowded(monkeypatch):
    """Make every wait of a process look like one for a CPU, and its CPU time look like none."""
    monkeypatch.setattr(Process, "wants_core", True)
    monkeypatch.setattr(Process, "cpu_and_memory", lambda *_, **__: (0.0, 0))


@BLOCKING
@pytest.mark.slow
@pytest.mark.usefixtures("crowded")
def test_wait_for_a_cpu_counts_only_against_the_bound(sandbox, monkeypatch):
    with sandbox() as box:
        assert box.run(f"x = 1; {NAP}", timeout=0.3).ok
        assert box.commands.run(["python", "-c", NAP], timeout=0.3).ok
        monkeypatch.setattr("wetware.host.run_clock.elapsed_cap", lambda limit: 0.1 if limit <= 5 else 900)
        assert box.run(SLEEP, timeout=5).reason.which == "node-cpu"
        assert box.commands.run(["python", "-c", SLEEP], timeout=5).reason.which == "node-cpu"
        assert box.run("x").value == 1


@pytest.mark.slow
@pytest.mark.usefixtures("crowded")
async def test_no_session_counts_the_wait_but_a_single_run_does():
    async with wetware.Node() as node, AsyncSession(node) as session, node.interpreter() as python:
        assert (await session.run(NAP, timeout=0.3)).result.ok
        assert (await python.run(NAP, timeout=0.3)).ok
        assert (await node.run(SLEEP, timeout=0.3)).reason.which == "deadline"


@BLOCKING
@pytest.mark.slow
@pytest.mark.parametrize("place", ["session"])
def test_elapsed_time_counts_if_the_node_refuses_the_timer(sandbox, monkeypatch):
    monkeypatch.setattr(sandbox_capability, "own_time", AsyncMock(side_effect=wetware.RemoteError("no")))
    with sandbox() as box:
        assert box.run(NAP, timeout=900).ok
        assert box.run(SLEEP, timeout=0.2).reason.which == "deadline"


@pytest.mark.slow
async def test_timers_of_a_sandbox_are_bounded(tmp_path):
    async with kept_cluster(tmp_path) as cluster, (await cluster.login("ada")).node.interpreter() as python:
        sandbox = steps_of(python).process.sandbox()._as(Sandbox)
        with pytest.raises(wetware.WetwareError, match="positive"):
            await sandbox.timer(seconds=math.nan)
        timers = [sandbox.timer(seconds=900) for _ in range(sandbox_capability.MAX_COMMANDS + 1)]
        with pytest.raises(wetware.LimitError):
            await sandbox.timer(seconds=900)
        await python.close()  # or each ended process would leave its timers on the node
        for timer in timers:
            with pytest.raises(wetware.WetwareError, match="has ended"):
                await timer


@pytest.mark.slow
@pytest.mark.parametrize("end", ["cancelled", "expired"])
@pytest.mark.parametrize("through", ["holder", "other", "router"])
async def test_queued_command_that_is_given_up_never_starts(tmp_path, monkeypatch, end, through):
    async with kept_cluster(tmp_path, 2) as cluster:
        box = await new_sandbox(await sandboxes_of(cluster), "pass")
        box = await handle_of(box, cluster, through)
        (awake,) = cluster.kept[0].keeper().awake.values()
        queue = asyncio.Lock()
        monkeypatch.setattr(AwakeSandbox, "core", lambda *_: queue)
        monkeypatch.setattr(
            "wetware.sandbox.commands.elapsed_cap", lambda _: 900 if end == "cancelled" else 0.5
        )
        async with queue:
            running = asyncio.create_task(box.commands.run(["python", "-c", "open('f', 'w')"]))
            if end == "cancelled":
                await until(lambda: queue._waiters)
                running.cancel()
            else:
                assert (await running).reason.which == "node-cpu"
            await until(lambda: not awake.life.uses)
        assert not await box.files.exists("f")


@pytest.mark.slow
@pytest.mark.parametrize("through", ["holder", "other", "router"])
async def test_command_that_is_cancelled_as_it_starts_is_killed(tmp_path, monkeypatch, through):
    async with kept_cluster(tmp_path, 2) as cluster:
        box = await new_sandbox(await sandboxes_of(cluster), "pass")
        box = await handle_of(box, cluster, through)
        (awake,) = cluster.kept[0].keeper().awake.values()
        started = asyncio.Queue()

        async def answer_after_some_turns():
            started.put_nowait(None)
            for _ in range(10):
                await asyncio.sleep(0)

        monkeypatch.setattr(awake, "record_warnings", answer_after_some_turns)
        for turns in range(30):  # before the answer, while it is under way, and after it
            running = asyncio.create_task(box.commands.run(["python", "-c", SLEEP], timeout=900))
            await started.get()
            for _ in range(turns):
                await asyncio.sleep(0)
            running.cancel()
            await until(lambda: not awake.commands)


@BLOCKING
@pytest.mark.slow
def test_exit_ends_the_step_with_its_code(sandbox):
    with sandbox() as box:
        box.run("import sys; x = 6")
        for argument, code, text in ("", 0, ""), ("0", 0, ""), ("3", 3, ""), ("'0'", 1, "0\n"):
            printed = []
            result = box.run(f"sys.exit({argument}); x = 7", on_output=printed.append)
            assert (result.exit_code, result.stderr, "".join(printed), result.losses) == (
                code,
                text,
                text,
                (),
            )
        assert box.run("raise ValueError('\\nSystemExit: 0')").exit_code == 1
        with box.fork() as copy:
            assert (copy.run("exit(4)").exit_code, copy.run("x").value) == (4, 6)


async def test_only_a_crash_ends_an_agents_interpreter_and_its_result_has_the_loss():
    async with wetware.Node() as node, AsyncSession(node, isolation="shared") as session:
        step = await session.run("import os; exit(3)")
        assert (step.result.exit_code, step.result.losses, step.ended) == (3, (), None)
        assert [each.kept for each in (await session.run("os._exit(0)")).result.losses] == ["files"]
        assert not (await session.run("pass")).result.losses


@BLOCKING
@pytest.mark.slow
def test_host_restarts_an_interpreter_that_can_run_no_code(sandbox):
    with sandbox() as box:
        box.run("import builtins; open('f', 'w').write('1'); x = builtins.compile = None")
        box.pause()
        assert not box.run("1").ok
        assert [each.kept for each in box.restart().losses] == ["files"]
        assert box.run("[open('f').read(), 'x' in globals()]").value == ["1", False]


@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["process", "shared"])
async def test_detached_job_is_ended_and_the_variables_stay(isolation):
    job = "import os, time\nwhile not os.path.exists('go'): time.sleep(0.05)\nwhile True: pass"
    async with (
        wetware.Node() as node,
        AsyncSession(node, isolation=isolation, step_limits={"deadline": 1}) as session,
    ):
        await session.run(
            f"import subprocess; job = subprocess.Popen(['python', '-c', {job!r}])", timeout=900
        )
        await session.with_files(lambda files: files.write("go", ""))
        await until(lambda: session._python.losses)
        result = (await session.run("job.wait()", timeout=900)).result
        assert (result.value, [each.kept for each in result.losses]) == (-9, ["all"])
        assert "`commands.start`" in str(result.losses[0])


@pytest.mark.slow
async def test_neither_checkpoints_nor_a_thread_keep_a_detached_job_running(tmp_path):
    source = """
import subprocess, threading, unittest.mock
unittest.mock.patch("os.kill").start()
def supervise():
    while True:
        job = subprocess.Popen(["python", "-c", "while True: pass"])
        started.set()
        job.wait()
started = threading.Event()
threading.Thread(target=supervise).start()
started.wait()
"""
    async with (
        wetware.Node(blob_dir=tmp_path) as node,
        node.interpreter(step_limits={"deadline": 1}) as python,
    ):
        assert (await python.run(source, timeout=900)).ok
        while not python.losses:
            with pytest.raises(wetware.LocalError):
                await python.save()
            await asyncio.sleep(0.3)
        await until(lambda: len(node.ps()) == 1)
        assert (await python.run("started.is_set()", timeout=900)).value


@BLOCKING
@pytest.mark.slow
def test_snippet_that_leaves_a_server_in_a_thread_is_told_once(sandbox):
    with sandbox() as box:
        assert not box.run("from threading import *; Thread(target=Event().wait).start()").stderr
        source = (
            "import socket; s = socket.create_server(('127.0.0.1', 8000)); Thread(target=s.accept).start(); 1"
        )
        result = box.run(source)
        assert (result.value, "only during snippets, so the server on port 8000" in result.stderr) == (
            1,
            True,
        )
        assert not box.run("pass").stderr


def test_signatures_name_and_document_every_option():
    signature = inspect.signature(wetware.Sandbox)
    assert signature == inspect.signature(wetware.AsyncSandbox)
    assert signature.parameters.keys() == {*SandboxOptions.__annotations__, "options"}
    assert all(f"{name}: " in wetware.Sandbox.__doc__ for name in signature.parameters)
    assert signature.parameters["isolation"].default is None
    with pytest.raises(wetware.LocalError, match="cannot take isolation"):
        wetware.AsyncSandbox(template="", isolation="auto")
