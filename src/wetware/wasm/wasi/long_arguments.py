"""The functions for arguments and the environment, for a core module that was given very many or long ones.

wasmtime's own functions are faster. But nothing can stop a guest between two calls of them, so code that
makes a million such calls in a row could copy megabytes each time, long after it was killed.
"""

from __future__ import annotations

import struct
from functools import cache, partial
from itertools import accumulate
from typing import TYPE_CHECKING

from wetware.wasm.hostcall import host_function
from wetware.wasm.wasi import abi

if TYPE_CHECKING:
    from wetware.wasm.caller import Caller
    from wetware.wasm.unsafe.store import CoreCallback

__all__ = ["argument_functions"]


def _strings(kind: str, caller: Caller) -> list[bytes]:
    assert caller.wasi is not None
    texts = caller.wasi.arguments if kind == "args" else map("=".join, caller.wasi.environment)
    return [text.encode() + b"\0" for text in texts]


def _sizes_get(kind: str, caller: Caller, count: int, size: int) -> int:
    strings = _strings(kind, caller)
    caller.memory.write_u32(count, len(strings))
    caller.memory.write_u32(size, sum(map(len, strings)))
    return abi.SUCCESS


def _get(kind: str, caller: Caller, pointers: int, buffer: int) -> int:
    strings = _strings(kind, caller)
    *starts, end = accumulate(map(len, strings), initial=buffer)
    if end > 1 << 32:  # a 64-bit memory has room there, but the pointers do not reach it
        return abi.EFAULT
    caller.memory.write(buffer, b"".join(strings))
    caller.memory.write(pointers, struct.pack(f"<{len(starts)}I", *starts))
    return abi.SUCCESS


@cache
def argument_functions() -> dict[str, CoreCallback]:
    """Return the four host functions, by name."""
    return {
        kind + suffix: host_function(kind + suffix, partial(attempt, kind), inline=False)
        for kind in ("args", "environ")
        for suffix, attempt in (("_get", _get), ("_sizes_get", _sizes_get))
    }
