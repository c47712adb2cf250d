"""A connection can limit the pointers that are copied from one of its messages."""

import asyncio
import itertools
import struct

import pytest
from lab import Lab, as_echo, pair
from lab_capnp import Echo

from wetware.base import steps
from wetware.capnp.rpc.core.agenda import CallbackQueue
from wetware.capnp.rpc.core.limits import Limits
from wetware.capnp.rpc.membrane import Membrane
from wetware.capnp.rpc.transport import Options
from wetware.capnp.rpc.vat import Vat
from wetware.capnp.wire.message import Limits as MessageLimits
from wetware.capnp.wire.message import MessageBuilder, MessageReader
from wetware.errors import LimitError
from wetware.host.guest_connection import GUEST_CONNECTION_OPTIONS
from wetware.schema.channel_capnp import Chan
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


def test_slow_callbacks_that_were_queued_together_take_several_runs():
    done, wakes = [], []
    agenda = CallbackQueue(lambda: wakes.append(len(done)))
    agenda.cpu_clock = itertools.count().__next__
    for number in range(5):
        agenda.post(done.append, number)
    while agenda.run():
        pass
    assert (done, wakes[5:]) == ([0, 1, 2, 3, 4], [1, 2, 3])
