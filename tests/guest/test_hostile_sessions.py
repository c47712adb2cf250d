"""Hostile guests on their RPC connection use bounded resources and do not affect other guests."""

import asyncio

import pytest

from wetware.errors import ClosedError
from wetware.host.guest_connection import GUEST_CONNECTION_OPTIONS
from wetware.process.reasons import Exited, Limit
from wetware.wasm.limits import CHANNEL_BUFFER_BYTES


@pytest.fixture
def hostile(node, c_program):
    async def start(*args, **options):
        process = await node.spawn(c_program("hostile"), args=args, stdout="capture", **options)
        node.hostile = process
        return process

    return start


@pytest.fixture(autouse=True)
async def nobody_else_notices(node, c_program):
    """Check that another guest can use its session before and after each test."""
    for _ in range(2):
        process = await node.spawn(c_program("hostile"), args=["use"], stdout="capture", executor=True)
        assert await process.stdout.read() == b"answered\n"
        assert await process.monitor() == Exited(0)
        if _ == 0:
            yield


async def ends_well(process):
    text = await process.stdout.read()
    assert await process.monitor() == Exited(0), text
    return text.decode()


async def test_eof_in_the_middle_of_a_message_is_tolerated(hostile):
    process = await hostile("half")
    await ends_well(process)


async def test_guest_survives_closing_its_connection(hostile):
    assert await ends_well(await hostile("shut")) == "lives on\n"


@pytest.mark.slow
@pytest.mark.seeds(range(5), quick=5)
async def test_garbage_bytes_close_the_connection_or_hit_a_limit(hostile, seed):
    process = await hostile("noise", str(seed), executor=True)
    text = await process.stdout.read()
    reason = await process.monitor()  # random bytes may declare a message of any size
    assert (text, reason) == (b"closed\n", Exited(0)) or isinstance(reason, Limit)


@pytest.mark.parametrize(
    ("mode", "which", "used"),
    [("huge", "message_bytes", 0x3FFFFFFF * 8), ("segments", "segments", 100_001)],
)
async def test_oversized_message_terminates_the_guest(hostile, mode, which, used):
    process = await hostile(mode)
    assert await process.monitor() == Limit(which, used, getattr(GUEST_CONNECTION_OPTIONS.limits, which))


@pytest.mark.slow
async def test_host_stops_reading_from_a_guest_that_does_not_read_its_answers(hostile):
    """Once the pending answers reach a limit, the host stops reading the guest's calls."""
    process = await hostile("deaf")
    while process.connection is None:  # noqa: ASYNC110 - nothing tells of it
        await asyncio.sleep(0.001)
    pipe, sizes = None, []
    while len(sizes) < 5 or sizes[-1] != sizes[-5]:
        await asyncio.sleep(0.02)
        pipe = process.connection._pipe
        sizes.append(process.connection._connection.link.peer.messages_in)
        assert pipe.waiting <= GUEST_CONNECTION_OPTIONS.limits.send_bytes
        assert (
            process.channel.unread_byte_count
            <= CHANNEL_BUFFER_BYTES + GUEST_CONNECTION_OPTIONS.limits.pause_bytes
        )
        assert pipe.peer.held <= GUEST_CONNECTION_OPTIONS.limits.send_bytes + 2 * CHANNEL_BUFFER_BYTES
        if process.reason is not None:
            break
    process.kill()
    await process.monitor()


@pytest.mark.slow
async def test_guest_that_never_reads_the_replies_to_its_unknown_messages_is_terminated(hostile):
    """Messages of an unknown type are echoed. A guest that never reads them is terminated."""
    process = await hostile("echo")
    reason = await process.monitor()
    assert isinstance(reason, Limit)
    assert (reason.which, reason.allowed) == ("send_bytes", GUEST_CONNECTION_OPTIONS.limits.send_bytes)
    assert reason.used <= 2 * GUEST_CONNECTION_OPTIONS.limits.send_bytes


@pytest.mark.slow
async def test_number_of_calls_without_a_finish_message_is_limited(hostile):
    process = await hostile("keep", "3000", executor=True)
    assert await ends_well(process) == "answered refused\n"


@pytest.mark.slow
async def test_calls_no_longer_count_toward_the_limits_once_they_are_finished(hostile):
    assert await ends_well(await hostile("churn", "5000", executor=True)) == "done\n"


@pytest.mark.parametrize("mode", ["imports", "release"])
async def test_unknown_capability_ids_close_the_connection(hostile, mode):
    assert await ends_well(await hostile(mode, "1000")) == "closed\n"


async def test_guest_with_an_empty_session_cannot_use_any_capability(hostile, node):
    """The guest calls every executor method on every id. All calls are refused."""
    process = await hostile("forged")
    assert await ends_well(process) == "refused 24\n"
    assert node.ps() == []


@pytest.mark.slow
async def test_concurrent_hostile_guests_leave_nothing_behind(node, c_program):
    modes = ["noise", "echo", "imports", "huge", "keep", "shut", "half", "forged"] * 3
    processes = [await node.spawn(c_program("hostile"), args=[mode, "500"], stdout="null") for mode in modes]
    for process in processes:
        await process.monitor()
    assert node.ps() == []
    for process in processes:
        if process.connection is not None:
            with pytest.raises(ClosedError):
                process.channel.feed(b"x")
