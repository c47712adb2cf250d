"""Kept sandboxes are saved whatever they run, and a failing save is reported before anything is lost."""

import asyncio
import contextlib

import pytest
from kept_cluster import kept_cluster, new_sandbox, sandboxes_of
from waiting import until

from wetware.admin.fleet import Fleet
from wetware.admin.health import ClusterHealth
from wetware.agents.async_session import AsyncSession
from wetware.cli.cluster.checks import CLUSTER_CHECKS
from wetware.errors import BrokenError, LimitError, WetwareError
from wetware.kept.client import RelayedSandbox
from wetware.kept.records import SandboxBusyError, StateLostError
from wetware.sandbox.files import Files

pytestmark = pytest.mark.slow

START = "import subprocess, sys, threading, time; x = 1\n"
CHILD = "subprocess.Popen([sys.executable, '-c', 'import time; time.sleep(900)'])\n"
THREAD = "threading.Thread(target=threading.Event().wait, name='one', daemon={}).start(); time.sleep(0.05)\n"
WRITE = "with open('/f', 'w') as f: f.write('new')\n"
READ = "[open('/f').read(), x]"


@pytest.fixture(params=["process", "shared"])
def sandbox(request, tmp_path):
    @contextlib.asynccontextmanager
    async def start(source="", **options):
        async with kept_cluster(tmp_path) as cluster:
            cluster.templates[""] = {"isolation": request.param}
            boxes = await sandboxes_of(cluster)
            yield await new_sandbox(boxes, START + source, **options), boxes, cluster.kept[0].keeper()

    return start


async def info_when(box, condition):
    while not condition(info := await box.info()):  # noqa: ASYNC110 - there is no event for it
        await asyncio.sleep(0.02)
    return info


async def start_snippet(box, source):
    started = asyncio.Event()
    source = f"{WRITE}print(flush=True); time.sleep(0.05); {source}"
    task = asyncio.create_task(box.run(source, timeout=900, on_output=lambda *_: started.set()))
    await started.wait()
    return task


async def test_forced_saves_end_running_work_and_say_so_once(sandbox):
    ended = "Saving the session ended all subprocesses, the thread one."
    async with sandbox(WRITE, on_timeout="pause") as (box, boxes, _):
        for save in box.save, box.pause, box.fork, None:
            assert (await box.run(CHILD + THREAD.format(False))).ok
            assert not box.notice
            if save is None:
                await box.set_timeout(0.01)
                await info_when(box, lambda info: info.paused)
                await box.set_timeout(None)
            else:
                with pytest.raises(SandboxBusyError):
                    await save()
                done = await save(force=True)
                if save == box.fork:
                    assert (await boxes[done.id].run(READ)).value == ["new", 1]
            assert (await box.info()).notice == ended
            assert await box.files.read("/f") == b"new"
            assert ((await box.run(READ)).value, box.notice) == (["new", 1], ended)


async def test_idle_daemon_thread_does_not_keep_a_sandbox_awake(sandbox):
    async with sandbox(THREAD.format(True), idle=0.2) as (box, *_):
        for _ in range(2):  # the notice outlasts a wake-up without a snippet
            await info_when(box, lambda info: not info.awake)
            await box.files.write("/f", b"new")
        assert (await box.run(READ)).value == ["new", 1]
        assert "the thread one" in box.notice


@pytest.mark.nightly
async def test_forced_pause_keeps_the_files_of_code_that_never_yields(sandbox, monkeypatch):
    # The product's value. The tests' own would make the snippet compute for 30 seconds.
    monkeypatch.setattr("wetware.sandbox.step_runner.INTERRUPT_GRACE_SECONDS", 1.0)
    async with sandbox() as (box, _, keeper):
        await box.save()
        running = await start_snippet(box, "x = 2; sum(range(10**12))")
        (awake,) = keeper.awake.values()
        used = awake.place.process.cpu_and_memory
        await until(lambda start=used()[0]: used()[0] > start + 0.2)  # noqa: B008
        # A worker sends the changes of running code on a timer, which a busy machine delays.
        while await awake.owner.changed_files() is None:  # noqa: ASYNC110 - there is no event for it
            await asyncio.sleep(0.05)
        assert await box.pause(force=True)
        with pytest.raises(BrokenError, match="because it was paused"):
            await running
        assert (await box.info()).paused
        assert (await box.run(READ)).value == ["new", 1]
        assert "could not be interrupted" in box.notice


@pytest.mark.parametrize("busy", ["snippet", "subprocess"])
async def test_files_of_a_busy_sandbox_survive_a_crash(sandbox, monkeypatch, busy):
    async with sandbox() as (box, _, keeper):
        await box.save()
        monkeypatch.setattr("wetware.sandbox.core.lifecycle.CHECKPOINT_SECONDS", 0.2)
        (awake,) = keeper.awake.values()
        running = await start_snippet(box, "time.sleep(900)" if busy == "snippet" else CHILD)
        await box.files.write("/f", b"newer")
        while await awake.owner.changed_files():  # noqa: ASYNC110 - there is no event for it
            await asyncio.sleep(0.05)
        await awake.end()
        await asyncio.gather(running, return_exceptions=True)
        with pytest.raises(StateLostError, match="variables are older"):
            await box.files.read("/f")
        assert (await box.run(READ)).value == ["newer", 1]


