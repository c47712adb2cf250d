"""Programs that a pool keeps serving at a local address."""

import asyncio
import contextlib
import signal
import urllib.error
import urllib.request
from collections import Counter
from functools import partial

import pytest
from guests_fixtures import PYTHON_GUESTS
from started_nodes import StartedNode, started
from waiting import until

from wetware import Node, Serve
from wetware.cluster.keys.identity import PeerId
from wetware.errors import LocalError, RemoteError

pytestmark = PYTHON_GUESTS

APP = """
import os
print("begun", flush=True)

async def app(scope, receive, send):
    if scope["type"] == "http":
        await send({"type": "http.response.start", "status": 200, "headers": []})
        await send({"type": "http.response.body", "body": scope["path"].encode()})
"""


def plugin(path, source=APP):
    """Create a program directory."""
    path.mkdir()
    (path / "__main__.py").write_text(source)
    return path


async def get(site, path="/x"):
    """Return the status and body of the site's response."""

    def ask():
        try:
            with urllib.request.urlopen(site.address + path, timeout=60) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()

    return await asyncio.to_thread(ask)


@pytest.mark.nightly
async def test_site_keeps_its_address_when_the_serving_node_dies(tmp_path):
    async with started(tmp_path, "n=0", "n=1", words=["--serve", "127.0.0.1:*"]) as (nodes, client):
        async with await client.pool().serve(plugin(tmp_path / "plugin")) as site:
            assert await get(site) == (200, "/x")
            [serving] = [node for node in nodes if await (await client.at(node.peer)).ps()]
            serving.process.send_signal(signal.SIGKILL)
            await serving.process.wait()
            answers = [await get(site) for _ in range(3)]
            assert answers[1:] == [(200, "/x")] * 2  # the first request may have been in flight
            [left] = [node for node in nodes if node is not serving]
        while await (await client.at(left.peer)).ps():  # noqa: ASYNC110 - as below
            await asyncio.sleep(0.01)


async def test_pool_of_a_standalone_node_can_serve_a_web_application(tmp_path):
    printed, program = [], plugin(tmp_path / "plugin")
    async with Node() as node:
        async with await node.pool().serve(program, replicas=2, on_output=printed.append) as site:
            assert await get(site, "/hello") == (200, "/hello")
            with pytest.raises(LocalError, match="cannot listen on"):
                await node.pool().serve(program, address=site.address.removeprefix("http://"))
        while node.ps():  # noqa: ASYNC110 - its processes end after the one that stands for them
            await asyncio.sleep(0.01)
    assert printed[0] == "begun\n"


async def test_async_on_output_is_awaited_and_may_fail(tmp_path, caplog):
    printed = []

    async def on_output(text):
        printed.append(text)
        raise OSError("the log is full")

    program = plugin(tmp_path / "plugin", "print('x' * 300_000, 'end'); raise SystemExit(1)")
    async with Node() as node:
        with pytest.raises(RemoteError, match="exited with code 1"):
            await node.pool().serve(program, on_output=on_output)
    assert "end" in "".join(printed)
    assert "the log is full" in caplog.text


@pytest.mark.slow
@pytest.mark.parametrize("closer", ["owner", "on_output"])
async def test_close_waits_for_on_output_which_may_also_call_it(tmp_path, closer, monkeypatch, caplog):
    monkeypatch.setattr("wetware.pool.site.LAST_OUTPUT_SECONDS", 60)
    ready, done = asyncio.Event(), asyncio.Event()

    async def on_output(_text):
        await ready.wait()
        await (site.close() if closer == "on_output" else asyncio.sleep(0.1))
        done.set()

    async with Node() as node:
        async with await node.pool().serve(plugin(tmp_path / "plugin"), on_output=on_output) as site:
            ready.set()
            if closer == "on_output":
                await done.wait()
        assert done.is_set()
    assert "closed before" not in caplog.text


async def test_startup_failure_is_raised_with_its_output(tmp_path):
    async with Node() as node:
        with pytest.raises(RemoteError, match=r"(?s)exited with code 1.*ModuleNotFoundError.*'nothing'"):
            await node.pool().serve(plugin(tmp_path / "plugin", "import nothing"))
        assert node.ps() == []


@pytest.mark.nightly
@pytest.mark.parametrize("fresh", [False, True])
@pytest.mark.parametrize("restarts", [3, 8])
async def test_a_rolling_restart_loses_no_request(tmp_path, fresh, restarts):
    """Two nodes restart in turn, each at a new address, under continuous requests."""
    words, answers, over = ["--serve", "127.0.0.1:*"], [], asyncio.Event()
    async with (
        started(tmp_path, "n=0", "n=1", words=words) as (nodes, client),
        contextlib.AsyncExitStack() as stack,  # outlives the site, which would otherwise wait for a node
        await client.pool().serve(
            plugin(tmp_path / "plugin"), replicas=2, at=Serve("127.0.0.1:0", fresh=fresh)
        ) as site,
    ):

        async def ask():
            while not over.is_set():
                answers.append(await get(site))

        asking = [asyncio.create_task(ask()) for _ in range(3)]
        for restart in range(restarts):
            number = restart % 2
            nodes[number].process.send_signal(signal.SIGTERM)
            assert await nodes[number].process.wait() == 0
            nodes[number] = await StartedNode.start(tmp_path, "--meta", f"n={number}", *words)
            stack.push_async_callback(nodes[number].end)
            await asyncio.sleep(3)  # an operator waits between nodes, too
            # The client must learn the new address before the only other node stops. `client.nodes()` would
            # refresh the addresses, and so hide a client that does not do that by itself.
            await until(partial(client._search.has_address, PeerId.parse(nodes[number].peer)))
            seen = len(answers)
            while len(answers) < seen + 20:
                assert not [task.result() for task in asking if task.done()]
                await asyncio.sleep(0.05)
        over.set()
        await asyncio.gather(*asking)
    assert set(answers) == {(200, "/x")}, Counter(answers)
