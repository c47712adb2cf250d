"""Streaming calls: flow control, order, errors and completion."""

import asyncio

import pytest
from lab import Lab, pair
from lab_capnp import Echo
from waiting import until

from wetware.capnp.client import Client
from wetware.capnp.rpc.exceptions import FailedError
from wetware.capnp.rpc.stream import DEFAULT_WINDOW_BYTES, drained, set_window
from wetware.errors import LocalError


async def test_all_streamed_bytes_arrive():
    lab = Lab()
    mine, _ = pair(lab)
    echo = mine.bootstrap(Echo)
    for _ in range(200):
        await echo.write(data=bytes(10_000))
    await drained(echo)
    assert (lab.writes, lab.bytes) == (200, 2_000_000)
    done = await echo.done()
    assert (done.calls, done.bytes) == (200, 2_000_000)


async def test_bytes_in_flight_stay_within_the_window():
    lab = Lab()
    lab.gate = asyncio.Event()
    mine, theirs = pair(lab)
    echo = mine.bootstrap(Echo)
    sent = 0

    async def feed():
        nonlocal sent
        for _ in range(200):
            sent += 1
            await echo.write(data=bytes(10_000))

    task = asyncio.create_task(feed())
    await until(lambda: theirs.link.peer.connection.answers.running > 5)
    for _ in range(50):
        await asyncio.sleep(0)
    assert DEFAULT_WINDOW_BYTES <= sent * 10_048 <= DEFAULT_WINDOW_BYTES + 2 * 10_048
    assert not task.done()
    lab.gate.set()
    await task
    await drained(echo)
    assert lab.writes == 200


async def test_flow_control_window_of_streaming_calls_can_be_set():
    lab = Lab()
    lab.gate = asyncio.Event()
    mine, _ = pair(lab)
    echo = mine.bootstrap(Echo)
    await echo.ping(n=0)
    set_window(echo, 100_000)
    calls = [echo.write(data=bytes(30_000)) for _ in range(4)]
    waiting = [asyncio.ensure_future(call) for call in calls]
    for _ in range(20):
        await asyncio.sleep(0)
    assert not any(one.done() for one in waiting)
    lab.gate.set()
    await asyncio.gather(*waiting)


async def test_one_stream_does_not_wait_for_another():
    slow, quick = Lab(), Lab()
    slow.gate = asyncio.Event()
    mine, _ = pair(slow)
    other, _ = pair(quick)
    one, two = mine.bootstrap(Echo), other.bootstrap(Echo)
    stuck = asyncio.ensure_future(one.write(data=bytes(DEFAULT_WINDOW_BYTES + 1)))
    for _ in range(50):
        await two.write(data=bytes(10_000))
    await drained(two)
    assert not stuck.done()
    slow.gate.set()
    await stuck


async def test_stream_error_is_raised_by_later_calls_and_when_waiting_for_the_stream():
    mine, _ = pair(Lab())
    echo = mine.bootstrap(Echo)
    await echo.write(data=b"fail")
    with pytest.raises(FailedError, match="disk is full"):
        await drained(echo)
    with pytest.raises(FailedError, match="disk is full"):
        await echo.write(data=b"more")
    with pytest.raises(FailedError, match="disk is full"):
        await drained(echo)
    with pytest.raises(FailedError, match="disk is full"):
        await echo.done()
    with pytest.raises(LocalError):
        Echo(None).write(data=b"x")
    await drained(Client(None))


class Journal(Lab):
    """Records the start and end of each call."""

    def __init__(self):
        super().__init__()
        self.notes = []

    async def write(self, *, data, context):
        name = bytes(data).decode()
        self.notes.append(f"{name} begins")
        try:
            await asyncio.sleep(0)
            if name.startswith("bad"):
                raise FailedError("disk is full")
            if name == "long":
                await asyncio.Event().wait()
        finally:
            self.notes.append(f"{name} ends")

    async def done(self, *, context):
        self.notes.append("done")


async def test_an_object_handles_one_streaming_call_at_a_time():
    journal = Journal()
    echo = pair(journal)[0].bootstrap(Echo)
    for name in ("a", "b", "c"):
        await echo.write(data=name.encode())
    await echo.done()
    assert journal.notes == ["a begins", "a ends", "b begins", "b ends", "c begins", "c ends", "done"]


async def test_failed_streaming_call_fails_all_later_calls():
    journal = Journal()
    echo = pair(journal)[0].bootstrap(Echo)
    calls = [echo.write(data=name) for name in (b"a", b"bad", b"c")]
    done = echo.done()
    with pytest.raises(FailedError, match="disk is full"):
        await done
    with pytest.raises(FailedError, match="disk is full"):
        await echo.ping(n=1)
    assert journal.notes == ["a begins", "a ends", "bad begins", "bad ends"]
    assert len(calls) == 3


async def test_cancelled_streaming_call_unblocks_the_next_ones():
    journal = Journal()
    hook = pair(journal)[0].bootstrap(Echo)._hook
    params = Echo.WriteParams.new(data=b"long")._m
    key = next(key for key, method in Echo.METHODS.items() if method.name == "write")
    answer = hook.send(*key, params)
    late = Echo(hook).done()
    await until(lambda: journal.notes)
    answer.cancel()
    await late
    assert journal.notes == ["long begins", "long ends", "done"]


async def test_object_can_opt_into_concurrent_streaming_calls():
    class Free(Journal):
        SERIAL_STREAMS = False

    journal = Free()
    echo = pair(journal)[0].bootstrap(Echo)
    calls = [echo.write(data=name) for name in (b"long", b"bad")]
    await echo.done()
    assert journal.notes[:3] == ["long begins", "bad begins", "done"]
    assert len(calls) == 2


async def test_a_waiting_writer_can_be_cancelled():
    lab = Lab()
    lab.gate = asyncio.Event()
    mine, _ = pair(lab)
    echo = mine.bootstrap(Echo)
    task = asyncio.ensure_future(echo.write(data=bytes(DEFAULT_WINDOW_BYTES + 1)))
    await asyncio.sleep(0)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    lab.gate.set()
    await drained(echo)
    assert lab.writes == 1
