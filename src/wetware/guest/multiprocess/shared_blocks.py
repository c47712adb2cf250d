"""Keeps the blocks of `multiprocessing.shared_memory` in files, because processes cannot share memory.

Invariants:

1. Every access to `buf` reads or writes the file. It never lends a buffer, which would be a stale copy.
2. There is no resource tracker: it would prevent saving the session, and a block ends with its sandbox.
"""

from __future__ import annotations

import struct
from types import ModuleType, SimpleNamespace
from typing import TYPE_CHECKING, NoReturn, Self

from wetware.guest.multiprocess.shared_values import read_at, write_at

if TYPE_CHECKING:
    from collections.abc import Iterator

__all__ = ["patch_managers", "patch_shared_memory"]


class _Block:
    """Stands for the memory map. `SharedMemory` owns the descriptor."""

    def __init__(self, descriptor: int, size: int) -> None:
        self.descriptor, self.size, self.is_open = descriptor, size, True

    def close(self) -> None:
        self.is_open = False


class BlockView:
    """Some bytes of a block, which are indexed and sliced like a `memoryview`."""

    def __init__(self, block: _Block, places: range | None = None) -> None:
        self._block, self._places = block, range(block.size) if places is None else places
        self.nbytes, self._is_released = len(self._places), False

    def _descriptor(self) -> int:
        if self._is_released or not self._block.is_open:  # the number may belong to another file by now
            raise ValueError("operation forbidden on released memoryview object")
        return self._block.descriptor

    def __len__(self) -> int:
        return self.nbytes

    def __bytes__(self) -> bytes:
        if not (places := self._places):
            return b""
        first, last = sorted((places[0], places[-1]))
        return read_at(self._descriptor(), first, last - first + 1)[:: places.step]

    tobytes = __bytes__

    def __iter__(self) -> Iterator[int]:
        return iter(bytes(self))

    def tolist(self) -> list[int]:
        """Return the bytes as numbers."""
        return list(self)

    def __eq__(self, other: object) -> bool:
        return bytes(self) == (bytes(other) if isinstance(other, BlockView) else other)

    def __hash__(self) -> int:
        raise ValueError("cannot hash writable memoryview object")

    def __getitem__(self, index: int | slice) -> int | BlockView:
        if isinstance(places := self._places[index], int):
            return read_at(self._descriptor(), places, 1)[0]
        return BlockView(self._block, places)

    def __setitem__(self, index: int | slice, value: int | bytes | BlockView) -> None:
        if isinstance(places := self._places[index], int):
            write_at(self._descriptor(), places, bytes([value]))  # type: ignore[list-item]  # or a TypeError
            return
        content = bytes(value if isinstance(value, BlockView) else memoryview(value))  # type: ignore[arg-type]  # as above
        if len(content) != len(places):
            raise ValueError(f"cannot assign {len(content)} bytes to a slice of {len(places)}")
        if places.step == 1:
            write_at(self._descriptor(), places.start, content)
        else:
            for place, byte in zip(places, content, strict=True):
                write_at(self._descriptor(), place, bytes([byte]))

    def __buffer__(self, *_given: object, **_named: object) -> NoReturn:
        raise BufferError(
            "a guest's shared memory is not a real buffer: read it with bytes(block.buf[a:b]), "
            "and write it with block.buf[a:b] = content"
        )

    __array__ = cast = __buffer__

    def release(self) -> None:
        """Make this view unusable."""
        self._is_released = True

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_error: object) -> None:
        self.release()


def _pack_into(layout: str, view: BlockView, offset: int, *values: object) -> None:
    view[offset : offset + struct.calcsize(layout)] = struct.pack(layout, *values)


def _unpack_from(layout: str, view: BlockView, offset: int) -> tuple[object, ...]:
    return struct.unpack(layout, bytes(view[offset : offset + struct.calcsize(layout)]))


def patch_shared_memory(module: ModuleType) -> None:
    """Adapt `multiprocessing.shared_memory`."""
    vars(module).update(
        mmap=SimpleNamespace(mmap=_Block),
        memoryview=BlockView,
        struct=SimpleNamespace(calcsize=struct.calcsize, pack_into=_pack_into, unpack_from=_unpack_from),
        resource_tracker=SimpleNamespace(register=lambda *_: None, unregister=lambda *_: None),
    )


def patch_managers(module: ModuleType) -> None:
    """Stop `SharedMemoryManager` from starting a resource tracker."""
    del module.SharedMemoryManager.__init__
