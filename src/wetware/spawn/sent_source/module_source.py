"""Finds the statements of a module that bind a name, and the global names that a statement reads."""

from __future__ import annotations

import ast
import inspect
import io
import linecache
import sys
from functools import lru_cache
from pathlib import PurePath
from types import FunctionType
from typing import TYPE_CHECKING, Final, NamedTuple, cast
from weakref import WeakKeyDictionary

if TYPE_CHECKING:
    from collections.abc import Iterator
    from types import CodeType, ModuleType

__all__ = ["DEFINITIONS", "Statement", "global_names", "own_codes", "statements_of"]

DEFINITIONS: Final = (ast.ClassDef, ast.FunctionDef, ast.AsyncFunctionDef)

_kept: Final[WeakKeyDictionary[ModuleType, tuple[object, str, tuple[Statement, ...]]]] = WeakKeyDictionary()
"""Each module's `__spec__`, `__file__` and statements. Running it again replaces one of the first two."""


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
        lines = range(self.first_line, (self.node.end_lineno or 0) + 1)
        file = PurePath(self.file).name  # cached code may have been compiled in another directory
        codes = own_codes(value)
        return any(code.co_firstlineno in lines and PurePath(code.co_filename).name == file for code in codes)

    def names_read(self) -> set[str]:
        """Return the global names that it reads, including those in quoted type hints."""
        tree = ast.Module([self.node], [])
        found = global_names(compile(tree, self.file, "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT, True))
        for node in ast.walk(tree):
            for field in ("annotation", "returns"):
                found.update(_quoted_names(getattr(node, field, None)))
        return found


def own_codes(value: object) -> list[CodeType]:
    """Return the code of a function, or of a class's methods, without that of their decorators."""
    members = vars(value).values() if isinstance(value, type) else [value]
    kinds = (FunctionType, classmethod, staticmethod)
    functions = [inspect.unwrap(cast("FunctionType", each)) for each in members if isinstance(each, kinds)]
    return [each.__code__ for each in functions if inspect.isfunction(each)]


def statements_of(module: ModuleType) -> list[Statement]:
    """Return a module's statements in order. Without a file, those of `python -c` or of all snippets.

    A file is read once each time its module runs, so later edits have no effect.
    """
    if file := vars(module).get("__file__"):
        spec = vars(module).get("__spec__")
        kept_spec, kept_file, statements = _kept.get(module, (None, "", ()))
        if not statements or kept_spec is not spec or kept_file is not file:
            linecache.checkcache(file)
            statements = _parsed(file, tuple(linecache.getlines(file, vars(module))))
            _kept[module] = spec, file, statements
        return [*statements]
    if module.__name__ == "__main__" and sys.argv[:1] == ["-c"] and len(sys.orig_argv) > len(sys.argv):
        command = sys.orig_argv[-len(sys.argv)]
        return [*_parsed("<string>", tuple(io.StringIO(command, None)))]
    cells = [(name, entry) for name, entry in list(linecache.cache.items()) if entry[1:2] == (None,)]
    return [each for name, _ in cells for each in _parsed(name, tuple(linecache.getlines(name)))]


@lru_cache(64)
def _parsed(file: str, lines: tuple[str, ...]) -> tuple[Statement, ...]:
    try:
        tree = ast.parse("".join(lines), file)
    except SyntaxError, ValueError:  # a failed snippet, or a cell with magics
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
            except SyntaxError, ValueError:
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
