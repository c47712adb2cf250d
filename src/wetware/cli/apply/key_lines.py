"""Finds the line of each key in a TOML document, which `tomllib` does not report."""

from __future__ import annotations

import tomllib
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator

__all__ = ["KeyPath", "key_lines"]

KeyPath = tuple[str, ...]


def key_lines(text: str) -> dict[KeyPath, int]:
    """Return the line of the first statement that mentions each key or table of a valid document."""
    found: dict[KeyPath, int] = {}
    table: KeyPath = ()
    lines, first = text.split("\n"), 0
    for last in range(len(lines)):
        try:
            statement = tomllib.loads("\n".join(lines[first : last + 1]))
        except tomllib.TOMLDecodeError:  # the value continues on the next line
            continue
        is_header = lines[first].lstrip().startswith("[")
        for path in _paths(statement, () if is_header else table):
            found.setdefault(path, first + 1)
            if is_header:
                table = path
        first = last + 1
    return found


def _paths(value: object, parent: KeyPath) -> Iterator[KeyPath]:
    if isinstance(value, dict):
        for key, inner in value.items():
            yield (*parent, key)
            yield from _paths(inner, (*parent, key))
