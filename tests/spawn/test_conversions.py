"""Records, enums, UUIDs, sets and paths, on their way to a guest and back."""

import dataclasses
import enum
import sys
from datetime import date
from decimal import Decimal
from pathlib import Path
from typing import Annotated, NamedTuple
from uuid import UUID

import pytest
from typing_extensions import TypedDict

from wetware.agents.tool_signatures import ToolSignature
from wetware.base.plain_data import decode, encode_converted
from wetware.base.plain_steps import encode_or_copy
from wetware.base.steps import finish
from wetware.errors import LocalError
from wetware.spawn.host_objects import _reading
from wetware.spawn.typed import convert_value

pydantic = pytest.importorskip("pydantic")
ID = UUID(int=7)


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
class Label:
    full_name: str = pydantic.Field(alias="fullName")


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
        ({"itemCount": 0}, Order, "x.itemCount is invalid"),
        ({"price": "1e999999999"}, Order, "finite"),
        ({"codes": [0] * 20_000}, Order, "more than 16384 values"),
        ({"codes": [n * (2**61 - 1) for n in range(200)]}, Order, "same hash"),
        ({str(UUID(int=n * (2**61 - 1))): 0 for n in range(300)}, dict[UUID, int], "same hash"),
        ("a/" * 3000, Path, "4096"),
        (7, UUID, "text of a UUID"),
        (["2020-01-02", "s", 1], Stop, "list of day, size"),
    ],
    ids=range(10),
)
def test_invalid_or_costly_arguments_are_refused(value, hint, message):
    with pytest.raises((TypeError, ValueError), match=message):
        convert_value(value, hint, "x")


def test_built_size_covers_a_model_with_defaults():
    def take(order: Order): ...

    ([order], _), size = finish(_reading(take, b"[[{}],{}]"))
    assert size >= sum(map(sys.getsizeof, (order, vars(order), order.model_fields_set, order.codes)))


def test_tool_keeps_its_plain_arguments_and_describes_its_result():
    def ship(path: Path, sizes: set[Size]) -> Parcel: ...

    signature, args = ToolSignature("ship", ship), ["a", ["s"]]
    signature.restore(args, {})
    assert args == ["a", ["s"]]
    assert "Records are returned as dict" in signature.description
