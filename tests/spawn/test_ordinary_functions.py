"""Host functions with decorators and unresolved hints, and typed calls through leashes."""

import datetime as dt
import functools
import sys
import types
import typing
from decimal import Decimal

import pydantic
import pytest
from tool_calls import call_tool, tools_with
from typed_samples import Colour, Order

from wetware import Proxy, exported, leash
from wetware.base.typed_values.stand_ins import Row
from wetware.capnp.client import hook_of
from wetware.errors import RemoteError
from wetware.schema.host_object_capnp import HostObject


def client(function, typed=None):
    return Proxy(exported(function), typed=typed)


def by_name(function):
    @functools.wraps(function)
    def call(number):
        return function("own", number)

    return call


def by_position(function):
    @functools.wraps(function)
    def call(*args, **kwargs):
        return function("own", *args, **kwargs)

    return call


def by_keyword(function):
    @functools.wraps(function)
    async def call(*args, **kwargs):
        return function(*args, session="own", **kwargs)

    return call


def by_default(function):
    @functools.wraps(function)
    def call(*args, **kwargs):
        kwargs.setdefault("session", "own")
        return function(*args, **kwargs)

    return call


def if_none(function):
    @functools.wraps(function)
    def call(*args, **kwargs):
        if kwargs.get("session") is None:
            kwargs["session"] = "own"
        return function(*args, **kwargs)

    return call


def if_false(function):
    @functools.wraps(function)
    def call(*args, **kwargs):
        if not kwargs.get("session"):
            kwargs.update(session="own")
        return function(*args, **kwargs)

    return call


def by_merging(function):
    @functools.wraps(function)
    def call(*args, **kwargs):
        return function(*args, **{"session": "own", **kwargs})

    return call


def capped(function):
    @functools.wraps(function)
    def call(*args, **kwargs):
        if "number" in kwargs:
            kwargs["number"] = min(kwargs["number"], 10)
        return function(*args, **kwargs)

    return call


def first(session: "Unresolved", number: int, **_more):  # noqa: F821
    return [session, number]


def last(number: int, session: "Unresolved"):  # noqa: F821
    return [session, number]


def required(number: int, *, session):
    return [session, number]


def optional(number: int, *, session=None):
    return [session, number]


class Supplying:
    def __init__(self, function, *, copies=True):
        self.function = function
        if copies:
            functools.update_wrapper(self, function)

    def __get__(self, instance, _owner=None):
        return self if instance is None else types.MethodType(self, instance)

    def __call__(self, *args, **kwargs):
        kwargs.setdefault("session", "own")
        return self.function(*args, **kwargs)


def passing_on(function):
    @functools.wraps(function)
    def call(*args, **kwargs):
        return function(*args, **kwargs)

    return call


class Private:
    __slots__ = ("__function",)

    def __init__(self, function):
        self.__function = function

    def __call__(self, *args, **kwargs):
        return self.__function(*args, **{"session": "own", **kwargs})


def open_ended(number: int, **more):
    return [more["session"], number]


def bare(function):
    def call(*args, **kwargs):
        result = function(*args, **kwargs)
        return result  # noqa: RET504

    return call


def bare_supplying(function):
    def call(*args, **kwargs):
        return function("own", *args, **kwargs)

    return call


class Shop:
    @Supplying
    def decorated(self, number: int, session=None):
        return [session, number]

    @by_keyword
    def last(self, number: int, session):
        return [session, number]


