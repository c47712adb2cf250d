"""Records, enums, UUIDs, sets and paths, on their way to a guest and back."""

import dataclasses
import enum
import re
import sqlite3
import subprocess
import sys
from collections.abc import Awaitable
from contextlib import closing
from datetime import date, timedelta
from decimal import Decimal
from fractions import Fraction
from functools import partial, update_wrapper
from ipaddress import IPv4Address
from pathlib import Path
from typing import Annotated, Any, Generic, NamedTuple, NewType, NotRequired, TypedDict, TypeVar
from uuid import UUID

import pytest
from tool_calls import reply_of_tool, tools_with

from wetware.agents.tool_signatures import signature_text
from wetware.base.steps import finish
from wetware.base.values.plain_data import decode, encode_converted
from wetware.base.values.plain_steps import encode_or_copy
from wetware.errors import LocalError
from wetware.sandbox.call_places import CallPlace
from wetware.spawn.calls.argument_reading import reading_arguments
from wetware.spawn.calls.host_objects import called_by, exported
from wetware.spawn.calls.typed import convert_value

pydantic = pytest.importorskip("pydantic")
ID = UUID(int=7)
T = TypeVar("T")


class Size(enum.Enum):
    SMALL = "s"
    WIDE = (2, 1)


class Stop(NamedTuple):
    day: date
    size: Size


@dataclasses.dataclass(frozen=True)
class Parcel:
    id: UUID


@pydantic.dataclasses.dataclass
class Crate:
    labels: list["Label"]


@pydantic.dataclasses.dataclass
class Label:
    full_name: str = pydantic.Field(alias="fullName")
    is_admin: bool = pydantic.Field(default=False, exclude=True)


class Order(pydantic.BaseModel, extra="allow"):
    item_count: int = pydantic.Field(1, alias="itemCount", gt=0)
    price: Decimal = pydantic.Field(Decimal(1), validation_alias=pydantic.AliasPath("cost", 0))
    codes: set[int] = pydantic.Field(default_factory=set)
    link: pydantic.HttpUrl | None = None
    is_paid: bool = pydantic.Field(default=False, exclude=True)


def sent(value):
    content, copied = encode_converted(value), encode_or_copy(value)
    assert content == (copied if isinstance(copied, bytes) else finish(copied[0]))
    return decode(content)


@pytest.mark.parametrize("count", [1, 5000])
def test_dictionary_whose_values_are_a_generator_is_sent(count):
    class LastValues(dict):  # like Django's `QueryDict`
        def items(self):
            return ((key, values[-1]) for key, values in super().items())

        def values(self):
            return (value for _, value in self.items())

    given = LastValues({f"k{number}": ["first", "last"] for number in range(count)})
    assert sent(given) == dict.fromkeys(given, "last")


@pytest.mark.parametrize(
    ("value", "hint", "plain"),
    [
        (Parcel(ID), Parcel, {"id": str(ID)}),
        (Stop(date(2020, 1, 2), Size.WIDE), Stop, ["2020-01-02", [2, 1]]),
        ({ID: Path("a/b")}, dict[UUID, Path], {str(ID): "a/b"}),
        ({Size.SMALL: {8, 1, 10}}, dict[Size, set[int]], {"s": [1, 8, 10]}),
        (frozenset({1, "a"}), frozenset, ["a", 1]),
        (Label(fullName="a"), Label, {"fullName": "a"}),
        (pydantic.RootModel[list[UUID]]([ID]), pydantic.RootModel[list[UUID]], [str(ID)]),
        (
            Order(itemCount=2, cost=[3], link="http://a.test/"),
            Order | None,
            {"itemCount": 2, "price": "3", "codes": [], "link": "http://a.test/"},
        ),
        (date(2020, 1, 2), Path | date, "2020-01-02"),
        ({"itemCount": 2}, Order | dict[str, int], {"itemCount": 2}),
    ],
)
def test_round_trip(value, hint, plain):
    assert sent(value) == plain
    restored = convert_value(plain, hint, "x")
    assert (restored, type(restored)) == (value, type(value))


def test_set_in_a_large_result_is_converted():
    assert sent([*range(17_000), {2, 1}, bytearray(b"a")])[-2:] == [[1, 2], b"a"]


