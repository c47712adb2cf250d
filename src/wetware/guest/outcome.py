"""Describes a snippet's value or exception for its reply, within the size that the host accepts."""

from __future__ import annotations

from typing import Final

from wetware.base.guest_protocol.snippet_request import MAX_TRACEBACK_LENGTH
from wetware.base.values import plain_data

__all__ = ["MAX_REPR_LENGTH", "error_fields", "is_unchanged_as_plain_data", "plain_repr", "safe_repr"]

MAX_REPR_LENGTH: Final = 10_000
_MAX_PLAIN_REPR_BYTES: Final = 1 << 20
_SCALAR_TYPES: Final = frozenset({str, int, float, bool, bytes, type(None)})


def is_unchanged_as_plain_data(value: object) -> bool:
    """Return whether the host decodes plain data to the same types. Tuples and subclasses lose theirs."""
    waiting = [value]
    while waiting:
        each = waiting.pop()
        if type(each) is dict:
            waiting += [*each], [*each.values()]
        elif type(each) is list:
            if not _SCALAR_TYPES.issuperset(map(type, each)):
                waiting += each
        elif type(each) not in _SCALAR_TYPES:
            return False
    return True


def plain_repr(value: object) -> str:
    """Return the `repr` of a value that the reply also has as plain data, or "" if that must do."""
    try:
        return _fit(repr(value), _MAX_PLAIN_REPR_BYTES)
    except Exception:  # noqa: BLE001 - user code may raise anything, and so does a huge integer
        return ""


def safe_repr(value: object) -> str:
    """Return a value's truncated `repr`, or a placeholder if `repr` fails, without failing the snippet."""
    try:
        return _truncate(repr(value), MAX_REPR_LENGTH)
    except Exception as error:  # noqa: BLE001 - user code may raise anything
        return f"<{type(value).__name__}, whose repr has failed: {type(error).__name__}>"


def error_fields(error: BaseException, traceback: str, max_bytes: int) -> dict[str, str]:
    """Describe an exception. Its message may be long, because smolagents returns its answers that way."""
    try:
        message = str(error.msg if isinstance(error, SyntaxError) else error)
    except Exception:  # noqa: BLE001 - user code may raise anything
        message = "<exception str() failed>"
    return {
        "name": type(error).__name__,
        "message": _fit(message, max_bytes),
        "traceback": _truncate(traceback, MAX_TRACEBACK_LENGTH),
    }


def _fit(text: str, max_bytes: int) -> str:
    """Truncate a text so that its encoded form, in which a character can take 12 bytes, has `max_bytes`."""
    length = min(len(text), max_bytes)
    while len(plain_data.encode(fitted := _truncate(text, length))) > max_bytes:
        length = length * 3 // 4
    return fitted


def _truncate(text: str, max_length: int) -> str:
    if len(text) <= max_length:
        return text
    kept = max_length // 2 - 25  # which leaves space for the note
    return f"{text[:kept]}[... {len(text) - 2 * kept} characters omitted ...]{text[-kept:]}"
