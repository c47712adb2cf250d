"""Encodes bytes as text, because the engine copies a string in one operation, but a byte list item by item.

A UTF-8 string crosses the component boundary as a single copy. So pure ASCII bytes are sent unchanged, and
anything else as hexadecimal digits; a final character identifies the encoding (`ASCII_PREFIX`, `HEX_PREFIX`).
Latin-1 would be shorter, but Python and the engine would process it character by character.
"""

from __future__ import annotations

from binascii import Error, a2b_hex, b2a_hex
from typing import Final

from wetware.wasm.common.traps import trap

__all__ = [
    "ASCII_PREFIX",
    "HEX_PREFIX",
    "bytes_of",
    "decoder_wat",
    "encoder_wat",
    "text_of",
]

ASCII_PREFIX: Final = b"."
HEX_PREFIX: Final = b"x"


def text_of(content: bytes) -> bytes:
    """Encode bytes as ASCII text, which the engine can copy in a single operation."""
    return content + ASCII_PREFIX if content.isascii() else b2a_hex(content) + HEX_PREFIX


def bytes_of(text: bytes) -> bytes:
    """Decode text from `text_of`. Raises `EndOfProcess` for other digits."""
    try:
        return a2b_hex(text[:-1]) if text.endswith(HEX_PREFIX) else text[:-1]
    except Error:
        raise trap("the program passed bytes in an unknown encoding") from None


def encoder_wat(name: str, source: str, target: str) -> str:
    """Return the source of a WAT function that encodes bytes as text and returns the text's length.

    The function's parameters are the text's address, the bytes' address, and the number of bytes. `source`
    names the memory of the bytes, and `target` the memory of the text. The function may overwrite up to 32
    bytes after the text.
    """
    table = " ".join(str(digit) for digit in b"0123456789abcdef")
    first = " ".join(f"{i} {i + 16}" for i in range(8))
    second = " ".join(f"{i} {i + 16}" for i in range(8, 16))
    digits = "(i8x16.swizzle (v128.const i8x16 {table}) (i8x16.shuffle {lanes} {high} {low}))"
    high = "(i8x16.shr_u (local.get $v) (i32.const 4))"
    low = "(v128.and (local.get $v) (v128.const i64x2 0x0f0f0f0f0f0f0f0f 0x0f0f0f0f0f0f0f0f))"
    stores = " ".join(
        f"(v128.store {target} offset={at} (local.get $to) "
        f"{digits.format(table=table, lanes=lanes, high=high, low=low)})"
        for at, lanes in ((0, first), (16, second))
    )
    return f"""(func ${name} (param $to i32) (param $from i32) (param $n i32) (result i32)
      (local $at i32) (local $end i32) (local $v v128) (local $high i32) (local $start i32)
      (local.set $start (local.get $to))
      (local.set $at (local.get $from)) (local.set $end (i32.add (local.get $from) (local.get $n)))
      (block $looked (loop $look
        (br_if $looked (i32.lt_u (i32.sub (local.get $end) (local.get $at)) (i32.const 16)))
        (local.set $high (i8x16.bitmask (v128.load {source} (local.get $at))))
        (br_if $looked (local.get $high))
        (local.set $at (i32.add (local.get $at) (i32.const 16)))
        (br $look)))
      (block $found (loop $look
        (br_if $found (local.get $high))
        (br_if $found (i32.eq (local.get $at) (local.get $end)))
        (local.set $high (i32.and (i32.load8_u {source} (local.get $at)) (i32.const 128)))
        (local.set $at (i32.add (local.get $at) (i32.const 1)))
        (br $look)))
      (if (i32.eqz (local.get $high)) (then
        (memory.copy {target} {source} (local.get $to) (local.get $from) (local.get $n))
        (i32.store8 {target} (i32.add (local.get $to) (local.get $n)) (i32.const {ASCII_PREFIX[0]}))
        (return (i32.add (local.get $n) (i32.const 1)))))
      (block $done (loop $more
        (br_if $done (i32.lt_u (i32.sub (local.get $end) (local.get $from)) (i32.const 16)))
        (local.set $v (v128.load {source} (local.get $from)))
        {stores}
        (local.set $from (i32.add (local.get $from) (i32.const 16)))
        (local.set $to (i32.add (local.get $to) (i32.const 32)))
        (br $more)))
      (block $done (loop $more
        (br_if $done (i32.eq (local.get $from) (local.get $end)))
        (local.set $v (i8x16.splat (i32.load8_u {source} (local.get $from))))
        (i32.store16 {target} (local.get $to) (i8x16.extract_lane_u 0
          {digits.format(table=table, lanes=first, high=high, low=low)}))
        (i32.store8 {target} offset=1 (local.get $to) (i8x16.extract_lane_u 1
          {digits.format(table=table, lanes=first, high=high, low=low)}))
        (local.set $from (i32.add (local.get $from) (i32.const 1)))
        (local.set $to (i32.add (local.get $to) (i32.const 2)))
        (br $more)))
      (i32.store8 {target} (local.get $to) (i32.const {HEX_PREFIX[0]}))
      (i32.add (i32.sub (local.get $to) (local.get $start)) (i32.const 1)))"""