@pytest.mark.parametrize("module", ["pydantic", "pydantic.v1"])
@pytest.mark.filterwarnings("ignore:Core Pydantic V1", "ignore:fields may not start")
def test_hidden_fields_are_never_sent(module):
    library = pytest.importorskip(module)

    class User(library.BaseModel, extra="allow"):
        user_id: int = library.Field(1, alias="userId")
        digest: str = library.Field("hidden", exclude=True)
        key: library.SecretStr = "hidden"  # a default is not validated
        anything: object = library.SecretStr("hidden")
        _note: str = library.PrivateAttr("hidden")

    @library.dataclasses.dataclass
    class Seat:
        user: User
        digest: str = library.Field("hidden", exclude=True)
        _note: str = "hidden"

    class Team(library.BaseModel):
        users: dict[str, list[User]]
        seat: object

    user, plain = User(more="hidden"), {"userId": 1}
    assert sent(Parcel(Seat(user))) == {"id": {"user": plain}}
    assert sent(Team(users={"a": [user]}, seat=Seat(user))) == {
        "users": {"a": [plain]},
        "seat": {"user": plain},
    }
    assert convert_value({"userId": 5}, User, "x").user_id == 5
    with pytest.raises(LocalError, match="SecretStr is not plain data"):
        sent([library.SecretStr("hidden")])


def test_model_hides_what_its_own_dump_hides():
    class Row(TypedDict):
        digest: Annotated[str, pydantic.Field(exclude=True)]

    class Public(pydantic.BaseModel):
        card: Annotated[str, pydantic.PlainSerializer(lambda text: text[-1:])] = "1234"

    class Stored(Public):
        digest: str = "hidden"

    class Reply(pydantic.BaseModel):
        row: Row
        user: Public

    assert sent(Reply(row={"digest": "hidden"}, user=Stored())) == {"row": {}, "user": {"card": "4"}}


def test_unconvertible_records_are_refused():
    class Page(pydantic.BaseModel):
        orders: Annotated[list[Order], pydantic.PlainSerializer(lambda orders: orders[:1])]

    page, cycle = Page(orders=[Order(more="hidden")] * 2), Parcel([])
    cycle.id.append(cycle)
    for value in (page, cycle, Parcel, {Parcel(ID): 1}, {ID: 1, str(ID): 2}):
        with pytest.raises(LocalError, match="not plain data"):
            sent(value)


@pytest.mark.parametrize(
    ("value", "hint", "message"),
    [
        ({"is_paid": True}, Order, "with the keys itemCount, price, codes, link$"),
        ({"more": 1}, Order, "with the keys"),
        ({"fullName": "a", "is_admin": True}, Label, "with the keys fullName$"),
        ({"itemCount": 1, "item_count": 2}, Order, "both"),
        ({"itemCount": 0}, Order | None, "x.itemCount is invalid"),
        ({"itemCount": "a"}, Order | None, "x.itemCount must be int"),
        ({"itemCount": 0}, Order, "x.itemCount is invalid"),
        ({"price": "1e999999999"}, Order, "finite"),
        ({"codes": [0] * 20_000}, Order, "more than 16384 values"),
        ({"codes": [n * (2**61 - 1) for n in range(200)]}, Order, "same hash"),
        ({str(UUID(int=n * (2**61 - 1))): 0 for n in range(300)}, dict[UUID, int], "same hash"),
        ("a/" * 3000, Path, "4096"),
        (7, UUID, "text of a UUID"),
        (["2020-01-02", "s", 1], Stop, "list of day, size"),
    ],
    ids=range(14),
)
def test_invalid_or_costly_arguments_are_refused(value, hint, message):
    with pytest.raises((TypeError, ValueError), match=message):
        convert_value(value, hint, "x")


def test_built_size_covers_a_model_with_defaults():
    def take(order: Order): ...

    ([order], _), size, _ = finish(reading_arguments(take, b"[[{}],{}]", (), None))
    assert size >= sum(map(sys.getsizeof, (order, vars(order), order.model_fields_set, order.codes)))


