"""Limits that apply to each snippet of an interpreter."""

import asyncio
import contextlib

import pytest
from guests_fixtures import PYTHON_GUESTS
from isolated_node import BOTH_WAYS
from isolation_modes import ISOLATED_TOO, OTHER_MODE_NIGHTLY
from kept_cluster import kept_cluster
from memory_cluster import Cluster, until
from session_parts import steps_of

from wetware import AsyncSandbox, Limits, Node
from wetware.errors import LocalError, WetwareError

pytestmark = [*PYTHON_GUESTS, OTHER_MODE_NIGHTLY]

SPIN = "while True: pass"
COMPUTE = "import time\nend = time.process_time() + {}\nwhile time.process_time() < end: pass"
REPLY_EARLY = """
from wetware.guest import snippets
runner = snippets._runners[0]
runner.reply({"done": True})
snippets._write_all(2, runner._token.encode())
"""


@pytest.fixture
async def remote():
    async with Cluster() as cluster:
        yield (await cluster.client()).node


@pytest.fixture(params=[*BOTH_WAYS, "remote"])
def interpreter(request, node):
    if request.param == "remote":
        return request.getfixturevalue("remote").interpreter
    return lambda **spec: node.interpreter(isolation=request.param, **spec)


@ISOLATED_TOO
@pytest.mark.slow
@pytest.mark.parametrize(
    ("which", "allowed", "source"),
    [("cpu", 0.05, SPIN), ("deadline", 0.05, "time.sleep(600)"), ("output", 2000, "print('x' * 3000)")],
)
async def test_step_over_its_limit_is_interrupted_and_the_session_survives(
    interpreter, which, allowed, source
):
    async with interpreter(step_limits={which: allowed}) as python:
        await python.run("import time\nx = 7", timeout=60)
        reason = (await python.run(source)).reason
        assert (reason.which, reason.allowed) == (which, allowed)
        assert (await python.run("x", timeout=60)).value == 7


@pytest.mark.slow
async def test_neither_cpu_time_nor_waiting_adds_up(interpreter):
    async with interpreter(step_limits=Limits(cpu=0.1, deadline=0.1)) as python:
        for _ in range(4):
            assert (await python.run(COMPUTE.format(0.03), timeout=60)).ok
        await asyncio.sleep(0.15)
        assert (await python.run("time.sleep(0.15)", timeout=60)).ok


@pytest.mark.slow
async def test_limits_remain_the_budget_of_the_whole_session(node):
    async with node.interpreter(limits=Limits(cpu=0.3), step_limits=Limits(cpu=0.05)) as python:
        while python.alive:
            await python.run(SPIN)
        assert (python.ended.which, python.ended.allowed) == ("cpu", 0.3)


@pytest.mark.guarantee("step-limits")
@ISOLATED_TOO
async def test_step_that_ignores_the_interruption_is_killed(node, monkeypatch):
    monkeypatch.setattr("wetware.sandbox.step_runner.INTERRUPT_GRACE_SECONDS", 0.05)
    async with node.interpreter(step_limits=Limits(cpu=0.05)) as python:
        assert (await python.run("import itertools\nsum(itertools.repeat(0))")).reason.which == "cpu"
        assert not python.alive


@pytest.mark.guarantee("step-limits")
@ISOLATED_TOO
@pytest.mark.slow
async def test_code_that_computes_after_its_reply_is_killed(interpreter, monkeypatch):
    monkeypatch.setattr("wetware.sandbox.session.running_interpreter.MIN_CPU_BETWEEN_STEPS", 0.0)
    async with interpreter(step_limits=Limits(cpu=0.2)) as python:
        assert (await python.run(REPLY_EARLY + SPIN)).ok
        await until(lambda: not python.alive)
        assert python.ended.which == "cpu"


async def test_output_after_the_reply_does_not_fill_the_client(remote, monkeypatch):
    monkeypatch.setattr("wetware.sandbox.session_streams.MAX_FILE_BYTES", 1000)
    async with remote.interpreter(step_limits=Limits(output=1000)) as python:
        await python.run(REPLY_EARLY + "import os\nprint('x' * 100_000, flush=True)\nos._exit(0)")
        await steps_of(python).streams.read_to_end()
        assert len(steps_of(python).streams.output) < 4000


