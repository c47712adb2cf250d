"""Channels as capabilities, over connections and when their ends fail."""

import asyncio
import gc
import socket
from itertools import count

import pytest

from wetware.capnp.client import hook_of, release
from wetware.capnp.rpc.membrane import Membrane, methods, only
from wetware.capnp.rpc.vat import Vat, local
from wetware.errors import BrokenError, LimitError, LocalError, RemoteError
from wetware.schema.capstore_capnp import VersionedStore_Entry
from wetware.schema.channel_capnp import (
    Chan,
    Channels,
    Delivery,
    Receivable,
    Receiving,
    Recver,
    Recver_Server,
)
from wetware.schema.process_capnp import BytecodeCache, BytecodeCache_Server
from wetware.services.channels import Channel, ChannelClosedError, select
from wetware.services.channels.core.channel import BLOCKED_CALLS_QUOTA, BYTES_QUOTA
from wetware.services.channels.server import NodeChannels, new_channel

CAP = 120


class Thing(BytecodeCache_Server):
    """A capability to send."""


Thing.__abstractmethods__ = frozenset()


class Place:
    """The host of the channels, and the vats connected to it."""

    def __init__(self):
        self.vats = []

    def over(self, channel, kind=None):
        """Return the same channel through a new connection."""
        theirs, mine = Vat(channel.capability), Vat()
        connection, _ = mine.connect_memory(theirs)
        self.vats += [mine, theirs]
        return connection, Channel(connection.bootstrap(Chan), kind or channel.kind)

    async def close(self):
        for vat in self.vats:
            await vat.close()


@pytest.fixture
async def place():
    place = Place()
    async with asyncio.timeout(CAP):
        yield place
    await place.close()


async def turns(count=20):
    """Run enough loop iterations for all pending work to finish."""
    gc.collect()
    for _ in range(count):
        await asyncio.sleep(0)


async def all_of(channel):
    return [value async for value in channel]


# --- values ---
async def test_every_value_type_round_trips(place):
    thing = Thing()
    entry = VersionedStore_Entry.new(id="x", version=3)
    for kind, value in ((str, "text ü\n"), (bytes, b"\0data\xff"), (str, ""), (bytes, b"")):
        _, there = place.over(here := Channel.make(kind, 1))
        await here.send(value)
        assert await there.receive() == value
        await there.send(value)
        assert await here.receive() == value
    _, there = place.over(here := Channel.make(BytecodeCache, 1))
    await there.send(thing)
    assert local(await there.receive()) is thing
    _, there = place.over(here := Channel.make(VersionedStore_Entry, 1))
    await there.send(entry)
    assert (await here.receive()).id == "x"
    _, there = place.over(here, object)
    await here.send(entry)
    assert (await there.receive()).as_struct(VersionedStore_Entry).version == 3


async def test_value_of_the_wrong_type_is_rejected():
    channel = Channel.make(str, 1)
    with pytest.raises(LocalError, match="carries str, not bytes"):
        await channel.send(b"x")


# --- Go's semantics, over connections ---
async def test_a_sender_waits_for_a_receiver(place):
    _, there = place.over(here := Channel.make(str))
    sending = asyncio.ensure_future(there.send("x"))
    await turns()
    assert not sending.done()
    assert await here.receive() == "x"
    await sending


async def test_closed_channel_delivers_its_buffered_values_and_then_raises_channel_closed_error(place):
    _, there = place.over(here := Channel.make(str, 3))
    for word in "abc":
        await there.send(word)
    await here.close()
    with pytest.raises(RemoteError, match="the channel is closed"):
        await there.send("d")
    with pytest.raises(RemoteError, match="already closed"):
        await there.close()
    assert await all_of(there) == ["a", "b", "c"]
    with pytest.raises(ChannelClosedError):
        await here.receive()


@pytest.mark.parametrize("capacity", [0, 1, 64])
@pytest.mark.parametrize("count", [500, pytest.param(5000, marks=pytest.mark.nightly)])
@pytest.mark.slow
async def test_each_value_is_delivered_once_with_two_senders_and_receivers(place, capacity, count):
    """All four tasks must also finish."""
    channel = Channel.make(str, capacity)
    senders = [place.over(channel)[1], channel]
    receivers = [place.over(channel)[1], channel]

    async def send(name, through):
        for number in range(count):
            await through.send(f"{name}{number}")

    receiving = [asyncio.ensure_future(all_of(each)) for each in receivers]
    await asyncio.gather(*(send(name, each) for name, each in zip("ab", senders, strict=True)))
    await channel.close()
    got = await asyncio.gather(*receiving)
    assert sorted(got[0] + got[1]) == sorted(f"{name}{number}" for name in "ab" for number in range(count))
    for values in got:
        for name in "ab":
            numbers = [int(value[1:]) for value in values if value[0] == name]
            assert numbers == sorted(numbers), "one sender's values came in another order"


