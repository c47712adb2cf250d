"""A gateway and a client use all suitable nodes, avoid one that stops, and fit into a node's memory."""

import asyncio
import contextlib
import time
from types import SimpleNamespace

import httpx2
import pytest
from cluster_of_nodes import NodeFactory, all_see_all
from gateways import running_gateway
from port_servers import SCRIPTED
from waiting import until

from wetware import Node, Policy, connect
from wetware.errors import RemoteError
from wetware.gateway.server import HttpGateway
from wetware.gateway.sessions import ClusterBackend
from wetware.gateway.settings import Settings
from wetware.host.run_clock import RunClock
from wetware.tokens.client import TokenAdmin

pytestmark = pytest.mark.slow

SHARED = {"accounts": "all", "isolation": "shared"}


async def create(http, template=""):
    made = await http.post("/sandboxes", json={"templateID": template, "timeout": 3000})
    assert made.status_code == 201, made.text
    return made.json()["sandboxID"]


async def execute(http, sandbox, code):
    done = await http.post("/execute", json={"code": code}, headers={"e2b-sandbox-id": sandbox})
    assert (done.status_code, "ww: " in done.text, '"error"' in done.text) == (200, False, False), done.text
    return done.text


async def run_code(http, code, template="default", seconds=200):
    body = {"code": code, "language": "python", "run_timeout": seconds}
    done = await http.post(f"/templates/{template}/run_code", json=body)
    assert done.status_code == 200, done.text
    return done.json()["run_result"]


@pytest.fixture(autouse=True)
def stay_awake(monkeypatch):
    monkeypatch.setattr("wetware.kept.node.interpreter.DEFAULT_IDLE_SECONDS", 3000)


@pytest.fixture
async def world(tmp_path, monkeypatch, request):
    """Node 0 holds the store. The gateway and the client are connected to node 1."""
    monkeypatch.setattr("os.getloadavg", lambda: (0, 0, 0))
    monkeypatch.setattr("wetware.client.routing._OFFER_TIMEOUT_SECONDS", 200)
    monkeypatch.setattr("wetware.cluster_client.DIRECT_CONNECT_TIMEOUT_SECONDS", 200)
    monkeypatch.setattr("wetware.tokens.service.MAX_UNCONFIRMED_SECONDS", 200)
    monkeypatch.setattr("wetware.client.routing._PROBE_SECONDS", 200)
    monkeypatch.setattr("wetware.client.routing._AWAKE_SECONDS", 3000)
    monkeypatch.setattr("wetware.gateway.e2b.code._HEADERS_SECONDS", 200)
    nodes, clusters = [], []

    async def add_node(**options):
        (folder := tmp_path / str(len(nodes)) / "volume").mkdir(parents=True)
        (folder / "number").write_text(number := str(len(nodes)))
        node = Node(runners=1, data=None if nodes else tmp_path / "data", blob_dir=folder.parent / "blobs")
        nodes.append(await hosts.enter_async_context(node))
        options |= {"meta": [f"number={number}"], "volumes": {"own": folder}, "vote": not clusters}
        clusters.append(await place.start(node, **options))
        await all_see_all(clusters)

    def awake():
        return [len(keeper.awake) if (keeper := each.features.kept._keeper) else 0 for each in nodes]

    async with contextlib.AsyncExitStack() as hosts, NodeFactory(tmp_path) as place:
        await add_node()
        await (admin := TokenAdmin(nodes[0].features.tokens.admin())).set_template("default", SHARED)
        await add_node(**getattr(request, "param", {}))
        token = await admin.create_token("one")
        headers = {"x-api-key": token.secret}
        server = hosts.enter_context(contextlib.closing(HttpGateway(Settings(listen="127.0.0.1:0"))))
        async with (
            connect([clusters[1].address], runtime=place.runtime, timeout=200) as client,
            server.serving(ClusterBackend(client)),
            httpx2.AsyncClient(base_url=server.url, headers=headers, timeout=280, trust_env=False) as http,
        ):
            await client.nodes()
            yield SimpleNamespace(**locals())


