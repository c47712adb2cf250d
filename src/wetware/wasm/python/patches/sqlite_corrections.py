"""Makes the interpreter's SQLite behave as on Linux: locks, local time, interruptible waits and a seed.

- Built for WASI, SQLite defaults to the VFS "unix-dotfile", whose only lock is a directory: it excludes even
  readers, and survives a crash. The VFS "unix" is compiled in too, and works with the `fcntl` wrapper in
  `python/patches/libc_corrections.py`. The two differ only in `pAppData`, which selects the locking methods.
- It is built with `SQLITE_OMIT_LOCALTIME`, so the modifiers 'localtime' and 'utc' make a date NULL.
- Its busy handler counts sleeps instead of reading a clock, and cannot see that the snippet was interrupted.
- It seeds its random number generator with zeros.

Source: SQLite 3.51, `struct sqlite3_vfs` in `sqlite3.h`, `struct sqlite3_value` in `vdbeInt.h`,
`sqlite3_os_init` in `os_unix.c`, `isDate` in `date.c`, `sqliteDefaultBusyCallback` in `main.c`,
and `random.c`.
"""

from __future__ import annotations

import re
import struct
from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError

if TYPE_CHECKING:
    from wetware.wasm.python.patches.core_module import CoreModule

__all__ = ["correct_sqlite"]

_VFS_PATTERN: Final = re.compile(
    rb"\x03\0\0\0.\0\0\0\0\x02\0\0.{4}(?P<name>.{4})(?P<methods>.{4})", re.DOTALL
)
"""The first fields of a VFS: version 3, the size of a file, a path length of 512, the next VFS, and so on."""
_STATIC_DATA_BYTES: Final = 16 << 20
_MIN_BUSY_SLEEP_NS: Final = 900_000
"""Just below the busy handler's shortest sleep."""

# The host ends a sleep early only to interrupt a snippet. SQLite would then go through all remaining sleeps
# of its timeout, which can take longer than the host waits before it ends the interpreter.
_BUSY_HANDLER_WAT: Final = f"""
    (param $database i32) (param $count i32) (result i32) (local $began i64)
    (local.set $began (call {{clock}}))
    (i32.and (call {{original}} (local.get $database) (local.get $count))
      (i64.ge_s (i64.sub (call {{clock}}) (local.get $began)) (i64.const {_MIN_BUSY_SLEEP_NS})))"""

_SEED_MARKER: Final = b"wetware: a flag and SQLite's seed"[::-1]
"""Marks the buffer of `guest/runner/seeding.py`: a byte that is set for a new seed, and 32 more."""
# A request for no bytes makes SQLite discard its state, and ask the VFS for 44 bytes: a key and a nonce.
_RANDOMNESS_WAT: Final = """
    (param $size i32) (param $bytes i32) (local $flag i32)
    (if (i32.load8_u (local.tee $flag (i32.load (i32.const {seed_pointer})))) (then
      (i32.store8 (local.get $flag) (i32.const 0))
      (call {original} (i32.const 0) (i32.const 0))))
    (call {original} (local.get $size) (local.get $bytes))"""
_SEED_WAT: Final = """
    (param $vfs i32) (param $size i32) (param $bytes i32) (result i32)
    (call {original} (local.get $vfs) (local.get $size) (local.get $bytes))
    (memory.copy (local.get $bytes)
      (i32.add (i32.load (i32.const {seed_pointer})) (i32.const 1)) (i32.const 32))"""

_UTC, _LOCAL = 8, 16
"""The bits `isUtc` and `isLocal` of a `DateTime`."""
_DATE_FLAGS_OFFSET: Final = 44
_TEXT_OFFSET, _LENGTH_OFFSET, _FLAGS_OFFSET, _ENCODING_OFFSET = 8, 12, 16, 18
"""The offsets in a `sqlite3_value`."""
_TERMINATED_TEXT, _UTF_8 = 0x202, 1
_MODIFIER_OFFSET: Final = 48
_SCRATCH_BYTES: Final = 64
"""The size of a `sqlite3_value` with its text, and of a `time_t` with a `struct tm`."""
_EPOCH_JULIAN_SECONDS: Final = 210_866_760_000
_LAST_32_BIT_SECONDS: Final = 2_147_385_600
_YEAR_2000_SECONDS: Final = 946_684_800
_LEAP_CYCLE_SECONDS: Final = 1461 * 86_400
_MAX_UTC_OFFSET_GUESSES: Final = 3
"""As in SQLite. The number decides the result for a local time that does not exist."""


def _i64_const_from_text(text: bytes) -> str:
    """Return the WAT `i64.const` instruction whose value consists of up to eight characters."""
    return f"(i64.const {int.from_bytes(text, 'little')})"


