"""Converts structs to and from JSON, in the format of Cap'n Proto's codec (`capnp convert binary:json`).

Fields and enums use their schema names. 64-bit integers, infinities and NaN are strings, Data is a list of
bytes, and a Void union member is null. Schema annotations (`$Json.name`) have no effect.
"""

from __future__ import annotations

import json
import math
from typing import TYPE_CHECKING, Any

from wetware.capnp.client import Client
from wetware.capnp.errors import DecodeError, EncodeError
from wetware.capnp.values import (
    StructReader,
    convert_with_traversal_limit,
    from_dict,
    items,
    schema_field_name,
)
from wetware.capnp.wire.enums import CapnpEnum
from wetware.capnp.wire.lists import ListReader, ScalarList
from wetware.capnp.wire.message_reader import AnyPointerReader
from wetware.capnp.wire.notation import enumerant

if TYPE_CHECKING:
    from wetware.capnp.values import R

__all__ = ["from_json", "to_json"]

# The largest integer that every JSON parser preserves. Version 1 modules do not mark their 64-bit fields.
MAX_EXACT_INTEGER = 1 << 53
NON_FINITE_NAMES = {"inf": "Infinity", "-inf": "-Infinity", "nan": "NaN"}


def to_json(struct: StructReader, *, indent: int | None = None) -> str:
    """Return a struct as JSON text.

    Raises:
        EncodeError: it contains a capability or an AnyPointer.
        DecodeError, MessageLimitError: as for `to_dict`.
    """
    return json.dumps(convert_with_traversal_limit(struct, to_json_value), ensure_ascii=False, indent=indent)


def to_json_value(value: Any, *, wide: bool = False) -> Any:
    """Convert a value to a form that the `json` module can encode. `wide` is true for 64-bit integers."""
    if isinstance(value, StructReader):
        kind = type(value)
        long: frozenset[str] = getattr(kind, "_wide", frozenset())
        return {
            schema_field_name(kind, name): to_json_value(inner, wide=name in long)
            for name, inner in items(value)
        }
    if isinstance(value, ListReader):
        long_elements = isinstance(value, ScalarList) and value._t.code in "qQ"  # noqa: SLF001 - the wire layer's
        return [to_json_value(element, wide=long_elements) for element in value]
    if isinstance(value, (bytes, memoryview)):
        return list(value)
    if isinstance(value, CapnpEnum):
        name = enumerant(value)
        return int(value) if name.isdigit() else name
    if isinstance(value, float) and not math.isfinite(value):
        return NON_FINITE_NAMES[repr(value)]
    if isinstance(value, (Client, AnyPointerReader)):
        raise EncodeError("a capability or an AnyPointer cannot be represented as JSON")
    if wide or (isinstance(value, int) and abs(value) > MAX_EXACT_INTEGER):
        return str(value)
    return value


def from_json(kind: type[R], text: str | bytes) -> Any:
    """Return the builder of a new struct, filled from a JSON object.

    Raises:
        DecodeError: the text is not a JSON object.
        EncodeError: the object does not fit the struct.
    """
    try:
        values = json.loads(text.removeprefix("\ufeff") if isinstance(text, str) else text)
    except (ValueError, RecursionError) as error:
        raise DecodeError(f"invalid JSON: {error}") from None
    if not isinstance(values, dict):
        raise DecodeError(f"expected a JSON object for a struct, not a {type(values).__name__}")
    return from_dict(kind, values)