# --- nothing is lost ---
@pytest.mark.search
@pytest.mark.slow
async def test_no_value_is_lost_when_a_receive_call_is_cancelled(place):
    """The receive is cancelled at every point."""
    for channel in (local_one := Channel.make(str, 4)), place.over(local_one)[1]:
        for moment in range(12):
            receiving = asyncio.ensure_future(channel.receive())
            for turn in range(moment):
                if turn == moment // 2:
                    await local_one.send(f"{moment}")
                await asyncio.sleep(0)
            receiving.cancel()
            (outcome,) = await asyncio.gather(receiving, return_exceptions=True)
            if moment and not isinstance(outcome, str):
                async with asyncio.timeout(10):
                    assert await channel.receive() == f"{moment}"
            await turns(3)
            assert not len(local(local_one.capability).host.channel)


async def test_values_stay_in_order_when_receive_calls_are_cancelled(place):
    _, there = place.over(here := Channel.make(str, 100))
    for number in range(100):
        await here.send(str(number))
    got = []
    while len(got) < 100:
        receiving = asyncio.ensure_future(there.receive())
        for _ in range(len(got) % 9):
            await asyncio.sleep(0)
        receiving.cancel()
        (outcome,) = await asyncio.gather(receiving, return_exceptions=True)
        got.append(outcome if isinstance(outcome, str) else await there.receive())
    assert got == list(map(str, range(100)))


async def test_cancelled_send_is_not_delivered(place):
    _, there = place.over(here := Channel.make(str))
    sending = asyncio.ensure_future(there.send("never"))
    await turns()
    sending.cancel()
    await asyncio.wait([sending])
    await turns()
    receiving = asyncio.ensure_future(here.receive())
    await there.send("this")
    assert await receiving == "this"


@pytest.mark.search
async def test_unacknowledged_value_is_redelivered_when_its_receiver_dies(place):
    """The receiver dies between the response and its acknowledgement."""
    channel = Channel.make(str, 2)
    connection, there = place.over(channel)
    await channel.send("a")
    await channel.send("b")
    taken = await there.capability.take()
    assert taken.value.as_text() == "a"
    assert await channel.receive() == "b"
    connection.kill("it dies")
    assert await channel.receive() == "a"
    connection, there = place.over(channel)
    await channel.send("c")
    (await there.capability.take()).delivery.accept()
    await there.capability.new_closer()  # once this returns, the acknowledgement has arrived
    connection.kill("it dies")
    await turns()
    await channel.close()
    assert await all_of(channel) == []


async def test_value_is_redelivered_when_its_receiver_dies_while_processing_it(place):
    connection, there = place.over(channel := Channel.make(str, 2))
    await channel.send("a")
    await channel.send("b")
    await channel.close()

    async def handle(value):
        await turns()  # an early acknowledgement would arrive now
        if value == "b":
            connection.kill("it dies")

    with pytest.raises(BrokenError):
        await there.process_each(handle)
    assert await all_of(channel) == ["b"]


@pytest.mark.parametrize("error", [ValueError, asyncio.CancelledError, ChannelClosedError])
@pytest.mark.parametrize("basic", [False, True])
async def test_value_returns_to_its_position_when_processing_fails(place, error, basic):
    _, there = place.over(channel := Channel.make(str, 2))
    there._uses_basic_receive = basic
    await channel.send("a")
    await channel.send("b")
    await channel.close()
    seen = []

    async def handle(value):
        seen.append(value)
        assert len(seen) <= 3, "a rejected delivery must not put its value back a second time"
        if len(seen) == 1:
            raise error("it fails")

    with pytest.raises(error, match="it fails"):
        await there.process_each(handle)
    await there.process_each(handle)
    assert seen == ["a", "a", "b"]


@pytest.mark.search
async def test_processed_value_is_acknowledged_although_its_task_is_cancelled_then(place):
    _, there = place.over(channel := Channel.make(str))
    sending = asyncio.ensure_future(channel.send("a"))

    async def handle(_value):
        working.cancel()  # takes effect during the acknowledgement

    working = asyncio.ensure_future(there.process_each(handle))
    await asyncio.wait([working])
    await sending