_LOWER_CASE_MASK_WAT: Final = _i64_const_from_text(b" " * 8)
_ARGUMENT_WAT: Final = "(i32.add (local.get $copy) (i32.shl (local.get $at) (i32.const 2)))"

# Sets `$offset` to the zone's offset at the Unix time in `$seconds`. Outside the range of a 32-bit `time_t`,
# SQLite uses the same day of a year from 2000 to 2003.
_LOOK_UP_OFFSET_WAT: Final = f"""
    (if (i64.gt_u (local.get $seconds) (i64.const {_LAST_32_BIT_SECONDS})) (then
      (local.set $seconds (i64.add (i64.const {_YEAR_2000_SECONDS}) (i64.rem_u
        (i64.add (local.get $seconds) (i64.const {2000 * _LEAP_CYCLE_SECONDS - _YEAR_2000_SECONDS}))
        (i64.const {_LEAP_CYCLE_SECONDS}))))))
    (i64.store (local.get $scratch) (local.get $seconds))
    (drop (call {{localtime_r}} (local.get $scratch) (i32.add (local.get $scratch) (i32.const 8))))
    (local.set $offset (i32.load offset=44 (local.get $scratch)))"""

# Turns the zeroed memory at `$value` into the text "+NNNNNN seconds" for `$offset`.
_WRITE_MODIFIER_WAT: Final = f"""
    (local.set $text (i32.add (local.get $value) (i32.const {_MODIFIER_OFFSET})))
    (i32.store offset={_TEXT_OFFSET} (local.get $value) (local.get $text))
    (i32.store offset={_LENGTH_OFFSET} (local.get $value) (i32.const 15))
    (i32.store16 offset={_FLAGS_OFFSET} (local.get $value) (i32.const {_TERMINATED_TEXT}))
    (i32.store8 offset={_ENCODING_OFFSET} (local.get $value) (i32.const {_UTF_8}))
    (i32.store8 (local.get $text) (i32.const {ord("+")}))
    (if (i32.lt_s (local.get $offset) (i32.const 0)) (then
      (i32.store8 (local.get $text) (i32.const {ord("-")}))
      (local.set $offset (i32.sub (i32.const 0) (local.get $offset)))))
    (i64.store offset=7 (local.get $text) {_i64_const_from_text(b" seconds")})
    (local.set $left (i32.const 6))
    (loop $digits
      (i32.store8 (i32.add (local.get $text) (local.get $left))
        (i32.add (i32.rem_u (local.get $offset) (i32.const 10)) (i32.const {ord("0")})))
      (local.set $offset (i32.div_u (local.get $offset) (i32.const 10)))
      (br_if $digits (local.tee $left (i32.sub (local.get $left) (i32.const 1)))))"""

# Sets `$wanted` to `_LOCAL` or `_UTC` if `$value` is one of the two modifiers, and otherwise to 0.
_RECOGNIZE_MODIFIER_WAT: Final = f"""
    (local.set $wanted (i32.const 0))
    (if (local.tee $text (call {{sqlite3_value_text}} (local.get $value))) (then
      (local.set $left (call {{strlen}} (local.get $text)))
      (if (i32.eq (local.get $left) (i32.const 9)) (then
        (if (i32.and (i64.eq (i64.or (i64.load (local.get $text)) {_LOWER_CASE_MASK_WAT})
                {_i64_const_from_text(b"localtim")})
              (i64.eq (i64.or (i64.load offset=1 (local.get $text)) {_LOWER_CASE_MASK_WAT})
                {_i64_const_from_text(b"ocaltime")}))
          (then (local.set $wanted (i32.const {_LOCAL}))))))
      (if (i32.eq (local.get $left) (i32.const 3)) (then
        (if (i64.eq (i64.or (i64.load32_u (local.get $text)) {_i64_const_from_text(b"   ")})
              {_i64_const_from_text(b"utc")})
          (then (local.set $wanted (i32.const {_UTC}))))))))"""

