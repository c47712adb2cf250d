"""Two small modules that route a guest's file calls to wasmtime, and its stream calls to this host.

A Python host function cannot forward a call to wasmtime's WASI, which finds the memory through the calling
instance. So a process with directories gets two extra instances. The guest imports the *trampolines* instead
of the descriptor functions. The *router* re-exports the guest's memory as its own, inspects the descriptor,
and calls either wasmtime's function or the host's. The router needs the guest's memory, and the guest needs
its imports, so the trampolines call through a table that the router fills afterwards.

Invariants:

1. Wasmtime assigns all descriptor numbers. A host stream (stdio, the channel) also occupies its number in
   wasmtime, as an unused file, so numbers are assigned, reused and renumbered as on any other host. `$ours`
   has a bit for each number that is a stream; numbers from `ACCEPTED_CONNECTION` on are always
   streams.
2. A process without granted capabilities (`late`) finds its first directory on descriptor 3, as on any other
   host. Once it reads, writes or accepts there, 3 is its channel until it closes that. Directory-only
   functions always reach the directory.
3. The router counts open descriptors. At the limit, `path_open` returns EMFILE and counts the refusal, which
   is then reported as the cause of an abnormal exit.
4. `OPENING_FUNCTIONS` reach only regular files and directories, because a FIFO, device or socket could block
   the thread. The router checks the type first, borrowing and then restoring the last 64 bytes of the guest's
   memory.
5. Only the functions that the guest imports are generated.
6. A directory is read completely into the trampolines' memory, and `files/listing.py` serves its entries.
7. Calls with a path are routed too, although all go to wasmtime. The engine can stop a guest on entry to a
   trampoline, but not between direct calls, each of which may copy a huge path.
"""

from __future__ import annotations

from typing import Final

from wetware.wasm.common import abi
from wetware.wasm.files.listing import MAX_LISTING_BYTES

__all__ = [
    "PATH_FUNCTIONS",
    "REFUSED_DESCRIPTOR_COUNT_EXPORT",
    "ROUTED_FUNCTIONS",
    "trampoline_and_router_wat",
]

REFUSED_DESCRIPTOR_COUNT_EXPORT: Final = b"ww:refused-descriptors"

OPENING_FUNCTIONS: Final = frozenset({"path_open", "path_filestat_set_times"})
"""The functions for which wasmtime opens the file at a path."""
PATH_FUNCTIONS: Final = frozenset(name for name in abi.SIGNATURES if name.startswith("path_"))
ROUTED_FUNCTIONS: Final = PATH_FUNCTIONS | {
    name for name in abi.SIGNATURES if name.startswith(("fd_", "sock_"))
}
"""The functions that go through the router in a process with directories."""

# Directories have no flags, so a guest that sets flags on descriptor 3 is about to accept there, as Go does.
_CHANNEL_FUNCTIONS: Final = frozenset(
    {"fd_fdstat_set_flags", "fd_read", "fd_write", "sock_accept", "sock_recv", "sock_send"}
)
_DIRECTORY_FUNCTIONS: Final = frozenset({"fd_prestat_dir_name", "fd_prestat_get"})
_STREAM_MASK_BITS: Final = 64
"""The number of bits in the `$ours` mask. Streams must have descriptors below this number."""
_TYPE_BY_LETTER: Final = {"i": "i32", "l": "i64"}


