"""Allocates ids for the connection's tables. Freed ids are reused first, so that ids stay small."""

from __future__ import annotations

__all__ = ["IdAllocator"]


class IdAllocator:
    """An allocator of ids that reuses freed ones."""

    __slots__ = ("_free", "_next")

    def __init__(self) -> None:
        self._free: list[int] = []
        self._next = 0

    def allocate(self) -> int:
        """Allocate an id."""
        if self._free:
            return self._free.pop()
        number = self._next
        self._next = number + 1
        return number

    def free(self, number: int) -> None:
        """Free an id."""
        self._free.append(number)
