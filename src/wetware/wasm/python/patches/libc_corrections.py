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

from wetware.base.guest_protocol.process_calls import SHARED_OFFSET, SHARED_OFFSET_SHIFT
from wetware.wasm.binary.module import read_module
from wetware.wasm.binary.types import FuncType
from wetware.wasm.wasi2.file_control import COMMAND_PREFIX, OWNED_FLAG, PERMISSION_BITS_TAG
from wetware.wasm.wasi2.memory_calls import CLOSE_ERROR_TAG
from wetware.wasm.wasi2.sockets import ERRNO_TAG, SHUTDOWN_BACKLOG

if TYPE_CHECKING:
    from wetware.wasm.binary.cursor import Buffer

__all__ = [
    "FORGET_DIRECTORIES_IMPORT",
    "FORGET_INHERITED_HANDLES_IMPORT",
    "IMPORT_WRAPPER_PREFIX",
    "INSTANCE_NETWORK_HANDLE_GLOBAL",
    "LIBC_MODULE_NAMES",
    "RESET_PREOPENS_FUNCTION",
    "WRAPPED_FUNCTIONS",
    "corrections_wat",
    "is_libc",
    "is_wrapped_import",
]

RESET_PREOPENS_FUNCTION: Final = "__wasilibc_reset_preopens"
"""The libc function that resets the preopened directories. Its name also identifies the library."""
FORGET_DIRECTORIES_IMPORT: Final = "forget-directories"
"""The function in `guest.wit` whose calls are redirected to `RESET_PREOPENS_FUNCTION`."""
FORGET_INHERITED_HANDLES_IMPORT: Final = "disown"
"""The function in `guest.wit` whose calls are redirected to the wrappers."""
RESOURCE_DROP_PREFIX: Final = "[resource-drop]"
"""The name prefix of the host functions that drop resources."""
INSTANCE_NETWORK_IMPORT: Final = "instance-network"
INSTANCE_NETWORK_HANDLE_GLOBAL: Final = "ww:network"
"""The export with this instance's network handle, or -1. A thread drops its handle when it ends."""
NETWORK_PARAMETER_INDEX: Final = {
    "[method]tcp-socket.start-bind": 1,
    "[method]tcp-socket.start-connect": 1,
    "[method]udp-socket.start-bind": 1,
    "resolve-addresses": 0,
}
"""The host functions that take the network handle, with the position of that parameter."""
METADATA_HASH_AT_IMPORT: Final = "[method]descriptor.metadata-hash-at"
"""The host function that supplies `st_ino` for `stat`. Its second parameter says whether to follow links."""
METADATA_HASH_IMPORT: Final = "[method]descriptor.metadata-hash"
"""The same for `fstat`. The last parameter of both is the address of the result."""
GET_FLAGS_IMPORT: Final = "[method]descriptor.get-flags"
POLL_IMPORT: Final = "poll"
IMPORT_WRAPPER_PREFIX: Final = "host:"
"""Precedes the names of the wrappers of host functions, because libc has a `poll` too."""
_PATH_FUNCTIONS: Final = {
    **dict.fromkeys(("chdir", "opendir", "rmdir", "unlink"), "path"),
    **dict.fromkeys(("access", "lstat", "mkdir", "stat"), "path i32"),
    **dict.fromkeys(("link", "rename", "symlink"), "path path"),
    **dict.fromkeys(("open", "readlink"), "path i32 i32"),
    **dict.fromkeys(("mkdirat", "unlinkat"), "i32 path i32"),
    **dict.fromkeys(("faccessat", "fstatat", "openat", "readlinkat", "utimensat"), "i32 path i32 i32"),
    "linkat": "i32 path i32 path i32",
    "renameat": "i32 path i32 path",
    "symlinkat": "path i32 path",
    "truncate": "path i64",
}
"""The parameters of the functions in which libc takes an empty path for the working directory."""
_STAT_FUNCTIONS: Final = ("stat", "lstat", "fstat", "fstatat")
WRAPPED_FUNCTIONS: Final = frozenset(
    {
        *_PATH_FUNCTIONS,
        *_STAT_FUNCTIONS,
        *("lseek", "fseek", "fseeko", "__wasilibc_tell", "read", "write", "fcntl", "localtime_r"),
        *("pread", "preadv", "pwrite", "close", "fclose"),
        *("socket", "recv", "send", "accept", "accept4", "shutdown", "setsockopt", "poll", "select"),
    }
)
LIBC_MODULE_NAMES: Final = frozenset({"env", "libc.so"})
"""The module names under which other modules import the library."""

_APPEND_FLAG: Final = 1
_GET_FLAGS, _SET_FLAGS = 3, 4
_GET_LOCK, _SET_LOCK = 12, 13
_EAGAIN: Final = 6
_EINTR: Final = 27
_EIO: Final = 29
_EMFILE: Final = 33
_ENOENT: Final = 44
_ENOMEM: Final = 48
_ESPIPE: Final = 70
_ETIMEDOUT: Final = 73
_SOL_SOCKET, _SO_ACCEPTCONN = 0x7FFF_FFFF, 30
_SOL_TCP, _TCP_KEEPCNT = 6, 6
_SOL_IPV6, _IPV6_V6ONLY = 41, 26
_SHUT_WR: Final = 2
_MAX_TIMEZONE_NAME_BYTES: Final = 128
_EINVAL: Final = 28
_SEEK_SET, _SEEK_CURRENT, _SEEK_END = 0, 1, 2
_NO_FOLLOW_FLAG: Final = 1
_ST_MODE_OFFSET: Final = 24
"""The offset of `st_mode` in `struct stat`. `st_uid` and `st_gid` follow."""
_COMMAND_USER_ID: Final = 1000
_CHUNK_BYTES: Final = 128 * 1024
"""What every host transfers in one call on a regular file (`component/fast_calls.py`)."""


