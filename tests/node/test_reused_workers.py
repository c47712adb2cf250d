"""`isolation="account"`: which runs share a worker, and that none of them finds a trace of another."""

import asyncio
import contextlib
import os
import re
import select
import signal
from pathlib import Path

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from node_guests import CAP, EMPTY, SLEEPING, exiting
from tenant_cluster import TENANT, tenant_cluster
from waiting import can_read, until

from wetware import Node, exported
from wetware.process.reasons import Exited, Killed
from wetware.services.reuse_labels import label_with_grants
from wetware.spawn.options import Options
from wetware.wasm.isolation import idle_workers
from wetware.wasm.isolation.code import WorkerCodeCache
from wetware.wasm.isolation.guest import IsolatedGuest
from wetware.wasm.isolation.records import STILL_RUNNING
from wetware.wasm.isolation.workers import SPARE_WORKERS
from wetware.wasm.memory.dirty_pages import DIRTY_PAGE_SCANNER

BOTH_RESETS = pytest.mark.parametrize("scans", [True, False], ids=["scanned", "mapped again"])
DIRTYING = b"""(module (memory (export "memory") 20) (global $seen (mut i32) (i32.const 0))
  (func (export "_start") (local $at i32)
    (if (i32.or (global.get $seen) (i32.ne (memory.grow (i32.const 20)) (i32.const 20))) (then unreachable))
    (loop $next
      (if (i64.ne (i64.load (local.get $at)) (i64.const 0)) (then unreachable))
      (br_if $next (i32.lt_u (local.tee $at (i32.add (local.get $at) (i32.const 8))) (i32.const 2621440))))
    (global.set $seen (i32.const 1))
    (memory.fill (i32.const 0) (i32.const 170) (i32.const 2621440))))"""
"""Traps unless its memory is new, and then fills it."""
SECRET = bytes(each ^ 0x55 for each in range(256))
PLANTING_SOURCE = """
import asyncio, builtins, json, os, random, signal, socket, subprocess, sys, threading, time
secret = bytes(each ^ 0x55 for each in range(256))
json.planted = builtins.planted = secret
small, large = [secret + bytes(n) for n in range(500)], secret * 40_000
files = [open(path, "w") for path in ("a", "/tmp/a", "/mnt/data/a", "/usr/cache/a", "/tmp/.local/bin/a")]
subprocess.run(["python", "-c", "open('/tmp/b', 'w')"], check=True)
os.environ["PLANTED"] = "1"
os.chdir("/tmp")
listener = socket.create_server(("127.0.0.1", 8123))
threading.Thread(target=time.sleep, args=(999,), daemon=True).start()
random.seed(1)
found = await probe("memory")
late = asyncio.ensure_future(probe("late"))
await probe("started")
signal.signal(signal.SIGALRM, lambda *_: print("late alarm"))
signal.setitimer(signal.ITIMER_REAL, 30, 30)
print(found, end="", flush=True)
os._exit(0)
"""
INSPECTING_SOURCE = """
import builtins, json, os, random, signal, socket, sys, threading
answer = await probe("release")
paths = "a", "/tmp/a", "/tmp/b", "/mnt/data/a", "/usr/cache/a", "/tmp/.local/bin/a"
{
    "answer": answer, "memory": await probe("memory"),
    "objects": [hasattr(each, "planted") for each in (json, builtins)],
    "files": [path for path in paths if os.path.exists(path)], "descriptor": os.open("/tmp", os.O_RDONLY),
    "variables": dict(os.environ), "folder": os.getcwd(), "arguments": sys.argv, "input": sys.stdin.read(),
    "port": socket.socket().connect_ex(("127.0.0.1", 8123)), "threads": threading.active_count(),
    "signal": [repr(signal.getsignal(signal.SIGALRM)), signal.getitimer(signal.ITIMER_REAL)],
    "random": [random.random(), os.urandom(8)],
}
"""


@pytest.fixture
def used(monkeypatch):
    """List the pid of each guest's worker."""
    found, run = [], IsolatedGuest.run_in_worker

    def record(self, worker):
        if self.owner.root is None and "compil" not in self.owner.name:
            found.append(worker.pid)
        run(self, worker)

    # Faster code that arrives during a test would need new workers.
    monkeypatch.setattr(WorkerCodeCache, "_compile_in_background", lambda *_: None)
    monkeypatch.setattr(IsolatedGuest, "run_in_worker", record)
    return found


@pytest.fixture
async def node():
    async with Node(runners=1) as node:
        yield node


def idle_of(node):
    return node._parts[2].workers.used._idle


