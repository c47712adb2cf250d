"""Adds the inner loops of PBKDF2 and scrypt to the interpreter, for `guest/runner/key_derivation.py`.

The interpreter cannot get another built-in module without being linked again. So the loops extend a method
that otherwise takes no arguments: `sha256().copy(loop, buffer, n, r, start, stop)` runs the steps from
`start` to `stop` on a `bytearray`. PBKDF2 calls the compression functions of CPython's own hashes.

Source: RFC 8018, section 5.2; RFC 7914, sections 3 to 5; HACL*'s `Hacl_Hash_SHA1.h` and `Hacl_Hash_SHA2.h`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.errors import BrokenError

if TYPE_CHECKING:
    from wetware.wasm.python.patches.core_module import CoreModule

__all__ = ["add_password_hashes"]

_HACL: Final = "_Py_LibHacl_Hacl_Hash_"
_INNER_KEY, _OUTER_KEY, _MESSAGE, _SUM, _INNER_STATE, _OUTER_STATE, _STATE = range(0, 7 * 128, 128)
"""The offsets in PBKDF2's buffer. The caller fills the first four, and pads the message to a whole block."""
_SHA1_INITIAL_STATE: Final = (0x67452301, 0xEFCDAB89, 0x98BADCFE, 0x10325476, 0xC3D2E1F0)
_SALSA_COLUMNS: Final = ((0, 4, 8, 12), (5, 9, 13, 1), (10, 14, 2, 6), (15, 3, 7, 11))
_SALSA_ROWS: Final = ((0, 1, 2, 3), (5, 6, 7, 4), (10, 11, 8, 9), (15, 12, 13, 14))


def _add(local: str, number: int) -> str:
    return f"(i32.add (local.get ${local}) (i32.const {number}))"


def _for_each_step(body: str) -> str:
    return f"""(loop $steps {body}
      (br_if $steps (i32.lt_u (local.tee $step {_add("step", 1)}) (local.get $stop))))"""


