"""Labels that decide which runs may follow each other in one worker.

A node cannot tell whether two capabilities from a client have the same authority. So the spawner puts its
grants into the label. Invariants:

1. Two runs get the same label only if the caller's labels are equal, and so are their grants.
2. A run whose grants cannot be compared gets `isolation="process"`.
3. Without a mode and a label, only runs and the requests of a web application get a label, which also stands
   for their source. Any other process can receive code and capabilities later, and so gets a new worker.
4. A label only narrows reuse. The node adds the account, the program and the parent's label.

Tests: `tests/node/test_reused_workers.py` and `tests/node/test_default_mode.py`.
"""

from __future__ import annotations

import hashlib
import os
import weakref
from collections.abc import Collection, Mapping
from types import MethodType
from typing import Final

from wetware.spawn.options import Options, Role, changed

__all__ = ["BY_SOURCE", "combined_label", "label_with_grants"]

BY_SOURCE: Final = "="
"""The first character of a label that no caller has asked for, and that children do not inherit."""
_MAX_COMPARED_FILE_BYTES: Final = 1 << 20
"""Comparing more would take longer than a new worker, and block the event loop."""
_tokens: Final[dict[int, tuple[weakref.ref[object], bytes]]] = {}
"""A random name for each granted object, by its `id`, which a later object could get too."""


class _CompleteLabel(str):
    """A label that includes the grants. Those may have been wrapped since, and would then look different."""

    __slots__ = ()


def combined_label(*parts: object) -> str:
    """Return a short label that stands for plain data."""
    return hashlib.blake2b(ascii(parts).encode(), digest_size=16).hexdigest()


def label_with_grants(options: Options, *, source: object = None, by_name: bool = False) -> Options:
    """If `options` allow a reused worker, replace their label by one that includes the grants.

    `source` is the source or the program of a run. Objects are compared by identity. With `by_name`, the
    grants are plain data, as in stored work.
    """
    mode, label = options.isolation, options.isolation_label
    is_default = mode is None and not label
    may_reuse = source is not None or options.serve if is_default else label or mode == "account"
    if not may_reuse or mode in ("process", "auto") or type(label) is _CompleteLabel:
        return options
    grants = [(name, options.given[name]) for name in options.having(Role.GRANT)]
    try:
        described = grants if by_name else [(name, _described(name, value)) for name, value in grants]
        code = _described_source(source, options) if is_default else label or ""
    except TypeError, BufferError:  # an object without weak references, or files that are not compared
        return options if is_default else changed(options, isolation="process")
    label = _CompleteLabel(BY_SOURCE * is_default + combined_label(code, described))
    return changed(options, isolation=None if is_default else "account", isolation_label=label)


def _described_source(source: object, options: Options) -> object:
    """Return plain data that is equal only for the same source, files and environment. Raises `TypeError`.

    A run can import its files, and its environment often has credentials. A program needs no
    description, because the node adds its CID.
    """
    files = options.files or {}
    if sum(map(len, files.values())) > _MAX_COMPARED_FILE_BYTES:
        raise TypeError
    contents = [source if isinstance(source, str) else "", *files.values()]
    encoded = (each.encode(errors="surrogatepass") if isinstance(each, str) else each for each in contents)
    return (
        list(files),
        dict(options.env or {}),
        bool(options.shell),
        [hashlib.blake2b(each).hexdigest() for each in encoded],
    )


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
