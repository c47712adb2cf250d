"""What a receiver without numpy or pandas gets for their arrays and scalars: lists, numbers and times.

Headers and parts are hostile input. The caller turns any exception into a `TypedValueError`.
"""

from __future__ import annotations

import datetime as dt
import math
import re
import struct
from typing import TYPE_CHECKING, Final, cast

if TYPE_CHECKING:
    from wetware.base.steps import Steps
    from wetware.base.typed_values.budget import Budget

__all__ = ["MAX_DIMENSIONS", "checked_dimensions", "has_replacement", "replacing"]

_FORMATS: Final = {"b1": "?", "f2": "e", "f4": "f", "f8": "d", "M8": "q", "m8": "q"}
_FORMATS.update(i1="b", i2="h", i4="i", i8="q", u1="B", u2="H", u4="I", u8="Q")
"""The code of `struct` for each dtype that can travel as bytes."""
_DTYPE: Final = r"([<>|])(b1|[iuf][1248]|[SU][0-9]+|O|[Mm]8)(?:\[([YMWDhms]|[mun]s)\])?"
_MICROSECONDS: Final = {"ms": 1000, "s": 10**6, "m": 60 * 10**6, "h": 3600 * 10**6, "D": 86_400 * 10**6}
_NOT_A_TIME: Final = -(1 << 63)
_OBJECT_BYTES: Final = 64
_BATCH_ITEMS: Final = 256
MAX_DIMENSIONS: Final = 32


def checked_dimensions(sent: list[object]) -> list[int]:
    """Return the dimensions in an array's header. Raises `ValueError`."""
    if len(sent) > MAX_DIMENSIONS or not all(type(each) is int and 0 <= each < 1 << 31 for each in sent):
        raise ValueError("an array has invalid dimensions")
    return cast("list[int]", sent)


def has_replacement(header: list[object]) -> bool:
    """Return whether a header's values can do without their library. Frames and complex numbers cannot."""
    match header:
        case ["numpy", _, str(dtype), *_]:
            return re.fullmatch(_DTYPE, dtype) is not None
        case ["pandas", "timestamp" | "timedelta" | "NaT", *_]:
            return True
    return False


def replacing(header: list[object], parts: list[object], budget: Budget) -> Steps[list[object]]:
    """Return the replacements for the parts of a header that has one."""
    if header[0] == "pandas":  # its part is the standard library's value, or None
        return parts
    order, kind, unit = cast("re.Match[str]", re.fullmatch(_DTYPE, str(header[2]))).groups()
    dimensions = checked_dimensions(header[3:])
    built: list[object] = []
    for part in parts:
        yield 1
        if type(part) is not bytes or kind not in _FORMATS:  # it travels as its lists
            built.append(part)
            continue
        counts = [math.prod(dimensions[:axis]) for axis in range(len(dimensions) + 1)]
        budget.spend(_OBJECT_BYTES * sum(counts))
        form = struct.Struct(order.replace("|", "<") + _FORMATS[kind])
        if len(part) != form.size * counts[-1]:
            raise ValueError("an array does not have its declared dimensions")
        items: list[object] = []
        for (number,) in form.iter_unpack(part):
            items.append(_time_of(number, kind, unit) if kind in ("M8", "m8") else number)
            if len(items) % _BATCH_ITEMS == 0:
                yield _BATCH_ITEMS
        for count, length in zip(counts[-2::-1], reversed(dimensions), strict=True):
            rows: list[object] = []
            for row in range(count):
                rows.append(items[row * length : (row + 1) * length])
                yield 1
            items = rows
        built.append(items[0])
    return built


def _time_of(number: int, kind: str, unit: str) -> object:
    if number == _NOT_A_TIME:
        return None
    if kind == "M8" and unit in ("Y", "M"):
        years, month = divmod(number * 12 if unit == "Y" else number, 12)
        return dt.date(1970 + years, month + 1, 1)
    if unit == "W":
        number, unit = 7 * number, "D"
    microseconds = (
        number // 1000 if unit == "ns" else number if unit == "us" else number * _MICROSECONDS[unit]
    )
    duration = dt.timedelta(microseconds=microseconds)
    if kind == "m8":
        return duration
    return (dt.date if unit == "D" else dt.datetime)(1970, 1, 1) + duration
