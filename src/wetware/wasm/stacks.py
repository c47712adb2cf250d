"""A pool of native stacks for fibers.

Mapping, touching and unmapping a stack takes a fifth of a short process's run time. Python interpreters,
whose stacks are sixteen times as large, use wasmtime's own allocation.

Invariants:

1. Each stack has a guard page below it, so native code that recurses too deeply crashes instead of corrupting
   other memory.
2. A pooled stack is not cleared, because no guest can read a native stack. Its used pages stay resident until
   `rest` frees them.
3. The engine calls on whichever thread polls or deletes a fiber. No exception may escape a callback.
"""

from __future__ import annotations

import contextlib
import ctypes
import struct
from collections import deque
from typing import Final

from wetware.wasm import capi
from wetware.wasm.memories import ANONYMOUS, PROT_NONE, READ_WRITE, map_pages, protect, refusal, unmap
from wetware.wasm.written_pages import PAGE

__all__ = ["MAX_POOLED_STACKS", "Stacks"]

MAX_POOLED_STACKS: Final = 16
"""The maximum number of stacks pooled for reuse."""

_size = ctypes.c_size_t


class Stacks:
    """An engine's stack allocator, which must outlive the engine.

    Args:
        size: The size of each stack in bytes, as configured in the engine.

    Attributes:
        address: The address of the `wasmtime_stack_creator_t` for the engine.
    """

    def __init__(self, size: int) -> None:
        self._size = size
        self._pool: deque[int] = deque()  # top addresses, by which the engine identifies stacks
        # Keep the callbacks alive, or the engine would call freed code.
        self._callbacks = (
            capi.NEW_STACK(self._new),
            capi.GET_STACK(self._get),
            capi.FINALIZER(self._end),
        )
        new, *rest = (ctypes.cast(callback, ctypes.c_void_p).value or 0 for callback in self._callbacks)
        self._functions = struct.pack("2Q", *rest)
        self._creator = ctypes.create_string_buffer(struct.pack("3Q", 0, new, 0))
        self.address = ctypes.addressof(self._creator)

    def rest(self) -> None:
        """Free the pooled stacks."""
        while self._pool:
            with contextlib.suppress(IndexError):  # a runner has taken the last one
                self._unmap(self._pool.pop())

    __del__ = rest

    def _unmap(self, top: int) -> None:
        unmap(top - self._size - PAGE, self._size + PAGE)

    def _map(self) -> int:
        bottom = map_pages(0, PAGE + self._size, PROT_NONE, ANONYMOUS) + PAGE
        try:
            protect(bottom, self._size, READ_WRITE)
        except OSError:
            self._unmap(bottom + self._size)
            raise
        return bottom + self._size

    # --- engine callbacks ---
    def _new(self, _environment: int, _bytes: int, _zeroed: int, out: int) -> int:
        try:
            try:
                top = self._pool.pop()
            except IndexError:
                top = self._map()
            ctypes.memmove(out, struct.pack("Q", top) + self._functions, 24)
        except BaseException as error:  # noqa: BLE001 - invariant 3
            return refusal(f"cannot allocate a stack: {error}")
        return 0

    def _get(self, top: int, size: int) -> int:
        _size.from_address(size).value = self._size
        return top

    def _end(self, top: int) -> None:
        if len(self._pool) < MAX_POOLED_STACKS:
            self._pool.append(top)
        else:
            self._unmap(top)