async def test_unbuffered_send_returns_once_its_value_is_processed(place):
    _, there = place.over(channel := Channel.make(str))
    sending = asyncio.ensure_future(channel.send("a"))
    async with there.processing() as value:
        await turns()
        assert (value, sending.done()) == ("a", False)
    await sending


@pytest.mark.search
async def test_values_that_a_batch_receiver_has_not_acknowledged_are_redelivered_when_it_dies(place):
    channel = Channel.make(str, 4)
    connection, there = place.over(channel)
    for value in "abcd":
        await channel.send(value)
    receiving = (await Receivable(hook_of(there.capability)).receiving()).receiving
    assert [(await receiving.next(number=n)).value.as_text() for n in (1, 2, 3)] == ["a", "b", "c"]
    with pytest.raises(RemoteError, match="accept or reject the value from that call first"):
        await receiving.next(number=3)
    await receiving.settle(accepted=[2, 7], rejected=[3])
    assert await channel.receive() == "c"
    connection.kill("it dies")
    await turns()
    assert await channel.receive() == "a"
    assert await channel.receive() == "d"


async def test_acknowledgements_are_batched_per_loop_iteration(place, monkeypatch):
    _, there = place.over(here := Channel.make(str, 100))
    for number in range(100):
        await here.send(str(number))
    told = []
    settle = Receiving.settle
    monkeypatch.setattr(
        Receiving, "settle", lambda self, **what: told.append(len(what["accepted"])) or settle(self, **what)
    )
    assert await there.receive() == "0"
    await turns()
    got = await asyncio.gather(*(there.receive() for _ in range(99)))
    await turns()
    assert got == [str(number) for number in range(1, 100)]
    assert told == [1, 99]
    assert not len(local(here.capability).host.channel)


async def test_acknowledgement_piggybacks_on_the_next_receive(monkeypatch):
    mine, theirs = socket.socketpair()

    async def host():  # runs its own loop, like a node
        async with Vat(Channel.make(bytes, 4).capability) as vat:
            await (await vat.connect_socket(theirs)).closed()

    told = []
    settle = Receiving.settle
    monkeypatch.setattr(
        Receiving, "settle", lambda self, **what: told.append(what["accepted"]) or settle(self, **what)
    )
    hosted = asyncio.ensure_future(asyncio.to_thread(asyncio.run, host()))
    async with asyncio.timeout(CAP), Vat() as vat:
        there = Channel((await vat.connect_socket(mine)).bootstrap(Chan), bytes)
        for _ in range(10):
            assert (await asyncio.gather(there.send(b"x"), there.receive()))[1] == b"x"
        await there.close()
    await hosted
    assert len(told) < 5


async def test_receive_works_with_an_older_server_that_has_only_the_take_method(place):
    """The membrane stands in for a server that predates numbered deliveries."""
    channel = Channel.make(str, 1)
    await channel.send("a")
    lesser = Membrane(only(methods(Chan, "take") | methods(Delivery, "accept"))).wrap(channel.capability)
    assert await Channel(lesser, str).receive() == "a"


async def test_unbuffered_value_goes_to_another_receiver_if_the_first_one_dies(place):
    channel = Channel.make(str)
    connection, there = place.over(channel)
    sending = asyncio.ensure_future(channel.send("a"))
    taken = await there.capability.take()
    await turns()
    assert taken.open
    assert not sending.done()
    connection.kill("it dies")
    assert await channel.receive() == "a"
    await sending


@pytest.mark.search
async def test_receivers_see_the_end_of_a_closed_channel_only_after_all_values_are_acknowledged(place):
    channel = Channel.make(str, 1)
    connection, there = place.over(channel)
    await channel.send("a")
    taken = await there.capability.take()
    await channel.close()
    rest = asyncio.ensure_future(all_of(channel))
    await turns()
    assert taken.open
    assert not rest.done()
    connection.kill("it dies")
    assert await rest == ["a"]


