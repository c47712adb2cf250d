"""Wrappers that correct functions of wasi-libc in a linked interpreter.

Some fix deviations from POSIX. The others are for processes that resume from a snapshot, and must forget the
original process's resources. The functions that drop resources get a mode in which they do nothing, and those
that take libc's cached network handle get the current process's instead.

Invariants:

1. A wrapper calls the function that it replaces, so nothing changes if that function is already correct.
2. A component without this library, or with a different layout of it, is linked unchanged.

Source: wasi-libc, `libc-bottom-half/sources/file.c`, `file_utils.h`, `preopens.c` and `sockets_utils.c`.
"""

from __future__ import annotations

import stat
from typing import TYPE_CHECKING, Final

from wetware.wasm.loading.module import read_module
from wetware.wasm.loading.types import FuncType

if TYPE_CHECKING:
    from wetware.wasm.loading.binary import Buffer

__all__ = [
    "DISOWN",
    "FORGET",
    "LIBC_MODULE_NAMES",
    "OWN_NETWORK_GLOBAL",
    "RESET_PREOPENS",
    "WRAPPED_FUNCTIONS",
    "corrections",
    "is_corrected",
    "is_libc",
]

RESET_PREOPENS: Final = "__wasilibc_reset_preopens"
"""The libc function that resets the preopened directories. Its name also identifies the library."""
FORGET: Final = "forget-directories"
"""The function in `guest.wit` whose calls are redirected to `RESET_PREOPENS`."""
DISOWN: Final = "disown"
"""The function in `guest.wit` whose calls are redirected to the wrappers."""
DROP: Final = "[resource-drop]"
"""The name prefix of the host functions that drop resources."""
NETWORK: Final = "instance-network"
OWN_NETWORK_GLOBAL: Final = "ww:network"
"""The export with this instance's network handle, or -1. A thread drops its handle when it ends."""
NETWORK_PARAMETER_INDEX: Final = {
    "[method]tcp-socket.start-bind": 1,
    "[method]tcp-socket.start-connect": 1,
    "[method]udp-socket.start-bind": 1,
    "resolve-addresses": 0,
}
"""The host functions that take the network handle, with the position of that parameter."""
HASH_AT: Final = "[method]descriptor.metadata-hash-at"
"""The host function that supplies `st_ino` for `stat`. Its second parameter says whether to follow links."""
WRAPPED_FUNCTIONS: Final = frozenset({"lseek", "write", "stat", "lstat", "fstat", "fstatat"})
LIBC_MODULE_NAMES: Final = frozenset({"env", "libc.so"})
"""The module names under which other modules import the library."""

_APPEND: Final = 1
_GET_FLAGS, _SET_FLAGS = 3, 4
_IO_ERROR: Final = 29
_INVALID: Final = 28
_CURRENT: Final = 1
_NO_FOLLOW: Final = 1
_MODE: Final = 24
"""The offset of `st_mode` in `struct stat`."""

