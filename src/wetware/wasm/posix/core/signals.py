"""Signal numbers, signal sets and wait statuses, all as on Linux."""

from __future__ import annotations

from typing import Final

SIGINT: Final = 2
SIGABRT: Final = 6
SIGKILL: Final = 9
SIGSEGV: Final = 11
SIGPIPE: Final = 13
SIGALRM: Final = 14
SIGTERM: Final = 15
SIGCHLD: Final = 17
SIGSTOP: Final = 19
MAX_SIGNAL: Final = 64


def signal_set(*signals: int) -> int:
    """Return a set of signals as an integer, in which signal n is bit n - 1."""
    return sum({1 << (signal - 1) for signal in signals})


CATCHABLE: Final = (1 << MAX_SIGNAL) - 1 - signal_set(SIGKILL, SIGSTOP)
HARMLESS: Final = signal_set(*range(SIGCHLD, 24), 28)
"""The signals that do nothing by default: CHLD, CONT, URG, WINCH, and those that would stop a process."""


def exit_status(code: int) -> int:
    """Return the wait status for an exit code. That of a killed process is the signal's number."""
    return (code & 0xFF) << 8


def shell_code(status: int) -> int:
    """Return the exit code that a shell reports for a wait status."""
    return 128 + status if status & 0xFF else status >> 8