def _i32_const_from_text(text: bytes) -> str:
    """Return the WAT `i32.const` instruction whose value consists of four characters."""
    return f"(i32.const {int.from_bytes(text, 'little')})"


_CONTINUE_AFTER_CHUNK: Final = f"""(if (i32.gt_s (local.get $count) (i32.const 0)) (then
      (local.set $total (i32.add (local.get $total) (local.get $count)))
      (br_if $more (i32.and (i32.ge_u (local.get $count) (i32.const {_CHUNK_BYTES}))
        (i32.lt_u (local.get $total) (local.get $size))))))"""


def _in_chunks(name: str, function: str) -> str:
    """Return a wrapper that repeats a call at an offset. In one call, a large write would end the process."""
    return f"""(func (export "{name}") (param $descriptor i32) (param $buffer i32) (param $size i32)
        (param $offset i64) (result i32) (local $count i32) (local $total i32)
      (loop $more
        (local.set $count (i32.sub (local.get $size) (local.get $total)))
        (local.set $count (call {function} (local.get $descriptor)
          (i32.add (local.get $buffer) (local.get $total))
          (select (local.get $count) (i32.const {_CHUNK_BYTES})
            (i32.lt_u (local.get $count) (i32.const {_CHUNK_BYTES})))
          (i64.add (local.get $offset) (i64.extend_i32_u (local.get $total)))))
        {_CONTINUE_AFTER_CHUNK})
      (select (local.get $total) (local.get $count) (local.get $total)))"""


def _reporting_close(name: str) -> str:
    """Return a wrapper that fails if the host could not close the file. libc expects no error from that."""
    return f"""(func (export "{name}") (param i32) (result i32) (local $before i32) (local $result i32)
      (local.set $before (i32.load (call $errno)))
      (i32.store (call $errno) (i32.const 0))
      (local.set $result (call ${name} (local.get 0)))
      (if (i32.gt_u (i32.load (call $errno)) (i32.const {CLOSE_ERROR_TAG})) (then
        (i32.store (call $errno) (i32.xor (i32.load (call $errno)) (i32.const {CLOSE_ERROR_TAG})))
        (return (i32.const -1))))
      (if (i32.eqz (local.get $result)) (then (i32.store (call $errno) (local.get $before))))
      (local.get $result))"""