@pytest.mark.guarantee("revoked-tokens")
async def test_work_spreads_over_suitable_nodes_and_each_checks_the_token(world):
    await world.add_node()
    await world.add_node(
        policy=Policy.parse('[login]\npolicy = "allow"\ngrant = "all"\nlimits = { memory = "100MiB" }')
    )
    await until(lambda: len(world.client.members) == 4)
    for unknown in "abcd":  # these are no load
        sent = await world.http.post("/execute", json={"code": "1"}, headers={"e2b-sandbox-id": unknown * 32})
        assert sent.is_error
    await asyncio.gather(*(create(world.http) for _ in range(6)))
    assert world.awake() == [2, 2, 2, 0]

    body = {"code": "import time; time.sleep(250)", "language": "python", "run_timeout": 280}
    runs = asyncio.gather(*(world.http.post("/run_code", json=body) for _ in range(3)))
    await until(lambda: [len(each.features.kept.gate()._processes()) for each in world.nodes] == [1, 1, 1, 0])
    assert all(each.features.tokens.service()._membranes for each in world.nodes[:3])
    await world.admin.revoke(world.token.id)
    assert [each.status_code for each in await runs] == [401] * 3


@pytest.mark.parametrize("world", [{"http": ["localhost:81"], "tcp": ["localhost:82"]}], indirect=True)
async def test_template_with_a_network_runs_only_on_nodes_with_the_hosts_of_the_home(world):
    await world.add_node(http=["localhost:81", "localhost:83"], tcp=["localhost:82"])
    await world.add_node(http=["localhost:83"], tcp=["localhost:82"])
    await world.add_node(http=["localhost:81", "localhost:82"])
    await until(lambda: len(world.client.members) == 5)
    await world.admin.set_template("online", {**SHARED, "network": True})
    await asyncio.gather(*(create(world.http, "online") for _ in range(4)))
    assert world.awake() == [0, 2, 2, 0, 0]
    await asyncio.gather(*(create(world.http) for _ in range(3)))
    assert world.awake() == [1, 2, 2, 1, 1]


@pytest.mark.parametrize("world", [{"http": ["localhost:81"]}], indirect=True)
async def test_hosts_of_the_home_are_still_required_while_it_stops(world):
    await world.add_node(http=["localhost:83"])
    await until(lambda: len(world.client.members) == 3)
    await world.admin.set_template("online", {**SHARED, "network": True})
    await create(world.http, "online")
    await world.nodes[1].features.kept.finish_work(0)
    refused = await world.http.post("/templates/online/run_code", json={"code": "", "language": "python"})
    assert (refused.status_code, "template's hosts" in refused.text) == (503, True)
    await world.add_node(http=["localhost:81"])
    await until(lambda: len(world.client.members) == 4)
    await create(world.http, "online")
    assert world.awake()[2:] == [0, 1]


async def test_template_with_a_volume_stays_unless_it_says_where(world):
    mounted, read = {**SHARED, "dirs": {"/v": "own"}}, "print(open('/v/number').read(), end='')"
    await world.admin.set_template("stays", mounted)
    await world.admin.set_template("placed", {**mounted, "where": ["number=0"]})
    await world.admin.set_template("nowhere", {**SHARED, "where": ["gpu=yes"]})
    await create(world.http)  # node 0 is now the less loaded one
    for template, number in ("stays", "1"), ("placed", "0"):
        assert (await run_code(world.http, read, template))["stdout"] == number
        box = world.client.sandboxes[(await world.client.sandboxes.create(template)).id]
        await box.pause()
        async with connect([world.clusters[1].address], runtime=world.place.runtime, reconnect=False) as new:
            assert (await new.sandboxes[box.id].run(read)).stdout == number
    with pytest.raises(RemoteError, match="number=0"):  # the node checks it, and not only the client
        await (await world.client.reached()).sandboxes.create("placed")
    for path in "/sandboxes", "/templates/nowhere/run_code":
        body = {"code": "", "language": "python"} if "run" in path else {"templateID": "nowhere"}
        assert "gpu=yes" in (await world.http.post(path, json=body)).json()["message"]


async def test_requests_leave_a_stopping_node_and_each_runs_once(world, monkeypatch):
    monkeypatch.setattr("wetware.kept.extension.MAX_GRACE_SECONDS", 200)
    sandbox, box = (
        await create(world.http),
        world.client.sandboxes[(await world.client.sandboxes.create()).id],
    )
    assert world.awake() == [0, 2]
    await execute(world.http, sandbox, "x = 41000")
    command, gate = (
        await box.commands._start(["python", "-c", "input()"], 200),
        world.nodes[1].features.kept.gate(),
    )
    gate.cores = 0
    queued = asyncio.gather(execute(world.http, sandbox, "x += 500"), box.run("import os; os.mkdir('once')"))
    await until(lambda: gate.waiting == 2)
    stopping = asyncio.create_task(world.clusters[1].drain(200))
    await gate.closed.wait()
    assert (await run_code(world.http, "print(1)"))["stdout"] == "1\n"
    await create(world.http)
    await command.write("\n")
    assert (await command.wait(), await stopping, (await queued)[1].ok) == (0, [], True)
    assert "42000" in await execute(world.http, sandbox, "x + 500")
    assert world.awake() == [3, 0]