# Every date function parses its arguments with `isDate`, which returns 1 for NULL. After such a failure, this
# replaces each of the two modifiers with its offset at the date that the preceding arguments give.
_PARSE_DATE_WAT: Final = f"""
    (param $context i32) (param $count i32) (param $arguments i32) (param $date i32) (result i32)
    (local $scratch i32) (local $copy i32) (local $at i32) (local $value i32) (local $text i32)
    (local $left i32) (local $wanted i32) (local $zone i32) (local $offset i32) (local $failed i32)
    (local $moment i64) (local $seconds i64)
    (local.set $failed
      (call {{original}} (local.get $context) (local.get $count) (local.get $arguments) (local.get $date)))
    (if (i32.or (i32.eqz (local.get $failed)) (i32.lt_s (local.get $count) (i32.const 2))) (then
      (return (local.get $failed))))
    (local.set $scratch (call {{calloc}} (local.get $count) (i32.const {_SCRATCH_BYTES + 4})))
    (if (i32.eqz (local.get $scratch)) (then
      (call {{sqlite3_result_error_nomem}} (local.get $context))
      (return (i32.const 1))))
    (local.set $copy (i32.add (local.get $scratch) (i32.mul (local.get $count) (i32.const {_SCRATCH_BYTES}))))
    (memory.copy (local.get $copy) (local.get $arguments) (i32.shl (local.get $count) (i32.const 2)))
    (local.set $at (i32.const 1))
    (block $done
      (loop $modifiers
        (local.set $value (i32.load {_ARGUMENT_WAT}))
        {_RECOGNIZE_MODIFIER_WAT}
        (if (local.get $wanted) (then
          ;; This reports an error in an index or a constraint, where the result must not depend on `TZ`.
          (br_if $done (i32.eqz (call {{sqlite3NotPureFunc}} (local.get $context))))
          (br_if $done
            (call {{original}} (local.get $context) (local.get $at) (local.get $copy) (local.get $date)))
          (if (i32.eqz (local.get $zone)) (then
            (local.set $zone (i32.load8_u offset={_DATE_FLAGS_OFFSET} (local.get $date)))))
          (local.set $moment (i64.sub
            (i64.div_s (i64.load (local.get $date)) (i64.const 1000)) (i64.const {_EPOCH_JULIAN_SECONDS})))
          (local.set $offset (i32.const 0))
          (if (i32.eqz (i32.and (local.get $zone) (local.get $wanted))) (then
            ;; The offset of a local time depends on the result, so it is found by iteration.
            (local.set $left (select (i32.const {_MAX_UTC_OFFSET_GUESSES}) (i32.const 1)
              (i32.eq (local.get $wanted) (i32.const {_UTC}))))
            (loop $guess
              (local.set $seconds (i64.sub (local.get $moment) (i64.extend_i32_s (local.get $offset))))
              {_LOOK_UP_OFFSET_WAT}
              (br_if $guess (local.tee $left (i32.sub (local.get $left) (i32.const 1)))))))
          (if (i32.eq (local.tee $zone (local.get $wanted)) (i32.const {_UTC})) (then
            (local.set $offset (i32.sub (i32.const 0) (local.get $offset)))))
          (local.set $value
            (i32.add (local.get $scratch) (i32.mul (local.get $at) (i32.const {_SCRATCH_BYTES}))))
          {_WRITE_MODIFIER_WAT}
          (i32.store {_ARGUMENT_WAT} (local.get $value))))
        (br_if $modifiers
          (i32.lt_u (local.tee $at (i32.add (local.get $at) (i32.const 1))) (local.get $count))))
      (local.set $failed
        (call {{original}} (local.get $context) (local.get $count) (local.get $copy) (local.get $date))))
    (call {{free}} (local.get $scratch))
    (local.get $failed)"""


def correct_sqlite(module: CoreModule, image: bytearray) -> int:
    """Correct SQLite in the interpreter's code and memory image. Raises `BrokenError`.

    Return the address of the word that points to the buffer with the seed.
    """
    if image.count(_SEED_MARKER) != 1:
        raise BrokenError("componentize-py has built a Python without exactly one buffer for SQLite's seed")
    # The buffer's address differs between builds, and the code must not. So a static word points to it.
    seed_pointer = _use_posix_locks(image)
    struct.pack_into("<I", image, seed_pointer, image.find(_SEED_MARKER))
    indices = module.function_indices() | {"seed_pointer": seed_pointer}
    try:
        module.wrap_function(indices["sqliteDefaultBusyCallback"], _BUSY_HANDLER_WAT, indices)
        module.wrap_function(indices["sqlite3_randomness"], _RANDOMNESS_WAT, indices)
        module.wrap_function(indices["unixRandomness"], _SEED_WAT, indices)
        module.wrap_function(indices["isDate"], _PARSE_DATE_WAT, indices)
    except KeyError as error:
        raise BrokenError(f"componentize-py has built a Python without the function {error}") from None
    return seed_pointer


def _use_posix_locks(image: bytearray) -> int:
    """Change SQLite's default VFS. Return its former `pAppData`: the address of a word that is now unused."""
    found = {}
    for match in _VFS_PATTERN.finditer(image, 0, _STATIC_DATA_BYTES):
        (name,) = struct.unpack("<I", match["name"])
        found[bytes(image[name : name + 32]).partition(b"\0")[0]] = slice(*match.span("methods"))
    if not found.keys() >= {b"unix", b"unix-dotfile"}:
        raise BrokenError("componentize-py has built a Python whose SQLite has no POSIX locks")
    unused = int.from_bytes(image[found[b"unix-dotfile"]], "little")
    image[found[b"unix-dotfile"]] = image[found[b"unix"]]
    return unused
