"""Connects Python's signal handlers to the signals that the processes of a sandbox send each other.

Invariants:

1. The host is told of handlers only after `connect`, so a process without subprocesses pays nothing.
2. The host triggers a handler as it does for an interrupt (`guest/interruption.py`), and ends any wait.
3. A session's timer runs only during its snippets. Otherwise its signal would arrive in wetware's own code.
"""

from __future__ import annotations

import errno
import math
import operator
import os
import signal
import sys
import time
from functools import update_wrapper
from typing import Final

from wetware.base.guest_protocol.process_calls import Operation
from wetware.guest import host

__all__ = [
    "CONNECTED",
    "connect",
    "inherit",
    "install",
    "kill",
    "killpg",
    "pause_timer",
    "prepare_preemption",
    "raise_signal",
    "resume_timer",
]

CONNECTED: Final[list[None]] = []
"""Has an entry once this process has dealt with other processes."""

_DEFAULT, _IGNORE, _CATCH = range(3)
_PREEMPTION_SIGNAL: Final = 64
_yielding: Final[list[None]] = []
_NANOSECONDS: Final = 1_000_000_000
_ITIMER_REAL, _ITIMER_VIRTUAL, _ITIMER_PROF = range(3)
_native: Final = sys.modules["_signal"]
_set_handler, _sleep, _monotonic, _monotonic_ns = (
    _native.signal,
    time.sleep,
    time.monotonic,
    time.monotonic_ns,
)


def _tell_host(number: int) -> None:
    handler = _native.getsignal(number)
    disposition = _CATCH if callable(handler) else _IGNORE if handler == _native.SIG_IGN else _DEFAULT
    host.control_process(Operation.SET_DISPOSITION, number, disposition)
    # In the first process, only if necessary: earlier references to the function can no longer be pickled.
    is_own = str(getattr(handler, "__module__", "")).startswith(("wetware.", "_signal", "asyncio."))
    if time.sleep is _sleep and (host.IN_SUBPROCESS or (disposition == _CATCH and not is_own)):
        vars(time)["sleep"] = _sleep_through_signals


def _signal(number: int, handler: object, /) -> object:
    before: object = _set_handler(number, handler)
    if CONNECTED:
        _tell_host(number)
    return before


class _Sleep:
    """Replaces `time.sleep`, because libc reports an interrupted sleep as complete.

    A plain function would become a method where it is a class attribute.
    """

    def __init__(self) -> None:
        update_wrapper(self, _sleep)

    def __call__(self, seconds: float, /) -> None:
        began = _monotonic()
        _sleep(seconds)
        while (left := began + float(seconds) - _monotonic()) > 0:
            _sleep(left)

    def __reduce__(self) -> str:
        return "sleep"


_sleep_through_signals: Final = _Sleep()


def prepare_preemption() -> None:
    """Handle the signal with which an isolated sandbox makes a computing process let the others run."""
    _set_handler(_PREEMPTION_SIGNAL, _yield_to_others)


def _yield_to_others(_number: int, _frame: object) -> None:
    if not _yielding:  # the host may send the signal again during the call, and handlers would nest
        _yielding.append(None)
        try:
            host.wait(0, 0)
        finally:
            _yielding.clear()


def connect() -> None:
    """Receive signals from now on."""
    if CONNECTED:
        return
    for number in filter(_native.getsignal, range(1, signal.NSIG)):
        _tell_host(number)
    CONNECTED.append(None)


def inherit(ignored: list[int]) -> None:
    """Give a subprocess the handlers with which CPython starts, and connect it."""
    _set_handler(_native.SIGINT, _native.default_int_handler)
    for number in {_native.SIGPIPE, *ignored} - {_PREEMPTION_SIGNAL}:
        _set_handler(number, _native.SIG_IGN)
    vars(signal).update(raise_signal=raise_signal)
    connect()


def kill(pid: int, number: int, /) -> None:
    """Send a signal to a process of this sandbox."""
    connect()
    host.control_process(Operation.KILL, pid, number)


