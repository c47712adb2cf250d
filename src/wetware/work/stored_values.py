"""The items, arguments, answers and variables of durable work, as the store keeps them.

Each is plain data, in an envelope if it has other types. A node only passes it on. Work that was stored
without `typed`, as before 0.6, gets only the plain data, because its code expects that.
"""

from __future__ import annotations

import asyncio
from contextlib import closing
from typing import TYPE_CHECKING

from wetware.base.steps import Place, in_steps
from wetware.base.typed_values.envelope import Packed, is_envelope, opened
from wetware.base.typed_values.packing import SCALAR_TYPES, pack
from wetware.base.uninterrupted import uninterrupted
from wetware.errors import LocalError
from wetware.sandbox.result_values import has_buffers

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from wetware.base.steps import Steps

__all__ = ["for_function", "for_program", "stored_plain", "stored_value", "stored_values"]


def stored_value(value: object) -> object:
    """Convert a value for the store. Raises `TypedValueError`."""
    return pack(value).sealed()


def stored_plain(stored: object) -> object:
    """Return a stored value as it was stored without `typed`."""
    return Packed(opened(stored).plain).sealed()


def for_program(stored: object, *, typed: bool) -> object:
    """Return a stored value for the `values` of a run. Raises `LocalError` if that cannot take it."""
    packed = opened(stored)
    if typed:
        return packed
    if has_buffers(packed):
        raise LocalError(
            "this work was defined before 0.6 or has a program file, so it takes only plain data, and no "
            "DataFrame or times of numpy: send lists, or define its queue or function again from source"
        )
    return packed.plain


def for_function(arguments: Sequence[object], *, typed: bool) -> object:
    """Return a function's stored arguments. There can be very many, so a typed one opens them itself."""
    if typed:
        return Packed(list(arguments))
    return [for_program(each, typed=False) if is_envelope(each) else each for each in arguments]


async def stored_values(values: Sequence[object], guest_of: str | None) -> list[object]:
    """Convert values for the store.

    Args:
        values: the values.
        guest_of: the account whose guest has sent the values, and whose turns this takes; None for a
            program's own values.
    """

    def convert() -> list[object]:
        return [stored_value(each) for each in values]

    if guest_of is None:
        return convert()
    if await in_steps(_checking_all(values), 0, None, guest_of):
        return list(values)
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
