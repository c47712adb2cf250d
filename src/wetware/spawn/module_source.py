"""Finds the statements of a module that bind a name, and the global names that a statement reads."""

from __future__ import annotations

import ast
import inspect
import io
import linecache
import sys
from functools import lru_cache
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterator
    from types import CodeType, ModuleType

__all__ = ["DEFINITIONS", "Statement", "global_names", "statements_of"]

DEFINITIONS: Final = (ast.ClassDef, ast.FunctionDef, ast.AsyncFunctionDef)


class Statement(NamedTuple):
    """A simple statement or a definition that runs in a module's scope, perhaps inside an `if` or a `try`.

    Attributes:
        file: The name of its file or snippet.
        lines: All lines of that file.
    """

    node: ast.stmt
    file: str
    lines: tuple[str, ...]

    @property
    def first_line(self) -> int:
        """The number of its first line, which may be a decorator's."""
        decorators = self.node.decorator_list if isinstance(self.node, DEFINITIONS) else []
        return decorators[0].lineno if decorators else self.node.lineno

    @property
    def text(self) -> str:
        """Its source. A definition is unchanged, which preserves traceback lines and multi-line strings."""
        if not isinstance(self.node, DEFINITIONS):
            return ast.unparse(self.node)
        text = "".join(self.lines[self.first_line - 1 : self.node.end_lineno]).rstrip("\n")
        return f"if True:\n{text}" if self.node.col_offset else text

    def assigns(self, name: str) -> bool:
        """Return whether it defines or assigns a name."""
        node = self.node
        if isinstance(node, DEFINITIONS):
            return node.name == name
        targets = getattr(node, "targets", None) or [getattr(node, "target", getattr(node, "name", None))]
        has_value = getattr(node, "value", None) is not None
        return has_value and any(isinstance(each, ast.Name) and each.id == name for each in targets)

    def amends(self, name: str) -> bool:
        """Return whether it has the form `name = cache(name)`, `name.limit = 5` or `name.register(…)`."""
        node = self.node
        if isinstance(node, DEFINITIONS):
            parts = [each.func if isinstance(each, ast.Call) else each for each in node.decorator_list]
        elif self.assigns(name):
            return name in self.names_read()
        elif isinstance(node, ast.Expr) and isinstance(node.value, ast.Call):
            return ast.unparse(node.value.func) == f"{name}.register"
        else:
            parts = node.targets if isinstance(node, ast.Assign) else []
        return any(isinstance(each, ast.Attribute) and ast.unparse(each.value) == name for each in parts)

    def has_code_of(self, value: object) -> bool:
        """Return whether a function, or a method of a class, was compiled from it."""
        members = vars(value).values() if isinstance(value, type) else [value]
        lines = range(self.first_line, (self.node.end_lineno or 0) + 1)
        codes = [inspect.unwrap(each).__code__ for each in members if inspect.isfunction(each)]
        return any(code.co_filename == self.file and code.co_firstlineno in lines for code in codes)

    def names_read(self) -> set[str]:
        """Return the global names that it reads, including those in quoted type hints."""
        tree = ast.Module([self.node], [])
        found = global_names(compile(tree, self.file, "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT, True))
        for node in ast.walk(tree):
            for field in ("annotation", "returns"):
                found.update(_quoted_names(getattr(node, field, None)))
        return found


def statements_of(module: ModuleType) -> list[Statement]:
    """Return a module's statements in order. Without a file, those of `python -c` or of all snippets."""
    if file := vars(module).get("__file__"):
        linecache.checkcache(file)
        return [*_parsed(file, tuple(linecache.getlines(file, vars(module))))]
    if module.__name__ == "__main__" and sys.argv[:1] == ["-c"] and len(sys.orig_argv) > len(sys.argv):
        command = sys.orig_argv[-len(sys.argv)]
        return [*_parsed("<string>", tuple(io.StringIO(command, None)))]
    cells = [(name, entry) for name, entry in list(linecache.cache.items()) if entry[1:2] == (None,)]
    return [each for name, _ in cells for each in _parsed(name, tuple(linecache.getlines(name)))]


@lru_cache(64)
def _parsed(file: str, lines: tuple[str, ...]) -> tuple[Statement, ...]:
    try:
        tree = ast.parse("".join(lines), file)
    except (SyntaxError, ValueError):  # a failed snippet, or a cell with magics
        return ()
    return tuple(Statement(node, file, lines) for node in _in_module_scope(tree))


def _in_module_scope(parent: ast.AST) -> Iterator[ast.stmt]:
    for node in ast.iter_child_nodes(parent):
        if not isinstance(node, DEFINITIONS) and (hasattr(node, "body") or hasattr(node, "cases")):
            yield from _in_module_scope(node)
        elif isinstance(node, ast.stmt):
            yield node


def _quoted_names(hint: ast.AST | None) -> Iterator[str]:
    match hint:
        case ast.Constant(str(text)):
            try:
                inner = ast.parse(text, mode="eval")
            except (SyntaxError, ValueError):
                return
            yield from (node.id for node in ast.walk(inner) if isinstance(node, ast.Name))
        case ast.Subscript(ast.Name("Literal" | "Annotated") | ast.Attribute(_, "Literal" | "Annotated")):
            pass  # their strings are data
        case ast.AST():
            for part in ast.iter_child_nodes(hint):
                yield from _quoted_names(part)


def global_names(code: CodeType, *, nested: bool = True) -> set[str]:
    """Return the global names that `code` reads."""
    import dis

    loads = ("LOAD_GLOBAL", "LOAD_NAME", "LOAD_FROM_DICT_OR_GLOBALS")
    found = {str(step.argval) for step in dis.get_instructions(code) if step.opname in loads}
    for inner in code.co_consts if nested else ():
        if inspect.iscode(inner):
            found |= global_names(inner)
    return found