_FILE_CONTROL_WAT: Final = f"""
    ;; Commands for the host (`wasi2/file_control.py`). Each helper appends to one, and returns its new end.
    (func $begin_command (param $at i32) (param $name i32) (result i32)
      (memory.fill (local.get $at) (i32.const {ord(COMMAND_PREFIX[0])}) (i32.const {len(COMMAND_PREFIX)}))
      (i32.store offset={len(COMMAND_PREFIX)} (local.get $at) (local.get $name))
      (i32.add (local.get $at) (i32.const {len(COMMAND_PREFIX) + 4})))
    (func $add_number (param $at i32) (param $number i64) (result i32)
      (local $left i32) (local $digit i32)
      (i32.store8 (local.get $at) (i32.const {ord(" ")}))
      (local.set $left (i32.const 16))
      (loop $digits
        (local.set $digit (i32.and (i32.wrap_i64 (local.get $number)) (i32.const 15)))
        (i32.store8 (i32.add (local.get $at) (local.get $left)) (i32.add (local.get $digit)
          (select (i32.const {ord("0")}) (i32.const {ord("a") - 10})
            (i32.lt_u (local.get $digit) (i32.const 10)))))
        (local.set $number (i64.shr_u (local.get $number) (i64.const 4)))
        (br_if $digits (local.tee $left (i32.sub (local.get $left) (i32.const 1)))))
      (i32.store8 offset=17 (local.get $at) (i32.const 0))
      (i32.add (local.get $at) (i32.const 17)))

    ;; Send a command with the arguments of `lseek`. Return the host's decimal reply, or -1.
    (func $ask_host (param $descriptor i32) (param $name i32) (param $offset i64) (param $from i32)
        (result i64)
      (local $frame i32) (local $size i32)
      (global.set $stack (local.tee $frame (i32.sub (global.get $stack) (i32.const 352))))
      (drop (call $add_number
        (call $add_number
          (call $begin_command (i32.add (local.get $frame) (i32.const 32)) (local.get $name))
          (local.get $offset))
        (i64.extend_i32_u (local.get $from))))
      (local.set $size (call $readlinkat (local.get $descriptor) (i32.add (local.get $frame) (i32.const 32))
        (local.get $frame) (i32.const 31)))
      (local.set $offset (i64.const -1))
      (if (i32.ge_s (local.get $size) (i32.const 0)) (then
        (i32.store8 (i32.add (local.get $frame) (local.get $size)) (i32.const 0))
        (local.set $offset (call $atoll (local.get $frame)))))
      (global.set $stack (i32.add (local.get $frame) (i32.const 352)))
      (local.get $offset))

    ;; Range locks, for SQLite. `struct flock` has the kind at 0, `whence` at 2, start at 8 and length at 16.
    (func (export "fcntl") (param $descriptor i32) (param $command i32) (param $more i32) (result i32)
      (local $lock i32) (local $frame i32) (local $at i32) (local $tests i32) (local $failed i32)
      (local.set $tests (i32.eq (local.get $command) (i32.const {_GET_LOCK})))
      (if (i32.eqz (i32.or (local.get $tests) (i32.eq (local.get $command) (i32.const {_SET_LOCK})))) (then
        (return (call $fcntl (local.get $descriptor) (local.get $command) (local.get $more)))))
      (local.set $lock (i32.load (local.get $more)))
      (if (i32.load16_u offset=2 (local.get $lock)) (then
        (i32.store (call $errno) (i32.const {_EINVAL}))
        (return (i32.const -1))))
      (global.set $stack (local.tee $frame (i32.sub (global.get $stack) (i32.const 352))))
      (local.set $at (call $begin_command (i32.add (local.get $frame) (i32.const 16))
        (select {_i32_const_from_text(b"test")} {_i32_const_from_text(b"lock")} (local.get $tests))))
      (local.set $at (call $add_number (local.get $at) (i64.load16_u (local.get $lock))))
      (local.set $at (call $add_number (local.get $at) (i64.load offset=8 (local.get $lock))))
      (drop (call $add_number (local.get $at) (i64.load offset=16 (local.get $lock))))
      (local.set $failed (i32.lt_s
        (call $readlinkat (local.get $descriptor) (i32.add (local.get $frame) (i32.const 16))
          (local.get $frame) (i32.const 16))
        (i32.const 0)))
      (if (i32.gt_u (local.get $tests) (local.get $failed)) (then
        (i32.store16 (local.get $lock) (i32.sub (i32.load8_u (local.get $frame)) (i32.const {ord("0")})))))
      (global.set $stack (i32.add (local.get $frame) (i32.const 352)))
      (i32.sub (i32.const 0) (local.get $failed)))

    ;; libc ignores `TZ`. The host replies "OFFSET IS_DST NAME" into the buffer `$zone`, which outlives the
    ;; call because `tm_zone` points into it. `struct tm` has `tm_isdst` at 32, and then offset and name.
    (global $zone (mut i32) (i32.const 0))
    (func (export "localtime_r") (param $time i32) (param $tm i32) (result i32)
      (local $frame i32) (local $name i32) (local $at i32) (local $size i32) (local $offset i32)
      (global.set $stack (local.tee $frame (i32.sub (global.get $stack) (i32.const 448))))
      (block $done
        (block $utc
          (i32.store (local.get $frame) {_i32_const_from_text(b"TZ")})
          (br_if $utc (i32.eqz (local.tee $name (call $getenv (local.get $frame)))))
          (br_if $utc (i32.gt_u (call $strlen (local.get $name)) (i32.const {_MAX_TIMEZONE_NAME_BYTES})))
          (if (i32.eqz (global.get $zone)) (then (global.set $zone (call $malloc (i32.const 64)))))
          (br_if $utc (i32.eqz (global.get $zone)))
          (i32.store8 offset=16 (local.get $frame) (i32.const {ord("/")}))
          (local.set $at (call $add_number
            (call $begin_command (i32.add (local.get $frame) (i32.const 17)) {_i32_const_from_text(b"zone")})
            (i64.load (local.get $time))))
          (i32.store8 (local.get $at) (i32.const {ord(" ")}))
          (drop (call $strcpy (i32.add (local.get $at) (i32.const 1)) (local.get $name)))
          (local.set $size
            (call $readlink (i32.add (local.get $frame) (i32.const 16)) (global.get $zone) (i32.const 63)))
          (br_if $utc (i32.lt_s (local.get $size) (i32.const 0)))
          (i32.store8 (i32.add (global.get $zone) (local.get $size)) (i32.const 0))
          (local.set $offset (call $strtol (global.get $zone) (local.get $frame) (i32.const 10)))
          (local.set $at (i32.load (local.get $frame)))
          (i64.store (local.get $frame)
            (i64.add (i64.load (local.get $time)) (i64.extend_i32_s (local.get $offset))))
          (br_if $done (i32.eqz (local.tee $tm (call $gmtime_r (local.get $frame) (local.get $tm)))))
          (i32.store offset=32 (local.get $tm)
            (i32.eq (i32.load8_u offset=1 (local.get $at)) (i32.const {ord("1")})))
          (i32.store offset=36 (local.get $tm) (local.get $offset))
          (i32.store offset=40 (local.get $tm) (i32.add (local.get $at) (i32.const 3)))
          (br $done))
        (local.set $tm (call $localtime_r (local.get $time) (local.get $tm))))
      (global.set $stack (i32.add (local.get $frame) (i32.const 448)))
      (local.get $tm))"""

