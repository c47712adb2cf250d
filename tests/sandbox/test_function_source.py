"""Functions that are sent as source code to run elsewhere."""

import asyncio
import functools

import pytest
from isolation_modes import OTHER_MODE_NIGHTLY

from wetware.errors import LocalError
from wetware.sandbox.function_source import source_with_call

pytestmark = OTHER_MODE_NIGHTLY

RATE = 2


def area(radius):
    """Two lines:
    of text."""
    import math

    return round(math.pi * radius**2), area.__doc__


def _result(source, **variables):
    """Return the value of the source's last line, as a snippet would."""
    *body, last = source.splitlines()
    exec("\n".join(["from __future__ import annotations", *body]), variables)
    return eval(last, variables)


def test_top_level_and_nested_functions_run_from_source():
    def inner(number: RATE = 3) -> RATE:
        text = """a
    b"""
        return number, text, [n + 1 for n in range(2)]

    assert _result(source_with_call(area, "item"), item=2) == (13, area.__doc__)
    assert _result(source_with_call(inner, "item"), item=2) == (2, "a\n    b", [1, 2])


def test_async_function_is_awaited():
    async def later(number):
        import asyncio

        await asyncio.sleep(0)
        return await rate(number)

    source = source_with_call(later, "item", ["rate"])
    assert source.endswith("\nawait later(item)")
    with pytest.raises(LocalError, match="uses 'rate'"):
        source_with_call(later, "item")


def rate(number):
    return RATE * number


def default(number=RATE):
    return number


@functools.cache
def cached(number):
    return number


def test_function_that_uses_names_defined_outside_it_is_rejected():
    outer = 7

    def closure(number):
        return outer + number

    for function, why in [
        (rate, "rate uses 'RATE' from its module"),
        (default, "default uses 'RATE' from its module"),
        (cached, "is not a plain function"),
        (closure, "closure uses 'outer' from an enclosing function"),
        (lambda number: number, "is not a plain function"),
        (print, "is not a plain function"),
        (asyncio.Queue().put, "is not a plain function"),
    ]:
        with pytest.raises(LocalError, match=why):
            source_with_call(function, "item")
    assert _result(source_with_call(rate, "item", ["RATE"]), item=2, RATE=5) == 10
    assert _result(source_with_call(default, "item", ["RATE"]), item=2, RATE=5) == 2
