"""Exit reasons for the engine's traps, and the exception with which the host ends a process."""

from __future__ import annotations

import re
from itertools import islice
from typing import Final

from wetware.process.reasons import MAX_FRAMES, ExitReason, Trapped

__all__ = ["UNCAUGHT_EXCEPTION", "EndOfProcess", "trap", "trap_reason"]

UNCAUGHT_EXCEPTION: Final = "uncaught exception"
"""The start of the message for a WebAssembly exception that nothing caught."""

# wasmtime_trap_code_t -> message
_TRAP_MESSAGES: Final = {
    0: "call stack exhausted",
    1: "out-of-bounds memory access",
    2: "misaligned atomic access",
    3: "out-of-bounds table access",
    4: "call through a null table entry",
    5: "indirect call of a function of another type",
    6: "integer overflow",
    7: "integer division by zero",
    8: "number does not fit the integer it is converted to",
    9: "unreachable instruction executed",
    10: "interrupted",
    11: "out of fuel",
}

# The engine's messages for these codes: a component's trap arrives as text, without its code.
_TRAP_CODES: Final = {
    "call stack exhausted": 0,
    "out of bounds memory access": 1,
    "unaligned atomic": 2,
    "undefined element: out of bounds table access": 3,
    "uninitialized element": 4,
    "indirect call type mismatch": 5,
    "integer overflow": 6,
    "integer divide by zero": 7,
    "invalid conversion to integer": 8,
    "wasm `unreachable` instruction executed": 9,
}

_FRAME_PATTERN: Final = re.compile(r"^ +\d+: +0x[0-9a-f]+ - [^!\n]*!(.*)", re.MULTILINE)
"""Matches a frame of the engine's backtrace, up to the function's name."""
_RUST_HASH_PATTERN: Final = re.compile(r"::h[0-9a-f]{16}$|\[[0-9a-f]{14,16}\]")
_UNNAMED_FUNCTION: Final = "<wasm function "
_NATIVE_MODULE_PATTERN: Final = re.compile(r" - /([\w./-]{1,200}\.so)!")
"""Matches the innermost native Python module in the engine's backtrace (`linking/shared_library.py`)."""
_ABSENT_FUNCTION_PATTERN: Final = re.compile(r"!ww:absent:(\w{1,200})")
"""Matches the stub for a function that a native module cannot call (`linking/setup.py`)."""
_TOO_MUCH_DATA: Final = "too much data is being copied between the host and the guest"
"""The start of the engine's message if a call's values exceed its limit, which its C API cannot change."""


class EndOfProcess(Exception):  # noqa: N818 - control flow, internal to this package
    """Raised by a host call to end its process with an exit reason."""

    def __init__(self, reason: ExitReason) -> None:
        super().__init__(reason)
        self.reason = reason


def trap(problem: str) -> EndOfProcess:
    """Return the exception that ends a process for violating an interface's contract."""
    return EndOfProcess(Trapped(problem))


def trap_reason(code: int | None, text: str) -> Trapped:
    """Convert a failed call's trap code, if it has one, and wasmtime's message to an exit reason."""
    names = tuple(
        islice((_RUST_HASH_PATTERN.sub("", at[1]) for at in _FRAME_PATTERN.finditer(text)), MAX_FRAMES)
    )
    is_named = not all(name.startswith(_UNNAMED_FUNCTION) for name in names)
    return Trapped(_message(code, text), names if is_named else ())


def _message(code: int | None, text: str) -> str:
    if code is not None and code in _TRAP_MESSAGES:
        return _TRAP_MESSAGES[code]
    last = text.strip().splitlines()[-1].strip() if text.strip() else "unknown trap"
    description = last.partition("wasm trap: ")[2]
    found = _TRAP_MESSAGES[_TRAP_CODES[description]] if description in _TRAP_CODES else last
    if description.startswith(UNCAUGHT_EXCEPTION):
        found = UNCAUGHT_EXCEPTION
    elif description.startswith(_TOO_MUCH_DATA):
        found = "too much data: a value needs more than 128 MiB of the engine's memory; pass it in parts"
    module = _NATIVE_MODULE_PATTERN.search(text)
    place = "" if module is None else f", in the native module {module[1]}"
    if absent := _ABSENT_FUNCTION_PATTERN.search(text):
        remedy = "avoid this feature of the package, or use another build of it"
        return f"call of the unsupported C function {absent[1]}{place}: {remedy}"
    return found + place