def killpg(pgid: int, number: int, /) -> None:
    """Send a signal to a process group of this sandbox."""
    kill(-pgid, number)


def raise_signal(number: int, /) -> None:
    """Send a signal to this process."""
    kill(os.getpid(), number)


class ItimerError(OSError):
    """The error of `setitimer` and `getitimer`."""

    __module__ = "signal"


class _Timer:
    """The timer of `alarm` and `setitimer`. Times are in nanoseconds.

    Attributes:
        deadline: The `time.monotonic_ns` time of its first signal, or None if it is not running.
        paused: What was left when the last snippet ended.
    """

    def __init__(self) -> None:
        self.deadline: int | None = None
        self.interval = self.paused = 0

    def set(self, delay: int, interval: int) -> tuple[int, int]:
        """Start the timer, or stop it with a delay of 0. Return the previous time left and interval."""
        if not delay and self.deadline is None:
            return 0, 0
        connect()
        before, self.interval = self.interval, interval if delay else 0
        self.deadline = _monotonic_ns() + delay if delay else None
        return host.control_process(Operation.ALARM, delay, self.interval), before

    def left(self) -> int:
        """Return the time until the next signal, or 0."""
        if self.deadline is None:
            return 0
        left = self.deadline - _monotonic_ns()
        return left % self.interval or self.interval if left <= 0 and self.interval else max(left, 0)


_timer: Final = _Timer()


def _nanoseconds(seconds: float) -> int:
    if seconds < 0:
        raise ItimerError(errno.EINVAL, os.strerror(errno.EINVAL))
    return math.ceil(seconds * _NANOSECONDS)


def _check_timer(which: int) -> None:
    if which not in (_ITIMER_REAL, _ITIMER_VIRTUAL, _ITIMER_PROF):
        raise ItimerError(errno.EINVAL, os.strerror(errno.EINVAL))


def setitimer(which: int, seconds: float, interval: float = 0.0, /) -> tuple[float, float]:
    """Send this process SIGALRM after a time, and then at an interval. Return the previous two values."""
    _check_timer(which)
    delay, period = _nanoseconds(seconds), _nanoseconds(interval)
    if which != _ITIMER_REAL and delay:
        raise ItimerError(errno.ENOTSUP, "a guest has no timers for CPU time: use ITIMER_REAL")
    left, before = _timer.set(delay, period) if which == _ITIMER_REAL else (0, 0)
    return left / _NANOSECONDS, before / _NANOSECONDS


def getitimer(which: int, /) -> tuple[float, float]:
    """Return the seconds until a timer's next signal, and its interval."""
    _check_timer(which)
    left, interval = (_timer.left(), _timer.interval) if which == _ITIMER_REAL else (0, 0)
    return left / _NANOSECONDS, interval / _NANOSECONDS


def alarm(seconds: int, /) -> int:
    """Send this process SIGALRM after some seconds, and return the seconds left of the previous alarm."""
    return -(-_timer.set(max(0, operator.index(seconds)) * _NANOSECONDS, 0)[0] // _NANOSECONDS)


def pause_timer() -> None:
    """Stop the timer at the end of a snippet."""
    if _timer.deadline is not None:
        _timer.paused, _timer.interval = _timer.set(0, 0)


def resume_timer() -> None:
    """Continue the timer at the start of a snippet, which may run in a resumed process."""
    if _timer.paused:
        left, _timer.paused = _timer.paused, 0
        _timer.set(left, _timer.interval)


def pause() -> None:
    """Wait for a signal."""
    connect()
    host.wait(0, None)


def install() -> None:
    """Make `signal.signal` inform the host, and add the timers."""
    vars(_native)["signal"] = _signal
    vars(signal).update(
        {each.__name__: each for each in (alarm, getitimer, pause, setitimer, ItimerError)},
        ITIMER_REAL=_ITIMER_REAL,
        ITIMER_VIRTUAL=_ITIMER_VIRTUAL,
        ITIMER_PROF=_ITIMER_PROF,
    )
