"""Formats values in the schema language's text notation: `(id = 5, name = "Ada", type = work)`."""

from __future__ import annotations

from enum import Enum
from typing import TYPE_CHECKING, Any

from wetware.capnp.errors import DecodeError, MessageLimitError

if TYPE_CHECKING:
    from collections.abc import Iterable

__all__ = [
    "MAX_OUTPUT_CHARACTERS",
    "enumerant",
    "format_field_value",
    "join_truncated",
    "quote_text",
    "to_camel_case",
]

ESCAPES = {'"': '\\"', "\\": "\\\\", "\n": "\\n", "\r": "\\r", "\t": "\\t"}
MAX_OUTPUT_CHARACTERS = 16_384
"""The number of characters after which output is truncated."""


def quote_text(text: str) -> str:
    """Quote a string, escaping unprintable characters."""
    return (
        '"' + "".join(ESCAPES.get(c) or (c if c.isprintable() else escape_character(c)) for c in text) + '"'
    )


def escape_character(char: str) -> str:
    """Return a character as hexadecimal escapes of its UTF-8 bytes."""
    return "".join(f"\\x{byte:02x}" for byte in char.encode())


def to_camel_case(name: str) -> str:
    """Convert a Python name to a schema name: `foo_bar` and `FOO_BAR` become `fooBar`."""
    first, *rest = name.rstrip("_").lower().split("_")
    return first + "".join(part[:1].upper() + part[1:] for part in rest)


def enumerant(value: Enum) -> str:
    """Return an enum value's schema name, or its number if it is unknown."""
    if value.name.startswith("UNKNOWN_"):
        return str(value.value)
    spelled: dict[str, str] = getattr(type(value), "_spelled", {})
    return spelled.get(value.name) or to_camel_case(value.name)


def format_field_value(value: Any) -> str:
    """Format the value of a field or a list element."""
    if isinstance(value, str):
        return quote_text(value[:MAX_OUTPUT_CHARACTERS])
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, (bytes, memoryview)):
        return '0x"' + bytes(value[: MAX_OUTPUT_CHARACTERS // 3]).hex(" ") + '"' if len(value) else '""'
    if value is None:
        return "void"
    if value == {}:
        return "()"
    return enumerant(value) if isinstance(value, Enum) else str(value)


def join_truncated(parts: Iterable[str], brackets: str) -> str:
    """Join parts in brackets, up to `MAX_OUTPUT_CHARACTERS`. Decoding errors are shown inline."""
    out: list[str] = []
    room = MAX_OUTPUT_CHARACTERS
    try:
        for part in parts:
            out.append(part[:room])
            room -= len(part) + 2
            if room < 0:
                out[-1] += "…"
                break
    except (DecodeError, MessageLimitError) as error:
        out.append(f"… {error}")
    return brackets[0] + ", ".join(out) + brackets[1]
