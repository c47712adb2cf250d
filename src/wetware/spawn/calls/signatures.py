"""Finds the signature and the type hints that a function declares, also behind wrappers, and caches them."""

from __future__ import annotations

import contextlib
import inspect
import types
import typing
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple
from weakref import WeakKeyDictionary

from wetware.base.values.declared_fields import declared_for, hints_of, written_hints
from wetware.spawn.calls.decorated import (
    declaring_function,
    may_wrap,
    open_signature,
    passed_on_from,
    supplied_names,
)
from wetware.spawn.calls.reply_forms import ResultHint

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

__all__ = ["SignatureAndHints", "annotated_function", "check_not_fixed", "declare_results"]
__all__ += ["method_with_bases", "name_of", "result_hint_of", "signature_and_hints"]


class SignatureAndHints(NamedTuple):
    """A function's signature and type hints.

    Attributes:
        positional: The name and type of each parameter, if all of them can be passed by position.
    """

    signature: inspect.Signature
    hints: dict[str, Any]
    positional: tuple[tuple[str, Any], ...] | None


_functions: Final[WeakKeyDictionary[object, SignatureAndHints]] = WeakKeyDictionary()
_methods: Final[WeakKeyDictionary[object, SignatureAndHints]] = WeakKeyDictionary()
"""The declarations of bound methods, by their underlying function."""
_results: Final[WeakKeyDictionary[object, ResultHint]] = WeakKeyDictionary()
"""The functions' own return annotations."""


def _cache_key(function: object) -> object:
    """Return the object to which a function's declarations belong, or None if they cannot be cached."""
    if type(function) is not types.MethodType:
        return function if type(function) is types.FunctionType or type(function) is partial else None
    holder, own = function.__self__, function.__func__
    if type(own) is not types.FunctionType:
        return None
    if own.__name__ != "__call__" or not may_wrap(holder):
        return own
    # The instances of a decorator's class share their `__call__`, but not their hints.
    return holder if type(holder).__eq__ is object.__eq__ and hasattr(holder, "__weakref__") else None


def signature_and_hints(function: Callable[..., Any]) -> SignatureAndHints:
    """Return a function's signature and type hints. They are cached, because inspection is slow."""
    key = _cache_key(function)
    cache = _functions if key is function else _methods
    found = None if key is None else cache.get(key)
    if found is None:
        signature, hints = _declaration_of_function(function)
        is_positional = all(each.kind <= each.POSITIONAL_OR_KEYWORD for each in signature.parameters.values())
        positional = tuple((name, hints.get(name, Any)) for name in signature.parameters)
        found = SignatureAndHints(signature, hints, positional if is_positional else None)
        if key is not None:
            cache[key] = found
    return found


def result_hint_of(function: object) -> ResultHint:
    """Return the hint of a function's results. A method's may come from the bases of its class."""
    key = _cache_key(function)
    own = None if key is None else _results.get(key)
    if own is None:
        annotated = annotated_function(function)
        hints = written_hints(annotated) | hints_of(annotated)
        module = str(getattr(annotated, "__module__", ""))
        author = str(getattr(declaring_function(annotated), "__module__", ""))
        own = ResultHint(name_of(annotated), hints.get("return", object), module, author)
        if key is not None:
            _results[key] = own
    is_generic = isinstance(own.hint, typing.TypeVar) or bool(getattr(own.hint, "__parameters__", False))
    if not (own.hint is object or is_generic) or (method := method_with_bases(function)) is None:
        return own
    from wetware.spawn.calls.inherited_hints import inherited_hint  # most granted classes have no base

    with contextlib.suppress(Exception):  # a class can have any attributes, and its call must not fail
        return inherited_hint(*method, own)
    return own


def declare_results(function: Callable[..., object], hint: ResultHint) -> None:
    """Give a function the result hint of another, to which it passes its calls."""
    _results[function] = hint


def method_with_bases(function: object) -> tuple[object, object] | None:
    """Return a method's function and its class, such as `Repository[User]`, if that class has a base."""
    while isinstance(function, partial):
        function = function.func
    if callable(function) and not inspect.isroutine(function):
        function = function.__call__  # an agent's tool may be any callable object
    if inspect.ismethod(function):
        holder = function.__self__
        kind = holder if isinstance(holder, type) else type(holder)
        if len(kind.__mro__) > 2:
            with contextlib.suppress(Exception):  # an object can have any `__getattr__`
                return function.__func__, getattr(holder, "__dict__", {}).get("__orig_class__", kind)
    return None


def name_of(function: object) -> str:
    """Return a function's name with its module, for a log."""
    if isinstance(function, partial):
        return name_of(function.func)
    named = function if inspect.isroutine(function) else type(function)
    return f"{getattr(named, '__module__', '')}.{getattr(named, '__qualname__', '')}"


def annotated_function(function: object) -> object:
    """Return the function that has the type hints of a callable object, a `partial` or a wrapper."""
    if isinstance(function, partial):
        return annotated_function(function.func)
    own = function if inspect.isroutine(function) or not callable(function) else type(function).__call__
    is_call = inspect.ismethod(function) and function.__func__ is type(function.__self__).__call__
    holder = getattr(function, "__self__", None) if is_call else function
    attributes = getattr(holder, "__dict__", {})  # a proxy has any attribute
    inner = attributes.get("__wrapped__") or (None if is_call else attributes.get("func"))
    inner = inner or passed_on_from(function)
    if callable(inner) and declared_for(own, "return", {}) is None:
        hint = hints_of(own).get("return", Any)
        if hint in (Any, object) or isinstance(hint, typing.TypeVar):  # the wrapper declares nothing itself
            return annotated_function(inner)
    return own


def check_not_fixed(function: object, named: Mapping[str, object]) -> None:
    """Raise `TypeError` if a call would replace what a `partial` or a decorator supplies, such as a user."""
    for name in supplied_names(function) if named else ():
        if name in named:
            raise TypeError(f"the host has fixed the argument {name!r}: leave it out")


def _declaration_of_function(function: Callable[..., object]) -> tuple[inspect.Signature, dict[str, object]]:
    """Return the parameters that a caller sets, and the hints. Only theirs must be resolved."""
    signature = open_signature(function)
    target = declaring_function(function)
    hints = hints_of(target)
    for name, hint in () if isinstance(function, partial) else written_hints(target).items():
        if name in signature.parameters and name not in hints and not hasattr(target, "__no_type_check__"):
            raise TypeError(
                f"a type hint of the host's function cannot be resolved at run time: {name}: {hint}; "
                "import it outside `if TYPE_CHECKING`"
            )
    return signature, hints
