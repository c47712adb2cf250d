"""Hints are found in base classes, callbacks and generators. Data beyond a hint is sent with a warning."""

import asyncio
import sqlite3
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import closing
from dataclasses import dataclass
from datetime import date
from enum import Enum
from functools import partial, update_wrapper
from itertools import count
from typing import Annotated, Any, Generic, NamedTuple, Protocol, TypedDict, TypeGuard, TypeVar

import pytest
from plain_calls import proxy_of
from tool_calls import call_tool, tools_with

import wetware
from wetware import Proxy, exported
from wetware.base.steps import BRIEF_VALUES
from wetware.spawn.calls.undeclared_data import outline_of

T = TypeVar("T")
ROW = {"name": "ada", "password": "CANARY"}
SHORT = {"name": "ada"}
NUMBERS = count()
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


class Corner(Enum):
    ORIGIN = (0, 0)


ADA = User("ada", "CANARY")


def returning(value, hint):
    def function():
        return value

    function.__annotations__["return"] = hint
    function.__qualname__ = f"function_{next(NUMBERS)}"
    return function


def called(granted, method="", *, typed=False, times=1):
    async def main():
        proxy = proxy_of(exported(granted), typed=typed)
        return [await (getattr(proxy, method) if method else proxy)() for _ in range(times)][-1]

    return asyncio.run(main())


def only_warning(caplog):
    (message,) = caplog.messages
    assert "CANARY" not in message
    return message


@pytest.mark.guarantee("host-results")
@pytest.mark.parametrize("typed", [False, True])
@pytest.mark.parametrize(
    ("hint", "value", "name"),
    [
        (PublicDict, ROW, "value.password"),
        (PublicDict | None, ADA, "value.password"),
        (Annotated[PublicDict, []], ROW, "value.password"),
        (PublicTuple, ("ada", "CANARY"), "value[1:]"),
        (Named, ADA, "value.password"),
        (None, ADA, "value.name, value.password"),
        (bool, ["CANARY"], "value[0:]"),
        (list[str], [ADA], "value[*].name, value[*].password"),
        (dict[str, PublicDict], {"CANARY": ROW}, "value[*].password"),
        (tuple[int, PublicDict], (1, ROW), "value[1].password"),
        (Page, Page(ROW), "value.owner.password"),
        (PublicDict, {"name": ROW}, "keys of value.name"),
        (list[PublicDict], [SHORT] * 30_000 + [ROW], "value[*].password"),
        (PublicDict, ROW | {"born": date(1815, 12, 10)}, "value.born, value.password"),
    ],
)
def test_undeclared_data_is_sent_with_one_warning(hint, value, name, typed, caplog):
    function = returning(value, hint)
    assert "CANARY" in repr(called(function, typed=typed, times=2))
    assert f"{function.__qualname__} has sent" in only_warning(caplog)
    assert f"({name})" in only_warning(caplog)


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
        (PublicDict | dict[str, str], ROW),
        (set[tuple[int, ...]], {(1, 2)}),
        (Counter[str], Counter("ada")),
        (Corner, Corner.ORIGIN),
        (list[date], [date(1815, 12, 10)]),
    ],
)
def test_declared_data_has_no_warning(hint, value, typed, caplog):
    called(returning(value, hint), typed=typed)
    assert caplog.messages == []


def test_arrays_and_frames_describe_their_data(caplog):
    numpy = pytest.importorskip("numpy")
    pandas = pytest.importorskip("pandas")
    called(returning(numpy.zeros((2, 2, 2)), numpy.typing.NDArray[numpy.float64]))
    called(returning(pandas.DataFrame([ROW]), pandas.DataFrame), typed=True)
    assert caplog.messages == []


@pytest.mark.guarantee("host-results")
@pytest.mark.parametrize("hint", [None, list[str], PublicDict])
def test_warning_shows_no_key_that_may_be_data(hint, caplog):
    called(returning({"CANARY": 1}, hint))
    assert "(keys of value)" in only_warning(caplog)


def test_rows_of_databases_are_checked(caplog):
    sqlalchemy = pytest.importorskip("sqlalchemy")
    query = "select 'ada' as name, 'CANARY' as password"
    engine = sqlalchemy.create_engine("sqlite://")
    with engine.connect() as connection, closing(sqlite3.connect(":memory:")) as plain:
        plain.row_factory = sqlite3.Row
        called(returning(connection.execute(sqlalchemy.text(query)).mappings().all(), list[PublicDict]))
        called(returning(plain.execute(query).fetchone(), PublicTuple))
    engine.dispose()
    first, second = caplog.messages
    assert "(value[*].password)" in first
    assert "(value[1:])" in second


