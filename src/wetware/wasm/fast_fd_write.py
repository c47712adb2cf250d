"""The fast path of `fd_write`: a short write of a single buffer to stdout or stderr.

Programs write line by line, so this is their most frequent host call. It is handled inside the callback,
without suspending the fiber. Every other write takes the general path (`hostcall.py`).

If the engine reserves a memory's whole 32-bit address space, the memory never moves, so its address is looked
up only once.
"""

from __future__ import annotations

import ctypes
import struct
from threading import get_ident
from typing import TYPE_CHECKING, Final

from wetware.wasm import capi
from wetware.wasm.hostcall import CURRENT_FIBERS, PENDING, HostFunction
from wetware.wasm.wasi import abi
from wetware.wasm.wasi.functions import fd_write, write_within_output_limit

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["FdWriteWithFastPath"]

_MAX_FAST_WRITE_BYTES: Final = 4096
_DONE_FLAG: Final = ctypes.create_string_buffer(b"\1")
_COMPLETED_CALL_CONTINUATION: Final = struct.pack("<QQQ", PENDING, ctypes.addressof(_DONE_FLAG), 0)
"""A continuation that is already done (invariant 4 of `hostcall.py`)."""
_SUCCESS_RESULT: Final = struct.pack("<B7xi", capi.KIND_I32, abi.SUCCESS)


class FdWriteWithFastPath(HostFunction):
    """WASI preview 1's `fd_write`, with a fast path for short writes.

    Args:
        inline: See `HostFunction`.
        moves: Whether a guest's memory may move when it grows.
    """

    __slots__ = ("_moves",)

    def __init__(self, *, inline: bool, moves: bool) -> None:
        self._moves = moves
        super().__init__(
            abi.MODULE_NAME,
            "fd_write",
            abi.SIGNATURES["fd_write"],
            returns=True,
            attempt=fd_write,
            inline=inline,
        )

    def _make_callback(self, *, inline: bool) -> Callable[[int, int, int, int, int, int, int, int], None]:
        general_path = super()._make_callback(inline=inline)
        string_at, memmove, current, ident = ctypes.string_at, ctypes.memmove, CURRENT_FIBERS, get_ident
        unpack, size = self._layout.unpack, self._layout.size
        buffer = struct.Struct("<II").unpack
        moves, caller_context = self._moves, capi.caller_context
        memory_data, memory_size = capi.memory_data, capi.memory_data_size

        def callback(
            env: int,
            calling: int,
            arguments: int,
            count: int,
            results: int,
            result_count: int,
            trap: int,
            continuation: int,
        ) -> None:
            try:
                caller = current[ident()]
                gathered = caller.gathered
                if gathered is not None:
                    gathered.flush()
                descriptor, vector, vectors, written = unpack(string_at(arguments, size))
                base, end = caller.base, caller.size  # known after the first call
                if moves and end:  # after growth, the old address may be other host memory
                    # 104: the handle in the extern at `_MEMORY_OFFSET` of `fiber.py`
                    context, memory = caller_context(calling), caller.block + 104
                    base, end = memory_data(context, memory), memory_size(context, memory)
                if vectors == 1 and 0 < descriptor < abi.CHANNEL_DESCRIPTOR and vector + 8 <= end:
                    pointer, length = buffer(string_at(base + vector, 8))
                    output = caller.outputs.get(descriptor)
                    if (
                        output is not None
                        and length <= _MAX_FAST_WRITE_BYTES
                        and pointer + length <= end
                        and written + 4 <= end
                        and caller.limits.output is None
                        and caller.ending is None
                        and (gathered is None or gathered.lost is None)
                    ):
                        taken = write_within_output_limit(caller, output, string_at(base + pointer, length))
                        if taken is not None:
                            memmove(base + written, taken.to_bytes(4, "little"), 4)
                            memmove(results, _SUCCESS_RESULT, 12)
                            memmove(continuation, _COMPLETED_CALL_CONTINUATION, 24)
                            if gathered is None:
                                caller.count_short_write()
                            else:
                                gathered.allow_buffering(descriptor, output)
                            return
            except BaseException:  # noqa: BLE001, S110 - the general path hits it again, and can report it
                pass
            general_path(env, calling, arguments, count, results, result_count, trap, continuation)

        return callback
