"""The copy of a linear memory that `fork` hands from a parent to its child."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.wasm.binary.types import PAGE_SIZE

if TYPE_CHECKING:
    from wetware.wasm.unsafe.memory import Region
    from wetware.wasm.unsafe.store import Instance

__all__ = ["ForkedMemory"]

_CHUNK_BYTES: Final = 64 << 10
"""Other threads can run between two chunks, and the allocator reuses blocks of this size without faults."""


class ForkedMemory:
    """The size of a memory, and its bytes from `start` to `end`. The caller charges them first."""

    __slots__ = ("_chunks", "_memory_bytes")

    def __init__(self, memory: Region, start: int, end: int) -> None:
        self._memory_bytes = memory.size
        self._chunks = [
            (at, memory.read(at, min(_CHUNK_BYTES, end - at))) for at in range(start, end, _CHUNK_BYTES)
        ]

    def move_into(self, instance: Instance) -> bool:
        """Give a new instance this memory, and free the copy. Return False if its memory may not grow."""
        memory = instance.memory(b"memory")
        if missing := self._memory_bytes - memory.size:
            memory = instance.memory(b"memory", grow_by=missing // PAGE_SIZE)
        if memory.size != self._memory_bytes:
            return False
        while self._chunks:
            memory.write(*self._chunks.pop())
        return True
