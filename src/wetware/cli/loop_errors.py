"""Reports unhandled exceptions in a node's event loop, one line per cause.

Invariants:

1. Each cause is printed at most once per `ERROR_REPEAT_INTERVAL_SECONDS`.
2. No traceback reaches the user, unless WW_DEBUG is set.
3. The open file limit is raised to the hard limit, because the default is sized for shells, not servers.
"""

from __future__ import annotations

import errno
import os
import time
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Callable

__all__ = ["LoopErrorHandler", "raise_open_file_limit"]

ERROR_REPEAT_INTERVAL_SECONDS: Final = 60.0


def raise_open_file_limit() -> int:
    """Raise the soft limit on open files to the hard limit. Return the new limit, or 0 if unknown."""
    try:
        import resource
    except ImportError:  # not a Unix
        return 0
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    try:
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    except OSError, ValueError:  # some systems allow less than their hard limit
        return soft
    return hard


class LoopErrorHandler:
    """The exception handler for a node's event loop.

    Args:
        say: called with each line.
        open_files: the open file limit, to quote in the message.
        clock: returns the time in seconds.
    """

    def __init__(
        self, say: Callable[[str], object], open_files: int, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._log = say
        self._open_files = open_files
        self._clock = clock
        self._last_printed: dict[str, float] = {}

    def __call__(self, loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        """Print an exception that was not caught."""
        if os.environ.get("WW_DEBUG"):
            loop.default_exception_handler(context)
            return
        problem = context.get("exception")
        if isinstance(problem, OSError) and problem.errno in {errno.EMFILE, errno.ENFILE}:
            message = (
                "cannot accept more connections: this node has reached its open file limit "
                f"({self._open_files}); restart it with a higher limit (ulimit -n)"
            )
        else:
            what = problem.__class__.__name__ + f": {problem}" if problem else context.get("message", "")
            message = f"internal error ({what}): please report it with the output of WW_DEBUG=1"
        now = self._clock()
        if now - self._last_printed.get(message, float("-inf")) >= ERROR_REPEAT_INTERVAL_SECONDS:
            self._last_printed[message] = now
            self._log(message)
