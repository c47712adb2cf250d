"""The test takes the place of a worker, and sends the node what no intact worker would."""

import asyncio
import contextlib
import json
import random
import signal
import socket
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from node_guests import CAP
from waiting import can_read, until

from wetware import Limits, LocalError, exported
from wetware.host.import_calls import MAX_OPEN_CALLS, ImportCalls
from wetware.process.reasons import Exited, Killed, Limit
from wetware.wasm.isolation import guest as guest_module
from wetware.wasm.isolation import guest_stack, messages, network_server
from wetware.wasm.isolation.guest import IsolatedGuest
from wetware.wasm.isolation.messages import U32, U64, encode_message
from wetware.wasm.isolation.stack_requests import MAX_UNANSWERED_REQUESTS, StackClient
from wetware.wasm.isolation.stream_server import MAX_MESSAGES_PER_TURN
from wetware.wasm.memory.node_memory import NodeMemory
from wetware.wasm.streams.channel import Channel
from wetware.wasm.streams.inputs import BytesInput
from wetware.wasm.streams.outputs import Capture, FileOutput

LIMITS = Limits(memory=1 << 20, output=1000)
USED = {"output": 0, "memory": 0, "cpu_ns": 0}
REPORTS = [
    {"kind": "exited", "code": 0, **USED},
    {"kind": "trapped", "message": "m", **USED},
    {"kind": "limit", "which": "memory", "used": 2, "allowed": 1, "then": "", **USED},
    {"kind": "limit", "which": "cpu", "used": 2.5, "allowed": None, "then": "t", **USED},
    {"kind": "limit", "which": "cpu", "used": 2, "allowed": 1, "then": "", "backtrace": ["f"], **USED},
]
EXIT = encode_message(messages.GUEST_ENDED, json.dumps(REPORTS[0]).encode())
CONNECT = U32.pack(1) + U32.pack(80) + b"a.test"
REQUEST = b'f\0\0[["a"],{}]'
CALL = encode_message(messages.CALL_REQUEST, REQUEST)
VALID = [
    (messages.WRITE_OUTPUT, b"\1" + bytes(600)),
    (messages.FLUSH_OUTPUT, b"\1"),
    (messages.CLOSE_STREAM, b"\2"),
    (messages.READ_INPUT, U32.pack(5)),
    (messages.POLL_INPUT, b""),
    (messages.MEMORY_SIZE, U64.pack(1 << 16)),
    (messages.TOTAL_MEMORY, U64.pack(1 << 17)),
    (messages.CODE_REQUEST, b"a.py"),
    (messages.LOOKUP_REQUEST, b"a.test"),
    (messages.CONNECT_REQUEST, CONNECT),
    (messages.CONNECTION_CLOSED, U32.pack(1)),
    (messages.CALL_REQUEST, REQUEST),
    (messages.CHANNEL_USED, b""),
]
STRANGE = [-1, 1 << 64, 10**400, 1e308, float("inf"), float("nan"), "3", "\ud800", None, True, [], {}]


class MockWorker:
    """A worker and its network. Signals are only recorded."""

    number, runs, counts_mapped_files = 1, 0, False

    def __init__(self):
        self.connection, self.socket = socket.socketpair()
        self.signals, self.channels, self.connections = [], [], set()
        self.signal, self.close = self.signals.append, self.connection.close
        self.output, self.memory = Capture(), NodeMemory(1 << 40)
        self.exit = asyncio.get_running_loop().create_future()

    def cpu_ns(self):
        return 0

    def measure(self):
        return 0, 1

    def lookup(self, name):
        if name == "faulty":
            raise KeyError(name)
        return ["198.18.0.1"]

    def connect(self, _address, _port, *, own_loopback):
        self.connections.add(channel := Channel(connected=True))
        return SimpleNamespace(
            ready=lambda _: True, channel=channel, close=lambda: self.connections.remove(channel)
        )