@pytest.mark.guarantee("hidden-arguments")
@pytest.mark.parametrize(
    "function",
    [
        *(by_name(first), by_position(first), by_keyword(last), by_default(last), Shop().last),
        *(capped(by_position(first)), functools.partial(by_position(first))),
        *(functools.lru_cache(by_default(last)), by_keyword(optional)),
        *(if_none(required), if_false(required), by_merging(required)),
        *(by_default(optional), if_none(optional), by_merging(optional)),
        *(Supplying(optional), Supplying(optional, copies=False), Supplying(passing_on(required))),
        *(passing_on(Supplying(optional)), functools.partial(Supplying(optional)), bare(by_default(last))),
        *(bare_supplying(first), Shop().decorated, Private(optional), by_default(open_ended)),
        *(wrap(functools.partial(optional, session="own")) for wrap in (passing_on, bare, Supplying)),
    ],
)
async def test_caller_cannot_set_what_a_decorator_supplies(function):
    call = client(function)
    assert await call(5) == await call(number=5) == ["own", 5]
    for args, named in [((5,), {"session": "other"}), ((5, "other"), {}), (("five",), {})]:
        with pytest.raises(TypeError):
            await call(*args, **named)


def annotated_by_hand(function, **annotations):
    @functools.wraps(function)
    def call(number):
        return function(number)

    call.__annotations__ = annotations
    return call


def of_text(number: str):
    return number


@pytest.mark.parametrize(
    "function",
    [
        passing_on(annotated_by_hand(of_text, number=int)),
        functools.lru_cache(annotated_by_hand(of_text, number=int)),
        annotated_by_hand(functools.lru_cache(of_text), number=int),
    ],
)
async def test_outermost_annotations_of_a_wrapped_function_are_checked(function):
    assert await client(function)(5) == 5
    with pytest.raises(TypeError):
        await client(function)("five")


@pytest.mark.parametrize("wrap", [lambda tool: tool, passing_on, functools.partial])
async def test_undefined_name_in_a_lazy_annotation_disables_no_check(wrap):
    class User(pydantic.BaseModel):
        is_admin: bool = pydantic.Field(default=False, exclude=True)

    def tool(user: User) -> Undefined:  # noqa: F821
        return user

    def double(number: int) -> Undefined:  # noqa: F821
        return 2 * number

    with pytest.raises(TypeError, match="user must be a mapping with the keys"):
        await call_tool(tools_with(wrap(tool)), {"is_admin": True})
    assert await client(wrap(double))(2) == 4
    with pytest.raises(TypeError):
        await client(wrap(double))("two")


class Counted:
    def __init__(self, function):
        functools.update_wrapper(self, function)

    def __call__(self, *args: object, **kwargs: object) -> object:
        return self.__wrapped__(*args, **kwargs)


@pytest.mark.parametrize("wrap", [Counted, bare, lambda function: bare(Counted(bare(function)))])
async def test_decorator_of_any_kind_keeps_the_checks_of_each_function(wrap):
    class Public(pydantic.BaseModel):
        name: str

    class Account(Public):
        password: str

    def find(number: int) -> Public:
        return Account(name="ada", password="secret")

    for call in client(wrap(find)), functools.partial(call_tool, tools_with(wrap(find))):
        assert "secret" not in repr(await call(1))
        with pytest.raises(TypeError, match="number must be int"):
            await call("1")
    assert await client(wrap(of_text))("1") == "1"


@pytest.mark.guarantee("hidden-arguments")
async def test_wrapper_with_its_own_signature_does_not_open_what_is_fixed():
    def converting(function):
        def call(number: str, *args, **kwargs):
            number = int(number)
            return function(number, *args, **kwargs)

        return call

    for inner in functools.partial(optional, session="own"), by_default(optional):
        assert await client(converting(inner))("5") == ["own", 5]
        with pytest.raises(TypeError, match="has fixed the argument 'session'"):
            await client(converting(inner))("5", session="other")


async def test_wrapper_that_takes_or_changes_something_itself_keeps_its_own_signature():
    def with_option(function):
        def call(*args, **kwargs):
            return [kwargs.pop("note", None), function(*args, **kwargs)]

        return call

    def with_text(function):
        def call(*args, **kwargs):
            args = map(str, args)
            return function(*args, **kwargs)

        return call

    def with_number(function):
        def call(number: int, *args, **kwargs):
            number = str(number)
            return function(number, *args, **kwargs)

        return call

    assert await client(with_number(of_text))(1) == "1"
    assert await client(with_option(of_text))("1", note=2) == [2, "1"]
    assert await client(with_text(of_text))(1) == "1"


