"""Rewrites the interpreter's core module so that its C stack grows on demand and cannot overflow unnoticed.

Compiled C code keeps its stack in linear memory. The builder puts that stack into the first MiB, with static
data directly above it, so it cannot be enlarged in place. Instead, when Python code is called with little
stack left, it continues on a *segment* from `malloc`. So only deep recursions need more memory.

Invariants:

1. Each instance has a *floor*: the lowest address of the stack in use. A function whose frame would lie below
   the floor traps before it writes anything. Below a segment or a thread's stack is the heap. Native
   modules check the same floor (`linking/stack_checks.py`).
2. CPython's limits in the thread state describe the stack in use, so it raises `RecursionError` before the
   floor is reached, and frees deeply nested containers iteratively.
3. Every function that compares the stack pointer with those limits has a frame. Otherwise a recursion would
   never move the stack pointer, and would continue until the native stack is exhausted.

Source: CPython 3.14, `Python/ceval.c` and `Include/internal/pycore_tstate.h`; LLVM,
`WebAssemblyFrameLowering.cpp`.
"""

from __future__ import annotations

import re
from functools import partial
from typing import Final

from wetware.errors import BrokenError
from wetware.wasm.binary.cursor import Cursor, export_entry, leb, signed_leb
from wetware.wasm.binary.merging import STACK_POINTER_GLOBAL
from wetware.wasm.linking.shared_library import GLOBAL
from wetware.wasm.linking.stack_checks import (
    NO_PARAMETERS_OR_RESULTS,
    OVERFLOW_TRAP_BODY,
    STACK_FLOOR_GLOBAL,
    encode_overflow_check,
)
from wetware.wasm.python.patches.core_module import CoreModule, assemble

__all__ = ["MAX_SEGMENTS", "SEGMENT_BYTES", "make_stack_growable"]

SEGMENT_BYTES: Final = 1 << 20
MAX_SEGMENTS: Final = 3
"""The maximum number of segments per thread, in addition to its first stack."""
MIN_FREE_BYTES: Final = 128 << 10
"""Python code continues on a new segment if less than this is left for the C functions that it calls."""

_MIN_FRAME_BYTES: Final = 16
_TOP, _SOFT_LIMIT, _HARD_LIMIT = 708, 712, 716
"""The offsets of `c_stack_top`, `c_stack_soft_limit` and `c_stack_hard_limit` in a thread state."""
_STACK_LIMIT_MARGIN_BYTES: Final = 8192
"""The distance from the end of a stack to the hard limit, and from there to the soft limit."""
_EVAL_FRAME_EXPORT: Final = "_PyEval_EvalFrameDefault"
_INITIALIZE_LIMITS_EXPORT: Final = "_Py_InitializeRecursionLimits"

_GLOBAL_GET, _GLOBAL_SET, _I32_CONST = b"\x23", b"\x24", b"\x41"
_LEB_PATTERN: Final = rb"[\x80-\xff]{0,4}[\x00-\x7f]"

_CONTINUE_ON_SEGMENT_WAT: Final = f"""
    (param $state i32) (param $frame i32) (param $throw i32) (result i32)
    (local $segment i32) (local $pointer i32) (local $floor i32) (local $spare i32)
    (local $top i32) (local $limits i64) (local $result i32)
    (local.set $pointer (global.get {{pointer}}))
    (local.set $floor (global.get {{floor}}))
    (local.set $spare (global.get {{spare}}))
    (local.set $top (i32.load offset={_TOP} (local.get $state)))
    (local.set $limits (i64.load offset={_SOFT_LIMIT} align=4 (local.get $state)))
    (if (local.tee $segment (call {{malloc}} (i32.const {SEGMENT_BYTES})))
      (then
        (global.set {{spare}} (i32.sub (local.get $spare) (i32.const 1)))
        (global.set {{floor}} (local.get $segment))
        (global.set {{pointer}} (i32.add (local.get $segment) (i32.const {SEGMENT_BYTES})))
        ;; CPython reports the distance from the top as the stack in use.
        (i32.store offset={_TOP} (local.get $state)
          (i32.add (global.get {{pointer}}) (i32.sub (local.get $top) (local.get $pointer))))
        (i32.store offset={_SOFT_LIMIT} (local.get $state)
          (i32.add (local.get $segment) (i32.const {2 * _STACK_LIMIT_MARGIN_BYTES})))
        (i32.store offset={_HARD_LIMIT} (local.get $state)
          (i32.add (local.get $segment) (i32.const {_STACK_LIMIT_MARGIN_BYTES}))))
      ;; Out of memory: use the rest of this stack. Without this, the call below would return here.
      (else (global.set {{spare}} (i32.const 0))))
    (local.set $result (call {{evaluate}} (local.get $state) (local.get $frame) (local.get $throw)))
    (global.set {{pointer}} (local.get $pointer))
    (global.set {{floor}} (local.get $floor))
    (global.set {{spare}} (local.get $spare))
    (i32.store offset={_TOP} (local.get $state) (local.get $top))
    (i64.store offset={_SOFT_LIMIT} align=4 (local.get $state) (local.get $limits))
    (call {{free}} (local.get $segment))
    (local.get $result)"""

