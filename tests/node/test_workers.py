"""A failure of an isolated worker process ends only its guest, never the node."""

import asyncio
import contextlib
import os
import signal
import socket
from pathlib import Path

import pytest
from isolated_node import IsolatedNode
from node_guests import EMPTY, SLEEPING, SPIN, exiting, settled
from waiting import until

from wetware import Limits
from wetware.errors import LocalError
from wetware.process.reasons import Exited, Killed, Limit, Trapped
from wetware.wasm.isolation.messages import (
    GUEST_ENDED,
    MEMORY_SIZE,
    POLL_INPUT,
    READ_INPUT,
    WRITE_OUTPUT,
    encode_message,
)
from wetware.wasm.isolation.stream_server import StreamServer
from wetware.wasm.isolation.worker_handle import Worker
from wetware.wasm.isolation.workers import SPARE_WORKERS
from wetware.wasm.streams.inputs import CLOSED_INPUT, BytesInput
from wetware.wasm.streams.outputs import Capture

pytestmark = pytest.mark.usefixtures("real_processes")


@pytest.fixture
async def node():
    async with IsolatedNode(runners=1) as node:
        yield node


def workers_of(node):
    return node._parts[2]._workers


async def running(node, program, **options):
    process = await node.spawn(program, stdout="null", stderr="null", **options)
    await process.wait_for_worker()
    await settled(process, "running", "waiting")
    return process


def children_of(pid):
    return Path(f"/proc/{pid}/task/{pid}/children").read_text().split()


def descriptors_of(pid):
    return len(list(Path(f"/proc/{pid}/fd").iterdir()))


async def test_shared_and_isolated_processes_run_side_by_side(node):
    processes = [await node.spawn(exiting(3), isolation=kind) for kind in ("shared", "process")]
    assert [process.isolated for process in processes] == [False, True]
    assert [await process.monitor() for process in processes] == [Exited(3), Exited(3)]


async def test_unknown_isolation_mode_is_refused(node):
    with pytest.raises(LocalError, match="'shared', 'account' or 'process'"):
        await node.spawn(EMPTY, isolation="container")


@pytest.mark.slow
@pytest.mark.parametrize("program", [SPIN, SLEEPING], ids=["busy", "asleep"])
async def test_worker_crash_ends_only_its_guest(node, program):
    other = await running(node, SLEEPING)
    process = await running(node, program)
    os.kill(process.fiber.worker.pid, signal.SIGABRT)
    assert await process.monitor() == Trapped("its worker was ended by SIGABRT")
    assert other.reason is None
    assert await (await node.spawn(exiting(5))).wait() == 5


@pytest.mark.slow
async def test_process_in_a_hung_worker_ends_when_it_is_killed_or_reaches_its_deadline(node):
    killed, late = await running(node, SPIN), await running(node, SPIN, limits=Limits(deadline=3600))
    for process in (killed, late):
        os.kill(process.fiber.worker.pid, signal.SIGSTOP)
    killed.kill()
    assert await killed.monitor() == Killed()
    late.fiber._timers["deadline"]._run()  # a short deadline could expire before the worker has started
    assert await late.monitor() == Limit("deadline", 3600, 3600)


@pytest.mark.slow
async def test_signals_that_stop_a_service_end_neither_the_fork_server_nor_a_worker(node):
    process = await running(node, SLEEPING)
    worker, server = process.fiber.worker.pid, workers_of(node)._server
    for number in signal.SIGHUP, signal.SIGINT, signal.SIGTERM:
        os.kill(server._helper.process.pid, number)
        os.kill(worker, number)
    os.kill(worker, signal.SIGABRT)  # only the fork server can report this, and only if it is the cause
    assert await process.monitor() == Trapped("its worker was ended by SIGABRT")


@pytest.mark.slow
async def test_fork_server_is_restarted_after_it_dies(node):
    process = await running(node, SLEEPING)
    os.kill(workers_of(node)._server._helper.process.pid, signal.SIGKILL)
    reason = await process.monitor()
    assert isinstance(reason, Trapped)
    assert "its worker was" in reason.message
    assert await (await node.spawn(exiting(5))).wait() == 5


@pytest.mark.slow
async def test_guests_that_are_killed_before_they_start_leave_no_extra_workers(node):
    program = await node.load(SLEEPING)
    processes = await asyncio.gather(*(node.spawn(program) for _ in range(4 * SPARE_WORKERS)))
    assert node.is_forking
    for process in processes:
        process.kill()
    await until(lambda: not node.is_forking)
    await until(lambda: len(children_of(workers_of(node)._server._helper.process.pid)) == SPARE_WORKERS)


