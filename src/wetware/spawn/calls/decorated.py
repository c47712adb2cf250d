"""Looks through a function's decorators: for its type hints, and for the parameters that they supply.

A decorator's *wrapper* is a function, or an object with `__call__`. It names the inner function in
`__wrapped__`, or else must pass all its arguments on to just one function. A wrapper shows nothing of what it
adds, such as a database session, so its source must be read. A parameter counts as supplied only if the
wrapper does not take it from the caller. In doubt, the signature stays.
"""

from __future__ import annotations

import ast
import inspect
import re
from contextlib import suppress
from functools import lru_cache, partial
from tokenize import TokenError
from types import FunctionType
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.base.values.declared_fields import signature_of, written_hints

if TYPE_CHECKING:
    from collections.abc import Callable, Collection
    from types import CodeType

    _Function = Callable[..., object]

__all__ = ["declaring_function", "may_wrap", "open_signature", "passed_on_from", "supplied_names"]

_PARAMETER: Final = inspect.Parameter
_VARIADIC: Final = (_PARAMETER.VAR_POSITIONAL, _PARAMETER.VAR_KEYWORD)
_VARIADIC_CODE: Final = inspect.CO_VARARGS | inspect.CO_VARKEYWORDS


class _Reading(NamedTuple):
    """What a wrapper's source shows.

    Attributes:
        positions, keywords: The arguments that it adds.
        takes: The keywords that it reads itself.
        callees: The names of the inner function that it calls with all its arguments.
        returns_result: Whether it returns nothing but the result of such a call.
        converts: Whether it assigns to one of its named parameters.
    """

    positions: Collection[int] = ()
    keywords: Collection[str] = ()
    takes: Collection[str] = ()
    callees: Collection[str] = ()
    returns_result: bool = False
    converts: bool = False


class _Wrapper(NamedTuple):
    """One decorator.

    Attributes:
        own: Its function, or its `__call__` as a method; None if that is native, as for `lru_cache`.
    """

    own: _Function | None
    inner: _Function
    reading: _Reading = _Reading()


def open_signature(function: _Function) -> inspect.Signature:
    """Return the signature with which a function or a method is called."""
    if isinstance(function, partial):
        return _signature_of_partial(function)
    if (wrapper := _wrapper_of(function)) is None:
        return signature_of(function)
    inner = open_signature(wrapper.inner)
    parameters = _open_parameters(wrapper, inner)
    if inspect.ismethod(_object_behind(function)) and parameters and parameters[0].kind not in _VARIADIC:
        del parameters[0]  # self
    return inner.replace(parameters=parameters)


def supplied_names(function: object) -> set[str]:
    """Return the keywords that a `partial` or a decorator supplies, at any depth."""
    if isinstance(function, partial):
        return {*function.keywords, *supplied_names(function.func)}
    if not callable(function) or (wrapper := _wrapper_of(function, with_own_signature=True)) is None:
        return set()
    names = {*wrapper.reading.keywords, *supplied_names(wrapper.inner)}  # the function may take any keyword
    with suppress(TypeError, ValueError):  # a built-in function may have no signature
        inner = open_signature(wrapper.inner)
        names |= inner.parameters.keys() - {each.name for each in _open_parameters(wrapper, inner)}
    return names


def declaring_function(function: object) -> object:
    """Return the function that has the type hints of a callable's parameters."""
    if isinstance(function, partial):
        return declaring_function(function.func)
    wrapper = _wrapper_of(function)
    has_copied_hints = inspect.isfunction(getattr(function, "__func__", function)) and hasattr(
        function, "__wrapped__"
    )
    if wrapper is not None and not (has_copied_hints and written_hints(function)):
        return declaring_function(wrapper.inner)
    return function if inspect.isroutine(function) else type(function).__call__


def passed_on_from(function: object) -> object:
    """Return the inner function whose result a wrapper returns unchanged, or None."""
    wrapper = _wrapper_of(function)
    return wrapper.inner if wrapper is not None and wrapper.reading.returns_result else None


def may_wrap(holder: object) -> bool:
    """Return False if a callable object is no decorator. This is quick."""
    code = getattr(type(holder).__call__, "__code__", None)
    return code is None or bool(code.co_flags & inspect.CO_VARARGS) or "__wrapped__" in _attributes_of(holder)


