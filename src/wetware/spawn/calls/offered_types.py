"""Keeps the decimals in the calls with which a program of 0.5.0 reaches an actor that it has found by name.

Their arguments are plain data, with their shapes (`base/typed_values/`) in a field beside them. The reply is
plain data too, with a shape beside it. These shapes restore only decimals, and the tuples of keys.
"""

from __future__ import annotations

import sys
from contextlib import suppress

from wetware.base.typed_values.envelope import Packed
from wetware.base.typed_values.packing import SCALAR_TYPES, pack
from wetware.base.typed_values.scalars import MAX_TEXT_LENGTH, is_bounded
from wetware.base.values import plain_data
from wetware.base.values.plain_values import DecimalText
from wetware.errors import TypedValueError

__all__ = ["attach_shapes", "decimal_shape"]


def attach_shapes(sent: object, shapes: bytes | memoryview) -> None:
    """Replace each decoded argument that has a shape by a `Packed`, which `typed.py` builds."""
    match sent, plain_data.decode(bytes(shapes)):
        case [list(positional), dict(named)], [list(listed), dict(by_name)]:
            positional[:] = map(_with_shape, positional, listed + [None] * len(positional))
            named.update({name: _with_shape(each, by_name.get(name)) for name, each in named.items()})


def _with_shape(plain: object, shape: object) -> object:
    return plain if shape is None else Packed(plain, shape)


def decimal_shape(plain: object) -> object:
    """Return the shape of data that was converted with `marking_decimals`, or None if it has no decimal."""
    if "decimal" not in sys.modules:
        return None
    with suppress(RecursionError, TypedValueError):  # too deep for a shape, or for encoding, which reports it
        return pack(_outline(plain)).shape
    return None


def _outline(plain: object) -> object:
    """Return a copy with the lists, the dictionaries and the decimals of converted data."""
    if isinstance(plain, list):
        return [None if type(each) in SCALAR_TYPES else _outline(each) for each in plain]
    if isinstance(plain, dict):
        return {_outline_of_key(key): _outline(each) for key, each in plain.items()}
    if type(plain) is DecimalText and len(plain) <= MAX_TEXT_LENGTH:
        number = sys.modules["decimal"].Decimal(plain)
        return number if is_bounded(number) else None
    return None


def _outline_of_key(key: object) -> object:
    if type(key) in SCALAR_TYPES:
        return key
    if type(key) is tuple:
        return tuple(map(_outline_of_key, key))
    number = _outline(key)
    return Packed(key) if number is None else number