_SOCKETS_WAT: Final = f"""
    ;; An integer option of a socket, or 0. This leaves errno unchanged.
    (func $socket_option (param $socket i32) (param $level i32) (param $name i32) (result i32)
      (local $frame i32) (local $before i32)
      (local.set $before (i32.load (call $errno)))
      (global.set $stack (local.tee $frame (i32.sub (global.get $stack) (i32.const 16))))
      (i32.store (local.get $frame) (i32.const 0))
      (i32.store offset=4 (local.get $frame) (i32.const 4))
      (drop (call $getsockopt (local.get $socket) (local.get $level) (local.get $name)
        (local.get $frame) (i32.add (local.get $frame) (i32.const 4))))
      (global.set $stack (i32.add (local.get $frame) (i32.const 16)))
      (i32.store (call $errno) (local.get $before))
      (i32.load (local.get $frame)))
    (func $has_failed_with (param $result i32) (param $error i32) (result i32)
      (i32.and (i32.lt_s (local.get $result) (i32.const 0))
        (i32.eq (i32.load (call $errno)) (local.get $error))))

    ;; The directories get the first descriptors, as in a resumed process, which can then restore a listener.
    (func (export "socket") (param i32 i32 i32) (result i32)
      (call $open_directories)
      (call $socket (local.get 0) (local.get 1) (local.get 2)))

    ;; These wrappers and that of `shutdown` rely on invariant 5 of `wasi2/sockets.py`.
    (func $with_socket_error (param $result i32) (param $socket i32) (result i32) (local $count i32)
      (if (call $has_failed_with (local.get $result) (i32.const {_EIO})) (then
        (local.set $count
          (call $socket_option (local.get $socket) (i32.const {_SOL_TCP}) (i32.const {_TCP_KEEPCNT})))
        (if (i32.gt_s (local.get $count) (i32.const {ERRNO_TAG})) (then
          (i32.store (call $errno) (i32.sub (local.get $count) (i32.const {ERRNO_TAG})))))))
      (local.get $result))
    (func (export "recv") (param i32 i32 i32 i32) (result i32)
      (call $with_socket_error
        (call $recv (local.get 0) (local.get 1) (local.get 2) (local.get 3)) (local.get 0)))
    (func (export "send") (param i32 i32 i32 i32) (result i32)
      (call $with_socket_error
        (call $send (local.get 0) (local.get 1) (local.get 2) (local.get 3)) (local.get 0)))

    ;; Programs shut a listener down to end another thread's `accept`.
    (func (export "shutdown") (param $socket i32) (param $how i32) (result i32)
      (if (result i32) (i32.and (i32.ne (local.get $how) (i32.const {_SHUT_WR}))
          (call $socket_option (local.get $socket) (i32.const {_SOL_SOCKET}) (i32.const {_SO_ACCEPTCONN})))
        (then (call $listen (local.get $socket) (i32.const {SHUTDOWN_BACKLOG})))
        (else (call $shutdown (local.get $socket) (local.get $how)))))

    ;; WASI has no error for an interrupted wait, so the host reports a timeout.
    (func (export "accept") (param i32 i32 i32) (result i32)
      (call $accept (local.get 0) (local.get 1) (local.get 2) (i32.const 0)))
    (func $accept (export "accept4") (param i32 i32 i32 i32) (result i32) (local $result i32)
      (local.set $result (call $accept4 (local.get 0) (local.get 1) (local.get 2) (local.get 3)))
      (if (call $has_failed_with (local.get $result) (i32.const {_ETIMEDOUT})) (then
        (i32.store (call $errno) (i32.const {_EINTR}))))
      (local.get $result))

    ;; The host ends an interrupted wait by listing one pollable twice (`wasi2/io.py`).
    (global $interrupted (mut i32) (i32.const 0))
    (func $note_interruption (param $list i32)
      (if (i32.eq (i32.load offset=4 (local.get $list)) (i32.const 2)) (then
        (local.set $list (i32.load (local.get $list)))
        (global.set $interrupted
          (i32.eq (i32.load (local.get $list)) (i32.load offset=4 (local.get $list)))))))
    (func $unless_interrupted (param $result i32) (result i32)
      (if (i32.eqz (global.get $interrupted)) (then (return (local.get $result))))
      (i32.store (call $errno) (i32.const {_EINTR}))
      (i32.const -1))
    (func (export "poll") (param i32 i32 i32) (result i32)
      (global.set $interrupted (i32.const 0))
      (call $unless_interrupted (call $poll (local.get 0) (local.get 1) (local.get 2))))
    ;; The caller tries again with the same sets, in which libc has changed the count and the first entry.
    (func $restore_set (param $set i32) (param $start i64)
      (if (local.get $set) (then (i64.store (local.get $set) (local.get $start)))))
    (func (export "select") (param i32 i32 i32 i32 i32) (result i32) (local $reads i64) (local $writes i64)
      (global.set $interrupted (i32.const 0))
      (local.set $reads (i64.load (local.get 1)))
      (local.set $writes (i64.load (local.get 2)))
      (call $unless_interrupted
        (call $select (local.get 0) (local.get 1) (local.get 2) (local.get 3) (local.get 4)))
      (if (global.get $interrupted) (then
        (call $restore_set (local.get 1) (local.get $reads))
        (call $restore_set (local.get 2) (local.get $writes)))))

    ;; An IPv6 socket never takes IPv4 connections, but libc lacks the option that asks for this.
    (func (export "setsockopt") (param i32) (param $level i32) (param $name i32) (param $value i32)
        (param $size i32) (result i32)
      (if (i32.and (i32.eq (local.get $size) (i32.const 4))
            (i32.and (i32.eq (local.get $level) (i32.const {_SOL_IPV6}))
              (i32.eq (local.get $name) (i32.const {_IPV6_V6ONLY})))) (then
        (if (i32.load (local.get $value)) (then (return (i32.const 0))))))
      (call $setsockopt
        (local.get 0) (local.get $level) (local.get $name) (local.get $value) (local.get $size)))"""

