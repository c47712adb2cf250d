"""The stored form of a row's key: text that sorts like the key, and keeps its prefixes. It may never change.

Bytes sort before integers, and those before text. A text key is a tuple's first item without its end, so the
prefixes `"rank"` and `("rank",)`, which are easily confused, both find `("rank", 1)`.

Tests: `tests/durable_actors/test_row_keys.py`.
"""

from __future__ import annotations

import re
from typing import Final

from wetware.base.guest_protocol.turns import MAX_ROW_KEY_BYTES
from wetware.guest.turns.effects import RefusedEffectError

__all__ = ["RowKey", "decode_row_key", "encode_row_key"]

type RowKey = str | tuple[str | bytes | int, ...]

_BYTES: Final = "b"
_INTEGER: Final = "i"
_TEXT: Final = "s"
_END: Final = "\0"
_ZERO_DIGITS: Final = 0x48
"""An integer starts with the character of this number plus its count of digits, or minus it if negative."""
_MAX_DIGITS: Final = 32
"""In hexadecimal, which is enough for a UUID."""
_ESCAPE: Final = re.compile("\1(.)")


def encode_row_key(key: object) -> str:
    """Return the stored form of a key, or of the prefix of keys. Raises `RefusedEffectError`."""
    if isinstance(key, str):
        encoded = _encode_part(key)
    elif isinstance(key, tuple | list):  # as JSON brings it
        encoded = "".join([_encode_part(part) + _END for part in key])
    else:
        remedy = f"write ({key!r:.40},)" if isinstance(key, int | bytes) else "use text or a tuple"
        raise RefusedEffectError(f"invalid key of a row {key!r:.80}: {remedy}")
    try:
        size = len(encoded.encode())
    except UnicodeEncodeError:
        raise RefusedEffectError(f"the key of a row {key!r:.80} has a surrogate: use bytes") from None
    if size > MAX_ROW_KEY_BYTES:
        raise RefusedEffectError(
            f"the key of a row {key!r:.80} takes {size} bytes (maximum {MAX_ROW_KEY_BYTES}): use its hash, "
            "and keep the rest in the value"
        )
    return encoded


def _encode_part(part: object) -> str:
    if isinstance(part, str):
        return _TEXT + _escaped(str.__str__(part))
    if isinstance(part, bytes):
        return _BYTES + _escaped(part.decode("latin-1"))
    if isinstance(part, int) and part.bit_length() <= 4 * _MAX_DIGITS:
        digits = (part.bit_length() + 3) // 4 or 1
        if part < 0:
            return f"{_INTEGER}{chr(_ZERO_DIGITS - digits)}{16**digits + part:0{digits}x}"
        return f"{_INTEGER}{chr(_ZERO_DIGITS + digits)}{int(part):x}"
    raise RefusedEffectError(
        f"the key of a row cannot contain {part!r:.80}: use text, bytes, and integers of up to "
        f"{4 * _MAX_DIGITS} bits, such as cents, `time.time_ns()` or `day.isoformat()`"
    )


def _escaped(text: str) -> str:
    return text.replace("\1", "\1\2").replace(_END, "\1\1")


def _unescaped(text: str) -> str:
    return _ESCAPE.sub(lambda found: chr(ord(found[1]) - 1), text) if "\1" in text else text


def decode_row_key(encoded: str) -> RowKey:
    """Reverse `encode_row_key`."""
    *parts, text = encoded.split(_END)
    return _unescaped(text[1:]) if text else tuple([_decode_part(part) for part in parts])


def _decode_part(part: str) -> str | bytes | int:
    if part[0] == _INTEGER:
        digits, number = ord(part[1]) - _ZERO_DIGITS, int(part[2:], 16)  # noqa: FURB166 - no 0x
        return number if digits > 0 else number - (1 << -4 * digits)
    text = _unescaped(part[1:])
    return text.encode("latin-1") if part[0] == _BYTES else text
