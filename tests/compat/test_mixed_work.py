"""An old node and a current node share a store, and each runs the work submitted through the other."""

import asyncio
import contextlib
import json
import threading
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from memory_cluster import SLEEP
from versions import (
    LOOPBACK,
    PREVIOUS_RELEASE,
    ROOT,
    TIMEOUT_SECONDS,
    NodeProcess,
    checkout_or_skip,
    client_of,
    environment,
    run_program,
    ww,
)
from waiting import until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900), NEEDS_PYTHON_GUESTS]


@contextlib.contextmanager
def name_server(name, arrivals):
    """Serve a node's name on loopback; yield the port.

    Responses are held until both nodes have requested the same path. The faster node therefore runs out of
    slots, and the other one has to take a task.
    """

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            arrivals[self.path][name].set()
            for arrival in arrivals[self.path].values():
                arrival.wait(240)  # a node may first have to build its interpreter
            self.send_response(200)
            self.send_header("Content-Length", str(len(name)))
            self.end_headers()
            self.wfile.write(name.encode())

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()


@pytest.mark.parametrize(
    ("entry", "keeper"), [("old", "new"), pytest.param("new", "old", marks=pytest.mark.nightly)]
)
async def test_old_and_new_nodes_share_jobs_and_suspended_functions(entry, keeper, tmp_path):
    """Work is submitted through `entry`; `keeper` holds the store, and finishes the functions that it can."""
    envs = {
        "old": environment(checkout_or_skip(PREVIOUS_RELEASE), tmp_path),
        "new": environment(ROOT, tmp_path),
    }
    arrivals = {path: {name: threading.Event() for name in envs} for path in ("/jobs", "/functions")}
    # An old node that builds its interpreter on a busy machine can stall until it is declared dead.
    (tmp_path / "empty.py").write_text("pass\n")
    ww(envs["old"], "run", tmp_path / "empty.py")
    with contextlib.ExitStack() as stack:

        def start(name, *words):
            port = stack.enter_context(name_server(name, arrivals))
            grant = ["--http", f"node.test:80=127.0.0.1:{port}", "--http-time", "5m"]
            return stack.enter_context(NodeProcess(envs[name], *LOOPBACK, *grant, *words))

        staying = start(keeper, "--data", tmp_path / "data")
        leaving = start(entry, "--blobs", tmp_path / "blobs")
        leaving.event("joined", peer=staying.peer)
        output = await asyncio.to_thread(run_program, envs[entry], "mixed_work.py", leaving.address)
        assert {tuple(value) for value in json.loads(output)} == {("old", "sesame"), ("new", "sesame")}
        async with client_of(staying, tmp_path) as client:
            while any([each.state == "running" async for each in client.functions.states()]):  # noqa: ASYNC110
                await asyncio.sleep(0.1)
        assert leaving.stop() == 0

        async with client_of(staying, tmp_path) as client:
            functions = client.functions
            states = [state async for state in functions.states()]
            for state in states:
                await functions.answer(f"{state.name}/1", "go")
            if keeper == "old":  # it must first finish its own, and leave the others to a current node
                for state in states:
                    await until(
                        partial(functions.state, state.name),
                        lambda found: found.reason is not None or "needs wetware 0.6" in str(found.stays),
                        seconds=10 * TIMEOUT_SECONDS,
                    )
                start("new", "--blobs", tmp_path / "blobs")
            results = [await functions.wait(each.name) for each in states]
        assert all(result.ok for result in results), results
        assert {tuple(result.value) for result in results} == {
            ("old", "go", keeper),
            ("new", "go", "new"),
        }


@pytest.mark.parametrize("client", ["old", pytest.param("new", marks=pytest.mark.nightly)])
def test_service_moves_between_old_and_new_nodes(client, tmp_path):
    envs = {
        "old": environment(checkout_or_skip(PREVIOUS_RELEASE), tmp_path),
        "new": environment(ROOT, tmp_path),
    }
    program = tmp_path / "sleep.wat"
    program.write_bytes(SLEEP)

    def service(*words):
        return ww(envs[client], "service", *words)

    with (
        NodeProcess(envs["old"], *LOOPBACK, "--data", tmp_path / "data", "--meta", "age=old") as old,
        NodeProcess(envs["new"], *LOOPBACK, "--blobs", tmp_path / "blobs", "--meta", "age=new") as new,
    ):
        new.event("joined", peer=old.peer)
        old.event("joined", peer=new.peer)
        for age, node in (("new", new), ("old", old), ("new", new)):
            service("run", "sleeper", "--where", f"age={age}", program)
            assert node.peer in service("ls", "sleeper", "--json")
            service("scale", "sleeper", "0")
            service("rm", "sleeper")
        assert (new.stop(), old.stop()) == (0, 0)
        events = [old.event("stopped"), new.event("stopped"), *old.events, *new.events]
        assert "worker/" not in f"{events}{old.errors()}{new.errors()}"


@pytest.mark.parametrize("entry", ["old", "new"])
async def test_work_of_an_isolated_account_is_accepted_and_runs_in_a_mixed_cluster(entry, tmp_path):
    """A node of 0.5.0 refuses such work unless every member announces that it enforces isolation."""
    old_env, new_env = environment(checkout_or_skip(PREVIOUS_RELEASE), tmp_path), environment(ROOT, tmp_path)
    (policy := tmp_path / "policy.toml").write_text(
        '[login]\npolicy = "allow"\ngrant = "all"\nisolation = "process"\n'
    )
    ww(new_env, "whoami", "--id")
    words = *LOOPBACK, "--policy", policy
    with (
        NodeProcess(old_env, *words, "--data", tmp_path / "data") as old,
        NodeProcess(new_env, *words, "--blobs", tmp_path / "blobs") as new,
    ):
        old.event("joined", peer=new.peer)
        new.event("joined", peer=old.peer)
        async with client_of({"old": old, "new": new}[entry], tmp_path) as client:
            await (jobs := await client.jobs("isolated")).use(ROOT / "examples" / "hello.wat")
            await jobs.add(["a"])
            assert (await jobs.result("a", wait="10m")).stdout == "hello, world\n"
