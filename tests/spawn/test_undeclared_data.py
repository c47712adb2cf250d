"""Hints are found in base classes, callbacks and generators. Data beyond a hint is never sent."""

import asyncio
import sqlite3
from array import array
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import closing
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from functools import partial, update_wrapper
from ipaddress import ip_network
from pathlib import Path
from time import gmtime
from types import SimpleNamespace
from typing import Annotated, Any, Generic, NamedTuple, NotRequired, Protocol, TypedDict, TypeGuard, TypeVar
from uuid import UUID
from zoneinfo import ZoneInfo

import pydantic
import pytest
import typing_extensions
from plain_calls import proxy_of
from tool_calls import call_tool, tools_with

import wetware
from wetware import Proxy, exported
from wetware.base.steps import BRIEF_VALUES
from wetware.spawn.calls.undeclared_data import outline_of

T = TypeVar("T")
ROW = {"name": "ada", "password": "CANARY"}
SHORT = {"name": "ada"}
Json = dict[str, "Json"] | list["Json"] | str


@dataclass
class Public:
    name: str


@dataclass
class User(Public):
    password: str


class PublicDict(TypedDict):
    name: str


class PublicTuple(NamedTuple):
    name: str


class Named(Protocol):
    @property
    def name(self) -> str: ...


@dataclass
class Page:
    owner: PublicDict


class Sparse(TypedDict):
    name: str
    born: "NotRequired[date]"
    _id: NotRequired[int]


class Open(typing_extensions.TypedDict, extra_items=PublicDict):
    name: str


class Event: ...


@dataclass
class Click(Event):
    password: str


class Account(pydantic.BaseModel):
    name: str
    password: str


class Priced(pydantic.BaseModel):
    price: Annotated[int, pydantic.PlainSerializer(lambda cents: {"cents": cents})]


class Stamped(pydantic.BaseModel):
    name: Annotated[str, pydantic.PlainSerializer(str.upper, when_used="json")]


class Corner(Enum):
    ORIGIN = (0, 0)


ADA = User("ada", "CANARY")


def returning(value, hint):
    def function():
        return value

    function.__annotations__["return"] = hint
    return function


def called(granted, method="", *, typed=False):
    async def main():
        proxy = proxy_of(exported(granted), typed=typed)
        return await (getattr(proxy, method) if method else proxy)()

    return asyncio.run(main())


def refusal(caplog, call):
    """Return the log of a call that must fail for its result. Neither the caller nor the log gets data."""
    with pytest.raises(RuntimeError) as raised:
        call()
    assert "CANARY" not in f"{raised.value} {caplog.records[0].exc_info[1]}"
    return caplog.text


@pytest.mark.guarantee("host-results")
@pytest.mark.parametrize("typed", [False, True])
@pytest.mark.parametrize(
    ("hint", "value", "sent"),
    [
        (PublicDict, ROW, SHORT),
        (PublicDict, OrderedDict(ROW), SHORT),
        (PublicDict, SimpleNamespace(**ROW), SHORT),
        (PublicDict, Account(**ROW), SHORT),
        (PublicDict | None, ADA, SHORT),
        (PublicDict | dict[str, str], ROW, SHORT),
        (Annotated[PublicDict, []], ROW, SHORT),
        (Sparse, ROW, SHORT),
        (Sparse, ADA, SHORT),
        (Sparse, ROW | {"_id": 1}, SHORT | {"_id": 1}),
        (Open, SHORT | {"boss": ROW}, SHORT | {"boss": SHORT}),
        (dict[str, PublicDict], {"ada": ROW}, {"ada": SHORT}),
        (list[PublicDict], [SHORT] * 20_000 + [ROW], [SHORT] * 20_001),
        (PublicDict, ROW | {"born": date(1815, 12, 10)}, SHORT),
        (None, ADA, None),
        ("None", "CANARY", None),
        (Annotated[None, "nothing"], 1, None),
    ],
)
def test_hint_selects_what_it_describes(hint, value, sent, typed, caplog):
    assert called(returning(value, hint), typed=typed) == sent
    assert caplog.messages == []


