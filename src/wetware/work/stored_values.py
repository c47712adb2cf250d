"""The items, arguments, answers and variables of durable work, as the store keeps them.

Each is plain data, in an envelope if the work has the option `typed`. A node only passes it on.
"""

from __future__ import annotations

import asyncio
from contextlib import closing
from typing import TYPE_CHECKING

from wetware.base.steps import Place, finish, in_steps
from wetware.base.typed_values.envelope import Packed, is_envelope, opened
from wetware.base.typed_values.packing import SCALAR_TYPES, pack
from wetware.base.uninterrupted import uninterrupted
from wetware.base.values.plain_values import to_sendable

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection, Sequence

    from wetware.base.steps import Steps

__all__ = ["for_function", "for_program", "stored_value", "stored_values"]


def stored_value(value: object, *, typed: bool) -> object:
    """Convert a value for the store. With `typed`, raises `TypedValueError`."""
    return (pack(value) if typed else Packed(to_sendable(value))).sealed()


def for_program(stored: object, *, typed: bool) -> object:
    """Return a stored value for the `values` of a run."""
    return opened(stored) if typed else opened(stored).plain


def for_function(arguments: Sequence[object], *, typed: bool) -> object:
    """Return a function's stored arguments. There can be very many, so a typed one opens them itself."""
    if typed:
        return Packed(list(arguments))
    return [opened(each).plain if is_envelope(each) else each for each in arguments]


async def stored_values(
    values: Sequence[object], typed: bool | Callable[[], Awaitable[bool]], guest_of: str | None
) -> list[object]:
    """Convert values for the store.

    Args:
        values: the values.
        typed: the option, or a function that reads it. Plain data needs no such request.
        guest_of: the account whose guest has sent the values, and whose turns this takes; None for a
            program's own values.
    """
    steps = _checking_all(values)
    is_plain = finish(steps) if guest_of is None else await in_steps(steps, 0, None, guest_of)
    if is_plain and guest_of is not None:
        return list(values)
    is_typed = not is_plain and (await typed() if callable(typed) else typed)

    def convert() -> list[object]:
        return [stored_value(each, typed=is_typed) for each in values]

    if guest_of is None:
        return convert()
    with closing(Place((guest_of, "stored values"))) as place:  # or one account could occupy all threads
        await place.wait()
        return await uninterrupted(asyncio.to_thread(convert))


def _checking_all(values: Sequence[object]) -> Steps[bool]:
    try:
        return (yield from _checking_plain(values)) and not any(map(is_envelope, values))
    except RecursionError:  # converting the values explains the problem
        return False


def _checking_plain(values: Collection[object]) -> Steps[bool]:
    yield 1 + len(values) // 32
    for each in () if SCALAR_TYPES.issuperset(map(type, values)) else values:
        if type(each) is dict:
            is_plain = SCALAR_TYPES.issuperset(map(type, each)) and (
                yield from _checking_plain(each.values())
            )
        elif type(each) is list:
            is_plain = yield from _checking_plain(each)
        else:
            yield 1
            is_plain = type(each) in SCALAR_TYPES
        if not is_plain:
            return False
    return True
