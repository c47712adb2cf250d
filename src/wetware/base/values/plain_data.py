"""Serializes the plain data that a program exchanges with the snippets that it runs.

Plain data are None, booleans, numbers, text, bytes, and lists, tuples and mappings of them. The form is JSON
with these additions: `{"$bytes": base64}`; `{"$map": [[key, value], ...]}` for a mapping that JSON could not
distinguish from these or whose keys are not all text; `{"$int": hexadecimal digits}` for integers of
thousands of digits, since parsing them in decimal takes quadratic time; and `NaN` and `Infinity`. Tuples come
back as lists. In a request with an upload, `{"$part": index}` stands for bytes that were sent raw.

Decoding never executes code, so it is safe for untrusted input.
"""

from __future__ import annotations

import binascii
import json
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, Final

from wetware.errors import LocalError, TypedValueError

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

__all__ = [
    "LARGE_VALUE_ADVICE",
    "RAW_PARTS",
    "collision_counter",
    "decode",
    "decode_with_parts",
    "encode",
    "encode_converted",
    "from_json_object",
    "plain",
    "refusal_of",
    "restore_key",
    "scan",
]

_SCALAR_TYPES = (str, int, float, bool, type(None))
_SEQUENCE_TYPES = (list, tuple)
_MAX_COLLISIONS_PER_KEY: Final = 128
_HEX_INTEGER_THRESHOLD: Final = 1 << 12_000
"""Python formats integers of up to 4,300 decimal digits."""
_MIN_PART_BYTES: Final = 64 << 10
LARGE_VALUE_ADVICE: Final = "wrap a call's large argument or result in `wetware.Large`"

RAW_PARTS: Final[ContextVar[dict[bytes, int] | None]] = ContextVar("raw_parts", default=None)
"""If it is set, encoding leaves out large bytes, and adds them here with their index."""


def encode(value: object, *, large_numbers: bool = False) -> bytes:
    """Serialize plain data.

    Args:
        value: the data.
        large_numbers: whether the reader supports the `$int` encoding of very large integers. Older readers,
            such as wetware at commit `fc700e6`, do not support it.

    Raises:
        LocalError: the value is not plain data, contains itself, or has an integer that is too large for the
            reader.
    """
    try:
        packed = _to_json_value(value)
        try:
            return "".join(_encode_json(packed, 0)).encode()
        except ValueError:
            if not large_numbers:
                raise
            return "".join(_encode_json(_hex_encode_large_ints(packed), 0)).encode()
    except RecursionError:
        raise LocalError("the data is nested too deeply, or contains itself") from None
    except TypedValueError:
        raise
    except ValueError as error:
        raise LocalError(f"the data cannot be sent: {error}") from None


def encode_converted(value: object) -> bytes:
    """Like `encode`, but convert dates, arrays, records and the like (`plain_values.py`)."""
    try:  # the usual case, without the cost of a further call
        return "".join(_encode_json(_to_json_value(value), 0)).encode()
    except LocalError, RecursionError, ValueError:
        from wetware.base.values.plain_values import to_sendable
    return encode(to_sendable(value))


def plain(value: object) -> object:
    """Return a value as plain data, as JSON output has it: a tuple as a list, a date or a decimal as text.

    A record becomes a dictionary, and an enum's member its value (`docs/reference/values.md`).

    Raises:
        TypedValueError: the value has no plain form, such as a `DataFrame`.
    """
    from wetware.base.values.plain_values import to_sendable

    return decode(encode(to_sendable(value), large_numbers=True))


_ADVICE: Final = {
    "ndarray": f"; a large array is not converted, so send a blob, or {LARGE_VALUE_ADVICE}",
    **dict.fromkeys(("DataFrame", "Series"), ", such as the result of its `to_dict`"),
    **dict.fromkeys(("function", "method"), "; in a call, pass it as a direct argument, or use `exported`"),
    **dict.fromkeys(
        ("generator", "async_generator"), "; it streams only as a call's whole result or argument"
    ),
}


