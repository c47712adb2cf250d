"""The output and exit reasons that a node retains."""

import asyncio
import tracemalloc
import weakref

import pytest
from memory_cluster import EXIT_7, KILLED, SLEEP, WAIT_SECONDS, Cluster, key_of, until

from wetware.capnp.client import hook_of
from wetware.client.remote import RemoteNode
from wetware.cluster.core.policy import AccountLimits
from wetware.errors import BrokenError, RemoteError
from wetware.host import exit_records
from wetware.host import guest_sessions as guests
from wetware.host.executor_capability import ExecutorFacade
from wetware.schema.core_capnp import Executor, Session
from wetware.spawn.last_lines import END_OFFSET, last_stderr_lines
from wetware.spawn.process import ProcessHandle
from wetware.wasm.runtime.engine import wat_to_wasm
from wetware.wasm.streams.outputs import RETAINED_OUTPUT_BYTES, Capture, PipeOutput

HELLO = b"""(module
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1)
  (data (i32.const 8) "hello\\n")
  (func (export "_start")
    (i32.store (i32.const 0) (i32.const 8))
    (i32.store (i32.const 4) (i32.const 6))
    (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 24)))))"""
CRASH = HELLO.replace(b"$write (i32.const 1)", b"$write (i32.const 2)")[:-2] + b" unreachable))"
ENDLESS = HELLO.replace(b"const 6)", b"const 60000)").replace(b"(drop", b"(loop (drop")[:-2] + b" (br 0))))"


async def finished(node, program, **spec):
    process = await node.spawn(program, **spec)
    await process.wait()
    return process.pid


async def ended_pids(node):
    return [info.pid for info in await node.ended()]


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
        process = await client.node.spawn(HELLO, stdout="capture", stderr="null", detached=True)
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


@pytest.mark.parametrize("isolation", ["shared", pytest.param("process", marks=pytest.mark.slow)])
async def test_crash_is_retained_after_its_spawner_has_gone(isolation):
    async with Cluster() as cluster:
        client = await cluster.client()
        pid = await finished(client.node, CRASH, isolation=isolation)
        await client.close()
        node = (await cluster.client()).node
        assert [(i.pid, i.state, i.reason.kind) for i in await node.ended()] == [(pid, "exited", "trapped")]
        found = await node.find(pid, ended=True)
        await found.kill()
        assert (await found.monitor()).kind == "trapped"
        assert await found.log(wait=True) == (0, b"", True)
        assert await found.log(stderr=True, offset=2) == (2, b"llo\n", True)
        assert await last_stderr_lines(found) == "hello"
        with pytest.raises(BrokenError, match="has ended"):
            await found.bootstrap()
        with pytest.raises(RemoteError, match="has ended"):
            await found.link(await node.spawn(SLEEP))


async def test_output_is_discarded_on_request_and_unless_its_retention_is_requested():
    async with Cluster() as cluster:
        node = (await cluster.client()).node
        await finished(node, HELLO, stdout="null", stderr="null")
        await finished(node, CRASH, stderr="null")
        await node.executor.spawn(request={"program": {"bytecode": wat_to_wasm(CRASH)}}).process.wait()
        pids = await ended_pids(node)
        assert len(pids) == 2
        for pid in pids:
            with pytest.raises(RemoteError, match="not retained"):
                await (await node.find(pid, ended=True)).log(stderr=True)


@pytest.mark.parametrize(("stderr", "lines"), [("capture", "hello"), ("null", "")])
async def test_inherited_output_is_copied_unless_the_parent_discards_it(stderr, lines):
    async with Cluster() as cluster:
        node = cluster.nodes[0]
        parent = await node.spawn(SLEEP, stderr=stderr)
        executor = Executor(hook_of(ExecutorFacade(node.guests, parent)))
        request = {"program": {"bytecode": wat_to_wasm(CRASH)}, "stderr": 2, "retain_stderr": True}
        child = ProcessHandle((await executor.spawn(request=request)).process)
        await child.wait()
        assert await last_stderr_lines(child) == await last_stderr_lines(parent) == lines
        if lines:  # the child's stream ends although the parent's stays open
            assert await child.log(stderr=True, offset=6, wait=True) == (6, b"", True)
            assert await parent.log(stderr=True, offset=6) == (6, b"", False)


