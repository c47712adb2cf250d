"""The types of values in a call of an actor that was found by name."""

import asyncio
import dataclasses
import datetime as dt
import logging
from collections import Counter
from decimal import Decimal
from pathlib import Path

import pytest
import typed_samples as samples
from guests_fixtures import PYTHON_GUESTS

from wetware import LocalError, Node, RemoteError, exported, leash
from wetware.base.steps import finish
from wetware.base.values import plain_data
from wetware.base.values.plain_values import HAS_NOTED_DECIMAL, marking_decimals, to_sendable
from wetware.guest import connect
from wetware.schema.host_object_capnp import HostObject
from wetware.spawn.calls.offered_types import decimal_shape, offer, restoring_decimals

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
        return [(PRICE, "4.90"), {(PRICE, 1): {DAY}}, Path("a"), range(2), Decimal("NaN"), Counter("a")]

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
async def test_only_the_decimals_of_arguments_change_without_a_warning(till, caplog):
    HAS_NOTED_DECIMAL[0] = False
    assert await till.total(Decimal(19), postage=PRICE) == Decimal("23.90")
    shown = await till.show((1, DAY), {PRICE}, Counter("a"), due=PRICE)
    assert shown == repr([[1, "2027-01-04"], [PRICE], {"a": 1}, PRICE])
    assert await till.show(Bill(PRICE, DAY)) == repr([{"total": PRICE, "day": "2027-01-04"}])
    assert await till.declared(Bill(PRICE, DAY), {DAY}, PRICE) == repr([Bill(PRICE, DAY), {DAY}, "4.90"])
    assert not caplog.records


@pytest.mark.slow
async def test_only_the_decimals_of_results_change(till):
    assert await till.bill() == {"total": PRICE, "day": "2027-01-04"}
    assert await till.mixed() == [[PRICE, "4.90"], {(PRICE, 1): ["2027-01-04"]}, "a", [0, 1], "NaN", {"a": 1}]
    assert [each async for each in await till.prices()] == [PRICE]
    found = await till.with_handle()
    assert await found["till"].total(found["due"], PRICE) == 2 * PRICE
    assert await till.forward(till) == Decimal("23.90")


@pytest.mark.slow
async def test_argument_that_cannot_keep_its_type_arrives_as_in_an_untyped_call(till):
    numpy = pytest.importorskip("numpy")
    given = (Path("a"), PRICE), bytearray(b"a"), numpy.arange(2), numpy.array([DAY], "M8[D]"), PRICE
    assert await till.show(*given) == repr([["a", PRICE], b"a", [0, 1], ["2027-01-04"], PRICE])
    assert await till.annotated(PRICE, DAY, numpy.ones(1)) == repr([PRICE, "2027-01-04", [1.0]])


@pytest.mark.slow
async def test_lookup_can_ask_for_types_and_errors(node, till):
    assert await (await node.cap_store.get("till", typed=[Bill])).bill() == Bill(PRICE, DAY)
    assert await (await node.cap_store.get("till", typed=True)).show((1, DAY)) == repr([(1, DAY)])
    assert await (await node.cap_store.get("till", typed=False)).total(Decimal(19), PRICE) == "194.90"
    with pytest.raises(DeclinedError) as caught:
        await (await node.cap_store.get("till", errors=[DeclinedError])).decline()
    assert caught.value.missing == PRICE
    with pytest.raises(LocalError, match="only to a Python object"):
        await node.cap_store.get("till", HostObject, typed=True)


@pytest.mark.slow
async def test_other_callees_get_plain_data_and_the_warning(node, caplog):
    async with await node.actor(Till, typed=False) as untyped:
        for callee in Till(), untyped:
            await node.cap_store.set("other", callee)
            HAS_NOTED_DECIMAL[0] = False
            caplog.clear()
            with caplog.at_level(logging.WARNING):
                assert await (await node.cap_store.get("other")).show(PRICE, (1,)) == "['4.90', [1]]"
            assert "a Decimal was sent as text" in caplog.text


@pytest.mark.slow
async def test_types_pass_a_leash_and_an_actors_own_lookup(node, till):
    await node.cap_store.set("leashed", leash(till, only=["total"]))
    async with await node.actor(Till, cap_store=True) as asker:
        assert await asyncio.gather(asker.ask("till"), asker.ask("leashed")) == ["Decimal('23.90')"] * 2


@pytest.mark.guarantee("calls-by-name")
async def test_approved_call_has_only_the_plain_data_that_its_approver_has_seen(node, till):
    seen = []
    await node.cap_store.set("asking", leash(till, ask=lambda call: seen.append(call.arguments) is None))
    asking = await node.cap_store.get("asking")
    assert await asking.show(PRICE, (1,)) == "['4.90', [1]]"
    assert seen == [("4.90", [1])]
    assert (await asking.show(PRICE, print)).startswith("['4.90', <Proxy")


LOOKING_UP = """
from decimal import Decimal
from wetware.guest import connect
async with connect() as host:
    for each in till, await host.cap_store.get("till"):
        print(repr(await each.total(Decimal(19), Decimal("4.90"))))
"""


@pytest.mark.slow
@pytest.mark.parametrize(("typed", "expected"), [(False, "'194.90'\n"), (True, "Decimal('23.90')\n")])
async def test_sandbox_decides_with_its_own_option(node, till, typed, expected):
    result = await node.run(LOOKING_UP, typed=typed, cap_store=True, capabilities={"till": till})
    assert result.stdout == 2 * expected, result.stderr


@pytest.mark.guarantee("calls-by-name")
@pytest.mark.parametrize("seed", range(5))
def test_offer_has_the_bytes_of_an_untyped_call(seed):
    values = samples.values(seed)
    positional, named, _ = offer(values, {"last": values[-1]})
    assert plain_data.encode([positional, named]) == plain_data.encode_converted(
        [values, {"last": values[-1]}]
    )
    marked = to_sendable(values, marking_decimals)
    arrived = plain_data.decode(plain_data.encode(marked))
    restored = finish(restoring_decimals(arrived, plain_data.encode(decimal_shape(marked))))
    assert "Decimal" in repr(restored)
    assert plain_data.encode_converted(restored) == plain_data.encode(arrived)


@pytest.mark.guarantee("calls-by-name")
async def test_named_callee_cannot_make_its_caller_build_more_than_decimals(node):
    class Forger(HostObject.Server):
        async def call(self, **_):
            return {"result": b'"2027-01-04"', "shape": b'["as",["date"],null]'}

    await node.cap_store.set("forger", Forger())
    with pytest.raises(RemoteError, match="has not asked for"):
        await (await node.cap_store.get("forger")).total()