@pytest.mark.guarantee("host-results")
@pytest.mark.parametrize("typed", [False, True])
@pytest.mark.parametrize(
    ("hint", "value", "sent"),
    [
        (Named, ADA, SHORT),
        (Page, Page(ROW), {"owner": SHORT}),
        (tuple[int, PublicDict], (1, ROW), [1, SHORT]),
    ],
)
def test_hint_selects_inside_records_and_tuples(hint, value, sent, typed):
    assert wetware.plain(called(returning(value, hint), typed=typed)) == sent


@pytest.mark.guarantee("host-results")
@pytest.mark.parametrize("typed", [False, True])
@pytest.mark.parametrize(
    ("hint", "value"),
    [
        (PublicTuple, ("ada", "CANARY")),
        (tuple[str], ("ada", "CANARY")),
        (bool, ["CANARY"]),
        (list[str], [ADA]),
        (list[str], {"CANARY": 1}),
        (list[str], ["ada"] * 20_000 + [ROW]),
        (PublicDict, {"CANARY": 1}),
        (PublicDict, {"name": ROW}),
        (Event, Click("CANARY")),
        (wetware.Large[list[str]], wetware.Large([ROW])),
        *((hint, "CANARY") for hint in (Public | None, PublicDict, list[str], bool, float | None)),
    ],
)
def test_value_of_another_shape_fails_the_call_and_the_log_names_the_function(hint, value, typed, caplog):
    function = returning(value, hint)
    assert function.__qualname__ in refusal(caplog, lambda: called(function, typed=typed))


@pytest.mark.parametrize("typed", [False, True])
@pytest.mark.parametrize(
    "value",
    [
        *(datetime(2027, 1, 2, tzinfo=UTC), datetime(2027, 1, 2, tzinfo=ZoneInfo("UTC")), timedelta(1)),
        *(Decimal(1), UUID(int=1), Path("a"), ip_network("10.0.0.0/8"), bytearray(b"a"), gmtime(0)),
        *(range(3), deque([1]), array("i", [1]), frozenset({1}), defaultdict(list, a=[1]), {"a": 1}.items()),
        *(Priced(price=1), Account(**ROW), ADA, 1j, Fraction(1, 2), ValueError("a"), slice(1, 2)),
    ],
    ids=lambda value: type(value).__name__,
)
def test_own_class_describes_every_value_that_can_be_sent(value, typed):
    def outcome(hint):
        try:
            return repr(called(returning(value, hint), typed=typed))
        except RuntimeError:
            return "refused"

    assert outcome(type(value)) == outcome(object)


@pytest.mark.parametrize("typed", [False, True])
@pytest.mark.parametrize(
    ("hint", "value"),
    [
        (PublicDict, SHORT),
        (PublicTuple, PublicTuple("ada")),
        (Named, Public("ada")),
        (list[Public], [ADA]),
        (Any, ROW),
        (dict, {"row": ROW}),
        (Json, {"rows": [ROW]}),
        (Stamped, SHORT),
        (TypeGuard[list[str]], True),
        (set[tuple[int, ...]], {(1, 2)}),
        (Counter[str], Counter("ada")),
        (Corner, Corner.ORIGIN),
        (list[date], [date(1815, 12, 10)]),
    ],
)
def test_declared_data_is_sent(hint, value, typed):
    assert called(returning(value, hint), typed=typed)


def test_arrays_and_frames_describe_their_data(caplog):
    numpy = pytest.importorskip("numpy")
    pandas = pytest.importorskip("pandas")
    called(returning(numpy.zeros((2, 2, 2)), numpy.typing.NDArray[numpy.float64]))
    called(returning(pandas.DataFrame([ROW]), pandas.DataFrame), typed=True)
    assert caplog.messages == []


def test_rows_of_databases_are_checked(caplog):
    sqlalchemy = pytest.importorskip("sqlalchemy")
    query = "select 'ada' as name, 'CANARY' as password"
    engine = sqlalchemy.create_engine("sqlite://")
    with engine.connect() as connection, closing(sqlite3.connect(":memory:")) as plain:
        plain.row_factory = sqlite3.Row
        rows = connection.execute(sqlalchemy.text(query)).all()
        for value in (rows, [row._mapping for row in rows], plain.execute(query).fetchall()):
            assert called(returning(value, list[PublicDict]), typed=True) == [SHORT]
        row = plain.execute(query).fetchone()
    engine.dispose()
    assert "value[1:]" in refusal(caplog, lambda: called(returning(row, PublicTuple)))


