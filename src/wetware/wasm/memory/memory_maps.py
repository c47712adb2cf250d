"""Counts memory maps. With many live processes, their limit is the first OS limit that is reached.

Linux limits the maps per OS process (`vm.max_map_count`, 65,530 by default). Once they are used up, every
allocation fails, and a failure inside the engine or Python aborts the whole program. So a process's maps are
reserved before it starts.

Invariants:

1. The count is per OS process: all nodes in it share the limit.
2. A process is charged the maximum that its program can need: two maps for its fiber's stack, and up to three
   per memory. Measured: 4 for a program with one memory, and 202 for one with a hundred. The engine's heap
   for exceptions counts as a memory.
3. Some maps are left free for everything else: native code, threads, files and the allocator.
"""

from __future__ import annotations

import threading
from pathlib import Path
from typing import Final

from wetware.errors import LimitError

__all__ = ["MEMORY_MAP_BUDGET", "MemoryMapBudget", "memory_map_count"]

MAPS_PER_STACK: Final = 2
MAPS_PER_MEMORY: Final = 3
RESERVED_MAPS: Final = 2_000
DEFAULT_MAX_MAPS: Final = 50_000
"""The limit that is assumed if the operating system reports none."""


def memory_map_count(memories: int) -> int:
    """Return how many memory mappings to charge for a process with the given number of linear memories."""
    return MAPS_PER_STACK + MAPS_PER_MEMORY * max(1, memories)


def _system_map_limit() -> int:
    try:
        found = int(Path("/proc/sys/vm/max_map_count").read_text(encoding="ascii"))
    except OSError, ValueError:
        return DEFAULT_MAX_MAPS
    return max(500, found - RESERVED_MAPS)


class MemoryMapBudget:
    """The number of memory maps charged to live processes, and its limit.

    Attributes:
        allowed: The maximum number of maps for live processes.
        used: The number of maps currently charged.
    """

    __slots__ = ("_lock", "allowed", "used")

    def __init__(self, allowed: int) -> None:
        self._lock = threading.Lock()
        self.allowed = allowed
        self.used = 0

    def acquire(self, count: int) -> None:
        """Reserve memory mappings for a new process. Raises `LimitError` if the limit would be exceeded."""
        with self._lock:
            if self.used + count > self.allowed:
                raise LimitError(
                    f"live processes hold {self.used} of the {self.allowed} memory maps that this system "
                    f"allows, and the new process needs {count}; end some processes, or raise "
                    "vm.max_map_count",
                    limit="maps",
                    used=self.used + count,
                    allowed=self.allowed,
                )
            self.used += count

    def release(self, count: int) -> None:
        with self._lock:
            self.used -= count


MEMORY_MAP_BUDGET: Final = MemoryMapBudget(_system_map_limit())
