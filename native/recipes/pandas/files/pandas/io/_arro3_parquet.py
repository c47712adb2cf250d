"""The Parquet engine of the sandbox's pandas. arro3 encodes and decodes the files.

Source: https://pandas.pydata.org/docs/development/developer.html, for the metadata.
"""

from __future__ import annotations

import ast
import glob
import io
import json
import operator
import os
import re
import uuid
from datetime import date
from decimal import Decimal
from pathlib import Path
from typing import TYPE_CHECKING, BinaryIO
from urllib.parse import quote, unquote

import arro3.io
import numpy as np
import pandas as pd
from arro3.core import DataType, Schema, Table, dictionary_dictionary
from pandas.api.extensions import no_default
from pandas.io._arro3_columns import field_of, from_arrow, is_text, to_arrow, zone_of
from pandas.io.common import get_handle

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    Place = str | os.PathLike[str] | BinaryIO
    Condition = tuple[str, str, object]
    Filters = Sequence[Condition] | Sequence[Sequence[Condition]]

_BATCH_ROWS = 1 << 16
_NULL_PARTITION = "__HIVE_DEFAULT_PARTITION__"
_DEFAULT_LEVELS = {"zstd": 1, "gzip": 6, "brotli": 8}
_CODEC_NAMES = {"none": "uncompressed", "lz4": "lz4_raw"}
_OPERATORS = {
    "=": operator.eq,
    "==": operator.eq,
    "!=": operator.ne,
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
}


def _refuse_options(options: Mapping[str, object]) -> None:
    if given := [name for name, value in options.items() if value is not None]:
        raise ValueError(f"the option {given[0]} needs pyarrow, which the sandbox lacks: leave it out")


class Arro3Impl:
    """Has the methods of pandas' own engines."""

    def read(
        self,
        path: Place,
        columns: Sequence[str] | None = None,
        filters: Filters | None = None,
        dtype_backend: object = no_default,
        storage_options: Mapping[str, str] | None = None,
        **options: object,
    ) -> pd.DataFrame:
        """Read a file, a list of files, or a folder with partitions."""
        _refuse_options({**options, "dtype_backend='pyarrow'": dtype_backend == "pyarrow" or None})
        choices = [filters] if filters and isinstance(filters[0][0], str) else filters or []
        needed = None if columns is None else {*columns, *(each[0] for all_of in choices for each in all_of)}
        files = _files_of(path)
        parts = [_File(each, storage_options) for each, _ in files]
        frames = [each.read(needed, nullable=dtype_backend == "numpy_nullable") for each in parts]
        frame = _concatenated(frames, [partition for _, partition in files])
        if choices:
            rows = [np.all([_matches(frame, *each) for each in all_of], axis=0) for all_of in choices]
            frame = frame[np.any(rows, axis=0)].reset_index(drop=True)
        return parts[0].labelled(frame, columns, is_alone=not parts[1:])

    def write(
        self,
        frame: pd.DataFrame,
        path: Place,
        *,
        compression: str | None = "snappy",
        index: bool | None = None,
        partition_cols: Sequence[str] | None = None,
        storage_options: Mapping[str, str] | None = None,
        compression_level: int | None = None,
        row_group_size: int | None = None,
        **options: object,
    ) -> None:
        """Write a file, or add files to a folder with partitions."""
        _refuse_options(options)
        codec = str(compression).lower()
        level = _DEFAULT_LEVELS.get(codec) if compression_level is None else compression_level
        codec = _CODEC_NAMES.get(codec, codec) + ("" if level is None else f"({level})")
        if partition_cols and index is None and frame.index.name is not None:
            index = True  # a range cannot describe rows that change their order
        table, parts = _table_of(frame, index), []
        if partition_cols:
            table = table.drop_columns([*map(str, partition_cols)])
            keys = frame.reset_index([each for each in partition_cols if each not in frame])
            groups = keys.reset_index(drop=True).groupby([*partition_cols], dropna=False, observed=True)
            for values, group in groups:
                texts = map(_partition_text, values)
                folder = Path(path, *map("{}={}".format, partition_cols, texts)).expanduser()
                folder.mkdir(parents=True, exist_ok=True)
                rows = table.to_batches()[0].take(to_arrow(pd.Series(group.index)))
                parts.append((folder / f"{uuid.uuid4().hex}-0.parquet", rows))
        for place, rows in parts if partition_cols else [(path, table)]:
            content = io.BytesIO()  # a failure must not truncate an existing file
            settings = {"max_row_group_size": row_group_size, "key_value_metadata": table.schema.metadata_str}
            arro3.io.write_parquet(rows, content, compression=codec, **settings)
            with get_handle(place, "wb", is_text=False, storage_options=storage_options) as opened:
                opened.handle.write(content.getbuffer())


