"""The errors of the Cap'n Proto layer, as part of wetware's exception hierarchy.

Invariants:

1. Untrusted bytes can only raise `DecodeError` or `MessageLimitError`, whatever they contain
   (`tests/capnp/test_wire_fuzz.py`).
2. Misuse by the caller raises `EncodeError`, `InactiveMemberError` or a plain `LocalError`.
"""

from __future__ import annotations

from wetware.errors import LimitError, LocalError, RemoteError

__all__ = [
    "CompilerError",
    "DecodeError",
    "EncodeError",
    "InactiveMemberError",
    "MessageLimitError",
    "SchemaError",
    "refusal",
]


class DecodeError(RemoteError):
    """The bytes are not a Cap'n Proto message, or not one of the expected type."""


class MessageLimitError(LimitError, RemoteError):
    """A received message exceeds a reader's limit on traversal, nesting depth, segment count or size."""


class EncodeError(LocalError):
    """A value does not fit the field it was assigned to."""


class InactiveMemberError(LocalError, AttributeError):
    """A union member was read while another member is active.

    It is also an `AttributeError`, so that `match shape: case Shape(circle=radius): ...` fails to match
    instead of raising.
    """


class SchemaError(LocalError):
    """A compiled schema is incomplete or malformed."""


class CompilerError(LocalError):
    """The schema compiler rejected a file or could not be run. The message quotes the compiler's output."""


def refusal(field: str, value: object) -> EncodeError:
    """Return the error for a value that does not fit a field."""
    shown = repr(value)
    shown = shown if len(shown) <= 80 else shown[:77] + "..."
    return EncodeError(f"{shown} ({type(value).__name__}) does not fit {field}")