def is_in_memory(pid, content):
    """Return whether any private page of a process holds `content`, even one that it cannot access now."""
    maps = re.findall(r"(?ms)^(\w+)-(\w+) .*?^Anonymous:\s*(\d+)", Path(f"/proc/{pid}/smaps").read_text())
    with Path(f"/proc/{pid}/mem").open("rb", buffering=0) as memory:
        ranges = ((int(begin, 16), int(end, 16)) for begin, end, size in maps if int(size))
        return any(content in os.pread(memory.fileno(), min(b - a, 96 << 20), a) for a, b in ranges)


def descriptors_of(pid):
    found = []
    for each in Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            found.append(str(each.readlink()))
    return found


def status_of(pid, name):
    return re.search(rf"{name}:\s*(\w+)", Path(f"/proc/{pid}/status").read_text())[1]


async def run_empty(node, program=EMPTY, **options):
    return await (await node.spawn(program, **{"isolation": "account", **options})).monitor()


@pytest.mark.guarantee("reused-workers")
@pytest.mark.parametrize("scans", [True, pytest.param(False, marks=pytest.mark.slow)])
async def test_next_module_in_a_worker_gets_new_memory(node, used, scans, monkeypatch):
    if not scans:
        monkeypatch.setattr(DIRTY_PAGE_SCANNER, "is_supported", lambda: False)
    assert [await run_empty(node, DIRTYING) for _ in range(3)] == [Exited(0)] * 3
    assert len(set(used)) == 1
    assert status_of(used[0], "NoNewPrivs") == "1"


@pytest.mark.guarantee("reused-workers")
@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
@BOTH_RESETS
async def test_next_run_in_a_worker_sees_nothing_of_the_previous_one(node, used, scans, monkeypatch):
    if not scans:
        monkeypatch.setattr(DIRTY_PAGE_SCANNER, "is_supported", lambda: False)
    started, released = asyncio.Event(), asyncio.Event()

    async def probe(what):
        if what == "late":
            started.set()
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.Event().wait()
            await released.wait()
        elif what == "started":
            await started.wait()
        elif what == "release":
            released.set()
            await asyncio.sleep(0.01)
        return is_in_memory(used[-1], SECRET) if what == "memory" else what

    def run(source, **options):
        return node.run(source, isolation="account", capabilities={"probe": probe}, **options)

    clean = (await run(INSPECTING_SOURCE)).value
    worker, randoms = used[-1], [clean.pop("random")]
    assert (clean["memory"], clean["answer"]) == (False, "release")
    for _ in range(2):  # the second round starts from the image that the worker takes after some runs
        started.clear(), released.clear()
        planted = await run(PLANTING_SOURCE, env={"GIVEN": "1"}, args=["given"], stdin="unread")
        assert (planted.stdout, planted.stderr, used[-1]) == ("True", "", worker)
        looked = await run(INSPECTING_SOURCE)
        randoms.append(looked.value.pop("random"))
        assert (looked.value, looked.stdout, looked.stderr, used[-1]) == (clean, "", "", worker)
        # One socket is for the next run, and one for stacks.
        await until(lambda: sum("socket" in each for each in descriptors_of(worker)) == 2)
    assert len({each for pair in randoms for each in pair}) == 6
    has_pagemap = any("pagemap" in each for each in descriptors_of(worker))
    assert has_pagemap == DIRTY_PAGE_SCANNER.is_supported()


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_limits_hold_for_each_run_and_only_a_clean_exit_keeps_the_worker(node, used, tmp_path):
    async def keeps_worker(source, limit=None, **options):
        result = await node.run(source, isolation="account", **options)
        assert getattr(result.reason, "which", None) == limit, result
        return used[-1] in [idle.worker.pid for idle in idle_of(node)]

    assert await keeps_worker("1 / 0")
    spend = "import time\nend = time.process_time() + 0.1\nwhile time.process_time() < end: pass"
    assert [await keeps_worker(spend, limits={"cpu": 0.45}) for _ in range(5)] == [True] * 5
    assert not await keeps_worker("while True: pass", "cpu", limits={"cpu": 0.45})
    assert not await keeps_worker("while True: print('x' * 999)", "output", limits={"output": 5000})
    assert not await keeps_worker("b'x' * (1 << 30)", "memory")
    assert not await keeps_worker(
        "import subprocess; p = subprocess.Popen(['python', '-c', 'while 1: pass'])"
    )
    assert not await keeps_worker("1", dirs={"/data": tmp_path})


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
@pytest.mark.parametrize("imports", [[], ["fractions"]])
async def test_session_that_starts_in_a_used_worker_is_saved_and_resumed(imports, used, tmp_path):
    async with Node(data=tmp_path) as node:
        for _ in range(4):  # the worker then has an image of its own
            await node.run("1", isolation="account", imports=imports)
        worker = used[-1]
        as_in_a_run = {"memory": "256MiB", "descriptors": 64}
        async with node.interpreter(isolation="account", imports=imports, limits=as_in_a_run) as python:
            await python.run("x = 41")
            saved = await python.save()
        assert used[-1] == worker
        assert not idle_of(node)
        async with node.interpreter(isolation="account", start=saved) as python:
            assert (await python.run("import fractions; int(fractions.Fraction(x) + 1)")).value == 42


