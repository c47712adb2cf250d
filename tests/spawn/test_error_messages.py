"""A caller gets only the messages that a function's author has written for it."""

import asyncio
import http.client
import importlib
import json
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import date
from functools import partial
from pathlib import Path

import pydantic
import pytest
from tool_calls import call_tool, tools_with

from wetware import Proxy, exported, run
from wetware.spawn.calls.error_messages import Author

SECRET = "CANARY"
HIDDEN = "the host's function has failed; see the host's log for the cause"
LIBRARY = """
def check(value):
    raise ValueError(f"bad {value}")

def passing(function):
    def wrapper(*args):
        return [function(*args)]
    return wrapper

class Base:
    def run(self) -> int:
        raise ValueError("CANARY")
"""


class SoldOutError(Exception):
    def __init__(self, message):
        self.message = message
        self.left = 0


@pytest.fixture
def library(tmp_path, monkeypatch):
    (tmp_path / "other_library.py").write_text(LIBRARY)
    (tmp_path / "other-1.dist-info").mkdir()
    (tmp_path / "other-1.dist-info/RECORD").write_text("other_library.py,,")
    monkeypatch.syspath_prepend(tmp_path)
    yield importlib.import_module("other_library")
    del sys.modules["other_library"]


async def failure(function, *args, errors=(), **named):
    """Return the exception of a call, after checking that an agent's tool has the same."""
    call = Proxy(exported(function, errors=errors), errors=errors)(*args, **named)
    (error,) = await asyncio.gather(call, return_exceptions=True)
    if not errors:
        with pytest.raises(type(error)) as raised:
            await call_tool(tools_with(function), *args, **named)
        assert raised.value.args[0].startswith(error.args[0])
    return error


def refuse():
    raise ValueError("order at least one")


def raise_again():
    try:
        float(SECRET)
    except ValueError as error:
        kept = error
    raise kept


def quoting(quote, kind=ValueError):
    def function():
        try:
            float(SECRET * 3)
        except ValueError as error:
            raise kind(quote(error)) from None

    return function


def bad_header():
    request = http.client.HTTPConnection("127.0.0.1")  # it fails before it connects
    request.putrequest("GET", "/")
    request.putheader("Authorization", f"Bearer {SECRET}\n")


def retried():
    errors = []
    for _ in range(2):
        try:
            return float(SECRET)
        except ValueError as error:
            errors.append(error)
    raise ValueError(f"failed: {errors[-1]}")


def quoting_a_known_error():
    try:
        float(SECRET)
    except ValueError as error:
        if "could not convert string to float" in str(error):
            raise ValueError(f"bad: {error}") from None


def generated():
    exec("raise ValueError('CANARY')", {"__name__": "generated_by_a_library"})


@pytest.mark.guarantee("host-errors")
@pytest.mark.parametrize(
    ("function", "kind"),
    [
        (lambda: float(SECRET), ValueError),
        (bad_header, ValueError),
        (lambda: date.fromisoformat(SECRET), ValueError),
        (lambda: json.loads(SECRET), ValueError),
        (lambda: pydantic.TypeAdapter(int).validate_python(SECRET), ValueError),
        (lambda: {}[SECRET], KeyError),
        (lambda: Path("a").relative_to(SECRET), ValueError),
        (partial(float, SECRET), ValueError),
        (partial(Path("a").relative_to, SECRET), ValueError),
        (raise_again, ValueError),
        (retried, ValueError),
        (quoting_a_known_error, ValueError),
        (generated, ValueError),
        *(
            (quoting(each), ValueError)
            for each in (str, repr, lambda error: f"bad: {error!s:.45}", lambda e: e)
        ),
    ],
)
async def test_incidental_message_goes_only_to_the_log(function, kind, caplog):
    error = await failure(function)
    assert isinstance(error, kind)
    assert error.args == (HIDDEN,)
    assert SECRET in caplog.text or "JSONDecodeError" in caplog.text


@pytest.mark.guarantee("host-errors")
async def test_message_of_another_distribution_is_hidden(library):
    class Own(library.Base):
        def run(self):
            return super().run()

    for function in (
        lambda: library.check(SECRET),
        library.passing(lambda: library.check(SECRET)),
        Own().run,
    ):
        assert (await failure(function)).args == (HIDDEN,)
    assert (await failure(library.check, "input")).args == ("bad input",), "it is the granted function"


async def test_authors_message_passes_from_helpers_threads_and_decorators(library, caplog):
    async def in_thread():
        await asyncio.to_thread(refuse)

    @contextmanager
    def transaction():
        yield

    def reworded():
        try:
            refuse()
        except ValueError as error:
            raise PermissionError(str(error)) from error

    functions = refuse, in_thread, transaction()(refuse), library.passing(refuse), partial(refuse), reworded
    for function in (*functions, quoting(lambda _: "order at least one")):
        assert (await failure(function)).args == ("order at least one",)
    assert caplog.messages == []


