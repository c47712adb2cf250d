"""Trims the heap, which returns memory freed by native code to the operating system.

The node frees a process's memory, such as its RPC buffers, when the process ends. But glibc's allocator
retains freed memory that lies below memory in use, so a long-running node would grow with each burst of work.

Invariants:

1. The heap is trimmed `TRIM_DELAY_SECONDS` after the first process exit since the last trim. An idle node
   never trims, and a busy one rarely.
2. Trimming runs in a thread, because a large heap would block the event loop for too long.
3. If the allocator has no `malloc_trim` (musl, macOS), nothing happens.

Tested in `tests/node/test_heap.py`.
"""

from __future__ import annotations

import asyncio
import ctypes
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["TRIM_DELAY_SECONDS", "HeapTrimmer"]

TRIM_DELAY_SECONDS: Final = 10.0
"""The delay between a process's exit and the trim."""


def _find_malloc_trim() -> Callable[[int], int] | None:
    try:
        trim: Callable[[int], int] = ctypes.CDLL(None).malloc_trim
    except AttributeError, OSError, TypeError:
        return None
    return trim


class HeapTrimmer:
    """Returns unused heap memory to the operating system after processes have ended.

    `drop` is called before each trim, to release memory that is cached for future processes.
    """

    __slots__ = ("_drop", "_timer", "_trim")

    def __init__(self, drop: Callable[[], object] | None = None) -> None:
        self._drop = drop
        self._trim = _find_malloc_trim()
        self._timer: asyncio.TimerHandle | None = None

    def schedule_trim(self) -> None:
        """Schedule a trim, because a process has ended."""
        if self._timer is None and self._trim is not None:
            self._timer = asyncio.get_running_loop().call_later(
                TRIM_DELAY_SECONDS, self._trim_in_thread, self._trim
            )

    def _trim_in_thread(self, trim: Callable[[int], int]) -> None:
        self._timer = None
        if self._drop is not None:
            self._drop()
        asyncio.get_running_loop().run_in_executor(None, trim, 0)

    def close(self) -> None:
        """Stop trimming."""
        if self._timer is not None:
            self._timer.cancel()
        self._trim = None
