"""Makes SIGTERM and SIGHUP behave like Ctrl-C in every command: it cleans up and leaves no child processes.

Invariants:

1. The signals always have a handler. PID 1 of a container receives only signals that it handles, so `docker
   stop` would otherwise wait ten seconds and then kill.
2. Commands with their own shutdown (`interrupts.py`, `start.py`) handle the signals in the event loop, and
   restore these handlers afterwards.
3. A stuck command is ended `EXIT_TIMEOUT_SECONDS` after the first signal.
4. A signal that is ignored (`nohup`) stays ignored.
"""

from __future__ import annotations

import contextlib
import os
import signal
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from types import FrameType

__all__ = ["exit_code", "install"]

EXIT_TIMEOUT_SECONDS: Final = 5.0
_received_signals: list[int] = []


def install() -> None:
    """Install the signal handlers. Does nothing outside the main thread."""
    with contextlib.suppress(ValueError):
        for name in ("SIGTERM", "SIGHUP"):
            number = getattr(signal, name, None)
            if number is not None and signal.getsignal(number) is signal.SIG_DFL:
                signal.signal(number, _handle_signal)


def exit_code(interrupted: int) -> int:
    """Return 128 plus the number of the received termination signal, or `interrupted` if none arrived."""
    return 128 + _received_signals[0] if _received_signals else interrupted


def _handle_signal(number: int, frame: FrameType | None) -> None:
    if not _received_signals:
        import threading

        _received_signals.append(number)
        timer = threading.Timer(EXIT_TIMEOUT_SECONDS, os._exit, (128 + number,))
        timer.daemon = True
        timer.start()
    interrupt = signal.getsignal(signal.SIGINT)
    if callable(interrupt):  # asyncio's handler, which cancels the main task, or Python's default
        interrupt(signal.SIGINT, frame)
    else:  # SIGINT is ignored, as in a script's background job
        raise KeyboardInterrupt