async def test_only_the_hints_of_parameters_must_be_resolved():
    def echo(value) -> "Unresolved":  # noqa: F821
        return value

    for typed in None, True:
        assert await client(echo, typed)([5]) == [5]
        with pytest.raises(RemoteError, match="its result cannot be returned"):
            await client(echo, typed)({"password": 1})
    with pytest.raises(TypeError, match="cannot be resolved"):
        await client(last)(1, 2)


async def test_function_without_type_checks_needs_no_resolved_hints():
    @typing.no_type_check
    def double(number: "Unresolved"):  # noqa: F821
        return 2 * number

    assert await client(double)(number=2) == 4


async def test_decimal_parameter_takes_an_integer_but_no_float():
    def charge(amount: Decimal):
        return repr(amount)

    assert await client(charge)(5) == "Decimal('5')"
    for wrong in (0.1, True):
        with pytest.raises(TypeError, match="must be a Decimal"):
            await client(charge)(wrong)


@pytest.mark.guarantee("typed-values")
async def test_leash_judges_the_value_that_the_function_gets():
    got = []
    records = []

    def pay(amount, order=None):
        got.append(amount)
        return amount

    leashed = leash(pay, ask=lambda call: call.arguments[0] < 500, record=records.append)
    call = Proxy(leashed, typed=True)
    assert await call(Decimal("60.00"), order=Order(Decimal(1), colour=Colour.RED, note={dt.date.min})) == 60
    with pytest.raises(PermissionError):
        await call(Decimal("1000.00"))
    with pytest.raises(RemoteError, match="a leash cannot read the arguments"):
        await HostObject(hook_of(call)).call(arguments=b'[[1],{"$map":[[null,["later"]]]}]')
    assert got == [Decimal("60.00")]
    assert (records[0].arguments, records[0].result) == (("60.00",), "60.00")
    assert records[0].named == {"order": {"total": "1", "items": [], "colour": "red", "note": ["0001-01-01"]}}


async def test_field_names_of_a_row_do_not_hide_it_from_a_record():
    records = []
    leashed = leash(lambda _command: None, record=records.append)
    await Proxy(leashed, typed=True)(Row.of("Row", ("secret",), ["delete"]))
    assert records[0].arguments == (["delete"],)


async def test_call_that_awaits_approval_is_charged_for_the_contents_of_its_records():
    leashed = leash(lambda _order: 1, ask=lambda _: leashed._waiting.size > 1000 * sys.getsizeof([]))
    order = Order(Decimal(1), note=[[] for _ in range(1000)])
    assert await Proxy(leashed, typed=True)(order) == 1


@pytest.mark.slow
async def test_numbers_of_numpy_cannot_overflow_in_an_approval_callback():
    import numpy as np

    def buy(count, price, _sizes=None):
        return int(count) * int(price)

    leashed = leash(buy, ask=lambda call: "buy(" in str(call) and call.arguments[0] * call.arguments[1] < 500)
    call = Proxy(leashed, typed=True)
    assert await call(np.uint8(2), np.uint8(200), np.ones(2)) == 400
    with pytest.raises(PermissionError):
        await call(np.uint8(200), np.uint8(200))


async def test_callback_gets_typed_arguments_as_the_annotations_convert_them():
    seen = []

    def book(day: dt.date, rooms: list[int], *, order: Order):
        seen.append(((day,), {"rooms": rooms, "order": order}))

    leashed = leash(book, ask=lambda call: seen.append((call.arguments, call.named)) or True)
    call = Proxy(leashed, typed=True)
    await call("0001-01-01", rooms=(1,), order={"total": 5})
    with pytest.raises(PermissionError, match="day must be a date"):
        await call("soon", [], order={"total": 5})
    assert seen == [((dt.date.min,), {"rooms": [1], "order": Order(Decimal(5))})] * 2
