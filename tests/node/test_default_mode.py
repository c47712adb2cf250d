"""Without a mode, every way to run code uses a worker, which only runs of the same code and grants share."""

import asyncio
import os
import signal
import subprocess
import sys

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from node_guests import EMPTY, SLEEPING, environment, exiting
from spawn_paths import MARKER, PATHS, spawn_paths
from tenant_cluster import TENANT, tenant_cluster
from waiting import until

import wetware
from wetware import Node
from wetware.errors import LocalError
from wetware.host.executor import Executor
from wetware.schema.core_capnp import SpawnRequest
from wetware.spawn.options import Options
from wetware.spawn.wire import new_spawn_request
from wetware.wasm.isolation.code import WorkerCodeCache
from wetware.wasm.isolation.guest import IsolatedGuest
from wetware.wasm.isolation.worker_handle import Worker
from wetware.wasm.isolation.workers import Workers

pytestmark = pytest.mark.default_isolation
CROWD = """
import asyncio, resource, wetware

class Counter:
    def add(self):
        return 1

async def main():
    resource.setrlimit(resource.RLIMIT_NOFILE, (1024, 1024))
    async with wetware.Node() as node:
        actors = []
        try:
            while len(actors) < 1000:
                actors.append(await node.actor(Counter))
                assert await actors[-1].add() == 1
        except wetware.errors.LimitError as error:
            print(error)
        assert all([await each.add() for each in actors])

asyncio.run(main())
"""


class Counter:
    def add(self):
        return 1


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
def started(monkeypatch):
    """List whether each new process has a worker."""
    found, start = [], Executor.start

    def record(self, plan):
        found.append(plan.isolated is not None)
        return start(self, plan)

    monkeypatch.setattr(Executor, "start", record)
    return found