_MODULE_BODY_WAT: Final = f"""
    (import "env" "memory" (memory 0))
    (import "env" "__stack_pointer" (global $stack (mut i32)))
    (import "libc" "lseek" (func $lseek (param i32 i64 i32) (result i64)))
    (import "libc" "fseeko" (func $fseeko (param i32 i64 i32) (result i32)))
    (import "libc" "fileno" (func $fileno (param i32) (result i32)))
    (import "libc" "write" (func $write (param i32 i32 i32) (result i32)))
    (import "libc" "fcntl" (func $fcntl (param i32 i32 i32) (result i32)))
    (import "libc" "close" (func $close (param i32) (result i32)))
    (import "libc" "fclose" (func $fclose (param i32) (result i32)))
    (import "libc" "fsync" (func $fsync (param i32) (result i32)))
    (import "libc" "__errno_location" (func $errno (result i32)))
    (import "libc" "{RESET_PREOPENS_FUNCTION}" (func $forget))
    (import "libc" "fstat" (func $fstat (param i32 i32) (result i32)))
    (import "libc" "read" (func $read (param i32 i32 i32) (result i32)))
    (import "libc" "pread" (func $pread (param i32 i32 i32 i64) (result i32)))
    (import "libc" "pwrite" (func $pwrite (param i32 i32 i32 i64) (result i32)))
    (import "libc" "preadv" (func $preadv (param i32 i32 i32 i64) (result i32)))
    (import "libc" "localtime_r" (func $localtime_r (param i32 i32) (result i32)))
    (import "libc" "gmtime_r" (func $gmtime_r (param i32 i32) (result i32)))
    (import "libc" "getenv" (func $getenv (param i32) (result i32)))
    (import "libc" "malloc" (func $malloc (param i32) (result i32)))
    (import "libc" "strlen" (func $strlen (param i32) (result i32)))
    (import "libc" "strcpy" (func $strcpy (param i32 i32) (result i32)))
    (import "libc" "strtol" (func $strtol (param i32 i32 i32) (result i32)))
    (import "libc" "atoll" (func $atoll (param i32) (result i64)))
    (import "libc" "__wasilibc_populate_preopens" (func $open_directories))
    (import "libc" "socket" (func $socket (param i32 i32 i32) (result i32)))
    (import "libc" "recv" (func $recv (param i32 i32 i32 i32) (result i32)))
    (import "libc" "send" (func $send (param i32 i32 i32 i32) (result i32)))
    (import "libc" "accept4" (func $accept4 (param i32 i32 i32 i32) (result i32)))
    (import "libc" "listen" (func $listen (param i32 i32) (result i32)))
    (import "libc" "shutdown" (func $shutdown (param i32 i32) (result i32)))
    (import "libc" "getsockopt" (func $getsockopt (param i32 i32 i32 i32 i32) (result i32)))
    (import "libc" "setsockopt" (func $setsockopt (param i32 i32 i32 i32 i32) (result i32)))
    (import "libc" "poll" (func $poll (param i32 i32 i32) (result i32)))
    (import "libc" "select" (func $select (param i32 i32 i32 i32 i32) (result i32)))
    (global $disowning (mut i32) (i32.const 0))

    ;; `stat` asks for the inode of a link, not of its target. Then `samefile` would be false for the two,
    ;; and `shutil.copy(link, target)` would empty the file.
    (global $following (mut i32) (i32.const 0))

    ;; WASI has no permission bits. The host puts them into the half of a file's hash that libc ignores.
    (global $permissions (mut i32) (i32.const -1))
    (func $note_permissions (param $result i32)
      (global.set $permissions (select (i32.load offset=16 (local.get $result)) (i32.const -1)
        (i32.and (i32.eqz (i32.load8_u (local.get $result)))
          (i32.eq (i32.load offset=20 (local.get $result)) (i32.const {PERMISSION_BITS_TAG}))))))

    ;; If they are unknown, use the usual ones. Otherwise archives would have members that cannot be read.
    (func $with_mode (param $failed i32) (param $found i32) (result i32)
      (local $mode i32) (local $type i32) (local $known i32)
      (local.set $known (global.get $permissions))
      (global.set $permissions (i32.const -1))
      (global.set $following (i32.const 0))
      (if (i32.eqz (local.get $failed)) (then
        (if (i32.ge_s (local.get $known) (i32.const {OWNED_FLAG})) (then
          (local.set $known (i32.xor (local.get $known) (i32.const {OWNED_FLAG})))
          (i32.store offset={_ST_MODE_OFFSET + 4} (local.get $found) (i32.const {_COMMAND_USER_ID}))
          (i32.store offset={_ST_MODE_OFFSET + 8} (local.get $found) (i32.const {_COMMAND_USER_ID}))))
        (local.set $mode (i32.load offset={_ST_MODE_OFFSET} (local.get $found)))
        (local.set $type (i32.and (local.get $mode) (i32.const {0o170000})))
        (i32.store offset={_ST_MODE_OFFSET} (local.get $found) (i32.or (local.get $mode)
          (select (local.get $known)
            (select (i32.const {0o755})
              (select (i32.const {0o777}) (i32.const {0o644})
                (i32.eq (local.get $type) (i32.const {stat.S_IFLNK})))
              (i32.eq (local.get $type) (i32.const {stat.S_IFDIR})))
            (i32.ge_s (local.get $known) (i32.const 0)))))))
      (local.get $failed))
    (func (export "stat") (param i32 i32) (result i32)
      (global.set $following (i32.const 1))
      (call $with_mode (call $stat (local.get 0) (local.get 1)) (local.get 1)))
    (func (export "lstat") (param i32 i32) (result i32)
      (call $with_mode (call $lstat (local.get 0) (local.get 1)) (local.get 1)))
    (func $fstat_with_mode (export "fstat") (param i32 i32) (result i32)
      (global.set $permissions (i32.const -1))  ;; sockets and standard streams have no hash
      (call $with_mode (call $fstat (local.get 0) (local.get 1)) (local.get 1)))
    (func (export "fstatat") (param i32 i32 i32 i32) (result i32)
      (global.set $following (i32.eqz (i32.and (local.get 3) (i32.const {_NO_FOLLOW_FLAG}))))
      (call $with_mode
        (call $fstatat (local.get 0) (local.get 1) (local.get 2) (local.get 3)) (local.get 2)))

    (func (export "{FORGET_INHERITED_HANDLES_IMPORT}")
      (global.set $disowning (i32.const 1))
      (call $forget)
      (global.set $disowning (i32.const 0)))

    ;; `fcntl(descriptor, F_SETFL, flags)`: what varies is passed in memory
    (func $set_flags (param $descriptor i32) (param $flags i32)
      (global.set $stack (i32.sub (global.get $stack) (i32.const 16)))
      (i32.store (global.get $stack) (local.get $flags))
      (drop (call $fcntl (local.get $descriptor) (i32.const {_SET_FLAGS}) (global.get $stack)))
      (global.set $stack (i32.add (global.get $stack) (i32.const 16))))

    ;; `fcntl(descriptor, F_GETFL)` without the access mode, for which libc would call the host
    (global $omitting_access (mut i32) (i32.const 0))
    (func $status_flags (param $descriptor i32) (result i32)
      (global.set $omitting_access (i32.const 1))
      (call $fcntl (local.get $descriptor) (i32.const {_GET_FLAGS}) (i32.const 0))
      (global.set $omitting_access (i32.const 0)))

    (func $has_type (param $descriptor i32) (param $type i32) (result i32)
      (local $found i32)
      (global.set $stack (local.tee $found (i32.sub (global.get $stack) (i32.const 160))))
      (i32.store offset={_ST_MODE_OFFSET} (local.get $found) (i32.const 0))
      (drop (call $fstat_with_mode (local.get $descriptor) (local.get $found)))
      (global.set $stack (i32.add (local.get $found) (i32.const 160)))
      (i32.eq (i32.and (i32.load offset={_ST_MODE_OFFSET} (local.get $found)) (i32.const {0o170000}))
        (local.get $type)))

    ;; WASI has no error for too many open files, so the host reports a lack of memory.
    (func $name_descriptor_limit
      (if (i32.eq (i32.load (call $errno)) (i32.const {_ENOMEM})) (then
        (i32.store (call $errno) (i32.const {_EMFILE})))))

    ;; Only the host knows where an appending write has ended, so it keeps the offset of such a file.
    ;; The command fails for a pipe.
    (func $opened (param $descriptor i32) (param $flags i32) (result i32) (local $frame i32)
      (if (i32.and (i32.ge_s (local.get $descriptor) (i32.const 0))
            (i32.and (local.get $flags) (i32.const {_APPEND_FLAG}))) (then
        (global.set $stack (local.tee $frame (i32.sub (global.get $stack) (i32.const 288))))
        (i32.store8 (call $begin_command (local.get $frame) {_i32_const_from_text(b"tail")}) (i32.const 0))
        (if (i32.le_s (i32.const 0) (call $readlinkat (local.get $descriptor) (local.get $frame)
              (i32.add (local.get $frame) (i32.const 272)) (i32.const 16))) (then
          (drop (call $lseek (local.get $descriptor) (i64.const {SHARED_OFFSET}) (i32.const {_SEEK_SET})))))
        (global.set $stack (i32.add (local.get $frame) (i32.const 288)))))
      (local.get $descriptor))
    (func (export "open") (param i32 i32 i32) (result i32)
      (call $opened (call $open (local.get 0) (local.get 1) (local.get 2)) (local.get 1)))
    (func (export "openat") (param i32 i32 i32 i32) (result i32)
      (call $opened (call $openat (local.get 0) (local.get 1) (local.get 2) (local.get 3)) (local.get 2)))

    ;; libc's header turns `lseek(descriptor, 0, SEEK_CUR)` into `__wasilibc_tell`.
    (func (export "__wasilibc_tell") (param $descriptor i32) (result i64)
      (call $seek (local.get $descriptor) (i64.const 0) (i32.const {_SEEK_CURRENT})))
    (func $seek (export "lseek") (param $descriptor i32) (param $offset i64) (param $from i32) (result i64)
      (local $flags i32) (local $appends i32) (local $at i64) (local $end i64)
      (local.set $flags (call $status_flags (local.get $descriptor)))
      ;; libc first seeks to the end of a file in append mode, so querying the position would change it.
      (if (local.tee $appends (i32.and (i32.gt_s (local.get $flags) (i32.const 0))
            (i32.and (local.get $flags) (i32.const {_APPEND_FLAG})))) (then
        (call $set_flags (local.get $descriptor) (i32.xor (local.get $flags) (i32.const {_APPEND_FLAG})))))
      (local.set $at (call $lseek (local.get $descriptor) (i64.const 0) (i32.const {_SEEK_CURRENT})))
      (if (local.get $appends) (then (call $set_flags (local.get $descriptor) (local.get $flags))))
      (if (i64.eq (i64.const {SHARED_OFFSET >> SHARED_OFFSET_SHIFT})
            (i64.shr_u (local.get $at) (i64.const {SHARED_OFFSET_SHIFT}))) (then
        (return (call $ask_host (local.get $descriptor) {_i32_const_from_text(b"seek")}
          (local.get $offset) (local.get $from)))))
      ;; Pipes are opened in append mode, so that other files need no test for being one.
      (if (local.get $appends) (then
        (if (call $has_type (local.get $descriptor) (i32.const {stat.S_IFIFO})) (then
          (i32.store (call $errno) (i32.const {_ESPIPE}))
          (return (i64.const -1))))
        (if (i32.eq (local.get $from) (i32.const {_SEEK_CURRENT})) (then
          (local.set $offset (i64.add (local.get $offset) (local.get $at)))
          (local.set $from (i32.const {_SEEK_SET}))))))
      ;; For SEEK_END, libc moves its offset even if the call fails, and can leave its streams behind.
      (if (i32.eq (local.get $from) (i32.const {_SEEK_END})) (then
        (local.set $end (call $lseek (local.get $descriptor) (i64.const 0) (local.get $from)))
        (if (i64.lt_s (local.get $end) (i64.const 0)) (then (return (i64.const -1))))
        (drop (call $lseek (local.get $descriptor) (local.get $at) (i32.const {_SEEK_SET})))
        (local.set $offset (i64.add (local.get $offset) (local.get $end)))
        (local.set $from (i32.const {_SEEK_SET}))))
      (call $lseek (local.get $descriptor) (local.get $offset) (local.get $from)))

    ;; stdio bypasses that wrapper. A step forth and back makes libc reopen the streams.
    (func (export "fseek") (param i32 i32 i32) (result i32)
      (call $seek_stream (local.get 0) (i64.extend_i32_s (local.get 1)) (local.get 2)))
    (func $seek_stream (export "fseeko") (param $file i32) (param $offset i64) (param $from i32) (result i32)
      (if (call $fseeko (local.get $file) (local.get $offset) (local.get $from)) (then
        (return (i32.const -1))))
      (if (i32.eq (local.get $from) (i32.const {_SEEK_END})) (then
        (drop (call $seek (call $fileno (local.get $file)) (i64.const 1) (i32.const {_SEEK_CURRENT})))
        (drop (call $seek (call $fileno (local.get $file)) (i64.const -1) (i32.const {_SEEK_CURRENT})))))
      (i32.const 0))

    ;; libc reports every error of a stream as EIO; a call of fsync reveals the real error
    (func $reveal_error (param $descriptor i32)
      (drop (call $with_socket_error (i32.const -1) (local.get $descriptor)))
      (if (i32.eq (i32.load (call $errno)) (i32.const {_EIO})) (then
        (if (call $fsync (local.get $descriptor)) (then
          (if (i32.eq (i32.load (call $errno)) (i32.const {_EINVAL})) (then  ;; it is not a file
            (i32.store (call $errno) (i32.const {_EIO})))))))))

    ;; libc reads only one chunk of a regular file. Linux reads everything, and programs rely on that.
    (func (export "read") (param $descriptor i32) (param $to i32) (param $size i32) (result i32)
      (local $count i32) (local $total i32)
      (local.set $total (call $read (local.get $descriptor) (local.get $to) (local.get $size)))
      (if (i32.lt_s (local.get $total) (i32.const 0)) (then (call $reveal_error (local.get $descriptor))))
      (if (i32.and (i32.ge_s (local.get $total) (i32.const {_CHUNK_BYTES}))
            (i32.lt_u (local.get $total) (local.get $size))) (then
        (if (call $has_type (local.get $descriptor) (i32.const {stat.S_IFREG})) (then
          (loop $more
            (local.set $count (call $read (local.get $descriptor)
              (i32.add (local.get $to) (local.get $total)) (i32.sub (local.get $size) (local.get $total))))
            {_CONTINUE_AFTER_CHUNK})))))
      (local.get $total))

    ;; After an error, libc copies and frees a list that it has not initialized, in its own frame.
    (func $clear_next_frames (local $frame i32)
      (global.set $stack (local.tee $frame (i32.sub (global.get $stack) (i32.const 256))))
      (memory.fill (local.get $frame) (i32.const 0) (i32.const 256))
      (global.set $stack (i32.add (local.get $frame) (i32.const 256))))
    (func $read_chunk_at (param i32 i32 i32 i64) (result i32)
      (call $clear_next_frames)
      (call $pread (local.get 0) (local.get 1) (local.get 2) (local.get 3)))
    {_in_chunks("pread", "$read_chunk_at")}
    {_in_chunks("pwrite", "$pwrite")}
    (func (export "preadv") (param i32 i32 i32 i64) (result i32)
      (call $clear_next_frames)
      (call $preadv (local.get 0) (local.get 1) (local.get 2) (local.get 3)))

    {_reporting_close("close")}
    {_reporting_close("fclose")}

    ;; A disk can fill up in the middle of a chunk. Return the bytes that it took, and move past them.
    (func $written_before_error (param $descriptor i32) (result i32) (local $error i32) (local $count i64)
      (local.set $error (i32.load (call $errno)))
      (if (i32.eq (local.get $error) (i32.const {_EAGAIN})) (then (return (i32.const 0))))
      (local.set $count
        (call $ask_host (local.get $descriptor) {_i32_const_from_text(b"part")} (i64.const 0) (i32.const 0)))
      (if (i64.gt_s (local.get $count) (i64.const 0))
        (then (drop (call $seek (local.get $descriptor) (local.get $count) (i32.const {_SEEK_CURRENT}))))
        (else (local.set $count (i64.const 0))))
      (i32.store (call $errno) (local.get $error))
      (i32.wrap_i64 (local.get $count)))

    ;; libc writes only one chunk. Linux writes everything, so many programs ignore what `os.write` returns.
    (func (export "write") (param $descriptor i32) (param $from i32) (param $size i32) (result i32)
      (local $written i32) (local $total i32)
      (loop $more
        (local.set $written (call $write (local.get $descriptor)
          (i32.add (local.get $from) (local.get $total)) (i32.sub (local.get $size) (local.get $total))))
        (if (i32.lt_s (local.get $written) (i32.const 0)) (then
          (call $reveal_error (local.get $descriptor))
          (local.set $total (i32.add (local.get $total) (call $written_before_error (local.get $descriptor))))
          ;; A caller that retries after an error must not write the same bytes again.
          (return (select (local.get $total) (i32.const -1) (local.get $total)))))
        (local.set $total (i32.add (local.get $total) (local.get $written)))
        (br_if $more (i32.and (i32.ne (local.get $written) (i32.const 0))
          (i32.lt_u (local.get $total) (local.get $size)))))
      (local.get $total))"""