@contextlib.asynccontextmanager
async def running(said=b"", *, channel=False, calls=None, is_python=False):
    worker = MockWorker()
    program = SimpleNamespace(spent_ns=0, memory_allowance=0, module_code=lambda *_: b"code")
    streams = BytesInput(b"input"), worker.output, Capture()
    guest = IsolatedGuest(program, None, LIMITS, *streams, None, None, worker.memory)
    guest.network, guest._build_worker_task = worker, lambda *_: (None, [])
    if is_python:
        guest._code = SimpleNamespace(interpreter=object())
    if calls:
        guest.relay_calls(calls)
    if channel:
        guest._relay_channel(Channel(connected=True), [], worker.channels)
    guest.start(worker.exit.set_result)
    guest.run_in_worker(worker)
    try:
        worker.socket.sendall(said)
        async with asyncio.timeout(CAP):
            yield guest, worker
    finally:
        guest.close()
        for each in (worker.socket, *worker.channels):
            each.close()


@pytest.mark.guarantee("termination")
@pytest.mark.parametrize("said", [EXIT, EXIT[:9], b""], ids=["exit", "part", "nothing"])
@pytest.mark.parametrize("disconnects", [False, True])
async def test_kill_ends_a_process_whatever_its_worker_has_sent(said, disconnects, monkeypatch):
    monkeypatch.setattr(guest_module, "KILL_TIMEOUT_SECONDS", 0)
    async with running(said, channel=True) as (guest, worker):
        if disconnects:
            worker.socket.shutdown(socket.SHUT_WR)
        if disconnects or said == EXIT:
            await until(lambda: signal.SIGKILL in worker.signals)
        guest.end(Killed())
        assert await worker.exit == Killed()


@pytest.mark.guarantee("stacks")
async def test_kill_at_the_deadline_does_not_wait_for_a_stack():
    async with running(is_python=True) as (guest, worker):
        with contextlib.closing(worker.stacks):
            guest.end(Limit("deadline"))
            assert worker.signals == [signal.SIGKILL]
            worker.socket.shutdown(socket.SHUT_WR)
            assert (await worker.exit).backtrace == ()


@pytest.mark.parametrize(
    "reply",
    [b"", encode_message(0, b"[]"), encode_message(0, b"[" * 99_999), b"\0" + U32.pack(1 << 30)],
    ids=["silence", "malformed", "nested", "huge"],
)
async def test_invalid_stack_from_a_worker_is_refused(reply, monkeypatch):
    if not reply:
        monkeypatch.setattr(guest_stack, "REPLY_TIMEOUT_SECONDS", 0)
    own, other = socket.socketpair()
    with other, contextlib.closing(StackClient(own, asyncio.get_running_loop())) as client:
        other.sendall(reply)
        with pytest.raises(LocalError, match=r"does not answer|violated the protocol"):
            (await guest_stack.GuestStack(client, int).fetch(0, None))()


async def test_worker_moves_only_a_bounded_time_from_its_guest_to_a_reader():
    own, other = socket.socketpair()
    discounts, charges = [], []
    with other, contextlib.closing(StackClient(own, asyncio.get_running_loop())) as client:
        other.sendall(encode_message(0, b"\xff\xff\xff\xffnull"))
        assert (await guest_stack.GuestStack(client, discounts.append).fetch(0, charges.append))() is None
    assert discounts == charges == [guest_stack.MAX_WALK_NANOSECONDS]


async def test_requests_for_stacks_do_not_pile_up_at_a_silent_worker():
    own, other = socket.socketpair()
    replies = []
    with other, contextlib.closing(StackClient(own, asyncio.get_running_loop())) as client:
        for _ in range(MAX_UNANSWERED_REQUESTS + 3):
            client.request(0, replies.append)
        assert replies == [b""] * 3
    assert len(replies) == MAX_UNANSWERED_REQUESTS + 3


