"""Finds the parameters of a function that its decorators supply, such as a database session.

`functools.wraps` makes a wrapper show the inner function's signature, so the wrapper itself must be read.
A parameter counts only if the wrapper does not take it from the caller. In doubt, the signature stays.
"""

from __future__ import annotations

import ast
import inspect
import logging
from contextlib import suppress
from functools import lru_cache
from tokenize import TokenError
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.base.values.declared_fields import signature_of

if TYPE_CHECKING:
    from collections.abc import Callable, Collection
    from types import CodeType, FunctionType

__all__ = ["open_signature", "supplied_names"]

_PARAMETER: Final = inspect.Parameter
_VARIADIC: Final = (_PARAMETER.VAR_POSITIONAL, _PARAMETER.VAR_KEYWORD)


class _Supplied(NamedTuple):
    """The arguments that a wrapper adds. If one of `only_if_absent` has a default, it stays open."""

    positions: Collection[int] = ()
    keywords: Collection[str] = ()
    only_if_absent: Collection[str] = ()


def open_signature(function: Callable[..., object]) -> inspect.Signature:
    """Return the signature with which a function or a method is called."""
    signature = signature_of(function)
    wrapper = _wrapper_of(function)
    if wrapper is None:
        return signature
    parameters = _open_parameters(wrapper)
    if wrapper is not function and parameters and parameters[0].kind not in _VARIADIC:
        del parameters[0]  # self
    return signature.replace(parameters=parameters)


def supplied_names(function: object) -> set[str]:
    """Return the parameters that `open_signature` leaves out."""
    if callable(function) and _wrapper_of(function) is not None:
        with suppress(TypeError, ValueError):  # a tool needs no signature
            return signature_of(function).parameters.keys() - open_signature(function).parameters.keys()
    return set()


def _wrapper_of(function: object) -> object:
    own = function.__func__ if inspect.ismethod(function) else function
    attributes = vars(own) if inspect.isroutine(own) and hasattr(own, "__dict__") else {}
    return own if "__wrapped__" in attributes and "__signature__" not in attributes else None


@lru_cache(256)  # once for each
def _warn_of_open_default(function: str, name: str) -> None:
    logging.getLogger("wetware").warning(
        "a guest can set the argument %r of %s, because its decorator only replaces a default: "
        "to prevent that, remove the parameter's default",
        name,
        function,
    )


def _open_parameters(wrapper: object) -> list[inspect.Parameter]:
    inner = open_signature(vars(wrapper)["__wrapped__"]).parameters
    if not inspect.isfunction(wrapper):  # such as `lru_cache`, which passes its arguments on
        return list(inner.values())
    own = signature_of(wrapper, follow_wrapped=False).parameters
    if own.keys() < inner.keys() and not any(each.kind in _VARIADIC for each in own.values()):
        return list(own.values())
    supplied = _supplied_by(wrapper.__code__, _names_of_inner(wrapper))
    parameters = []
    needs_keywords = False
    for position, each in enumerate(inner.values()):
        is_positional = each.kind <= _PARAMETER.POSITIONAL_OR_KEYWORD
        is_overridable = each.name in supplied.only_if_absent and each.default is not each.empty
        if is_overridable and each.name in supplied.keywords:  # released programs may pass it
            _warn_of_open_default(wrapper.__qualname__, each.name)
        is_named = each.name in supplied.keywords and not is_overridable
        if is_named or (is_positional and position in supplied.positions):
            # A later argument by position would land on the one that is supplied by name.
            needs_keywords |= is_positional and is_named
        elif needs_keywords and is_positional:
            parameters.append(each.replace(kind=_PARAMETER.KEYWORD_ONLY))
        elif not (needs_keywords and each.kind is _PARAMETER.VAR_POSITIONAL):
            parameters.append(each)
    return parameters


def _names_of_inner(wrapper: FunctionType) -> frozenset[str]:
    names = set()
    for name, cell in zip(wrapper.__code__.co_freevars, wrapper.__closure__ or (), strict=True):
        with suppress(ValueError):  # the cell is empty
            if cell.cell_contents is vars(wrapper)["__wrapped__"]:
                names.add(name)
    return frozenset(names)


def _tested_for_absence(node: ast.AST) -> ast.AST | None:
    """Return the call in `kwargs.get("user") is None` or `not kwargs.get("user")`."""
    match node:
        case ast.Compare(call, [ast.Is()], [ast.Constant(None)]) | ast.UnaryOp(ast.Not(), call):
            return call if isinstance(call, ast.Call) and getattr(call.func, "attr", "") == "get" else None
    return None


def _keys_around(merged: ast.Dict, kwargs: str | None) -> tuple[set[str], set[str]]:
    """Return the keys before and after `**kwargs` in a display such as `{"user": user, **kwargs}`."""
    keys = [str(key.value) if isinstance(key, ast.Constant) else "" for key in merged.keys]
    for at, (key, value) in enumerate(zip(merged.keys, merged.values, strict=True)):
        if key is None and isinstance(value, ast.Name) and value.id == kwargs:
            return set(keys[:at]), set(keys[at + 1 :])
    return set(), set()


@lru_cache(256)
def _supplied_by(code: CodeType, inner: frozenset[str]) -> _Supplied:
    """Return what a wrapper adds when it calls one of these variables."""
    positions: set[int] = set()
    keywords: set[str] = set()
    tested: set[str] = set()
    try:
        nodes = list(ast.walk(ast.parse(f"if True:\n{inspect.getsource(code)}")))
    except OSError, SyntaxError, TokenError:
        return _Supplied()
    named, args, kwargs = inspect.getargs(code)
    read: set[str] = set()
    conditions = {_tested_for_absence(node) for node in nodes}
    for node in nodes:
        match node:
            case ast.Name(id=name, ctx=ast.Store()) if name == args:
                return _Supplied()
            case ast.Subscript(ast.Name(name), ast.Constant(str(key)), context) if name == kwargs:
                (keywords if isinstance(context, ast.Store) else read).add(key)
            case ast.Call(ast.Attribute(ast.Name(name), "setdefault"), [ast.Constant(str(key)), _]) if (
                name == kwargs
            ):
                keywords.add(key)
                tested.add(key)
            case ast.Call(ast.Attribute(ast.Name(name), "update"), []) if name == kwargs:
                keywords |= {each.arg for each in node.keywords if each.arg}
            case ast.Call(ast.Attribute(ast.Name(name)), [ast.Constant(str(key)), *_]) if name == kwargs:
                (tested if node in conditions else read).add(key)  # as by `get` or `pop`
            case ast.Dict():
                defaults, fixed = _keys_around(node, kwargs)
                keywords |= defaults | fixed
                tested |= defaults
            case ast.Compare(ast.Constant(str(key)), _, [ast.Name(name)]) if name == kwargs:
                tested.add(key)
            case ast.Call(ast.Name(name)) if name in inner:
                given = [ast.unparse(each) for each in node.args]
                by_name = {each.arg: ast.unparse(each.value) for each in node.keywords if each.arg}
                if args and given[-1:] != [f"*{args}"]:
                    continue
                leading = given[:-1] if args else given
                if {*named} <= {*leading, *by_name.values()} and not any(each[0] == "*" for each in leading):
                    positions |= {at for at, each in enumerate(leading) if each not in named}
                    keywords |= {key for key, each in by_name.items() if each not in named}
    return _Supplied(positions, keywords - read, tested)