def _attributes_of(holder: object) -> dict[str, object]:
    return found if type(found := getattr(holder, "__dict__", None)) is dict else {}


def _object_behind(function: object) -> object:
    """Return the callable object of which a function is the method `__call__`, or else the function."""
    is_call = inspect.ismethod(function) and function.__func__ is type(function.__self__).__call__
    return function.__self__ if inspect.ismethod(function) and is_call else function


def _wrapper_of(function: object, *, with_own_signature: bool = False) -> _Wrapper | None:
    """Return a callable's outermost decorator. One whose parameters are its own counts only if asked for."""
    holder = _object_behind(function)
    holder = holder.__func__ if inspect.ismethod(holder) else holder
    attributes = _attributes_of(holder)
    if "__signature__" in attributes or isinstance(holder, type | partial):
        return None
    named = attributes.get("__wrapped__")
    own: _Function
    if type(holder) is FunctionType:
        own, code, variables = holder, holder.__code__, _closure_of(holder)
    elif callable(holder) and type(method := type(holder).__call__) is FunctionType:
        own, code = holder.__call__, method.__code__
        if not code.co_flags & _VARIADIC_CODE and written_hints(method).keys() - {"return"}:
            return None  # it declares its own parameters
        variables = _functions_in(holder, code)
    else:
        return _Wrapper(None, named) if callable(named) else None
    skipped = int(own is not holder)  # self
    if callable(named):
        names = frozenset(name for name, each in variables.items() if each is named)
        return _Wrapper(own, named, _read(code, names, skipped))
    candidates = frozenset(name for name, each in variables.items() if each is not holder)
    if not (candidates and code.co_flags & inspect.CO_VARARGS) or code.co_name == "<lambda>":
        return None
    reading = _read(code, candidates, skipped)
    if len(reading.callees) != 1 or inspect.isclass(inner := variables[min(reading.callees)]):
        return None
    has_own_types = reading.converts or not written_hints(own).keys().isdisjoint(inspect.getargs(code).args)
    with suppress(TypeError, ValueError):  # as above
        if with_own_signature or not (
            has_own_types or {*reading.takes} - signature_of(inner).parameters.keys()
        ):
            return _Wrapper(own, inner, reading)
    return None


def _closure_of(function: FunctionType) -> dict[str, _Function]:
    variables = {}
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        with suppress(ValueError):  # the cell is empty
            if callable(cell.cell_contents):
                variables[name] = cell.cell_contents
    return variables


def _functions_in(holder: object, code: CodeType) -> dict[str, _Function]:
    """Return the callable attributes of an object that its method uses, as that method writes them."""
    variables = {}
    for name in code.co_names:
        is_slot = inspect.ismemberdescriptor(getattr(type(holder), name, None))
        if callable(value := getattr(holder, name, None) if is_slot else _attributes_of(holder).get(name)):
            variables[f"{code.co_varnames[0]}.{re.sub(r'^_[^_]\w*?(?=__)', '', name)}"] = value  # unmangled
    return variables


def _signature_of_partial(function: partial[object]) -> inspect.Signature:
    def declaration() -> object: ...

    try:
        vars(declaration)["__signature__"] = open_signature(function.func)
        signature = signature_of(partial(declaration, *function.args, **function.keywords))
    except ValueError:  # some built-in functions have none
        return signature_of(function.__call__)
    return signature.replace(
        parameters=[each for each in signature.parameters.values() if each.name not in function.keywords]
    )


def _open_parameters(wrapper: _Wrapper, signature: inspect.Signature) -> list[inspect.Parameter]:
    inner = signature.parameters
    if wrapper.own is None:
        return list(inner.values())
    own = signature_of(wrapper.own, follow_wrapped=False).parameters
    if own.keys() < inner.keys() and not any(each.kind in _VARIADIC for each in own.values()):
        return list(own.values())
    parameters = []
    needs_keywords = False
    for position, each in enumerate(inner.values()):
        is_positional = each.kind <= _PARAMETER.POSITIONAL_OR_KEYWORD
        is_named = each.name in wrapper.reading.keywords
        if is_named or (is_positional and position in wrapper.reading.positions):
            # A later argument by position would land on the one that is supplied by name.
            needs_keywords |= is_positional and is_named
        elif needs_keywords and is_positional:
            parameters.append(each.replace(kind=_PARAMETER.KEYWORD_ONLY))
        elif not (needs_keywords and each.kind is _PARAMETER.VAR_POSITIONAL):
            parameters.append(each)
    return parameters


