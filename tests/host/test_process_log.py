"""The output and exit reasons that a node retains for detached processes."""

import asyncio

import pytest
from memory_cluster import EXIT_7, KILLED, SLEEP, WAIT_SECONDS, Cluster, until

from wetware.errors import RemoteError
from wetware.host import guest_sessions as guests
from wetware.wasm.streams.outputs import Capture, PipeOutput

HELLO = b"""(module
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1)
  (data (i32.const 8) "hello\\n")
  (func (export "_start")
    (i32.store (i32.const 0) (i32.const 8))
    (i32.store (i32.const 4) (i32.const 6))
    (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 24)))))"""


async def test_peeking_at_output_does_not_consume_it():
    capture = Capture(10)
    capture.write(None, b"0123456")
    for _ in range(2):
        assert await capture.peek(0, 100, wait=False) == (0, b"0123456", False)
    assert await capture.peek(5, 1, wait=False) == (5, b"5", False)
    assert await capture.peek(99, 9, wait=False) == (7, b"", False)
    capture.write(None, b"789abc")
    assert capture.dropped == 3
    assert await capture.peek(0, 100, wait=False) == (3, b"3456789abc", False)
    assert await capture.read(4) == b"3456"
    assert await capture.peek(0, 100, wait=False) == (7, b"789abc", False)
    capture.close()
    assert await capture.peek(8, 3, wait=True) == (8, b"89a", False)
    assert await capture.peek(11, 3, wait=True) == (11, b"bc", True)
    assert await capture.peek(13, 3, wait=True) == (13, b"", True)


async def test_peeking_can_wait_until_new_output_arrives():
    capture = PipeOutput(10)
    looking = asyncio.ensure_future(capture.peek(0, 10, wait=True))
    await asyncio.sleep(0)
    capture.write(None, b"x")
    async with asyncio.timeout(WAIT_SECONDS):
        assert await looking == (0, b"x", False)
        looking = asyncio.ensure_future(capture.peek(1, 10, wait=True))
        await asyncio.sleep(0)
        capture.close()
        assert await looking == (1, b"", True)


async def test_detached_process_is_retained_after_exit():
    async with Cluster() as cluster:
        client = await cluster.client()
        process = await client.node.spawn(HELLO, stdout="capture", detached=True)
        await process.wait()
        await client.close()
        again = await (await cluster.client(name="another")).node.find(process.pid)
        assert await again.wait() == 0
        for _ in range(2):
            assert await again.log() == (0, b"hello\n", True)
        (told,) = await again.node.ended()
        assert (told.pid, told.state, str(told.reason)) == (process.pid, "exited", "exited with code 0")
        with pytest.raises(RemoteError, match="not retained"):
            await again.log(stderr=True)


async def test_non_detached_process_cannot_be_looked_up_after_it_exits():
    async with Cluster() as cluster:
        node = (await cluster.client()).node
        process = await node.spawn(EXIT_7)
        assert await process.wait() == 7
        with pytest.raises(RemoteError, match="not found"):
            await node.find(process.pid)
        assert await node.ended() == []


async def test_node_retains_only_a_limited_number_of_ended_processes_per_account(monkeypatch):
    monkeypatch.setattr(guests, "MAX_EXITED_PER_ACCOUNT", 3)
    async with Cluster() as cluster:
        node = (await cluster.client()).node
        living = await node.spawn(SLEEP, detached=True)
        ended = [await node.spawn(EXIT_7, detached=True) for _ in range(6)]
        for process in ended:
            await process.wait()
        last = await node.spawn(EXIT_7, detached=True)
        await last.wait()
        found = []
        for process in ended:
            try:
                found.append(await node.find(process.pid))
            except RemoteError:
                continue
        # The most recent processes, which may already include the last one.
        assert [process.pid for process in found] in [[p.pid for p in ended[n:]] for n in (3, 4)]
        found = await node.find(living.pid)
        await found.kill()
        assert await living.wait() == KILLED
        await until(lambda: not cluster.nodes[0].ps())
