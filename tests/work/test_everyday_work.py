"""What users of task queues and workflow engines expect of jobs and durable functions."""

import asyncio
import datetime as dt
import uuid
from decimal import Decimal

import pytest
from guests_fixtures import PYTHON_GUESTS

import wetware
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import LocalError
from wetware.process.reasons import Exited, Shutdown
from wetware.tokens.client import TokenAdmin

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

PATIENCE = 3000


@pytest.fixture
def where(tmp_path):
    return {"ns": "everyday", "runtime": RuntimeDirectory(tmp_path / "run")}


@pytest.fixture
async def node(tmp_path, where):
    async with wetware.Node(data=tmp_path / "data") as node, wetware.Cluster(node, **where):
        yield node


def invoice(order):
    import dataclasses
    import uuid

    @dataclasses.dataclass
    class Invoice:
        number: object
        lines: set

    return Invoice(uuid.UUID(int=1), {*order, tax})  # noqa: F821 - from `values`


async def test_inputs_and_values_keep_their_types(node):
    order, values = [Decimal("1.50"), dt.date(2027, 1, 2)], {"tax": Decimal("0.2")}
    expected = {"number": uuid.UUID(int=1), "lines": {*order, Decimal("0.2")}}
    await (jobs := await node.jobs("invoices")).use(invoice, values=values)
    await jobs.add({"a": order})
    assert (await jobs.result("a", wait=PATIENCE)).value == expected
    name = await node.functions.start(invoice, order, values=values)
    assert (await node.functions.result(name, wait=PATIENCE)).value == expected


async def test_job_waits_for_its_time_and_hints_name_its_own_options(node):
    await (jobs := await node.jobs("calls")).use("import urllib.request as u; u.urlopen('http://a.test')")
    for key, days in ("later", 1), ("missed", -1):
        await jobs.add([key], delay=dt.datetime.now(dt.UTC) + dt.timedelta(days))
    assert "network=True" in (await jobs.result("missed", wait=PATIENCE)).stderr
    assert await jobs.result("later", wait=0.05) is None
    assert await jobs.result("unknown", wait="1 day") is None
    with pytest.raises(LocalError, match="a zone"):
        await jobs.add(["naive"], delay=dt.datetime.fromisoformat("2027-01-01"))

    def add(x, y):
        return x + y

    with pytest.raises(LocalError, match="one parameter"):
        await jobs.use(add)


@pytest.mark.parametrize("kind", ["function", "job"])
async def test_only_a_functions_call_goes_to_the_next_worker_with_its_key(node, where, kind):
    keys = asyncio.Queue()

    async def hang():
        keys.put_nowait(wetware.idempotency_key())
        await asyncio.Future()

    spec = {"capabilities": {"pay": "cluster/pay"}, "call_timeout": None, "limits": {"deadline": PATIENCE}}
    if kind == "function":
        await (work := node.functions).start("async def f(): return await pay()", name="a", **spec)
    else:
        await (work := await node.jobs("payments")).use("await pay()", **spec)
        await work.add(["a"])
    async with wetware.connect(timeout=PATIENCE, **where) as worker:
        await (await worker.reached()).cap_store.set("cluster/pay", wetware.exported(hang))
        key = await keys.get()
    await node.cap_store.set("cluster/pay", wetware.exported(wetware.idempotency_key))
    done = await work.result("a", wait=PATIENCE)
    assert (done.ok, done.value) == ((True, key) if kind == "function" else (False, None)), done.stderr


async def test_embedded_node_finds_its_work_after_a_restart(tmp_path, caplog):
    where = {"runtime": RuntimeDirectory(tmp_path / "run"), "multicast": False}
    for new_jobs in 1, 0:
        async with wetware.Node(data=tmp_path / "data") as node, wetware.Cluster(node, **where) as cluster:
            assert await (await node.jobs("mail")).add(["ada"]) == new_jobs
            async with wetware.Node(data=tmp_path / "data") as twin:
                assert wetware.Cluster(twin, **where).me != cluster.me
    assert "another node is using" in caplog.text


