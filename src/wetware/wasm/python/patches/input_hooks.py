"""Lets a durable function replace the results of libc's WASI calls for the wall clock and random bytes.

Each call passes its result, as a writable `memoryview`, to a Python function, if the guest has set one
(`guest/runner/seeding.py`). The hook is off while it runs, and its errors leave the host's result in place.
SQLite makes these calls without the GIL.

Source: wasi-libc, `libc-bottom-half/sources/wasip2.c`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError

if TYPE_CHECKING:
    from wetware.wasm.python.patches.core_module import CoreModule

__all__ = ["add_input_hooks"]

_CLOCK_HOOK_OFFSET, _RANDOM_HOOK_OFFSET = 33, 37
"""Where the addresses of the hooks follow SQLite's seed."""
_PYBUF_WRITE: Final = 0x200


def _calling_hook(offset: int, address: str, size: str) -> str:
    return f"""
    (local.set $hooks (i32.load (i32.const {{seed_pointer}})))
    (if (local.tee $hook (i32.load offset={offset} (local.get $hooks))) (then
      (i32.store offset={offset} (local.get $hooks) (i32.const 0))
      (local.set $gil (call {{PyGILState_Ensure}}))
      (local.set $error (call {{PyErr_GetRaisedException}}))
      (local.set $view (call {{PyMemoryView_FromMemory}} {address} {size} (i32.const {_PYBUF_WRITE})))
      (if (local.get $view) (then
        (call {{Py_DecRef}} (call {{PyObject_CallOneArg}} (local.get $hook) (local.get $view)))
        (call {{Py_DecRef}} (local.get $view))))
      (call {{PyErr_SetRaisedException}} (local.get $error))
      (call {{PyGILState_Release}} (local.get $gil))
      (i32.store offset={offset} (local.get $hooks) (local.get $hook))))"""


_LOCALS: Final = " ".join(f"(local ${name} i32)" for name in ("hooks", "hook", "gil", "error", "view"))
_WALL_CLOCK_WAT: Final = f"""
    (param $time i32) {_LOCALS}
    (call {{original}} (local.get $time))
    {_calling_hook(_CLOCK_HOOK_OFFSET, "(local.get $time)", "(i32.const 12)")}"""
_RANDOM_BYTES_WAT: Final = f"""
    (param $size i64) (param $list i32) {_LOCALS}
    (call {{original}} (local.get $size) (local.get $list))
    {_calling_hook(_RANDOM_HOOK_OFFSET, "(i32.load (local.get 1))", "(i32.load offset=4 (local.get 1))")}"""


def add_input_hooks(module: CoreModule, seed_pointer: int) -> None:
    """Add the hooks. `seed_pointer` is the result of `correct_sqlite`. Raises `BrokenError`."""
    indices = module.function_indices() | {"seed_pointer": seed_pointer}
    try:
        module.wrap_function(indices["wall_clock_now"], _WALL_CLOCK_WAT, indices)
        module.wrap_function(indices["random_get_random_bytes"], _RANDOM_BYTES_WAT, indices)
    except KeyError as error:
        raise BrokenError(f"componentize-py has built a Python without the function {error}") from None
