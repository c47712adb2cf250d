"""Finds a syntax error in a Python program without running it. This file is also run as a guest's source."""

from __future__ import annotations

import ast
import warnings
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterator

__all__ = ["first_syntax_error"]


def first_syntax_error(files: dict[str, bytes], roots: list[str], *, is_snippet: bool) -> str:
    """Describe an error in the files `roots` or in the `files` that they import. Return "" if there is none.

    Other files are not compiled: a working program may contain templates, or code for another Python.
    """
    unseen, pending = dict(files), list(roots)
    while pending:
        if (source := unseen.pop(name := pending.pop(), None)) is None:
            continue
        try:
            with warnings.catch_warnings(action="ignore"):
                if is_snippet:
                    from wetware.guest.notebook.translation import translate

                    text = translate(source.decode())
                    compile(text, name, "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT, dont_inherit=True)
                else:
                    compile(tree := ast.parse(source, name), name, "exec", dont_inherit=True)
                    pending += _imported_files(tree, name.split("/"))
        except SyntaxError as error:
            return f"{name}, line {error.lineno or 1}: {error.msg}"
        except ValueError as error:
            return f"{name}: {error}"
    return ""


def _imported_files(node: ast.AST, path: list[str]) -> Iterator[str]:
    """Yield the files that the imports in a statement could load, except for conditional imports."""
    if isinstance(node, ast.Import | ast.ImportFrom):
        base = []
        if isinstance(node, ast.ImportFrom):
            base = path[: -node.level] + (node.module.split(".") if node.module else [])
        for alias in node.names:
            parts = base + alias.name.split(".")
            for count in range(1, len(parts) + 1):
                yield from ("/".join(parts[:count]) + end for end in (".py", "/__init__.py"))
    elif "__main__" in ast.unparse(node.test) if isinstance(node, ast.If) else not isinstance(node, ast.Try):
        for statement in getattr(node, "body", ()):
            yield from _imported_files(statement, path)
