"""The exceptions that a proxy's call raises for its callee, in hosts and in guests.

Invariants:

1. A received name selects only among `_REBUILT_BASES`' built-in classes, and those that the caller has named.
2. A listed exception's fields are sent like results, under the type hints of its listed class.
"""

from __future__ import annotations

import builtins
import sys
from functools import cache
from typing import TYPE_CHECKING, Final, cast

from wetware.base.in_guest import IS_GUEST
from wetware.base.typed_values.packing import SCALAR_TYPES
from wetware.base.values.declared_fields import (
    conversion_of,
    hints_of,
    sent_fields,
    written_hints,
)
from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.errors import LocalError, RemoteError
from wetware.spawn.calls.reply_forms import ResultHint
from wetware.spawn.calls.typed import converting_each

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from wetware.base.steps import Steps

__all__ = [
    "END_IF_FOR_CALLERS",
    "IS_FOR_CALLERS",
    "MAX_TRACEBACK_LENGTH",
    "REPORTED_ERRORS",
    "RefusedHandleError",
    "builtin_error",
    "checked_errors",
    "fields_of",
    "is_rebuilt",
    "listed_class",
    "not_an_object",
    "rebuilding",
    "remote_traceback",
]

REPORTED_ERRORS: Final = (ValueError, LookupError, PermissionError)
"""The exceptions of a function that reach any caller with their class."""
IS_FOR_CALLERS: Final = "_is_for_callers"
"""The attribute of a received exception that says whether any caller would have got its message."""
END_IF_FOR_CALLERS: Final = "\f"
"""Ends the traceback that an actor's creator gets with such a message."""
MAX_TRACEBACK_LENGTH: Final = 8000
_CALLERS_MISTAKES: Final = frozenset(
    {AttributeError, IndexError, KeyError, LookupError, PermissionError, TypeError, ValueError}
)
"""These arrive as they are. Any other class is also a `RemoteError`."""
_REBUILT_BASES: Final = (
    *(ArithmeticError, AssertionError, EOFError, ImportError, NameError, OSError, RuntimeError),
    *_CALLERS_MISTAKES,
)


class NotAnObjectError(UnimplementedError, LocalError):
    """A proxy has called a capability that has a schema."""


class RefusedHandleError(TypeError, LocalError):
    """A receiver does not take a handle. Before 0.4, such an argument raised a `LocalError`."""


def not_an_object(error: UnimplementedError) -> NotAnObjectError:
    """Return the error for a capability that does not implement `HostObject`."""
    return NotAnObjectError(
        f"this capability is not a Python function or object ({error}): if it has a schema, pass its class "
        "to `get` or `capability`, as in `host.capability(name, Journal)`"
    )


def is_rebuilt(raised: str) -> bool:
    """Return whether a caller builds an exception of the built-in class with this name."""
    kind = vars(builtins).get(raised)
    return isinstance(kind, type) and issubclass(kind, _REBUILT_BASES) and kind.__module__ == "builtins"


def builtin_error(raised: str, message: str, is_for_creator: bool = False) -> Exception:
    """Return the exception for the name of a built-in class. Any other name gives a `RuntimeError`.

    With `is_for_creator`, `except RuntimeError` also catches it, unless it is one of the `REPORTED_ERRORS`.
    That is what any other caller gets in its place, and what an actor's creator got before 0.5.
    """
    if not is_rebuilt(raised):
        raised = "RuntimeError"
    kind = vars(builtins)[raised]
    if issubclass(kind, UnicodeError):  # its subclasses cannot be built from a message
        raised = "UnicodeError"
    needs_base = is_for_creator and not issubclass(kind, (*REPORTED_ERRORS, RuntimeError))
    return _class_for(raised, is_runtime_error=needs_base)(message)


@cache
def _class_for(name: str, *, is_runtime_error: bool) -> type[Exception]:
    """Return a built-in class, or one that both it and `except RemoteError` catch."""
    kind: type[Exception] = vars(builtins)[name]
    if kind in _CALLERS_MISTAKES and not is_runtime_error:
        return kind

    def reduce(error: Exception) -> tuple[object, ...]:
        return builtin_error, (name, str(error), True) if is_runtime_error else (name, str(error))

    bases = (kind, RuntimeError, RemoteError) if is_runtime_error else (kind, RemoteError)
    # It has the built-in name, by which hosts recognise a snippet's error.
    return type(name, bases, {"__module__": "builtins", "__reduce__": reduce})


