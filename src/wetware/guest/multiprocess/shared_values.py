"""Keeps `multiprocessing.Value` and `Array` in unnamed files, because processes cannot share memory."""

from __future__ import annotations

import os
import struct
import tempfile
import weakref
from multiprocessing import context, reduction
from typing import TYPE_CHECKING, Final, Self

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from types import ModuleType

    from wetware.guest.multiprocess.contexts import OfferedDescriptor

__all__ = ["patch_heap", "patch_shared_types", "read_at", "write_at"]

_CHUNK_BYTES: Final = 1 << 20


def read_at(descriptor: int, offset: int, size: int) -> bytes:
    """Read `size` bytes of a file, or fewer if it ends."""
    parts, end = [], offset + size
    while offset < end and (part := os.pread(descriptor, min(end - offset, _CHUNK_BYTES), offset)):
        parts.append(part)
        offset += len(part)
    return b"".join(parts)


def write_at(descriptor: int, offset: int, content: bytes) -> None:
    """Write all of `content` to a file."""
    done, view = 0, memoryview(content)
    while done < len(view):
        done += os.pwrite(descriptor, view[done : done + _CHUNK_BYTES], offset + done)


class _Items:
    """Items of one type. `kind` is a type code or a simple type of `ctypes`."""

    def __init__(self, kind: object, length: int, file: OfferedDescriptor | None = None) -> None:
        code = getattr(kind, "_type_", kind)
        if not isinstance(code, str) or code not in set("cbBhHiIlLqQfd?"):
            raise TypeError(f"a guest can share only numbers and bytes, not {kind!r}: use a Manager")
        self.code = {"l": "q", "L": "Q"}.get(code, code)  # as on 64-bit Linux
        self._length, self._size = length, struct.calcsize(self.code)
        if file is None:
            self._file, path = tempfile.mkstemp()
            os.unlink(path)  # noqa: PTH108 - it is text
            os.ftruncate(self._file, length * self._size)
        else:
            self._file = file.detach()
        weakref.finalize(self, os.close, self._file).atexit = False

    def __reduce__(self) -> tuple[object, ...]:
        context.assert_spawning(self)
        return type(self), (self.code, self._length, reduction.DupFd(self._file))

    def _read(self, start: int, count: int) -> bytes:
        return read_at(self._file, start * self._size, count * self._size)

    def _write(self, start: int, items: Sequence[object]) -> None:
        is_packed = self.code == "c" and isinstance(items, bytes)
        content = struct.pack(f"{len(items)}{'B' if is_packed else self.code}", *items)
        write_at(self._file, start * self._size, content)


class SharedValue(_Items):
    """The result of `RawValue`."""

    @property
    def value(self) -> object:
        """The current value."""
        return struct.unpack(self.code, self._read(0, 1))[0]

    @value.setter
    def value(self, value: object) -> None:
        self._write(0, [value])


class SharedArray(_Items):
    """The result of `RawArray`."""

    def __len__(self) -> int:
        return self._length

    def __iter__(self) -> Iterator[object]:
        return iter(struct.unpack(f"{self._length}{self.code}", self.raw))

    def __getitem__(self, index: int | slice) -> object:
        if isinstance(index, slice):
            return self.raw[index] if self.code == "c" else list(self)[index]
        return struct.unpack(self.code, self._read(range(self._length)[index], 1))[0]

    def __setitem__(self, index: int | slice, items: Sequence[object]) -> None:
        if isinstance(places := range(self._length)[index], int):
            self._write(places, [items])
        elif len(places) != len(items):
            raise ValueError("Can only assign sequence of same size")
        elif places.step == 1:
            self._write(places.start, items)
        else:
            for at, place in enumerate(places):
                self._write(place, items[at : at + 1])

    @property
    def raw(self) -> bytes:
        """All bytes."""
        return self._read(0, self._length)

    @property
    def value(self) -> bytes:
        """The bytes before the first NUL."""
        return self.raw.partition(b"\0")[0]

    @value.setter
    def value(self, text: bytes) -> None:
        text += b"\0" if len(text) < self._length else b""
        self[: len(text)] = text


class _BarrierState(SharedArray):
    """Stands for the buffer that `Barrier` views as integers."""

    def create_memoryview(self) -> Self:
        return self

    def cast(self, _code: str) -> Self:
        return self


def _raw_value(typecode_or_type: object, *initial: object) -> SharedValue:
    shared = SharedValue(typecode_or_type, 1)
    if initial:
        (shared.value,) = initial
    return shared


def _raw_array(typecode_or_type: object, size_or_initializer: int | Sequence[object]) -> SharedArray:
    if isinstance(size_or_initializer, int):
        return SharedArray(typecode_or_type, size_or_initializer)
    shared = SharedArray(typecode_or_type, len(size_or_initializer))
    shared[:] = size_or_initializer
    return shared


def patch_heap(module: ModuleType) -> None:
    """Adapt `multiprocessing.heap`."""
    vars(module)["BufferWrapper"] = lambda size: _BarrierState("i", size // struct.calcsize("i"))


def patch_shared_types(module: ModuleType) -> None:
    """Adapt `multiprocessing.sharedctypes`."""

    def synchronized(obj: _Items, lock: object = None, ctx: object = None) -> object:
        array = module.SynchronizedString if obj.code == "c" else module.SynchronizedArray
        return (module.Synchronized if isinstance(obj, SharedValue) else array)(obj, lock, ctx)

    synchronized.__module__, synchronized.__qualname__ = module.__name__, "synchronized"  # it is pickled
    vars(module).update(RawValue=_raw_value, RawArray=_raw_array, synchronized=synchronized)