def _partition_text(value: object) -> str:
    if pd.isna(value):
        return _NULL_PARTITION
    is_plain = not isinstance(value, bool | np.bool | float | np.floating)
    return quote(str(value) if is_plain else str(value).lower().removesuffix(".0"), safe="")


def _partition_of(names: Sequence[str]) -> dict[str, str]:
    return dict(map(unquote, each.split("=", 1)) for each in names[:-1] if "=" in each)


def _files_of(path: Place | list[Place]) -> list[tuple[Place, dict[str, str]]]:
    """Return each file, with the values that the names of its folders give to columns."""
    if isinstance(path, list):
        return [(each, _partition_of(str(each).split("/"))) for each in path]
    if not isinstance(path, str | os.PathLike) or not os.path.isdir(top := Path(path).expanduser()):  # noqa: PTH112 - a URL can be too long for `is_dir`
        return [(path, {})]
    found = [
        (top / file, _partition_of(file.parts))
        for file in sorted(map(Path, glob.glob("**", root_dir=top, recursive=True)))  # noqa: PTH207 - it follows links
        if (top / file).is_file() and not any(each.startswith("_") for each in file.parts)
    ]
    if not found:
        raise FileNotFoundError(f"the folder {top} has no Parquet file")
    return found


def _concatenated(frames: list[pd.DataFrame], partitions: list[dict[str, str]]) -> pd.DataFrame:
    filled = frames
    if frames[1:]:  # a column without values has an arbitrary type, which must not spread
        typed = {name for each in frames for name in each.dropna(axis=1, how="all")}
        filled = [each.loc[:, each.notna().any() | ~each.columns.isin(typed)] for each in frames if len(each)]
    names = dict.fromkeys(name for each in frames for name in each)
    frame = pd.concat(filled or frames, ignore_index=True).reindex(columns=[*names])
    for name, first in frames[0].select_dtypes("category").items():  # the files can have different categories
        categories = pd.Index([*first.cat.categories, *frame[name].dropna().unique()], dtype="str").unique()
        frame[name] = frame[name].astype(pd.CategoricalDtype(categories, first.cat.ordered))
    for name in dict.fromkeys(name for each in partitions for name in each):
        if all(name in each for each in frames):
            continue
        texts = [None if (text := each.get(name)) == _NULL_PARTITION else text for each in partitions]
        are_numbers = all(
            each is None or (re.fullmatch("-?[0-9]+", each) and abs(int(each)) < 1 << 31) for each in texts
        )
        values = [each and int(each) for each in texts] if are_numbers else texts
        frame[name] = pd.Categorical(values).repeat([*map(len, frames)])
    return frame


def _comparable(column: pd.Series, values: list[object]) -> tuple[pd.Series, list[object]]:
    """Give a column and a filter's values the same type, since `==` would silently find no row."""
    if column.dtype == "category":
        column = column.astype(column.cat.categories.dtype)
    kind = pd.api.types.infer_dtype(column)
    if kind in {"date", "datetime64"}:
        column = column.astype("M8[s]") if kind == "date" else column
        values = [pd.Timestamp(each) if isinstance(each, str | date) else each for each in values]
    elif kind == "decimal":
        values = [Decimal(str(each)) if isinstance(each, float) else each for each in values]
    for value in {type(each): each for each in values if each is not None}.values():
        try:
            sorted([*column.head(1), value])
        except TypeError:
            raise TypeError(
                f"filters cannot compare {value!r} with {column.iloc[0]!r} of the column {column.name!r}"
            ) from None
    return column, values


