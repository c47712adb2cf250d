"""Extracts the source of a plain function, so that it can run in a sandbox without the rest of its module.

Invariants:

1. A function that depends on module globals, closure variables or a decorator is rejected before it is sent,
   and the error names the dependency. This includes names used in default values.
2. The source is sent unchanged, which preserves traceback lines and multi-line strings.
"""

from __future__ import annotations
import __future__

import ast
import builtins
import contextlib
import inspect
import io
import tokenize
from itertools import pairwise
from typing import TYPE_CHECKING, Any, Final

from wetware.base.values.declared_fields import signature_of
from wetware.errors import LocalError
from wetware.spawn.sent_source.module_source import global_names
from wetware.spawn.sent_source.newer_python import newer_feature

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

__all__ = ["ITEM_VARIABLE", "CheckedSource", "last_function_name", "source_of", "source_with_call"]

ITEM_VARIABLE: Final = "item"
"""The variable that holds the current item when the same source is run over many items."""


def source_with_call(function: Callable[..., Any], argument: str, given: Collection[str] = ()) -> str:
    """Return source code that defines and calls `function`, and evaluates to the call's result.

    Args:
        function: A `def` or `async def` function.
        argument: The name of the variable to pass to the function.
        given: The names of the other variables that the sandbox defines.

    Raises:
        LocalError: See `source_of`.
    """
    source = source_of(function, [argument, *given])
    try:
        signature_of(function).bind(None)
    except TypeError:
        raise LocalError(
            f"{function.__name__} is called with one argument, the {argument}: give it one parameter, "
            "and pass several values as a list or a dictionary"
        ) from None
    call = f"{function.__name__}({argument})"
    return f"{source}\n{f'await {call}' if inspect.iscoroutinefunction(function) else call}"


def source_of(function: Callable[..., Any], given: Collection[str] = ()) -> str:
    """Return the source that defines `function`.

    Args:
        function: A `def` or `async def` function.
        given: The names of the variables that the sandbox defines.

    Raises:
        LocalError: The source is unavailable, or the function is not self-contained.
    """
    name = getattr(function, "__name__", "")
    if not inspect.isfunction(function) or not name.isidentifier():
        raise LocalError(f"{function!r} is not a plain function: define it with `def`, or pass source code")
    try:
        source = inspect.getsource(function)
    except OSError, TypeError:
        raise LocalError(
            f"cannot find the source of {name}: define it in a file, or pass source code"
        ) from None
    if source[:1].isspace():
        source = f"if True:\n{source}"  # dedenting would change multi-line strings
    tree = ast.parse(source)
    defined = next(
        node for node in ast.walk(tree) if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)
    )
    if defined.decorator_list:
        raise LocalError(
            f"{name} has a decorator, and decorators cannot be sent to the sandbox: pass an undecorated "
            "function"
        )
    if outer := function.__code__.co_freevars:
        raise LocalError(f"{name} uses {outer[0]!r} from an enclosing function: pass it in `values`")
    flags = __future__.annotations.compiler_flag
    compiled = compile(tree, "<function>", "exec", flags, dont_inherit=True)
    if problem := newer_feature(tree, global_names(compiled) - {*given, *function.__globals__}):
        raise LocalError(f"cannot send {name}, because {problem}")
    missing = global_names(compiled) - {name, "__annotations__", *given, *dir(builtins)}
    if missing := missing & (function.__globals__.keys() | global_names(compiled, nested=False)):
        raise LocalError(
            f"{name} uses {', '.join(map(repr, sorted(missing)))} from its module, but the module is not "
            "sent to the sandbox: import or define it in the function, or pass it in `values` or "
            "`capabilities`"
        )
    return source


class CheckedSource(str):
    """Source that a guest has compiled. It may use syntax that this Python lacks."""

    __slots__ = ()


def _last_function_in_tokens(source: str) -> str:
    """Return the name of the last top-level function, or "", without parsing the source."""
    with contextlib.suppress(SyntaxError, tokenize.TokenError):
        name, depth = "", 0
        for token, following in pairwise(tokenize.generate_tokens(io.StringIO(source).readline)):
            depth += (token.type == tokenize.INDENT) - (token.type == tokenize.DEDENT)
            if (token.type, token.string, depth) == (tokenize.NAME, "def", 0):
                name = following.string
        return name
    return ""


def last_function_name(source: str) -> str:
    """Return the name of the last function in `source`. Raises `LocalError` if there is none."""
    try:
        defined = [
            node.name
            for node in ast.parse(source.removeprefix("\ufeff")).body
            if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)
        ]
    except SyntaxError as error:
        if isinstance(source, CheckedSource) and (name := _last_function_in_tokens(source)):
            return name
        raise LocalError(f"the source has an error in line {error.lineno}: {error.msg}") from None
    if not defined:
        raise LocalError("the source defines no function: write one with `def` or `async def`")
    return defined[-1]
