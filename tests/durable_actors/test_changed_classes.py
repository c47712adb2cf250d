"""A stored value keeps its meaning when its class changes, or else its state is refused by name."""

import base64
import datetime as dt
import sys
import textwrap
import types

import pytest

from wetware.guest.turns.effects import RefusedEffectError
from wetware.guest.turns.state import StateFormat

IMPORTS = """
import collections, datetime, uuid
from dataclasses import *
from enum import *
from typing import NamedTuple
class Cart: pass
"""
STORED_BY_0_5_0 = {
    "names": (
        "AYAFlTsAAAAAAAAAfZSMBXZhbHVllF2UKIwEc2hvcJSMBlN0YXR1c5STlEsChZRSlGgDjANSb3eUk5RLAk30AYaUgZRlcy4="
    ),
    "dataclass": (
        "AYAFlVwAAAAAAAAAfZSMBXZhbHVllIwEc2hvcJSMBExpbmWUk5QpgZSMGXdldHdhcmUuZ3Vlc3QudHVybnMuc3Rh"
        "dGWUjApzZXRfZmllbGRzlJOUaAV9lIwFZXVyb3OUSwVzhlIwcy4="
    ),
    "container": "AYAFlTIAAAAAAAAAfZSMBXZhbHVllIwEc2hvcJSMBVN0YWNrlJOUKYGUSwFhfZSMBG5hbWWUjAFhlHNicy4=",
    "plain": "AYAFlQ4AAAAAAAAAfZSMBXZhbHVllEsFcy4=",
}
"""Its `Cart.value` was `[Status.PAID, Row(2, 500)]`, `Line(euros=5)`, `Stack("a")` with the item 1, and 5."""


class Release:
    """One version of an application."""

    def __init__(self, monkeypatch, source):
        self.module = types.ModuleType("shop")
        monkeypatch.setitem(sys.modules, "shop", self.module)
        exec(IMPORTS + textwrap.dedent(source), vars(self.module))
        self.format = StateFormat(["shop"])

    def evaluate(self, expression):
        return eval(expression, vars(self.module))

    def save(self, expression):
        cart = self.module.Cart()
        cart.value = self.evaluate(expression)
        return self.format.checked(cart, self.format.dump(cart))

    def open(self, content):
        cart = self.module.Cart()
        is_adapted = self.format.restore(cart, content)
        self.must_write = is_adapted or self.format.is_outdated(cart, content, self.format.dump(cart))
        return cart


@pytest.fixture
def release(monkeypatch):
    return lambda source="": Release(monkeypatch, source)


def old_state(name):
    return base64.b64decode(STORED_BY_0_5_0[name])


def enum_of(base, names):
    return f"class Status({base}):\n" + "".join(f"    {name} = auto()\n" for name in names.split())


@pytest.mark.parametrize("base", ["Enum", "IntEnum", "StrEnum", "Flag", "IntFlag"])
@pytest.mark.parametrize("later", ["NEW HELD PAID SENT", "SENT NEW PAID", "PAID"])
def test_member_keeps_its_name(release, base, later):
    content = release(enum_of(base, "NEW PAID SENT")).save("{Status.PAID: [Status.PAID]}")
    new = release(enum_of(base, later))
    assert new.open(content).value == new.evaluate("{Status.PAID: [Status.PAID]}")


@pytest.mark.parametrize("base", ["Enum", "IntEnum", "Flag", "IntFlag"])
@pytest.mark.parametrize("later", ["NEW SENT", "NEW SENT LOST", "NEW HELD SETTLED SENT", "NEW"])
def test_removed_member_does_not_become_the_one_with_its_number(release, base, later):
    content = release(enum_of(base, "NEW PAID SENT")).save("Status.PAID")
    with pytest.raises(RefusedEffectError, match=r"it has Status\.PAID.*`PAID = SUCCESSOR`"):
        release(enum_of(base, later)).open(content)


