"""Keeps the decimals in a call whose callee may or may not be an actor, such as one found by name.

The arguments travel as the plain data of an untyped call. Their shapes (`base/typed_values/`) travel beside
them, in a field that only a typed actor reads. Its reply is the plain data of an untyped call too, with a
shape beside it. The shapes restore only decimals: actors of 0.4.0 expect a date as text, and a tuple as a
list.

Invariants:

1. A callee of any other kind or version, and a leash, get exactly what an untyped call would give them.
2. Whatever an untyped call can deliver is delivered: an argument that cannot keep its type is plain data.
3. A reply's shape is hostile input, from which only decimals are built, and the tuples of keys.

Tests: `tests/spawn/test_named_actors.py`.
"""

from __future__ import annotations

import sys
from contextlib import suppress
from typing import TYPE_CHECKING

from wetware.base.typed_values.envelope import Packed
from wetware.base.typed_values.packing import SCALAR_TYPES, pack
from wetware.base.typed_values.scalars import MAX_TEXT_LENGTH, is_bounded
from wetware.base.typed_values.unpacking import Unpacker
from wetware.base.values import plain_data
from wetware.base.values.plain_steps import decoding
from wetware.base.values.plain_values import DecimalText, marking_decimals, to_sendable
from wetware.errors import TypedValueError
from wetware.spawn.calls.handles import NO_SHAPES

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.base.steps import Steps

__all__ = ["attach_shapes", "decimal_shape", "offer", "restoring_decimals"]


def offer(
    positional: Sequence[object], named: Mapping[str, object]
) -> tuple[Sequence[object], Mapping[str, object], bytes]:
    """Return the arguments of a call as plain data, and the encoded shape of each."""
    if not named and SCALAR_TYPES.issuperset(map(type, positional)):  # a shortcut
        return positional, named, NO_SHAPES
    listed = [_packed(each) for each in positional]
    by_name = {name: _packed(each) for name, each in named.items()}
    shapes = [[each.shape for each in listed], {name: each.shape for name, each in by_name.items()}]
    has_shape = any(each.shape for each in (*listed, *by_name.values()))
    return (
        [each.plain for each in listed],
        {name: each.plain for name, each in by_name.items()},
        plain_data.encode(shapes) if has_shape else NO_SHAPES,
    )


def _packed(value: object) -> Packed:
    """Return an argument as an untyped call sends it, with the shape that restores its decimals."""
    plain = to_sendable(value, marking_decimals)
    return Packed(plain, decimal_shape(plain))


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


def restoring_decimals(plain: object, encoded_shape: bytes | memoryview) -> Steps[object]:
    """Return a result with its decimals. Raises `ValueError`."""
    if encoded_shape == NO_SHAPES:
        return plain
    shape = yield from decoding(encoded_shape)
    return (yield from Unpacker(only_decimals=True).unpacking(Packed(plain, shape)))
