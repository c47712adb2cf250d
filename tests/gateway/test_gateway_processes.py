"""`ww gateway --processes`. Connections go to the processes in turn, so each request here opens a new one."""

import asyncio
import contextlib
import json
import os
import re
import signal
import socket
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import httpx2
import pytest
from gateways import gateway_process, running_gateway
from node_fleet import START
from waiting import block_until

from wetware.cli.gateway import plan
from wetware.errors import BrokenError
from wetware.gateway import handover, sessions
from wetware.tokens.service import TokenService
from wetware.wasm.memory import node_memory

pytestmark = pytest.mark.usefixtures("real_processes")


class Client:
    def __init__(self, gateway, token=None):
        self.gateway, self.token = gateway, token or gateway.environment["E2B_API_KEY"]
        self.sent = 0

    def send(self, method, path, headers=None, **options):
        headers = headers or {"x-api-key": self.token}
        url = self.gateway.url + path
        self.sent += 1
        return httpx2.request(
            method, url, headers=headers, timeout=280, trust_env=False, verify=False, **options
        )

    def patiently(self, method, path, headers=None, **options):
        """Repeat a request while the gateway says so."""
        tries = (self.send(method, path, headers, **options) for _ in range(1000))
        return next(each for each in tries if each.status_code != 503)

    def create(self):
        made = self.patiently("POST", "/sandboxes", json={"timeout": 3000}).json()
        return made["sandboxID"], {"x-access-token": made["envdAccessToken"]}

    def value(self, access, code):
        events = self.patiently("POST", "/execute", access, json={"code": code}).text.splitlines()
        return next((each["text"] for each in map(json.loads, events) if each["type"] == "result"), events)

    def metric(self, name):
        url = re.search(r"metrics at (\S+)", self.gateway.log())[1]
        text = httpx2.get(url, timeout=280, trust_env=False, verify=False).text
        [value] = re.findall(rf"(?m)^wetware_{re.escape(name)} (\S+)$", text) or ["nan"]  # not reported yet
        return float(value)

    def mcp(self, method, **fields):
        headers = {"x-api-key": self.token, "accept": "application/json, text/event-stream"}
        body = {"jsonrpc": "2.0", "method": method, **fields}
        return self.send("POST", "/mcp", {**headers, "mcp-session-id": "client"}, json=body)

    def tool(self, code):
        arguments = {"name": "run_python", "arguments": {"source": code, "session": "s"}}
        return self.mcp("tools/call", id=7, params=arguments).text


def descendants(pid):
    listed = " ".join(each.read_text() for each in Path(f"/proc/{pid}/task").glob("*/children")).split()
    return [each for child in listed for each in (int(child), *descendants(child))]


def processes_of(gateway):
    """Return the pid of each process by its number."""
    children = Path(f"/proc/{gateway.process.pid}/task/{gateway.process.pid}/children").read_text().split()
    return {int(Path(f"/proc/{each}/cmdline").read_text().split("\0")[-5]): int(each) for each in children}


