"""Tells the user why a `python` command has not started yet."""

from __future__ import annotations

import time
import weakref
from typing import TYPE_CHECKING, Final

from wetware.wasm.posix.python_child import report_to_user

if TYPE_CHECKING:
    from wetware.wasm.posix.process import Launch

__all__ = ["NOTICE", "explain_if_slow"]

NOTICE: Final = (
    "python: waiting while the node compiles and links the installed native modules; the first time, "
    "this can take a minute, and it continues after a timeout"
)
NOTICE_DELAY_SECONDS: Final = 0.8
"""Less than the shortest usual timeout, and more than cached modules need."""
_TIMER_KEY: Final = 1 << 32
"""Added to a pid, which by itself is the key of the process's alarm."""


def explain_if_slow(launch: Launch) -> None:
    """Arrange for a notice if a launch is still waiting for its interpreter after the delay."""
    sandbox = launch.process.sandbox
    waiting = weakref.ref(launch)  # or the timer would keep its arguments after their charge has ended

    def explain() -> None:
        with sandbox.lock:
            if (found := waiting()) is not None and found.is_loading and found.process.is_live:
                report_to_user(found.process, NOTICE)
                found.hand_over()

    deadline = time.monotonic_ns() + int(NOTICE_DELAY_SECONDS * 1e9)
    sandbox.launcher.set_timer(_TIMER_KEY + launch.process.pid, deadline, explain)
