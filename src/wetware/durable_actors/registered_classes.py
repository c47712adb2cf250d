"""Keeps a program from giving one class's keys to a namesake from another module.

It knows only what one client has registered: for the cluster, a namesake looks like a class that has moved.
"""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING

from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Iterator

__all__ = ["RegisteredClasses"]


class RegisteredClasses:
    """The classes that one `Actors` has registered."""

    def __init__(self) -> None:
        self._classes: dict[str, type] = {}

    @contextmanager
    def adding(self, kind: type, name: str | None) -> Iterator[None]:
        """Record a class, unless the block fails. Raises `LocalError` for a namesake without a `name`."""
        if name is None and (other := self._namesake_of(kind)):
            raise LocalError(
                f"cannot register {_full_name(kind)}, since it would take the keys of {_full_name(other)}: "
                f"pass another `name`, or name={kind.__name__!r} to replace that class"
            )
        name = name or kind.__name__
        earlier = self._classes.get(name)
        self._classes[name] = kind  # at once, because registrations can run concurrently
        try:
            yield
        except Exception:
            self._classes.pop(name, None)
            if earlier is not None:
                self._classes[name] = earlier
            raise

    def name_of(self, kind: type) -> str:
        """Return a class's own name. Raises `LocalError` if that is a namesake's, and it has another."""
        if other := self._namesake_of(kind):
            for name, each in self._classes.items():
                if each is kind:
                    raise LocalError(
                        f"{kind.__name__!r} is the name of {_full_name(other)}: look {_full_name(kind)} up "
                        f"as `actors[{name!r}]`"
                    )
        return kind.__name__

    def _namesake_of(self, kind: type) -> type | None:
        other = self._classes.get(kind.__name__, kind)
        return None if other.__module__ == kind.__module__ else other


def _full_name(kind: type) -> str:
    return f"{kind.__module__}.{kind.__name__}"