@pytest.mark.parametrize("end", ["pause", "crash"])
async def test_files_that_change_between_requests_are_saved(sandbox, monkeypatch, end):
    async with sandbox() as (box, _, keeper):
        monkeypatch.setattr(
            "wetware.sandbox.core.lifecycle.CHECKPOINT_SECONDS", 0.2 if end == "crash" else 900
        )
        await box.save()
        (awake,) = keeper.awake.values()
        await Files(awake.owner.running.connect).write(
            "/f", b"new"
        )  # without a request, as a task of its code does
        if end == "pause":
            await box.pause()
        else:
            async with asyncio.timeout(20):
                while await awake.owner.changed_files():  # noqa: ASYNC110 - there is no event for it
                    await asyncio.sleep(0.05)
            await awake.end()
        assert (await box.run(READ)).value == ["new", 1]


async def test_write_that_a_forced_pause_overtakes_is_not_confirmed(sandbox, monkeypatch):
    monkeypatch.setattr("wetware.sandbox.session.requests.BUSY_WAIT_SECONDS", 0)
    async with sandbox() as (box, _, keeper):
        (awake,), captured, save = keeper.awake.values(), asyncio.Event(), keeper.ledger.save

        async def save_slowly(*arguments, **options):
            captured.set()
            await asyncio.wait([writing], timeout=0.5)
            return await save(*arguments, **options)

        monkeypatch.setattr(awake, "report_loss", lambda _: captured.wait())
        monkeypatch.setattr(keeper.ledger, "save", save_slowly)
        writing = asyncio.create_task(box.files.write("/f", b"new"))
        await until(lambda: awake.life.uses)
        await box.pause(force=True)
        with pytest.raises(WetwareError):
            await writing


async def test_unconfirmed_warning_fails_no_request(sandbox):
    async with sandbox(WRITE + THREAD.format(False)) as (box, *_):
        await box.save(force=True)
        await RelayedSandbox(box).run("pass")
        await box.pause()
        assert await box.files.read("/f") == b"new"
        assert ((await box.run("x")).value, box.notice) == (1, "Saving the session ended the thread one.")


async def test_due_save_goes_ahead_of_waiting_snippets(sandbox, monkeypatch):
    async with sandbox() as (box, _, keeper):
        (awake,) = keeper.awake.values()
        first = await start_snippet(box, "x = 2\nwhile open('/f').read() != 'go': time.sleep(0.01)")
        second = asyncio.create_task(start_snippet(box, "x = 3; time.sleep(900)"))
        await until(lambda: awake.life.uses == 2)
        monkeypatch.setattr("wetware.sandbox.core.lifecycle.CHECKPOINT_SECONDS", 0.01)
        await box.files.write("/f", b"go")
        running = await second
        await awake.end()
        await asyncio.gather(first, running, return_exceptions=True)
        assert (await box.run("x")).value == 2


async def test_failing_saves_are_reported_and_lose_nothing(sandbox, monkeypatch):
    async def refuse(*_, **__):
        raise LimitError("the disk is full", limit="blobs")

    async with sandbox(WRITE) as (box, _, keeper):
        with monkeypatch.context() as patch:
            patch.setattr(keeper.ledger, "save", refuse)
            with pytest.raises(LimitError):
                await box.pause(force=True)
            info = await info_when(box, lambda info: info.save_error)
            assert (info.save_error, info.awake, info.unsaved_since > 0) == ("the disk is full", True, True)
            for is_first in True, False:
                assert (await box.run(READ)).value == ["new", 1]
                assert ("the disk is full" in box.notice) == is_first
        await box.save()
        info = await box.info()
        assert (info.save_error, info.unsaved_since) == ("", 0)


async def test_doctor_names_a_sandbox_until_its_saves_succeed_again(tmp_path, monkeypatch):
    async def fail(*_, **__):
        raise OSError(28, "No space left")

    async with kept_cluster(tmp_path, ada='grant = "all"') as cluster:
        login, check = await cluster.login("ada"), CLUSTER_CHECKS["kept sandboxes"]
        health = ClusterHealth(Fleet(login.client, [], 60.0))
        with monkeypatch.context() as patch:
            patch.setattr(cluster.kept[0].keeper().ledger.sessions, "store_provisionally", fail)
            box = await new_sandbox(login.node.sandboxes, "x = 1", idle=0.05)
            await info_when(box, lambda info: info.save_error)
            state, found, _ = await check(health)
            assert (state, box.id in found, "No space left" in found) == ("wrong", True, True)
        await info_when(box, lambda info: not info.awake)
        assert ((await check(health))[0], (await box.run("x")).value, box.notice) == ("ok", 1, "")


async def test_closing_a_remote_named_session_ends_its_work_and_keeps_its_variables(tmp_path):
    async with kept_cluster(tmp_path) as cluster:
        node = (await cluster.login("ada")).node
        async with node.interpreter(keep="s") as python:
            await python.run(START + WRITE + THREAD.format(False))
            await python.commands.start(["python", "-c", "import time; time.sleep(900)"])
        async with AsyncSession(node, keep="s") as session:
            for notice in "Saving the session ended all subprocesses, the thread one.", "":
                step = await session.run(READ)
                assert (step.result.value, step.notice) == (["new", 1], notice)


async def test_thread_pool_with_state_does_not_keep_a_sandbox_awake(sandbox):
    source = (
        "import multiprocessing.pool as p; pool = p.ThreadPool(1, int); pool.apply(int); time.sleep(0.05)"
    )
    async with sandbox(source, idle=0.05) as (box, _, _):
        await info_when(box, lambda info: not info.awake)
        assert ((await box.run("pool.apply(abs, [-x])")).value, box.notice) == (1, "")
