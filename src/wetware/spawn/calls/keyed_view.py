"""`carts["user-7"]` for a capability: a view that passes its key as the first argument of each call.

That is how a granted class of durable actors is called. A leash and an approver therefore see the key.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, cast

from wetware.base.guest_protocol.turns import checked_key
from wetware.spawn.calls.proxy_method import method_of

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

__all__ = ["KeyedView"]


class KeyedView:
    """One key of a granted class. It cannot be passed on, since its capability reaches all keys."""

    __slots__ = ("_key", "_target")

    def __init__(self, target: object, key: str) -> None:
        self._target = target
        self._key = checked_key(key)

    def __getattr__(self, name: str) -> Callable[..., Awaitable[object]]:
        if name.startswith("_"):
            raise AttributeError(f"a durable actor has no attribute {name!r}")
        return method_of(_call_with_key, self, name)

    def __repr__(self) -> str:
        return f"<key {self._key!r} of {self._target!r}>"


def _call_with_key(view: KeyedView, method: str, /, *args: object, **named: object) -> Awaitable[object]:
    """Return the capability's own call, which has the checks for a missing `await`."""
    function = cast("Callable[..., Awaitable[object]]", getattr(view._target, method))  # noqa: SLF001 - of this file
    return function(view._key, *args, **named)  # noqa: SLF001 - as above
