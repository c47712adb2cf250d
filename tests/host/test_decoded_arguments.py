"""The arguments that the host decodes for a guest are charged to it, and take bounded time."""

import asyncio
import threading
from unittest.mock import Mock

import pytest
from raw_calls import raw_guests
from waiting import until

from wetware import Limits, Node, leash
from wetware.base.values import plain_data
from wetware.spawn.calls.host_objects import exported
from wetware.spawn.calls.object_server import MAX_CONCURRENT_CALLS
from wetware.spawn.calls.typed import bind

GRANTS = {
    "function": exported,
    "leash": lambda hold: leash(hold).client,
    "approval": lambda hold: leash(lambda _value: None, ask=hold).client,
}


@pytest.mark.parametrize("route", ["frame", "import"])
@pytest.mark.parametrize("grant", GRANTS)
async def test_decoded_arguments_are_charged_until_the_call_ends(grant, route):
    started, gate, replies = asyncio.Event(), asyncio.Event(), []

    async def hold(_value):
        started.set()
        return await gate.wait()

    def held_bytes():
        return sum(source() for source in guest.process.buffers._sources)

    granted, value = {"f": GRANTS[grant](hold)}, [[]] * 5000
    async with raw_guests(granted) as (guest,):
        if route == "frame":
            guest.send(1, "f", value)
        else:
            guest.process.open_import_calls(granted)
            guest.process.import_calls.start(b"f\0\0" + plain_data.encode([[value], {}]), replies.append)
        await started.wait()
        assert 300_000 < held_bytes() < 450_000
        assert (guest.reply(1), replies) == (None, [])
        gate.set()
        await until(lambda: guest.reply(1) or replies)
        assert replies[0].startswith("r") if replies else not guest.reply(1).raised
        assert held_bytes() == len("".join(replies))


@pytest.mark.slow
@pytest.mark.parametrize("count", [80_000, 200_000])
async def test_process_is_ended_if_its_decoded_arguments_exceed_its_limit(count):
    async def hold(_value):
        await asyncio.Event().wait()

    source = (
        "import asyncio; from wetware.base.typed_values.envelope import Packed\n"  # it needs no copy
        f"calls, value = [], Packed([[]] * {count})\nfor _ in range({1_300_000 // count}):\n"
        "    calls.append(asyncio.ensure_future(hold(value)))\n    await asyncio.sleep(0.01)\n"
        "await asyncio.gather(*calls)"
    )
    limits = Limits(memory=63 << 20, deadline=100)  # the interpreter needs 43 MiB of it to start
    async with Node() as node:
        # Either the host's charge or the guest's next allocation crosses the limit. The guest alone fits.
        assert (await node.run(source, capabilities={"hold": lambda _value: None}, limits=limits)).ok
        assert (await node.run(source, capabilities={"hold": hold}, limits=limits)).reason.which == "memory"


async def test_cancelled_call_is_charged_until_its_thread_ends():
    started, gate, charges = threading.Event(), threading.Event(), []
    server = exported(lambda _value: started.set() or gate.wait(), call_in="thread")
    context = Mock(sender=Mock(charge=charges.append))
    call = asyncio.create_task(server.invoke("", plain_data.encode([[[[]] * 5000], {}]), "", context))
    try:
        await asyncio.to_thread(started.wait, 60)
        call.cancel()
        await asyncio.wait([call])
        assert 300_000 < sum(charges) < 450_000
    finally:
        gate.set()
    while sum(charges):  # noqa: ASYNC110 - no event reports it
        await asyncio.sleep(0.01)


async def test_large_calls_that_wake_together_are_decoded_in_separate_steps():
    gate, started = asyncio.Event(), []
    server = exported(lambda value: started.append(value) if value else gate.wait())
    values = [""] * MAX_CONCURRENT_CALLS + [[letter] * 5000 for letter in "abc"]
    calls = asyncio.gather(*[server.invoke("", plain_data.encode([[each], {}]), "") for each in values])
    await asyncio.sleep(0)
    gate.set()
    while not calls.done():
        before = len(started)
        await asyncio.sleep(0)
        assert len(started) <= before + 1
    assert started == values[-3:]


def test_set_of_colliding_numbers_is_refused_but_repeated_items_are_not():
    def take(numbers: set[int]):
        return numbers

    assert bind(take, [[7] * 1000], {}).args == ({7},)
    with pytest.raises(TypeError, match="same hash"):
        bind(take, [[each * (2**61 - 1) for each in range(1000)]], {})
