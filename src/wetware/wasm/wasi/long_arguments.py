"""The functions for arguments and the environment, for a core module that was given very many or long ones.

wasmtime's own functions are faster. But nothing can stop a guest between two calls of them, so code that
makes a million such calls in a row could copy megabytes each time, long after it was killed.
"""

from __future__ import annotations

import struct
from functools import cache, partial
from itertools import accumulate
from typing import TYPE_CHECKING

from wetware.wasm.common import abi
from wetware.wasm.runtime.hostcall import Attempt, host_function

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.unsafe.memory import Region
    from wetware.wasm.unsafe.store import CoreCallback

__all__ = ["argument_functions", "write_sizes", "write_strings"]


def write_sizes(memory: Region, strings: Sequence[bytes], count: int, size: int) -> int:
    """Perform `args_sizes_get` or `environ_sizes_get`."""
    memory.write_u32(count, len(strings))
    memory.write_u32(size, sum(map(len, strings)) + len(strings))
    return abi.SUCCESS


def write_strings(memory: Region, strings: Sequence[bytes], pointers: int, buffer: int) -> int:
    """Perform `args_get` or `environ_get`."""
    *starts, end = accumulate([len(each) + 1 for each in strings], initial=buffer)
    if end > 1 << 32:  # a 64-bit memory has room there, but the pointers do not reach it
        return abi.EFAULT
    memory.write(buffer, b"\0".join([*strings, b""]))
    memory.write(pointers, struct.pack(f"<{len(starts)}I", *starts))
    return abi.SUCCESS


def _attempt(kind: str, write: Attempt, caller: Caller, *results: int) -> int | None:
    assert caller.wasi is not None
    texts = caller.wasi.arguments if kind == "args" else map("=".join, caller.wasi.environment)
    return write(caller.memory, [text.encode() for text in texts], *results)


@cache
def argument_functions() -> dict[str, CoreCallback]:
    """Return the four host functions, by name."""
    return {
        kind + suffix: host_function(kind + suffix, partial(_attempt, kind, write), inline=False)
        for kind in ("args", "environ")
        for suffix, write in (("_get", write_strings), ("_sizes_get", write_sizes))
    }