def test_result_with_a_handle_is_checked(caplog):
    assert isinstance(called(returning(exported(refusal), Callable[[], Awaitable[None]])), Proxy)
    value = exported(lambda: 1), ROW
    assert called(returning(value, tuple[Proxy, PublicDict]))[1] == SHORT
    assert "of value[1]" in refusal(caplog, lambda: called(returning(value, tuple[Proxy, str])))


def test_large_value_is_checked_in_steps():
    steps = list(outline_of((list[PublicDict], "")).checking([SHORT] * 50_000))
    assert sum(steps) >= 50_000
    assert max(steps) <= BRIEF_VALUES


class Repository(Generic[T]):
    def __init__(self, item):
        self._item = item

    def get(self) -> T:
        return self._item

    def page(self) -> list[T]:
        return [self._item]

    def scan(self) -> Iterator[T]:
        yield self._item


class Cached(Repository[T]): ...


class Users(Cached[Public]): ...


class Overriding(Users):
    def get(self):
        return ADA


@pytest.mark.guarantee("host-results")
@pytest.mark.parametrize("typed", [False, True])
@pytest.mark.parametrize(
    ("granted", "method"),
    [
        (Users(ADA), "get"),
        (Users(ROW), "page"),
        (Repository[Public](ADA), "get"),
        (Overriding(None), "get"),
        (partial(Users(ADA).get), ""),
    ],
)
def test_hint_of_a_base_class_selects_the_fields(granted, method, typed, caplog):
    result = repr(called(granted, method, typed=typed))
    assert "ada" in result
    assert "CANARY" not in result
    assert caplog.messages == []


def test_subclasses_do_not_share_their_hints():
    class Internal(Repository[User]): ...

    assert [called(each(ADA), "get") for each in (Users, Internal, Users)] == [SHORT, ROW, SHORT]


def test_instances_of_a_decorator_do_not_share_their_hints():
    class Logged:
        def __init__(self, function):
            update_wrapper(self, function)

        def __call__(self):
            return self.__wrapped__()

    assert [called(Logged(returning(ADA, hint))) for hint in (User, Public)] == [ROW, SHORT]


def test_argument_of_a_bound_variable_adds_no_fields():
    Bound = TypeVar("Bound", bound=Public)

    class Narrow(Generic[Bound]):
        def get(self) -> Bound:
            return ADA

    assert called(Narrow[User](), "get") == SHORT


@pytest.mark.parametrize("typed", [False, True])
@pytest.mark.parametrize("has_handle", [False, True])
def test_value_that_does_not_fit_an_inherited_hint_is_refused(typed, has_handle, caplog):
    value = ["ada", "CANARY", *([exported(lambda: 1)] if has_handle else [])]
    assert "Users.get" in refusal(caplog, lambda: called(Users(value), "get", typed=typed))


def test_override_without_an_annotation_does_not_inherit_none():
    class Base:
        def run(self) -> None: ...

    class Counting(Base):
        def run(self):
            return 1

    assert called(Counting(), "run") == 1


def test_generator_that_is_an_argument_has_its_functions_hint(caplog):
    def users(item) -> Iterator[Public]:
        yield item

    async def later() -> AsyncIterator[Public]:
        yield ADA

    async def collect(items: wetware.Stream):
        return [each async for each in items]

    async def main(generator):
        return await Proxy(exported(collect))(generator)

    for generator in users(ADA), later(), Users(ADA).scan():
        assert asyncio.run(main(generator)) == [SHORT]
    assert "<locals>.users" in refusal(caplog, lambda: asyncio.run(main(users(("ada", "CANARY")))))