def _matches(frame: pd.DataFrame, name: str, relation: str, value: object) -> np.ndarray:
    is_set = relation in {"in", "not in"}
    if not is_set and relation not in _OPERATORS:
        raise ValueError(
            f"invalid operator {relation!r} in filters: use {', '.join(_OPERATORS)}, in or not in"
        )
    present = frame[name].notna().to_numpy()
    column, values = _comparable(frame[name][present], [*value] if is_set else [value])
    rows = np.full(len(frame), is_set and any(map(pd.isna, values)))
    rows[present] = column.isin(values) if is_set else _OPERATORS[relation](column, *values)
    return ~rows if relation == "not in" else rows


class _File:
    """A Parquet file. `read` also loads the description that pandas has stored in it."""

    def __init__(self, place: Place, storage_options: Mapping[str, str] | None) -> None:
        self._place, self._storage_options = place, storage_options

    def read(self, needed: set[str] | None, *, nullable: bool) -> pd.DataFrame:
        """Return the needed columns and those of the index, by the names of their fields."""
        with get_handle(self._place, "rb", is_text=False, storage_options=self._storage_options) as opened:
            if opened.handle.seekable():
                opened.handle.seek(0)
            content = opened.handle.read()
        if not (content.startswith(b"PAR1") and content[4:].endswith(b"PAR1")):  # arro3 would panic
            raise ValueError(f"{self._place!r} is not a Parquet file, or is incomplete or encrypted")
        reader = arro3.io.read_parquet(io.BytesIO(content), batch_size=_BATCH_ROWS)
        schema = reader.schema
        self._stored = json.loads(schema.metadata.get(b"pandas", "{}"))
        self._attrs = json.loads(schema.metadata.get(b"PANDAS_ATTRS", "{}"))
        self._described = {
            each.get("field_name", each["name"]): each for each in self._stored.get("columns", ())
        }
        self._index = self._stored.get("index_columns", [])
        if len(set(schema.names)) < len(schema.names):
            raise ValueError(f"{self._place!r} has two columns of the same name")
        for name, kind in zip(schema.names, schema.types, strict=True):
            if DataType.is_dictionary(kind) and DataType.is_boolean(kind.value_type):  # arro3 would abort
                raise ValueError(f"cannot read the categorical column {name!r}: save it with astype(bool)")
        chunks = {
            name: [] for name in schema.names if needed is None or name in needed or name in self._index
        }
        count, columns = 0, {}
        for batch in reader:
            count += batch.num_rows
            for name, found in chunks.items():
                found.append(batch[name])
        for name in list(chunks):
            kind, described = schema.field(name).type, self._described.get(name, {})
            details = described.get("metadata") or {}
            column = from_arrow(chunks.pop(name), kind, described.get("numpy_type", ""), nullable=nullable)
            if DataType.is_timestamp(kind) and kind.tz and details.get("timezone"):
                column = column.dt.tz_convert(details["timezone"])
            if DataType.is_dictionary(kind) and is_text(kind.value_type):
                known = details.get("categories") or _first_dictionary(content, name)
                categories = pd.Index([*known, *column.dropna().unique()], dtype="str").unique()
                column = column.astype(pd.CategoricalDtype(categories, bool(details.get("ordered"))))
            columns[name] = column
        return pd.DataFrame(columns, index=pd.RangeIndex(count), copy=False)

    def labelled(self, frame: pd.DataFrame, columns: Sequence[str] | None, *, is_alone: bool) -> pd.DataFrame:
        """Give a frame the index, the labels of columns and the attributes that the file describes."""
        levels = [each for each in self._index if isinstance(each, str) and each in frame]
        if levels:
            frame = frame.set_index(levels)
            frame.index.names = [self._described[each]["name"] for each in levels]
        elif is_alone and self._index and isinstance(stored := self._index[0], dict):
            rows = pd.RangeIndex(stored["start"], stored["stop"], stored["step"], name=stored["name"])
            frame.index = rows if len(rows) == len(frame) else frame.index
        frame = frame.drop(columns=frame.filter(regex=r"^__index_level_\d+__$").columns)  # of other files
        if columns is not None:
            frame = frame[[each for each in columns if each not in levels]]
        if (axes := self._stored.get("column_indexes")) and len(frame.columns):
            labels = zip(*map(ast.literal_eval, frame), strict=True) if axes[1:] else [frame.columns]
            typed = [_labels_of(texts, axis) for texts, axis in zip(labels, axes, strict=True)]
            frame.columns = pd.MultiIndex.from_arrays(typed) if axes[1:] else typed[0]
        frame.attrs = self._attrs
        return frame