def _to_json_value(value: object) -> object:
    if isinstance(value, _SCALAR_TYPES):
        return value
    if isinstance(value, _SEQUENCE_TYPES):
        return [item if isinstance(item, _SCALAR_TYPES) else _to_json_value(item) for item in value]
    if isinstance(value, dict):
        for key in value:
            if not isinstance(key, str) or (len(value) == 1 and key[:1] == "$"):
                break
        else:
            return {
                key: item if isinstance(item, _SCALAR_TYPES) else _to_json_value(item)
                for key, item in value.items()
            }
        return {"$map": [[_to_json_value(key), _to_json_value(item)] for key, item in value.items()]}
    if isinstance(value, bytes | bytearray | memoryview):
        if len(value) >= _MIN_PART_BYTES and (parts := RAW_PARTS.get()) is not None:
            return {"$part": parts.setdefault(bytes(value), len(parts))}
        return {"$bytes": binascii.b2a_base64(value, newline=False).decode()}
    if type(value).__name__ == "HintMismatchError":  # by name, because tools have their own copy of the class
        raise LocalError(str(value))
    if hasattr(type(value), "_handle_kind"):
        raise TypedValueError(
            f"a handle ({type(value).__name__.lstrip('_')}) is not plain data, and travels only in calls: "
            "grant it in `capabilities`, or send the capability's name in the `cap_store`"
        )
    raise TypedValueError(refusal_of(value))


def refusal_of(value: object) -> str:
    """Return the message for a value whose type cannot be sent."""
    advice = _ADVICE.get(type(value).__name__, "")
    if hasattr(type(value), "METHODS"):  # of a schema
        advice = "; to pass this capability in a call, wrap it in `wetware.Proxy`"
    return (
        f"a value of type {type(value).__name__} is not plain data; use strings, numbers, bytes, lists or "
        f"mappings{advice}"
    )


def _hex_encode_large_ints(packed: Any) -> Any:
    """Return a copy of JSON-compatible data in which very large integers are written in hexadecimal."""
    if isinstance(packed, int):
        return {"$int": hex(packed)} if abs(packed) >= _HEX_INTEGER_THRESHOLD else packed
    if isinstance(packed, list):
        return [_hex_encode_large_ints(item) for item in packed]
    return (
        {key: _hex_encode_large_ints(item) for key, item in packed.items()}
        if isinstance(packed, dict)
        else packed
    )


def decode(content: bytes) -> Any:
    """Deserialize the output of `encode`.

    Raises:
        ValueError: the content is invalid.
    """
    try:
        text = content.decode("utf-8", "surrogatepass")
        try:
            value, end = scan(text, 0)
        except StopIteration:
            end = -1
        return value if end == len(text) else _decoder.decode(text)  # which skips whitespace, or raises
    except (RecursionError, TypeError) as error:
        raise ValueError(f"not plain data: {error}") from None


def decode_with_parts(content: bytes, parts: Sequence[bytes]) -> Any:
    """Deserialize trusted content that was encoded with `RAW_PARTS`."""

    def restore(found: dict[str, Any]) -> object:
        return parts[found["$part"]] if len(found) == 1 and "$part" in found else from_json_object(found)

    return json.loads(content, object_hook=restore)


def from_json_object(found: dict[str, Any]) -> Any:
    """Return the value for which a JSON object stands."""
    if len(found) == 1:
        if "$bytes" in found:
            return binascii.a2b_base64(found["$bytes"])
        if "$int" in found:
            return int(found["$int"], 16)
        if "$map" in found:
            return _restore_map([(restore_key(key), value) for key, value in found["$map"]])
    return found


def _restore_map(pairs: list[tuple[object, object]]) -> dict[object, object]:
    if len(pairs) > _MAX_COLLISIONS_PER_KEY:
        count_collisions = collision_counter(len(pairs))
        for key, _ in pairs:
            count_collisions(key)
    return dict(pairs)


def collision_counter(keys: int) -> Callable[[object], int]:
    """Return a function that counts a mapping's keys by their hash, and raises `ValueError` for too many.

    The hashes of numbers are predictable, and equal hashes take quadratic time.
    """
    counts: dict[int, int] = {}
    left = _MAX_COLLISIONS_PER_KEY * keys

    def count_collisions(key: object) -> int:
        nonlocal left
        code = hash(key)
        counts[code] = count = counts.get(code, 0) + 1
        left -= count
        if left < 0:
            raise ValueError("too many keys of a mapping have the same hash: use text keys")
        return count

    return count_collisions


# shared, because `json.dumps` and `json.loads` would construct them on every call
_encode_json: Final = json.encoder.c_make_encoder(  # type: ignore[attr-defined]  # the stubs leave it out
    None,  # no check for cycles, which `_to_json_value` has excluded
    *(json.JSONEncoder().default, json.encoder.encode_basestring_ascii, None, ":", ","),
    *(False, False, True),  # sort_keys, skipkeys, allow_nan
)
_decoder: Final[Any] = json.JSONDecoder(object_hook=from_json_object)
scan: Final[Callable[[str, int], tuple[object, int]]] = _decoder.scan_once
"""Returns the value at an index, and its end. Raises `StopIteration` if a value is missing."""


def restore_key(key: Any) -> Any:
    """Restore a tuple key, which was decoded as a list."""
    return tuple(map(restore_key, key)) if isinstance(key, list) else key
