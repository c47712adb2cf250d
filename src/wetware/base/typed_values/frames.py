"""pandas' frames, series, indexes and scalars, as lists of their columns. Importing this file needs pandas.

A column of numbers or times is one buffer. pandas' native code trusts lengths and codes, so they are checked.
"""

from __future__ import annotations

import datetime as dt
import re
from typing import TYPE_CHECKING, Final

import numpy as np
import pandas as pd

from wetware.base.typed_values.arrays import dtype_named, from_buffer, from_items
from wetware.base.typed_values.scalars import zone_key
from wetware.errors import TypedValueError

if TYPE_CHECKING:
    from wetware.base.steps import Steps
    from wetware.base.typed_values.budget import Budget
    from wetware.base.typed_values.envelope import Header

__all__ = ["joining", "split"]

_FIXED_FREQUENCIES: Final = r"-?[0-9]{0,6}(D|h|min|[mun]?s)"
_FREQUENCIES: Final = rf"{_FIXED_FREQUENCIES}|-?[0-9]{{0,3}}(B|(W|B?[MQY][SE]?)(-[A-Z]{{3}})?)"
_NULLABLE: Final = {
    "b": pd.arrays.BooleanArray,
    "i": pd.arrays.IntegerArray,
    "u": pd.arrays.IntegerArray,
    "f": pd.arrays.FloatingArray,
}
_COLUMN_MEMORY_BYTES: Final = 4 << 10
_COLUMN_BYTES: Final = 28 << 10
"""A cost beyond a column's memory, because a frame is assembled from its columns in one step."""
_CALENDAR_ROW_BYTES: Final = 8 << 10
"""Likewise: pandas checks a frequency such as "month end" row by row."""


def split(value: object) -> tuple[Header, object] | None:
    """Return the header and the part of one of pandas' values, or None if it cannot be sent."""
    if value is pd.NA or value is pd.NaT:
        return ("pandas", "NA" if value is pd.NA else "NaT"), None
    match value:
        case pd.Timestamp():
            return ("pandas", "timestamp", value.unit, value.nanosecond), value.to_pydatetime(warn=False)
        case pd.Timedelta():
            whole = dt.timedelta(value.days, value.seconds, value.microseconds)
            return ("pandas", "timedelta", value.unit, value.nanoseconds), whole
        case pd.Index():
            return ("pandas", "index"), _split_index(value)
        case pd.Series():
            return ("pandas", "series"), [value.name, value.index, _split_column(value), value.attrs]
        case pd.DataFrame():
            bare = pd.DataFrame(value, copy=False)  # or each column would get a deep copy of `attrs`
            columns = [_split_column(column) for _, column in bare.items()]
            return ("pandas", "frame"), [value.columns, value.index, columns, value.attrs]
    return None


def _split_index(index: pd.Index) -> list[object]:
    if isinstance(index, pd.RangeIndex):
        return ["range", index.name, index.start, index.stop, index.step]
    if isinstance(index, pd.MultiIndex):
        index = index.remove_unused_levels()  # or a filtered frame would show the labels of all other rows
        return ["levels", list(index.levels), [_split_column(codes) for codes in index.codes]]
    frequency = index.freqstr if isinstance(index, pd.DatetimeIndex | pd.TimedeltaIndex) else None
    return ["labels", index.name, _split_column(index), frequency and _listed_frequency(frequency)]


def _split_column(column: pd.Series | pd.Index | np.ndarray) -> list[object]:
    dtype = column.dtype
    array = getattr(column, "array", column)
    match dtype:
        case np.dtype(kind="O"):
            return ["objects", np.asarray(column).tolist()]
        case np.dtype(kind=kind) if kind in "biufcMm":
            return ["buffer", dtype_named(dtype.str).str, np.asarray(column).tobytes()]
        case pd.StringDtype():
            return ["text", dtype.na_value is pd.NA, array.to_numpy(object, na_value=None).tolist()]
        case pd.CategoricalDtype():
            if not dtype.ordered:  # or a filtered frame would show the values of all other rows
                array = array.remove_unused_categories()
            return ["category", array.categories, bool(dtype.ordered), _split_column(array.codes)]
        case pd.DatetimeTZDtype():
            if zone_key(dtype.tz) is None and dtype.tz.utcoffset(None) is None:  # it has no single offset
                raise TypedValueError(
                    f"the time zone {dtype.tz!r:.80} cannot be sent: use `zoneinfo.ZoneInfo(name)`"
                )
            return ["zoned", dt.time(tzinfo=dtype.tz), _split_column(array.tz_convert(None))]
        case pd.PeriodDtype():
            return ["period", _listed_frequency(array.freqstr), _split_column(array.asi8)]
        case pd.IntervalDtype():
            return ["interval", array.closed, array.left, array.right]
    if type(array) in _NULLABLE.values():
        return ["nullable", _split_column(array.to_numpy(dtype.type, na_value=0)), array.isna().tobytes()]
    raise TypedValueError(f"the dtype {dtype} cannot be sent: convert the column with `astype`")


def _listed_frequency(name: str) -> str:
    if not re.fullmatch(_FREQUENCIES, name):
        raise TypedValueError(f"the frequency {name!r:.40} cannot be sent: set the index's `freq` to None")
    return name


