"""A kept sandbox's commands outlive their client, and keep the sandbox awake."""

import asyncio

import pytest
from guests_fixtures import PYTHON_GUESTS
from kept_cluster import kept_cluster, new_sandbox, sandboxes_of
from waiting import until

from wetware.errors import BrokenError
from wetware.gateway.errors import status_of
from wetware.kept.records import SandboxBusyError, StateLostError
from wetware.process.reasons import Limit

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]


async def test_command_can_be_attached_to_through_another_node(tmp_path, monkeypatch):
    monkeypatch.setattr("wetware.sandbox.session.requests.BUSY_WAIT_SECONDS", 0.01)
    async with kept_cluster(tmp_path, 2) as cluster:
        box = await new_sandbox(await sandboxes_of(cluster), "pass", env={"WORD": "got"})
        far = (await sandboxes_of(cluster, number=1))[box.id]
        await box.pause()
        argv = ["python", "-c", "import os; print(os.environ['WORD'], input()); raise SystemExit(3)"]
        started = await box.commands.start(argv)
        assert [(each.pid, each.argv) for each in await far.list_commands()] == [(started.pid, argv)]
        with pytest.raises(SandboxBusyError, match=f"pid {started.pid}"):
            await far.pause()
        attached = await far.attach(started.pid)
        await attached.write("it\n")
        for command in attached, started:
            assert b"".join([each.stdout async for each in command]) == b"got it\n"
            assert await command.wait() == 3
        with pytest.raises(ProcessLookupError):
            await far.attach(started.pid)
        assert (
            await far.commands.run(["python", "-c", "print('x' * 900_000)"])
        ).stdout == "x" * 900_000 + "\n"
        assert await far.pause()


async def test_client_that_does_not_read_cannot_block_a_command_and_is_told_of_the_gap(tmp_path, monkeypatch):
    monkeypatch.setattr("wetware.kept.node.commands.READER_WAIT_SECONDS", 0.01)
    async with kept_cluster(tmp_path) as cluster:
        box = await new_sandbox(await sandboxes_of(cluster))
        command = await box.commands.start(["python", "-c", "print('x' * 2_000_000)"])
        assert await command.wait() == 0
        with pytest.raises(BrokenError, match="was dropped") as gap:
            await anext(aiter(command))
        assert status_of(gap.value) == 410  # E2B's clients would take a 503 for the end of the sandbox
        waiting = await box.commands.start(["python", "-c", "input()"])
        await box.kill()
        with pytest.raises(BrokenError, match="has ended"):
            await waiting.wait()


async def test_files_and_commands_report_a_loss_once_and_before_they_act(tmp_path):
    async with kept_cluster(tmp_path, 2) as cluster:
        box = await new_sandbox(await sandboxes_of(cluster), "open('f', 'w').write('saved')")
        await box.save()
        far = (await sandboxes_of(cluster, number=1))[box.id]
        command = ["python", "-c", "open('f', 'w')"]
        for request in lambda: box.files.write("f", "new"), lambda: far.commands.run(command):
            cluster.nodes[0].find(cluster.nodes[0].ps()[0].pid).kill()
            await until(lambda: not cluster.kept[0].keeper().awake)
            notice = (await box.info()).notice
            with pytest.raises(StateLostError, match="last saved state") as lost:
                await request()
            assert (lost.value.notice, await box.files.read("f")) == (notice, b"saved")


async def test_step_limits_bind_a_run_through_any_node_but_spare_an_idle_command(tmp_path):
    def python(source):
        return ["python", "-c", source]

    async with kept_cluster(tmp_path, 2) as cluster:
        cluster.templates[""] = {"step_limits": {"deadline": 250, "cpu": 0.4, "output": 1000}}
        cluster.templates["brief"] = {"step_limits": {"deadline": 0.1}, "has_deadline": True}
        sandboxes = await sandboxes_of(cluster)
        box = await new_sandbox(sandboxes)
        far = (await sandboxes_of(cluster, number=1))[box.id]
        ready = asyncio.Event()
        sleep = python("import time; print(flush=True); time.sleep(280)")
        idle = asyncio.create_task(box.commands.run(sleep, on_output=lambda _: ready.set()))
        await ready.wait()
        assert (await far.commands.run(python("while True: pass"))).reason.which == "cpu"
        assert (await box.run("while True: pass")).reason.which == "cpu"
        flood = await far.commands.run(python("print('x' * 2000)"))
        assert (flood.reason.which, len(flood.stdout) <= 1000) == ("output", True)
        assert not idle.done()
        idle.cancel()

        brief = await new_sandbox(sandboxes, template="brief")
        for timeout in None, 250:
            result = await brief.commands.run(python("import time; time.sleep(280)"), timeout=timeout)
            assert result.reason == Limit("deadline", 0.1, 0.1)


async def test_cpu_limit_of_the_template_ends_a_command(tmp_path):
    async with kept_cluster(tmp_path) as cluster:
        cluster.templates[""] = {"limits": {"cpu": 0.5}}
        box = await new_sandbox(await sandboxes_of(cluster))
        await box.commands.start(["python", "-c", "while True: pass"])
        await until(lambda: not cluster.kept[0].keeper().awake)
        assert "cpu" in (await box.info()).notice.lower()
