"""Small helpers that lay out source text."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable

__all__ = ["docstring", "indent", "join_wrapped"]

MAX_LINE_LENGTH = 110


def indent(lines: Iterable[str], levels: int = 1) -> list[str]:
    """Indent lines by a number of levels."""
    return [("    " * levels + line) if line else "" for line in lines]


def docstring(doc: str) -> list[str]:
    """Format a schema comment as the lines of a docstring."""
    safe = doc.replace("\\", "\\\\").replace('"""', '\\"\\"\\"')
    lines = [line.rstrip() for line in safe.strip().split("\n")]
    if len(lines) == 1:
        line = lines[0]
        return [f'"""{line}{" " if line.endswith(chr(34)) else ""}"""']
    return ['"""' + lines[0], *lines[1:], '"""']


def join_wrapped(head: str, parts: list[str], tail: str, *, level: int = 0) -> list[str]:
    """Join parts with commas between `head` and `tail`, wrapping lines as needed."""
    one = head + ", ".join(parts) + tail
    if len(one) + 4 * level <= MAX_LINE_LENGTH:
        return [one]
    rows: list[str] = []
    for part in parts:
        if rows and len(rows[-1]) + len(part) + 4 * level + 2 <= MAX_LINE_LENGTH:
            rows[-1] += f" {part},"
        else:
            rows.append(f"    {part},")
    return [head, *rows, tail]
