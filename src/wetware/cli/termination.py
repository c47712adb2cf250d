"""Makes SIGTERM and SIGHUP behave like Ctrl-C in every command: it cleans up and leaves no child processes.

Invariants:

1. The signals always have a handler. PID 1 of a container receives only signals that it handles, so `docker
   stop` would otherwise wait ten seconds and then kill.
2. Commands with their own shutdown (`interrupts.py`, `start.py`) handle the signals in the event loop, and
   restore these handlers afterwards.
3. A stuck command is ended `EXIT_TIMEOUT_SECONDS` after the first signal.
4. A signal that is ignored (`nohup`) stays ignored.
5. A signal raises `KeyboardInterrupt` between any two bytecodes. Python may wrap that exception in another,
   discard it, or leave half-built objects behind. The command still ends, and reports none of this as a bug
   unless WW_DEBUG is set.
"""

from __future__ import annotations

import _thread
import contextlib
import os
import signal
import sys
import time
import warnings
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from types import FrameType

__all__ = ["acknowledge_interrupt", "exit_code", "install"]

EXIT_TIMEOUT_SECONDS: Final = 5.0
_received_signals: list[int] = []
_is_interrupted = False


def install() -> None:
    """Install the signal handlers. Does nothing outside the main thread."""
    sys.unraisablehook = _handle_unraisable
    with contextlib.suppress(ValueError):
        for name in ("SIGTERM", "SIGHUP"):
            number = getattr(signal, name, None)
            if number is not None and signal.getsignal(number) is signal.SIG_DFL:
                signal.signal(number, _handle_signal)


def exit_code(interrupted: int) -> int:
    """Return 128 plus the number of the received termination signal, or `interrupted` if none arrived."""
    return 128 + _received_signals[0] if _received_signals else interrupted


def acknowledge_interrupt(problem: BaseException) -> bool:
    """Return whether a signal explains an unexpected exception. If so, hide the signal's later effects."""
    seen: set[int] = set()
    link: BaseException | None = problem
    while link is not None and id(link) not in seen:
        if isinstance(link, KeyboardInterrupt):
            _hide_side_effects()
            return True
        seen.add(id(link))
        link = link.__cause__ or link.__context__
    return bool(_received_signals)


def _hide_side_effects() -> None:
    """Silence Python's reports about the objects, coroutines and tasks that an interrupt abandons."""
    global _is_interrupted  # noqa: PLW0603 - signals belong to the whole process
    if sys.unraisablehook is not _handle_unraisable or os.environ.get("WW_DEBUG"):
        return
    _is_interrupted = True
    warnings.simplefilter("ignore", RuntimeWarning)
    if logger := getattr(sys.modules.get("asyncio.log"), "logger", None):
        logger.disabled = True


def _handle_unraisable(unraisable: sys.UnraisableHookArgs) -> None:
    """Handle an exception that Python discards, such as one in a finalizer."""
    if isinstance(unraisable.exc_value, KeyboardInterrupt):
        # An exception from this hook would be discarded too, so repeat the signal at the next call or return.
        sys.setprofile(_repeat_signal)
    elif not _is_interrupted:
        sys.__unraisablehook__(unraisable)


def _repeat_signal(frame: FrameType, _event: str, _argument: object) -> None:
    if frame.f_code is not _handle_unraisable.__code__:
        sys.setprofile(None)
        signal.raise_signal(_received_signals[0] if _received_signals else signal.SIGINT)


def _exit_after_timeout(code: int) -> None:
    time.sleep(EXIT_TIMEOUT_SECONDS)
    os._exit(code)


def _handle_signal(number: int, frame: FrameType | None) -> None:
    # Import nothing here: the signal may have interrupted the import of that very module.
    if not _received_signals:
        _received_signals.append(number)
        _thread.start_new_thread(_exit_after_timeout, (128 + number,))
        _hide_side_effects()
    interrupt = signal.getsignal(signal.SIGINT)
    if callable(interrupt):  # asyncio's handler, which cancels the main task, or Python's default
        interrupt(signal.SIGINT, frame)
    else:  # SIGINT is ignored, as in a script's background job
        raise KeyboardInterrupt