@pytest.mark.guarantee("host-errors")
async def test_key_error_keeps_only_a_key_that_is_an_argument():
    def price(item: str = "", items: list[str] | None = None):
        return [{}[each] for each in items or [item]]

    def worded(item: str):
        try:
            return price(item)
        except KeyError:
            raise ValueError(f"unknown item {item!r}") from None

    def line_total(line: dict):
        try:
            return line["qty"]
        except KeyError:
            raise ValueError("each line needs 'qty'") from None

    assert (await failure(line_total, {})).args == ("each line needs 'qty'",)
    assert (await failure(price, "tea")).args == ("tea",)
    assert (await failure(price, items=["tea"])).args == ("tea",)
    assert (await failure(lambda item: price(item.lower()), "Tea")).args == ("tea",)
    assert (await failure(lambda item: {}[int(item), item], "7")).args == ("(7, '7')",)
    assert (await failure(worded, "tea")).args == ("unknown item 'tea'",)
    assert (await failure(lambda item: price(item + SECRET), "tea")).args == (HIDDEN,)


@pytest.mark.guarantee("host-errors")
async def test_listed_class_passes_unless_it_quotes_a_hidden_error():
    assert (await failure(lambda: json.loads("x"), errors=[json.JSONDecodeError])).msg == "Expecting value"
    error = await failure(quoting(str, SoldOutError), errors=[SoldOutError])
    assert (type(error), error.args, vars(error)) == (SoldOutError, ("SoldOutError",), {"left": 0})
    for quote, message in (str, "see the host's log"), (lambda _: "sold out", "SoldOutError: sold out"):
        with pytest.raises(RuntimeError, match=message):
            await call_tool(tools_with(quoting(quote, SoldOutError), reported_errors=[SoldOutError]))


@pytest.mark.parametrize(
    ("count", "message", "is_shown"),
    [
        (9_000, "some rows failed", True),
        (9_000, f"{SECRET} 8999", False),
        (200_000, "some rows failed", False),
    ],
)
def test_message_with_a_large_group_is_shown_only_if_all_causes_were_compared(count, message, is_shown):
    error = SoldOutError(message)
    error.__cause__ = ExceptionGroup("rows", [OSError(f"{SECRET} {number:04}") for number in range(count)])
    assert Author("load", __name__, (SoldOutError,)).shows(error) is is_shown


async def test_errors_about_the_arguments_pass_unless_a_library_has_made_them(library):
    @dataclass
    class Order:
        count: int

        def __post_init__(self):
            (refuse if self.count == 0 else partial(library.check, SECRET))()

    def order(order: Order): ...

    assert "missing a required argument" in str(await failure(order))
    assert "order at least one" in str(await failure(order, {"count": 0}))
    assert "see the host's log" in str(await failure(order, {"count": 1}))


async def test_stream_has_the_rule_of_its_function():
    def rows(*, is_own: bool) -> Iterator[int]:
        yield 1
        yield refuse() if is_own else int(SECRET)

    for is_own, message in (True, "order at least one"), (False, HIDDEN):
        with pytest.raises(ValueError, match=message):
            [each async for each in await Proxy(exported(rows))(is_own=is_own)]


@pytest.mark.slow
@pytest.mark.guarantee("host-errors")
def test_generator_that_is_read_ahead_hides_an_error_that_it_has_kept():
    def rows():
        try:
            yield float(SECRET)
        except ValueError as error:
            last = error
        raise ValueError(f"gave up: {last}")

    assert run("[each async for each in await rows()]", capabilities={"rows": rows}).error.message == HIDDEN


class Shop:
    def order(self):
        raise ValueError("order at least one")

    def total(self):
        return float("CANARY")


@pytest.mark.slow
@pytest.mark.guarantee("host-errors")
async def test_creator_sees_every_message_and_passes_on_only_the_written_ones(node):
    async with await node.actor(Shop) as shop:
        with pytest.raises(ValueError, match=SECRET):
            await shop.total()

        async def forward(method: str):
            return await getattr(shop, method)()

        assert (await failure(forward, "order")).args == ("order at least one",)
        assert (await failure(forward, "total")).args == (HIDDEN,)
        source = "await shop.order()", "await shop.total()"
        shown, hidden = [await node.run(each, capabilities={"shop": shop}) for each in source]
    assert shown.error.message == "order at least one"
    assert hidden.stderr.count("ValueError") == 1
    assert SECRET not in hidden.stderr
