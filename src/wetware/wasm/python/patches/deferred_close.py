"""Defers closing a descriptor while another thread is blocked on it.

This file generates part of the WebAssembly module that `pthreads.py` builds.

libc frees a descriptor's state when it is closed, and the blocked thread would then use freed memory. On
Linux too, a file stays open until the system calls that use it have returned.

A table has one 16-bit entry per descriptor: the number of calls that hold it, and a flag that it is closed.
"""

from __future__ import annotations

from typing import Final

__all__ = ["DESCRIPTOR_TABLE_BYTES", "WRAPPED_LIBC_FUNCTIONS", "functions_wat", "imports_wat"]

MAX_DESCRIPTORS: Final = 2048
DESCRIPTOR_TABLE_BYTES: Final = 2 * MAX_DESCRIPTORS

_CLOSING_FLAG: Final = 0x8000
_ENOMEM: Final = 48
_POLL_ENTRY_BYTES: Final = 8
_SINGLE_DESCRIPTOR_FUNCTIONS: Final = {
    "read": 3,
    "write": 3,
    "connect": 3,
    "accept": 3,
    "accept4": 4,
    "recv": 4,
    "send": 4,
    "recvfrom": 6,
    "sendto": 6,
}
"""The blocking functions whose first parameter is the descriptor, with their number of parameters."""
WRAPPED_LIBC_FUNCTIONS: Final = {**_SINGLE_DESCRIPTOR_FUNCTIONS, "poll": 3, "select": 5, "close": 1}


def imports_wat() -> str:
    """Return the WAT imports of the libc functions that are wrapped."""
    return "\n".join(
        f'(import "env" "{name}" (func ${name} (param{" i32" * count}) (result i32)))'
        for name, count in WRAPPED_LIBC_FUNCTIONS.items()
    )


def _wrapper_wat(name: str, before: str, after: str) -> str:
    count = WRAPPED_LIBC_FUNCTIONS[name]
    call = f"(call ${name} {' '.join(f'(local.get {at})' for at in range(count))})"
    return f"""(func (export "{name}") (param{" i32" * count}) (result i32) (local $copy i32) (local $end i32)
      (if (i32.eqz (global.get $shared)) (then (return {call})))
      {before} {call} {after})"""


def functions_wat(table_offset: int) -> str:
    """Return the WAT source of the wrapper functions.

    `table_offset` is the offset of the wrappers' descriptor table in the record that all threads share.
    """
    one = [
        _wrapper_wat(
            name, "(call $hold (local.get 0) (i32.const 1))", "(call $hold (local.get 0) (i32.const -1))"
        )
        for name in _SINGLE_DESCRIPTOR_FUNCTIONS
    ]
    polled = (
        f"(call $hold_all (local.get 0) (i32.add (local.get 0) (i32.mul (local.get 1) "
        f"(i32.const {_POLL_ENTRY_BYTES}))) (i32.const {_POLL_ENTRY_BYTES}) (i32.const {{}}))"
    )
    selected = "(call $hold_all (local.get $copy) (local.get $end) (i32.const 4) (i32.const {}))"
    # `select` overwrites its sets, so their descriptors are copied first.
    copy_sets = f"""
      (local.set $copy (call $malloc (i32.add (i32.add (call $set_bytes (local.get 1)) (i32.const 4))
        (i32.add (call $set_bytes (local.get 2)) (call $set_bytes (local.get 3))))))
      (if (i32.eqz (local.get $copy)) (then
        (i32.store (call $__errno_location) (i32.const {_ENOMEM}))
        (return (i32.const -1))))
      (local.set $end (call $append_set (call $append_set
        (call $append_set (local.get $copy) (local.get 1)) (local.get 2)) (local.get 3)))"""
    free_copy = "(call $free (local.get $copy))"
    return f"""
    (func $entry (param $descriptor i32) (result i32)
      (select (i32.add (global.get $shared)
          (i32.add (i32.const {table_offset}) (i32.shl (local.get $descriptor) (i32.const 1))))
        (i32.const 0) (i32.lt_u (local.get $descriptor) (i32.const {MAX_DESCRIPTORS}))))

    (func $hold (param $descriptor i32) (param $more i32) (local $entry i32) (local $errno i32)
      (if (i32.eqz (local.tee $entry (call $entry (local.get $descriptor)))) (then (return)))
      (i32.store16 (local.get $entry) (i32.add (i32.load16_u (local.get $entry)) (local.get $more)))
      (if (i32.eq (i32.load16_u (local.get $entry)) (i32.const {_CLOSING_FLAG})) (then
        (i32.store16 (local.get $entry) (i32.const 0))
        (local.set $errno (i32.load (call $__errno_location)))
        (drop (call $close (local.get $descriptor)))
        (i32.store (call $__errno_location) (local.get $errno)))))
    (func $hold_all (param $at i32) (param $end i32) (param $step i32) (param $more i32)
      (loop $next (if (i32.lt_u (local.get $at) (local.get $end)) (then
        (call $hold (i32.load (local.get $at)) (local.get $more))
        (local.set $at (i32.add (local.get $at) (local.get $step)))
        (br $next)))))

    ;; In wasi-libc, an `fd_set` is a count followed by the descriptors.
    (func $set_bytes (param $set i32) (result i32)
      (select (i32.shl (i32.load (local.get $set)) (i32.const 2)) (i32.const 0) (local.get $set)))
    (func $append_set (param $to i32) (param $set i32) (result i32)
      (memory.copy (local.get $to) (i32.add (local.get $set) (i32.const 4))
        (call $set_bytes (local.get $set)))
      (i32.add (local.get $to) (call $set_bytes (local.get $set))))

    (func (export "close") (param $descriptor i32) (result i32) (local $entry i32)
      (if (global.get $shared) (then
        (if (local.tee $entry (call $entry (local.get $descriptor))) (then
          (if (i32.load16_u (local.get $entry)) (then
            (i32.store16 (local.get $entry)
              (i32.or (i32.load16_u (local.get $entry)) (i32.const {_CLOSING_FLAG})))
            (return (i32.const 0))))))))
      (call $close (local.get $descriptor)))

    {" ".join(one)}
    {_wrapper_wat("poll", polled.format(1), polled.format(-1))}
    {_wrapper_wat("select", copy_sets + selected.format(1), selected.format(-1) + free_copy)}"""