def _tested_for_absence(node: ast.AST) -> ast.AST | None:
    """Return the call in `kwargs.get("user") is None` or `not kwargs.get("user")`."""
    match node:
        case ast.Compare(call, [ast.Is()], [ast.Constant(None)]) | ast.UnaryOp(ast.Not(), call):
            return call if isinstance(call, ast.Call) and getattr(call.func, "attr", "") == "get" else None
    return None


def _keys_beside(merged: ast.Dict, kwargs: str | None) -> set[str]:
    """Return the keys that a display such as `{"user": user, **kwargs}` adds."""
    pairs = list(zip(merged.keys, merged.values, strict=True))
    if any(key is None and isinstance(value, ast.Name) and value.id == kwargs for key, value in pairs):
        return {str(key.value) for key, _ in pairs if isinstance(key, ast.Constant)}
    return set()


def _returns_only(calls: Collection[ast.AST], nodes: Collection[ast.AST]) -> bool:
    """Return whether each `return` has one of these calls, or a variable that only they are assigned to."""
    results = {*calls, *(each for each in nodes if isinstance(each, ast.Await) and each.value in calls)}
    assigned = {each.targets[0] for each in nodes if isinstance(each, ast.Assign) and each.value in results}
    stores = [each for each in nodes if isinstance(each, ast.Name) and isinstance(each.ctx, ast.Store)]
    names = {each.id for each in stores} - {each.id for each in stores if each not in assigned}
    returned = [each.value for each in nodes if isinstance(each, ast.Return) and each.value is not None]
    return bool(returned) and all(each in results or getattr(each, "id", "") in names for each in returned)


@lru_cache(256)
def _read(code: CodeType, inner: frozenset[str], skipped: int) -> _Reading:
    """Read a wrapper that calls one of these variables. It does not pass its first `skipped` parameters."""
    positions: set[int] = set()
    keywords: set[str] = set()
    calls: dict[ast.AST, str] = {}
    try:
        nodes = list(ast.walk(ast.parse(f"if True:\n{inspect.getsource(code)}")))
    except OSError, SyntaxError, TokenError:
        return _Reading()
    named, args, kwargs = inspect.getargs(code)
    del named[:skipped]
    read: set[str] = set()
    conditions = {_tested_for_absence(node) for node in nodes}
    for node in nodes:
        match node:
            case ast.Name(id=name, ctx=ast.Store()) if name == args:
                return _Reading()
            case ast.Subscript(ast.Name(name), ast.Constant(str(key)), context) if name == kwargs:
                (keywords if isinstance(context, ast.Store) else read).add(key)
            case ast.Call(ast.Attribute(ast.Name(name), "setdefault"), [ast.Constant(str(key)), _]) if (
                name == kwargs
            ):
                keywords.add(key)
            case ast.Call(ast.Attribute(ast.Name(name), "update"), []) if name == kwargs:
                keywords |= {each.arg for each in node.keywords if each.arg}
            case ast.Call(ast.Attribute(ast.Name(name)), [ast.Constant(str(key)), *_]) if name == kwargs:
                if node not in conditions:
                    read.add(key)  # as by `get` or `pop`
            case ast.Dict():
                keywords |= _keys_beside(node, kwargs)
            case ast.Call(callee) if ast.unparse(callee) in inner:
                given = [ast.unparse(each) for each in node.args]
                by_name = {each.arg: ast.unparse(each.value) for each in node.keywords if each.arg}
                if args and given[-1:] != [f"*{args}"]:
                    continue
                leading = given[:-1] if args else given
                if {*named} <= {*leading, *by_name.values()} and not any(each[0] == "*" for each in leading):
                    positions |= {at for at, each in enumerate(leading) if each not in named}
                    keywords |= {key for key, each in by_name.items() if each not in named}
                    calls[node] = ast.unparse(callee)
    converts = any(
        isinstance(each, ast.Name) and isinstance(each.ctx, ast.Store) and each.id in named for each in nodes
    )
    return _Reading(
        positions, keywords - read, read, {*calls.values()}, _returns_only(calls, nodes), converts
    )