# --- handles ---
async def test_sender_receiver_and_closer_handles_each_allow_only_their_own_operation(place):
    _, there = place.over(here := Channel.make(str, 5))
    sender, receiver, closer = there.sender(), there.receiver(), there.closer()
    await sender.send("a")
    assert await receiver.receive() == "a"
    for refused in (sender.receive(), sender.close(), receiver.send("x"), receiver.close(), closer.send("x")):
        with pytest.raises(RemoteError, match="does not implement the interface"):
            await refused
    with pytest.raises(RemoteError, match="not allowed to receive"):
        await select(sender)
    with pytest.raises(RemoteError, match="not allowed to send"):
        await select((receiver, "x"))
    both = there.send_closer()
    await both.send("b")
    with pytest.raises(RemoteError):
        await both.receive()
    await both.close()
    assert await all_of(receiver) == ["b"]
    assert here


async def test_membrane_attenuates_and_revokes_a_channel(place):
    _, there = place.over(here := Channel.make(str, 5))
    membrane = Membrane(only(methods(Chan, "send")))
    lesser = Channel(membrane.wrap(there.capability), str)
    await lesser.send("a")
    with pytest.raises(RemoteError, match="does not permit"):
        await lesser.close()
    membrane.revoke("enough")
    with pytest.raises(BrokenError, match="enough"):
        await lesser.send("b")
    assert await here.receive() == "a"


async def test_receive_fails_when_the_last_sender_dies(place):
    channel = Channel.make(str, 5)
    connection, there = place.over(Channel(channel.sender().capability, str))
    place.vats[-1].offer = None
    receiver = channel.receiver()
    await there.send("a")
    release(channel.capability)
    connection.kill("it dies")
    await turns()
    place.vats.pop()  # it exports a handle
    assert await receiver.receive() == "a"
    with pytest.raises(BrokenError, match="no other process holds a handle that can send to it"):
        await receiver.receive()


async def test_send_fails_when_the_last_receiver_dies(place):
    channel = Channel.make(str)
    sender = channel.sender()
    sending = asyncio.ensure_future(sender.send("a"))
    await turns()
    assert not sending.done()
    release(channel.capability)
    with pytest.raises(BrokenError, match="no other process holds a handle that can receive from it"):
        await sending


async def test_operations_fail_when_the_channel_node_dies(place):
    connection, there = place.over(Channel.make(str))
    receiving = asyncio.ensure_future(there.receive())
    await turns()
    connection.kill("the node is gone")
    with pytest.raises(BrokenError):
        await receiving
    with pytest.raises(BrokenError):
        await there.send("x")


# --- select ---
async def test_select_completes_a_case_whose_channel_is_ready_or_closed_and_rejects_an_empty_list_of_cases(
    place,
):
    a, b = Channel.make(str), Channel.make(str, 1)
    assert await select(a, (a, "x"), wait=False) is None
    assert await select(a, (b, "x")) == (1, None, True)
    assert await select(a, b) == (1, "x", True)
    await b.close()
    assert await select(a, b) == (1, None, False)
    with pytest.raises(RemoteError, match="closed"):
        await select((b, "x"))
    with pytest.raises(LocalError, match="at least one case"):
        await select()


async def test_select_chooses_about_equally_often_between_two_ready_channels():
    a, b = Channel.make(str, 1000), Channel.make(str, 1000)
    for _ in range(200):
        await a.send("a")
        await b.send("b")
    chosen = [(await select(a, b)).case for _ in range(200)]
    assert 50 < sum(chosen) < 150


@pytest.mark.slow
async def test_each_value_is_delivered_exactly_once_when_several_clients_select_on_the_same_channels(place):
    """Selects with sends and receives run at both ends of the connections."""
    left, right = Channel.make(str), Channel.make(str)
    got = []

    async def player(number, left, right):
        for turn in count():
            value = f"{number} {turn}"
            try:
                chosen = await select(left, (right, value), right, (left, value))
            except RemoteError:
                return  # they are closed
            if not chosen.open:
                return
            got.append((chosen.case % 2, value if chosen.case % 2 else chosen.value))
            if len(got) == 600:
                await left.close()
                await right.close()

    players = []
    for number in range(4):
        introductions = Channel.make(Chan, 2)
        for channel in (left, right):
            await introductions.send(channel.capability)
        _, there = place.over(introductions)
        players.append(player(number, *[Channel(await there.receive(), str) for _ in range(2)]))
    await asyncio.gather(*players)
    sent = sorted(value for sends, value in got if sends)
    assert len(sent) == len(set(sent)) >= 300
    assert sorted(value for sends, value in got if not sends) == sent