@pytest.mark.parametrize("template", ["isolated", "default"])
async def test_idle_sandboxes_of_any_account_sleep_for_one_that_grows(tmp_path, template):
    async with running_gateway(tmp_path) as gateway, gateway.client() as ada:
        idle, kept = await create(ada, template), gateway.node.features.kept
        await execute(ada, idle, "x = b'a' * 30_000_000")
        async with gateway.client(await gateway.new_token()) as bob:
            await execute(bob, growing := await create(bob, template), "None")
            memory = kept.gate().executor.memory
            await until(lambda: memory.committed > 25_000_000)  # a worker replies first
            memory.allowed = max(memory.committed * 3 // 2, 70 << 20)
            await execute(bob, growing, f"y = b'b' * {memory.allowed - memory.committed + (10 << 20)}")
            await until(lambda: idle not in [each.id for each in kept.keeper().awake])
            await execute(bob, growing, "del y")
        assert "30000000" in await execute(ada, idle, "x.count(b'a')")


@pytest.mark.parametrize("template", ["default", "isolated"])
async def test_time_in_which_the_node_holds_a_run_does_not_count(gateway, template, monkeypatch):
    def held_clock(process, *arguments):
        process.executor.hold(process, held=True)
        started.set_result(process)
        return RunClock(process, *arguments)

    started = asyncio.Future()
    monkeypatch.setattr("wetware.tokens.scripts.RunClock", held_clock)
    async with gateway.client() as http:
        running = asyncio.create_task(run_code(http, "while True: pass", template, 0.5))
        await asyncio.wait([started, running], return_when=asyncio.FIRST_COMPLETED)
        process = started.result()
        assert not (await asyncio.wait([running], timeout=1))[0]
        process.executor.hold(process, held=False)
        assert (await running)["status"] == "TimeLimitExceeded"


async def test_fork_and_queued_command_finish_on_a_node_that_is_short_of_everything(world, monkeypatch):
    box = world.client.sandboxes[(await world.client.sandboxes.create()).id]
    gate = world.nodes[1].features.kept.gate()
    gate.cores = 0
    running = asyncio.create_task(box.commands.run(["python", "-c", "while True: pass"], timeout=0.01))
    await until(lambda: gate.waiting)
    assert not (await asyncio.wait([running], timeout=0.1))[0], "the queue counts against the timeout"
    gate.cores = 1
    assert (await running).reason.which == "deadline"
    with monkeypatch.context() as short:
        short.setattr(gate, "cores", 0)
        short.setattr("wetware.sandbox.commands.elapsed_cap", lambda _: 0.01)
        assert (await box.commands.run(["python", "-V"], timeout=200)).reason.which == "node-cpu"
    monkeypatch.setattr(type(gate.memory), "is_short", True)
    monkeypatch.setattr("wetware.host.run_gate._MAX_START_INTERVAL_SECONDS", 3000)
    assert (await asyncio.wait_for(box.fork(), 200)).id != box.id


async def test_node_that_could_not_be_dialled_gets_work_again(world, monkeypatch):
    monkeypatch.setattr("wetware.client.routing._RESTART_SECONDS", 200)
    await world.admin.set_template("placed", {**SHARED, "where": ["number=0"]})
    world.client._others[world.clusters[0].me] = None  # as after a dial during its restart
    world.server._guard._sessions.backend.router._avoided.entries[str(world.clusters[0].me)] = (
        time.monotonic() - 3,
        True,
    )
    assert (await run_code(world.http, "print(1)", "placed"))["stdout"] == "1\n"


async def test_ports_are_served_through_a_node_that_does_not_run_the_sandbox(world):
    await world.admin.set_template("far", {**SHARED, "where": ["number=0"], "public_ports": True})
    sandbox = await create(world.http, "far")
    start = (
        f"import subprocess; subprocess.Popen(['python', '-c', {SCRIPTED!r}], stdout=-1).stdout.readline()"
    )
    await execute(world.http, sandbox, start)
    assert world.awake() == [1, 0]
    host, body = {"host": f"8000-{sandbox}.localhost"}, b"HTTP/1.0 200 OK\r\n\r\n" + bytes(3 << 20)
    await until(lambda: world.http.get("/", headers=host), lambda answer: answer.is_success)
    assert (await world.http.post("/say", headers=host, content=body)).content == bytes(3 << 20)
    assert (await world.http.post("/early", headers=host, content=body)).text == "no"
    await world.http.post(f"/sandboxes/{sandbox}/pause")
    assert "is paused" in (await world.http.get("/", headers=host)).text
