"""`ww cap provide`: HTTP and TCP capabilities in every node's store while the command runs."""

import asyncio
import os
import signal
import sys
from contextlib import AsyncExitStack, nullcontext
from types import SimpleNamespace

import pytest
from started_nodes import SOURCE, START, WAIT_SECONDS, StartedNode
from web_server import WebServer

from wetware.cli import cap_provide
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.cluster_client import connect
from wetware.schema.http_capnp import Requester
from wetware.services.capstore import store_of


@pytest.fixture
async def place(tmp_path):
    """Start commands, and nodes with one client each. All are stopped with the test."""
    async with AsyncExitStack() as stack:

        class Place:
            async def node(self):
                node = await StartedNode.start(tmp_path)
                stack.push_async_callback(node.end)
                reach = connect(
                    [node.address],
                    runtime=RuntimeDirectory(tmp_path / "run"),
                    key=ephemeral_key(),
                    timeout=WAIT_SECONDS,
                )
                return node, store_of((await stack.enter_async_context(reach)).session)

            async def ww(self, *words):
                command = await asyncio.create_subprocess_exec(
                    *(sys.executable, "-c", START, *words),
                    stderr=asyncio.subprocess.PIPE,
                    env={
                        **os.environ,
                        "PYTHONPATH": str(SOURCE),
                        "WW_RUNTIME": str(tmp_path / "run"),
                        "WW_DATA": str(tmp_path / "data"),
                        "WW_TIMEOUT": str(WAIT_SECONDS),
                    },
                )
                stack.push_async_callback(self.end, command)
                return command

            async def end(self, command):
                if command.returncode is None:
                    command.kill()
                await command.communicate()

        yield Place()


async def becomes(store, name, state, since=0):
    """Wait until an entry has this state and is newer than `since`, and return its version."""
    seen = []
    try:
        async with asyncio.timeout(WAIT_SECONDS):
            async for entry in store.watch():
                seen.append(entry)
                if (entry.name, entry.state) == (name, state) and entry.version > since:
                    return entry.version
    except TimeoutError:
        pytest.fail(f"{name} did not become {state} after version {since}: {seen}")


@pytest.mark.slow
async def test_ww_cap_provide_keeps_a_capability_available_while_nodes_join_and_leave(place):
    async with WebServer({"/": "hello"}) as server:
        one, first = await place.node()
        http = await place.ww("cap", "provide", "web", "--http", f"site.test:80={server.at}")
        tcp = await place.ww("cap", "provide", "db", "--connect", server.at)
        await becomes(first, "web", "live")
        await becomes(first, "db", "live")

        _, second = await place.node()  # joins
        versions = {name: await becomes(second, name, "live") for name in ("web", "db")}
        await one.end()  # it was the entry node of both commands
        for name, version in versions.items():
            await becomes(second, name, "live", since=version)
        web = await second.get("web", Requester)
        response = (await web.get(url="http://site.test/")).response
        assert (response.status, bytes(response.body)) == (200, b"hello")

        http.send_signal(signal.SIGTERM)
        tcp.send_signal(signal.SIGINT)
        for command in (http, tcp):
            _, errors = await command.communicate()
            assert command.returncode == 0, errors.decode()
        assert await second.list() == []


@pytest.mark.slow
@pytest.mark.parametrize("given", [[], ["--http", "site.test", "--connect", "site.test:1"]])
async def test_provide_requires_exactly_one_capability_kind(place, given):
    command = await place.ww("cap", "provide", "web", *given)
    _, errors = await command.communicate()
    assert command.returncode == 2
    assert b"exactly one of" in errors


async def test_updates_stop_before_the_capability_is_withdrawn(monkeypatch):
    """An update during the withdrawal would register the capability again."""
    interrupts, events = SimpleNamespace(exit_timeout=0, received=None), []
    client = SimpleNamespace(connection=SimpleNamespace(is_closed=False))

    async def provide(*_):
        interrupts.on_first()  # a signal arrives
        try:
            await asyncio.Event().wait()
        finally:
            events.append("updates stopped")

    async def withdraw():
        await asyncio.sleep(0)
        events.append("withdrawn")

    monkeypatch.setattr(cap_provide, "cluster_connection", lambda **_: nullcontext(client))
    monkeypatch.setattr(cap_provide, "_provide_until_cancelled", provide)
    await cap_provide._provide(SimpleNamespace(withdraw=withdraw), {"timeout": 1}, interrupts)
    assert events == ["updates stopped", "withdrawn"]


@pytest.mark.parametrize("is_connection_lost", [False, True])
async def test_nodes_that_keep_the_entry_are_reported_with_the_remedy(
    monkeypatch, capsys, is_connection_lost
):
    client = SimpleNamespace(connection=SimpleNamespace(is_closed=is_connection_lost))
    provider = SimpleNamespace(name="my web", holders={"a", "b"})
    interrupts = SimpleNamespace(exit_timeout=0, received=signal.SIGTERM)

    async def provide(*_):
        interrupts.on_first()
        await asyncio.Event().wait()

    async def withdraw():
        provider.holders.remove("a")

    provider.withdraw = withdraw
    monkeypatch.setattr(cap_provide, "cluster_connection", lambda **_: nullcontext(client))
    monkeypatch.setattr(cap_provide, "_provide_until_cancelled", provide)
    task = asyncio.create_task(cap_provide._provide(provider, {"timeout": 1}, interrupts))
    interrupts.cancel = task.cancel
    await asyncio.wait([task])
    assert task.cancelled() == is_connection_lost
    remedies = [line.partition("run: ")[2] for line in capsys.readouterr().err.splitlines()]
    assert remedies == [f"ww cap rm 'my web' --on {peer}" for peer in ("ab" if is_connection_lost else "b")]