async def reply_of(function, *args, named=None, call_in="caller", is_tool=False):
    """Return the result or the error message that a guest would get."""
    if is_tool:
        reply = await reply_of_tool(tools_with(function, call_in=call_in), args, named)
    else:
        held = called_by(exported(function), lambda: CallPlace(call_in or "node").current)
        reply = await held.invoke("", encode_converted([args, named or {}]), "")
    return reply.get("message") or decode(reply["result"])


@pytest.mark.parametrize("is_tool", [False, True])
@pytest.mark.parametrize("base", [object, pydantic.BaseModel])
async def test_result_has_only_the_fields_of_its_annotation(base, is_tool):
    record = dataclasses.dataclass if base is object else lambda kind: kind

    @record
    class Public(base):
        name: str = "a"
        _token: str = "hidden"

    @record
    class Stored(Public):
        digest: str = "d"

    @dataclasses.dataclass
    class Box(Generic[T]):
        user: Public
        item: T
        other: "Unknown" = None  # noqa: F821

    class Page(pydantic.BaseModel, Generic[T]):
        items: list[T]

    class Row(TypedDict):
        user: NotRequired[Public]

    user, short, whole = Stored(), {"name": "a"}, {"name": "a", "digest": "d"}
    for hint, value, plain in [
        (Public, user, short),
        (Awaitable[Annotated[Public | None, []]], user, short),
        (Public | Stored, user, whole),
        (base, user, whole),
        (dict[Any, list[Public]], {"k": [user]}, {"k": [short]}),
        (tuple[Public, Stored], (user, user), [short, whole]),
        (Row, {"user": user}, {"user": short}),
        (Any, Box(user, user), {"user": short, "item": whole, "other": None}),
        (Box[Public], Box(user, user), {"user": short, "item": short, "other": None}),
        (Page[Public], Page(items=[user]), {"items": [short]}),
    ]:

        def get(value=value) -> hint:
            return value

        assert await reply_of(get, is_tool=is_tool) == plain
        assert await reply_of(partial(get), is_tool=is_tool) == plain


@pytest.mark.parametrize("is_tool", [False, True])
@pytest.mark.parametrize("call_in", [None, "caller"])
async def test_guest_cannot_replace_a_keyword_of_a_partial(call_in, is_tool):
    def orders(limit: int, user: "Unknown", **filters):  # noqa: F821
        return [limit, user, filters]

    fixed = partial(orders, user="ada")
    for function in fixed, partial(update_wrapper(partial(orders, user="ada"), orders)):
        ask = partial(reply_of, function, 1, call_in=call_in, is_tool=is_tool)
        assert await ask(named={"paid": True}) == [1, "ada", {"paid": True}]
        assert "has fixed the argument 'user'" in await ask(named={"user": "bob"})
    assert signature_text("f", fixed) == "f(limit: int, **filters)"
    assert await reply_of(partial(max, 2), 3, call_in=call_in, is_tool=is_tool) == 3


@pytest.mark.parametrize("is_tool", [False, True])
async def test_arguments_of_a_partial_get_their_annotated_types(is_tool):
    def describe(session: "Unknown", key: UUID):  # noqa: F821
        return [session, type(key).__name__]

    function = partial(describe, "db")
    assert await reply_of(function, ID, is_tool=is_tool) == ["db", "UUID"]
    assert is_tool or "key must be" in await reply_of(function, 7)


QUERY = "select 1 as id, 'tea' as name"


async def test_rows_of_sqlite3_can_be_returned():
    with closing(sqlite3.connect(":memory:")) as database:
        database.row_factory = sqlite3.Row
        rows = database.execute(QUERY).fetchall()
    assert await reply_of(lambda: rows) == [[1, "tea"]]


@pytest.mark.slow
async def test_rows_of_sqlalchemy_can_be_returned():
    sqlalchemy = pytest.importorskip("sqlalchemy", reason="`make.py integration` installs it")
    with sqlalchemy.create_engine("sqlite://", poolclass=sqlalchemy.NullPool).connect() as database:
        query = sqlalchemy.text(QUERY)
        rows = database.execute(query).all(), database.execute(query).mappings().all()
    assert await reply_of(lambda: rows) == [[[1, "tea"]], [{"id": 1, "name": "tea"}]]


