"""A cursor for parsing untrusted WebAssembly binaries, and helpers for encoding them.

Invariants:

1. Nothing outside the given range is read, and only names are copied, so a 200 MB module needs no second 200
   MB.
2. Malformed bytes raise only the three errors below.
3. Every read advances, so parsing takes linear time.

Source: WebAssembly core specification 3.0, chapter 5.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.errors import LocalError

if TYPE_CHECKING:
    import mmap

__all__ = [
    "Buffer",
    "Cursor",
    "MalformedModuleError",
    "NotWasmError",
    "TruncatedModuleError",
    "byte_view",
    "export_entry",
    "leb",
    "name_bytes",
    "signed_leb",
]

Buffer = bytes | memoryview


class NotWasmError(LocalError):
    """The bytes are not a WebAssembly module in binary or text form."""


class TruncatedModuleError(LocalError):
    """The module ends prematurely, as after an incomplete copy or download."""


class MalformedModuleError(LocalError):
    """The module violates the binary format: it is corrupt, or a broken tool produced it."""


def byte_view(source: bytes | bytearray | memoryview | mmap.mmap) -> Buffer:
    """Return a view of the bytes that yields integers when indexed, without copying."""
    if isinstance(source, bytes):
        return source
    view = memoryview(source)
    return view if view.format == "B" and view.ndim == 1 else view.cast("B")


def leb(value: int) -> bytes:
    """Encode an unsigned LEB128 integer."""
    out = bytearray()
    while value > 0x7F:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    out.append(value)
    return bytes(out)


def signed_leb(value: int) -> bytes:
    """Encode a signed LEB128 integer."""
    out = bytearray()
    while not -64 <= value < 64:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    out.append(value & 0x7F)
    return bytes(out)


def name_bytes(name: str) -> bytes:
    """Encode a name: its length and its UTF-8 bytes."""
    text = name.encode()
    return leb(len(text)) + text


def export_entry(name: str, kind: int, index: int) -> bytes:
    """Encode an export of a core module."""
    return name_bytes(name) + bytes([kind]) + leb(index)


class Cursor:
    """A position within a range of bytes.

    Attributes:
        data: The whole module.
        pos: The offset of the next byte to read.
        end: The offset after the range.
        what: The range's name in messages; empty for the module itself.
    """

    __slots__ = ("data", "end", "pos", "what")

    def __init__(self, data: Buffer, pos: int, end: int, what: str = "") -> None:
        self.data = data
        self.pos = pos
        self.end = end
        self.what = what

    def truncated_error(self) -> LocalError:
        """Return the error for a module or section that ends too early."""
        if self.what:
            return MalformedModuleError(f"{self.what} ends inside an entry; build the program again")
        return TruncatedModuleError(
            f"the module ends too early, after {self.end} bytes; copy or fetch it again"
        )

    def malformed_error(self, problem: str) -> MalformedModuleError:
        """Return the error for a format violation at this position."""
        return MalformedModuleError(f"{self.what or 'the module'} {problem}; build the program again")

    def read_byte(self) -> int:
        """Read one byte."""
        pos = self.pos
        if pos >= self.end:
            raise self.truncated_error()
        self.pos = pos + 1
        return self.data[pos]

    def skip(self, size: int) -> int:
        """Skip `size` bytes, and return their start offset."""
        start = self.pos
        if size > self.end - start:
            raise self.truncated_error()
        self.pos = start + size
        return start

    def read_unsigned(self, bits: int = 32) -> int:
        """Read an unsigned LEB128 integer of at most `bits` bits."""
        pos, data = self.pos, self.data
        if pos < self.end and (first := data[pos]) < 0x80:
            self.pos = pos + 1
            return first
        value = shift = 0
        while shift < bits:
            byte = self.read_byte()
            value |= (byte & 0x7F) << shift
            if byte < 0x80:
                if value >> bits:
                    break
                return value
            shift += 7
        raise self.malformed_error(f"has a number of more than {bits} bits")

    def read_signed(self, bits: int = 33) -> int:
        """Read a signed LEB128 integer of at most `bits` bits."""
        value = shift = 0
        while shift < bits:
            byte = self.read_byte()
            value |= (byte & 0x7F) << shift
            shift += 7
            if byte < 0x80:
                if byte & 0x40:
                    value -= 1 << shift
                if -(1 << (bits - 1)) <= value < 1 << (bits - 1):
                    return value
                break
        raise self.malformed_error(f"has a number of more than {bits} bits")

    def read_utf8_name(self, longest: int) -> str:
        """Read a UTF-8 name of at most `longest` bytes."""
        size = self.read_unsigned()
        if size > longest:
            raise self.malformed_error(f"has a name of {size} bytes, but the limit is {longest}")
        start = self.skip(size)
        try:
            return bytes(self.data[start : self.pos]).decode()
        except UnicodeDecodeError:
            raise self.malformed_error("has a name that is not UTF-8") from None

    def expect_end(self) -> None:
        """Check that the range was read to its end."""
        if self.pos != self.end:
            raise self.malformed_error(f"has {self.end - self.pos} unexpected trailing bytes")
