"""Structs as JSON, in the form of Cap'n Proto's own codec (`capnp convert binary:json`).

Fields and enums are named as the schema spells them; 64-bit integers, infinities and NaN are texts, Data is a
list of bytes, a Void member of a union is null. Annotations of the schema (`$Json.name`) have no effect.
"""

from __future__ import annotations

import json
import math
from typing import TYPE_CHECKING, Any

from wetware.capnp.client import Client
from wetware.capnp.errors import DecodeError, EncodeError
from wetware.capnp.values import StructReader, at_once, from_dict, items, spelled
from wetware.capnp.wire.enums import CapnpEnum
from wetware.capnp.wire.lists import ListReader, ScalarList
from wetware.capnp.wire.message_reader import AnyPointerReader
from wetware.capnp.wire.notation import enumerant

if TYPE_CHECKING:
    from wetware.capnp.values import R

__all__ = ["from_json", "to_json"]

# the largest integer that every JSON reader keeps; modules of version 1 do not tell which fields have 64 bits
EXACT = 1 << 53
FLOATS = {"inf": "Infinity", "-inf": "-Infinity", "nan": "NaN"}


def to_json(struct: StructReader, *, indent: int | None = None) -> str:
    """A struct as JSON text.

    Raises:
        EncodeError: it holds a capability or an AnyPointer.
        DecodeError, MessageLimitError: as `to_dict`.
    """
    return json.dumps(at_once(struct, plain), ensure_ascii=False, indent=indent)


def plain(value: Any, *, wide: bool = False) -> Any:
    """A value as the `json` module takes it; `wide` for 64-bit integers."""
    if isinstance(value, StructReader):
        kind = type(value)
        long: frozenset[str] = getattr(kind, "_wide", frozenset())
        return {spelled(kind, name): plain(inner, wide=name in long) for name, inner in items(value)}
    if isinstance(value, ListReader):
        long_elements = isinstance(value, ScalarList) and value._t.code in "qQ"  # noqa: SLF001 - the wire layer's
        return [plain(element, wide=long_elements) for element in value]
    if isinstance(value, (bytes, memoryview)):
        return list(value)
    if isinstance(value, CapnpEnum):
        name = enumerant(value)
        return int(value) if name.isdigit() else name
    if isinstance(value, float) and not math.isfinite(value):
        return FLOATS[repr(value)]
    if isinstance(value, (Client, AnyPointerReader)):
        raise EncodeError("a capability or an AnyPointer cannot be represented as JSON")
    if wide or (isinstance(value, int) and abs(value) > EXACT):
        return str(value)
    return value


def from_json(kind: type[R], text: str | bytes) -> Any:
    """A new struct with what a JSON object says: its builder.

    Raises:
        DecodeError: the text is no JSON object. EncodeError: it does not fit the struct.
    """
    try:
        values = json.loads(text.removeprefix("\ufeff") if isinstance(text, str) else text)
    except (ValueError, RecursionError) as error:
        raise DecodeError(f"invalid JSON: {error}") from None
    if not isinstance(values, dict):
        raise DecodeError(f"expected a JSON object for a struct, not a {type(values).__name__}")
    return from_dict(kind, values)