def trampoline_and_router_wat(
    imported: frozenset[str], streams: int, directories: int, limit: int, *, late: bool
) -> tuple[str, str]:
    """Return the WAT text of the trampoline and router modules, which dispatch WASI calls by descriptor.

    Args:
        imported: The routed functions that the guest imports.
        streams: The initial number of host streams, which have the lowest descriptors.
        directories: The number of granted directories, which are also open from the start.
        limit: The maximum number of open descriptors.
        late: Whether the channel is attached to descriptor 3 only when the guest first uses that descriptor
            as a channel (invariant 2 in the module docstring).
    """
    names = sorted(imported)
    reads = "fd_readdir" in imported
    trampolines = [f'(module {_LISTING_WAT * reads} (table (export "t") {len(names)} {len(names)} funcref)']
    router = [
        '(module (import "guest" "memory" (memory 0))',
        f'(import "trampolines" "t" (table {len(names)} {len(names)} funcref))',
    ]
    bodies = [
        '(export "memory" (memory 0))',
        f"(global $open (mut i32) (i32.const {streams + directories}))",
        f"(global $ours (mut i64) (i64.const {(1 << streams) - 1}))",
        f"(global $late (mut i32) (i32.const {int(late)}))",
        _STREAM_MASK_WAT,
        f'(global $refused (export "{REFUSED_DESCRIPTOR_COUNT_EXPORT.decode()}") (mut i32) (i32.const 0))',
    ]
    for index, name in enumerate(names):
        kinds = " ".join(_TYPE_BY_LETTER[p] for p in abi.SIGNATURES[name])
        signature = f"(param {kinds}) (result i32)"
        arguments = " ".join(f"(local.get {i})" for i in range(len(abi.SIGNATURES[name])))
        trampolines.append(
            f'(func (export "{name}") {signature}'
            f" (call_indirect {signature} {arguments} (i32.const {index})))"
        )
        router.append(f'(import "{abi.MODULE_NAME}" "{name}" (func $wasi_{name} {signature}))')
        if name not in PATH_FUNCTIONS:
            router.append(f'(import "ww" "{name}" (func $ours_{name} {signature}))')
        bodies.append(f"(func ${name} {signature} {_routing_function_body_wat(name, arguments, limit)})")
        if name == "fd_renumber" and "fd_close" not in imported:
            router.append(
                f'(import "{abi.MODULE_NAME}" "fd_close" (func $wasi_fd_close (param i32) (result i32)))'
            )
            router.append('(import "ww" "fd_close" (func $ours_fd_close (param i32) (result i32)))')
    if reads:
        kinds = " ".join(_TYPE_BY_LETTER[p] for p in abi.SIGNATURES["fd_readdir"])
        router.append(f'(import "ww" "listed" (func $listed (param {kinds}) (result i32)))')
        router.append('(import "trampolines" "list" (func $list (param i32 i64) (result i32)))')
    if imported & OPENING_FUNCTIONS:
        stat = "(param i32 i32 i32 i32 i32) (result i32)"
        router.append(f'(import "{abi.MODULE_NAME}" "path_filestat_get" (func $stat {stat}))')
        bodies.append(_file_type_check_wat())
    bodies.append(f"(elem (i32.const 0) {' '.join(f'${name}' for name in names)})")
    return "\n".join(trampolines) + ")", "\n".join([*router, *bodies]) + ")"


_STREAM_MASK_WAT: Final = f"""
    (func $is_ours (param $fd i32) (result i32)
      (if (result i32) (i32.lt_u (local.get $fd) (i32.const {_STREAM_MASK_BITS}))
        (then (i32.wrap_i64 (i64.and (i64.const 1)
          (i64.shr_u (global.get $ours) (i64.extend_i32_u (local.get $fd))))))
        (else (i32.ge_u (local.get $fd) (i32.const {abi.ACCEPTED_CONNECTION})))))
    (func $set_ours (param $fd i32)
      (global.set $ours (i64.or (global.get $ours)
        (i64.shl (i64.const 1) (i64.extend_i32_u (local.get $fd))))))
    (func $set_theirs (param $fd i32)
      (global.set $ours (i64.and (global.get $ours)
        (i64.rotl (i64.const -2) (i64.extend_i32_u (local.get $fd))))))
    (func $is_late (param $fd i32) (result i32)
      (i32.and (global.get $late) (i32.eq (local.get $fd) (i32.const {abi.CHANNEL_DESCRIPTOR}))))
    (func $one_fewer (global.set $open (i32.sub (global.get $open) (i32.const 1))))"""


_REFUSE_SPECIAL_FILE_WAT: Final = f"""
    (if (i32.eqz (call $may_open (local.get 0) (local.get 1) (local.get 2) (local.get 3)))
      (then (return (i32.const {abi.EACCES}))))"""


