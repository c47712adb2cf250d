"""The stored format of a state: what it keeps, what it refuses, and how it opens under later code."""

import asyncio
import base64
import collections
import dataclasses
import datetime as dt
import enum
import os
import pickle
import random
import sys
import types
import uuid
from decimal import Decimal
from fractions import Fraction
from pathlib import Path
from typing import NamedTuple
from zoneinfo import ZoneInfo

import pytest
from guests_fixtures import PYTHON_GUESTS

from wetware.durable_actors.core.records import ClassKeys, Head, joined
from wetware.durable_actors.core.turn import Writes
from wetware.guest import keyed
from wetware.guest.turns.effects import RefusedEffectError
from wetware.guest.turns.state import StateFormat

SAMPLES = Path(__file__).with_name("states")
"""What the guests of each release have saved for `Sample.fill`. Never regenerate one."""


class Colour(enum.Enum):
    RED = "red"


class Point(NamedTuple):
    x: int
    y: int


@dataclasses.dataclass(frozen=True, slots=True)
class Price:
    amount: Decimal
    _seen: int = 0


class Node:
    def __init__(self, owner):
        self.owner = owner


def sample_values():
    return {
        "scalars": [None, True, 2**80, 1.5, 1j, "é", b"\0", bytearray(b"a"), range(1, 9, 2)],
        "containers": [(1,), {1}, frozenset({2}), {(1, 2): []}, collections.deque([1], maxlen=3)],
        "mappings": [collections.Counter("aab"), collections.OrderedDict(a=1), collections.defaultdict(list)],
        "numbers": [Decimal("2.50"), Fraction(1, 3), uuid.UUID(int=7), types.SimpleNamespace(a=1)],
        "times": [
            dt.date(2027, 1, 5),
            dt.time(12, 30),
            dt.timedelta(days=1),
            dt.datetime(2027, 1, 5, tzinfo=dt.UTC),
            dt.datetime(2027, 1, 5, tzinfo=ZoneInfo("Europe/Berlin")),
        ],
        "own": [Colour.RED, Point(1, 2), Price(Decimal(1), 7)],
    }


class Sample:
    def fill(self):
        self.values = sample_values()
        self.first = self.second = [1]
        self.child = Node(self)
        self.dice = random.Random(7)

    def problems(self):
        found = {
            "values": repr(self.values) == repr(sample_values()),
            "sharing": self.first is self.second,
            "parent": self.child.owner is self,
            "random": self.dice.getstate() == random.Random(7).getstate(),
        }
        return [name for name, is_kept in found.items() if not is_kept]

    def saved(self):
        self.fill()
        return StateFormat([__name__]).dump(self)

    def opens(self, content):
        StateFormat([__name__]).restore(self, content)
        return self.problems()

    def keep(self, what):
        self.count = 1
        self.bad = {"lock": asyncio.Lock, "large": lambda: "x" * 800_000, "function": lambda: lambda: 1}[
            what
        ]()


class Stamped:
    def __init__(self):
        self.id = uuid.uuid4().hex

    def identify(self):
        return self.id

    @keyed.read_only
    def attributes(self):
        return vars(self)


class Grown(Stamped):
    def __init__(self):
        super().__init__()
        self.tags = ["new"]


def guest_test(test):
    for mark in PYTHON_GUESTS:
        test = mark(test)
    return test


@guest_test
async def test_supported_types_and_sharing_survive_between_calls(node):
    sample = (await node.actors.register(Sample))["a"]
    await sample.fill()
    assert await sample.problems() == []


@pytest.mark.guarantee("actor-keys")
@guest_test
async def test_only_a_sandbox_opens_a_stored_state(node, monkeypatch):
    samples = await node.actors.register(Sample)
    opened = []
    monkeypatch.setitem(sys.modules, "bait", types.SimpleNamespace(bite=lambda: opened.append(True)))
    state = b"cbait\nbite\n)R."
    pickle.loads(state)
    hosts = node.features.actors.hosts
    head = ClassKeys(hosts.me, "Sample").head("a")
    await hosts.records(hosts.me).commit(Writes({}, {head: joined(Head(), b"\x01" + state)}))
    for call in samples["a"].fill, lambda: samples.show("a"):
        with pytest.raises(ValueError, match="cannot load the stored state"):
            await call()
    assert [each.key async for each in samples.keys()] == ["a"]  # noqa: SIM118
    assert await samples.delete("a")
    assert opened == [True]


