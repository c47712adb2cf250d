"""Turns the exception of a granted function into what its caller may see.

`ValueError`, `LookupError`, `PermissionError`, and `TypeError` for invalid arguments, reach the caller with
their message. Any other exception's message may be confidential, so it is logged on the host, and the caller
learns only that the function failed. So it is with validation errors (`error_messages.py`).
"""

from __future__ import annotations

import logging
import re
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from wetware.base.in_guest import IS_GUEST
from wetware.spawn.calls.error_messages import shown_message

if TYPE_CHECKING:
    from collections.abc import Callable


__all__ = ["EXIT_HANDLERS", "REPORTED_ERRORS", "error_for_guest", "error_reply"]

REPORTED_ERRORS: Final = (ValueError, LookupError, PermissionError)
EXIT_HANDLERS: Final[list[Callable[[SystemExit], None]]] = []
"""In an actor, has the function that ends the process if a method calls `sys.exit`."""
_log = logging.getLogger("wetware.spawn.host_objects")  # its released name


def error_for_guest(error: Exception, call_in: object, *, has_started: bool, has_run: bool) -> Exception:
    """Return the error that a guest may see, and log any other."""
    if isinstance(error, REPORTED_ERRORS) and not has_run:
        if EXIT_HANDLERS:  # in an actor; the caller gets no traceback, and this may be a bug
            _log.info("an exported function has raised an error for its caller", exc_info=error)
        return error
    problem, hint = "has run, but its result cannot be returned" if has_run else "has failed", ""
    if not has_started:
        problem = "was not called, because the validation of its arguments has failed"
    with suppress(Exception):  # from the error's `__str__`
        # No common class marks these errors of sqlite3, Django, asyncio and others.
        if not IS_GUEST and re.search(r"\bthread\b|(event|different) loop", f"{error} {error.__cause__}"):
            if has_run or not has_started:
                hint = " (validators and serializers always run on the node's event loop)"
            elif call_in != "caller":
                hint = """ (if it needs its owner's thread or event loop, pass call_in="caller")"""
                hint += "" if call_in else '; a worker passes call_in="thread" to `exported`'
    subject = "an exported function" if IS_GUEST else "a host function called by a guest"
    trace = error.__traceback__
    own = trace.tb_next if IS_GUEST and has_started and not has_run and trace else trace  # without `invoke`
    _log.error("%s %s%s", subject, problem, hint, exc_info=(type(error), error, own))
    if IS_GUEST:
        return RuntimeError(f"the function {problem}; the stderr of its process has the cause (`ww logs`)")
    return RuntimeError(f"the host's function {problem}; see the host's log for the cause{hint}")


def error_reply(error: Exception) -> dict[str, str]:
    """Return the fields of the reply that makes the caller raise an error of this built-in class."""
    bases = UnicodeError.__mro__ if isinstance(error, UnicodeError) else type(error).__mro__
    # The guest builds the error from its message alone, which the subclasses of `UnicodeError` refuse.
    kind = next(kind.__name__ for kind in bases if kind.__module__ == "builtins")
    message = shown_message(error)
    return {"raised": kind, "message": message.encode(errors="backslashreplace").decode()}  # surrogates