def _routing_function_body_wat(name: str, arguments: str, limit: int) -> str:
    theirs = f"(call $wasi_{name} {arguments})"
    ours = f"(call $ours_{name} {arguments})"
    if name == "path_open":
        return f"""(local $errno i32)
            (if (i32.ge_u (global.get $open) (i32.const {limit}))
              (then (global.set $refused (i32.add (global.get $refused) (i32.const 1)))
                    (return (i32.const {abi.EMFILE}))))
            {_REFUSE_SPECIAL_FILE_WAT}
            (local.set $errno {theirs})
            (if (i32.eqz (local.get $errno))
              (then (global.set $open (i32.add (global.get $open) (i32.const 1)))))
            (local.get $errno)"""
    if name in OPENING_FUNCTIONS:
        return f"{_REFUSE_SPECIAL_FILE_WAT} {theirs}"
    if name in PATH_FUNCTIONS:
        return theirs
    if name == "fd_close":
        return _CLOSE_WAT
    if name == "fd_readdir":
        return _readdir_wat(ours, theirs, arguments)
    if name == "fd_renumber":
        return _RENUMBER_WAT
    is_ours = "(call $is_ours (local.get 0))"
    if name in _DIRECTORY_FUNCTIONS:
        is_ours = f"(i32.and {is_ours} (i32.eqz (call $is_late (local.get 0))))"
    talk = ""
    if name in _CHANNEL_FUNCTIONS:
        talk = (
            f"(if (call $is_late (local.get 0)) (then (call $set_ours (i32.const {abi.CHANNEL_DESCRIPTOR}))))"
        )
    return f"{talk} (if (result i32) {is_ours} (then {ours}) (else {theirs}))"


def _readdir_wat(ours: str, theirs: str, arguments: str) -> str:
    """Return the WAT body of `fd_readdir`, which reads entries from a complete directory listing.

    See invariant 6 in the module docstring.
    """
    return f"""(local $errno i32)
        (local.set $errno {ours})
        (if (i32.ne (local.get $errno) (i32.const {abi.ERRNO_LISTING_MISSING}))
          (then (return (local.get $errno))))
        (local.set $errno (call $list (local.get 0) (local.get 3)))
        (if (i32.eqz (local.get $errno)) (then (local.set $errno (call $listed {arguments}))))
        (if (i32.eq (local.get $errno) (i32.const {abi.ERRNO_LISTING_MISSING}))
          (then (return {theirs})))
        (local.get $errno)"""


