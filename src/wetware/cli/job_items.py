"""Reads the items of jobs from files: lines, JSON, JSON Lines or CSV."""

from __future__ import annotations

import csv
import io
import json
from typing import Any, Final

from wetware.base.text import decoded
from wetware.errors import LocalError

__all__ = ["FORMATS", "read_items"]

FORMATS: Final = ("lines", "json", "jsonl", "csv")


def read_items(content: bytes, name: str, form: str | None, key: str | None) -> dict[str, Any]:
    """Return the items in a file, by job key. Raises `LocalError`.

    Args:
        content: the file's bytes.
        name: its name, whose suffix gives the default format.
        form: one of `FORMATS`.
        key: the field that holds the job's key; by default the first one.
    """
    text, suffix = decoded(content, name), name.rpartition(".")[2].lower()
    form = form or {"ndjson": "jsonl", "tsv": "csv"}.get(suffix, suffix)
    lines = [(number, line.strip()) for number, line in enumerate(text.split("\n"), 1) if line.strip()]
    rows: Any = [line for _, line in lines]
    if form == "json":
        rows = _json(text, name)
        if isinstance(rows, dict):
            return rows
        if not isinstance(rows, list):
            raise LocalError(f"{name} must hold a JSON list of items, or an object of items by key")
    elif form == "jsonl":
        rows = [_json(line, f"line {number} of {name}") for number, line in lines]
    elif form == "csv" and lines:
        rows = _csv(text.lstrip("\n"), name)
    items: dict[str, Any] = {}
    for number, row in enumerate(rows, 1):
        found = row.get(key or next(iter(row), "")) if isinstance(row, dict) else row
        if not isinstance(found, str | int) or found == "":
            raise LocalError(f"item {number} of {name} has no key: name a field that has one with --key")
        if items.setdefault(str(found), row) != row:
            raise LocalError(f"different items of {name} have the key {found!r}: choose a field with --key")
    return items


def _json(text: str, name: str) -> Any:
    try:
        return json.loads(text)
    except (ValueError, RecursionError) as error:
        raise LocalError(f"{name} is not valid JSON: {error}") from None


def _csv(text: str, name: str) -> list[dict[str, str]]:
    # Spreadsheets separate with semicolons in locales that have a decimal comma.
    reader = csv.DictReader(io.StringIO(text), delimiter=max(",;\t", key=text.partition("\n")[0].count))
    rows = []
    try:
        for row in reader:
            if None in row:
                raise LocalError(f"line {reader.line_num} of {name} has more fields than the header")
            if any(row.values()):
                rows.append(row)
    except csv.Error as error:
        raise LocalError(f"line {reader.line_num} of {name} is not valid CSV: {error}") from None
    return rows
