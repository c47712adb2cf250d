"""Starts the process of a fork server, possibly before the node that will use it exists.

The server's imports take longer than the node's. So `ww run` and the first `Sandbox` start the server ahead,
and both import at the same time. This file imports little, for the same reason.
"""

from __future__ import annotations

import contextlib
import os
import socket
import sys
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.base.system.private_directory import UnsafeDirectoryError, cache_root
from wetware.errors import WetwareError
from wetware.wasm.system.helper_process import Helper, start_helper

if TYPE_CHECKING:
    from collections.abc import Iterator

__all__ = ["ForkServerProcess", "start_fork_server", "starting_ahead"]


class ForkServerProcess(NamedTuple):
    """A fork server, and the node's end of its socket."""

    socket: socket.socket
    helper: Helper


_ahead: Final[dict[int, ForkServerProcess]] = {}
"""The server that no node has taken yet, by the id of its parent: a forked child must start its own."""
_parents: Final[set[int]] = set()
"""The processes that have started a fork server."""


def _cache_variable() -> dict[str, str]:
    """Name the cache, which has the library's sources unless the interpreter came with the package."""
    try:
        return {"WW_CACHE": str(cache_root())}
    except UnsafeDirectoryError:
        return {}


def start_fork_server(*, interpreted: bool, is_ahead: bool = False) -> ForkServerProcess:
    """Return the server that was started ahead, or else a new one. Raises `OSError` or `BrokenError`.

    A server that `is_ahead` of its node uses the time to prepare for Python guests.
    """
    if not interpreted and (started := _ahead.pop(os.getpid(), None)) is not None:
        return started
    _parents.add(os.getpid())
    ours, theirs = socket.socketpair()
    with theirs, contextlib.ExitStack() as cleanup:
        cleanup.enter_context(ours)
        helper = start_helper(
            "wetware.wasm.isolation.fork_server:main",
            str(theirs.fileno()),
            *["interpreted"] * interpreted,
            *["ahead"] * is_ahead,
            descriptors=[theirs.fileno()],
            variables=_cache_variable(),
        )
        cleanup.pop_all()
    return ForkServerProcess(ours, helper)


@contextlib.contextmanager
def starting_ahead() -> Iterator[None]:
    """Start this program's first fork server now. End it after the block, unless a node has taken it."""
    parent = os.getpid()
    if sys.platform != "linux" or parent in _parents:
        yield
        return
    with contextlib.suppress(OSError, WetwareError):  # the node tries again, and reports the cause
        _ahead[parent] = start_fork_server(interpreted=False, is_ahead=True)
    try:
        yield
    finally:
        if (unused := _ahead.pop(parent, None)) is not None:
            unused.helper.kill()
            unused.socket.close()
            unused.helper.join()