LISTING_ADDRESS: Final = 65536
"""The address of the entries in the trampolines' memory. Their total length is stored at address 0."""
_LISTING_PAGES: Final = (1 + (1 << 20) // 65536, 1 + MAX_LISTING_BYTES // 65536)
"""The memory's initial page count, which is enough for most directories, and its maximum."""

_LISTING_WAT: Final = f"""
    (import "{abi.MODULE_NAME}" "fd_readdir" (func $readdir (param i32 i32 i32 i64 i32) (result i32)))
    (memory (export "memory") 0 {_LISTING_PAGES[1]})
    (func (export "list") (param $fd i32) (param $cookie i64) (result i32)
      (local $pages i32) (local $errno i32) (local $room i32)
      (local.set $pages (i32.const {_LISTING_PAGES[0]}))
      (loop $again
        (if (i32.lt_u (memory.size) (local.get $pages))
          (then (drop (memory.grow (i32.sub (local.get $pages) (memory.size))))))
        (if (i32.lt_u (memory.size) (i32.const 2)) (then (return (i32.const {abi.ERRNO_LISTING_MISSING}))))
        (local.set $room (i32.mul (i32.sub (memory.size) (i32.const 1)) (i32.const 65536)))
        (local.set $errno (call $readdir (local.get $fd) (i32.const {LISTING_ADDRESS}) (local.get $room)
          (local.get $cookie) (i32.const 0)))
        (if (local.get $errno) (then (return (local.get $errno))))
        (if (i32.and (i32.eq (i32.load (i32.const 0)) (local.get $room))
                     (i32.lt_u (local.get $pages) (i32.const {_LISTING_PAGES[1]})))
          (then (local.set $pages (i32.const {_LISTING_PAGES[1]})) (br $again))))
      (i32.const 0))"""

_CLOSE_WAT: Final = f"""(local $errno i32)
    (if (call $is_ours (local.get 0)) (then
      (local.set $errno (call $ours_fd_close (local.get 0)))
      (if (i32.or (local.get $errno) (i32.ge_u (local.get 0) (i32.const {_STREAM_MASK_BITS})))
        (then (return (local.get $errno))))
      (call $set_theirs (local.get 0))
      (if (call $is_late (local.get 0)) ;; the directory is there again
        (then (global.set $late (i32.const 0)) (return (i32.const 0))))))
    (if (call $is_late (local.get 0)) (then (global.set $late (i32.const 0))))
    (local.set $errno (call $wasi_fd_close (local.get 0)))
    (if (i32.eqz (local.get $errno)) (then (call $one_fewer)))
    (local.get $errno)"""

_RENUMBER_WAT: Final = f"""(local $errno i32) (local $from_ours i32) (local $to_ours i32)
    (local $any_ours i32)
    (local.set $from_ours (call $is_ours (local.get 0)))
    (local.set $to_ours (call $is_ours (local.get 1)))
    (local.set $any_ours (i32.or (local.get $from_ours) (local.get $to_ours)))
    (if (i32.eq (local.get 0) (local.get 1)) (then
      (return (if (result i32) (local.get $from_ours)
        (then (call $ours_fd_renumber (local.get 0) (local.get 1)))
        (else (call $wasi_fd_renumber (local.get 0) (local.get 1)))))))
    (if (i32.and (local.get $any_ours) (i32.or
          (i32.or (i32.ge_u (local.get 0) (i32.const {_STREAM_MASK_BITS}))
            (i32.ge_u (local.get 1) (i32.const {_STREAM_MASK_BITS})))
          (i32.or (call $is_late (local.get 0)) (call $is_late (local.get 1)))))
      (then ;; a number that only one of both sides knows
        (if (i32.eqz (i32.and (local.get $from_ours) (local.get $to_ours)))
          (then (return (i32.const {abi.ENOTSUP}))))
        (local.set $errno (call $ours_fd_renumber (local.get 0) (local.get 1)))
        (if (i32.and (i32.eqz (local.get $errno))
            (i32.lt_u (local.get 0) (i32.const {_STREAM_MASK_BITS}))) (then
          (call $set_theirs (local.get 0))
          (if (call $is_late (local.get 0))
            (then (global.set $late (i32.const 0)))
            (else (drop (call $wasi_fd_close (local.get 0))) (call $one_fewer)))))
        (return (local.get $errno))))
    (local.set $errno (call $wasi_fd_renumber (local.get 0) (local.get 1)))
    (if (local.get $errno) (then (return (local.get $errno))))
    (call $one_fewer)
    (if (i32.or (call $is_late (local.get 0)) (call $is_late (local.get 1)))
      (then (global.set $late (i32.const 0))))
    (if (local.get $from_ours)
      (then
        (drop (call $ours_fd_renumber (local.get 0) (local.get 1)))
        (call $set_theirs (local.get 0))
        (call $set_ours (local.get 1)))
      (else (if (local.get $to_ours) (then
        (drop (call $ours_fd_close (local.get 1)))
        (call $set_theirs (local.get 1))))))
    (i32.const 0)"""


def _file_type_check_wat() -> str:
    """Return the WAT function that checks a file's type before the file is opened.

    See invariant 4 in the module docstring.
    """
    words = range(0, 64, 8)
    save = " ".join(f"(local.set $w{i} (i64.load offset={i} (local.get $at)))" for i in words)
    restore = " ".join(f"(i64.store offset={i} (local.get $at) (local.get $w{i}))" for i in words)
    kinds = " ".join(f"(local $w{i} i64)" for i in words)
    return f"""(func $may_open (param $dir i32) (param $flags i32) (param $path i32) (param $length i32)
        (result i32) (local $at i32) (local $type i32) (local $errno i32) {kinds}
        (if (i32.eqz (memory.size)) (then (return (i32.const 1))))
        (local.set $at (i32.sub (i32.mul (memory.size) (i32.const 65536)) (i32.const 64)))
        {save}
        (local.set $errno (call $stat (local.get $dir) (local.get $flags) (local.get $path) (local.get
        $length) (local.get $at)))
        (local.set $type (i32.load8_u offset=16 (local.get $at)))
        {restore}
        (if (local.get $errno) (then (return (i32.const 1)))) ;; path_open says what is wrong with it
        (i32.or (i32.or (i32.eq (local.get $type) (i32.const {abi.FILETYPE_DIRECTORY}))
                        (i32.eq (local.get $type) (i32.const {abi.FILETYPE_REGULAR})))
                (i32.eq (local.get $type) (i32.const {abi.FILETYPE_SYMBOLIC_LINK}))))"""
