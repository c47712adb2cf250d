"""A connection can limit the pointers that are copied from one of its messages."""

import asyncio
import itertools
import struct
from unittest.mock import Mock

import pytest
from lab import Lab, as_echo, pair
from lab_capnp import Echo

from wetware.base import steps
from wetware.capnp.client import hook_of
from wetware.capnp.rpc.core.agenda import CallbackQueue
from wetware.capnp.rpc.core.limits import Limits
from wetware.capnp.rpc.membrane import Membrane
from wetware.capnp.rpc.runner import Runner
from wetware.capnp.rpc.transport import Options, StreamLink
from wetware.capnp.rpc.vat import Vat
from wetware.capnp.wire.message import Limits as MessageLimits
from wetware.capnp.wire.message import MessageBuilder, MessageReader
from wetware.errors import LimitError
from wetware.host.guest_connection import GUEST_CONNECTION_OPTIONS
from wetware.schema.channel_capnp import Chan, Selectable
from wetware.services.channels.channel import Channel, select

LIMITED = Options(limits=Limits(copied_pointers=100))


def pointers(count, shape="list", limit=0):
    head = {
        "list": (1, count << 3 | 6),
        "struct": (0, count << 16),
        "structs": (1, count << 3 | 7, count << 2, 1 << 16),
    }[shape]
    segment = struct.pack(f"<{len(head)}I", *head) + bytes(8 * count)
    return MessageReader([segment], limits=MessageLimits(copied_pointers=limit)).get_root()


@pytest.mark.parametrize("shape", ["list", "struct", "structs"])
def test_limit_applies_to_each_copy(shape):
    stored = pointers(100, shape, limit=100)
    for _ in range(3):
        MessageBuilder().get_root().set(stored)
    with pytest.raises(LimitError, match="at least 101"):
        MessageBuilder().get_root().set(pointers(101, shape, limit=100))


@pytest.mark.parametrize("limited", ["nothing forwarded", "arguments", "results"])
async def test_too_many_pointers_fail_only_their_call(limited):
    near, far = (Options(), LIMITED) if limited == "results" else (LIMITED, Options())
    onward, _ = Vat(options=far).connect_memory(Vat(Lab()))
    target = Lab() if limited == "nothing forwarded" else as_echo(onward.bootstrap(Echo))
    echo = pair(target, options=near)[0].bootstrap(Echo)
    with pytest.raises(LimitError, match="too many pointers"):
        await echo.any(value=pointers(101))
    assert len((await echo.any(value=bytes(100_000))).value.as_data()) == 100_000


async def test_cases_of_a_select_share_the_limit():
    connection, _ = pair(Channel.make(object, 5).capability, options=LIMITED)
    channel = Channel(connection.bootstrap(Chan), object)
    await select((channel, pointers(60)))
    with pytest.raises(LimitError, match="too many pointers"):
        await select((channel, pointers(60)), (channel, pointers(60)))


def test_guests_are_limited_and_standalone_vats_are_not():
    assert GUEST_CONNECTION_OPTIONS.limits.copied_pointers > Options().limits.copied_pointers == 0


@pytest.mark.guarantee("large-calls")
async def test_large_call_and_its_results_are_forwarded_in_steps_and_in_order(monkeypatch):
    monkeypatch.setattr(steps, "STEP_NS", 0)
    options = Options(limits=Limits(copied_pointers=10_000), seconds_per_turn=100)
    onward, _ = Vat(options=options).connect_memory(Vat(Lab()))
    order, calls, results = [], [], []
    membrane = Membrane(lambda crossing: order.append(crossing.method_id))
    mine, theirs = Vat().connect_memory(Vat(membrane.wrap(onward.bootstrap(Echo)), options=options))
    theirs.link.peer.connection.answers.sender.on_cpu = calls.append
    onward.link.peer.connection.answers.sender.on_cpu = results.append
    echo = mine.bootstrap(Echo)
    slots = [{"name": str(each)} for each in range(3000)] + [{"name": "last", "cap": echo}]
    listed, _ = await asyncio.gather(echo.list(caps=slots), echo.ping(n=1))
    assert [slot.name for slot in listed.caps] == [slot["name"] for slot in slots]
    await listed.caps[3000].cap._as(Echo).ping(n=2)
    assert order == [14, 0, 0]  # the returned capability is behind the membrane
    assert min(len(calls), len(results)) >= 5
    for shape in ("list", "struct", "structs"):
        await echo.any(value=pointers(5000, shape))
        with pytest.raises(LimitError, match="too many pointers"):
            await echo.any(value=pointers(10_001, shape))