def remote_traceback(text: str) -> RemoteError:
    """Return the cause of an actor's exception. Python prints it, so it must not control a terminal."""
    shown = "".join(each for each in text[-MAX_TRACEBACK_LENGTH:] if each.isprintable() or each == "\n")
    return RemoteError(f"in the actor:\n{shown.rstrip()}")


def checked_errors(errors: Iterable[type[Exception]]) -> tuple[type[Exception], ...]:
    """Return the option `errors` as a tuple. Raises `LocalError`."""
    listed = tuple(errors) if isinstance(errors, list | tuple | set | frozenset) else (None,)
    for kind in listed:
        is_error = isinstance(kind, type) and issubclass(kind, Exception)
        # A base such as `Exception` would show every message, including the confidential ones.
        if not is_error or cast("type", kind).__module__ == "builtins":
            raise LocalError(f"errors must be a list of your own exception classes, not {errors!r:.80}")
    return cast("tuple[type[Exception], ...]", listed)


def fields_of(
    error: Exception, kind: type, converted: Callable[[object, ResultHint], object], *, has_text: bool
) -> tuple[list[object], bool]:
    """Return the converted arguments and fields of an exception, as an instance of its listed class.

    Also return whether its text may be shown. By default, that is the `repr` of its constructor's arguments.
    Without `has_text`, whatever could hold that text is withheld.
    """
    hints = written_hints(kind) | hints_of(kind)
    is_dataclass = conversion_of(kind) == "dataclass"
    names = sent_fields(kind) if is_dataclass else written_hints(kind) or vars(error)
    sender = f"{kind.__module__}.{kind.__qualname__}"
    fields = {
        name: converted(getattr(error, name), ResultHint(sender, hints.get(name, object), kind.__module__))
        for name in names
        if not name.startswith("_") and hasattr(error, name)
    }
    if not has_text:
        return [
            None,
            {name: each for name, each in fields.items() if _is_number(getattr(error, name))},
        ], False
    # The arguments of its own constructor may include values that it keeps private.
    has_constructor = hasattr(type(error).__init__, "__code__")
    withheld = {id(value) for name, value in vars(error).items() if name not in fields}
    is_harmless = all(
        type(each) in SCALAR_TYPES and id(each) not in withheld for each in error.args
    ) and not (has_constructor and len(error.args) > 1)
    arguments = list(error.args) if is_harmless and not has_constructor else None
    return [arguments, fields], is_harmless or hasattr(type(error).__str__, "__code__")


def _is_number(value: object) -> bool:
    return value is None or isinstance(value, int | float)


def listed_class(name: str, errors: Iterable[type[Exception]]) -> type[Exception] | None:
    """Return the exception class of this name that the caller has listed, or that a snippet has defined."""
    own = vars(sys.modules["__main__"]).get(name) if IS_GUEST else None
    for kind in (*errors, own):
        if isinstance(kind, type) and issubclass(kind, Exception) and kind.__name__ == name:
            return kind
    return None


def rebuilding(kind: type[Exception], message: str, sent: object) -> Steps[Exception]:
    """Build a listed exception from the result of `fields_of`. Raises `TypeError` or `ValueError`."""
    match sent:
        case [list() | None as arguments, dict(fields)]:
            pass
        case _:
            raise ValueError(f"the fields of a {kind.__name__} are malformed")
    hints = hints_of(kind)
    error = kind.__new__(kind)  # its constructor may take other arguments than its fields
    # A frozen dataclass refuses `setattr`.
    object.__setattr__(error, "args", (message,) if arguments is None else tuple(arguments))
    for name, value in fields.items():
        # A callee must not replace a method or a constant of the caller's class.
        if type(name) is not str or name.startswith("_") or (name not in hints and hasattr(kind, name)):
            yield 1
            continue
        (converted,) = yield from converting_each([value], [hints.get(name, object)], name)
        object.__setattr__(error, name, converted)
    return error