def pattern_of(workers):
    """Replace each pid by the position of its first use."""
    return [workers.index(each) for each in workers]


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
@pytest.mark.guarantee("process-isolation")
@pytest.mark.parametrize("switch", ["", "shared"], ids=["default", "switched"])
async def test_every_path_has_the_default_of_the_node(switch, tmp_path, monkeypatch):
    monkeypatch.setenv("WW_ISOLATION", switch)
    async with spawn_paths(tmp_path) as world:
        paths = PATHS.keys() - {"template"}  # its driver names a mode
        found = {path: (await world.plan(path)).get("isolated") is not None for path in sorted(paths)}
        assert found == dict.fromkeys(paths, not switch)
        assert (await world.plan("template", isolation="process"))["isolated"]


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
async def test_explicit_shared_mode_holds_on_every_path_and_for_children(tmp_path):
    async with spawn_paths(tmp_path, isolation="shared") as world:
        for path in sorted(PATHS):
            options = {} if path == "guest" else {"isolation": "shared"}
            assert (await world.plan(path, **options)).get("isolated") is None, path


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
@pytest.mark.guarantee("process-isolation")
async def test_actors_schedules_sandboxes_and_commands_get_workers(tmp_path, started):
    async def schedule():
        await (jobs := await client.jobs("q")).use("item", env={MARKER: "scheduled"})
        world.name, world.started = "scheduled", asyncio.Future()
        await jobs.schedule("often", item=1, every=1)
        await world.started
        await jobs.clear()

    async def actor(spawner):
        await (await spawner.actor(Counter)).add()

    async def durable_actor(spawner):
        await spawner.actors.register(Counter)
        await spawner.actors["Counter"]["key"].add()

    async def sandbox():
        async with wetware.AsyncSandbox(cluster=client) as box:
            await box.run("1")

    (program := tmp_path / "empty.wat").write_bytes(EMPTY)
    async with spawn_paths(tmp_path) as world, Node(data=tmp_path / "own") as node:
        client = world.client
        ways = {
            "actor": lambda: actor(node),
            "actor on a cluster": lambda: actor(client),
            "durable actor": lambda: durable_actor(node),
            "durable actor on a cluster": lambda: durable_actor(client),
            "sandbox on a cluster": sandbox,
            "ww run": lambda: world.ww("run", program),
            "schedule": schedule,
        }
        for name, way in ways.items():
            started.clear()
            await way()
            assert set(started) == {True}, name


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
@pytest.mark.guarantee("reused-workers")
async def test_runs_share_a_worker_only_with_the_same_source_files_and_grants(used):
    one, other = {"f": lambda: 1}, {"f": lambda: 2}
    runs = [
        ("1", {}),
        ("2", {}),
        ("1", {"values": {"n": 5}}),
        ("1", {"files": {"a.py": "1"}}),
        ("1", {"files": {"a.py": "2"}}),
        ("1", {"files": {"a.py": b"1"}}),
        ("1", {"capabilities": one}),
        ("1", {"capabilities": other}),
        ("1", {"capabilities": one}),
        *[("1", {"files": {"large": bytes(2 << 20)}})] * 2,
        ("1", {"isolation": "auto"}),
        *(("1", {"env": {"KEY": key}}) for key in "aba"),
    ]
    async with Node() as node:
        for source, options in runs:
            assert (await node.run(source, **options)).ok
        async with node.interpreter() as python:
            await python.run("1")
    assert pattern_of(used) == [0, 1, 0, 3, 4, 3, 6, 7, 6, 9, 10, 11, 12, 13, 12, 15]


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
@pytest.mark.guarantee("reused-workers")
async def test_jobs_share_a_worker_only_with_the_same_account_source_and_grants(tmp_path, used):
    async with tenant_cluster(tmp_path, ada=TENANT, bob=TENANT) as cluster:
        ada, bob = (await cluster.login("ada")).client, (await cluster.login("bob")).client
        await ada.secrets.set("key", "value")
        secret = {"secrets": {"KEY": "key"}}
        uses = [(ada, "item", {}), (ada, "[item]", {}), (bob, "item", {}), (ada, "item", secret)]
        for number, (client, source, options) in enumerate(uses):
            await (jobs := await client.jobs(f"q{number}")).use(source, **options)
            for key in "ab":
                await jobs.add([key])
                assert (await jobs.result(key, wait=120)).ok
        await ada.secrets.set("key", "rotated")
        await jobs.add(["c"])
        assert (await jobs.result("c", wait=120)).ok
    assert pattern_of(used) == [0, 0, 2, 2, 4, 4, 6, 6, 8]


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
@pytest.mark.guarantee("reused-workers")
async def test_children_of_a_run_reuse_a_worker_only_if_it_has_asked_for_that(monkeypatch):
    pids, run = [], IsolatedGuest.run_in_worker

    def record(self, worker):
        if self.owner.name == "child":
            pids.append(worker.pid)
        run(self, worker)

    monkeypatch.setattr(WorkerCodeCache, "_compile_in_background", lambda *_: None)
    monkeypatch.setattr(IsolatedGuest, "run_in_worker", record)
    source = """from wetware.guest import connect
async with connect() as host:
    await (await host.spawn(program, name="child")).wait()"""
    async with Node() as node:
        for mode in None, None, "account", "account":
            result = await node.run(source, values={"program": EMPTY}, executor=True, isolation=mode)
            assert result.ok, result.stderr
    assert pattern_of(pids) == [0, 1, 2, 2]


@pytest.mark.slow
async def test_job_waits_for_another_node_if_its_own_refuses_workers(tmp_path, monkeypatch):
    async def refuse(self, *, components):
        self._on_answer("it is a test")
        await check_system(self, components=components)

    check_system = Workers.check_system
    monkeypatch.setattr(Workers, "check_system", refuse)
    monkeypatch.setattr(Workers, "prefork", lambda *_, **__: None)
    async with tenant_cluster(tmp_path, ada=TENANT) as cluster:
        await (jobs := await (await cluster.login("ada")).client.jobs("q")).use(EMPTY)
        await jobs.add(["a"])
        while not (reasons := await jobs.waiting()):  # noqa: ASYNC110 - nothing announces them
            await asyncio.sleep(0.05)
        assert "cannot confine programs" in reasons[0].reason