async def test_endless_output_does_not_grow_the_node():
    async with Cluster() as cluster:
        node = (await cluster.client()).node
        await node.prepare(ENDLESS)
        tracemalloc.start()
        try:
            pid = await finished(node, ENDLESS, limits={"output": 64 << 20})
            _, peak = tracemalloc.get_traced_memory()
        finally:
            tracemalloc.stop()
        start, content, ended = await (await node.find(pid, ended=True)).log()
        assert (len(content), ended) == (RETAINED_OUTPUT_BYTES, True)
        assert start > 63 << 20
        assert peak < 8 << 20


async def test_record_holds_neither_the_process_nor_long_arguments():
    async with Cluster() as cluster:
        client = await cluster.client()
        process = await client.node.spawn(SLEEP, args=["x" * 2000] * 20)
        local = weakref.ref(cluster.nodes[0].guests.executor.find(process.pid))
        following = asyncio.ensure_future(process.log(offset=END_OFFSET, wait=True))
        await process.kill()
        assert await following == (0, b"", True)
        await client.close()
        await until(lambda: local() is None)
        (info,) = await (await cluster.client()).node.ended()
        assert info.args == ("x" * 1000,) * 16


async def test_exits_displace_neither_crashes_nor_detached_processes_nor_quiet_accounts(monkeypatch):
    monkeypatch.setattr(exit_records, "MAX_OTHER_EXITS_PER_ACCOUNT", 1)
    monkeypatch.setattr(exit_records, "MAX_CRASHES_PER_ACCOUNT", 3)
    monkeypatch.setattr(exit_records, "MAX_RECORDS_PER_NODE", 5)
    async with Cluster() as cluster:
        quiet, busy = [(await cluster.client(name=name)).node for name in ("quiet", "busy")]
        first = [await finished(quiet, CRASH), await finished(busy, CRASH, detached=True)]
        crashes = [await finished(busy, CRASH) for _ in range(4)]
        assert await ended_pids(busy) == first + crashes[1:]
        others = [await finished(busy, HELLO) for _ in range(3)]
        assert await ended_pids(busy) == first + crashes[1:] + others[2:]
        held = await busy.find(crashes[1], ended=True)
        last = await finished(quiet, CRASH)
        assert await ended_pids(busy) == first + crashes[2:] + others[2:] + [last]
        assert await last_stderr_lines(held) == ""


async def test_retained_output_is_hidden_from_other_tenants_and_removed_on_revocation():
    async with Cluster() as cluster:
        served = cluster.nodes[0].guests
        ada, bob = (
            RemoteNode(
                Session.new(
                    exec=served.executor_for_account(key_of(name).peer, AccountLimits(), own_only=True)
                )
            )
            for name in ("ada", "bob")
        )
        narrowed = RemoteNode(Session.new(exec=ada.executor.narrowed().executor))
        operator = (await cluster.client()).node
        pid, live = await finished(ada, CRASH), await ada.spawn(SLEEP)
        for node in (ada, operator):
            assert await last_stderr_lines(await node.find(pid, ended=True)) == "hello"
        for node in (bob, narrowed):
            assert await node.ended() == []
            for hidden in (pid, live.pid):
                with pytest.raises(RemoteError, match="not found"):
                    await node.find(hidden, ended=True)
        held = await operator.find(pid, ended=True)
        served.revoke(key_of("somebody").peer, "dismissed")
        with pytest.raises(RemoteError, match="dismissed"):
            await held.log(stderr=True)
        served.revoke(key_of("ada").peer, "gone")
        await live.wait()
        assert await (await cluster.client()).node.ended() == []


async def test_last_lines_are_few_and_printable():
    async with Cluster() as cluster:
        process = await cluster.nodes[0].spawn(SLEEP, stderr="capture")
        process.stderr.write_all(b"line\n" * 50_000 + b"\x1b[2Jend\xff\n")
        assert await last_stderr_lines(process) == "line\n" * 19 + " [2Jend\ufffd"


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
