"""Shows an actor's class to completion, `help` and `inspect.signature`, in its creator's program."""

from __future__ import annotations

import inspect
import textwrap
from contextlib import suppress

from wetware.spawn.calls.offered_methods import offered_methods
from wetware.spawn.calls.proxy_method import ProxyMethod

__all__ = ["ActorDoc", "ActorMethod", "method_names"]


def method_names(kind: type) -> list[str]:
    """Return the names of the public methods that an actor of this class offers."""
    return [name for name in offered_methods(kind, ()) if not name.startswith("_")]


def _bound(kind: type, name: str) -> object:
    """Return a method as an instance would have it, or None. No instance exists in this program."""
    if name in method_names(kind):
        member = inspect.getattr_static(kind, name)
        with suppress(AttributeError, TypeError):  # a built-in method binds only to its own class
            return member.__get__(object(), kind)
    return None


def _signature(method: object) -> inspect.Signature | None:
    with suppress(ValueError, NameError):  # this evaluates the type hints
        return inspect.signature(method) if callable(method) else None
    return None


def _docstring(method: object) -> str | None:
    return None if method is None else inspect.getdoc(method)


class ActorMethod(ProxyMethod):
    """A method of an actor, which has the signature and the docstring of its class's."""

    def _original(self) -> object:
        actor, name = self.args
        return _bound(actor._actor_class, name)  # noqa: SLF001 - an actor has no public attribute

    @property
    def __signature__(self) -> inspect.Signature | None:
        return _signature(self._original())

    @property
    def __doc__(self) -> str | None:  # type: ignore[override]  # `help` reads it from the instance
        return _docstring(self._original())

    def __repr__(self) -> str:
        return f"<method {self.args[1]}{self.__signature__ or ''} of an actor, which must be called>"


class ActorDoc:
    """The `__doc__` of a proxy class. For an instance, it describes the actor's class instead."""

    def __init__(self, own: str | None) -> None:
        self._own = own

    def __get__(self, actor: object, _owner: type) -> str | None:
        kind = getattr(actor, "_actor_class", None)
        if kind is None:
            return self._own
        parts = [f"An actor of the class {kind.__name__}.", inspect.cleandoc(kind.__doc__ or "")]
        for name in method_names(kind):
            method = _bound(kind, name)
            text = textwrap.indent(_docstring(method) or "", "    ")
            parts.append(f"{name}{_signature(method) or '(...)'}\n{text}".rstrip())
        return "\n\n".join(filter(None, parts))
