"""A sandbox is frozen while its node is cut off, and saved when its node stops."""

import asyncio
import contextlib

import pytest
from guests_fixtures import PYTHON_GUESTS
from kept_cluster import expire_leases, kept_cluster, new_sandbox, sandboxes_of
from session_parts import steps_of
from tenant_cluster import TENANT
from waiting import until

from wetware.errors import BrokenError, ClosedError, WetwareError
from wetware.kv.internal_records import InternalRecords
from wetware.sandbox import step_runner
from wetware.work.node import node_lease

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

ISOLATIONS = pytest.mark.parametrize("isolation", ["shared", "process"])
CHILD = "import subprocess, sys; x = 1; p = subprocess.Popen([sys.executable, '-c', 'input()'], stdin=-1)"


@contextlib.asynccontextmanager
async def cut_off(cluster):
    """Let the first node's reads fail until its processes are frozen, and then end its leases."""
    node, get_all = cluster.nodes[0], InternalRecords.get_all

    async def read(store, keys):
        if store._service is node.features.kv.store.service:
            raise BrokenError("cut off")
        return await get_all(store, keys)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(InternalRecords, "get_all", read)
        node.features.work.lease._confirm(asyncio.get_running_loop().time() - node_lease.LEASE_SECONDS)
        await until(lambda: {each.state for each in node.ps()} == {"paused"})
        await expire_leases(cluster)
        yield


@ISOLATIONS
async def test_frozen_sandbox_continues_with_its_unsaved_state_and_subprocess(tmp_path, isolation):
    async with kept_cluster(tmp_path) as cluster:
        cluster.templates[""] = {"isolation": isolation}
        box, seen = await new_sandbox(await sandboxes_of(cluster), CHILD), []
        source = "import time; print(); time.sleep(600)"
        running = asyncio.create_task(box.run(source, on_output=lambda *each: seen.append(each)))
        await until(lambda: seen)
        async with cut_off(cluster):
            with pytest.MonkeyPatch.context() as patch:
                patch.setattr(step_runner, "INTERRUPT_GRACE_SECONDS", 0)
                running.cancel()
                await asyncio.sleep(0.3)
        result = await box.run("p.communicate(b'\\n'); [x, p.returncode]")
        assert (result.value, box.notice) == ([1, 0], "")


@pytest.mark.parametrize("action", ["use", "kill", "pause"])
async def test_frozen_sandbox_ends_if_another_node_has_acted_on_it(tmp_path, action):
    async with kept_cluster(tmp_path, 2) as cluster:
        old = await new_sandbox(await sandboxes_of(cluster), "x = 'unsaved'")
        new = (await sandboxes_of(cluster, number=1))[old.id]
        async with cut_off(cluster):
            if action == "use":
                await new.run("x = 'new'")
            await (new.kill() if action == "kill" else new.pause())
        await until(lambda: not cluster.nodes[0].ps())
        if action != "kill":
            assert (await old.run("x")).value == {"use": "new", "pause": "unsaved"}[action]


@pytest.mark.nightly
@ISOLATIONS
async def test_named_session_survives_a_cut_and_the_stop_of_its_node(tmp_path, isolation):
    async with kept_cluster(tmp_path, 2) as cluster:
        first, second = [(await cluster.login("ada", number)).node for number in range(2)]
        async with first.interpreter(keep="s", isolation=isolation) as python:
            assert (await python.run(CHILD)).ok
            async with cut_off(cluster):
                pass
            assert (await python.run("x += 1; open('f', 'w').write('new')")).ok
            await cluster.kept[0].finish_work(0)
            assert cluster.kept[0].unsaved_at_stop == []
            await until(lambda: not python.alive)
        async with second.interpreter(keep="s", isolation=isolation) as python:
            assert (await python.run("[x, open('f').read()]")).value == [2, "new"]


