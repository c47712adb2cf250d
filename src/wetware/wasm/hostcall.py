"""Host functions: callbacks that record a guest's request, and suspend its fiber until it is handled.

Invariants:

1. The callback runs on the fiber's own stack. It first writes the continuation, then records the request and
   returns. It never blocks or raises, and asks the engine only for the memory's address and size.
2. The thread that polls the fiber performs the request, off the fiber's stack: `attempt` returns an errno, or
   None for "would block". The event that unblocks the request wakes the fiber, and the attempt is retried. No
   other thread touches the guest.
3. While the fiber is suspended in the call, its memory is `size` bytes at `base`: only the guest can grow or
   move it. Every access is checked against `size`, so a bad pointer gives EFAULT instead of a crash.
4. The continuation that wasmtime polls is libc's `strlen` on a two-byte flag, which returns 0 (pending) or 1
   (done). It is native because a Python callback could raise where only a bool may be returned.
5. In an isolated worker, where the guest has the thread to itself, the first attempt is made inside the
   callback. A call that does not block then needs no stack switch.
"""

from __future__ import annotations

import ctypes
import struct
import sys
from collections.abc import Callable
from threading import get_ident
from typing import TYPE_CHECKING, Any, Final

from wetware.wasm import capi

if TYPE_CHECKING:
    from wetware.wasm.caller import Caller

__all__ = [
    "CURRENT_FIBERS",
    "HostFunction",
    "MemoryFaultError",
    "host_call_that_raises",
    "read_memory",
    "write_memory",
]

CURRENT_FIBERS: Final[dict[int, Caller]] = {}
"""The fiber that each thread is polling, by thread id.

One linker's callbacks serve every process, so a callback finds its process by the thread that it runs on.
"""

# The native function that reports whether a continuation is done (invariant 4).
PENDING: Final = ctypes.cast(ctypes.CDLL(None).strlen, ctypes.c_void_p).value or 0

Attempt = Callable[..., int | None]
EAGAIN: Final = 6

_FORMAT_BY_VALUE_KIND: Final = {"i": ("I", "20x"), "l": ("Q", "16x")}


class MemoryFaultError(Exception):
    """The guest passed an address outside its memory."""


def host_call_that_raises(fault: BaseException) -> Callable[..., int | None]:
    """Return a host call implementation that re-raises `fault`, an exception caught in a callback.

    The callback cannot raise the exception itself, because exceptions must not unwind through the engine.
    """

    def report(_caller: Caller, *_arguments: Any) -> int | None:
        raise fault

    return report


def read_memory(caller: Caller, pointer: int, length: int) -> bytes:
    """Copy bytes out of the guest's memory."""
    if pointer + length > caller.size:
        raise MemoryFaultError
    return ctypes.string_at(caller.base + pointer, length)


def write_memory(caller: Caller, pointer: int, content: bytes) -> None:
    """Copy bytes into the guest's memory."""
    if pointer + len(content) > caller.size:
        raise MemoryFaultError
    ctypes.memmove(caller.base + pointer, content, len(content))


class HostFunction:
    """A function that guests import, implemented by `attempt(fiber, *arguments)`.

    Args:
        module: The module from which guests import the function.
        name: The function's name.
        parameters: "i" for each i32 and "l" for each i64. Both reach `attempt` as unsigned integers.
        returns: Whether the function returns an i32.
        attempt: Performs the call. Returns an errno, or None for "would block; the fiber will be woken".
        inline: Whether the first attempt is made inside the callback (invariant 5).
    """

    __slots__ = ("_callback", "_layout", "_size", "attempt", "module", "name", "parameters", "returns")

    def __init__(
        self,
        module: str,
        name: str,
        parameters: str,
        *,
        returns: bool,
        attempt: Attempt,
        inline: bool = False,
    ) -> None:
        self.module = module
        self.name = name
        self.parameters = parameters
        self.returns = returns
        self.attempt = attempt
        # each wasmtime_val_t is 32 bytes: kind, padding, the payload at 8
        self._layout = struct.Struct(
            "<" + "".join(f"8x{_FORMAT_BY_VALUE_KIND[p][0]}{_FORMAT_BY_VALUE_KIND[p][1]}" for p in parameters)
        )
        self._size = self._layout.size
        self._callback = capi.ASYNC_CALLBACK(self._make_callback(inline=inline))

    def _make_callback(self, *, inline: bool) -> Callable[[int, int, int, int, int, int, int, int], None]:
        attempt, unpack, size, returns = self.attempt, self._layout.unpack, self._size, self.returns
        memmove, string_at = ctypes.memmove, ctypes.string_at
        current, ident = CURRENT_FIBERS, get_ident
        caller_context, export_get = capi.caller_context, capi.caller_export_get
        memory_data, memory_size = capi.memory_data, capi.memory_data_size
        memory_kind = capi.EXTERN_MEMORY

        def callback(
            _env: int,
            calling: int,
            arguments: int,
            _count: int,
            results: int,
            _result_count: int,
            _trap: int,
            continuation: int,
        ) -> None:
            try:
                caller = current[ident()]
                # This must come first: if the callback failed without a continuation, wasmtime would abort
                # the node.
                memmove(continuation, caller.continuation, 24)
                caller.mark_pending()
                if caller.gathered is not None:
                    caller.gathered.stop()
                caller.arguments = unpack(string_at(arguments, size))
                caller.results = results if returns else 0
                context = caller_context(calling)
                extern = caller.block + 96  # `_MEMORY_OFFSET` in `fiber.py`
                # The export is looked up once per store, but its address on every call: a grown memory may
                # have moved, and the old address could point into other host memory.
                if caller.size or (
                    export_get(calling, b"memory", 6, extern) and string_at(extern, 1)[0] == memory_kind
                ):
                    caller.base = memory_data(context, extern + 8)
                    caller.size = memory_size(context, extern + 8)
                else:
                    caller.size = 0
                caller.attempt = attempt
                if inline:
                    errno = attempt(caller, *caller.arguments)
                    # Leave EAGAIN to the scheduler, so that a guest that polls in a loop lets others run.
                    if errno is not None and errno != EAGAIN:
                        caller.complete_call(errno)
            except BaseException as error:  # noqa: BLE001 - the attempt raises it again, off this stack
                current[ident()].attempt = host_call_that_raises(error)

        return callback

    def define(self, linker: int) -> None:
        """Define the function in a linker, which must not outlive this object."""
        kinds = {"i": capi.KIND_I32, "l": capi.KIND_I64}
        functype = capi.functype_new(
            ctypes.addressof(parameters := _valtypes([kinds[p] for p in self.parameters])),
            ctypes.addressof(results := _valtypes([capi.KIND_I32] if self.returns else [])),
        )
        module, name = self.module.encode(), self.name.encode()
        callback = ctypes.cast(self._callback, ctypes.c_void_p).value or 0
        capi.raise_if_error(
            capi.linker_define_async_func(
                linker, module, len(module), name, len(name), functype, callback, 0, 0
            )
        )
        capi.functype_delete(functype)
        del parameters, results


def _valtypes(kinds: list[int]) -> ctypes.Structure:
    """Create an owned vector of value types. `functype_new` takes ownership of its content."""
    vector = capi.ByteVec()
    types = (ctypes.c_size_t * max(1, len(kinds)))(*[capi.valtype_new(kind) for kind in kinds])
    capi.valtype_vec_new(ctypes.addressof(vector), len(kinds), ctypes.addressof(types))
    return vector


if sys.platform == "win32":  # pragma: no cover - ctypes.CDLL(None) has no meaning there
    raise ImportError("the engine requires a POSIX system, and does not run on Windows")
