"""Tells the `SystemExit` of a signal handler from that of the code which the handler has interrupted."""

from __future__ import annotations

import inspect
import signal
from itertools import pairwise
from traceback import walk_tb
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from types import FrameType

__all__ = ["is_from_signal_handler"]


def is_from_signal_handler(end: SystemExit) -> bool:
    """Return whether a signal handler has raised an exception, or a function that it has called.

    Neither test is enough alone: a handler may uninstall itself, or delete its arguments.
    """
    handlers = map(signal.getsignal, signal.valid_signals())
    installed = {getattr(getattr(each, "func", each), "__code__", None) for each in handlers}
    frames = [frame for frame, _ in walk_tb(end.__traceback__)]
    return any(frame.f_code in installed or _was_given(frame, outer) for outer, frame in pairwise(frames))


def _was_given(frame: FrameType, interrupted: FrameType) -> bool:
    """Return whether a call has its caller's frame as an argument, as Python passes it to a handler."""
    names, rest, _, values = inspect.getargvalues(frame)
    others = values.get(rest or "")  # the function may have assigned anything to it
    arguments = [*map(values.get, names), *(others if type(others) is tuple else ())]
    return any(each is interrupted for each in arguments)