def test_stack_is_sampled_only_when_the_remaining_time_has_halved():
    sampled = []
    stack = guest_stack.GuestStack(SimpleNamespace(request=lambda *_: sampled.append(left)), int)
    for left in (8, 5, 4, 4, 4, 3, 2, 1.5, 0.5, 0.01, 0.001):
        delay = stack.sample_if_due({"cpu": (8, left)})
    assert (sampled, delay) == ([4, 2, 0.5, 0.01], float("inf"))


async def test_node_enforces_the_output_limit():
    async with running(encode_message(*VALID[0]) * 3 + EXIT) as (_, worker):
        assert await worker.exit == Limit("output", 1000, 1000)
        assert len(worker.output.read_nowait()) == 1000


@pytest.mark.parametrize(("limits", "key"), [(LIMITS, None), (Limits(), "reused")])
async def test_worker_with_an_output_limit_or_further_runs_gets_no_output_file(limits, key, tmp_path):
    program = SimpleNamespace(spent_ns=0, cid=SimpleNamespace(binary=b""), size=0)
    guest = IsolatedGuest(
        program, None, limits, BytesInput(b""), *[FileOutput(tmp_path / "out")] * 2, *[None] * 3
    )
    guest._code, guest.reuse_key = (
        SimpleNamespace(descriptors=[], recipe=lambda _: None, loads_late=False, interpreter=None),
        key,
    )
    task, files = guest._build_worker_task([])
    assert (task.streams[1].kind, files) == ("node", [])


def import_calls(function):
    return ImportCalls(Mock(usages=()), {"f": exported(function)})


@pytest.mark.parametrize(
    ("request_", "expected"),
    [
        (b"g" + REQUEST[1:], b"f0no capability 'g' was granted"),
        (b"\xff" + REQUEST[1:], b"f0no capability"),
        (b"f\0\xff" + REQUEST[2:], b"xAttributeError"),
        (b"f", b"xTypeError"),
        (b"", b"f0no capability"),
    ],
    ids=["not granted", "not text", "method not text", "truncated", "empty"],
)
async def test_invalid_call_of_an_import_fails(request_, expected):
    seen, said = [], encode_message(messages.CALL_REQUEST, request_)
    async with running(said, calls=import_calls(seen.append).start) as (_, worker):
        await until(lambda: can_read(worker.socket) and expected in worker.socket.recv(9999, socket.MSG_PEEK))
        assert seen == []


async def test_call_of_a_guest_without_imports_is_a_protocol_error():
    async with running(CALL) as (_, worker):
        assert "violated the protocol" in str(await worker.exit)


async def test_worker_can_have_only_one_open_call():
    started = []
    async with running(CALL * 1000, calls=lambda request, _reply: started.append(request)) as (_, worker):
        assert "before the reply to the last one" in str(await worker.exit)
        assert started == [REQUEST]


async def test_calls_wait_while_a_worker_does_not_read_the_replies():
    started = []
    calls = import_calls(lambda _: started.append(1) or "x" * (3 << 20))
    async with running(CALL, calls=calls.start) as (guest, worker):
        await until(lambda: guest._server._unsent and started and not calls.open_calls)
        worker.socket.sendall(CALL * 1000)
        await until(lambda: guest._server._pending)
        assert (started, calls._held_bytes() >> 20) == ([1], 3)
        guest.end(Killed())
        worker.socket.close()
        assert await worker.exit == Killed()


async def test_node_limits_the_open_calls_of_a_workers_subprocesses():
    calls, replies = import_calls(lambda _: asyncio.Event().wait()), []
    for _ in range(MAX_OPEN_CALLS + 1):
        calls.start(REQUEST, replies.append)
    assert (len(calls.open_calls), [each[:2] for each in replies]) == (MAX_OPEN_CALLS, ["f1"])
    answers = list(calls.open_calls)
    calls.close()
    calls.start(REQUEST, replies.append)
    await until(lambda: all(each.done for each in answers))
    assert (calls.open_calls, len(replies)) == ({}, 1)