@pytest.mark.parametrize("typed", [False, True])
def test_callback_gets_handles_and_reduced_streams(typed, caplog):
    async def offer(take: Callable[[AsyncIterator[Public], Proxy, Public], Awaitable[object]]):
        return await take((each for each in [ADA]), exported(Users(ADA)), None)

    async def take(items: wetware.Stream, users: Proxy, _nobody):
        return [each async for each in items] + [each async for each in await users.scan()]

    async def main():
        return await proxy_of(exported(offer), typed=typed)(take)

    result = asyncio.run(main())
    assert repr(result).count("ada") == 2
    assert "CANARY" not in repr(result)
    assert caplog.messages == []


def test_fields_of_a_listed_exception_are_selected():
    class TakenError(Exception):
        owner: PublicDict

    def register():
        error = TakenError()
        error.owner = ROW
        raise error

    async def main():
        await Proxy(exported(register, errors=[TakenError]), errors=[TakenError])()

    with pytest.raises(TakenError) as raised:
        asyncio.run(main())
    assert raised.value.owner == SHORT


async def test_tools_follow_the_same_rules():
    assert (await call_tool(tools_with(Users(ADA).get))).__plain__() == SHORT
    assert await call_tool(tools_with(returning(ROW, PublicDict))) == SHORT
    assert await call_tool(tools_with(returning("CANARY", None))) is None
    with pytest.raises(
        RuntimeError, match=r"has run, .* does not describe the keys or fields of value\[\*\]"
    ):
        await call_tool(tools_with(returning([ROW], list[str])))


def test_snippets_callbacks_and_streams_follow_their_hints():
    async def subscribe(on_login: Callable[[Public, PublicDict], Awaitable[None]] | None) -> None:
        await on_login(ADA, ROW)

    def scan() -> Iterator[PublicDict]:
        yield from (SHORT, ROW)

    source = """
import wetware
got = []
await subscribe(lambda *each: got.extend(each))
wetware.plain(got + [row async for row in await scan()])
"""
    with wetware.Sandbox(capabilities={"subscribe": subscribe, "scan": scan}) as box:
        assert box.run(source).value == [SHORT] * 4


class Feed(Generic[T]):
    def __init__(self, value):
        self._value = value

    async def each(self, take: Callable[[T], Awaitable[None]] | None):
        await take(self._value)

    async def batch(self, take: Callable[[list[T]], Awaitable[None]]):
        await take([self._value])

    async def stream(self, take: Callable[[AsyncIterator[T]], Awaitable[None]]):
        await take(each for each in [self._value])

    async def local(self, take: Callable[..., Awaitable[None]]):
        def rows() -> Iterator[T]:
            yield self._value

        await take(rows())


class Paged(Feed[list[T]]): ...


class PublicFeed(Feed[Public]): ...


def fed(function, *, typed=False):
    got = []

    async def take(item: wetware.Stream | object):
        got.append([each async for each in item] if isinstance(item, wetware.Stream) else item)

    async def main():
        await proxy_of(exported(function), typed=typed)(take)

    asyncio.run(main())
    return repr(got)


@pytest.mark.parametrize("typed", [False, True])
@pytest.mark.parametrize("method", ["each", "batch", "stream", "local"])
@pytest.mark.parametrize("feed", [PublicFeed(ADA), Feed[Public](ROW), Paged[Public]([ADA])])
def test_callback_of_a_generic_base_gets_the_declared_fields(feed, method, typed, caplog):
    for function in getattr(feed, method), partial(getattr(feed, method)):
        got = fed(function, typed=typed)
        assert "ada" in got
        assert "CANARY" not in got
    assert "CANARY" in fed(getattr(Feed[User](ADA), method), typed=typed)
    assert caplog.messages == []


@pytest.mark.parametrize("value", [("ada", "CANARY"), "CANARY"])
def test_value_that_does_not_fit_a_generic_callback_is_refused(value, caplog):
    assert "Feed.each" in refusal(caplog, lambda: fed(PublicFeed(value).each))


@pytest.mark.parametrize("hint", [str | None, Any, date, Json, T, "Missing", int | str])
def test_scalar_that_may_fit_is_sent(hint, caplog):
    assert [called(returning("a", hint)), called(returning(None, Public))] == ["a", None]
    assert caplog.messages == []
