"""The addresses in a Python guest's memory that the host accesses between the guest's instructions.

- The flags by which CPython notices a signal. CPython checks `eval_breaker` at each call and backward jump,
  and runs the signal's handler if it is set. So a loop runs at full speed until a signal arrives.
- The output buffer, which the host drains (`guest/runner/output.py`).
- The type of the last C++ exception, to report if nothing caught it (`native/last_exception.cpp`).

Invariants:

1. The addresses are read from the interpreter's original image, never from a process's memory. They are
   offsets into the process's own memory, and each access checks them.
2. Building an interpreter with a different layout fails (`runner.write_interpreter_files`).

Source: CPython 3.14, `Include/internal/pycore_debug_offsets.h` (how debuggers find `eval_breaker`), and
`_signals_runtime_state` in `pycore_runtime_structs.h`, which is not listed there and is found by its content.
"""

from __future__ import annotations

import re
import struct
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from wetware.wasm.unsafe.memory import Region

__all__ = [
    "DEBUG_OFFSETS_COOKIE",
    "DEBUG_OFFSETS_LAYOUT",
    "InterpreterAddresses",
    "find_gil",
    "find_interpreter_addresses",
]

DEBUG_OFFSETS_COOKIE: Final = b"xdebugpy"
DEBUG_OFFSETS_LAYOUT: Final = struct.Struct("<94Q")
_VERSION, _FREE_THREADED, _RUNTIME_SIZE, _INTERPRETERS, _THREADS, _BREAKER = 0, 1, 2, 4, 8, 88
_GIL, _GIL_LOCKED = 15, 17
_PYTHON_VERSION: Final = 0x030E
_SIGNAL_COUNT: Final = 65
_SIGNAL_TABLE_ENTRY: Final = struct.Struct("<iI")
"""An entry in the signal table: whether the signal is pending, and the address of its handler."""
_BYTES_AFTER_SIGNAL_TABLE: Final = struct.pack("<iii", -1, 1, 0)
"""The bytes that follow the signal table: no wakeup descriptor, warn when full, no signal pending."""
_ANY_SIGNAL_PENDING_OFFSET: Final = 8
_SIGNALS_PENDING_BIT: Final = 1 << 1
"""The bit of `eval_breaker` that indicates a pending signal."""
_OUTPUT_MARKER: Final = b"wetware's printed bytes\n"
_OUTPUT_BUFFER_BYTES: Final = 16384
"""The size of the output buffer in bytes."""
_OUTPUT_MARKER_OFFSET: Final = 16
"""The offset of the marker in the buffer of `output.py`."""
_EXCEPTION_MARKER: Final = b"ww:last-exception:1\0"
_MAX_TYPE_NAME_BYTES: Final = 200


class InterpreterAddresses(NamedTuple):
    """The addresses of the interpreter's variables that the host accesses in a guest's memory.

    Attributes:
        handlers: The address of the signal table.
        breaker: The address of the only thread's `eval_breaker`.
        printed: The address of the output buffer, which `BufferedGuestOutput` drains.
        thrown: The address of the pointer to the last C++ exception's type name; 0 if the interpreter has no
            native modules that can throw.
    """

    handlers: int
    breaker: int
    printed: int
    thrown: int = 0

    def with_native_modules(self, image: bytes | bytearray) -> InterpreterAddresses:
        """Return a copy that also has the addresses of the support library's variables.

        This applies only if the image contains the support library for native modules.
        """
        marker = image.find(_EXCEPTION_MARKER, 0, len(image) - 4)
        return self._replace(thrown=0 if marker < 0 else marker + len(_EXCEPTION_MARKER))

    def last_exception(self, memory: Region) -> str:
        """Return the mangled type name of the last C++ exception in a process's memory, or ""."""
        name = memory.read_u32(self.thrown) if self.thrown else 0
        if not 0 < name < memory.size:
            return ""
        found = re.match(rb"\w*", memory.read(name, min(_MAX_TYPE_NAME_BYTES, memory.size - name)))
        return found[0].decode() if found else ""

    def is_raised(self, memory: Region, signal: int) -> bool:
        """Return whether a signal's handler has yet to run."""
        return bool(memory.read_u32(self.handlers + _SIGNAL_TABLE_ENTRY.size * signal))

    def raise_signal(self, memory: Region, signal: int) -> None:
        """Trigger a signal's handler in a process."""
        if not 0 < signal < _SIGNAL_COUNT:
            return
        memory.write_u32(self.handlers + _SIGNAL_TABLE_ENTRY.size * signal, 1)
        memory.write_u32(
            self.handlers + _SIGNAL_TABLE_ENTRY.size * _SIGNAL_COUNT + _ANY_SIGNAL_PENDING_OFFSET, 1
        )
        memory.set_bits(self.breaker, _SIGNALS_PENDING_BIT)


def find_gil(image: bytes | bytearray) -> tuple[int, int, int]:
    """Return the GIL's location in a memory image, as the fields of a `GilLayout`.

    `find_interpreter_addresses` must already have succeeded for this image.
    """
    runtime = image.find(DEBUG_OFFSETS_COOKIE)
    table = DEBUG_OFFSETS_LAYOUT.unpack_from(image, runtime + len(DEBUG_OFFSETS_COOKIE))
    (interpreter,) = struct.unpack_from("<I", image, runtime + table[_INTERPRETERS])
    return interpreter + table[_GIL], interpreter + table[_GIL_LOCKED], table[_BREAKER]


def find_interpreter_addresses(image: bytes | bytearray) -> InterpreterAddresses | None:
    """Find the interpreter's addresses in a memory image.

    Return None unless the image was taken from wetware's build of CPython 3.14.
    """
    runtime, printed = image.find(DEBUG_OFFSETS_COOKIE), image.find(_OUTPUT_MARKER)
    if runtime < 0 or not _OUTPUT_MARKER_OFFSET <= printed <= len(image) - _OUTPUT_BUFFER_BYTES:
        return None
    try:
        table = DEBUG_OFFSETS_LAYOUT.unpack_from(image, runtime + len(DEBUG_OFFSETS_COOKIE))
        if table[_VERSION] >> 16 != _PYTHON_VERSION or table[_FREE_THREADED]:
            return None
        (interpreter,) = struct.unpack_from("<I", image, runtime + table[_INTERPRETERS])
        (thread,) = struct.unpack_from("<I", image, interpreter + table[_THREADS])
        behind = image.find(_BYTES_AFTER_SIGNAL_TABLE, runtime, runtime + table[_RUNTIME_SIZE])
        handlers = behind - _SIGNAL_TABLE_ENTRY.size * _SIGNAL_COUNT
        if handlers < runtime or thread + table[_BREAKER] + 4 > len(image):
            return None
        came, known = zip(*_SIGNAL_TABLE_ENTRY.iter_unpack(image[handlers:behind]), strict=True)
        (default,) = struct.unpack_from("<I", image, behind + len(_BYTES_AFTER_SIGNAL_TABLE))
    except struct.error, OverflowError:  # an offset is outside the image
        return None
    if any(came) or known.count(default) < _SIGNAL_COUNT // 3:
        return None
    found = InterpreterAddresses(handlers, thread + table[_BREAKER], printed - _OUTPUT_MARKER_OFFSET)
    return found.with_native_modules(image)