async def test_tool_gets_its_record_wherever_it_runs():
    @dataclasses.dataclass
    class Query:
        text: str

    def search(query: Query):
        return query.text

    assert await reply_of(search, {"text": "tea"}, is_tool=True) == "tea"
    assert await reply_of(search, {"text": "tea"}, call_in=None, is_tool=True) == "tea"


def test_computed_fields_are_not_evaluated():
    class Cart(pydantic.BaseModel):
        inner: object = None

        @pydantic.computed_field
        def total(self) -> int:
            raise AssertionError

    assert sent(Cart(inner=Cart())) == {"inner": {"inner": None}}


async def test_caller_is_advised_only_where_it_helps():
    def query(value):
        raise RuntimeError("wrong thread")

    def take(value: Annotated[int, pydantic.AfterValidator(query)]): ...

    assert re.search(r"was not called.*do not run where `call_in` says", await reply_of(take, 1))
    for is_tool in (False, True):
        assert "call_in" not in await reply_of(query, 1, is_tool=is_tool)
        assert 'call_in="caller"' in await reply_of(query, 1, call_in="thread", is_tool=is_tool)


@pytest.mark.parametrize("options", [{}, {"is_tool": True}, {"is_tool": True, "call_in": None}])
async def test_constraints_of_parameters_are_enforced(options):
    def take(n: list[pydantic.PositiveInt], s: Annotated[str | None, pydantic.Field(max_length=2)]):
        return n, s

    assert await reply_of(take, [1], None, **options) == [[1], None]
    assert "greater than 0" in await reply_of(take, [-5], "a", **options)
    assert "at most 2" in await reply_of(take, [1], "long", **options)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("start", "message"), [("", "greater than 0"), ("sys.modules['pydantic'] = None", "are not enforced")]
)
def test_constraint_is_not_ignored_in_a_program_that_has_not_imported_pydantic(start, message):
    program = f"""import sys, typing, annotated_types, wetware.spawn.calls.typed as typed; {start}
typed.convert_value(0, typing.Annotated[int, annotated_types.Gt(0)], "n")"""
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=False)
    assert message in done.stderr


@pytest.mark.parametrize(
    ("hint", "given", "plain"),
    [
        (list[Decimal], [5, 9.99], ["5", "9.99"]),
        (pydantic.AwareDatetime, "2020-01-02T00:00Z", "2020-01-02T00:00:00+00:00"),
        (list[pydantic.HttpUrl], ["http://a.test"], ["http://a.test/"]),
        (NewType("Id", int), 1, 1),
        (pydantic.JsonValue, {"a": [1, None]}, {"a": [1, None]}),
        (list[timedelta], [1.5, "PT1M"], [1.5, 60]),
        (tuple[IPv4Address, pydantic.IPvAnyAddress], ["127.0.0.1", "::1"], ["127.0.0.1", "::1"]),
        (list[Annotated[int, pydantic.AfterValidator(lambda n: n + 1)]], [1], [2]),
        (Crate, {"labels": [{"full_name": "a"}]}, {"labels": [{"fullName": "a"}]}),
    ],
)
def test_model_takes_and_returns_ordinary_fields(hint, given, plain):
    model = pydantic.create_model("Model", x=(hint, ...))
    assert sent(convert_value({"x": given}, model, "m")) == {"x": plain}


@pytest.mark.parametrize(
    "hint", [pydantic.ImportString, pydantic.ImportString[Any], re.Pattern, Fraction, pydantic.Json[Any]]
)
def test_types_that_import_or_compute_are_refused(hint):
    for value, kind in [("1", hint), ({"x": "1"}, pydantic.create_model("Model", x=(hint, ...)))]:
        with pytest.raises(TypeError, match=r"not str|not plain data"):
            convert_value(value, kind, "m")


@pytest.mark.parametrize("kind", [pydantic.ImportString, Decimal])
def test_model_cannot_choose_a_member_of_a_union_that_was_not_checked(kind):
    model = pydantic.create_model("Loose", value=(kind | pydantic.constr(max_length=2), ...))
    with pytest.raises(TypeError, match="declare one type"):
        convert_value({"value": "1e99999" if kind is Decimal else "json"}, model, "x")
