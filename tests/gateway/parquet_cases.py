"""Parquet files and frames on which the sandbox's pandas must agree with pandas on pyarrow.

Run as `parquet_cases.py STEP FOLDER`: `write` and `check` with pyarrow, and `convert` in between without it.
"""

import datetime as dt
import json
import sys
from decimal import Decimal
from pathlib import Path
from unittest import TestCase

import numpy as np
import pandas as pd

COLUMNS = {
    "int": [1, -(2**62), 3],
    "small": np.array([1, 2, 255], "u1"),
    "unsigned": np.array([1, 2, 2**63], "u8"),
    "real": np.array([1.5, np.nan, np.inf], "f4"),
    "flag": [True, False, True],
    "flag or none": [True, None, False],
    "Int": pd.array([1, None, 2**60 + 1]),
    "boolean": pd.array([True, None, False]),
    "text": ["é", None, ""],
    "string": pd.array(["a", None, "b"], "string"),
    "bytes": [b"\xff", None, b""],
    "category": pd.Categorical([None, "a", "b"], ["z", "b", "a"], ordered=True),
    "codes": pd.Categorical([5, 2, 5]),
    "time": pd.to_datetime(["2040-01-01 00:00:00.000000001", None, "1900-01-01 00:00:00.0"]),
    "zoned": pd.date_range("2024", periods=3, tz="America/New_York", unit="s"),
    "offset": pd.date_range("2024", periods=3, tz="+05:30"),
    "offsets": [pd.Timestamp("2024-01-01 00:00+01:00"), None, pd.Timestamp("2024-07-01 00:00+02:00")],
    "span": pd.to_timedelta([3, None, -1], unit="D"),
    "date": [dt.date(9999, 12, 31), None, dt.date(1, 1, 1)],
    "clock": [dt.time(1, 2, 3, 4), None, dt.time()],
    "decimal": [Decimal("19.99"), None, Decimal("-0.05")],
    "list": [[1, 2], None, []],
    "nested": [[{"a": 1, "b": ["x"]}], [], None],
    "struct": [{"a": 1.5, "b": "x"}, None, {"a": None, "b": "y"}],
    "period": pd.PeriodIndex(["2024-01", None, "1960-05"], freq="M"),
    "interval": pd.interval_range(0, 3),
    "no numbers": [np.nan] * 3,
    "no text": pd.array([None] * 3, "str"),
}
EVERY = pd.DataFrame(COLUMNS)
EVERY.attrs = {"unit": "kg"}
SALES = pd.DataFrame({"city": ["New York", "a/b", "a/b"], "year": [2024, 2025, 2024], "n": [1.0, None, 3.0]})
DAYS = SALES.assign(month=["01", "02", "10"], paid=[True, False, True], rate=[1.0, 2.0, 2.0])
DAYS = DAYS.assign(time=pd.date_range("2024", periods=3), day=lambda each: each.time.dt.date)
LONG = EVERY[["Int", "category", "text", "real"]].iloc[np.arange(70_000) % 3].reset_index(drop=True)
FRAMES = {
    **{
        str(codec): (EVERY, {"compression": codec})
        for codec in ("snappy", "zstd", "gzip", "brotli", "lz4", None)
    },
    "long": (LONG, {"row_group_size": 30_000}),
    "empty": (EVERY[["int", "text", "zoned", "flag"]][:0], {}),
    "range": (SALES[1:], {}),
    "unnamed": (SALES.iloc[[2, 0, 1]], {}),
    "dropped": (SALES.set_index("city"), {"index": False}),
    "levels": (EVERY.set_index(["zoned", "text"]), {}),
    "pivot": (SALES.pivot_table("n", "city", "year"), {}),
    "summary": (SALES.groupby("city").agg(["min", "max"]), {}),
    "partitions": (SALES, {"partition_cols": ["city", "year"]}),
    "days": (DAYS.set_index("city"), {"partition_cols": ["month", "paid", "rate", "city"]}),
}
READS = [
    *((name, {}) for name in FRAMES),
    ("levels", {"columns": ["span", "int"]}),
    ("unnamed", {"dtype_backend": "numpy_nullable"}),
    ("zstd", {"columns": ["int"], "filters": [("Int", "!=", 1)]}),
    (
        "zstd",
        {"columns": ["int"], "filters": [[("text", "not in", ["é"])], [("date", "<", dt.date(2, 1, 1))]]},
    ),
    ("partitions", {"filters": [("year", "<", 2025), ("city", "in", ["a/b"])]}),
    ("days", {"filters": [("month", "=", 2), ("paid", "=", "false"), ("n", "in", [None])]}),
    ("days", {"filters": [("time", "=", dt.date(2024, 1, 2)), ("day", "in", [pd.Timestamp("2024-01-02")])]}),
    ("zstd", {"columns": ["int"], "filters": [("decimal", "=", -0.05)]}),
    ("chunks", {}),
]
FOREIGN = [(name, {}) for name in ("bare-1.0", "bare-2.0", "delta", "spark")]


