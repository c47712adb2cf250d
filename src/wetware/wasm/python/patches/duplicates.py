"""Adds `dup` to the interpreter, by merging in a WebAssembly module that also wraps libc's `close`.

libc keeps a file's offset and flags in a record. Each entry of its descriptor table points to such a record,
and to a table of methods whose first method frees the record. A duplicate is a second entry for the same
record.

Invariants:

1. While several entries share a record, they all use a copy of the methods in which freeing does nothing. So
   code that bypasses the wrapper, such as `fclose`, never frees a record that is in use.
2. The wrapper restores the original methods when it closes the last of those entries. If such code closes the
   last one, the file stays open until the process ends.
3. `duplicate(-1)` pins descriptor 0: it becomes shared without a new entry, and closing it does nothing.
   A session uses that to keep its input open.

Source: wasi-libc, `libc-bottom-half/headers/private/wasi/descriptor_table.h`.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.wasm.binary.merging import ExportReference, InputModule
from wetware.wasm.binary.module import read_module
from wetware.wasm.python.patches.deferred_close import MAX_DESCRIPTORS
from wetware.wasm.python.patches.libc_corrections import LIBC_MODULE_NAMES
from wetware.wasm.runtime.engine import wat_to_wasm

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["add_dup_support_module"]

_HOST_INTERFACE: Final = "ww:guest/host"
_LINKED_FUNCTIONS: Final = frozenset({"duplicate", "appends", "swap"})
"""The functions in `guest.wit` whose calls are redirected to this module."""
_METHOD_TABLE_BYTES: Final = 256
"""An upper bound on the size of a table of methods. A copy is followed by the original's address."""
_PINNED_OFFSET: Final = _METHOD_TABLE_BYTES + 4
_EBADF, _EMFILE, _ENOMEM = 8, 33, 48
_GET_FLAGS, _APPEND_FLAG = 3, 1

