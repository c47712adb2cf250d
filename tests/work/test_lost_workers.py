"""Stored work whose worker is killed from outside is repeated, but not without a bound."""

import asyncio
import contextlib
import os
import signal
from unittest.mock import AsyncMock, Mock

import pytest
from guests_fixtures import PYTHON_GUESTS
from interrupted_functions import without_tape
from memory_cluster import WAIT_SECONDS

import wetware
from wetware import Cluster, Node
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.durable_actors.core.turn import Awaited
from wetware.durable_actors.node.process_pool import ProcessPool
from wetware.durable_actors.node.turn_process import WornOutError
from wetware.guest import granted
from wetware.process.reasons import is_worker_lost
from wetware.work.node import function_turn

pytestmark = [
    *PYTHON_GUESTS,
    pytest.mark.slow,
    pytest.mark.default_isolation,
    pytest.mark.usefixtures("real_processes"),
]
GRANT = {"capabilities": {"killer": "cluster/killer"}}


class Killer:
    """Each call kills the next of `victims` while its caller waits."""

    def __init__(self, node):
        self._pool, self.victims = node._parts[2].workers, []

    def strike(self):
        if not self.victims:
            return "survived"
        pids = [guest.worker.pid for guest in self._pool.guests() if guest.worker]
        pids = pids[1:] or pids  # the first of several is the replica of an actor's class
        for pid in pids if self.victims.pop(0) == "worker" else [self._pool._server._helper.process.pid]:
            os.kill(pid, signal.SIGKILL)
        for pid in pids:  # a dying fork server takes a moment to end them
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGSTOP)
        return "struck"


@pytest.fixture
async def node(tmp_path):
    where = {"ns": "lost", "runtime": RuntimeDirectory(tmp_path / "run")}
    async with asyncio.timeout(WAIT_SECONDS), Node(data=tmp_path / "data") as node, Cluster(node, **where):
        yield node


@pytest.fixture
async def killer(node):
    await node.cap_store.set("cluster/killer", wetware.exported(killer := Killer(node)))
    return killer


async def exposed():
    return await killer.strike()


class Exposed:
    async def call(self):
        return await granted("killer").strike()


async def test_function_is_repeated_until_it_has_used_its_attempts(node, killer, monkeypatch):
    without_tape(monkeypatch)
    monkeypatch.setattr("wetware.work.node.call_journal.MAX_JOURNAL_ENTRIES", 0)  # each attempt calls again
    monkeypatch.setattr(function_turn, "MAX_ATTEMPTS_PER_TURN", 3)
    killer.victims = ["worker", "fork server"]
    result = await node.functions.wait(await node.functions.start(exposed, **GRANT))
    assert result.value == "survived"
    assert ["its worker was" in each.error for each in result.attempts] == [True, True, False]
    killer.victims = ["worker"] * 4
    result = await node.functions.wait(await node.functions.start(exposed, **GRANT))
    assert (is_worker_lost(result.reason), killer.victims) == (True, ["worker"])


async def test_job_is_repeated_only_if_it_has_attempts_left(node, killer):
    for attempts in 1, 2:
        await (jobs := await node.jobs(f"q{attempts}")).use(
            "await killer.strike()", max_attempts=attempts, **GRANT
        )
        killer.victims = ["fork server"]
        await jobs.add(["a"])
        assert (await jobs.result("a", wait=WAIT_SECONDS)).ok == (attempts == 2)


async def test_call_of_a_durable_actor_is_repeated_once(node, killer):
    actor = (await node.actors.register(Exposed, **GRANT))["key"]
    killer.victims = ["fork server"]
    assert await actor.call() == "survived"
    killer.victims = ["worker"] * 3
    with pytest.raises(RuntimeError, match="has changed nothing, because its process has failed"):
        await actor.call()
    assert killer.victims == ["worker"]


async def test_turn_that_loses_two_workers_keeps_what_its_calls_have_done():
    def process_with(awaited):
        calls = Mock(with_awaited=lambda outcome: outcome._replace(awaited=awaited))
        return Mock(calls=calls, run=AsyncMock(side_effect=WornOutError("killed")))

    pool = ProcessPool(None, None, 1.0, lambda: None)
    pool._take = AsyncMock(return_value=process_with(Awaited(("receipt",), has_changed=True)))
    pool._start_process = AsyncMock(return_value=process_with(Awaited(is_undone=True)))
    pool._release = Mock()
    outcome = await pool.run(Mock(**{"request.origin.depth": 0}))
    assert (outcome.reply.raised, outcome.awaited) == (
        "RuntimeError",
        Awaited((), has_changed=True, is_undone=True),
    )
