"""The types of values in a call of an actor that was found by name."""

import asyncio
import dataclasses
import datetime as dt
from collections import Counter
from decimal import Decimal
from pathlib import Path, PurePosixPath

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware import LocalError, Node, exported, leash
from wetware.base.values import plain_data
from wetware.capnp.client import hook_of
from wetware.guest import connect
from wetware.schema.host_object_capnp import HostObject

pytestmark = PYTHON_GUESTS
PRICE = Decimal("4.90")
DAY = dt.date(2027, 1, 4)


@dataclasses.dataclass
class Bill:
    total: Decimal
    day: dt.date


class DeclinedError(Exception):
    def __init__(self, missing):
        self.missing = missing


class Till:
    def total(self, price, postage):
        return price + postage

    def show(self, *values, **named):
        return repr([*values, *named.values()])

    def annotated(self, amount, day: str, sizes: list[float]):
        return repr([amount, day, sizes])

    def declared(self, bill: Bill, days: set[dt.date], text: str):
        return repr([bill, days, text])

    def bill(self) -> Bill:
        return Bill(PRICE, DAY)

    def mixed(self):
        return [(PRICE, "4.90"), {(PRICE, 1): {DAY}}, Path("a"), range(2)]

    def prices(self):
        yield PRICE

    def with_handle(self):
        return {"due": PRICE, "till": exported(self)}

    def decline(self):
        raise DeclinedError(PRICE)

    async def ask(self, name):
        host = await connect()
        return repr(await (await host.cap_store.get(name)).total(Decimal(19), PRICE))

    async def forward(self, other):
        return await other.total(Decimal(19), PRICE)


@pytest.fixture
async def node(shared_node):
    async with shared_node(Node) as node:
        yield node
        for entry in await node.cap_store.list():
            await node.cap_store.delete(entry.name)


@pytest.fixture
async def till(node):
    async with await node.actor(Till, errors=[DeclinedError]) as actor:
        await node.cap_store.set("till", actor)
        yield await node.cap_store.get("till")


@pytest.mark.slow
async def test_arguments_and_results_keep_their_types(till):
    assert await till.total(Decimal(19), postage=PRICE) == Decimal("23.90")
    given = (1, DAY), {PRICE}, Counter("a")
    assert await till.show(*given, due=PRICE) == repr([*given, PRICE])
    assert await till.declared(Bill(PRICE, DAY), {DAY}, PRICE) == repr([Bill(PRICE, DAY), {DAY}, "4.90"])
    assert dict(await till.bill()) == {"total": PRICE, "day": DAY}
    assert await till.mixed() == [(PRICE, "4.90"), {(PRICE, 1): {DAY}}, PurePosixPath("a"), [0, 1]]
    assert [each async for each in await till.prices()] == [PRICE]
    found = await till.with_handle()
    assert await found["till"].total(found["due"], PRICE) == 2 * PRICE
    assert await till.forward(till) == Decimal("23.90")


@pytest.mark.slow
async def test_actor_without_numpy_gets_lists(till):
    numpy = pytest.importorskip("numpy")
    assert await till.show(numpy.arange(2), numpy.array([DAY], "M8[D]")) == repr([[0, 1], [DAY]])
    assert await till.annotated(PRICE, DAY, numpy.ones(1)) == repr([PRICE, "2027-01-04", [1.0]])


@pytest.mark.slow
async def test_lookup_can_list_classes_and_errors(node, till):
    assert await (await node.cap_store.get("till", typed=[Bill])).bill() == Bill(PRICE, DAY)
    with pytest.raises(LocalError, match=r"wetware\.plain"):
        await node.cap_store.get("till", typed=False)
    with pytest.raises(DeclinedError) as caught:
        await (await node.cap_store.get("till", errors=[DeclinedError])).decline()
    assert caught.value.missing == PRICE
    with pytest.raises(LocalError, match="only to a Python object"):
        await node.cap_store.get("till", HostObject, typed=True)


async def test_object_of_a_host_gets_the_types_too(node):
    await node.cap_store.set("other", Till())
    assert await (await node.cap_store.get("other")).show(PRICE, (1,)) == repr([PRICE, (1,)])


@pytest.mark.slow
async def test_types_pass_a_leash_and_the_lookups_of_guests(node, till):
    seen = []
    await node.cap_store.set("leashed", leash(till, ask=lambda call: seen.append(call.arguments) is None))
    async with await node.actor(Till, cap_store=True) as asker:
        assert await asyncio.gather(asker.ask("till"), asker.ask("leashed")) == ["Decimal('23.90')"] * 2
    assert seen == [(Decimal(19), PRICE)]
    result = await node.run(LOOKING_UP, cap_store=True, capabilities={"till": till})
    assert result.stdout == 2 * "Decimal('23.90')\n", result.stderr


LOOKING_UP = """
from decimal import Decimal
from wetware.guest import connect
async with connect() as host:
    for each in till, await host.cap_store.get("till"):
        print(repr(await each.total(Decimal(19), Decimal("4.90"))))
"""


async def call_as_0_5(target, shape):
    """Return the result and its shape for `total("19", "4.90")`, whose arguments are offered with a shape."""
    shapes = plain_data.encode([[shape, shape], {}])
    callee = HostObject(hook_of(target))
    reply = await callee.call(method="total", arguments=b'[["19","4.90"],{}]', shapes=shapes)
    return plain_data.decode(bytes(reply.result)), bytes(reply.shape)


@pytest.mark.guarantee("calls-by-name")
async def test_actor_builds_only_the_decimals_that_a_program_of_0_5_offers(till):
    decimal = ["as", ["decimal"], None]
    assert await call_as_0_5(till, decimal) == ("23.90", plain_data.encode(decimal))
    assert (await call_as_0_5(till, ["as", ["posix path"], None]))[0] == "194.90"
    seen = []
    asking = leash(till, ask=lambda call: seen.append(call.arguments) is None)
    assert (await call_as_0_5(asking, decimal))[0] == "194.90"  # as its approver has seen them
    assert seen == [("19", "4.90")]
