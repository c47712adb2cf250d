"""Collects the handlers, adds those for arguments and clocks, and turns them into host functions.

Invariants:

1. Every function of WASI 0.1 is replaced. These stores have no WASI state, without which wasmtime's own
   functions would abort the node.
2. A handler returns an errno, raises `FileError`, or returns None after arranging for the fiber to be woken.
3. No call returns without announcing the signals that are pending.
"""

from __future__ import annotations

import time
from functools import cache
from typing import TYPE_CHECKING, Final

from wetware.wasm.common import abi
from wetware.wasm.files.file_types import FileError
from wetware.wasm.files.limit_reports import report_limit, report_once
from wetware.wasm.posix.calls import descriptors, paths, processes, table
from wetware.wasm.posix.calls.invocation import attempt_of
from wetware.wasm.runtime.hostcall import Attempt, host_function
from wetware.wasm.wasi.functions import proc_raise, random_get, sched_yield
from wetware.wasm.wasi.long_arguments import write_sizes, write_strings

if TYPE_CHECKING:
    from wetware.wasm.posix.calls.invocation import Invocation
    from wetware.wasm.unsafe.store import CoreCallback

__all__ = ["HANDLERS", "host_functions"]

_CLOCK_COUNT: Final = 4  # real time, monotonic time, and the CPU times of the process and the thread
_NEVER_QUICK: Final = frozenset({"proc_exec", "proc_exit", "proc_fork", "random_get", "sched_yield"})
"""These end the fiber or its slice, start another fiber, or must not be tried twice."""


def _clock_time_get(call: Invocation, clock: int, _precision: int, result: int) -> int:
    if clock == abi.CLOCK_REALTIME:
        now = time.time_ns()
    elif clock == abi.CLOCK_MONOTONIC:
        now = time.monotonic_ns() - call.fiber.clock_base
    elif clock < _CLOCK_COUNT:
        now = call.fiber.cpu_now_ns()
    else:
        return abi.EINVAL
    call.memory.write(result, now.to_bytes(8, "little"))
    return abi.SUCCESS


def _clock_res_get(call: Invocation, clock: int, result: int) -> int:
    if clock >= _CLOCK_COUNT:
        return abi.EINVAL
    call.memory.write(result, (1).to_bytes(8, "little"))
    return abi.SUCCESS


def _naming_its_limit(fork: Attempt) -> Attempt:
    def handler(call: Invocation, *arguments: int) -> int | None:
        try:
            errno = fork(call, *arguments)
        except FileError:
            if call.process.hint:
                report_once("fork", call.process.hint)
            raise
        if errno == abi.ENOMEM:
            report_limit("memory")
        return errno

    return handler


_OWN_HANDLERS: Final[dict[str, Attempt]] = {
    "args_get": lambda call, *results: write_strings(call.memory, call.process.argv, *results),
    "args_sizes_get": lambda call, *results: write_sizes(call.memory, call.process.argv, *results),
    "environ_get": lambda call, *results: write_strings(call.memory, call.process.env, *results),
    "environ_sizes_get": lambda call, *results: write_sizes(call.memory, call.process.env, *results),
    "clock_res_get": _clock_res_get,
    "clock_time_get": _clock_time_get,
    "proc_raise": lambda call, signal: proc_raise(call.fiber, signal),
    "random_get": lambda call, *buffer: random_get(call.fiber, *buffer),
    "sched_yield": lambda call: sched_yield(call.fiber),
}
HANDLERS: Final[dict[str, Attempt]] = {
    **descriptors.HANDLERS,
    **paths.HANDLERS,
    **processes.HANDLERS,
    **{name: _naming_its_limit(processes.HANDLERS[name]) for name in ("proc_fork", "proc_vfork")},
    **_OWN_HANDLERS,
}


@cache
def host_functions() -> dict[tuple[str, str], CoreCallback]:
    """Return the host functions, by import module and name."""
    return {
        (module, name): host_function(
            name,
            attempt_of(HANDLERS[name], quick=False),
            inline=False,
            shortcut=None if name in _NEVER_QUICK else attempt_of(HANDLERS[name], quick=True),
            table=parameters,
        )
        for module, parameters in ((abi.MODULE_NAME, abi.PARAMETERS), (table.MODULE_NAME, table.PARAMETERS))
        for name in parameters
    }
