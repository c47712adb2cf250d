"""Reads the items of jobs from files: lines, JSON, JSON Lines or CSV."""

from __future__ import annotations

import csv
import io
import json
import re
from itertools import zip_longest
from typing import Any, Final

from wetware.base.text import decode_text
from wetware.errors import LocalError

__all__ = ["FORMATS", "read_items"]

FORMATS: Final = ("lines", "json", "jsonl", "csv")
_SPREADSHEET_SIGNATURES: Final = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")


def read_items(content: bytes, name: str, form: str | None, key: str | None) -> dict[str, Any]:
    """Return the items in a file, by job key. Raises `LocalError`.

    Args:
        content: the file's bytes.
        name: its name, whose suffix gives the default format.
        form: one of `FORMATS`.
        key: the field that holds the job's key; by default the first one.
    """
    if content.startswith(_SPREADSHEET_SIGNATURES):
        raise LocalError(f"{name} is a spreadsheet or an archive: save it as CSV")
    # Some DOS programs end a file with Ctrl-Z.
    text, suffix = decode_text(content, name).removesuffix("\x1a"), name.rpartition(".")[2].lower()
    form = form or {"ndjson": "jsonl", "tsv": "csv"}.get(suffix, suffix)
    lines = [(number, line.strip()) for number, line in enumerate(text.split("\n"), 1) if line.strip()]
    rows: Any = [line for _, line in lines]
    if form == "json":
        rows = _parse_json(text, name)
        if isinstance(rows, dict):
            return rows
        if not isinstance(rows, list):
            raise LocalError(
                f"{name} must hold a JSON list of items, or a JSON object that maps keys to items"
            )
    elif form == "jsonl":
        rows = [_parse_json(line, f"line {number} of {name}") for number, line in lines]
    elif form == "csv" and lines:
        rows = _parse_csv(text.lstrip("\n"), name)
    items: dict[str, Any] = {}
    for number, row in enumerate(rows, 1):
        found = row.get(key or next(iter(row), "")) if isinstance(row, dict) else row
        if not isinstance(found, str | int) or found == "":
            raise LocalError(f"item {number} of {name} has no key: select the key field with --key")
        if items.setdefault(str(found), row) != row:
            raise LocalError(
                f"two items of {name} have the same key {found!r}: choose a unique field with --key"
            )
    return items


def _parse_json(text: str, name: str) -> Any:
    try:
        return json.loads(text)
    except (ValueError, RecursionError) as error:
        raise LocalError(f"{name} is not valid JSON: {error}") from None


def _parse_csv(text: str, name: str) -> list[dict[str, str]]:
    first, _, rest = text.partition("\n")
    if declared := re.fullmatch(r'"?sep=(.)"?', first, re.IGNORECASE):  # Excel's hint
        delimiter, text = declared[1], f"\n{rest}"
    else:  # spreadsheets use semicolons in locales that have a decimal comma
        delimiter = max(",;\t", key=first.count)
    csv.field_size_limit(max(len(text), csv.field_size_limit()))
    # Without `strict`, an unclosed quote would swallow all further rows.
    reader = csv.reader(io.StringIO(text), delimiter=delimiter, strict=True)
    header: list[str] = []
    rows, line = [], 1
    try:
        for fields in reader:
            if any(fields) and not header:
                header = fields
                if repeated := [each for each in header if each and header.count(each) > 1]:
                    raise LocalError(f"{name} has several columns called {repeated[0]!r}: rename them")
            elif any(fields):
                if len(fields) > len(header):
                    raise LocalError(f"line {line} of {name} has more fields than the header")
                if sum(bool(value) for column, value in zip(header, fields, strict=False) if not column) > 1:
                    raise LocalError(
                        f"line {line} of {name} has values in several unnamed columns: name them"
                    )
                row: dict[str, Any] = {}
                for column, value in zip_longest(header, fields):
                    row[column] = row.get(column) or value
                rows.append(row)
            line = reader.line_num + 1
    except csv.Error as error:
        raise LocalError(f"line {line} of {name} is not valid CSV: {error}; check its quotes") from None
    return rows