def decoder_wat(name: str, source: str, target: str) -> str:
    """Return the source of two WAT functions that decode text into bytes.

    `${name}_size` takes the text's address and length, and returns the number of bytes. `$name` takes the
    bytes' address, the text's address, the text's length, and the number of bytes. Decoding may read up to 32
    bytes after the text.
    """

    def digits(at: int) -> str:
        raw = f"(v128.load {source} offset={at} (local.get $from))"
        return f"""(i8x16.add (v128.and {raw} (v128.const i64x2 0x0f0f0f0f0f0f0f0f 0x0f0f0f0f0f0f0f0f))
          (v128.and (i8x16.gt_u {raw} (v128.const i64x2 0x3939393939393939 0x3939393939393939))
            (v128.const i64x2 0x0909090909090909 0x0909090909090909)))"""

    def pairs(value: str) -> str:
        return f"""(v128.and (v128.or (i16x8.shl (local.tee $v {value}) (i32.const 4))
          (i16x8.shr_u (local.get $v) (i32.const 8)))
          (v128.const i64x2 0x00ff00ff00ff00ff 0x00ff00ff00ff00ff))"""

    return f"""(func ${name}_size (param $text i32) (param $length i32) (result i32)
      (local.set $length (i32.sub (local.get $length) (i32.const 1)))
      (i32.shr_u (local.get $length) (i32.eq (i32.const {HEX_PREFIX[0]})
        (i32.load8_u {source} (i32.add (local.get $text) (local.get $length))))))
    (func ${name} (param $to i32) (param $from i32) (param $length i32) (param $n i32) (local $v v128)
      (if (i32.eq (i32.add (local.get $n) (i32.const 1)) (local.get $length)) (then
        (memory.copy {target} {source} (local.get $to) (local.get $from) (local.get $n)) (return)))
      (block $done (loop $more
        (br_if $done (i32.lt_u (local.get $n) (i32.const 16)))
        (v128.store {target} (local.get $to)
          (i8x16.narrow_i16x8_u {pairs(digits(0))} {pairs(digits(16))}))
        (local.set $to (i32.add (local.get $to) (i32.const 16)))
        (local.set $from (i32.add (local.get $from) (i32.const 32)))
        (local.set $n (i32.sub (local.get $n) (i32.const 16)))
        (br $more)))
      (block $done (loop $more
        (br_if $done (i32.eqz (local.get $n)))
        (i32.store8 {target} (local.get $to) (i16x8.extract_lane_u 0 {pairs(digits(0))}))
        (local.set $to (i32.add (local.get $to) (i32.const 1)))
        (local.set $from (i32.add (local.get $from) (i32.const 2)))
        (local.set $n (i32.sub (local.get $n) (i32.const 1)))
        (br $more))))"""
