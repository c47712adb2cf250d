"""A run in a worker has the clock, the errors and the figures of a run in the node."""

import asyncio
import os
import select
import signal

import pytest
from guests_fixtures import PYTHON_GUESTS
from session_parts import steps_of
from waiting import until

from wetware import Node
from wetware.base.deadline import Deadline
from wetware.errors import NotRunnableError
from wetware.process.reasons import Limit
from wetware.wasm.isolation.code import WorkerCodeCache
from wetware.wasm.isolation.guest import IsolatedGuest

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]
EMPTY = b'(module (func (export "_start")))'
SPIN = b'(module (func (export "_start") (loop (br 0))))'


@pytest.mark.usefixtures("fresh_node")
async def test_clock_starts_when_the_worker_is_ready(node):
    workers = node._parts[2].workers
    await workers.check_system(components=False)
    await until(lambda: not workers._requested_count)
    os.kill(server := workers._server._helper.process.pid, signal.SIGSTOP)
    while workers._idle:
        workers._idle.pop().close()
    process = await node.spawn(SPIN, isolation="process", limits={"deadline": 0.01})
    await asyncio.sleep(0.05)
    ending = process.fiber.ending
    os.kill(server, signal.SIGCONT)
    assert ending is None
    assert await process.monitor() == Limit("deadline", 0.01, 0.01)


async def test_setup_of_a_cold_worker_counts_only_for_budgets(node, monkeypatch):
    await node.run(EMPTY, isolation="process")  # the spare workers are not prepared for Python
    setups = {}
    on_ready = IsolatedGuest.on_ready

    def record_setup(guest, cpu_ns, *layers):
        setups[guest] = cpu_ns - guest._cpu_before
        on_ready(guest, cpu_ns, *layers)

    monkeypatch.setattr(IsolatedGuest, "on_ready", record_setup)
    async with node.interpreter(isolation="process", limits={"total_cpu": 1000}) as python:
        await python.run("1")
        process = steps_of(python).process
        (budget,) = process.entry.budgets
    assert process.fiber.cpu_ns > 0
    assert budget.spent - process.fiber.cpu_ns == setups[process.fiber] > 0


@pytest.mark.parametrize("case", ["new worker", "reused worker", "extensible deadline"])
async def test_deadline_holds_while_the_loop_is_blocked(node, case, monkeypatch):
    spec = {"isolation": "account" if case == "reused worker" else "process", "capabilities": {"f": until}}
    if case == "extensible deadline":
        monkeypatch.setattr(
            "wetware.host.executor.deadline_excluding_approval_waits", lambda s, _: Deadline(s, lambda: 0)
        )
    assert (await node.run("1", **spec)).ok
    run = asyncio.create_task(node.run("import time; time.sleep(999)", limits={"deadline": 0.5}, **spec))
    running = node._parts[2].workers._running
    while not running:  # noqa: ASYNC110 - a longer sleep could miss the run
        await asyncio.sleep(0)
    (guest,) = running.values()
    assert guest.worker.runs == (case == "reused worker")
    exits = select.poll()
    exits.register(guest.worker._pidfd)
    assert exits.poll(60_000)
    guest._timers.pop("deadline", guest._timers["start"]).cancel()
    assert (await run).reason == Limit("deadline", 0.5, 0.5)


async def test_new_session_can_be_saved_and_reports_its_whole_memory(node):
    sizes = {}
    for mode in ("shared", "process"):
        async with node.interpreter(files={"a": "text"}, isolation=mode) as python:
            saved = await python.save()
            sizes[mode] = [(await python.run(each)).memory for each in ("1", "b = bytes(50 << 20)")]
        async with node.interpreter(start=saved, isolation=mode) as python:
            assert (await python.run("open('a').read()")).value == "text"
        sizes[mode].append((await node.run("while True: pass", isolation=mode, limits={"cpu": 0.2})).memory)
    assert sizes["process"] == pytest.approx(sizes["shared"], rel=0.1)


@pytest.mark.parametrize("name", ["nothing.inner", "jsno"])
async def test_wrong_name_in_imports_fails_every_run(node, name):
    for _ in range(2):
        with pytest.raises(NotRunnableError, match=f"{name} cannot be imported ahead: ModuleNotFoundError"):
            await node.run("1", imports=[name], isolation="process")


async def test_standby_keeps_workers_ready():
    async with Node(standby=5) as node:
        await node.run("1", isolation="process")
        await until(lambda: len(node._parts[2].workers._idle) == 5)


async def test_only_prepare_compiles_for_workers_in_a_short_program(node, monkeypatch):
    async def record(_self, _runner, *, background):
        compiled.append(background)

    compiled = []
    monkeypatch.setattr(WorkerCodeCache, "_open_cached_worker_code", lambda *_: asyncio.sleep(0, []))
    monkeypatch.setattr(WorkerCodeCache, "_compile_interpreter", record)
    monkeypatch.setattr("wetware.wasm.python.interpreters.RECOMPILE_DELAY_SECONDS", 3600)
    assert (await node.run("1", isolation="process")).ok
    assert compiled == []
    await node.prepare(isolation="account")
    assert compiled == [False]