def test_result_with_a_handle_is_checked(caplog):
    result = called(returning((exported(lambda: 1), ROW), tuple[Proxy, PublicDict]))
    assert result[1] == ROW
    assert "(value[1].password)" in only_warning(caplog)


def test_large_value_is_checked_in_steps():
    steps = list(outline_of((list[PublicDict], "")).checking([SHORT] * 50_000, "large", dict))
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
def test_value_that_does_not_fit_an_inherited_hint_is_sent_with_a_warning(typed, has_handle, caplog):
    value = ["ada", "CANARY", *([exported(lambda: 1)] if has_handle else [])]
    kind = type(f"Users{next(NUMBERS)}", (Users,), {})
    assert called(kind(value), "get", typed=typed, times=2)[:2] == ["ada", "CANARY"]
    assert f"{kind.__name__}.get has sent" in only_warning(caplog)


def test_generator_that_is_an_argument_has_its_functions_hint(caplog):
    def users(item) -> Iterator[Public]:
        yield item

    async def later() -> AsyncIterator[Public]:
        yield ADA

    async def collect(items: wetware.Stream):
        return [each async for each in items]

    async def main():
        generators = users(ADA), later(), Users(ADA).scan(), users(("ada", "CANARY"))
        return [await Proxy(exported(collect))(each) for each in generators]

    assert asyncio.run(main()) == [[SHORT], [SHORT], [SHORT], [("ada", "CANARY")]]
    assert "users has sent" in only_warning(caplog)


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


def test_fields_of_a_listed_exception_are_checked(caplog):
    class TakenError(Exception):
        owner: PublicDict

    def register():
        error = TakenError()
        error.owner = ROW
        raise error

    async def main():
        await Proxy(exported(register, errors=[TakenError]))()

    with pytest.raises(wetware.WetwareError):
        asyncio.run(main())
    assert "(value.password)" in only_warning(caplog)


async def test_tools_have_inherited_hints_and_the_warning(caplog):
    assert (await call_tool(tools_with(Users(ADA).get))).__plain__() == SHORT
    assert await call_tool(tools_with(returning(ROW, PublicDict))) == ROW
    assert "(value.password)" in only_warning(caplog)


def test_snippets_callbacks_and_streams_follow_their_hints(caplog):
    async def subscribe(on_login: Callable[[Public, PublicDict, Public], Awaitable[None]] | None) -> None:
        await on_login(ADA, ROW, ("ada", "CANARY"))

    def scan() -> Iterator[PublicDict]:
        yield from (SHORT, ROW, ROW)

    for function in (subscribe, scan):
        function.__qualname__ += str(next(NUMBERS))
    source = """
got = []
await subscribe(lambda *each: got.extend(each))
["CANARY" in repr(each) for each in got + [row async for row in await scan()]]
"""
    with wetware.Sandbox(capabilities={"subscribe": subscribe, "scan": scan}) as box:
        assert box.run(source).value == [False, True, True, False, True, True]
    first, second = caplog.messages
    assert f"{subscribe.__qualname__} has sent" in first
    assert f"{scan.__qualname__} has sent" in second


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
def test_value_that_does_not_fit_a_generic_callback_is_sent_with_a_warning(value, caplog, monkeypatch):
    monkeypatch.setattr("wetware.spawn.calls.undeclared_data._warned", set())
    assert "CANARY" in fed(PublicFeed(value).each)
    assert "Feed.each has sent" in only_warning(caplog)


@pytest.mark.parametrize("typed", [False, True])
@pytest.mark.parametrize("hint", [None, "None", Public | None, PublicDict, list[str]])
def test_scalar_that_its_hint_does_not_describe_is_sent_with_a_warning(hint, typed, caplog):
    assert called(returning("CANARY", hint), typed=typed, times=2) == "CANARY"
    assert "has sent" in only_warning(caplog)


@pytest.mark.parametrize(("value", "hint"), [(date(2027, 1, 2), None), (["CANARY"], list[None])])
def test_none_describes_no_other_value(value, hint, caplog):
    called(returning(value, hint))
    assert "has sent" in only_warning(caplog)


async def test_tool_warns_of_a_scalar_too(caplog):
    assert await call_tool(tools_with(returning("CANARY", None))) == "CANARY"
    assert "has sent" in only_warning(caplog)


@pytest.mark.parametrize("hint", [str | None, Any, date, Json, T, "Missing", Named, TypeGuard[list[str]]])
def test_scalar_that_may_fit_gives_no_warning(hint, caplog):
    assert [called(returning("a", hint)), called(returning(None, Public))] == ["a", None]
    assert caplog.messages == []