def plain(value):
    if isinstance(value, list | np.ndarray):
        return [*map(plain, value)]
    if isinstance(value, dict):
        return {key: plain(each) for key, each in value.items()}
    return str(value)


def contents(folder, reads, *, order=True):
    found = {}
    for name, options in reads:
        frame = pd.read_parquet(folder / name, **options)
        found[f"{name} {options}"] = (
            [[*map(repr, each[-9:]), *each.names] for each in frame.axes],
            frame.attrs,
        )
        for label, column in frame.items():
            is_ordered = order and column.dtype == "category" and column.cat.ordered
            kind = plain(list(column.cat.categories)) if is_ordered else str(column.dtype)
            found[f"{name} {options} {label}"] = kind, plain(column.tolist())
    return json.loads(json.dumps(found))


def compare(found, expected):
    assert [*found] == [*expected], [*found.keys() ^ expected.keys()]
    wrong = [
        f"{key}: {found[key]!s:.200} != {expected[key]!s:.200}"
        for key in found
        if found[key] != expected[key]
    ]
    assert not wrong, "\n".join(wrong)


def write_frames(folder):
    folder.mkdir(parents=True)
    for name, (frame, options) in FRAMES.items():
        frame.to_parquet(folder / name, engine="pyarrow", **options)
    (folder / "chunks").mkdir()
    first = DAYS.assign(level=pd.Categorical(["low"] * 3, ordered=True))
    second = DAYS.assign(level=pd.Categorical(["high"] * 3, ["low", "high"], ordered=True), n=None, time=None)
    for number, frame in enumerate([first, second.iloc[[2, 0, 1]], first[:0]]):
        frame.to_parquet(folder / f"chunks/{number}")


def write(folder):
    import pyarrow as pa
    from pyarrow.parquet import write_table

    write_frames(theirs := folder / "theirs")
    bare = pa.table(EVERY.drop(columns=["category", "period", "interval", "zoned"])).replace_schema_metadata()
    bare = bare.append_column("map", pa.array([[("a", 1)], None, []], pa.map_(pa.string(), pa.int8())))
    for version in "1.0", "2.0":
        write_table(
            bare.append_column("null", pa.nulls(3)), theirs / f"bare-{version}", data_page_version=version
        )
    encodings = {"Int": "DELTA_BINARY_PACKED", "text": "DELTA_BYTE_ARRAY", "real": "BYTE_STREAM_SPLIT"}
    write_table(bare, theirs / "delta", use_dictionary=False, column_encoding=encodings)
    write_table(bare, theirs / "spark", flavor="spark", store_schema=False)
    EVERY[["flag"]].astype("category").to_parquet(theirs / "flags")
    EVERY[["Int"]].astype("int64[pyarrow]").to_parquet(theirs / "arrow")
    (folder / "expected").write_text(json.dumps([contents(theirs, READS), contents(theirs, FOREIGN)]))


def convert(folder):
    expected, foreign = json.loads((folder / "expected").read_text())
    compare(contents(folder / "theirs", READS + FOREIGN), expected | foreign)
    write_frames(folder / "ours")
    compare(contents(folder / "ours", READS), expected)
    raises, path = TestCase().assertRaisesRegex, folder / "bins"
    pd.DataFrame({"a": pd.cut([1, 9], [0, 5])}).to_parquet(path)
    with raises(TypeError, "column 'a'.*mixed"):
        pd.DataFrame({"a": [1, "b"]}).to_parquet(path)
    assert plain(pd.read_parquet(path).a.tolist()) == ["(0.0, 5.0]", "nan"]
    with raises(ValueError, "schema needs pyarrow"):
        pd.read_parquet(path, schema=1)
    with raises(ValueError, "not a Parquet file"):
        pd.read_parquet(folder / "expected")
    with raises(ValueError, "categorical column 'flag'"):
        pd.read_parquet(folder / "theirs/flags")
    with raises(TypeError, "cannot compare '2024'"):
        pd.read_parquet(folder / "ours/partitions", filters=[("year", "=", "2024")])
    assert pd.read_parquet(folder / "theirs/arrow").Int.equals(EVERY.Int)
    SALES.rename_axis("id").to_parquet(path := folder / "ids", partition_cols=["year"])
    assert pd.read_parquet([*path.glob("*/*")]).year.to_dict() == SALES.year.to_dict()
    (path := folder / "both/day=2024-01").mkdir(parents=True)
    DAYS.to_parquet(path / "0")
    assert pd.read_parquet(path.parent).day.equals(DAYS.day)


def check(folder):
    assert not pd.read_parquet(folder / "ours/zstd").category.cat.ordered, "it would be in the wrong order"
    compare(*(contents(folder / each, READS, order=False) for each in ("ours", "theirs")))


if __name__ == "__main__":
    {"write": write, "convert": convert, "check": check}[sys.argv[1]](Path(sys.argv[2]))