@pytest.mark.parametrize(("grace", "seconds", "reason"), [(PATIENCE, 1, Exited(0)), (0, 999, Shutdown())])
async def test_embedded_node_gives_its_jobs_a_grace(tmp_path, where, monkeypatch, grace, seconds, reason):
    monkeypatch.setattr("wetware.work.node.claimer.GRACE_SECONDS", grace)
    monkeypatch.setattr("wetware.work.node.claimer.LAST_WRITES_SECONDS", PATIENCE)
    started = asyncio.Event()
    async with wetware.Node(data=tmp_path / "data") as node, wetware.Cluster(node, **where):
        await node.cap_store.set("cluster/start", started.set)
        jobs = await node.jobs("mail")
        await jobs.use(
            "import time; await start(); time.sleep(item)", capabilities={"start": "cluster/start"}
        )
        await jobs.add({"ada": seconds})
        await started.wait()
    async with wetware.Node(data=tmp_path / "data") as node, wetware.Cluster(node, **where):
        assert (await (await node.jobs("mail")).result("ada", wait=PATIENCE)).reason == reason


def test_volume_of_a_job_is_writable_unless_it_says_ro(fleet, tmp_path):
    (volume := tmp_path / "volume").mkdir()
    (program := tmp_path / "write.py").write_text("open('/d/' + item, 'w').close()")
    fleet.start("--data", str(tmp_path / "node"), "--volume", f"v={volume}")
    for name, mode in ("default", ""), ("ro", ":ro"):
        fleet.ww("job", "use", name, str(program), "--volume", f"v:/d{mode}", code=0)
        fleet.ww("job", "add", name, name, code=0)
        logs = fleet.ww("job", "logs", name, name, "--follow")
    assert b"Error" in logs.stdout + logs.stderr
    assert [each.name for each in volume.iterdir()] == ["default"]


WRITER = """
import pathlib
async def write():
    try:
        open("/ro/new", "w")
    except OSError:
        pathlib.Path("/rw/KIND").write_text(open("/ro/old").read())
"""


async def test_read_only_volume_refuses_the_writes_of_services_functions_and_sandboxes(tmp_path, where):
    volumes = {name: tmp_path / name for name in ("a", "b")}
    for folder in volumes.values():
        folder.mkdir()
    (tmp_path / "a/old").write_text("read")
    (program := tmp_path / "service.py").write_text(
        WRITER.replace("KIND", "service") + "import asyncio, time; asyncio.run(write()); time.sleep(9999)"
    )
    dirs = {"/ro": "a:ro", "/rw": "b:rw"}
    async with (
        wetware.Node(data=tmp_path / "data") as node,
        wetware.Cluster(node, volumes=volumes, **where),
        wetware.connect(timeout=PATIENCE, **where) as client,
    ):
        name = await client.functions.start(WRITER.replace("KIND", "function"), dirs=dirs)
        assert (await client.functions.wait(name)).ok
        reached = await client.reached()
        await TokenAdmin(reached).set_template("reader", {"accounts": "all", "dirs": dirs})
        sandbox = reached.sandboxes[(await reached.sandboxes.create("reader")).id]
        assert (await sandbox.run(WRITER.replace("KIND", "sandbox") + "await write()")).ok
        await sandbox.kill()
        await (await client.service("reader")).run(program, dirs=dirs)
        while not any((tmp_path / name).exists() for name in ("a/new", "b/service")):  # noqa: ASYNC110
            await asyncio.sleep(0.05)
    assert [each.name for each in volumes["a"].iterdir()] == ["old"]
    assert sorted(each.name for each in volumes["b"].iterdir()) == ["function", "sandbox", "service"]


@pytest.mark.slow
async def test_kept_sandbox_replaces_its_input_after_a_pause_but_its_fork_does_not(tmp_path):
    (volume := tmp_path / "volume").mkdir()
    where = {"ns": "inputs", "runtime": RuntimeDirectory(tmp_path / "run")}
    async with (
        wetware.Node(data=tmp_path / "data") as node,
        wetware.Cluster(node, volumes={"v": volume}, **where),
        wetware.connect(timeout=PATIENCE, **where) as client,
    ):
        reached = await client.reached()
        await TokenAdmin(reached).set_template("writer", {"accounts": "all", "dirs": {"/v": "v:rw"}})
        sandbox = reached.sandboxes[(await reached.sandboxes.create("writer")).id]
        assert (await sandbox.run("", files={"/v/a": "1"})).ok
        await sandbox.pause()  # two of them cannot use the volume at once
        fork = reached.sandboxes[(await sandbox.fork()).id]
        with pytest.raises(wetware.WetwareError, match="other content"):
            await fork.run("", files={"/v/a": "2"})
        await fork.pause()
        await sandbox.resume()
        assert (await sandbox.run("", files={"/v/a": "3"})).ok
    assert (volume / "a").read_text() == "3"
