"""Reads the items of jobs from files: lines, JSON, JSON Lines or CSV."""

from __future__ import annotations

import json
from typing import Any, Final

from wetware.base.text import decode_text
from wetware.cli.render import note
from wetware.cli.work.csv_rows import parse_csv
from wetware.errors import LocalError

__all__ = ["FORMATS", "read_items"]

FORMATS: Final = ("lines", "json", "jsonl", "csv")
_SPREADSHEET_SIGNATURES: Final = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")


def read_items(
    content: bytes, name: str, form: str | None, key: str | None, delimiter: str | None = None
) -> dict[str, Any]:
    """Return the items in a file, by job key. Raises `LocalError`.

    Args:
        content: the file's bytes.
        name: its name, whose suffix gives the default format.
        form: one of `FORMATS`.
        key: the field that holds the job's key; by default the first one, which must be the same in all rows.
        delimiter: the character between the fields of CSV, which then is the default format.
    """
    if content.startswith(_SPREADSHEET_SIGNATURES):
        raise LocalError(f"{name} is a spreadsheet or an archive: save it as CSV")
    # Some DOS programs end a file with Ctrl-Z.
    text, suffix = decode_text(content, name).removesuffix("\x1a"), name.rpartition(".")[2].lower()
    if delimiter is not None and form not in {None, "csv"}:
        raise LocalError(f"--delimiter is for CSV, but --format is {form}: leave out one of them")
    form = form or ("csv" if delimiter is not None else {"ndjson": "jsonl", "tsv": "csv"}.get(suffix, suffix))
    lines = [(number, line.strip()) for number, line in enumerate(text.split("\n"), 1) if line.strip()]
    rows: Any = [line for _, line in lines]
    if form == "json":
        rows = _parse_json(text, name)
        if isinstance(rows, dict):
            if key:
                note(f"--key is not used, because {name} maps keys to items")
            return rows
        if not isinstance(rows, list):
            raise LocalError(
                f"{name} must hold a JSON list of items, or a JSON object that maps keys to items"
            )
    elif form == "jsonl":
        rows = [_parse_json(line, f"line {number} of {name}") for number, line in lines]
    elif form == "csv" and lines:
        rows = parse_csv(text, name, delimiter, is_tsv=suffix == "tsv")
        key = key and key.strip()  # like the names of the columns
    numbered = [(number, row) for number, row in enumerate(rows, 1) if not _is_blank_row(row)]
    if key and numbered and not any(isinstance(row, dict) for _, row in numbered):
        note(f"--key is not used, because the items of {name} have no fields: for a table, pass --format csv")
    key = key or _common_first_field(numbered, name)
    items: dict[str, Any] = {}
    for number, row in numbered:
        found = row.get(key) if isinstance(row, dict) else row
        if _is_blank(found):
            raise LocalError(
                f"item {number} of {name} has no key in the field {key!r}: select the key field with --key"
            )
        if not isinstance(found, str | int):
            raise LocalError(
                f"item {number} of {name} has the key {found!r:.80}, which is not text or an integer: "
                "select another field with --key"
            )
        if items.setdefault(str(found), row) != row:
            raise LocalError(
                f"two items of {name} have the same key {found!r}: choose a unique field with --key"
            )
    return items


def _is_blank(value: object) -> bool:
    return value is None or (isinstance(value, str) and not value.strip())


def _is_blank_row(row: object) -> bool:
    return all(map(_is_blank, row.values())) if isinstance(row, dict) else _is_blank(row)


def _common_first_field(rows: list[tuple[int, object]], name: str) -> str:
    """Return the field with which all numbered rows start. Raises `LocalError` if they disagree."""
    firsts: list[tuple[int, str]] = [
        (number, next(iter(row))) for number, row in rows if isinstance(row, dict)
    ]
    expected = firsts[0][1] if firsts else ""
    for number, field in firsts:
        if field != expected:
            raise LocalError(
                f"item {number} of {name} starts with the field {field!r}, but earlier items start with "
                f"{expected!r}: select the key field with --key"
            )
    return expected


def _parse_json(text: str, name: str) -> Any:
    try:
        return json.loads(text)
    except (ValueError, RecursionError) as error:
        raise LocalError(f"{name} is not valid JSON: {error}") from None
