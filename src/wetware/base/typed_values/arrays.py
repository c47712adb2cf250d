"""numpy's arrays and scalars, as a header and their nested lists or bytes. Importing this file needs numpy.

numpy gets only listed dtypes, checked items and raw numbers, and so parses nothing that a guest has sent.
"""

from __future__ import annotations

import math
import re
from itertools import chain
from typing import TYPE_CHECKING, Final, cast

import numpy as np

from wetware.base.steps import BRIEF_VALUES
from wetware.base.typed_values.packing import RAW_ARRAY_BYTES
from wetware.base.typed_values.without_libraries import MAX_DIMENSIONS, checked_dimensions
from wetware.base.values.plain_data import LARGE_VALUE_ADVICE
from wetware.base.values.plain_values import MAX_ARRAY_ITEMS
from wetware.errors import TypedValueError

if TYPE_CHECKING:
    from wetware.base.steps import Steps
    from wetware.base.typed_values.budget import Budget
    from wetware.base.typed_values.envelope import Header

__all__ = ["as_buffer", "dtype_named", "from_buffer", "from_items", "joining", "over_buffer", "split"]

_DTYPES: Final = r"[<>|](b1|[iu][1248]|f[248]|c8|c16|[SU][0-9]{1,7}|O|[Mm]8\[([YMWDhms]|[mun]s)\])"
_ITEM_TYPES: Final = {"b": bool, "i": int, "u": int, "f": float, "S": bytes, "U": str, "O": object}
"""By the kind of dtype. Times and complex numbers have no exact plain form, and travel as bytes."""
_LIST_BYTES: Final = 128
_RAW_KINDS: Final = "biufcMm"
_MIN_RAW_ITEMS: Final = 256


def dtype_named(name: str) -> np.dtype:
    """Return a dtype. Raises `TypedValueError` unless it is listed."""
    if not re.fullmatch(_DTYPES, name):
        raise TypedValueError(f"the dtype {name!r:.40} cannot be sent: convert the array with `astype`")
    return np.dtype(name)


def split(value: np.ndarray | np.generic) -> tuple[Header, object] | None:
    """Return the header and the part of one of numpy's values, or None if it cannot keep its type."""
    is_array = type(value) is np.ndarray
    if not (is_array or isinstance(value, np.generic)) or value.dtype.kind in "VT":
        return None
    if value.dtype.kind in "Mm" and not re.fullmatch(_DTYPES, value.dtype.str):  # as for quarters of an hour
        return None
    is_raw = _count_as_raw(value)
    if value.size > MAX_ARRAY_ITEMS and not is_raw:
        raise TypedValueError(
            f"an array has {value.size} items (maximum {MAX_ARRAY_ITEMS}): send a file, or "
            f"{LARGE_VALUE_ADVICE}"
        )
    is_list = dtype_named(value.dtype.str).kind in _ITEM_TYPES and not is_raw
    part = value.tolist() if is_list else value.tobytes()
    return ("numpy", "array" if is_array else "scalar", value.dtype.str, *value.shape), part


def _count_as_raw(value: np.ndarray | np.generic) -> bool:
    """Return whether an array travels as its bytes, and if so, subtract it from `RAW_ARRAY_BYTES`."""
    left = RAW_ARRAY_BYTES.get()
    if left is None or value.size < _MIN_RAW_ITEMS or value.dtype.kind not in _RAW_KINDS:
        return False
    if left < 0 and value.size <= MAX_ARRAY_ITEMS:
        return False
    RAW_ARRAY_BYTES.set(left - value.nbytes)
    return True


def joining(header: list[object], part: object, budget: Budget) -> Steps[object]:
    """Reverse `split`."""
    _, form, name, *rest = header
    dimensions = checked_dimensions(rest)
    dtype = dtype_named(cast("str", name))
    if form != "array" and (dimensions or dtype.kind == "O"):
        raise ValueError("a scalar has items")
    size = math.prod(dimensions) * dtype.itemsize
    budget.spend(size)
    # An empty array counts too, because a sum along its empty axis has all the other items.
    budget.weigh(math.prod(filter(None, dimensions)) * max(dtype.itemsize, 8) - size)
    # So do the lists from `tolist`, for which an array that travels as bytes has not paid.
    budget.weigh(_LIST_BYTES * sum(math.prod(dimensions[:axis]) for axis in range(len(dimensions))))
    for _ in range(size >> 20):  # beforehand, because the time of a call's first values is not charged
        yield BRIEF_VALUES
    if dtype.kind in _ITEM_TYPES and not (dimensions and type(part) is bytes):
        items = [part]
        for length in dimensions:
            yield len(items)
            if not all(isinstance(each, list) and len(each) == length for each in items):
                raise ValueError("an array does not have its declared dimensions")
            items = list(chain.from_iterable(cast("list[list[object]]", items)))
        flat = from_items(items, dtype)
    else:
        flat = from_buffer(part, dtype)
    yield 16 + flat.nbytes // 64
    array = flat.reshape(dimensions)
    if form == "array":
        return array
    # A leash may judge the plain data, and its function get the scalar, or the reverse. NaN equals nothing.
    if dtype.kind in _ITEM_TYPES and array.item() != part and part == part:  # noqa: PLR0124
        raise ValueError("a scalar does not fit its dtype")
    return array[()]


def from_items(items: list[object], dtype: np.dtype) -> np.ndarray:
    """Return a flat array."""
    if dtype.kind == "O":
        return np.fromiter(items, dtype, len(items))  # `array` would descend into lists
    # With a size of 0, numpy would make each item as large as the longest.
    if {*map(type, items)} - {_ITEM_TYPES[dtype.kind]} or (not dtype.itemsize and any(items)):
        raise ValueError("an array's items do not have its dtype")
    with np.errstate(over="ignore"):  # only a forged number overflows
        return np.array(items, dtype)


def from_buffer(content: object, dtype: np.dtype) -> np.ndarray:
    """Return a flat, writable array of a dtype for which all bytes are valid."""
    if type(content) is not bytes or dtype.kind not in _RAW_KINDS:
        raise ValueError("an array's bytes are not numbers")
    return np.frombuffer(content, "u1") != 0 if dtype.kind == "b" else np.frombuffer(content, dtype).copy()


def as_buffer(value: np.ndarray | np.generic) -> tuple[list[object], memoryview] | None:
    """Return the dtype and dimensions of an array of numbers, and a view of its bytes; otherwise None."""
    if type(value) is not np.ndarray or not value.size or value.dtype.kind not in _RAW_KINDS:
        return None
    flat = np.ascontiguousarray(value).reshape(-1)
    return [dtype_named(value.dtype.str).str, *value.shape], flat.view("u1").data


def over_buffer(header: list[object], content: memoryview) -> np.ndarray:
    """Reverse `as_buffer`, without a copy. Raises `ValueError`."""
    match header:
        case [str(name), *dimensions] if len(dimensions) <= MAX_DIMENSIONS and all(
            type(each) is int and 0 < each <= len(content) for each in dimensions
        ):
            dtype = dtype_named(name)
        case _:
            raise ValueError("an array has invalid dimensions")
    if dtype.kind not in _RAW_KINDS:
        raise ValueError("an array's bytes are not numbers")
    if dtype.kind == "b":  # numpy's operations assume that each byte is 0 or 1
        octets = np.frombuffer(content, "u1")
        np.minimum(octets, 1, out=octets)
    return np.frombuffer(content, dtype).reshape(cast("list[int]", dimensions))
