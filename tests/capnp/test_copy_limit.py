"""A connection can limit the pointers that are copied from one of its messages."""

import struct

import pytest
from lab import Lab, as_echo, pair
from lab_capnp import Echo

from wetware.capnp.rpc.core.limits import Limits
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
