"""Errors in the event loop of a node that no command handles: one line for each cause.

Rules that hold here:

1. A cause is printed once in `QUIET` seconds, however often it occurs.
2. No traceback reaches the user, unless WW_DEBUG asks for it.
3. The limit on open files is raised as far as this user may: what is usual is a limit for shells.
"""

from __future__ import annotations

import errno
import os
import time
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Callable

__all__ = ["LoopErrors", "raise_open_files"]

QUIET: Final = 60.0


def raise_open_files() -> int:
    """Raise the soft limit on open files to the hard one; returns the new limit, 0 for an unknown one."""
    try:
        import resource
    except ImportError:  # not a Unix
        return 0
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    try:
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    except (OSError, ValueError):  # some systems allow less than their hard limit
        return soft
    return hard


class LoopErrors:
    """The exception handler of a node's event loop.

    Args:
        say: is given each line.
        open_files: the limit, for the message.
        clock: seconds.
    """

    def __init__(
        self, say: Callable[[str], object], open_files: int, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._say = say
        self._open_files = open_files
        self._clock = clock
        self._told: dict[str, float] = {}

    def __call__(self, loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        """Print an exception that was not caught."""
        if os.environ.get("WW_DEBUG"):
            loop.default_exception_handler(context)
            return
        problem = context.get("exception")
        if isinstance(problem, OSError) and problem.errno in {errno.EMFILE, errno.ENFILE}:
            words = (
                "cannot accept more connections: this node has reached its open file limit "
                f"({self._open_files}); restart it with a higher limit (ulimit -n)"
            )
        else:
            what = problem.__class__.__name__ + f": {problem}" if problem else context.get("message", "")
            words = f"internal error ({what}): please report it with the output of WW_DEBUG=1"
        now = self._clock()
        if now - self._told.get(words, float("-inf")) >= QUIET:
            self._told[words] = now
            self._say(words)