@pytest.mark.slow
async def test_threads_count_in_a_step_and_rest_between_steps(node, monkeypatch):
    monkeypatch.setattr("wetware.sandbox.session.running_interpreter.MIN_CPU_BETWEEN_STEPS", 0.0)
    source = f"import threading\nt = threading.Thread(target=exec, args=[{SPIN!r}])\nt.start()\nt.join()"
    async with node.interpreter(step_limits=Limits(cpu=0.15)) as python:
        assert (await python.run(source)).reason.which == "cpu"
        before = steps_of(python).process.info().cpu
        await asyncio.sleep(0.3)
        assert steps_of(python).process.info().cpu - before < 0.05
        assert python.alive


@pytest.mark.slow
async def test_kept_session_and_its_fork_exchange_lifetime_limits_for_step_limits(tmp_path):
    async with Node(blob_dir=tmp_path) as node:
        async with node.interpreter(keep="ada", limits=Limits(cpu=20, deadline=600)) as python:
            await python.run("x = 7\n" + COMPUTE.format(0.2))
        async with node.interpreter(keep="ada", limits=Limits(), step_limits=Limits(cpu=0.1)) as python:
            assert (await python.save()).limits == Limits()
            async with (await python.fork())[0] as fork:
                for each in (python, fork):
                    assert (await each.run(SPIN)).reason.allowed == 0.1
                    assert (await each.run("x")).value == 7


@pytest.mark.slow
async def test_sandbox_does_not_take_the_step_limits_of_its_save(tmp_path):
    async with Node(blob_dir=tmp_path) as node:
        for step_limits, is_ok in ({"output": 2000}, False), (None, True):
            async with AsyncSandbox(cluster=node, name="ada", step_limits=step_limits) as box:
                assert (await box.run("print('x' * 3000)")).ok == is_ok


@pytest.mark.slow
@pytest.mark.parametrize("is_remote", [False, True])
async def test_saved_session_has_its_step_limits_unless_others_are_given(tmp_path, is_remote):
    async def allowed_output(python):
        return getattr((await python.run("print('x' * 3000)")).reason, "allowed", None)

    async with kept_cluster(tmp_path) as cluster:
        node = (await cluster.login("ada")).node if is_remote else cluster.nodes[0]
        async with node.interpreter(keep="ada", step_limits={"output": 2000}) as python:
            saved = await python.save()
        for arguments, allowed in (
            ({"start": saved}, 2000),
            ({"start": str(saved)}, 2000),
            ({"start": saved, "step_limits": {"output": 2500}}, 2500),
            ({"keep": "ada"}, 2000),
        ):
            async with node.interpreter(**arguments) as python:
                assert await allowed_output(python) == allowed
                await python.run("import os; os._exit(1)")  # a named session then saves only its files
        for arguments, allowed in ({}, 2000), ({"step_limits": {}}, None), ({}, None):
            async with node.interpreter(keep="ada", **arguments) as python:
                assert await allowed_output(python) == allowed


@pytest.mark.slow
async def test_stopping_node_saves_the_limits_that_the_client_enforces(tmp_path):
    async with kept_cluster(tmp_path, 2) as cluster:
        node = (await cluster.login("ada", 1)).node
        python = node.interpreter(keep="ada", limits={"output": 2000}, step_limits={"cpu": 50})
        await (await python.__aenter__()).run("x = 1")
        assert await cluster.kept[1].keeper().close() == []
        async with (await cluster.login("ada")).node.interpreter(keep="ada") as resumed:
            saved = await resumed.save()
            assert (saved.limits.output, saved.step_limits) == (2000, {"cpu": 50, "deadline": 350})
        with contextlib.suppress(WetwareError):
            await python.close()


async def test_limit_that_cannot_apply_to_a_step_is_refused(node):
    with pytest.raises(LocalError, match="pass memory in `limits`"):
        node.interpreter(step_limits=Limits(memory="1GiB"))


@pytest.mark.slow
async def test_incomplete_reply_to_the_end_of_jobs_does_not_stop_the_watch():
    incomplete = REPLY_EARLY.replace('{"done": True}', "{}") + SPIN
    job = "import os, time\nwhile not os.path.exists('go'): time.sleep(0.05)\n" + SPIN
    async with Node() as node, node.interpreter(step_limits={"deadline": 1}) as python:
        await python.run(f"import os, subprocess; subprocess.Popen(['python', '-c', {job!r}])", timeout=900)
        await python.run("from wetware.guest.processes import signals", timeout=900)
        await python.run(f"signals.kill = lambda *_: exec({incomplete!r})", timeout=900)
        await python.files.write("go", "")
        await until(lambda: python.ended)
        assert python.ended.which == "cpu"