async def test_stop_saves_the_files_of_a_named_session_that_does_not_react(tmp_path, monkeypatch):
    monkeypatch.setattr("wetware.kept.node.last_snapshot._CAPTURE_SECONDS", 0.1)
    async with kept_cluster(tmp_path, 2) as cluster:
        first, second = [(await cluster.login("ada", number)).node for number in range(2)]
        async with first.interpreter(keep="s") as python:
            await python.files.write("f", "new")
            await steps_of(python).process.pause(force=True)
            # A time slice that has just begun could still answer the stopping node.
            await until(lambda: cluster.nodes[0].find(steps_of(python).process.pid).fiber.state != "running")
            await cluster.kept[0].finish_work(0)
            assert "only its files" in cluster.kept[0].unsaved_at_stop[0]
            await until(lambda: not python.alive)
        async with second.interpreter(keep="s") as python:
            assert (await python.files.read("f"), bool(python.notice)) == (b"new", True)


async def test_named_session_runs_no_code_that_a_stop_would_not_save(tmp_path, monkeypatch):
    async def refuse(*_):
        raise BrokenError("not now")

    async with kept_cluster(tmp_path) as cluster:
        node = (await cluster.login("ada")).node
        async with node.interpreter(keep="s") as python:
            await python.run("x = 1")
        with monkeypatch.context() as patch:
            patch.setattr("wetware.client.remote_sessions.RemoteSessions.keep_files", refuse)
            with pytest.raises(BrokenError, match="could not keep the files"):
                async with node.interpreter(keep="s") as python:
                    await python.run("x = 2")
        async with node.interpreter(keep="s") as python:
            assert (await python.run("x")).value == 1


async def test_named_session_gives_no_answer_after_its_name_was_taken(tmp_path):
    async with kept_cluster(tmp_path, 2) as cluster:
        first, second = [(await cluster.login("ada", number)).node for number in range(2)]
        old = await first.interpreter(keep="s").__aenter__()
        await old.run("x = 'old'")
        async with cut_off(cluster), second.interpreter(keep="s") as new:
            await new.run("x = 'new'")
        with contextlib.suppress(ClosedError):
            assert not (await old.run("x")).ok
        with pytest.raises(BrokenError, match="lease"):
            await old.close()


async def test_lost_claim_ends_a_save_that_waits_for_the_frozen_process(tmp_path):
    async with kept_cluster(tmp_path, 2) as cluster:
        box = await new_sandbox(await sandboxes_of(cluster), "x = 1")
        (awake,) = cluster.kept[0].keeper().awake.values()
        async with awake.lock:  # as a forced save, which waits to interrupt a snippet
            async with cut_off(cluster):
                await (await sandboxes_of(cluster, number=1))[box.id].kill()
            await awake.place.guard.thawed.wait()
        await until(lambda: awake.has_ended)


async def test_stop_without_the_store_names_only_sandboxes_with_changes(tmp_path):
    async with kept_cluster(tmp_path) as cluster:
        boxes, ledger = await sandboxes_of(cluster), cluster.kept[0].keeper().ledger
        saved, changed = [await new_sandbox(boxes, "x = 1") for _ in range(2)]
        await saved.save()

        async def fail(*_, **__):
            raise ClosedError("there is no store")

        ledger.write = fail
        await cluster.kept[0].finish_work(0)
        assert [line.split()[1] for line in cluster.kept[0].unsaved_at_stop] == [changed.id]


async def test_named_session_refuses_the_process_of_another_account(tmp_path):
    async with kept_cluster(tmp_path, ada='grant = "all"', bob=TENANT) as cluster:
        ada, bob = [(await cluster.login(name)).node for name in ("ada", "bob")]
        async with ada.interpreter(keep="s") as own, bob.interpreter() as other:
            mine, foreign = [await ada.find(steps_of(each).process.pid) for each in (own, other)]
            await own._owner.place._held.confirm(process=mine.capability, timeout=-1)
            with pytest.raises(WetwareError, match="a process of this account"):
                await own._owner.place._held.confirm(process=foreign.capability, timeout=-1)
