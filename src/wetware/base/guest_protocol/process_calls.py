"""The numbers that a Python guest and its host agree on for subprocesses (`guest/runner/guest.wit`).

Saved sessions keep sending the numbers of their version, so a number never changes its meaning.
"""

from __future__ import annotations

import struct
from enum import IntEnum
from typing import Final

__all__ = [
    "PASSED_PORT",
    "POOL_PROCESSES_VARIABLE",
    "RUN_AS_COMMAND",
    "SAME_GROUP",
    "SHARED_OFFSET",
    "SHARED_OFFSET_SHIFT",
    "Operation",
    "is_shared_offset",
]

POOL_PROCESSES_VARIABLE: Final = "WW_POOL_PROCESSES"
RUN_AS_COMMAND: Final = "-"
"""The argument `serve` of the export `run` that makes an interpreter act as the `python` command."""
SAME_GROUP: Final = -1
PASSED_PORT: Final = struct.Struct(">IH??")
"""A bound socket in one argument: its address, its port, whether it uses IPv6, and whether it blocks."""

SHARED_OFFSET_SHIFT: Final = 48
SHARED_OFFSET: Final = 0x5A5A << SHARED_OFFSET_SHIFT
"""libc's offset for a file whose real offset is in the host, where other processes move it too.

libc adds the bytes that it transfers, so only the bits from `SHARED_OFFSET_SHIFT` on are compared.
"""


class Operation(IntEnum):
    """The operations of the host function `control-process`. The comments name their two arguments."""

    WAIT = 0  # pid, options; the result is `pid << 16 | status`
    KILL = 1  # pid, signal
    PARENT = 2
    GROUP = 3  # pid
    SET_GROUP = 4  # pid, group
    KILL_JOB = 5  # a child's pid; its descendants are killed too
    SEMAPHORE_VALUE = 6  # number
    SET_DISPOSITION = 7  # signal, 0 (default), 1 (ignore) or 2 (catch)
    ALARM = 8  # nanoseconds
    CLEAR_PASSED = 9
    PASS_STREAM = 10  # 0, 1 or 2; the next child's descriptor
    HOLD_OUTPUT = 11  # whether subprocesses must wait before they write to this process's output
    CREATE_SEMAPHORE = 12  # value, maximum
    OPEN_SEMAPHORE = 13  # number
    CLOSE_SEMAPHORE = 14  # number
    ACQUIRE = 15  # number, timeout in nanoseconds (negative for none)
    RELEASE = 16  # number
    PASS_PORT = 17  # `PASSED_PORT`; the next child's descriptor
    JOIN_PORT = 18  # an inherited descriptor, whose port the next `bind` shares


def is_shared_offset(offset: int) -> bool:
    """Return whether libc's offset stands for the host's."""
    return offset >> SHARED_OFFSET_SHIFT == SHARED_OFFSET >> SHARED_OFFSET_SHIFT