@pytest.mark.slow
@pytest.mark.guarantee("reused-workers")
async def test_only_runs_of_one_program_and_account_share_a_worker_on_a_cluster(tmp_path, used):
    async with tenant_cluster(tmp_path, ada=TENANT, bob=TENANT) as cluster:
        ada, bob = (await cluster.login("ada")).node, (await cluster.login("bob")).node
        for node, program in (ada, EMPTY), (bob, EMPTY), (ada, exiting(0)), (ada, EMPTY):
            assert (await node.run(program)).ok
        for _ in range(2):  # it could receive capabilities later
            await (await ada.spawn(EMPTY)).wait()
    assert pattern_of(used) == [0, 1, 2, 0, 4, 5]


@pytest.mark.slow
@pytest.mark.parametrize(("switch", "expected"), [("", [1, 1, 1, 0]), ("shared", [0, 0, 1, 0])])
async def test_node_applies_its_default_to_clients_that_name_none(switch, expected, tmp_path, monkeypatch):
    monkeypatch.setenv("WW_ISOLATION", switch)
    requests = [{}, {"isolated": True, "may_share": True}, {"isolated": True}, {"shared": True}]
    async with tenant_cluster(tmp_path, ada=TENANT) as cluster:
        executor = (await cluster.login("ada")).node.executor
        for fields, isolated in zip(requests, expected, strict=True):
            (request := SpawnRequest.new(**fields)).program.bytecode = EMPTY
            assert (await executor.spawn(request=request)).isolated == isolated


def test_request_without_a_mode_asks_an_earlier_node_for_a_worker(monkeypatch):
    monkeypatch.setenv("WW_ISOLATION", "shared")  # a client's switch must not decide
    spawner = type("Spawner", (), {"session": None})
    request = new_spawn_request(Options(), spawner, output="null", inherits=False)
    assert (request.isolated, request.may_share, request.shared) == (True, True, False)


async def test_switch_accepts_only_shared(monkeypatch):
    monkeypatch.setenv("WW_ISOLATION", "none")
    async with Node(runners=1) as node:
        with pytest.raises(LocalError, match="invalid WW_ISOLATION 'none': use 'shared'"):
            await node.spawn(EMPTY)


@pytest.mark.slow
async def test_idle_worker_is_rarely_measured(monkeypatch):
    measured, measure = [], Worker.measure
    monkeypatch.setattr(Worker, "measure", lambda worker: measured.append(worker) or measure(worker))

    def is_sampled():
        measured.clear()
        node._parts[2].workers._sample_timer.cancel()
        node._parts[2].workers._sample_usage()
        return bool(measured)

    async with Node(runners=1) as node:
        process = await node.spawn(SLEEPING)
        await process.wait_for_worker()
        os.kill((worker := process.fiber.worker).pid, signal.SIGSTOP)
        await until(lambda: worker.state() == "parked")
        await until(lambda: not is_sampled())
        assert sum(is_sampled() for _ in range(100)) == 1  # the kernel can still add huge pages
        before = worker.cpu_ns()
        os.kill(worker.pid, signal.SIGCONT)  # the node is not told, as with a worker that claims to be idle
        await until(lambda: worker.cpu_ns() > before and measured)


@NEEDS_PYTHON_GUESTS
@pytest.mark.nightly
def test_1000_actors_under_1024_open_files_end_with_the_remedy(tmp_path):
    (script := tmp_path / "crowd.py").write_text(CROWD)
    done = subprocess.run(
        [sys.executable, script], env=environment(), capture_output=True, text=True, check=False
    )
    assert (done.returncode, done.stderr) == (0, "")
    assert 'raise `ulimit -Hn`, or use isolation="shared"' in done.stdout
