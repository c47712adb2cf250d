"""Builds a typed value with the classes that its receiver has named, by a list or by a guest's globals."""

from __future__ import annotations

import sys
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.base.in_guest import IS_GUEST
from wetware.base.steps import finish
from wetware.base.typed_values.unpacking import Unpacker
from wetware.base.values.declared_fields import conversion_of
from wetware.errors import TypedValueError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.base.steps import Steps
    from wetware.base.typed_values.envelope import Packed, Typed
    from wetware.base.typed_values.unpacking import LibraryCheck

__all__ = ["OWN_CLASSES", "as_declared", "is_named_class", "received", "receiving"]

OWN_CLASSES: Final[dict[str, type]] = {}
"""In a durable actor, the application's classes by name. They take the place of a snippet's globals."""


def is_named_class(kind: object) -> bool:
    """Return whether a receiver can name a class: a dataclass, a model, an enum or a named tuple."""
    if not isinstance(kind, type):
        return False
    is_row = issubclass(kind, tuple) and hasattr(kind, "_fields")
    return is_row or conversion_of(kind) in ("dataclass", "model", "enum")


def receiving(
    packed: Packed,
    typed: Typed = True,
    memory_limit: int | None = None,
    check_libraries: LibraryCheck | None = None,
) -> Steps[object]:
    """Build a value, within its sender's `memory_limit` if that is known. Raises `TypedValueError`."""
    listed = typed if isinstance(typed, list | tuple) else ()
    unpacker = Unpacker(
        partial(_restoring, listed), memory_limit=memory_limit, check_libraries=check_libraries
    )
    return unpacker.unpacking(packed)


def received(packed: Packed, typed: Typed = True, memory_limit: int | None = None) -> object:
    """Like `receiving`, in one step."""
    return packed.plain if packed.shape is None else finish(receiving(packed, typed, memory_limit))


def as_declared(value: object, hint: object) -> object:
    """Convert a received value as for a parameter with this type hint. Raises `TypedValueError`."""
    from wetware.spawn.calls.typed import convert_value  # most guests never need it

    try:
        return convert_value(value, hint, "the value")
    except (TypeError, ValueError, NameError, ArithmeticError) as error:
        raise TypedValueError(str(error)) from None


def _restoring(listed: Sequence[type], name: str, stand_ins: list[object]) -> Steps[list[object]]:
    for kind in listed:
        if kind.__name__ == name:
            return (yield from _converting(stand_ins, kind))
    scope = OWN_CLASSES or (vars(sys.modules["__main__"]) if IS_GUEST else {})
    if is_named_class(own := scope.get(name)):
        with suppress(TypeError):  # it is only a namesake
            return (yield from _converting(stand_ins, own))
    return stand_ins


def _converting(stand_ins: list[object], kind: object) -> Steps[list[object]]:
    from wetware.spawn.calls.typed import converting_each

    return converting_each(stand_ins, [kind] * len(stand_ins), getattr(kind, "__name__", ""))