@pytest.mark.parametrize(
    ("earlier", "later"),
    [
        (enum_of("Enum", "NEW PAID"), enum_of("Enum", "NEW SETTLED")),
        (enum_of("Enum", "NEW PAID"), enum_of("Enum", "NEW HELD SETTLED") + "    PAID = SETTLED"),
        ("class Status(Enum): PAID = 'p'", "class Status(Enum): NEW = 'n'; SETTLED = 'p'"),
    ],
)
def test_renamed_member_is_found_by_its_value_or_an_alias_and_is_stored_again(release, earlier, later):
    content = release(earlier).save("Status.PAID")
    new = release(later)
    assert new.open(content).value.name == "SETTLED"
    assert new.must_write


@pytest.mark.parametrize(
    ("base", "value"),
    [("Flag", "Status.A | Status.B"), ("Flag", "Status(0)"), ("IntFlag", "Status.B | 64")],
)
def test_combined_flags_keep_their_names(release, base, value):
    content = release(enum_of(base, "A B")).save(value)
    new = release(enum_of(base, "NEW B A"))
    assert new.open(content).value is new.evaluate(value)


def test_stored_flags_do_not_grow_with_their_alias(release):
    content = release("class Access(Flag): READ = 1; WRITE = 2; ALL = 3").save("Access.ALL")
    new = release("class Access(Flag): ADMIN = 1; READ = 2; WRITE = 4; ALL = 7")
    assert new.open(content).value is new.evaluate("Access.READ | Access.WRITE")


ROW = "class Row(NamedTuple): count: int; price: int"


@pytest.mark.parametrize(
    ("later", "expected"),
    [
        (ROW, "Row(2, 500)"),
        ("class Row(NamedTuple): price: int; count: int; note: str = ''", "Row(500, 2, '')"),
        ("class Row(NamedTuple): price: int", "Row(500)"),
        ("class Row(collections.namedtuple('Base', 'price count')): pass", "Row(500, 2)"),
        ("@dataclass(frozen=True)\nclass Row: price: int; count: int", "Row(500, 2)"),
    ],
)
def test_named_tuple_keeps_its_fields(release, later, expected):
    content = release(ROW).save("{Row(2, 500)}")
    new = release(later)
    assert repr(new.open(content).value) == repr({new.evaluate(expected)})
    assert new.must_write == (later != ROW)


@pytest.mark.parametrize(
    ("fields", "text"),
    [
        ("count: int; cents: int = 0", r"Row\.price.*cents"),
        ("price: int; amount: int = 0", r"Row\.count.*amount"),
        ("count: int; price: int; note: str", "'note'"),
    ],
)
def test_named_tuple_that_would_lose_or_lack_a_value_is_refused(release, fields, text):
    content = release(ROW).save("Row(2, 500)")
    with pytest.raises(RefusedEffectError, match=text):
        release(f"class Row(NamedTuple): {fields}").open(content)


def test_names_of_many_tuples_are_stored_once(release):
    current = release(ROW)
    named = current.save("[Row(n, 500) for n in range(1000)]")
    current.format.stores_names = False
    assert len(named) - len(current.save("[Row(n, 500) for n in range(1000)]")) < 100


RECORDS = {
    "dataclass": ("@dataclass\nclass Line:", "field(default_factory=list)"),
    "slots": ("@dataclass(frozen=True, slots=True)\nclass Line:", "field(default_factory=list)"),
    "pydantic": ("import pydantic\nclass Line(pydantic.BaseModel):", "[]"),
    "pydantic dataclass": (
        "import pydantic.dataclasses\n@pydantic.dataclasses.dataclass\nclass Line:",
        "pydantic.Field(default_factory=list)",
    ),
    "attrs": ("import attrs\n@attrs.frozen\nclass Line:", "attrs.Factory(list)"),
    "attrs without slots": ("import attrs\n@attrs.define(slots=False)\nclass Line:", "attrs.Factory(list)"),
}