_MODULE: Final = f"""
    (import "env" "memory" (memory 0))
    (import "env" "__stack_pointer" (global $stack (mut i32)))
    (import "libc" "lseek" (func $lseek (param i32 i64 i32) (result i64)))
    (import "libc" "write" (func $write (param i32 i32 i32) (result i32)))
    (import "libc" "fcntl" (func $fcntl (param i32 i32 i32) (result i32)))
    (import "libc" "fsync" (func $fsync (param i32) (result i32)))
    (import "libc" "__errno_location" (func $errno (result i32)))
    (import "libc" "{RESET_PREOPENS}" (func $forget))
    (import "libc" "stat" (func $stat (param i32 i32) (result i32)))
    (import "libc" "lstat" (func $lstat (param i32 i32) (result i32)))
    (import "libc" "fstat" (func $fstat (param i32 i32) (result i32)))
    (import "libc" "fstatat" (func $fstatat (param i32 i32 i32 i32) (result i32)))
    (global $disowning (mut i32) (i32.const 0))

    ;; `stat` asks for the inode of a link, not of its target. Then `samefile` would be false for the two,
    ;; and `shutil.copy(link, target)` would empty the file.
    (global $following (mut i32) (i32.const 0))

    ;; WASI has no permission bits. Without the usual ones, archives would have members that cannot be read.
    (func $with_mode (param $failed i32) (param $found i32) (result i32)
      (local $mode i32) (local $type i32)
      (global.set $following (i32.const 0))
      (if (i32.eqz (local.get $failed)) (then
        (local.set $mode (i32.load offset={_MODE} (local.get $found)))
        (local.set $type (i32.and (local.get $mode) (i32.const {0o170000})))
        (i32.store offset={_MODE} (local.get $found) (i32.or (local.get $mode)
          (select (i32.const {0o755})
            (select (i32.const {0o777}) (i32.const {0o644})
              (i32.eq (local.get $type) (i32.const {stat.S_IFLNK})))
            (i32.eq (local.get $type) (i32.const {stat.S_IFDIR})))))))
      (local.get $failed))
    (func (export "stat") (param i32 i32) (result i32)
      (global.set $following (i32.const 1))
      (call $with_mode (call $stat (local.get 0) (local.get 1)) (local.get 1)))
    (func (export "lstat") (param i32 i32) (result i32)
      (call $with_mode (call $lstat (local.get 0) (local.get 1)) (local.get 1)))
    (func (export "fstat") (param i32 i32) (result i32)
      (call $with_mode (call $fstat (local.get 0) (local.get 1)) (local.get 1)))
    (func (export "fstatat") (param i32 i32 i32 i32) (result i32)
      (global.set $following (i32.eqz (i32.and (local.get 3) (i32.const {_NO_FOLLOW}))))
      (call $with_mode
        (call $fstatat (local.get 0) (local.get 1) (local.get 2) (local.get 3)) (local.get 2)))

    (func (export "{DISOWN}")
      (global.set $disowning (i32.const 1))
      (call $forget)
      (global.set $disowning (i32.const 0)))

    ;; `fcntl(descriptor, F_SETFL, flags)`: what varies is passed in memory
    (func $set_flags (param $descriptor i32) (param $flags i32)
      (global.set $stack (i32.sub (global.get $stack) (i32.const 16)))
      (i32.store (global.get $stack) (local.get $flags))
      (drop (call $fcntl (local.get $descriptor) (i32.const {_SET_FLAGS}) (global.get $stack)))
      (global.set $stack (i32.add (global.get $stack) (i32.const 16))))

    ;; libc first seeks to the end of a file in append mode, so querying the position would change it
    (func (export "lseek") (param $descriptor i32) (param $offset i64) (param $from i32) (result i64)
      (local $flags i32) (local $at i64)
      (if (i32.eq (local.get $from) (i32.const {_CURRENT})) (then
        (local.set $flags (call $fcntl (local.get $descriptor) (i32.const {_GET_FLAGS}) (i32.const 0)))
        (if (i32.and (i32.gt_s (local.get $flags) (i32.const 0))
              (i32.and (local.get $flags) (i32.const {_APPEND}))) (then
          (call $set_flags (local.get $descriptor) (i32.xor (local.get $flags) (i32.const {_APPEND})))
          (local.set $at (call $lseek (local.get $descriptor) (local.get $offset) (local.get $from)))
          (call $set_flags (local.get $descriptor) (local.get $flags))
          (return (local.get $at))))))
      (call $lseek (local.get $descriptor) (local.get $offset) (local.get $from)))

    ;; libc reports every write error as EIO; a call of fsync reveals the real error
    (func (export "write") (param $descriptor i32) (param $from i32) (param $size i32) (result i32)
      (local $written i32)
      (local.set $written (call $write (local.get $descriptor) (local.get $from) (local.get $size)))
      (if (i32.and (i32.lt_s (local.get $written) (i32.const 0))
            (i32.eq (i32.load (call $errno)) (i32.const {_IO_ERROR}))) (then
        (if (call $fsync (local.get $descriptor)) (then
          (if (i32.eq (i32.load (call $errno)) (i32.const {_INVALID})) (then  ;; it is not a file
            (i32.store (call $errno) (i32.const {_IO_ERROR}))))))))
      (local.get $written))"""

_OWN_NETWORK: Final = f"""
    (global $own_network (export "{OWN_NETWORK_GLOBAL}") (mut i32) (i32.const -1))
    (func $network (result i32)
      (if (i32.lt_s (global.get $own_network) (i32.const 0)) (then (global.set $own_network {{}})))
      (global.get $own_network))"""


def is_libc(module: Buffer) -> bool:
    """Return whether a core module is wasi-libc."""
    return any(each.name == RESET_PREOPENS for each in read_module(module).exports)


def corrections(libc: Buffer) -> str:
    """Return the wrapper module in text form.

    It imports from "libc", and imports the host's functions under the same names as the library does.
    """
    imports, functions = [], []
    for number, each in enumerate(read_module(libc).imports):
        if not isinstance(each.type, FuncType) or not (is_corrected(each.name) or each.name == NETWORK):
            continue
        takes, gives = (" ".join(types) for types in (each.type.params, each.type.results))
        kind = f"(param {takes})" + (f" (result {gives})" if gives else "")
        imports.append(f'(import "{each.module}" "{each.name}" (func $host{number} {kind}))')
        given = [f"(local.get {at})" for at in range(len(each.type.params))]
        if each.name == NETWORK:
            functions.append(_OWN_NETWORK.format(f"(call $host{number})"))
            continue
        if each.name in NETWORK_PARAMETER_INDEX:
            given[NETWORK_PARAMETER_INDEX[each.name]] = "(call $network)"
        if each.name == HASH_AT:
            given[1] = f"(i32.or {given[1]} (global.get $following))"
        call = f"(call $host{number} {' '.join(given)})"
        if each.name.startswith(DROP):
            call = f"(if (i32.eqz (global.get $disowning)) (then {call}))"
        functions.append(f'(func (export "{each.name}") {kind} {call})')
    return f"(module {' '.join(imports)} {_MODULE} {' '.join(functions)})"


def is_corrected(name: str) -> bool:
    """Return whether a function that the library imports goes through a wrapper."""
    return name.startswith(DROP) or name in NETWORK_PARAMETER_INDEX or name == HASH_AT