@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
@pytest.mark.parametrize("isolation", ["account", "process"])
async def test_calls_from_a_worker_keep_their_order(node, isolation):
    calls = []

    def record(number, padding=""):
        calls.append(number)
        return padding + "\ud7ffé"

    options = {"isolation": isolation, "capabilities": {"record": record}}
    assert (await node.run("await record(0, 'x' * 100_000)", **options)).value == "x" * 100_000 + "\ud7ffé"
    source = "import asyncio; len(await asyncio.gather(*(record(n) for n in range(1, 200))))"
    assert (await node.run(source, **options)).value == 199
    assert calls == list(range(200))


@pytest.mark.guarantee("host-memory")
@pytest.mark.slow
@NEEDS_PYTHON_GUESTS
async def test_replies_that_a_guest_leaves_unread_in_its_worker_pause_its_calls(node):
    calls = []

    def fetch():
        calls.append(None)
        return "x" * (1 << 20)

    begin = """
import asyncio, time
tasks = [asyncio.ensure_future(fetch()) for _ in range(32)]
for _ in range(2):  # the tasks make their calls, and the loop sends them
    await asyncio.sleep(0)
time.sleep(0.3)  # the worker receives meanwhile, but the guest takes no reply
"""
    options = {"isolation": "account", "capabilities": {"fetch": fetch}}
    running = asyncio.ensure_future(node.run(begin + "time.sleep(600)", **options))
    await until(lambda: calls and node.find(node.ps()[0].pid).connection._pipe.blocked)
    await asyncio.sleep(0.3)
    assert len(calls) <= 20  # the connection's `send_bytes`, and the sockets' buffers
    running.cancel()
    await asyncio.wait([running])
    finish = "tasks.pop(0).cancel()\n[len(each) >> 20 for each in await asyncio.gather(*tasks)]"
    assert (await node.run(begin + finish, **options)).value == [1] * 31


@pytest.mark.guarantee("reused-workers")
@pytest.mark.slow
async def test_worker_that_is_killed_while_its_exit_report_is_unread_is_not_kept(node, used, monkeypatch):
    await run_empty(node)
    kept = []
    monkeypatch.setattr(idle_workers.IdleWorkers, "keep", lambda _, worker, *__: kept.append(worker.close()))
    process = await node.spawn(EMPTY, isolation="account")
    poller = select.poll()
    poller.register(process.fiber.worker.connection, select.POLLRDHUP)
    assert poller.poll(CAP * 1000)  # the event loop must not read the report yet
    process.kill()
    assert (await process.monitor(), used[1], kept) == (Killed(), used[0], [])


@pytest.mark.slow
async def test_idle_workers_give_way_when_the_system_refuses_a_new_one(node):
    await run_empty(node)
    workers = node._parts[2].workers
    workers._requested_count += 1
    workers._on_worker_status(0, 0, STILL_RUNNING, [])
    await until(lambda: not idle_of(node))


@pytest.mark.guarantee("reused-workers")
async def test_only_runs_with_the_same_program_label_and_limits_share_a_worker(node, used):
    variants = [
        {},
        {"program": exiting(3)},
        {"isolation_label": "alice"},
        {"isolation_label": "bob"},
        {"limits": {"memory": 1 << 20}},
        {"limits": {"cpu": 9}},
    ]
    for options in [
        *variants,
        *variants,
        {"isolation": "process", "isolation_label": "bob"},
        {"isolation": "process"},
    ]:
        await run_empty(node, **options)
    assert used[:6] == used[6:12]
    assert len(set(used)) == 8
    await run_empty(node, limits={"deadline": 99}, env={"A": "b"})
    assert used[-1] == used[0]


def test_label_is_equal_only_for_the_same_grants():
    class Shop(dict):
        def buy(self):
            pass

    def label(**options):
        labelled = label_with_grants(Options(**{"isolation": "account", **options}))
        return labelled.isolation == "account" and labelled.isolation_label

    alice, bob, limited = Shop(), Shop(), exported(print, max_calls=1)

    def labels():
        objects = alice, bob, alice.buy, bob.buy, Shop, exported(print), limited
        others = (
            {},
            {"http": ["a.test"]},
            {"http": {"b.test"}},
            {"tcp": ["a.test:1"]},
            {"tcp": ["a.test:2"]},
            {"cap_store": True},
            {"view": True},
            {"executor": True},
            {"capabilities": {"b": alice}},
        )
        return [label(**each) for each in (*others, *({"capabilities": {"a": each}} for each in objects))]

    assert labels() == labels()
    assert len({*labels(), False}) == 17
    # Each of these objects is freed at once, so the next one usually has the same address.
    assert len({label(capabilities={"a": Shop()}) for _ in range(9)}) == 9
    assert not label(capabilities={"a": type("Slotted", (), {"__slots__": ()})()})


