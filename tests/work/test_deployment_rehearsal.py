"""Restarts each worker and each node under a steady stream of work, and counts the payments in a database."""

import asyncio
import contextlib
import itertools
import signal
import sqlite3
import sys
from collections import Counter

import pytest
from guests_fixtures import PYTHON_GUESTS
from node_fleet import JsonLinesProcess
from waiting import until

import wetware
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.kv.core.group import VOTER_META_ENTRY

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

WORKER = """
import contextlib, os, sqlite3, sys, time, wetware

def pay(order, seconds, amount=0):
    os.write(1, b'{"event": "call", "long": %d}\\n' % bool(seconds))
    key = wetware.idempotency_key()
    with contextlib.closing(sqlite3.connect(sys.argv[1], timeout=60)) as db, db:
        if not key or db.execute("INSERT OR IGNORE INTO calls VALUES (?)", [key]).rowcount:
            db.execute("INSERT INTO payments VALUES (?)", [order])
    time.sleep(seconds)  # after the effect, so that a kill causes a duplicate call
    return time.time_ns()  # another amount each time, which would give the next call another key

wetware.BlockingClient().provide("cluster/pay", pay)
"""
FUNCTION = """
async def f(order, seconds):
    amount = await pay(order + ' quote', 0)
    await pay(order + ' deposit', seconds, amount)
    await sleep(2)
    await pay(order, 0)
"""
GRANT = {"capabilities": {"pay": "cluster/pay"}}
PATIENCE = 300


class Orders:
    """Submits jobs and functions, some of which make a long call."""

    def __init__(self, jobs, functions, long_seconds):
        self.jobs, self.functions, self.long_seconds = jobs, functions, long_seconds
        self.numbers = itertools.count()
        self.submitted = []
        self.payments = []

    async def submit(self, work, seconds=0, **options):
        order = str(next(self.numbers))
        if work is self.jobs:
            await work.add({order: [order, seconds]})
        else:
            await work.start(FUNCTION, order, seconds, name=order, **GRANT, **options)
            self.payments += [f"{order} quote", f"{order} deposit"]
        self.payments.append(order)
        self.submitted.append((work, order))
        return order

    async def stream(self, stop):
        for turn in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
            await self.submit(self.jobs if turn % 8 else self.functions, 0 if turn % 5 else self.long_seconds)
            await asyncio.sleep(0.5)

    async def failures(self, *kinds):
        results = [await work.result(order, wait=PATIENCE) for work, order in self.submitted if work in kinds]
        return [(each.key, each.reason, each.stderr) for each in results if not each.ok]


@pytest.mark.parametrize(
    ("ending", "attempts"), [(signal.SIGTERM, 1), (signal.SIGKILL, 3)], ids=["stop", "kill"]
)
@pytest.mark.parametrize(
    ("long_seconds", "outage_seconds", "restarts"),
    [
        pytest.param(2, 0, 1, id="short"),
        pytest.param(20, 60, 3, id="long", marks=[pytest.mark.soak, pytest.mark.timeout(1800)]),
    ],
)
async def test_deployment_fails_no_work_and_pays_once(
    real_processes, fleet, tmp_path, monkeypatch, ending, attempts, long_seconds, outage_seconds, restarts
):
    monkeypatch.setenv("WW_DATA", fleet.env["WW_DATA"])
    stack, stop = contextlib.AsyncExitStack(), asyncio.Event()

    def start_node(number):
        options = "--data", str(tmp_path / f"node{number}"), "--meta", f"number={number}", "--no-multicast"
        return asyncio.to_thread(fleet.start, *options)

    def start_worker():
        command = [sys.executable, "-c", WORKER, str(tmp_path / "shop.db")]
        env = {**fleet.env, "WW_PEERS": nodes[0].address}  # so that calls pass through a node that restarts
        return stack.enter_context(contextlib.closing(JsonLinesProcess(command, env)))

    async def end(process):
        assert await asyncio.to_thread(process.stop, ending) == (0 if ending == signal.SIGTERM else -ending)

    async def settle():
        await until(
            client.nodes,
            lambda found: sum(VOTER_META_ENTRY in list(each.heartbeat.meta) for each in found) == 3,
        )
        if attempts > 1:  # or one job could lose all its attempts to successive kills
            for work, order in list(orders.submitted):
                await work.result(order, wait=PATIENCE)

    async def wait_for_long_call(worker):
        seen = len(worker.told("call"))
        await until(lambda: any(each["long"] for each in worker.told("call")[seen:]), seconds=PATIENCE)

    async def interrupt_a_deposit(number):
        """Wait until a function on this node is paying an amount that an earlier call has returned."""
        order = await orders.submit(orders.functions, long_seconds, where=[f"number={number}"])
        query = "SELECT 1 FROM payments WHERE name = ?", [f"{order} deposit"]
        await until(lambda: db.execute(*query).fetchall(), seconds=PATIENCE)

    async with stack:
        db = stack.enter_context(contextlib.closing(sqlite3.connect(tmp_path / "shop.db", timeout=60)))
        db.executescript("CREATE TABLE calls (key PRIMARY KEY); CREATE TABLE payments (name)")
        nodes = [await start_node(number) for number in range(3)]
        connecting = wetware.connect(runtime=RuntimeDirectory(fleet.folder / "run"), timeout=PATIENCE)
        client = await stack.enter_async_context(connecting)
        orders = Orders(await client.jobs("orders"), client.functions, long_seconds)
        await orders.jobs.use("await pay(*item)", max_attempts=attempts, **GRANT)
        workers = [start_worker(), start_worker()]
        await settle()
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(orders.stream(stop))
            for number, worker in enumerate(workers[:restarts]):
                await wait_for_long_call(worker)
                await end(worker)
                workers[number] = start_worker()
                await settle()
            for number in range(restarts):
                await wait_for_long_call(workers[0])
                await interrupt_a_deposit(number)
                await end(nodes[number])
                nodes[number] = await start_node(number)
                await settle()
            stop.set()

        assert await orders.failures(orders.jobs) == []
        await asyncio.gather(*map(end, workers))
        names = (await client.reached()).cap_store
        await until(lambda: names.list("cluster/pay"), lambda entries: not entries)
        await orders.submit(orders.jobs)
        await orders.submit(orders.functions)
        for command in ("job", "ls", "orders"), ("job", "ls"), ("doctor",):
            await until(
                lambda command=command: asyncio.to_thread(fleet.ww, *command),
                lambda done: b"'cluster/pay'" in done.stdout,
            )
        await asyncio.sleep(outage_seconds)
        start_worker()
        assert await orders.failures(orders.jobs, orders.functions) == []
        assert Counter(name for (name,) in db.execute("SELECT name FROM payments")) == Counter(
            orders.payments
        )
        print(f"{len(orders.submitted)} jobs and functions made {len(orders.payments)} payments")
