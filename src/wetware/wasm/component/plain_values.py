"""Converts between plain data (`base/values/plain_data.py`) and the values of a component's own types.

Invariants:

1. `from_plain` checks the whole of a value, so that no encoder (`unsafe/values.py`) fails halfway.
2. Data is charged before it is decoded, and a list or a string before its items are converted.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final, cast

from wetware.base.steps import finish
from wetware.base.units import format_size
from wetware.base.values import plain_data
from wetware.base.values.plain_steps import count_values, decoding
from wetware.process.reasons import Trapped
from wetware.wasm.common.value_types import MAX_VALUE_BYTES, content_cost
from wetware.wasm.unsafe.values import TooLongError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.wasm.common.value_types import ValueType
    from wetware.wasm.memory.host_memory import HostMemory

__all__ = ["ValueCharge", "decode_charged", "from_plain", "python_name", "raises_errors", "to_plain"]

_CHARGE_STEP_BYTES: Final = 64 << 10
_UNCHARGED_CONTENT_BYTES: Final = 512
"""Decoding this much stays within the first step of a charge."""
_BYTES_PER_DECODED_VALUE: Final = 96
_BYTES_PER_DECODED_CHARACTER: Final = 10
_F32_OVERFLOW: Final = 2.0**128 - 2.0**103
_INTEGER_RANGES: Final = {
    **{f"u{bits}": range(1 << bits) for bits in (8, 16, 32, 64)},
    **{f"s{bits}": range(-(1 << bits - 1), 1 << bits - 1) for bits in (8, 16, 32, 64)},
}
_NUMBER_KINDS: Final = frozenset({"bool", "f32", "f64", *_INTEGER_RANGES})
_RESULT_TAGS: Final = ("ok", "err")
_VARIANT_KEYS: Final = frozenset({"tag", "value"})


class ValueCharge:
    """Charges a process for the host's copies of one call's arguments or result."""

    __slots__ = ("_held", "_holder", "_memory", "_size")

    def __init__(self, memory: HostMemory, holder: object = None) -> None:
        self._memory, self._holder = memory, holder or self
        self._size, self._held = 0, _CHARGE_STEP_BYTES  # the first step is free, which makes small calls fast

    def add(self, size: int) -> None:
        """Add to the charge. Raises `TooLongError`."""
        self._size = total = self._size + size
        if total > self._held:
            if total > MAX_VALUE_BYTES:
                problem = f"the limit is {format_size(MAX_VALUE_BYTES)}"
            elif self._memory.hold(self._holder, total + _CHARGE_STEP_BYTES):
                self._held = min(total + _CHARGE_STEP_BYTES, MAX_VALUE_BYTES)
                return
            else:
                problem = "the process's memory limit leaves less"
            needed = f"a value needs at least {format_size(total)} in the engine"
            raise TooLongError(Trapped(f"{needed}, but {problem}; pass it in parts"))

    def release(self) -> None:
        """Remove the charge."""
        if self._held > _CHARGE_STEP_BYTES:
            self._memory.hold(self._holder, 0)
        self._size, self._held = 0, _CHARGE_STEP_BYTES


def python_name(name: str) -> str:
    """Return the identifier for the name of a function, a parameter, a field or a capability."""
    return name.replace("-", "_")


def raises_errors(result: ValueType | None) -> bool:
    """Return whether a function's result is a `result` whose error is fully described by an exception."""
    if result is None or result.kind != "result":
        return False
    return (error := result.parts[1]) is None or error.kind == "string"


def decode_charged(content: bytes, charge: ValueCharge) -> object:
    """Decode plain data. Raises `ValueError` or `TooLongError`."""
    if len(content) <= _UNCHARGED_CONTENT_BYTES:
        return plain_data.decode(content)
    charge.add(count_values(content) * _BYTES_PER_DECODED_VALUE + len(content) * _BYTES_PER_DECODED_CHARACTER)
    value = finish(decoding(content))
    charge.release()  # the cost of a type includes its plain data
    return value


def from_plain(kind: ValueType | None, value: object, charge: ValueCharge) -> object:
    """Return plain data in the form that the encoder takes. Raises `TypeError` or `TooLongError`."""
    if kind is None:
        if value is not None:
            raise TypeError(f"expected no value, not {_describe(value)}")
        return None
    name = kind.kind
    if type(value) is int and value in _INTEGER_RANGES.get(name, ()):
        return value
    if name == "option":
        return None if value is None else from_plain(kind.parts[0], value, charge)
    if name in _NUMBER_KINDS:
        converted: object = value if _is_number_of(name, value) else None
    elif isinstance(value, dict):
        converted = _from_mapping(kind, value, charge)
    elif isinstance(value, str):
        converted = _from_text(kind, value, charge)
    else:
        converted = _from_sequence(kind, value, charge) if isinstance(value, list | bytes) else None
    if converted is None:
        raise TypeError(f"expected {kind.in_full():.300}, not {_describe(value)}")
    return converted


