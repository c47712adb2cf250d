"""Gives a capability an identity that outlasts the resolution of its promise, for `hash` and `==`.

Invariants:

1. A hook gets an identity only when a client needs one, and never gets another.
2. The target of a resolved promise inherits its identity, unless it has its own. The two then stay unequal,
   because neither hash may change.
3. An identity is never sent or received, and a membrane's wrapper shares none with what it wraps.

Tests: `tests/capnp/test_client_identity.py`.
"""

from __future__ import annotations

import weakref
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from wetware.capnp.hooks import Hook

__all__ = ["destination_of", "identity_of", "known_identity", "pass_on_identity", "share_identity"]

_identities: Final[weakref.WeakKeyDictionary[Hook, object]] = weakref.WeakKeyDictionary()
_heirs: Final[weakref.WeakKeyDictionary[Hook, Hook]] = weakref.WeakKeyDictionary()
"""Nothing else may hold the wrapper that a membrane makes for a promise's target, and so its identity."""


def destination_of(hook: Hook) -> Hook:
    """Return the hook that stands for the object in comparisons."""
    end = hook.resolved()
    if (original := end.original()) is None:
        return end
    _heirs[end] = original
    return original.resolved()


def known_identity(hook: Hook) -> object | None:
    """Return the identity of a hook, or None if no client has needed one so far."""
    pass_on_identity(hook)
    return _own_identity(hook) or _own_identity(destination_of(hook))


def identity_of(hook: Hook) -> object:
    """Return the identity of a hook, and create it if there is none."""
    return known_identity(hook) or _assign(destination_of(hook), object())


def pass_on_identity(hook: Hook | None) -> None:
    """Let the capability that has replaced `hook` inherit its identity, if it has one."""
    if hook is None or (identity := _own_identity(hook)) is None:
        return
    end = hook.resolved()
    if end is not hook:
        _heirs[hook] = end
        _assign(end, identity)


def share_identity(promise: Hook, target: Hook) -> None:
    """Make a promise equal to the capability that it will resolve to, unless it breaks."""
    _assign(promise, identity_of(target))


def _own_identity(hook: Hook) -> object | None:
    try:
        return _identities.get(hook)
    except TypeError:  # a hook that only wraps another one has no weak references
        return None


def _assign(end: Hook, identity: object) -> object:
    if end not in _identities and (watch := getattr(end, "watch", None)) is not None:
        # Before the next call can bring a client of the target, whose hash would give it another identity.
        # The reference is weak, or a promise that never resolves would keep itself alive.
        watch(_on_resolved, weakref.ref(end))
    return _identities.setdefault(end, identity)


def _on_resolved(promise: weakref.ref[Hook]) -> None:
    pass_on_identity(promise())
