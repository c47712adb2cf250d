"""The rows of durable actors, on real nodes. `test_durable_simulation.py` adds faults."""

import asyncio
import random
import re
from dataclasses import dataclass
from decimal import Decimal

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware.durable_actors.core import row_view
from wetware.durable_actors.node.row_reader import RowReader
from wetware.errors import BrokenError, LimitError
from wetware.guest import keyed
from wetware.schema.accounts_capnp import Accounts

pytestmark = PYTHON_GUESTS


@dataclass
class Price:
    amount: Decimal


class Table:
    def change(self, changes, *, fail=False):
        for key, value in changes:
            if value is None:
                keyed.rows.delete(key)
            else:
                keyed.rows.put(key, value)
        if fail:
            raise ArithmeticError

    async def change_and_read(self, changes, key, scans):
        self.change(changes)
        return await keyed.rows.get(key, "none"), [await self.scan(**each) for each in scans]

    @keyed.read_only
    async def scan(self, **options):
        return [row async for row in keyed.rows.scan(**options)]

    @keyed.read_only
    async def first(self):
        async for row in keyed.rows.scan():
            return row
        return None

    async def keep_price(self):
        keyed.rows.put("price", price := Price(Decimal("1.10")))
        price.amount = 0
        return repr(await keyed.rows.get("price"))

    @keyed.read_only
    async def read_around(self, changes):
        """Have the key changed between two reads. The calls of a repeated run are answered from receipts."""
        first = await keyed.rows.get("a")
        for each in changes:
            await keyed.actor().change(each)
        return first, await keyed.rows.get("b"), await self.scan(), await self.scan(reverse=True, limit=1)

    async def swallow_errors(self):
        try:
            return await keyed.rows.get("a")
        except Exception:  # noqa: BLE001 - as applications do
            await keyed.actor("handlers").change([("ran", 1)])
            return "swallowed"

    @keyed.read_only
    def put_while_reading(self):
        keyed.rows.put("a", 1)

    async def misuse(self, how):
        if how == "await":
            return "found" if keyed.rows.get("a") else "missing"
        if how == "none":
            return keyed.rows.get("a") is None
        if how == "deleted":
            keyed.delete()
        return keyed.rows.put("a", open if how == "type" else "x" * 800_000)

    def grow(self):
        self.text = "x" * 800_000

    def erase(self):
        keyed.rows.put("last", 1)
        keyed.delete()


@pytest.fixture
async def tables(node):
    return await node.actors.register(Table)


async def stored_after_sweep(node):
    hosts = node.features.actors.hosts
    for host in hosts.classes.values():
        await hosts.sweep(host, held=True)
    found, _ = await hosts.records("").page("actor/")
    return sorted(key.split("/")[3] for key in found if key.split("/")[3] not in ("class", "receipt"))


async def test_rows_behave_like_a_sorted_dictionary_and_a_turn_reads_its_own_writes(tables):
    chance, table, model = random.Random(1), tables["a"], {}

    def some_key():
        return chance.choice("ab"), chance.randrange(-60, 60)

    def expected(prefix, after, limit, reverse):
        keys = sorted((key for key in model if key[: len(prefix)] == prefix), reverse=reverse)
        keys = [key for key in keys if after is None or (key < after if reverse else key > after)]
        return [(key, model[key]) for key in keys[:limit]]

    for number in range(8):
        changes = [(some_key(), chance.choice([number, number, number, None])) for _ in range(50)]
        model = {key: value for key, value in (model | dict(changes)).items() if value is not None}
        scans = [
            {
                "prefix": chance.choice([(), position[:1]]),
                "after": chance.choice([None, position]),
                "limit": chance.choice([None, None, 0, 1, 30]),
                "reverse": chance.random() < 0.5,
            }
            for position in [some_key() for _ in range(6)]
        ]
        key = chance.choice([changes[0][0], some_key()])
        found = await table.change_and_read(changes, key, scans)
        assert found == (model.get(key, "none"), [expected(**each) for each in scans])
    assert await table.first() == min(model.items())
    assert await tables["other"].scan() == []
    shown = await tables.show("a")
    assert (shown[f"rows[{min(model)}]"], shown["rows[…]"]) == (str(model[min(model)]), "more than these 100")


