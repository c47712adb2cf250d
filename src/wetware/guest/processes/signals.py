"""Connects Python's signal handlers to the signals that the processes of a sandbox send each other.

Invariants:

1. The host is told of handlers only after `connect`, so a process without subprocesses pays nothing.
2. The host triggers a handler as it does for an interrupt (`guest/interruption.py`), and ends any wait.
"""

from __future__ import annotations

import operator
import os
import signal
import sys
import time
from functools import update_wrapper
from typing import Final

from wetware.base.process_calls import Operation
from wetware.guest import host

__all__ = [
    "CONNECTED",
    "connect",
    "inherit",
    "install",
    "kill",
    "killpg",
    "prepare_preemption",
    "raise_signal",
]

CONNECTED: Final[list[None]] = []
"""Has an entry once this process has dealt with other processes."""

_DEFAULT, _IGNORE, _CATCH = range(3)
_PREEMPTION_SIGNAL: Final = 64
_yielding: Final[list[None]] = []
_NANOSECONDS: Final = 1_000_000_000
_native: Final = sys.modules["_signal"]
_set_handler, _sleep, _monotonic = _native.signal, time.sleep, time.monotonic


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
    vars(signal).update(alarm=alarm, pause=pause, raise_signal=raise_signal)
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


def alarm(seconds: int, /) -> int:
    """Send this process SIGALRM after some seconds, and return the seconds left of the previous alarm."""
    return -(-host.control_process(Operation.ALARM, operator.index(seconds) * _NANOSECONDS) // _NANOSECONDS)


def pause() -> None:
    """Wait for a signal."""
    host.wait(0, None)


def install() -> None:
    """Make `signal.signal` inform the host."""
    vars(_native)["signal"] = _signal