@guest_test
async def test_states_of_every_release_open(node):
    sample = (await node.actors.register(Sample))["a"]
    if version := os.environ.get("RECORD_STATE_OF"):
        (SAMPLES / f"{version}.b64").write_bytes(base64.encodebytes(await sample.saved()))
    files = sorted(SAMPLES.glob("*.b64"))
    assert files
    for file in files:
        assert await node.actors[Sample][file.stem].opens(base64.decodebytes(file.read_bytes())) == []


@guest_test
@pytest.mark.parametrize(
    ("what", "text"),
    [
        ("lock", r"cannot save self\.bad \(a asyncio\.locks\.Lock is not"),
        ("function", r"cannot save self\.bad \(the function"),
        ("large", r"its largest attribute is self\.bad"),
    ],
)
async def test_attribute_that_cannot_be_stored_fails_the_call_by_name(node, what, text):
    samples = await node.actors.register(Sample)
    await samples["a"].fill()
    with pytest.raises(ValueError, match=text):
        await samples["a"].keep(what)
    assert "count" not in await samples.show("a")


@guest_test
async def test_new_attributes_get_the_constructors_values_and_keep_them(node):
    stamped = (await node.actors.register(Stamped))["a"]
    first = await stamped.identify()
    assert await stamped.identify() == first
    await node.actors.register(Grown, name="Stamped")
    assert await stamped.attributes() == {"id": first, "tags": ["new"]}


class Credit:
    def __init__(self):
        self.credit = 0

    def deposit(self, amount):
        self.credit += amount


class Balance:
    def __init__(self):
        self.balance = 0

    def __setstate__(self, state):
        if "credit" in state:
            state = {"balance": state["credit"], "migrated": uuid.uuid4().hex}
        vars(self).update(state)

    def read(self):
        return vars(self)


@guest_test
async def test_setstate_migrates_a_key_once(node):
    account = (await node.actors.register(Credit))["a"]
    await account.deposit(50)
    await node.actors.register(Balance, name="Credit")
    migrated = await account.read()
    revision = await node.store.revision()
    assert (migrated["balance"], "credit" in migrated) == (50, False)
    assert await account.read() == migrated
    assert await node.store.revision() == revision


@pytest.fixture
def application(monkeypatch):
    """Return a function that replaces the application's module, and gives its format and a new object."""

    def deploy(source, name="shop"):
        module = types.ModuleType(name)
        monkeypatch.setitem(sys.modules, name, module)
        exec(f"from dataclasses import *\nclass Cart: pass\n{source}", vars(module))
        return StateFormat([name]), module.Cart(), module

    return deploy


def saved_line(application, decorator="@dataclass"):
    state_format, cart, module = application(f"{decorator}\nclass Line:\n    item: str\n    count: int")
    cart.lines = [module.Line("tea", 2)]
    return state_format.dump(cart)


@pytest.mark.parametrize("before", ["@dataclass", "@dataclass(frozen=True, slots=True)"])
@pytest.mark.parametrize("after", ["@dataclass", "@dataclass(frozen=True, slots=True)"])
def test_dataclass_can_be_renamed_moved_and_reordered_and_gain_fields(application, before, after):
    content = saved_line(application, before)
    fields = "count: int; item: str; note: str = 'none'; tags: list = field(default_factory=list)"
    state_format, cart, module = application(
        f"{after}\nclass Entry:\n    former_names = ('Line',); {fields}", "store"
    )
    state_format.restore(cart, content)
    assert cart.lines == [module.Entry(2, "tea", "none", [])]


def test_state_with_a_missing_class_names_it(application):
    content = saved_line(application)
    state_format, cart, _ = application("")
    with pytest.raises(RefusedEffectError, match=r"class Line.*former_names = \('Line',\)"):
        state_format.restore(cart, content)


def test_library_class_is_not_taken_for_its_namesake(application):
    state_format, cart, _ = application("class Queue: pass")
    cart.waiting = asyncio.Queue()
    with pytest.raises(RefusedEffectError, match=r"cannot save self\.waiting"):
        state_format.dump(cart)


def test_state_that_would_not_load_is_not_saved(application):
    state_format, cart, module = application("class Odd:\n    def __setstate__(self, state): 1 / 0")
    cart.odd = module.Odd()
    cart.odd.value = 1
    with pytest.raises(RefusedEffectError, match=r"cannot save self\.odd \(division by zero"):
        state_format.checked(cart, state_format.dump(cart))


@pytest.mark.parametrize("named", [os.getcwd, eval, getattr, Path])
def test_stored_state_can_name_only_listed_types(application, named):
    state_format, cart, _ = application("")
    with pytest.raises(RefusedEffectError, match="cannot load the stored state"):
        state_format.restore(cart, b"\x01" + pickle.dumps({"value": named}))
    with pytest.raises(RefusedEffectError, match="a later version"):
        state_format.restore(cart, b"\x03")
