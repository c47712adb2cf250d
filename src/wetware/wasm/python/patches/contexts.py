"""Gives guest threads private copies of some memory ranges.

This file generates part of the WebAssembly module that `pthreads.py` builds.

The workers of a process pool are threads, but need their own working directory and random number generators
(`guest/worker_state.py`). A *context* has a working directory, and a copy of each of some ranges of memory.

Invariants:

1. At most one context is *active*: its copies are exchanged with the originals. Threads switch only inside a
   host call, after which the thread that continues activates its own context, or none.
2. A thread starts in its creator's context.
3. A context is freed once its owner has released it, and all threads that started in it have ended.
"""

from __future__ import annotations

from typing import Final

__all__ = ["IMPORTS", "LINKED_FUNCTIONS", "functions_wat"]

LINKED_FUNCTIONS: Final = frozenset({"new-context", "enter-context", "make-private", "release-context"})
"""The functions in `guest.wit` whose calls are redirected to these."""
IMPORTS: Final = """
    (import "libc" "strdup" (func $strdup (param i32) (result i32)))
    (import "libc" "__wasilibc_cwd" (global $directory_offset i32))
    (import "libc's env" "__memory_base" (global $libc_base i32))"""

_USERS, _FIRST_RANGE, _DIRECTORY, _CONTEXT_BYTES = range(0, 16, 4)
"""The offsets in a context."""
_NEXT, _ADDRESS, _SIZE, _COPY = range(0, 16, 4)
"""The offsets in a range."""


def functions_wat(active_offset: int) -> str:
    """Return the WAT source of the functions that create, switch and release thread contexts.

    `active_offset` is the offset of the active context's address in the record that all threads share.
    """
    return f"""
    (global $context (mut i32) (i32.const 0))
    (func $directory (result i32) (i32.add (global.get $libc_base) (global.get $directory_offset)))

    (func $swap (param $one i32) (param $other i32) (param $size i32) (local $word i32)
      (loop $next (if (i32.ge_u (local.get $size) (i32.const 4)) (then
        (local.set $size (i32.sub (local.get $size) (i32.const 4)))
        (local.set $word (i32.load (i32.add (local.get $one) (local.get $size))))
        (i32.store (i32.add (local.get $one) (local.get $size))
          (i32.load (i32.add (local.get $other) (local.get $size))))
        (i32.store (i32.add (local.get $other) (local.get $size)) (local.get $word))
        (br $next)))))
    (func $exchange_copies (param $of i32) (local $range i32)
      (if (i32.eqz (local.get $of)) (then (return)))
      (call $swap (call $directory) (i32.add (local.get $of) (i32.const {_DIRECTORY})) (i32.const 4))
      (local.set $range (i32.load offset={_FIRST_RANGE} (local.get $of)))
      (loop $next (if (local.get $range) (then
        (call $swap (i32.load offset={_ADDRESS} (local.get $range))
          (i32.add (local.get $range) (i32.const {_COPY})) (i32.load offset={_SIZE} (local.get $range)))
        (local.set $range (i32.load offset={_NEXT} (local.get $range)))
        (br $next)))))
    (func $activate_context (local $active i32)
      (local.set $active (i32.load offset={active_offset} (global.get $shared)))
      (if (i32.ne (local.get $active) (global.get $context)) (then
        (call $exchange_copies (local.get $active))
        (call $exchange_copies (global.get $context))
        (i32.store offset={active_offset} (global.get $shared) (global.get $context)))))

    (func (export "new-context") (result i32) (local $new i32)
      (if (i32.eqz (global.get $shared)) (then (return (i32.const 0))))
      (if (local.tee $new (call $calloc (i32.const 1) (i32.const {_CONTEXT_BYTES}))) (then
        (i32.store offset={_DIRECTORY} (local.get $new) (call $strdup (i32.load (call $directory))))
        (if (i32.load offset={_DIRECTORY} (local.get $new))
          (then (return (call $hold_context (local.get $new)))))
        (call $free (local.get $new))))
      (i32.const 0))

    (func $enter_context (export "enter-context") (param $new i32) (result i32)
      (global.get $context)
      (global.set $context (local.get $new))
      (call $activate_context))

    (func (export "make-private") (param $of i32) (param $address i32) (param $size i32) (result i32)
      (local $range i32)
      (if (i32.eqz (local.tee $range (call $malloc (i32.add (local.get $size) (i32.const {_COPY}))))) (then
        (return (i32.const 0))))
      (i32.store offset={_NEXT} (local.get $range) (i32.load offset={_FIRST_RANGE} (local.get $of)))
      (i32.store offset={_ADDRESS} (local.get $range) (local.get $address))
      (i32.store offset={_SIZE} (local.get $range) (local.get $size))
      (memory.copy (i32.add (local.get $range) (i32.const {_COPY})) (local.get $address) (local.get $size))
      (i32.store offset={_FIRST_RANGE} (local.get $of) (local.get $range))
      (i32.const 1))

    (func $hold_context (param $held i32) (result i32)
      (if (local.get $held) (then (call $add (i32.add (local.get $held) (i32.const {_USERS})) (i32.const 1))))
      (local.get $held))
    (func $release_context (export "release-context") (param $held i32) (local $range i32)
      (if (i32.eqz (local.get $held)) (then (return)))
      (call $add (i32.add (local.get $held) (i32.const {_USERS})) (i32.const -1))
      (if (i32.load offset={_USERS} (local.get $held)) (then (return)))
      (loop $next (if (local.tee $range (i32.load offset={_FIRST_RANGE} (local.get $held))) (then
        (i32.store offset={_FIRST_RANGE} (local.get $held) (i32.load offset={_NEXT} (local.get $range)))
        (call $free (local.get $range))
        (br $next))))
      (call $free (i32.load offset={_DIRECTORY} (local.get $held)))
      (call $free (local.get $held)))"""