def _labels_of(texts: Sequence[str], axis: Mapping[str, str]) -> pd.Index:
    labels = pd.Index(texts, name=axis["name"])
    is_typed = re.fullmatch(r"u?int\d+|float\d+|datetime(64.*)?", axis["pandas_type"])
    return labels.astype(axis["numpy_type"]) if is_typed else labels


def _first_dictionary(content: bytes, name: str) -> list[str]:
    """Return a column's categories in their order, which a batch across two row groups would lose."""
    for batch in arro3.io.read_parquet(io.BytesIO(content), batch_size=1):
        return dictionary_dictionary(batch[name]).to_pylist()
    return []


def _description(name: object, field: str | None, dtype: object) -> dict[str, object]:
    kind, stored, details = "object" if dtype.kind == "O" else dtype.name.lower(), str(dtype), None
    if isinstance(dtype, pd.CategoricalDtype):
        kind, stored, details = "categorical", "int32", {"num_categories": len(dtype.categories)}
        if dtype.categories.inferred_type == "string":  # arro3 stores them in the order of their first use
            details |= {"ordered": dtype.ordered, "categories": dtype.categories.tolist()}
    elif zone := zone_of(dtype):
        kind, stored, details = "datetimetz", f"datetime64[{dtype.unit}]", {"timezone": zone}
    label = None if name is None else str(name)
    return {
        "name": label,
        "field_name": field,
        "pandas_type": kind,
        "numpy_type": stored,
        "metadata": details,
    }


def _table_of(frame: pd.DataFrame, index: bool | None) -> Table:
    axes = [frame.columns.get_level_values(number) for number in range(frame.columns.nlevels)]
    names = [str(tuple(map(str, each)) if axes[1:] else each) for each in frame.columns]
    if len(set(names)) < len(names):
        raise ValueError(f"Parquet needs unique names of columns, but the frame has {names}")
    columns = [(name, name, column) for name, (_, column) in zip(names, frame.items(), strict=True)]
    rows, levels = frame.index, []
    if index is None and isinstance(rows, pd.RangeIndex):
        levels = [
            {"kind": "range", "name": rows.name, "start": rows.start, "stop": rows.stop, "step": rows.step}
        ]
    elif index or index is None:
        for number, name in enumerate(rows.names):
            is_free = name is not None and str(name) not in names + levels
            levels.append(str(name) if is_free else f"__index_level_{number}__")
            columns.append((name, levels[-1], pd.Series(rows.get_level_values(number))))
    if not columns:
        raise ValueError("a Parquet file needs at least one column")
    arrays, fields, described = [], [], []
    for name, field, given in columns:
        try:
            column = _without_categories(given)
            arrays.append(to_arrow(column))
        except TypeError as error:
            raise TypeError(
                f"cannot write the column {field!r}: {error}; convert it, as with astype(str)"
            ) from None
        fields.append(field_of(field, column.dtype, arrays[-1]))
        described.append(_description(name, field, column.dtype))
    plain = (
        each if isinstance(each.dtype, np.dtype) and each.dtype.kind in "iufM" else each.astype(str)
        for each in axes
    )
    stored = {
        "index_columns": levels,
        "column_indexes": [_description(each.name, None, each.dtype) for each in plain],
        "columns": described,
        "pandas_version": pd.__version__,
    }
    metadata = {"pandas": json.dumps(stored), "PANDAS_ATTRS": json.dumps(frame.attrs)}
    return Table.from_arrays(arrays, schema=Schema(fields, metadata=metadata))


def _without_categories(column: pd.Series) -> pd.Series:
    """Return plain values unless the categories are text, since readers restore only those."""
    if column.dtype != "category" or column.cat.categories.inferred_type == "string":
        return column
    categories = column.cat.categories
    if column.hasnans and isinstance(categories, pd.IntervalIndex) and categories.dtype.subtype.kind in "iu":
        categories = categories.astype(pd.IntervalDtype("float64", categories.closed))
    values = (
        pd.array(categories.to_numpy())
        if column.hasnans and categories.dtype.kind in "biu"
        else categories.array
    )
    return pd.Series(values.take(column.cat.codes.to_numpy(), allow_fill=True))