_INSTANCE_NETWORK_HANDLE_WAT: Final = f"""
    (global $own_network (export "{INSTANCE_NETWORK_HANDLE_GLOBAL}") (mut i32) (i32.const -1))
    (func $network (result i32)
      (if (i32.lt_s (global.get $own_network) (i32.const 0)) (then (global.set $own_network {{}})))
      (global.get $own_network))"""


def is_libc(module: Buffer) -> bool:
    """Return whether a core module is wasi-libc."""
    return any(each.name == RESET_PREOPENS_FUNCTION for each in read_module(module).exports)


def _refusing_empty_paths(name: str, parameters: list[str]) -> tuple[str, str]:
    """Return the import of a function, and a wrapper `$name` that fails with ENOENT for an empty path.

    Otherwise `os.path.exists("")` would be true, and `shutil.rmtree("")` would empty the working directory.
    """
    kind = f"(param {' '.join(parameters).replace('path', 'i32')}) (result i32)"
    export = "" if name in (*_STAT_FUNCTIONS, "open", "openat") else f'(export "{name}")'
    checks = " ".join(
        f"""(if (i32.eqz (i32.load8_u (local.get {at}))) (then
          (i32.store (call $errno) (i32.const {_ENOENT}))
          (return (i32.const {0 if name == "opendir" else -1}))))"""
        for at, each in enumerate(parameters)
        if each == "path"
    )
    given = " ".join(f"(local.get {at})" for at in range(len(parameters)))
    after = "(call $name_descriptor_limit)" if name in ("open", "openat", "opendir") else ""
    return (
        f'(import "libc" "{name}" (func $libc_{name} {kind}))',
        f"(func ${name} {export} {kind} {checks} (call $libc_{name} {given}) {after})",
    )