@pytest.mark.slow
async def test_cpu_time_is_reported_if_the_worker_exits_before_the_node_reads_its_clock(node, monkeypatch):
    monkeypatch.setattr(Worker, "cpu_ns", lambda _worker: 0)  # what the clock of an exited worker gives
    process = await node.spawn(EMPTY)
    assert await process.wait() == 0
    assert process.info().cpu > 0


@pytest.mark.slow
async def test_closed_node_leaves_no_worker_processes():
    async with IsolatedNode(runners=1) as node:
        await running(node, SPIN)
        server = workers_of(node)._server._helper.process.pid
        assert children_of(server)
    with pytest.raises(ProcessLookupError):
        os.kill(server, 0)


@pytest.mark.nightly
async def test_1000_spawns_do_not_leak(node):
    program = await node.load(exiting(7))
    assert await (await node.spawn(program)).wait() == 7
    server = workers_of(node)._server._helper.process.pid
    before = descriptors_of("self"), descriptors_of(server)
    for _ in range(50):
        crowd = [await node.spawn(program) for _ in range(20)]
        assert {await process.wait() for process in crowd} == {7}
    await until(lambda: len(children_of(server)) <= 2 + len(workers_of(node)._idle))
    idle = len(workers_of(node)._idle)
    after = descriptors_of("self"), descriptors_of(server)
    assert after[0] <= before[0] + 2 * idle
    assert after[1] == before[1]
    assert node.info().processes == 0
    assert node.info().memory == 0


# --- compromised workers ---


class Listener:
    def __init__(self):
        self.heard = asyncio.get_running_loop().create_future()

    def on_memory_size(self, count):
        assert count == 1 << 63

    def ended(self, said):
        self.heard.set_result(("ended", said))

    def on_worker_disconnected(self):
        self.heard.set_result(("lost", None))

    def on_protocol_error(self, error):
        self.heard.set_result(("refused", str(error)))


@contextlib.asynccontextmanager
async def served(*said, stdin=CLOSED_INPUT):
    ours, worker = socket.socketpair()
    listener, output = Listener(), Capture()
    server = StreamServer(ours, {0: stdin}, {1: output, 2: output}, listener)
    with ours, worker:
        server.start_serving(b"")
        worker.sendall(b"".join(said))
        yield worker, listener.heard, output, server
        server.close()


@pytest.mark.parametrize(
    "said",
    [
        encode_message(99),
        encode_message(READ_INPUT, b"123"),
        encode_message(MEMORY_SIZE, b"1234567"),
        encode_message(WRITE_OUTPUT),
        encode_message(GUEST_ENDED, b"{"),
        encode_message(GUEST_ENDED, b"[" * 100_000),
        b"\x01\xff\xff\xff\xff",
        bytes(range(200)),
    ],
    ids=["kind", "length", "size", "no descriptor", "no JSON", "deep", "endless", "noise"],
)
async def test_invalid_worker_message_is_refused(said):
    async with served(said) as (_, heard, *_):
        async with asyncio.timeout(30):
            assert (await heard)[0] == "refused"


async def test_worker_can_access_only_its_own_streams():
    said = [encode_message(WRITE_OUTPUT, bytes([number]) + b"x") for number in (0, 1, 2, 3, 255)]
    said += [encode_message(MEMORY_SIZE, (1 << 63).to_bytes(8, "little")), encode_message(GUEST_ENDED, b"{}")]
    async with served(*said) as (_, heard, output, _):
        assert await heard == ("ended", {})
        assert output.read_nowait() == b"xx"


@pytest.mark.slow
async def test_unread_replies_to_a_worker_are_bounded():
    async with served(stdin=BytesInput(bytes(64 << 20))) as (worker, heard, _, server):
        worker.setblocking(False)
        with contextlib.suppress(BlockingIOError):
            for _ in range(20_000):
                worker.send(encode_message(READ_INPUT, b"\xff\xff\xff\xff") + encode_message(POLL_INPUT))
                await asyncio.sleep(0)
        assert not heard.done()
        assert len(server._unsent) <= 1 << 20


@pytest.mark.nightly  # compiles the interpreter
async def test_isolated_python_works_after_background_recompilation(tmp_path):
    async with IsolatedNode(runners=1, cache_dir=tmp_path) as node:
        codes = node._parts[3].worker_code_cache
        source = "n = 0\nfor i in range(200_000): n += i\nn"
        assert (await node.run(source, isolation="process")).value == 19999900000
        (compiling,) = codes._background_compilations.values()
        await compiling
        assert (await node.run(source, isolation="process")).value == 19999900000
        (code,) = codes._code_by_cid.values()
        assert code.recipe(1 << 30).interpreter.worker
        async with node.interpreter(isolation="process") as python:
            assert not (await python.run("kept = 41\nwhile True: pass", timeout=0.1)).ok
            assert (await python.run("kept + 1")).value == 42