def joining(header: list[object], part: object, budget: Budget) -> Steps[object]:
    """Reverse `split`."""
    yield 16
    match header[1:], part:
        case ["NA" | "NaT" as name], None:
            return pd.NA if name == "NA" else pd.NaT
        case ["timestamp", "s" | "ms" | "us" | "ns" as unit, int(nanoseconds)], dt.datetime():
            return _refined(pd.Timestamp(part), unit, nanoseconds)
        case ["timedelta", "s" | "ms" | "us" | "ns" as unit, int(nanoseconds)], dt.timedelta():
            return _refined(pd.Timedelta(part), unit, nanoseconds)
        case ["index"], _:
            return (yield from _joining_index(part, budget))
        case ["series"], [label, pd.Index() as index, column, dict(attributes)]:
            table = yield from _joining_series(column, len(index), budget)
            table.name = label
        case ["frame"], [pd.Index() as labels, pd.Index() as index, list(columns), dict(attributes)]:
            numbered = {}
            for position, column in enumerate(columns):
                numbered[position] = yield from _joining_series(column, len(index), budget)
            # The labels come last, or pandas would hash them and align by them.
            table = pd.DataFrame(numbered, index=pd.RangeIndex(len(index)))
            table.columns = labels
        case _:
            raise ValueError("a value of pandas has an unknown form")
    table.index = index
    table.attrs = attributes
    return table


def _refined(value: pd.Timestamp | pd.Timedelta, unit: str, nanoseconds: int) -> object:
    return (value + pd.Timedelta(nanoseconds % 1000) if nanoseconds else value).as_unit(unit)


def _joining_series(column: object, length: int, budget: Budget) -> Steps[pd.Series]:
    array = yield from _joining_column(column, budget)
    if len(array) != length:
        raise ValueError("a column does not have the length of its index")
    return pd.Series(array, dtype=array.dtype, copy=False)


def _joining_index(part: object, budget: Budget) -> Steps[pd.Index]:
    match part:
        case ["range", name, int(start), int(stop), int(step)] if (
            max(map(abs, (start, stop, step))) < 1 << 63
        ):
            budget.weigh(8 * len(range(start, stop, step)))
            return pd.RangeIndex(start, stop, step, name=name)
        case ["levels", list(levels), list(columns)] if all(map(_is_flat_index, levels)):
            budget.weigh(_COLUMN_BYTES * len(levels))
            codes = [_codes(column, level) for column, level in zip(columns, levels, strict=True)]
            if len({*map(len, codes)}) == 1:
                names = [level.name for level in levels]
                return pd.MultiIndex(levels, codes, names=names, verify_integrity=False)  # that would hash
        case ["labels", name, column, str() | None as frequency]:
            array = yield from _joining_column(column, budget)
            index = pd.Index(array, dtype=array.dtype, name=name, tupleize_cols=False)
            if frequency and isinstance(index, pd.DatetimeIndex | pd.TimedeltaIndex):
                if not re.fullmatch(_FIXED_FREQUENCIES, frequency):
                    budget.weigh(_CALENDAR_ROW_BYTES * len(index))
                budget.compare(len(index), len(np.unique(np.diff(index.asi8))))  # it hashes the distances
                index.freq = _listed_frequency(frequency)
            return index
    raise ValueError("an index has an unknown form")


def _is_flat_index(value: object) -> bool:
    return isinstance(value, pd.Index) and not isinstance(value, pd.MultiIndex)


def _numbers(column: object, kinds: str) -> np.ndarray:
    match column:
        case ["buffer", str(name), content] if dtype_named(name).kind in kinds:
            return from_buffer(content, dtype_named(name))
    raise ValueError("a column has an unknown form")


def _codes(column: object, labels: pd.Index) -> np.ndarray:
    codes = _numbers(column, "i")
    if len(codes) and not -1 <= codes.min() <= codes.max() < len(labels):
        raise ValueError("a code has no label")
    return codes


def _joining_column(column: object, budget: Budget) -> Steps[pd.api.extensions.ExtensionArray | np.ndarray]:
    budget.spend(_COLUMN_MEMORY_BYTES)
    budget.weigh(_COLUMN_BYTES)
    yield 256
    match column:
        case ["objects", list(items)]:
            return from_items(items, np.dtype(object))
        case ["text", bool(has_na), list(items)] if {*map(type, items)} <= {str, type(None)}:
            return pd.array(items, dtype=pd.StringDtype() if has_na else pd.StringDtype(na_value=np.nan))
        case ["category", pd.Index() as labels, bool(ordered), codes] if _is_flat_index(labels):
            budget.compare(len(labels), len(labels))  # pandas' own hashes are predictable too
            yield from budget.checking_hashes(labels)
            return pd.Categorical.from_codes(_codes(codes, labels), labels, ordered)
        case ["zoned", dt.time(tzinfo=dt.tzinfo() as zone), instants]:
            return pd.array(_numbers(instants, "M")).tz_localize(dt.UTC).tz_convert(zone)
        case ["period", str(frequency), ordinals]:
            dtype = pd.PeriodDtype(_listed_frequency(frequency))
            return pd.arrays.PeriodArray(_numbers(ordinals, "i"), dtype=dtype)
        case ["interval", str(closed), pd.Index() as left, pd.Index() as right]:
            is_range = pd.RangeIndex in (type(left), type(right))  # a few bytes would become millions of rows
            if left.dtype == right.dtype and left.dtype.kind in "iufMm" and not is_range:
                return pd.arrays.IntervalArray.from_arrays(left, right, closed)
        case ["nullable", values, mask]:
            numbers = _numbers(values, "biuf")
            return _NULLABLE[numbers.dtype.kind](numbers, from_buffer(mask, np.dtype(bool)))
    return _numbers(column, "biufcMm")
