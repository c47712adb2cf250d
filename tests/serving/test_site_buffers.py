"""The memory of a site's connections is charged to the node, and bounded without ending the site."""

import asyncio
import contextlib
import gc
import tracemalloc

import pytest
from scripted_connection import ScriptedConnection

from wetware import Node, Serve
from wetware.base.guest_protocol.request_records import RESPONSE_HEADER, WEBSOCKET_ACCEPT
from wetware.serving import buffers
from wetware.serving.connection import HttpConnection
from wetware.wasm.memory import node_memory

MIB = 1 << 20
HEAD = b"GET / HTTP/1.1\r\nhost: a\r\n"
UPGRADE = HEAD + (
    b"upgrade: websocket\r\nconnection: upgrade\r\n"
    b"sec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==\r\nsec-websocket-version: 13\r\n\r\n"
)
LONG_FRAME = b"\x82\xff" + (15 * MIB).to_bytes(8, "big") + bytes(4)
HOARDS = {
    "partial head": [HEAD, b"ab: cd\r\n" * 4000],
    "queued requests": [(HEAD + b"ab: cd\r\n" * 100 + b"\r\n") * 100],
    "body": [HEAD + b"content-length: 999999\r\n\r\n" + bytes(200_000)],
    "partial message": [UPGRADE, LONG_FRAME, bytes(200_000), bytes(200_000)],
}


@pytest.fixture(autouse=True)
def _no_free_bytes(monkeypatch):
    monkeypatch.setattr(node_memory, "FREE_SHARED_BYTES", 0)


def visit(counted, chunks):
    talk = ScriptedConnection()
    talk.connection = HttpConnection(talk, counted)
    talk.connection.connection_made(talk.transport)
    for chunk in chunks:
        talk.connection.data_received(chunk)
        if chunk is UPGRADE:
            talk.asked[0].handle_record(WEBSOCKET_ACCEPT, RESPONSE_HEADER.pack(0, 0))
    return talk


def traced(action):
    """Return the action's result, and the bytes that it keeps. Other threads' allocations do not count."""
    gc.collect()  # otherwise the finalizers of earlier tests' objects could run inside the action
    tracemalloc.start(12)  # enough frames to reach this file
    try:
        result = action()
        stacks = tracemalloc.take_snapshot()
    finally:
        tracemalloc.stop()
    groups = stacks.statistics("traceback")
    return result, sum(each.size for each in groups if __file__ in {at.filename for at in each.traceback})


@pytest.mark.slow
@pytest.mark.parametrize("kind", HOARDS)
def test_charge_covers_what_visitors_keep_alive(kind, monkeypatch):
    if kind in ("body", "queued requests"):  # no process is free to take them
        monkeypatch.setattr(ScriptedConnection, "dispatch", lambda *_: None)
        monkeypatch.setattr(ScriptedConnection, "remove_queued_request", lambda *_: None, raising=False)
    memory = node_memory.NodeMemory(100 * MIB)
    counted = buffers.SiteBuffers(memory)
    talks, grown = traced(lambda: [visit(counted, HOARDS[kind]) for _ in range(3)])
    assert memory.committed / 3 < grown < 1.15 * memory.committed
    for talk in talks:
        talk.connection.connection_lost(None)
    counted.on_tick()
    assert memory.committed == 0


def test_empty_fragments_of_a_message_take_no_memory():
    talk = visit(None, [UPGRADE, b"\x02\x80" + bytes(4)])
    _, grown = traced(lambda: talk.connection.data_received((b"\x00\x80" + bytes(4)) * 2000))
    assert grown < 8000


def test_queued_websocket_is_dropped_if_its_client_leaves():
    talk, queue = ScriptedConnection(), []
    talk.dispatch, talk.remove_queued_request = queue.append, queue.remove
    talk.says(UPGRADE)
    assert queue
    talk.connection.connection_lost(None)
    assert not queue


def test_shared_charge_leaves_half_of_the_free_memory_to_processes():
    memory = node_memory.NodeMemory(100)
    memory.acquire(20)
    charge = node_memory.SharedCharge(memory)
    assert [charge.resize(size) for size in (30, 40, 41)] == [True, True, False]
    memory.acquire(40)
    assert charge.resize(39)
    assert memory.committed == 99


APP = """
async def app(scope, receive, send):
    if scope["type"] == "http":
        await send({"type": "http.response.start", "status": 200, "headers": []})
        await send({"type": "http.response.body", "body": b"ok"})
    elif scope["type"] == "websocket":
        await receive()
        await send({"type": "websocket.accept"})
        await receive()
"""


@pytest.mark.slow
async def test_largest_connection_is_reset_and_the_site_keeps_serving(tmp_path, monkeypatch):
    monkeypatch.setattr(buffers, "MAX_SITE_BYTES", MIB)
    (tmp_path / "app.py").write_text(APP)
    async with Node() as node:
        process = await node.spawn(tmp_path / "app.py", serve=Serve("127.0.0.1:0"))
        assert await process.site.ready()
        modest_reader, modest = await asyncio.open_connection(*process.site.host_and_port)
        reader, greedy = await asyncio.open_connection(*process.site.host_and_port)
        with contextlib.closing(modest), contextlib.closing(greedy):
            greedy.write(UPGRADE)
            await reader.readuntil(b"\r\n\r\n")
            greedy.write(LONG_FRAME + bytes(2 * MIB))
            with pytest.raises(ConnectionError):
                await reader.readexactly(1)
            modest.write(HEAD + b"\r\n")
            assert await modest_reader.readline() == b"HTTP/1.1 200 OK\r\n"
    assert process.executor.memory.committed == 0
