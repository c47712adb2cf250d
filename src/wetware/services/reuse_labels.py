"""Labels that decide which runs with `isolation="account"` may follow each other in one worker.

A node cannot tell whether two capabilities from a client have the same authority. So the spawner puts its
grants into the label. Invariants:

1. Two runs get the same label only if the caller's labels are equal, and so are their grants.
2. A run whose grants cannot be compared gets `isolation="process"`.
3. A label only narrows reuse. The node adds the account, the program and the parent's label.

Tests: `tests/node/test_reused_workers.py`.
"""

from __future__ import annotations

import hashlib
import os
import weakref
from collections.abc import Collection, Mapping
from types import MethodType
from typing import Final

from wetware.spawn.options import Options, Role, changed

__all__ = ["combined_label", "label_with_grants"]

_tokens: Final[dict[int, tuple[weakref.ref[object], bytes]]] = {}
"""A random name for each granted object, by its `id`, which a later object could get too."""


class _CompleteLabel(str):
    """A label that includes the grants. Those may have been wrapped since, and would then look different."""

    __slots__ = ()


def combined_label(*parts: object) -> str:
    """Return a short label that stands for plain data."""
    return hashlib.blake2b(ascii(parts).encode(), digest_size=16).hexdigest()


def label_with_grants(options: Options, *, by_name: bool = False) -> Options:
    """If `options` ask for a reused worker, replace their label by one that includes the grants.

    Objects are compared by identity. With `by_name`, the grants are plain data, as in stored work.
    """
    mode, label = options.isolation, options.isolation_label
    if mode == "process" or not (label or mode == "account") or type(label) is _CompleteLabel:
        return options
    if mode == "auto":  # it never reuses a worker, and a label forbids the node's own process
        return changed(options, isolation="process")
    grants = [(name, options.given[name]) for name in options.having(Role.GRANT)]
    try:
        described = grants if by_name else [(name, _described(name, value)) for name, value in grants]
    except TypeError:  # an object without weak references
        return changed(options, isolation="process")
    label = _CompleteLabel(combined_label(label or "", described))
    return changed(options, isolation="account", isolation_label=label)


def _described(option: str, value: object) -> object:
    """Return plain data that is equal only for the same grants. Raises `TypeError`."""
    from wetware.capnp.runtime import Server

    if isinstance(value, Server):  # it may also be a collection
        return _identity(value)
    if option == "capabilities" and isinstance(value, Mapping):
        return [(name, _identity(value[name])) for name in sorted(value)]
    if isinstance(value, Mapping):
        return [(name, _described(option, value[name])) for name in sorted(value)]
    # By its content, which may have changed since the last run.
    if isinstance(value, Collection) and not isinstance(value, str):
        return sorted((_described(option, each) for each in value), key=ascii)
    return value if isinstance(value, str | bool) else _identity(value)


def _identity(granted: object) -> object:
    if isinstance(granted, MethodType):  # each attribute access makes a new one
        return _identity(granted.__self__), _identity(granted.__func__)
    from wetware.capnp.client import Client, hook_of
    from wetware.spawn.calls.host_objects import unlimited_functions

    if (functions := unlimited_functions(granted)) is not None:
        return _described("capabilities", functions)
    if isinstance(granted, Client):  # many clients can stand for one capability
        granted = hook_of(granted)
    if (key := id(granted)) not in _tokens:
        forget = _tokens.pop
        _tokens[key] = weakref.ref(granted, lambda _: forget(key, None)), os.urandom(16)
    return _tokens[key][1]