@pytest.mark.guarantee("reused-workers")
@pytest.mark.slow
async def test_accounts_never_share_a_worker_and_a_policy_can_forbid_or_require_reuse(tmp_path, used):
    policies = {
        "ada": TENANT,
        "bob": f'{TENANT}\nisolation = "account"',
        "eve": f'{TENANT}\nisolation = "process"',
    }
    async with tenant_cluster(tmp_path, **policies) as cluster:
        ada, bob, eve = [await cluster.login(name) for name in policies]

        async def workers(node, **options):
            used.clear()
            for _ in range(2):
                await run_empty(node, **options)
            return set(used)

        nodes = cluster.nodes[0], ada.node, bob.node, eve.node
        found = [await workers(node) for node in nodes]
        found += [await workers(bob.node, isolation=mode) for mode in ("shared", "process")]
        assert [len(each) for each in found] == [1, 1, 1, 2, 1, 2]
        assert len(set().union(*found)) == 8
        used.clear()
        for name, label in ("a", "x"), ("b", "x"), ("c", "y"):
            jobs = await ada.client.jobs(name)
            await jobs.use(EMPTY, isolation_label=label)
            await jobs.add(["job"])
            assert [done.ok async for done in jobs.results()] == [True]
        assert used[0] == used[1] != used[2]
        cluster.nodes[0].guests.revoke(ada.id, "")
        assert {str(idle.account.name) for idle in idle_of(cluster.nodes[0]) if idle.account} == {bob.id}


@pytest.mark.slow
async def test_idle_workers_count_towards_their_account_and_the_largest_account_loses_one(
    tmp_path, monkeypatch
):
    monkeypatch.setattr(idle_workers, "MAX_IDLE_WORKERS", 4)
    async with tenant_cluster(tmp_path, ada=f"{TENANT}\nlimits.processes = 1", bob=TENANT) as cluster:
        for name in cluster.keys:
            node = (await cluster.login(name)).node
            for label in "abcde":
                await run_empty(node, isolation_label=label)
        accounts = [idle.account.name for idle in idle_of(cluster.nodes[0])]
        assert accounts == [cluster.keys["ada"].peer, *[cluster.keys["bob"].peer] * 3]


@pytest.mark.guarantee("reused-workers")
@pytest.mark.slow
async def test_idle_worker_is_stopped_charged_and_gives_way(node, used):
    memory = node._parts[2].memory
    await run_empty(node)
    await until(lambda: status_of(used[0], "State") == "T")
    assert memory.committed == memory.idle == idle_of(node)[0].worker.held_bytes > 1 << 20
    assert (await run_empty(node), used[1]) == (Exited(0), used[0])
    await until(lambda: memory.committed == memory.idle > 0)
    memory.allowed = memory.committed
    async with await node.spawn(SLEEPING):
        await until(lambda: not Path(f"/proc/{used[0]}").exists())
    assert memory.committed == memory.idle == 0


@pytest.mark.slow
async def test_run_skips_workers_whose_death_is_not_yet_reported(node, used, monkeypatch):
    monkeypatch.setattr(idle_workers, "STOP_AFTER_SECONDS", 60)  # measuring it would reveal its death
    await run_empty(node)
    workers = node._parts[2].workers
    await until(lambda: len(workers._idle) == SPARE_WORKERS)
    report = workers._server._on_worker_status
    monkeypatch.setattr(
        workers._server,
        "_on_worker_status",
        lambda number, pid, status, files: status != STILL_RUNNING or report(number, pid, status, files),
    )
    for worker in (*workers._idle, *(each.worker for each in idle_of(node))):
        worker.signal(signal.SIGKILL)
        assert can_read(worker.connection, 60)
    async with asyncio.timeout(30):  # in a dead worker, the run would wait for the dropped report
        assert await run_empty(node) == Exited(0)
    assert used[0] != used[1]
    workers.used.retire_all()
    assert node._parts[2].memory.committed == 0


@pytest.mark.slow
async def test_worker_is_retired_when_it_is_old_idle_or_dead(node, used, monkeypatch):
    monkeypatch.setattr(idle_workers, "MAX_RUNS_PER_WORKER", 2)
    for _ in range(3):
        await run_empty(node)
    assert used[0] == used[1] != used[2]
    os.kill(used[2], signal.SIGKILL)
    await until(lambda: not idle_of(node))
    monkeypatch.setattr(idle_workers, "IDLE_SECONDS", 0.1)
    assert await run_empty(node) == Exited(0)
    await until(lambda: not Path(f"/proc/{used[3]}").exists())
    assert node._parts[2].memory.committed == 0