def is_running(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except OSError:
        return False


@pytest.mark.nightly
def test_processes_act_as_one_gateway_through_kills_and_a_restart(fleet):
    sizes = "--blob-space", "40GiB", "--max-memory", "4GiB"
    with gateway_process(fleet.env, "--processes", 2, "--metrics", "127.0.0.1:0", *sizes) as gateway:
        client = Client(gateway)
        assert "1000 requests per second" in gateway.log()
        assert "not divided" in gateway.log()
        fleet.ww("template", "set", "default", "-", stdin=b'accounts = "all"\nidle = 3000', code=0)
        boxes = [client.create() for _ in range(2)]  # one in each process
        for _, access in boxes:
            assert [client.value(access, "n = globals().get('n', 0) + 1; n") for _ in "ab"] == ["1", "2"]
        block_until(lambda: client.metric("gateway_request_seconds_count") == client.sent)
        whole = {"blob_space_max_bytes": 40 << 30, "memory_max_bytes": 4 << 30, "store_voters": 1}
        whole |= {"cluster_sandboxes": 2, "awake_sandboxes": 2}
        block_until(lambda: {name: client.metric(name) for name in whole} == whole)

        client.tool("word = 'kept'")
        with ThreadPoolExecutor(1) as pool:
            call = pool.submit(client.tool, "import time; time.sleep(100)")
            block_until(lambda: client.metric("gateway_active_requests") == 1)

            def cancel_through_the_other_process():
                client.mcp("notifications/cancelled", params={"requestId": 7})
                client.send("GET", "/health")
                return call.done()

            block_until(cancel_through_the_other_process)
            assert "result" not in call.result()
        assert all("keptkept" in client.tool("word * 2") for _ in "ab")

        for sandbox, _ in boxes:
            client.send("POST", f"/sandboxes/{sandbox}/pause").raise_for_status()
        block_until(lambda: client.metric("awake_sandboxes") <= 1)  # late metrics repeat earlier figures
        counted = client.metric("gateway_request_seconds_count")
        for restarts, number in enumerate((2, 1), 1):
            os.kill(processes_of(gateway)[number], signal.SIGKILL)
            block_until(lambda restarts=restarts: client.metric("gateway_process_restarts_total") == restarts)
            block_until(lambda: client.metric("gateway_healthy") == 1)
        assert client.metric("gateway_request_seconds_count") == counted
        assert [client.value(access, "n += 1; n") for _, access in boxes] == ["3", "3"]
        status = json.loads(fleet.ww("kv", "status", "--ns", "gateway", "--json", code=0).stdout)
        assert len(status["nodes"]) == 1

        everyone = descendants(gateway.process.pid)
        for pid in *processes_of(gateway).values(), gateway.process.pid:  # as Ctrl-C does
            os.kill(pid, signal.SIGINT)
        assert gateway.process.wait(280) == 0, gateway.log()
        block_until(lambda: not any(map(is_running, everyone)))
        assert "Traceback" not in gateway.log()

    with gateway_process(fleet.env, "--no-token") as gateway:
        client = Client(gateway, client.token)
        assert [client.value(access, "n") for _, access in boxes] == ["3", "3"]


@pytest.mark.slow
def test_processes_of_a_cluster_start_no_nodes_see_a_revocation_and_die_with_their_parent(fleet, tmp_path):
    fleet.start("--data", str(tmp_path / "node"))
    token = json.loads(fleet.ww("token", "create", "backend", "--json", code=0).stdout)["token"]
    with gateway_process(fleet.env, "--cluster", "--processes", 2) as gateway:
        client = Client(gateway, token)
        assert [client.patiently("GET", "/v2/sandboxes").status_code for _ in "ab"] == [200, 200]
        assert len(list(Path(fleet.env["WW_RUNTIME"], "nodes").glob("*.json"))) == 1
        fleet.ww("token", "revoke", "backend", code=0)
        assert [client.patiently("GET", "/v2/sandboxes").status_code for _ in "ab"] == [401, 401]
        everyone = descendants(gateway.process.pid)
        assert len(everyone) == 2
        gateway.process.kill()
        block_until(lambda: not any(map(is_running, everyone)))


@pytest.mark.slow
def test_gateway_fails_if_a_process_cannot_start(fleet):
    words = "gateway", "--listen", "127.0.0.1:0", "--processes"
    failed = fleet.ww(*words, "2", "--cluster", "--timeout", "0.1", code=1)
    assert b"process 1 of the gateway could not start" in failed.stderr
    assert b"or `auto`" in fleet.ww(*words, "0", code=2).stderr


@pytest.mark.nightly
def test_frozen_process_holds_up_neither_new_connections_nor_the_saves_of_the_first(fleet):
    # With more memory, other workers would prepare the installed extras, and end before the save.
    with gateway_process(
        fleet.env, "--processes", 2, "--max-memory", "3GiB", "--metrics", "127.0.0.1:0"
    ) as gateway:
        client = Client(gateway)
        os.kill(processes_of(gateway)[2], signal.SIGSTOP)
        _, access = client.create()
        assert [client.value(access, "n = globals().get('n', 0) + 1; n") for _ in "ab"] == ["1", "2"]
        assert client.metric("gateway_healthy") == 0
        everyone = descendants(gateway.process.pid)
        gateway.process.terminate()
        block_until(lambda: not all(map(is_running, everyone)))  # the worker of the sandbox, after its save
        gateway.process.kill()
        block_until(lambda: not any(map(is_running, everyone)))
    with gateway_process(fleet.env, "--no-token") as gateway:
        assert Client(gateway, client.token).value(access, "n") == "2"


@pytest.mark.nightly
def test_process_that_stays_frozen_is_replaced(fleet, tmp_path, monkeypatch):
    fleet.start("--data", str(tmp_path / "node"))
    patch = "from wetware.cli.gateway import supervisor; supervisor.PING_SECONDS = 0.1"
    monkeypatch.setattr("gateways.START", f"{patch}; {START}")
    with gateway_process(fleet.env, "--cluster", "--processes", 2) as gateway:
        os.kill(processes_of(gateway)[2], signal.SIGSTOP)
        block_until(
            lambda: re.search(r"(?s)process 2 has not responded.*process 2 was killed", gateway.log())
        )
        gateway.process.kill()


@pytest.mark.parametrize("fate", ["stalls", "dies"])
async def test_connections_that_a_process_does_not_receive_go_to_another(monkeypatch, fate):
    monkeypatch.setattr(handover, "MAX_WAIT_SECONDS", 0.01 if fate == "stalls" else 280)
    served = asyncio.Semaphore(0)

    class Protocol(asyncio.Protocol):
        def connection_made(self, transport):
            transport.close()
            served.release()

    with contextlib.ExitStack() as stack:
        lost, alive = (stack.enter_context(contextlib.closing(handover.Channel())) for _ in "ab")
        listener = socket.create_server(("127.0.0.1", 0))
        dealer = stack.enter_context(contextlib.closing(handover.Dealer(listener)))
        dealer.channels += lost, alive
        dealer.start()
        share = handover.Share(2, 0, alive.receiver.dup())
        stack.enter_context(handover.receiving_connections(share, Protocol, None))
        for _ in range(4):
            stack.enter_context(socket.create_connection(listener.getsockname()))
        for count in range(4):
            if count == 2 and fate == "dies":
                dealer.remove(lost)
            await asyncio.wait_for(served.acquire(), 60)


@pytest.mark.slow
async def test_queued_run_waits_for_the_store_and_a_further_connection_gets_504(tmp_path, monkeypatch):
    failed, is_back = asyncio.Event(), False

    async def find_token(*_):
        if not is_back:
            failed.set()
            raise BrokenError("no store")
        return 0, []

    monkeypatch.setattr(TokenService, "_find_token", find_token)
    monkeypatch.setattr(sessions, "RETRY_SECONDS", 0.01)
    async with (
        running_gateway(tmp_path, queue_timeout=250, max_connections=1) as gateway,
        gateway.client() as http,
    ):
        waiting = asyncio.create_task(http.post("/run_code"))
        await failed.wait()
        reader, writer = await asyncio.open_connection("127.0.0.1", gateway.server.address.port)
        with contextlib.closing(writer):
            assert (await reader.readline()).startswith(b"HTTP/1.1 504")
        is_back = True
        assert (await waiting).status_code == 401, "the store's verdict"


@pytest.mark.parametrize(("cpus", "gibibytes", "count"), [(1, 8, 1), (64, 192, 32), (64, 6, 3), (8, 1, 1)])
def test_automatic_count_follows_the_cpus_and_the_memory(monkeypatch, cpus, gibibytes, count):
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: range(cpus))
    monkeypatch.setattr("wetware.base.system.cpus._quota", lambda: 64)
    monkeypatch.setattr(node_memory, "default_node_memory_limit", lambda: gibibytes << 30)
    assert plan.automatic_process_count() == count


@pytest.mark.slow
def test_policy_without_a_memory_limit_gets_a_note(fleet, tmp_path):
    (policy := tmp_path / "policy.toml").write_text('[login]\npolicy = "allow"\ngrant = "all"')
    with gateway_process(fleet.env, "--policy", policy) as gateway:
        assert "a sandbox gets at most 256" in gateway.log()