def _pbkdf2(bits: int) -> str:
    """Return the loop for the SHA with this digest size. A step is one iteration."""
    offsets = range(0, bits // 8, 4)
    block_bytes, swap = (128, 4) if bits > 256 else (64, 0)
    is_sha1 = len(offsets) == len(_SHA1_INITIAL_STATE)

    def initialize(state: int) -> str:
        if not is_sha1:
            return f"(call {{{_HACL}SHA2_sha{bits}_init}} {_add('buffer', state)})"
        words = zip(offsets, _SHA1_INITIAL_STATE, strict=True)
        return "".join(f"(i32.store {_add('buffer', state + at)} (i32.const {word}))" for at, word in words)

    def compress(block: int, state: int) -> str:
        source, target = _add("buffer", block), _add("buffer", state)
        if is_sha1:
            return f"(call {{{_HACL}SHA1_update_multi}} {target} {source} (i32.const 1))"
        return f"(call {{{_HACL}SHA2_sha{bits}_update_nblocks}} (i32.const {block_bytes}) {source} {target})"

    def load(at: int) -> str:
        return f"(i32.load offset={at} (local.get $buffer))"

    def store(at: int, value: str) -> str:
        return f"(i32.store offset={at} (local.get $buffer) {value})"

    def replace_message_by_its_hash(state: int) -> str:
        big_endian = """(i32.or
          (i32.and (i32.rotl (local.tee $x0 {}) (i32.const 8)) (i32.const 0x00ff00ff))
          (i32.and (i32.rotr (local.get $x0) (i32.const 8)) (i32.const 0xff00ff00)))"""
        before = (store(_STATE + at, load(state + at)) for at in offsets)
        after = (store(_MESSAGE + at, big_endian.format(load(_STATE + (at ^ swap)))) for at in offsets)
        return "".join([*before, compress(_MESSAGE, _STATE), *after])

    keys = ((_INNER_KEY, _INNER_STATE), (_OUTER_KEY, _OUTER_STATE))
    step = [replace_message_by_its_hash(state) for _, state in keys]
    step += [store(_SUM + at, f"(i32.xor {load(_SUM + at)} {load(_MESSAGE + at)})") for at in offsets]
    setup = "".join(initialize(state) + compress(key, state) for key, state in keys)
    return setup + _for_each_step("".join(step))


def _scrypt() -> str:
    """Return the loop of ROMix. A step is one BlockMix of the XOR of two blocks, and there are 2n steps.

    The buffer has n + 3 blocks: the table, which starts with the input; the current block, which ends as the
    result; a second one that alternates with it; and zeros, the other operand while the table is filled.
    """

    def block(index: str) -> str:
        return f"(i32.add (local.get $buffer) (i32.mul {index} (local.get $size)))"

    def current(step: str) -> str:
        return block(f"(i32.add (local.get $n) (i32.and {step} (i32.const 1)))")

    def each_word(text: str) -> str:
        return "".join(
            text.replace("WORD", f"$x{word}").replace("AT", f"offset={4 * word}") for word in range(16)
        )

    def combine_and_store(operator: str, value: str) -> str:
        word = f"(local.tee WORD (i32.{operator} (local.get WORD) {value}))"
        return each_word(f"(i32.store AT (local.get $result) {word})")

    def move(distance: str) -> str:
        return "".join(f"(local.set ${n} (i32.add (local.get ${n}) {distance}))" for n in ("source", "other"))

    double_round = "".join(
        f"""(local.set $x{words[(at + 1) % 4]} (i32.xor (local.get $x{words[(at + 1) % 4]})
          (i32.rotl (i32.add (local.get $x{words[at]}) (local.get $x{words[at - 1]})) (i32.const {bits}))))"""
        for words in (*_SALSA_COLUMNS, *_SALSA_ROWS)
        for at, bits in enumerate((7, 9, 13, 18))
    )
    operand = "(i32.xor (i32.load AT (local.get $source)) (i32.load AT (local.get $other)))"
    return "(local.set $size (i32.shl (local.get $r) (i32.const 7)))" + _for_each_step(f"""
      (if (i32.lt_u (local.get $step) (local.get $n))
        (then
          (local.set $source {block("(local.get $step)")})
          (local.set $other {block(_add("n", 2))})
          (local.set $target {block(_add("step", 1))}))
        (else
          (local.set $source {current("(local.get $step)")})
          (local.set $x0 (i32.load (i32.add {_add("source", -64)} (local.get $size))))
          (local.set $other {block(f"(i32.and (local.get $x0) {_add('n', -1)})")})
          (local.set $target {current(_add("step", 1))})))
      {move(_add("size", -64))}
      {each_word(f"(local.set WORD {operand})")}
      {move("(i32.sub (i32.const 64) (local.get $size))")}
      (local.set $part (i32.const 0))
      (loop $parts
        ;; The even parts form the first half of the result, and the odd parts the second.
        (local.set $result (i32.add (local.get $target) (i32.shl
          (i32.add (i32.shr_u (local.get $part) (i32.const 1))
            (i32.mul (i32.and (local.get $part) (i32.const 1)) (local.get $r)))
          (i32.const 6))))
        {combine_and_store("xor", operand)}
        {double_round * 4}
        {combine_and_store("add", "(i32.load AT (local.get $result))")}
        {move("(i32.const 64)")}
        (br_if $parts (i32.lt_u (local.tee $part {_add("part", 1)}) (i32.shl (local.get $r) (i32.const 1)))))
      """)


def _method() -> str:
    """Return the wrapper of `copy`. The argument `loop` is 0 for scrypt, or the bits of PBKDF2's hash."""
    arguments = dict.fromkeys(("loop", "buffer", "n", "r", "step", "stop"), "PyLong_AsLong")
    arguments["buffer"] = "PyByteArray_AsString"
    names = (*arguments, "size", "source", "other", "target", "part", "result", *(f"x{n}" for n in range(16)))
    loops = {0: _scrypt(), **{bits: _pbkdf2(bits) for bits in (160, 256, 512)}}
    return "".join(
        [
            "(param i32 i32) (param $arguments i32) (param $count i32) (param i32) (result i32)",
            *(f"(local ${name} i32)" for name in names),
            f"(if (i32.ne (local.get $count) (i32.const {len(arguments)})) (then (return (call {{original}}",
            *(f"(local.get {index})" for index in range(5)),
            "))))",
            *(
                f"(local.set ${name} (call {{{read}}} (i32.load offset={4 * at} (local.get $arguments))))"
                for at, (name, read) in enumerate(arguments.items())
            ),
            *(f"(if (i32.eq (local.get $loop) (i32.const {n})) (then {body}))" for n, body in loops.items()),
            "(call {Py_GetConstant} (i32.const 0))",  # None
        ]
    )


def add_password_hashes(module: CoreModule) -> None:
    """Add the loops to the interpreter's code. Raises `BrokenError`."""
    indices = module.function_indices()
    try:
        module.wrap_function(indices["SHA256Type_copy"], _method(), indices)
    except KeyError as error:
        raise BrokenError(f"componentize-py has built a Python without the function {error}") from None