_EVAL_FRAME_PROLOGUE_WAT: Final = f"""
    (if (i32.lt_u (global.get {{pointer}}) (i32.add (global.get {{floor}}) (i32.const {MIN_FREE_BYTES})))
      (then (if (global.get {{spare}})
        (then (return (call {{continue_on_segment}} (local.get 0) (local.get 1) (local.get 2)))))))"""

# CPython calls this function when a thread starts, and finds the thread's stack there.
_INITIALIZE_STACK_FLOOR_WAT: Final = f"""
    (param $state i32) (local $floor i32)
    (call {{original}} (local.get $state))
    (local.set $floor
      (i32.sub (i32.load offset={_HARD_LIMIT} (local.get $state)) (i32.const {_STACK_LIMIT_MARGIN_BYTES})))
    ;; A thread state that is created on a segment has the limits of the thread's first stack.
    (if (i32.and (i32.eq (global.get {{spare}}) (i32.const {MAX_SEGMENTS}))
                 (i32.lt_u (local.get $floor) (global.get {{pointer}})))
      (then (global.set {{floor}} (local.get $floor))))"""


def make_stack_growable(module: CoreModule) -> None:
    """Rewrite the interpreter's core module so that its C stack grows on demand.

    Raises:
        BrokenError: The module is not the CPython that this file describes.
    """
    try:
        _rewrite_interpreter_module(module)
    except (LookupError, ValueError) as error:
        raise BrokenError(
            f"componentize-py has built a Python with an unknown stack layout: {error}"
        ) from None


def _rewrite_interpreter_module(module: CoreModule) -> None:
    exported, bodies = module.exported, module.bodies
    evaluate, initialize = exported[_EVAL_FRAME_EXPORT], exported[_INITIALIZE_LIMITS_EXPORT]
    initializer = bodies[initialize - module.first]
    if any(_I32_CONST + signed_leb(at) not in initializer for at in (_TOP, _SOFT_LIMIT, _HARD_LIMIT)):
        raise ValueError("CPython's thread state does not have the expected layout")
    indices = {
        "pointer": exported[STACK_POINTER_GLOBAL],
        "floor": module.add_global(_mutable_global(0)),
        "spare": module.add_global(_mutable_global(MAX_SEGMENTS)),
        "malloc": exported["malloc"],
        "free": exported["free"],
        "evaluate": evaluate,
    }
    module.add_export(export_entry(STACK_FLOOR_GLOBAL, GLOBAL, indices["floor"]))
    overflow = module.add_function(module.interface.types.index(NO_PARAMETERS_OR_RESULTS), OVERFLOW_TRAP_BODY)
    bodies[:] = map(
        _OverflowCheckInserter(indices["pointer"], indices["floor"], overflow).with_overflow_check, bodies
    )
    indices["continue_on_segment"] = module.add_function(
        module.type_of(evaluate), assemble(_CONTINUE_ON_SEGMENT_WAT.format(**indices))
    )
    prologue = assemble(_EVAL_FRAME_PROLOGUE_WAT.format(**indices))[1:-1]
    bodies[evaluate - module.first] = _prepend_instructions(bodies[evaluate - module.first], prologue)
    module.wrap_function(initialize, _INITIALIZE_STACK_FLOOR_WAT, indices)


def _mutable_global(value: int) -> bytes:
    return b"\x7f\1" + _I32_CONST + signed_leb(value) + b"\x0b"


class _OverflowCheckInserter:
    """Adds a stack overflow check to functions.

    The arguments are the indices of the stack pointer and stack floor globals, and of the function that
    traps.
    """

    def __init__(self, pointer: int, floor: int, overflow: int) -> None:
        self._read, self._write = _GLOBAL_GET + leb(pointer), _GLOBAL_SET + leb(pointer)
        self._check = partial(encode_overflow_check, pointer, floor, overflow=overflow)
        # The two prologues that LLVM emits: `i32.const SIZE; i32.sub`, or `local.set` if there is no frame.
        self._prologue = re.compile(re.escape(self._read) + rb"(?:\x41(" + _LEB_PATTERN + rb")\x6b|\x21)")

    def with_overflow_check(self, body: bytes) -> bytes:
        """Return a function body with a stack overflow check added, if the function uses the stack."""
        prologue = self._prologue.match(body, _first_instruction_offset(body))
        if prologue is None:
            return body
        if prologue[1]:
            return _prepend_instructions(body, self._check(Cursor(body, *prologue.span(1)).read_signed(32)))
        if body.count(self._read) > 1 or self._write not in body:
            return body  # it would not restore the stack pointer from its own copy
        size = _I32_CONST + signed_leb(_MIN_FRAME_BYTES)
        copied = Cursor(body, prologue.end(), len(body))
        copied.read_unsigned()
        frame = self._check(_MIN_FRAME_BYTES) + self._read + size + b"\x6b" + self._write
        return body[: copied.pos] + frame + body[copied.pos :]


def _first_instruction_offset(body: bytes) -> int:
    cursor = Cursor(body, 0, len(body))
    for _ in range(cursor.read_unsigned()):  # groups of local variables: a count and a type
        cursor.read_unsigned()
        cursor.read_byte()
    return cursor.pos


def _prepend_instructions(body: bytes, instructions: bytes) -> bytes:
    at = _first_instruction_offset(body)
    return body[:at] + instructions + body[at:]