@pytest.mark.slow
@pytest.mark.parametrize("end", ["eof", "lost", "malformed"])
async def test_messages_behind_a_forwarded_one_are_handled_after_the_stream_ends(end, monkeypatch):
    monkeypatch.setattr(steps, "STEP_NS", 0)
    order, sent = [], []
    onward, _ = Vat().connect_memory(Vat(Lab()))
    target = Membrane(lambda crossing: order.append(crossing.method_id)).wrap(onward.bootstrap(Echo))
    connection, pipe = Vat().pipe(lambda content: not sent.append(bytes(content)), Mock())
    echo = connection.bootstrap(Echo)
    _calls = [echo.list(caps=[{"name": "a"}] * 3000) for _ in range(2)], echo.ping(n=1)
    pipe.flush()
    link = StreamLink(Runner.current(), lambda: hook_of(target), Options(seconds_per_turn=100))
    link.receive(b"".join(sent))
    if end == "malformed":
        link.receive(b"\xff" * 16)
    else:
        link.eof_received() if end == "eof" else link.connection_lost(ConnectionResetError())
    assert not order
    await asyncio.wait_for(link.closed, 20)
    assert order == [14, 14, 0]


@pytest.mark.guarantee("large-calls")
@pytest.mark.slow
@pytest.mark.parametrize("way", ["recv", "take", "select"])
async def test_channel_copies_large_values_in_steps_and_in_order(way, monkeypatch):
    monkeypatch.setattr(steps, "STEP_NS", 0)
    options, charges = Options(limits=Limits(copied_pointers=10_000)), []
    mine, theirs = Vat().connect_memory(Vat(Channel.make(object, 5).capability, options=options))
    theirs.link.peer.connection.answers.sender.on_cpu = charges.append
    channel = mine.bootstrap(Chan)
    choose = channel._as(Selectable).select
    slots = [{"name": str(each)} for each in range(3000)] + [{"name": "last", "cap": Lab()}]
    large, small = Echo.ListParams.new(caps=slots), Echo.ListParams.new()
    await asyncio.gather(
        choose(cases=[{"channel": {"send": channel}, "value": large}])
        if way == "select"
        else channel.send(value=large),
        channel.send(value=small),
        channel.close(),
    )
    assert len(charges) >= 4
    charges.clear()
    received = await (
        choose(cases=[{"channel": {"receive": channel}}]) if way == "select" else getattr(channel, way)()
    )
    assert len(charges) >= 4
    caps = received.value.as_struct(Echo.ListParams).caps
    assert [slot.name for slot in caps] == [slot["name"] for slot in slots]
    await caps[3000].cap._as(Echo).ping(n=1)
    if way != "recv":
        await received.delivery.accept()
    assert not (await channel.recv()).value.as_struct(Echo.ListParams).caps


@pytest.mark.guarantee("large-calls")
def test_slow_callbacks_that_were_queued_together_take_several_runs():
    done, wakes = [], []
    agenda = CallbackQueue(lambda: wakes.append(len(done)))
    agenda.cpu_clock = itertools.count().__next__
    for number in range(5):
        agenda.post(done.append, number)
    while agenda.run():
        pass
    assert (done, wakes[5:]) == ([0, 1, 2, 3, 4], [1, 2, 3])
