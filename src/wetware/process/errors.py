"""Errors of the process table.

Reaching a limit raises a plain `LimitError` whose `limit` is "processes", "children", "links", "monitors" or
"waits".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.errors import ClosedError, InternalError, LimitError, LocalError
from wetware.process.entry import INIT_PID

if TYPE_CHECKING:
    from wetware.process.entry import Entry

__all__ = [
    "EndingError",
    "InitError",
    "illegal_stimulus_error",
    "limit_reached_error",
    "not_allowed_on_init_error",
]


class EndingError(ClosedError):
    """The request was refused because a process that it depends on is ending or has exited."""


class InitError(LocalError):
    """The request was refused because process 1 (INIT) cannot be killed, paused, linked or watched."""


def not_allowed_on_init_error(verb: str) -> InitError:
    """Return the error for an operation that is not allowed on process 1 (INIT)."""
    return InitError(f"process {INIT_PID} is the root of the process tree and cannot be {verb}")


def limit_reached_error(name: str, used: int, allowed: int, whose: str) -> LimitError:
    """Return the error for a limit that has been reached."""
    return LimitError(
        f"limit on {name} reached: {used} of {allowed} for {whose}; end some or raise the limit",
        limit=name,
        used=used,
        allowed=allowed,
    )


def illegal_stimulus_error(stimulus: object, entry: Entry) -> InternalError:
    """Return the error for an event that is illegal in the process's current state.

    The error message describes the process.
    """
    return InternalError(
        f"{type(stimulus).__name__} is illegal in this state, please report this: {entry.describe()}"
    )
