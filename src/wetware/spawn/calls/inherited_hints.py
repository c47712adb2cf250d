"""Finds the hints that a method gets from its class, or a generator from its function."""

from __future__ import annotations

import gc
import inspect
from contextlib import suppress
from functools import lru_cache
from types import MethodType
from typing import TYPE_CHECKING, get_args, get_origin

from wetware.base.values.declared_fields import class_of, declared_for, hints_of, specialised, written_hints
from wetware.spawn.calls.reply_forms import ResultHint
from wetware.spawn.calls.signatures import annotated_function, result_hint_of

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.spawn.calls.handles import Conventions

__all__ = ["hint_in_method", "hint_of_generator", "inherited_hint"]


def _bases_of(alias: object) -> Iterator[object]:
    """Yield a class and all its bases, each with the type arguments that its subclasses have given it."""
    yield alias
    kind = class_of(alias)
    for base in vars(kind).get("__orig_bases__", kind.__bases__):
        if isinstance(class_of(base), type) and class_of(base).__module__ != "typing":  # as `Generic[T]`
            yield from _bases_of(specialised(base, alias) if get_origin(base) else base)


def _filled_in(hint: object, alias: object) -> object:
    """Replace a hint's type variables. One that is bound to a record stays, or more fields would be sent."""
    variables = getattr(get_origin(alias), "__parameters__", ())
    arguments = tuple(
        variable if declared_for(None, "", {"": variable}) else argument
        for variable, argument in zip(variables, get_args(alias), strict=False)
    )
    return specialised(hint, class_of(alias)[arguments]) if arguments else hint  # type: ignore[index]


def hint_in_method(hint: object, function: object, alias: object) -> object:
    """Replace the type variables that a method's hint has from the class that defines the method."""
    with suppress(Exception):  # a hint can be any object, and must not fail the call
        for base in _bases_of(alias):
            members = vars(class_of(base)).values() if get_origin(base) else ()
            if any(getattr(each, "__func__", each) is function for each in members):
                return _filled_in(hint, base)
    return hint


@lru_cache(1024)
def inherited_hint(function: object, alias: object, own: ResultHint) -> ResultHint:
    """Return the hint of a method of a class, such as `Users` or `Repository[User]`; by default its `own`."""
    kind = class_of(alias)
    members = [(base, name, each) for base in kind.__mro__ for name, each in vars(base).items()]
    functions = [(base, name, getattr(each, "__func__", each)) for base, name, each in members]
    method = next((name for _, name, each in functions if each is function), None)
    for base, name, each in functions:
        if name == method and "return" in (written := written_hints(annotated := annotated_function(each))):
            hint = (written | hints_of(annotated))["return"]
            for generic in _bases_of(alias):
                if get_origin(generic) is base:
                    hint = _filled_in(hint, generic)
            module = str(getattr(annotated, "__module__", ""))
            found = ResultHint(f"{kind.__module__}.{kind.__qualname__}.{name}", hint, module, own.author)
            return own if found.is_none else found  # an override may well have a result
    return own


def hint_of_generator(generator: object, conventions: Conventions) -> ResultHint | None:
    """Return the hint of the function that has made a generator, or None if the generator has ended."""
    frame = getattr(generator, "gi_frame", None) or getattr(generator, "ag_frame", None)
    # A generator refers to its function, but has no attribute for it.
    for function in gc.get_referents(generator):
        if frame is not None and inspect.isfunction(function) and function.__code__ is frame.f_code:
            first = frame.f_locals.get(frame.f_code.co_varnames[0]) if frame.f_code.co_argcount else None
            with suppress(Exception):  # a hint can be any object, and must not fail the call
                found = result_hint_of(function if first is None else MethodType(function, first))
                hint = found.hint
                # Only a generator that is defined in the method shares its type variables.
                if conventions.method and found.name.startswith(f"{conventions.receiver}.<locals>."):
                    hint = hint_in_method(hint, *conventions.method)
                return ResultHint(found.name, hint, found.module, found.author)
    return None