@pytest.mark.slow
async def test_select_across_nodes_supports_receiving_but_not_sending(place):
    """Values of cases that are not chosen keep their position."""
    hosts = [Channel.make(str, 50), Channel.make(str, 50)]
    ends = [place.over(channel)[1] for channel in hosts]
    for number in range(50):
        for name, channel in zip("ab", hosts, strict=True):
            await channel.send(f"{name}{number}")
    got = [(await select(*ends)).value for _ in range(100)]
    for name in "ab":
        assert [value for value in got if value[0] == name] == [f"{name}{number}" for number in range(50)]
    with pytest.raises(LocalError, match="on different nodes cannot send or use wait=False"):
        await select(ends[0], (ends[1], "x"))
    waits = asyncio.ensure_future(select(*ends))
    await turns()
    waits.cancel()
    await asyncio.wait([waits])
    await hosts[1].send("x")
    assert await ends[1].receive() == "x"


# --- limits ---
async def test_each_account_has_quotas_for_channels_for_buffered_bytes_and_for_blocked_calls():
    channels = NodeChannels()
    channels.quotas._account_limits = {"channels": 2, BLOCKED_CALLS_QUOTA: 3, BYTES_QUOTA: 1000}
    vat, theirs = Vat(), Vat(channels.factory_for("somebody"))
    connection, _ = vat.connect_memory(theirs)
    maker = connection.bootstrap(Channels)
    one = Channel((await maker.make(capacity=5)).channel, bytes)
    other = Channel((await maker.make(capacity=0)).channel, bytes)
    with pytest.raises(LimitError, match=r"quota of \d+ channels"):
        await maker.make(capacity=0)
    with pytest.raises(LimitError, match="bytes in channels"):
        await one.send(bytes(1000))
    waiting = [asyncio.ensure_future(other.receive()) for _ in range(3)]
    await turns()
    with pytest.raises(LimitError, match="waiting channel operations"):
        await other.receive()
    for call in waiting:
        call.cancel()
    await asyncio.wait(waiting)
    await one.send(b"x")
    assert other
    connection.kill("it dies")
    async with asyncio.timeout(CAP):
        while any(channels.quotas.node.used.values()):
            await turns(1)
    await vat.close()
    await theirs.close()


async def test_revoking_an_account_breaks_only_the_channels_that_it_created():
    channels = NodeChannels()
    maker = Channels(hook_of(channels.factory_for("bad")))
    mine = Channel((await maker.make(capacity=1)).channel, str)
    other = Channel((await Channels(hook_of(channels.factory_for("good"))).make(capacity=1)).channel, str)
    receiving = asyncio.ensure_future(mine.receive())
    await turns()
    channels.revoke("bad", "the account is locked")
    with pytest.raises(BrokenError):
        await receiving
    with pytest.raises(BrokenError):
        await mine.send("x")
    with pytest.raises(RemoteError, match="the account is locked"):
        await maker.make(capacity=1)
    await other.send("x")
    assert await other.receive() == "x"


def test_channel_with_an_excessive_capacity_is_rejected():
    with pytest.raises(LimitError, match="must be 0 to"):
        new_channel(1 << 30)


class Original(Recver_Server):
    """A channel that implements only `recv`."""

    def __init__(self):
        self.values = ["a", "b"]

    async def recv(self, *, context):
        if not self.values:
            raise RemoteError("closed")
        return {"value": self.values.pop(0)}

    async def take(self, *, context):
        raise NotImplementedError


async def test_channel_of_the_go_implementation_is_readable():
    assert Recver
    assert await all_of(Channel(Original(), str)) == ["a", "b"]


@pytest.mark.parametrize(("kind", "value"), [(dict[str, bytes], {"a": b"1"}), (tuple, (1, "a")), (float, 0)])
async def test_channel_carries_plain_data(kind, value):
    channel = Channel.make(kind, 1)
    await channel.send(value)
    assert await channel.receive() == value
    await Channel(channel.capability, bytes).send(b'"other"')
    with pytest.raises(RemoteError, match="both ends the same type"):
        await channel.receive()
    with pytest.raises(LocalError, match="make one of dict"):
        await Channel.make(object, 1).send(value)


async def test_large_plain_data_is_neither_sent_nor_decoded():
    channel, text = Channel.make(list, 1), "x" * (1 << 20)
    with pytest.raises(LocalError, match="over 1 MiB"):
        await channel.send([text])
    await Channel(channel.capability, bytes).send(f'["{text}"]'.encode())
    with pytest.raises(RemoteError):
        await channel.receive()