@pytest.mark.parametrize("after", RECORDS)
@pytest.mark.parametrize("before", RECORDS)
def test_record_can_be_reordered_and_gain_defaults_and_change_its_library(release, before, after):
    content = release(f"{RECORDS[before][0]} item: str; count: int").save("Line(item='tea', count=2)")
    head, factory = RECORDS[after]
    new = release(f"{head} count: int; item: str; note: str = 'none'; tags: list = {factory}")
    line = new.open(content).value
    assert (line.item, line.count, line.note, line.tags) == ("tea", 2, "none", [])
    assert line == new.evaluate("Line(item='tea', count=2)")
    assert new.must_write


def test_model_keeps_its_private_and_extra_fields_and_its_time_zone(release):
    fields = "at: datetime.datetime; _seen: int = 1"
    head = f"import pydantic\nclass Line(pydantic.BaseModel, extra='allow'): {fields}"
    content = release(head).save("Line(at='2027-01-05T12:00+02:00', more=3)")
    line = release(f"{head}; note: str = ''; _tags: list = []").open(content).value
    assert line.at.utcoffset() == dt.timedelta(hours=2)
    assert line.model_dump(mode="json") == {"at": "2027-01-05T12:00:00+02:00", "note": "", "more": 3}
    assert (line.model_fields_set, line._seen, line._tags) == ({"at", "more"}, 1, [])
    assert release(f"{head}; more: int = 0").open(content).value.more == 3


MIGRATED_LINE = """
    class Line:
        cents: int
        def __setstate__(self, state):
            object.__setattr__(self, "cents", state["cents"] if "cents" in state else 100 * state["euros"])
"""


@pytest.mark.parametrize("options", ["", "slots=True", "frozen=True, slots=True"])
def test_dataclass_migrates_in_a_setstate_that_it_has_gained(release, options):
    new = release(f"    @dataclass({options}){MIGRATED_LINE}")
    assert new.open(old_state("dataclass")).value.cents == 500
    assert new.open(new.save("Line(7)")).value.cents == 7


@pytest.mark.parametrize(
    ("options", "cents"),
    [
        ("slots=True", 'state[1]["cents"]'),
        ("slots=True, frozen=True", "[*state][0]"),
        ("slots=True", 'state["cents"] if "cents" in state else 0'),
        ("slots=True, frozen=True", 'state.get("cents", 0) if isinstance(state, dict) else 0'),
        ("slots=True", '{"cents": 0, **state}["cents"]'),
    ],
)
def test_dataclass_with_slots_gets_the_form_that_its_setstate_reads(release, options, cents):
    current = release(f"""
        @dataclass({options})
        class Line:
            cents: int = 0
            def __setstate__(self, state): object.__setattr__(self, "cents", {cents})
    """)
    assert current.open(current.save("Line(7)")).value.cents == 7


def test_class_of_attrs_migrates_in_a_setstate_that_it_has_gained(release):
    new = release(f"    import attrs\n    @attrs.define{MIGRATED_LINE}")
    assert new.open(old_state("dataclass")).value.cents == 500
    assert new.open(new.save("Line(7)")).value.cents == 7


def test_saving_runs_no_hook_on_the_live_objects(release):
    current = release("""
        class Leaf: pass
        @dataclass(slots=True)
        class Tree:
            leaf: Leaf
            def __setstate__(self, state):
                self.leaf = state[1]["leaf"]
                self.leaf.is_loaded = True
        tree = Tree(Leaf())
    """)
    current.save("tree")
    assert vars(current.module.tree.leaf) == {}


VERSIONED_CART = """
    class Cart:
        def __init__(self):
            self.value, self.connection = 0, lambda: "cannot be stored"
        def __getstate__(self):
            return {"version": 2, "value": self.value}
        def __setstate__(self, state):
            self.value = state["value"] * (1 if "version" in state else 100)
"""


def test_actor_migrates_once_through_its_hooks(release):
    new = release(VERSIONED_CART)
    cart = new.open(old_state("plain"))
    assert (cart.value, new.must_write) == (500, True)
    cart = new.open(new.format.checked(cart, new.format.dump(cart)))
    assert (cart.value, cart.connection(), new.must_write) == (500, "cannot be stored", False)


