"""Translates the magics and shell lines of a notebook cell into calls of `magics.py`.

Invariants:

1. Every line keeps its number.
2. Only the start of a statement is examined, so strings and continued expressions stay intact.
"""

from __future__ import annotations

import ast
import io
import re
import tokenize
from itertools import chain
from typing import Final

from wetware.base.guest_protocol.installation import mentions_pip

__all__ = ["split_after_pip", "translate"]

_MAGICS: Final = "__import__('importlib').import_module('wetware.guest.notebook.magics')"
"""An expression for the module, so that no name is added to the snippet's variables."""
_NOTEBOOK_LINE: Final = re.compile(
    r"(?P<start>[ \t]*(?:[\w.]+(?:, *[\w.]+)* *= *)?)"
    r"(?:(?P<sign>%%?)(?P<name>[A-Za-z]\w*)|!(?!=)"
    r"|(?=(?:python3? -m )?pip3? +(?:install|list|show|freeze)\b))"
    r"(?P<rest>.*)"
)
_WRAPPING_MAGICS: Final = frozenset({"time", "capture"})
"""The cell magics whose body runs as an ordinary snippet."""


def translate(source: str) -> str:
    """Return a cell as Python source. Anything that is not notebook syntax is returned unchanged."""
    lines = io.StringIO(source, newline="").readlines()  # `splitlines` would also split at form feeds
    at = 0
    while at < len(lines):
        if (found := _NOTEBOOK_LINE.match(lines[at])) is None:
            at += _statement_length(lines, at)
            continue
        start, name, rest, first = found["start"], found["name"], found["rest"].strip(), at
        at += 1
        while rest.endswith("\\") and at < len(lines):
            rest, lines[at] = f"{rest[:-1]} {lines[at].strip()}", "\n"
            at += 1
        if found["sign"] != "%%":
            lines[first] = f"{start}{_translate_line(name, rest, assigned='=' in start)}\n"
        elif name in _WRAPPING_MAGICS:
            lines[first] = f"{_MAGICS}.wrap_cell({name!r}, {rest!r})\n"
        else:
            lines[first:] = [f"{_MAGICS}.run_cell({name!r}, {rest!r}, {''.join(lines[at:])!r})\n"]
    return "".join(lines)


def split_after_pip(source: str) -> list[str]:
    """Split a cell after each unindented line that runs pip. Blank lines keep the numbers of the lines."""
    lines = io.StringIO(source, newline="").readlines()
    parts = []
    begin = at = 0
    while at < len(lines):
        if (found := _NOTEBOOK_LINE.match(lines[at])) is None:
            at += _statement_length(lines, at)
            continue
        if found["sign"] == "%%":  # it applies to the whole rest
            break
        is_pip = not lines[at][0].isspace() and mentions_pip(lines[at])
        at += 1
        while lines[at - 1].rstrip().endswith("\\") and at < len(lines):
            at += 1
        if is_pip and at < len(lines):
            parts.append("\n" * begin + "".join(lines[begin:at]))
            begin = at
    return [*parts, "\n" * begin + "".join(lines[begin:])]


def _statement_length(lines: list[str], at: int) -> int:
    """Return the number of lines in the logical line that starts at an index."""
    first = lines[at].lstrip()
    if not first or first.startswith("#"):
        return 1
    rest = chain([first], (lines[each] for each in range(at + 1, len(lines))))
    try:
        tokens = tokenize.generate_tokens(rest.__next__)
        return next((token.start[0] for token in tokens if token.type == tokenize.NEWLINE), 1)
    except tokenize.TokenError, SyntaxError:  # the compiler reports it
        return len(lines) - at


def _translate_line(name: str | None, rest: str, *, assigned: bool) -> str:
    if name is None:
        return f"{_MAGICS}.run_shell({rest!r}, capture={assigned})"
    if name == "time":  # the code stays in place, so that it can await, and assign local variables
        if (expression := _parse(rest, "eval")) is not None:
            return f"{_MAGICS}.Timer().stop(({ast.unparse(expression)}))"
        if _parse(statement := f"with {_MAGICS}.Timer(): {rest}", "exec") is not None:
            return statement
    return f"{_MAGICS}.run_line({name!r}, {rest!r})"


def _parse(source: str, mode: str) -> ast.AST | None:
    try:
        return ast.parse(source, mode=mode)
    except SyntaxError:
        return None
