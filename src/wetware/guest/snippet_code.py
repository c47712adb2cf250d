"""Compiles a snippet so that its last expression gives a value."""

from __future__ import annotations

import ast
import inspect
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from types import CodeType

__all__ = ["VALUE_VARIABLE", "compile_snippet"]

VALUE_VARIABLE: Final = "__value__"
_TOP_LEVEL_AWAIT_FLAG: Final = ast.PyCF_ALLOW_TOP_LEVEL_AWAIT
_COROUTINE_FLAG: Final = inspect.CO_COROUTINE


def compile_snippet(source: str, name: str) -> list[CodeType]:
    """Compile a snippet into code objects. The last one evaluates the snippet's final expression.

    If the snippet cannot be split, the single code object stores the expression's value in the variable named
    by `VALUE_VARIABLE`.
    """
    return _compile_last_line_separately(source, name) or [
        _compile_with_last_expression_assigned(source, name)
    ]


def _compile_last_line_separately(source: str, name: str) -> list[CodeType]:
    """Compile a snippet's last line separately if that line is an expression, or else return [].

    This is the common case, and is three times as fast as rewriting the AST.
    """
    before, newline, last = source.rstrip().rpartition("\n")
    if not last or last[0] in " \t\f#" or " = " in last or before.endswith("\\"):
        return []
    try:
        code = compile(
            "\n" * before.count("\n") + newline + last, name, "eval", _TOP_LEVEL_AWAIT_FLAG, dont_inherit=True
        )
        if not before:
            return [code]
        first = compile(before + "\n", name, "exec", _TOP_LEVEL_AWAIT_FLAG, dont_inherit=True)
    except SyntaxError:  # the line continues an earlier one, or is not an expression
        return []
    # Do not split if the first part awaits: its tasks would be cancelled before the last line runs.
    return [] if first.co_flags & _COROUTINE_FLAG else [first, code]


def _compile_with_last_expression_assigned(source: str, name: str) -> CodeType:
    tree = ast.parse(source, name)
    if tree.body and isinstance(last := tree.body[-1], ast.Expr):
        target = ast.copy_location(ast.Name(VALUE_VARIABLE, ast.Store()), last)
        tree.body[-1] = ast.copy_location(ast.Assign([target], last.value), last)
    code: CodeType = compile(tree, name, "exec", _TOP_LEVEL_AWAIT_FLAG, dont_inherit=True)
    return code