def corrections_wat(libc: Buffer) -> str:
    """Return the WAT source of the module that wraps libc functions to correct their behaviour.

    The module imports from "libc". It also imports the host's functions, under the same names that libc uses.
    """
    imports, functions = [], []
    for name, parameters in _PATH_FUNCTIONS.items():
        imported, wrapper = _refusing_empty_paths(name, parameters.split())
        imports.append(imported)
        functions.append(wrapper)
    for number, each in enumerate(read_module(libc).imports):
        if not isinstance(each.type, FuncType) or not (
            is_wrapped_import(each.name) or each.name == INSTANCE_NETWORK_IMPORT
        ):
            continue
        takes, gives = (" ".join(types) for types in (each.type.params, each.type.results))
        kind = f"(param {takes})" + (f" (result {gives})" if gives else "")
        imports.append(f'(import "{each.module}" "{each.name}" (func $host{number} {kind}))')
        given = [f"(local.get {at})" for at in range(len(each.type.params))]
        if each.name == INSTANCE_NETWORK_IMPORT:
            functions.append(_INSTANCE_NETWORK_HANDLE_WAT.format(f"(call $host{number})"))
            continue
        if each.name in NETWORK_PARAMETER_INDEX:
            given[NETWORK_PARAMETER_INDEX[each.name]] = "(call $network)"
        if each.name == METADATA_HASH_AT_IMPORT:
            given[1] = f"(i32.or {given[1]} (global.get $following))"
        call = f"(call $host{number} {' '.join(given)})"
        if each.name in (METADATA_HASH_IMPORT, METADATA_HASH_AT_IMPORT):
            call += f" (call $note_permissions {given[-1]})"
        if each.name == GET_FLAGS_IMPORT:
            no_flags = f"(i32.store16 {given[-1]} (i32.const 0))"
            call = f"(if (global.get $omitting_access) (then {no_flags}) (else {call}))"
        if each.name == POLL_IMPORT:
            call += f" (call $note_interruption {given[-1]})"
        if each.name.startswith(RESOURCE_DROP_PREFIX):
            call = f"(if (i32.eqz (global.get $disowning)) (then {call}))"
        functions.append(f'(func (export "{IMPORT_WRAPPER_PREFIX}{each.name}") {kind} {call})')
    return f"(module {' '.join((*imports, _MODULE_BODY_WAT, _FILE_CONTROL_WAT, _SOCKETS_WAT, *functions))})"


def is_wrapped_import(name: str) -> bool:
    """Return whether calls to one of libc's imported functions are redirected to a wrapper."""
    return (
        name.startswith(RESOURCE_DROP_PREFIX)
        or name in NETWORK_PARAMETER_INDEX
        or name in (METADATA_HASH_IMPORT, METADATA_HASH_AT_IMPORT, GET_FLAGS_IMPORT, POLL_IMPORT)
    )
