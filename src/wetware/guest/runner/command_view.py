"""Whether this process sees the sandbox as its commands do, for example with the granted directories listed.

That holds for the `python` command, and for the snippets of agents' sessions and of kept sandboxes.
"""

from __future__ import annotations

import contextlib

from wetware.guest import host
from wetware.guest.runner.file_control import run_command

__all__ = ["enable", "is_enabled", "restore"]

_is_requested = False


def is_enabled() -> bool:
    """Return whether the process has the commands' view. The first request of a session can change that."""
    return _is_requested or bool(host.IN_SUBPROCESS)


def enable() -> None:
    """Give this interpreter's snippets the commands' view."""
    global _is_requested  # noqa: PLW0603 - a saved session keeps it
    _is_requested = True
    restore()


def restore() -> None:
    """Send the setting to the host of a resumed session."""
    if _is_requested:
        with contextlib.suppress(OSError):
            run_command("/", "own-files")
            run_command("/", "list-mounts")