async def test_worker_cannot_claim_more_memory_than_its_limit():
    async with running(encode_message(messages.MEMORY_SIZE, U64.pack(1 << 39)) + EXIT) as (_, worker):
        await worker.exit
        assert worker.memory.committed == LIMITS.memory


@pytest.mark.parametrize(("name", "problem"), [(b"a", "responses are unread"), (b"faulty", "faulty")])
async def test_unread_responses_and_exceptions_are_protocol_errors(name, problem):
    async with running(encode_message(messages.LOOKUP_REQUEST, name) * 5000) as (_, worker):
        worker.connection.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
        reason = str(await worker.exit)
        assert "violated the protocol" in reason
        assert problem in reason


async def test_flood_of_messages_does_not_hold_the_event_loop():
    async with running(encode_message(messages.WRITE_OUTPUT, b"\1x") * 1000 + EXIT) as (guest, worker):
        guest._server._on_readable()
        assert guest.output_used == MAX_MESSAGES_PER_TURN
        assert await worker.exit == Exited(0)
        assert guest.output_used == 1000


async def test_connection_that_never_drains_is_closed_after_its_guest(monkeypatch):
    monkeypatch.setattr(network_server, "LINGER_SECONDS", 0)
    async with running(encode_message(messages.CONNECT_REQUEST, CONNECT)) as (_, worker):
        await until(lambda: worker.connections)
        worker.socket.sendall(EXIT)
        assert await worker.exit == Exited(0)
        await until(lambda: not worker.connections)


async def test_guest_that_sleeps_just_below_its_cpu_limit_is_checked_rarely():
    async with running() as (guest, _):
        timers = []
        guest._call_later = lambda _, seconds, call: timers.append((seconds, call))
        guest._enforce_cpu_limit(0.0001)
        timers[0][1]()
        assert [seconds for seconds, _ in timers] == [0.001, 0.05]


def mutated_messages(rng):
    report = dict(rng.choice(REPORTS))
    if rng.random() < 0.8:
        report[rng.choice(list(report))] = rng.choice(STRANGE)
    for kind, content in [*rng.choices(VALID, k=6), (messages.GUEST_ENDED, json.dumps(report).encode())]:
        message = bytearray(encode_message(kind, content))
        match rng.randrange(25):
            case 0:
                message[rng.randrange(len(message))] = rng.randrange(256)
            case 1:
                message[0] = rng.randrange(35)
            case 2:
                message = encode_message(kind, rng.randbytes(rng.choice([len(content), rng.randrange(30)])))
        yield message


@pytest.mark.slow
@pytest.mark.seeds(range(100), quick=2)
async def test_mutated_worker_messages_always_lead_to_a_valid_exit(seed):
    rng, errors = random.Random(seed), []
    asyncio.get_running_loop().set_exception_handler(lambda _, context: errors.append(context))
    for _ in range(100):
        calls = import_calls(len).start
        async with running(b"".join(mutated_messages(rng)), calls=calls) as (guest, worker):
            worker.socket.shutdown(socket.SHUT_WR)
            for _ in range(rng.randrange(6)):
                await asyncio.sleep(0)
            guest.end(Killed()) if rng.random() < 0.2 else guest.on_worker_exited(0)
            reason = await worker.exit
            assert json.dumps([str(reason), reason.to_dict()], allow_nan=False, ensure_ascii=False).encode()
            assert U64.pack(guest.output_used + guest.memory_bytes + guest.cpu_ns)
            assert len(worker.output.read_nowait()) <= LIMITS.output
            assert worker.memory.committed <= LIMITS.memory
    await until(lambda: not worker.connections)
    assert errors == []


async def test_worker_cannot_restart_its_clock_or_report_more_memory_than_its_limit():
    ready = encode_message(messages.READY, messages.READY_REPORT.pack(0, 1))
    async with running(ready + encode_message(messages.TOTAL_MEMORY, U64.pack(1 << 60)) + ready) as found:
        guest, worker = found
        assert "reported twice" in str(await worker.exit)
        assert guest.total_bytes == LIMITS.memory
