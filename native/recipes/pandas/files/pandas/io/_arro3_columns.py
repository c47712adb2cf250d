"""Converts columns between pandas and Arrow, with the values and types that pyarrow gives."""

from __future__ import annotations

import json
from itertools import chain
from typing import TYPE_CHECKING

import numpy as np
import pandas as pd
from arro3 import core
from arro3.core import Array, DataType, Field

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence
    from decimal import Decimal

_NAT = np.iinfo(np.int64).min
_MAX_DECIMAL128_DIGITS = 38
_NULLABLE_PREFIXES = ("Int", "UInt", "Float", "boolean", "string")


def _objects(values: Iterable[object]) -> np.ndarray:
    return np.fromiter(values, dtype=object)


def _numbers(chunks: Sequence[Array], kind: DataType) -> tuple[np.ndarray, np.ndarray]:
    """Return the values, with 0 for each null, and where the nulls are."""
    empty = Array([], DataType.int8()).cast(kind).to_numpy()
    values, nulls = [empty], [np.zeros(0, bool)]
    for chunk in (each.cast(kind) for each in chunks):
        if chunk.null_count:
            nulls.append(np.equal(boxed := _objects(chunk.to_pylist()), None))
            values.append(np.where(nulls[-1], 0, boxed).astype(empty.dtype))
        else:
            nulls.append(np.zeros(len(chunk), bool))
            values.append(chunk.to_numpy())
    return np.concatenate(values), np.concatenate(nulls)


def is_text(kind: DataType) -> bool:
    """Return whether a type is one of Arrow's kinds of strings."""
    return DataType.is_string(kind) or DataType.is_large_string(kind) or DataType.is_string_view(kind)


def from_arrow(chunks: Sequence[Array], kind: DataType, dtype: str, *, nullable: bool) -> pd.Series:
    """Return a column. `dtype` is the one that pandas had when it wrote the file, or ""."""
    nullable = nullable or dtype.startswith(_NULLABLE_PREFIXES) or dtype.endswith("[pyarrow]")
    if DataType.is_dictionary(kind):
        return from_arrow(
            [each.cast(kind.value_type) for each in chunks], kind.value_type, "", nullable=nullable
        )
    if DataType.is_time(kind) and dtype.startswith("timedelta"):  # as fastparquet stores durations
        kind = DataType.duration(kind.time_unit)
    if DataType.is_timestamp(kind) or DataType.is_duration(kind) or dtype.startswith("period["):
        return _times(chunks, kind, dtype)
    if DataType.is_integer(kind) or DataType.is_floating(kind) or DataType.is_boolean(kind):
        values, nulls = _numbers(chunks, kind)
        if nullable:
            (masked := pd.array(values))[nulls] = pd.NA
            return pd.Series(masked)
        return pd.Series(
            np.where(nulls, None if values.dtype == bool else np.nan, values) if nulls.any() else values
        )
    values = _objects(chain.from_iterable(each.to_pylist() for each in chunks))
    if dtype.startswith("interval["):
        pairs = [each and (each["left"], each["right"]) for each in values]
        return pd.Series(pd.arrays.IntervalArray.from_tuples(pairs, pd.IntervalDtype(dtype).closed))
    return pd.Series(values, dtype=("string" if nullable else "str") if is_text(kind) else object)


def _times(chunks: Sequence[Array], kind: DataType, dtype: str) -> pd.Series:
    ticks, nulls = _numbers(chunks, DataType.int64())
    ticks[nulls] = _NAT
    if dtype.startswith("period["):
        return pd.Series(pd.arrays.PeriodArray(ticks, pd.PeriodDtype(dtype)))
    if DataType.is_duration(kind):
        return pd.Series(ticks.view(f"m8[{kind.time_unit}]"))
    column = pd.Series(ticks.view(f"M8[{kind.time_unit}]"))
    return column.dt.tz_localize("UTC").dt.tz_convert(kind.tz) if kind.tz else column


def _spread(present: Array, nulls: np.ndarray) -> Array:
    """Put nulls between the values."""
    if not nulls.any():
        return present
    return present.take(Array(np.where(nulls, None, np.cumsum(~nulls) - 1).tolist(), DataType.int64()))


def _from_numpy(values: np.ndarray) -> Array:
    return Array.from_numpy(np.ascontiguousarray(values, values.dtype.newbyteorder("=")))