def test_attribute_that_setstate_has_renamed_must_be_stored(release):
    new = release("""
        class Cart:
            def __setstate__(self, state): self.total = state.get("total", state.get("value"))
    """)
    cart = new.open(old_state("plain"))
    assert (vars(cart), new.must_write) == ({"total": 5}, True)
    assert (new.open(new.format.dump(cart)).total, new.must_write) == (5, False)


@pytest.mark.parametrize("attributes", ["self.value", "self.value = self.added"])
def test_state_of_0_5_0_is_not_taken_for_the_tuple_of_getstate(release, attributes):
    new = release(f"""
        class Cart:
            def __init__(self): {attributes} = 0
            def __getstate__(self): return (self.value,)
            def __setstate__(self, state): (self.value,) = state
    """)
    assert new.open(old_state("plain")).value == 5
    assert new.open(new.save("6")).value == 6


def test_actor_whose_getstate_gives_a_tuple_migrates_its_plain_attributes(release):
    new = release("""
        class Cart:
            def __init__(self): self.value = 0
            def __getstate__(self): return 2, self.value
            def __setstate__(self, state):
                self.value = 100 * state["value"] if isinstance(state, dict) else state[1]
    """)
    assert new.open(old_state("plain")).value == 500
    assert new.open(new.save("6")).value == 6


def test_state_that_its_own_setstate_refuses_is_not_saved(release):
    new = release("class Cart:\n    def __setstate__(self, state): self.value = state.pop('credit')")
    with pytest.raises(RefusedEffectError, match=r"KeyError\('credit'\).*accept the current state too"):
        new.save("1")


@pytest.mark.parametrize("base", ["list", "dict", "set", "collections.deque", "collections.OrderedDict"])
def test_dataclass_that_extends_a_container_is_refused(release, base):
    current = release(f"@dataclass\nclass Stack({base}): name: str = ''")
    with pytest.raises(RefusedEffectError, match=r"self\.value \(Stack is a dataclass that extends a cont"):
        current.save("Stack()")


def test_stored_dataclass_that_extends_a_container_still_opens(release):
    stack = release("@dataclass\nclass Stack(list): name: str").open(old_state("container")).value
    assert (stack.name, [*stack]) == ("a", [1])


@pytest.mark.parametrize(
    ("source", "value"),
    [
        ("class Stack(list): pass", "Stack([1])"),
        ("@dataclass\nclass Stack(collections.UserList): data: list", "Stack([1])"),
        ("@dataclass\nclass Refusal(Exception): code: int", "Refusal(1)"),
        ("class Planet(Enum): EARTH = (6.0, 6.4)", "Planet.EARTH"),
        ("class Mask(Flag): BOTH = 3", "Mask.BOTH"),
        (f"{ROW}\nclass Side(Row, Enum): ONE = 1, 2", "Side.ONE"),
        (f"{ROW}\nclass Own(Row):\n    def __reduce__(self): return Own, (*self,)", "Own(1, 2)"),
        ("Empty = collections.namedtuple('Empty', '')", "Empty()"),
    ],
)
def test_other_values_that_0_5_0_stores_are_still_stored(release, source, value):
    current = release(source)
    assert repr(current.open(current.save(value)).value) == repr(current.evaluate(value))


def test_state_of_0_5_0_opens_by_position_and_must_get_its_names(release):
    current = release(f"{enum_of('Enum', 'NEW PAID')}\n{ROW}")
    assert current.open(old_state("names")).value == current.evaluate("[Status.PAID, Row(2, 500)]")
    assert current.must_write
    current.open(old_state("plain"))
    assert not current.must_write


def test_state_has_the_form_of_0_5_0_unless_it_may_have_names_and_needs_them(release):
    current = release(f"{enum_of('Enum', 'NEW PAID')}\n{ROW}\n@dataclass\nclass Line: euros: int")
    assert current.save("Line(5)") == old_state("dataclass")
    assert current.save("[Status.PAID, Row(2, 500)]")[0] == 2
    current.format.stores_names = False
    assert current.save("[Status.PAID, Row(2, 500)]") == old_state("names")
