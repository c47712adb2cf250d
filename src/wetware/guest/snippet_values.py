"""Converts the value of a snippet that is not plain data, and returns the fields of its reply."""

from __future__ import annotations

from typing import Final

from wetware.base.typed_values.envelope import Packed
from wetware.base.typed_values.packing import pack
from wetware.base.values import plain_data
from wetware.base.values.plain_values import no_images, to_plain, to_sendable
from wetware.errors import LocalError

__all__ = ["plain_fields", "refusal_fields", "typed_fields"]

_BYTES_PER_ARRAY_ELEMENT: Final = 8
"""The estimated size of one array element when it is encoded as plain data."""
_MIN_BYTES_PER_SET_ITEM: Final = 4


def plain_fields(value: object, max_bytes: int, *, large_numbers: bool, is_stored: bool) -> dict[str, object]:
    """Return the value as plain data, or else why it was dropped. Only a stored value has images."""
    try:
        if isinstance(value, set | frozenset):  # before it is sorted
            _check_size(value, len(value) * _MIN_BYTES_PER_SET_ITEM, max_bytes)
        plain = to_plain(value, max_bytes // _BYTES_PER_ARRAY_ELEMENT, no_images)
        if is_stored:
            plain = to_sendable(plain)
        _check_size(value, len(plain_data.encode(plain, large_numbers=large_numbers)), max_bytes)
    except Exception as error:  # noqa: BLE001 - the snippet has succeeded, and its value still has a `repr`
        return {"dropped": _problem(value, error)}
    return {"value": plain}


def typed_fields(value: object, max_bytes: int) -> dict[str, object]:
    """Return the value with its shape, or else a refusal."""
    try:
        if isinstance(value, set | frozenset):  # before it is sorted
            _check_size(value, len(value) * _MIN_BYTES_PER_SET_ITEM, max_bytes)
        sealed = pack(value).sealed()
        _check_size(value, len(plain_data.encode(sealed, large_numbers=True)), max_bytes)
    except Exception as error:  # noqa: BLE001 - as above
        return refusal_fields(_problem(value, error))
    return {"value": sealed}


def refusal_fields(problem: str) -> dict[str, object]:
    """Return the fields for a typed value that cannot be sent. Reading it raises, also in 0.5.0."""
    return {"value": Packed(None, ["refused", problem]).sealed()}


def _check_size(value: object, size: int, max_bytes: int) -> None:
    if size > max_bytes:
        raise LocalError(f"a value of type {type(value).__name__} has over {max_bytes} bytes: write a file")


def _problem(value: object, error: Exception) -> str:
    if isinstance(error, LocalError):
        return str(error)
    return f"converting a value of type {type(value).__name__} has raised {type(error).__name__}"
