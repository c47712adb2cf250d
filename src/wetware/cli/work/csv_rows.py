"""Reads a CSV table with a header, as people and spreadsheets save it.

A file that could mean two different tables is refused, because a guess would add wrong jobs in silence.
`csv.Sniffer` guesses, and takes the commas of `name;price, EUR` and `tea;3,50` for delimiters.
"""

from __future__ import annotations

import csv
import io
import re
from itertools import zip_longest
from typing import Final

from wetware.errors import LocalError

__all__ = ["parse_csv"]

_DELIMITER_NAMES: Final = {",": "commas", ";": "semicolons", "\t": "tabs"}
"""Spreadsheets use semicolons in locales that have a decimal comma."""
_EXCEL_HINT: Final = re.compile(r'\A(\s*)"?sep=([^"\n])"?[,;\t]*$', re.IGNORECASE | re.MULTILINE)
_QUOTED_FIELD: Final = re.compile(r'(?<![^,;\t\n]) *+"([^"]*+(?:""[^"]*+)*+)"')
_TITLE_REMEDY: Final = "if there is a title above the header, delete it"


def parse_csv(text: str, name: str, delimiter: str | None, *, is_tsv: bool) -> list[dict[str, str | None]]:
    """Return the rows that are not blank, by column name. A short row has None in its last columns.

    Args:
        text: the file's content, whose lines end with line feeds.
        name: its name, for error messages.
        delimiter: the value of `--delimiter`, if any.
        is_tsv: whether the name says that it has tabs.

    Raises:
        LocalError: the table is invalid or ambiguous.
    """
    hint = _EXCEL_HINT.match(text)
    if hint:
        text = hint[1] + text[hint.end() :]
    if delimiter is None:
        delimiter = hint[2] if hint else "\t" if is_tsv else _find_delimiter(text, name)
        if is_tsv and not hint and "\t" not in text and re.match(r"\s*[^\n,;]*[,;]", text):
            raise LocalError(
                f"{name} has no tabs, but its header has a comma or a semicolon: name the character between "
                "the fields with --delimiter"
            )
    elif delimiter in {"tab", r"\t"}:
        delimiter = "\t"
    elif len(delimiter) != 1 or delimiter in '"\r\n':
        raise LocalError(f"invalid --delimiter {delimiter!r}: give one character, such as ';', or tab")
    records = _read_records(text, name, delimiter)
    later_names = records[0][1][1:] if records else []
    if later_names and all(column.startswith(" ") for column in later_names):  # typed as `id, name`
        records = _read_records(text, name, delimiter, skip_spaces=True)
    if not records:
        return []
    header = [column.strip() for column in records[0][1]]
    if repeated := [each for each in header if each and header.count(each) > 1]:
        raise LocalError(f"{name} has several columns called {repeated[0]!r}: rename them")
    rows = [_row_of(fields, header, f"line {line} of {name}") for line, fields in records[1:]]
    if not any(row.get("") for row in rows):  # spreadsheets also save the empty columns that have a format
        for row in rows:
            row.pop("", None)
    return rows


def _find_delimiter(text: str, name: str) -> str:
    """Return the delimiter that the header and the rows agree on. Raises `LocalError` if they do not."""
    lines = [line for line in _QUOTED_FIELD.sub(_blank_or_letter, text).split("\n") if line.strip(" \t,;")]
    header, *rows = lines or [text.strip()[:1]]
    found = [each for each in _DELIMITER_NAMES if each in header]
    for other, called in _DELIMITER_NAMES.items():
        split = [row for row in rows if other in row] if other not in found else []
        # The first of these rows would be the real header, unless it continues the table above it.
        if len(split) >= max(2, len(rows) / 2) and not any(each in split[0] for each in found):
            raise LocalError(
                f"the rows of {name} have {called}, but its first line has none: {_TITLE_REMEDY}; if "
                f"{'the first line is the header' if found else 'it has only one column'}, pass "
                + _option_for(found[0] if found else _unused_delimiter(rows))
            )
    if len(found) < 2:
        return found[0] if found else ","
    fitting = [each for each in found if all(0 < row.count(each) <= header.count(each) for row in rows)]
    if len(fitting) != 1 and rows:
        choices = (f"{_option_for(each)} for the columns {header.split(each)!s:.100}" for each in found)
        raise LocalError(
            f"the header of {name} has {' and '.join(_DELIMITER_NAMES[each] for each in found)}: pass "
            + ", or ".join(choices)
        )
    return fitting[0]


def _option_for(delimiter: str) -> str:
    return "--delimiter tab" if delimiter == "\t" else f"--delimiter '{delimiter}'"


def _unused_delimiter(rows: list[str]) -> str:
    """Return a delimiter that splits no row, if there is one."""
    return next((each for each in _DELIMITER_NAMES if not any(each in row for row in rows)), "\t")


def _blank_or_letter(quoted: re.Match[str]) -> str:
    """Return a stand-in for a quoted field, which has no delimiters or line breaks."""
    return "x" if quoted[1].strip() else ""


def _read_records(
    text: str, name: str, delimiter: str, *, skip_spaces: bool = False
) -> list[tuple[int, list[str]]]:
    """Return the line number and the fields of each record that is not blank."""
    csv.field_size_limit(max(len(text), csv.field_size_limit()))
    # Without `strict`, an unclosed quote would swallow all further rows.
    reader = csv.reader(io.StringIO(text), delimiter=delimiter, skipinitialspace=skip_spaces, strict=True)
    records, line = [], 1
    try:
        for fields in reader:
            if any(field.strip() for field in fields):
                records.append((line, fields))
            line = reader.line_num + 1
    except csv.Error as error:
        raise LocalError(f"line {line} of {name} is not valid CSV: {error}; check its quotes") from None
    return records


def _row_of(fields: list[str], header: list[str], place: str) -> dict[str, str | None]:
    if len(fields) > len(header):
        raise LocalError(
            f"{place} has more fields than the header, which starts with {header[0]!r:.80}: {_TITLE_REMEDY}; "
            "otherwise check the line's quotes, or pass --delimiter"
        )
    unnamed = sum(bool(value.strip()) for column, value in zip(header, fields, strict=False) if not column)
    # A spreadsheet pads a title with empty fields. One unnamed column is usual for the index of a data frame.
    if unnamed > 1 or (unnamed and not any(header[1:])):
        raise LocalError(f"{place} has values in unnamed columns: {_TITLE_REMEDY}; otherwise name them")
    row: dict[str, str | None] = {}
    for column, value in zip_longest(header, fields):
        row[column] = row.get(column) or value
    return row