def _is_number_of(kind: str, value: object) -> bool:
    if kind in _INTEGER_RANGES:  # `from_plain` has accepted those that fit
        return False
    if kind == "bool" or isinstance(value, bool):
        return kind == "bool" and isinstance(value, bool)
    if isinstance(value, float):
        return kind == "f64" or not _F32_OVERFLOW <= abs(value) < math.inf
    return isinstance(value, int) and value.bit_length() < (128 if kind == "f32" else 1024)


def _from_text(kind: ValueType, text: str, charge: ValueCharge) -> object:
    try:
        size = len(text if text.isascii() else text.encode())
    except UnicodeEncodeError:  # a lone surrogate
        return None
    if kind.kind == "string":
        charge.add(content_cost(kind, size))
        return text
    if kind.kind == "char" and len(text) == 1:
        return ord(text)
    return text if kind.kind == "enum" and text in kind.names else None


def _from_sequence(kind: ValueType, items: list[object] | bytes, charge: ValueCharge) -> object:
    if kind.kind == "list" and (element := kind.parts[0]) is not None:
        charge.add(content_cost(kind, len(items)))
        if isinstance(items, bytes):
            return items if element.kind == "u8" else None
        converted = [from_plain(element, each, charge) for each in items]
        return bytes(cast("list[int]", converted)) if element.kind == "u8" else converted
    if isinstance(items, bytes):
        return None
    if kind.kind == "tuple" and len(items) == len(kind.parts):
        return [from_plain(part, each, charge) for part, each in zip(kind.parts, items, strict=True)]
    if kind.kind == "flags" and len(items) <= len(kind.names) and all(each in kind.names for each in items):
        return set(items)
    return None


def _from_mapping(kind: ValueType, fields: dict[object, object], charge: ValueCharge) -> object:
    if kind.kind == "record":
        keys = list(map(python_name, kind.names))
        if len(fields) <= len(keys) and not fields.keys() <= set(keys):
            keys = list(kind.names)  # as `ww inspect` prints them
        if len(fields) > len(keys) or not fields.keys() <= set(keys):
            return None
        converted = []
        for key, part in zip(keys, kind.parts, strict=True):
            try:
                converted.append(from_plain(part, fields.get(key), charge))
            except TypeError as error:
                raise TypeError(f"{key}: {error}") from None
        return converted
    tags = _RESULT_TAGS if kind.kind == "result" else kind.names if kind.kind == "variant" else ()
    if not isinstance(tag := fields.get("tag"), str) or tag not in tags or not fields.keys() <= _VARIANT_KEYS:
        return None
    value = from_plain(kind.parts[tags.index(tag)], fields.get("value"), charge)
    return tag == "ok" if kind.kind == "result" else tag, value


def _describe(value: object) -> str:
    if isinstance(value, dict):
        return f"a mapping with the keys {', '.join(map(_describe, list(value)[:8])) or '(none)'}"
    if isinstance(value, list | bytes | tuple):
        return f"{'bytes' if isinstance(value, bytes) else 'a list'} of length {len(value)}"
    if isinstance(value, int) and value.bit_length() > 128:
        return "a huge integer"
    return ascii(value[:40] if isinstance(value, str) else value)


def to_plain(kind: ValueType | None, value: object) -> object:
    """Return what a decoder has returned as plain data."""
    if kind is None or value is None or kind.kind in _NUMBER_KINDS or isinstance(value, str | bytes):
        return value
    parts, items = kind.parts, cast("Sequence[object]", value)
    match kind.kind:
        case "option":
            return to_plain(parts[0], value)
        case "list":
            return [to_plain(parts[0], each) for each in items]
        case "tuple":
            return list(map(to_plain, parts, items))
        case "record":
            return dict(zip(map(python_name, kind.names), map(to_plain, parts, items), strict=True))
        case "variant" | "result":
            tags = kind.names or _RESULT_TAGS
            at = tags.index(cast("str", items[0])) if kind.names else int(not items[0])
            return {"tag": tags[at], "value": to_plain(parts[at], items[1])}
        case "flags":
            return [name for name in kind.names if name in items]
    return chr(cast("int", value))