def to_arrow(column: pd.Series) -> Array:
    """Return a column's values. Raises `TypeError` if Parquet has no type for them."""
    nulls = column.isna().to_numpy()
    present, dtype = column[~nulls], column.dtype
    if isinstance(dtype, pd.CategoricalDtype):
        values = to_arrow(pd.Series(dtype.categories))
        if is_text(values.type):
            values = values.cast(DataType.dictionary(DataType.int32(), values.type))
        values = values.take(_from_numpy(present.cat.codes.to_numpy("int64")))
    elif isinstance(dtype, pd.IntervalDtype):
        values = _struct({side: pd.Series(getattr(present.array, side)) for side in ("left", "right")})
    elif isinstance(dtype, pd.PeriodDtype):
        values = _from_numpy(present.array.asi8)
    elif dtype.kind == "m":
        values = _from_numpy(present.array.asi8).cast(DataType.duration(present.array.unit))
    elif dtype.kind == "M":  # Parquet has no timestamps in seconds
        times = present.array.as_unit("ms") if present.array.unit == "s" else present.array
        values = _from_numpy(times.asi8).cast(DataType.timestamp(times.unit, tz=zone_of(dtype)))
    elif dtype.kind in "biuf":
        values = _from_numpy(present.to_numpy(getattr(dtype, "numpy_dtype", None)))
    else:
        values = _from_objects(present.tolist())
    return _spread(values, nulls)


def zone_of(dtype: object) -> str | None:
    """Return the name or the offset of a column's time zone, if it has one."""
    if (zone := getattr(dtype, "tz", None)) is None:
        return None
    if name := getattr(zone, "key", None) or getattr(zone, "zone", None):
        return name
    if (offset := zone.utcoffset(None)) is None:
        raise TypeError(f"the time zone {zone!r} has no name")
    return pd.Timestamp(0, tz=zone).isoformat()[-6:] if offset else "UTC"


def _struct(columns: dict[str, pd.Series]) -> Array:
    arrays = {name: to_arrow(column) for name, column in columns.items()}
    return core.struct_array(
        [*arrays.values()], fields=[Field(name, each.type) for name, each in arrays.items()]
    )


def _decimal_type(values: Sequence[Decimal]) -> DataType:
    scale = max(0, *(-each.as_tuple().exponent for each in values))
    digits = scale + max(1, *(each.adjusted() + 1 for each in values))
    return (DataType.decimal128 if digits <= _MAX_DECIMAL128_DIGITS else DataType.decimal256)(digits, scale)


def _from_objects(values: list[object]) -> Array:
    kind = pd.api.types.infer_dtype(_objects(values))
    if kind in {"string", "empty", "bytes"}:
        return Array(values, DataType.binary() if kind == "bytes" else DataType.string())
    if kind in {"date", "time", "decimal"}:  # arro3 builds these only from text
        texts = [format(each, "f" if kind == "decimal" else "") for each in values]
        types = {"date": DataType.date32(), "time": DataType.time64("us")}
        found = Array(texts, DataType.string()).cast(types.get(kind) or _decimal_type(values))
        if found.to_pylist() == values:  # a cast turns what it cannot parse into null
            return found
    elif all(isinstance(each, list | tuple | set | np.ndarray) for each in values):
        items = to_arrow(pd.Series(_objects(chain.from_iterable(values)), dtype=object))
        offsets = _from_numpy(np.cumsum([0, *map(len, values)], dtype="int32"))
        return core.list_array(offsets, items, type=DataType.list(Field("element", items.type)))
    elif all(isinstance(each, dict) for each in values) and any(values):
        keys = dict.fromkeys(chain.from_iterable(values))
        return _struct(
            {key: pd.Series(_objects(each.get(key) for each in values), dtype=object) for key in keys}
        )
    elif kind == "datetime" and len(zones := {each.tzinfo for each in values}) > 1 and None not in zones:
        return to_arrow(pd.Series(pd.to_datetime(values, utc=True).tz_convert(values[0].tzinfo)))
    elif (typed := pd.Series(values)).dtype.kind in "biufmM":
        return to_arrow(typed)
    raise TypeError(f"Parquet has no type for its {kind} values")


def field_of(name: str, dtype: object, values: Array) -> Field:
    """Return a column's field, with the mark by which pyarrow recognizes periods and intervals."""
    if isinstance(dtype, pd.PeriodDtype):
        kind, details = "period", {"freq": dtype.name.removeprefix("period[")[:-1]}
    elif isinstance(dtype, pd.IntervalDtype) and dtype.subtype.kind in "iuf":
        kind, details = "interval", {"subtype": dtype.subtype.name, "closed": dtype.closed}
    else:
        return Field(name, values.type)
    marks = {"ARROW:extension:name": f"pandas.{kind}", "ARROW:extension:metadata": json.dumps(details)}
    return Field(name, values.type, metadata=marks)
