"""`call` runs a function of a sandbox's code as one step."""

from datetime import date
from decimal import Decimal

import pytest
from guests_fixtures import PYTHON_GUESTS

import wetware
from wetware import LocalError, exported

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]
LOCAL = pytest.mark.parametrize(("form", "place"), [("blocking", "local")])

SCRIPT = """
import asyncio
_ = args = named = function = value = "own"

def total(price, *, timeout=1):
    return price * timeout, {date_of(price)}

def date_of(price):
    return __import__("datetime").date(2030, 1, 1)

async def echo(value):
    await asyncio.sleep(0)
    print("echo")
    return value

def nested():
    return asyncio.run(echo(1))

def fail():
    raise ValueError("mine")

def spin():
    while True:
        pass
"""


def test_function_is_called_with_typed_values_and_leaves_no_variable(sandbox):
    with sandbox() as box:
        box.run(SCRIPT)
        names = box.run("print(sorted(globals()), _, value)").stdout
        result = box.call("total", Decimal("4.90"), kwargs={"timeout": 2})
        assert result.value == (Decimal("9.80"), {date(2030, 1, 1)})
        result = box.call("echo", (1, b"a"))
        assert (result.value, result.stdout) == ((1, b"a"), "echo\n")
        assert box.call("nested").value == 1
        assert box.run("print(sorted(globals()), _, value)").stdout == names
        assert box.run("(1, 2)").value == (1, 2)


@LOCAL
def test_failures_are_results_and_keep_the_state(sandbox):
    with sandbox() as box:
        box.run(SCRIPT)
        failed = box.call("fail")
        assert (failed.ok, failed.error.name, failed.stderr.count("File ")) == (False, "ValueError", 1)
        assert "has no function 'print'" in box.call("print").error.message
        assert "is a str, not a function" in box.call("value").error.message
        assert not box.call("spin", timeout=0.2).ok
        assert box.call("echo", 1).value == 1


@LOCAL
def test_invalid_names_and_handles_are_refused(sandbox):
    with sandbox() as box:
        box.run(SCRIPT)
        for args, options, message in [
            (("echo(1); fail",), {}, "invalid function name"),
            (("echo",), {"kwargs": {1: 2}}, "invalid kwargs"),
            (("echo", [exported(print)]), {}, "handle"),
            (("echo", lambda: 1), {}, "type function"),
        ]:
            with pytest.raises(LocalError, match=message):
                box.call(*args, **options)


@LOCAL
def test_function_and_its_own_calls_get_types(sandbox):
    with sandbox(capabilities={"pair": lambda: (1, 2)}) as box:
        box.run("async def kinds(given): return [type(each).__name__ for each in (given, await pair())]")
        with box.fork() as copy:
            assert copy.call("kinds", (1, 2)).value == ["tuple", "tuple"]


async def test_interpreter_calls_too():
    async with wetware.Node() as node, node.interpreter() as python:
        await python.run(SCRIPT)
        assert (await python.call("echo", {Decimal(1)})).value == {Decimal(1)}
