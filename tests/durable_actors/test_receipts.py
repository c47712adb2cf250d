"""When receipts leave the store, and what works at a full quota."""

import asyncio
import contextlib

import pytest
from guests_fixtures import NEEDS_PYTHON_GUESTS
from virtual_time import in_virtual_time
from waiting import until

from wetware.durable_actors import spent_receipts
from wetware.durable_actors.core import turn
from wetware.durable_actors.core.turn import MAX_SPENT_RECEIPTS
from wetware.durable_actors.node.postman import Postman
from wetware.durable_actors.spent_receipts import SpentReceipts
from wetware.durable_actors.wire import read_receipts
from wetware.errors import BrokenError, LimitError
from wetware.guest import keyed


class Room:
    def __init__(self):
        self.count = 0

    def add(self, size=0):
        self.count += 1
        return "x" * size

    async def forward(self, to):
        await keyed.actor(to).add()

    def forward_later(self, to):
        keyed.send(self.forward, to)

    def say(self, size, times=1, keep=None):
        for _ in range(times):
            keyed.emit("x" * size)
        if keep is not None:
            keyed.trim(keep=keep)

    def tidy(self, keep, size=0):
        keyed.trim(keep=keep)
        return "x" * size

    def fail(self):
        raise ValueError("x" * 5000)

    def post(self):
        keyed.send(keyed.actor("filler").fail)
        keyed.send(keyed.actor("filler").tidy, 0)

    def close(self):
        keyed.delete()

    @keyed.read_only
    def read(self):
        return self.count


async def stored(node, kind):
    records, _ = await node.features.actors.hosts.records("").page("actor/")
    return [key for key in records if f"/{kind}/" in key]


async def with_quota(cluster, size):
    for each in cluster.clusters:
        each.use_policy(cluster.policy(eve=f'grant = "tenant"\nlimits = {{ store = "{size}" }}'))
    return await (await cluster.connect("eve")).actors.register(Room)


async def fill(room):
    for size in 10_000, 1000, 1:
        with contextlib.suppress(LimitError):
            while True:
                await room.say(size)


@in_virtual_time
async def test_receipts_share_a_batch_unless_their_replies_are_large():
    batches = []

    async def delete(batch):
        batches.append(len(batch))
        raise BrokenError("the sweeper finds them")

    spent = SpentReceipts(delete)
    for _ in range(MAX_SPENT_RECEIPTS + 1):
        spent.add(["small"], 1)
    await asyncio.sleep(2 * spent_receipts.PAUSE_SECONDS)
    spent.add(["large"], spent_receipts.MAX_COLLECTED_BYTES)
    await asyncio.sleep(0)
    assert batches == [MAX_SPENT_RECEIPTS, 1, 1]


def test_only_receipts_can_be_released():
    receipts = f"Room/held/{'a' * 32}", f"Room/receipt/{'1' * 20}-{'a' * 32}"
    others = "Room/class", "Room/key/a\0", f"Room/key/held/{'a' * 32}", f"../ada/Room/held/{'a' * 32}", ""
    assert read_receipts(" ".join([*others, *receipts])) == receipts


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
async def test_receipts_go_with_the_reply_or_the_delivery_that_they_belong_to(node):
    rooms = await node.actors.register(Room)
    await rooms["a"].add()
    await rooms["a"].forward("b")
    await rooms["a"].forward_later("b")
    await until(rooms["b"].read, lambda count: count == 2)
    await until(lambda: stored(node, "receipt"), lambda left: not left)
    await until(lambda: stored(node, "held"), lambda left: not left)


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
@pytest.mark.parametrize("cluster", [3], indirect=True)
@pytest.mark.parametrize(
    ("calls", "size"), [(150, 200_000), pytest.param(100_000, 100, marks=[pytest.mark.soak])]
)
@pytest.mark.timeout(3600)
async def test_quota_lasts_for_any_number_of_calls(cluster, calls, size):
    rooms = await with_quota(cluster, "10MiB")

    async def call(key):
        for _ in range(calls // 10):
            await rooms[key].add(size)
        return await rooms[key].read()

    assert sum(await asyncio.gather(*map(call, "abcdefghij"))) == calls


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
async def test_trimming_and_deleting_work_at_a_full_quota(cluster, monkeypatch):
    monkeypatch.setattr(SpentReceipts, "add", lambda *_: None)  # or they would free some space
    rooms = await with_quota(cluster, "200KiB")
    await rooms["tiny"].say(1, times=50)
    await rooms["tiny"].say(1, times=50)
    await rooms["empty"].add()
    await rooms["large"].say(20_000, times=2)
    await fill(rooms["filler"])
    with pytest.raises(LimitError):
        await rooms["tiny"].tidy(99, size=1000)
    with pytest.raises(LimitError):
        await rooms["tiny"].tidy(100)  # it drops nothing
    await rooms["tiny"].tidy(99)
    await rooms["empty"].close()
    await rooms["large"].say(19_000, keep=2)
    await rooms["tiny"].tidy(0)
    await rooms["filler"].close()
    await rooms["large"].say(50_000)
    assert {each.key: each.events async for each in rooms.keys()} == {"large": 3, "tiny": 0}  # noqa: SIM118


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
async def test_message_that_raises_at_a_full_quota_is_listed_and_can_be_discarded(cluster, monkeypatch):
    monkeypatch.setattr(SpentReceipts, "add", lambda *_: None)
    monkeypatch.setattr(turn, "FIRST_RETRY_SECONDS", 0.001)
    rooms = await with_quota(cluster, "200KiB")
    with monkeypatch.context() as paused:
        paused.setattr(Postman, "_now", lambda _: None)
        await rooms["sender"].post()
        await fill(rooms["filler"])

    async def listed(**options):
        return [each async for each in rooms.messages(**options)]

    (message,) = await until(lambda: listed(failed=True))
    assert (message.method, await rooms.discard(message.id)) == ("fail", 1)
    await until(listed, lambda left: not left)
    assert {each.key: each.events async for each in rooms.keys()}["filler"] == 0  # noqa: SIM118


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
async def test_trims_that_add_more_than_they_free_stop_at_twice_the_quota(cluster, monkeypatch):
    monkeypatch.setattr(SpentReceipts, "add", lambda *_: None)
    rooms = await with_quota(cluster, "30KiB")
    for _ in range(3):
        await rooms["tiny"].say(1, times=50)
    await fill(rooms["filler"])

    async def trim_one_by_one():
        for keep in reversed(range(150)):
            await rooms["tiny"].tidy(keep, size=250)

    with pytest.raises(LimitError, match=f"may hold {2 * 30 << 10} bytes"):
        await trim_one_by_one()
    await rooms["tiny"].tidy(0)
    await rooms.delete("filler")


@NEEDS_PYTHON_GUESTS
@pytest.mark.slow
async def test_closed_client_leaves_its_receipts_to_the_sweeper(cluster, monkeypatch, caplog):
    monkeypatch.setattr(spent_receipts, "PAUSE_SECONDS", 3600.0)
    client = await cluster.connect("bob")
    rooms = await client.actors.register(Room)
    await rooms["a"].add()
    await client.close()
    spent = rooms._connection._spent
    spent._flush()
    assert [task.done() for task in spent._tasks] == [True], "the event loop may have no further turn"
    assert len(await stored(cluster.nodes[0], "receipt")) == 1
    assert [each for each in caplog.records if each.levelname == "ERROR"] == []
