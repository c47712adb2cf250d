"""Records that are converted together give the same results and errors as each would alone."""

import datetime as dt
import enum
from dataclasses import dataclass, field
from itertools import count
from types import SimpleNamespace
from typing import NamedTuple, NotRequired, TypedDict

import pydantic
import pytest

from wetware.base.steps import BRIEF_VALUES, finish
from wetware.base.typed_values.packing import pack
from wetware.base.typed_values.stand_ins import EnumMember
from wetware.base.typed_values.unpacking import Unpacker
from wetware.base.values.declared_fields import HintMismatchError
from wetware.base.values.plain_values import sent_rows, to_sendable
from wetware.errors import TypedValueError
from wetware.spawn.calls.reply_forms import ResultHint
from wetware.spawn.calls.typed import convert_value, converting_each

COUNT = 600  # more than two batches
built = []


class Colour(enum.Enum):
    RED = "red"
    BLUE = "blue"


@dataclass
class Point:
    x: int
    y: int = 0

    def __post_init__(self):
        built.append(self.x)


@dataclass
class Marked(Point):
    password: str = "CANARY"


@dataclass
class Event:
    day: dt.date
    colour: Colour
    place: Point | None
    tags: list[str]
    note: object = None


@dataclass
class Node:
    children: list[Node]


class Pair(NamedTuple):
    name: str
    point: Point


class Entry(TypedDict):
    name: str
    point: NotRequired[Point]


class Model(pydantic.BaseModel):
    name: str = pydantic.Field(alias="Name")
    size: int = 1


def event(number):
    place = Point(number) if number % 3 else None
    return Event(dt.date(2027, 1, 1 + number % 9), list(Colour)[number % 2], place, ["a"] * (number % 3))


def sent(value, hint):
    return ResultHint("send", hint, __name__).convert(value, pack)


@pytest.mark.parametrize(
    ("hint", "make"),
    [
        (Event, event),
        (Pair, lambda n: Pair(str(n), Point(n))),
        (Entry, lambda n: {"name": "a", "point": Point(n)} if n % 5 else {"name": "b"}),
        (Model, lambda n: Model(Name="a", size=n) if n % 2 else Model(Name="b")),
        (dict[str, int], lambda n: {str(n): n}),
        (dict[dt.date, Point], lambda n: {dt.date(2027, 1, 1): Point(n)}),
        (tuple[int, Point] | Event | None, lambda n: [(n, Point(n)), event(n), None][n % 3]),
    ],
)
def test_column_arrives_whole_and_in_order(hint, make):
    values = list(map(make, range(COUNT)))
    packed = sent(values, list[hint])
    assert packed.plain == to_sendable(values) == [sent(each, hint).plain for each in values]
    assert repr(convert_value(finish(Unpacker().unpacking(packed)), list[hint], "rows")) == repr(values)


def test_hidden_fields_and_secrets_stay_out_of_a_column():
    events = [event(1), event(2), event(4)]
    events[1].note = pydantic.SecretStr("CANARY")
    for each in events:
        each.place = Marked(1)
    for plain in sent(events, list[Event]).plain, to_sendable(events):
        assert ["note" in row for row in plain] == [True, False, True]
        assert "CANARY" not in repr(plain)


def test_fault_in_the_last_record_names_its_field():
    rows = to_sendable(list(map(event, range(COUNT))))
    rows[-1]["place"]["y"] = "high"
    with pytest.raises(TypeError, match=r"rows\.place\.y must be int, not str"):
        convert_value(rows, list[Event], "rows")


def test_refused_record_leaves_its_neighbours_converted():
    class Holder(pydantic.BaseModel):
        points: list[Point]

    plain = to_sendable([Holder(points=[]), Holder.model_construct(points=[1])])
    assert plain[0] == {"points": []}
    assert isinstance(plain[1], HintMismatchError)