async def test_failed_call_changes_no_row_and_errors_name_the_remedy(tables):
    table = tables["a"]
    assert await table.keep_price() == "Price(amount=Decimal('1.10'))"
    for call, problem in [
        (lambda: table.change([("a", 1), ("price", None)], fail=True), "ArithmeticError"),
        (lambda: table.change([(str(number), 1) for number in range(51)]), "at most 50 times.*continues"),
        (lambda: table.change([(key, "x" * 600_000) for key in "ab"]), "for its rows.*in a message"),
        (table.put_while_reading, "read-only"),
        (lambda: table.misuse("await"), "add `await`"),
        (lambda: table.misuse("none"), "add `await`"),
        (lambda: table.misuse("deleted"), "would be lost"),
        (lambda: table.misuse("type"), "cannot save the row 'a'"),
        (lambda: table.misuse("size"), "divide it"),
        (lambda: table.scan(prefix=("a",), after=(1,)), "pass a whole key"),
        (table.grow, "keyed.rows"),
    ]:
        with pytest.raises(Exception) as raised:  # noqa: PT011 - its text is checked
            await call()
        assert re.search(problem, repr(raised.value))
    assert [key for key, _ in await table.scan()] == ["price"]


async def test_reader_sees_one_moment_and_runs_again_if_too_much_was_replaced(tables, monkeypatch):
    table = tables["a"]
    await table.change([("a", 1), ("b", 1), ("c", 1)])
    changes = [[("a", 2), ("b", None), ("d", 2)], [("b", 3), ("c", None), ("d", 3)]]
    assert await table.read_around(changes) == (1, 1, [("a", 1), ("b", 1), ("c", 1)], [("c", 1)])
    monkeypatch.setattr(row_view, "MAX_REPLACED_BYTES", 0)
    assert await table.read_around([[("b", 4)]]) == (2, 4, [("a", 2), ("b", 4), ("d", 3)], [("d", 3)])


async def test_call_runs_again_if_the_store_fails_a_read_and_no_handler_runs(tables, monkeypatch):
    await tables["a"].change([("b", 1)])
    check_view = RowReader._check_view

    async def fail_once(_reader):
        monkeypatch.setattr(RowReader, "_check_view", check_view)
        raise BrokenError("the store is away")

    monkeypatch.setattr(RowReader, "_check_view", fail_once)
    assert await tables["a"].swallow_errors() is None
    assert await tables["handlers"].scan() == []


async def test_deleting_a_key_hides_its_rows_at_once_and_frees_them_in_a_sweep(node, tables):
    for key in "gone", "again":
        for first in 0, 50:
            await tables[key].change([((number,), 1) for number in range(first, first + 50)])
    await tables["gone"].erase()
    assert await tables.delete("again")
    await tables["again"].change([((0,), "new")])
    assert [each.key async for each in tables.keys()] == ["again"]  # noqa: SIM118 - no dictionary
    assert await asyncio.gather(tables["gone"].scan(), tables["again"].scan()) == [[], [((0,), "new")]]
    assert await stored_after_sweep(node) == ["key", "row"]
    assert await tables["again"].scan() == [((0,), "new")]


@pytest.mark.slow
@pytest.mark.parametrize("cluster", [2], indirect=True)
async def test_rows_count_towards_the_quota_and_belong_to_their_account(cluster):
    for each in cluster.clusters:
        each.use_policy(cluster.policy(eve='grant = "tenant"\nlimits = { store = "40KiB" }'))
    bob, eve = [
        await (await cluster.connect(name)).actors.register(Table, replicas=2) for name in ("bob", "eve")
    ]
    for key in "abcdef":  # some belong to the node without a replica of the store
        await bob[key].change([("x", 1), ("y", 2)])
        assert await bob[key].scan(reverse=True) == [("y", 2), ("x", 1)]
    assert await eve["a"].scan() == []
    await eve["a"].change([("x", "x" * 25_000)])
    with pytest.raises(LimitError, match="may hold 40960 bytes"):
        await eve["a"].change([("y", "x" * 25_000)])
    for each in cluster.clusters:
        each.use_policy(cluster.policy(eve='grant = "tenant"\nlimits = { store = "20KiB" }'))
    await eve["a"].change([("x", None)])
    await eve["a"].change([("y", 1)])

    await cluster.client.session.accounts._as(Accounts).purge(id=str(cluster.keys["eve"].peer))
    left, _ = await cluster.nodes[0].features.actors.hosts.records("").page("actor/")
    assert {key.split("/")[1] for key in left} == {str(cluster.keys["bob"].peer)}