_MODULE_WAT: Final = f"""(module
    (import "env" "memory" (memory 0))
    (import "wrapped" "close" (func $close (param i32) (result i32)))
    (import "GOT.func" "__SIG_IGN" (global $do_nothing (mut i32)))
    (import "libc" "descriptor_table_get_ref" (func $entry (param i32) (result i32)))
    (import "libc" "descriptor_table_insert" (func $insert (param i32) (result i32)))
    (import "libc" "fcntl" (func $fcntl (param i32 i32 i32) (result i32)))
    (import "libc" "__errno_location" (func $errno (result i32)))
    (import "libc" "malloc" (func $malloc (param i32) (result i32)))
    (import "libc" "free" (func $free (param i32)))

    (func $is_shared (param $entry i32) (result i32)
      (i32.eq (i32.load (i32.load offset=4 (local.get $entry))) (global.get $do_nothing)))

    ;; Restore the original methods of a shared entry, unless another entry has the same ones.
    (func $unshare_if_last (param $entry i32) (local $methods i32)
      (local.set $methods (i32.load offset=4 (local.get $entry)))
      (if (call $other_user (local.get $methods) (local.get $entry)) (then (return)))
      (i32.store offset=4 (local.get $entry) (i32.load offset={_METHOD_TABLE_BYTES} (local.get $methods)))
      (call $free (local.get $methods)))
    (func $other_user (param $methods i32) (param $except i32) (result i32)
      (local $descriptor i32) (local $entry i32) (local $before i32)
      (local.set $before (i32.load (call $errno)))
      (loop $next
        (local.set $entry (call $entry (local.get $descriptor)))
        (i32.store (call $errno) (local.get $before))
        (if (i32.and (i32.ne (local.get $entry) (i32.const 0))
              (i32.ne (local.get $entry) (local.get $except)))
          (then (if (i32.eq (i32.load offset=4 (local.get $entry)) (local.get $methods))
            (then (return (local.get $entry))))))
        (br_if $next (i32.lt_u (local.tee $descriptor (i32.add (local.get $descriptor) (i32.const 1)))
          (i32.const {MAX_DESCRIPTORS}))))
      (i32.const 0))

    (func (export "duplicate") (param $descriptor i32) (result i32) (local $entry i32) (local $methods i32)
      (local $pins i32)
      (if (local.tee $pins (i32.eq (local.get $descriptor) (i32.const -1))) (then
        (local.set $descriptor (i32.const 0))))
      (if (i32.eqz (local.tee $entry (call $entry (local.get $descriptor)))) (then
        (return (i32.const {-_EBADF}))))
      (if (i32.ge_u (local.get $descriptor) (i32.const {MAX_DESCRIPTORS})) (then
        (return (i32.const {-_EMFILE}))))
      (if (i32.eqz (call $is_shared (local.get $entry))) (then
        (if (i32.eqz (local.tee $methods (call $malloc (i32.const {_PINNED_OFFSET + 4})))) (then
          (return (i32.const {-_ENOMEM}))))
        (memory.copy (local.get $methods) (i32.load offset=4 (local.get $entry))
          (i32.const {_METHOD_TABLE_BYTES}))
        (i32.store (local.get $methods) (global.get $do_nothing))
        (i32.store offset={_PINNED_OFFSET} (local.get $methods) (local.get $pins))
        (i32.store offset={_METHOD_TABLE_BYTES} (local.get $methods) (i32.load offset=4 (local.get $entry)))
        (i32.store offset=4 (local.get $entry) (local.get $methods))))
      (if (local.get $pins) (then (return (i32.const 0))))
      ;; libc reads the entry before it moves its table.
      (local.set $descriptor (call $insert (local.get $entry)))
      (if (i32.lt_s (local.get $descriptor) (i32.const 0)) (then (return (i32.const {-_ENOMEM}))))
      ;; `$other_user` would overlook this entry, and the record would be freed while it is in use.
      (if (i32.ge_u (local.get $descriptor) (i32.const {MAX_DESCRIPTORS})) (then
        (drop (call $close (local.get $descriptor)))
        (return (i32.const {-_EMFILE}))))
      (local.get $descriptor))

    (func (export "close") (param $descriptor i32) (result i32) (local $entry i32)
      (if (local.tee $entry (call $entry (local.get $descriptor))) (then
        (if (call $is_shared (local.get $entry)) (then
          (if (i32.eqz (local.get $descriptor)) (then
            (if (i32.load offset={_PINNED_OFFSET} (i32.load offset=4 (local.get $entry)))
              (then (return (i32.const 0))))))
          (call $unshare_if_last (local.get $entry))))))
      (call $close (local.get $descriptor)))

    (func (export "swap") (param $first i32) (param $second i32) (result i32) (local $kept i64)
      (if (i32.eqz (local.tee $first (call $entry (local.get $first)))) (then (return (i32.const 0))))
      (if (i32.eqz (local.tee $second (call $entry (local.get $second)))) (then (return (i32.const 0))))
      (local.set $kept (i64.load (local.get $first)))
      (i64.store (local.get $first) (i64.load (local.get $second)))
      (i64.store (local.get $second) (local.get $kept))
      (i32.const 1))

    (func (export "appends") (param $descriptor i32) (result i32) (local $flags i32)
      (local.set $flags (call $fcntl (local.get $descriptor) (i32.const {_GET_FLAGS}) (i32.const 0)))
      (i32.and (i32.gt_s (local.get $flags) (i32.const 0))
        (i32.and (local.get $flags) (i32.const {_APPEND_FLAG})))))"""


def add_dup_support_module(parts: list[InputModule]) -> None:
    """Add the Wasm module that implements `dup` to an interpreter's modules, and route their calls to it.

    Raises:
        LookupError: The parts are not those of a known interpreter.
    """
    own = len(parts)
    providers = {
        each.name: index for index, part in enumerate(parts) for each in read_module(part.data).exports
    }
    libc, environment = providers["descriptor_table_insert"], parts[providers["PyOS_setsig"]].given

    def resolve_own(module: str, name: str) -> ExportReference:
        if (
            module == "wrapped"
        ):  # `add_pthreads_module` would redirect "env" to its wrapper, which calls this one
            return environment("env", name)
        return ExportReference(libc, name) if module == "libc" else environment(module, name)

    def redirect(given: Callable[[str, str], ExportReference], module: str, name: str) -> ExportReference:
        is_linked = module == _HOST_INTERFACE and name in _LINKED_FUNCTIONS
        return (
            ExportReference(own, name)
            if is_linked or (module in LIBC_MODULE_NAMES and name == "close")
            else given(module, name)
        )

    for part in parts:
        part.given = partial(redirect, part.given)
    parts.append(InputModule(wat_to_wasm(_MODULE_WAT.encode()), resolve_own))
