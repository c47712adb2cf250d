"""Converts numpy values, dates and decimals in a snippet's result to plain data."""

from __future__ import annotations

import sys
from typing import Any

__all__ = ["to_plain"]


def _is_instance_of(value: object, module: str, *names: str) -> bool:
    """Return whether a value is an instance of the named classes, without importing their module."""
    found = sys.modules.get(module)
    return isinstance(value, tuple(kind for name in names if (kind := getattr(found, name, None))))


def to_plain(value: Any, max_items: int) -> Any:
    """Recursively convert values to plain data where possible, and leave other values unchanged.

    Arrays become lists, dates and times become ISO 8601 strings, and decimals become strings, which keeps all
    their digits. An array with more than `max_items` elements is not converted, because the list could
    exhaust the memory.
    """
    if isinstance(value, list | tuple):
        return [to_plain(item, max_items) for item in value]
    if isinstance(value, dict):
        converted = {
            _to_plain_dict_key(key, max_items): to_plain(item, max_items) for key, item in value.items()
        }
        return converted if len(converted) == len(value) else value  # two keys must not become one
    if _is_instance_of(value, "numpy", "generic", "ndarray") and value.size <= max_items:
        # `tolist` would turn times with nanoseconds into integers
        plain = value.astype(str).tolist() if value.dtype.kind in "Mm" else value.tolist()
        return value if type(plain) is type(value) else to_plain(plain, max_items)
    if _is_instance_of(value, "datetime", "date", "time"):
        return value.isoformat()
    return str(value) if _is_instance_of(value, "decimal", "Decimal") else value


def _to_plain_dict_key(key: Any, max_items: int) -> Any:
    return (
        tuple(_to_plain_dict_key(part, max_items) for part in key)
        if isinstance(key, tuple)
        else to_plain(key, max_items)
    )
