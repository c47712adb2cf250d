"""A process is charged for what the node's event loop holds for it."""

import asyncio
import struct
import tracemalloc

import pytest
from isolated_node import ON_BOTH_NODES
from waiting import until

from wetware import Http, Limits, Node
from wetware.capnp.rpc.core.encode import Encoder
from wetware.capnp.rpc.core.wire import CALLER, RECEIVER_ANSWER, YOURSELF
from wetware.capnp.wire.message import MessageBuilder
from wetware.host import buffer_charge, guest_connection
from wetware.host.guest_connection import Bootstrap
from wetware.services.outbound.dialer import Dialer

MIB = 1 << 20
RELAY = b"""(module
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 2)
  (func (export "_start")
    (loop $next
      (i64.store (i32.const 0) (i64.const 0x0001000000000010))
      (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 4)))
      (br_if 1 (i32.eqz (i32.load (i32.const 4))))
      (loop $rest
        (br_if 2 (call $write (i32.const 3) (i32.const 0) (i32.const 1) (i32.const 8)))
        (i32.store (i32.const 0) (i32.add (i32.load (i32.const 0)) (i32.load (i32.const 8))))
        (i32.store (i32.const 4) (i32.sub (i32.load (i32.const 4)) (i32.load (i32.const 8))))
        (br_if $rest (i32.load (i32.const 4))))
      (br $next))))"""
"""Copies its input to its connection, and never reads a reply."""
WAIT, FETCH = 0, 1


def data(size):
    message = MessageBuilder()
    message.get_root().set(bytes(size))
    return message


async def wait(_server, _params, _call):
    await asyncio.Event().wait()


async def fetch(_server, _params, _call):
    return data(MIB)


@pytest.fixture(autouse=True)
def _methods(monkeypatch):
    monkeypatch.setitem(Bootstrap.METHODS, (1, WAIT), ("wait", wait))
    monkeypatch.setitem(Bootstrap.METHODS, (1, FETCH), ("fetch", fetch))


def calls(count, method, size=0, send_to=CALLER, promises=0):
    encoder = Encoder(64 * MIB, lambda: None, lambda: None)
    encoder.bootstrap(0)
    for number in range(1, count + 1):
        table = [(RECEIVER_ANSWER, number - 1, (field,)) for field in range(promises)]
        encoder.call(number, (0, ()), 1, method, encoder.prepare(data(size)), table, 0, send_to)
    return b"".join(encoder.take())


HOARDS = {
    "arguments": lambda: calls(6, WAIT, MIB),
    "partial message": lambda: struct.pack("<II", 0, 4 * MIB) + bytes(5 * MIB),
    "calls in progress": lambda: calls(1000, WAIT),
    "unfinished answers": lambda: calls(6, FETCH, send_to=YOURSELF),
    "unread replies": lambda: calls(6, FETCH),
    "pipelined promises": lambda: calls(3, WAIT, promises=3000),
    "queued messages": lambda: calls(300, FETCH) + bytes(8 * 30_000),
}


@pytest.mark.guarantee("host-memory")
@pytest.mark.slow
@pytest.mark.parametrize("isolation", ["shared", "process"])
@pytest.mark.parametrize("kind", HOARDS)
async def test_charge_covers_what_a_connection_keeps_alive(kind, isolation):
    content = HOARDS[kind]()
    async with Node() as node:
        process = await node.spawn(RELAY, stdin="pipe", executor=True, isolation=isolation)
        await process.stdin.write(content[:8])  # opens the connection, which imports modules
        await until(lambda: process.usage.bytes)
        tracemalloc.start()
        try:
            for at in range(8, len(content), 1 << 16):  # in chunks, so that the pipe's buffer stays small
                await process.stdin.write(content[at : at + (1 << 16)])
            await until(lambda: process.usage.bytes >= len(content) and process.buffers.charged)
            pipe = process.connection._pipe
            await until(lambda: pipe.blocked or not pipe.peer.held)
            process.buffers._measure()
            grown = tracemalloc.get_traced_memory()[0]
        finally:
            tracemalloc.stop()
        counted = process.buffers.charged + buffer_charge.FREE_BYTES
        assert counted / 5 < grown < 1.15 * counted + MIB
        process.kill()
        await process.monitor()
        assert process.executor.memory.committed == 0


@pytest.mark.guarantee("host-memory")
@ON_BOTH_NODES
@pytest.mark.parametrize("limit", ["memory", "total_memory"])
async def test_process_is_ended_if_its_buffers_exceed_a_limit(node_class, limit, monkeypatch):
    monkeypatch.setattr(buffer_charge, "MIN_LIMIT_BYTES", 0)
    async with node_class() as node:
        process = await node.spawn(RELAY, stdin="pipe", executor=True, limits=Limits(**{limit: 4 * MIB}))
        await process.stdin.write(HOARDS["unfinished answers"]())
        reason = await process.monitor()
        assert (reason.which.replace("-", "_"), reason.allowed) == (limit, 4 * MIB)
        assert process.executor.memory.committed == 0


async def test_call_that_runs_only_for_its_promise_ends_soon_after_its_process(monkeypatch):
    monkeypatch.setattr(guest_connection, "SURVIVING_CALL_SECONDS", 0)
    async with Node() as node:
        process = await node.spawn(RELAY, stdin="pipe", executor=True)
        await process.stdin.write(calls(2, WAIT, promises=1))
        await until(lambda: process.usage.calls == 2)
        answers = process.connection._pipe.peer.connection.answers
        process.kill()
        await until(lambda: not answers.running)
        assert answers.bytes_in == 0


async def test_last_calls_of_a_guest_are_handled_even_if_they_take_several_turns():
    async with Node() as node:
        process = await node.spawn(RELAY, stdin="pipe", executor=True)
        first = calls(0, WAIT)
        await process.stdin.write(first)
        await until(lambda: process.usage.bytes)
        pipe = process.connection._pipe
        pipe.peer.turn_clock = iter(range(1000)).__next__
        process.connection._on_guest_data(calls(50, WAIT)[len(first) :])
        assert process.usage.calls == 1
        process.connection._on_channel_closed()
        await pipe.closed
        assert process.usage.calls == 50


@pytest.mark.slow
async def test_arguments_of_calls_by_name_are_charged_until_the_calls_end():
    gate = asyncio.Event()

    async def hold(_text):
        await gate.wait()

    async with Node() as node, node.interpreter(capabilities={"hold": hold}) as python:
        source = "import asyncio\nawait asyncio.gather(*[hold('x' * 100_000) for _ in range(30)])"
        running = asyncio.ensure_future(python.run(source))
        await until(node.ps)
        process = node.find(node.ps()[0].pid)
        await until(lambda: process.buffers.charged > 2 * MIB)
        gate.set()
        assert (await running).value == [None] * 30
        await until(lambda: not process.buffers.charged)


async def test_request_bodies_that_wait_in_sockets_are_charged():
    async with Node() as node:
        process = await node.spawn(
            RELAY, stdin="pipe", http=Http("site.test", dialer=Dialer(None, None, None))
        )
        sockets = [process.fiber.network.connect("site.test", 80) for _ in range(4)]
        await until(lambda: all(each.channel for each in sockets))
        request = b"POST / HTTP/1.1\r\nHost: site.test\r\nContent-Length: 900000\r\n\r\n" + bytes(800_000)
        for each in sockets:
            each.channel.writer.write_beyond_capacity(process.fiber, request)
        await until(lambda: process.buffers.charged > 4 * 800_000)
        for each in sockets:
            each.close()
        await until(lambda: not process.buffers.charged)
        assert process.reason is None