def test_records_with_other_keys_are_built_once_and_in_order():
    @dataclass
    class Ticket:
        point: Point | None
        title: str = ""
        number: int = field(default_factory=count().__next__)

    rows = [{"point": {"x": n}} | ({"title": "a"} if n % 2 else {}) for n in range(COUNT)]
    built.clear()
    assert [each.number for each in convert_value(rows, list[Ticket], "rows")] == built == list(range(COUNT))


def test_keys_in_another_order_reach_their_own_fields():
    assert convert_value([{"y": 1, "x": 2}] * 2 + [{"x": 3, "y": 4}], list[Point], "rows")[1:] == [
        Point(2, 1),
        Point(3, 4),
    ]


def test_constructor_that_raises_stop_iteration_does_not_shorten_the_list():
    @dataclass
    class Empty:
        number: int

        def __post_init__(self):
            next(iter(()))

    with pytest.raises(RuntimeError, match="StopIteration"):
        convert_value([{"number": 1}] * 2, list[Empty], "rows")


def test_key_of_one_call_does_not_reach_another():
    class Place(TypedDict):
        point: Point

    convert_value({EnumMember("Key", "CANARY", "point"): {"x": 1}}, Place, "first")
    assert list(map(type, convert_value({"point": {"x": 1}}, Place, "second"))) == [str]


def test_record_that_contains_itself_twice_is_refused():
    node = Node([])
    node.children += [node, node]
    with pytest.raises(TypedValueError, match="contains itself"):
        sent(node, Node)


def test_nested_columns_are_built_in_steps():
    rows = [{"children": [{"children": []}] * 5000}]
    steps = list(converting_each([rows], [list[Node]], "rows"))
    assert max(steps) < BRIEF_VALUES < 5000 <= sum(steps)


def test_long_lists_are_copied_one_at_a_time():
    lists = [[number] * 10_000 for number in range(3)]
    assert len(list(converting_each([lists], [list[tuple]], "lists"))) > len(lists)
    assert convert_value(lists, list[tuple], "lists") == [tuple(each) for each in lists]


def received(value):
    return finish(Unpacker().unpacking(pack(value)))


@dataclass
class Price:
    amount: int


class DoubledBySetter(Price):
    def __setattr__(self, name, value):
        super().__setattr__(name, 2 * value)


class DoubledByProperty(Price):
    amount = property(lambda self: 2 * self._amount, lambda self, value: setattr(self, "_amount", value))


class DoubledByConstructor(Price):
    def __init__(self, amount):
        self.amount = 2 * amount


@dataclass
class DoubledAfterwards(Price):
    def __post_init__(self):
        self.amount *= 2


@pytest.mark.parametrize(
    "kind", [DoubledBySetter, DoubledByProperty, DoubledByConstructor, DoubledAfterwards]
)
def test_class_that_changes_a_field_in_any_way_refuses_a_record(kind):
    records = received([Price(1), Price(2)])
    assert convert_value(records, list[Price], "prices") == [Price(1), Price(2)]
    with pytest.raises(TypeError, match="makes of it"):
        convert_value(records, list[kind], "prices")


@dataclass
class Order:
    amount: int
    status: str = field(default="new", init=False)


def test_field_that_the_constructor_does_not_take_is_not_lost_silently():
    paid = Order(1)
    paid.status = "paid"
    with pytest.raises(TypeError, match=r"status must be what Order\(\) makes of it"):
        convert_value(received([paid]), list[Order], "orders")


@pytest.mark.parametrize("name", ["class", "a b", "ﬁ", "each", "fields", "key_0", "__x"])
def test_field_of_any_name_is_read(name):
    record = SimpleNamespace(**{name: 1})
    assert sent_rows([record], {name: ("a'\n", None)}) == ([{"a'\n": 1}], {})


def test_changing_a_record_leaves_the_received_data_alone():
    packed = pack([Price(1), Price(2)])
    first = finish(Unpacker().unpacking(packed))
    first[0].amount = 7
    assert [first[0].amount, finish(Unpacker().unpacking(packed))[0].amount] == [7, 1]
