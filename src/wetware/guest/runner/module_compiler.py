"""Compiles a program's modules for its later processes: reads sources and writes back their bytecode.

Each is prefixed with a four-byte length. The sources are never executed.
"""

from __future__ import annotations

import importlib.util
import marshal
import warnings
from typing import Final

__all__ = ["MAGIC", "main"]

MAGIC: Final = importlib.util.MAGIC_NUMBER
"""The prefix of compiled code, which identifies the interpreter's bytecode version."""
_CHUNK_BYTES: Final = 1 << 20


def compile_and_marshal(source: bytes) -> bytes:
    """Compile a module without a file name, and return the marshalled code.

    Return b"" if the source has errors or warnings. The process that imports the module then compiles it and
    reports the problems.
    """
    try:
        return MAGIC + marshal.dumps(compile(source, "", "exec", dont_inherit=True))
    except SyntaxError, ValueError, RecursionError:
        return b""


def main() -> None:
    """Compile sources until EOF."""
    warnings.simplefilter("error")
    while head := _read_exactly(4):
        code = compile_and_marshal(_read_exactly(int.from_bytes(head, "big")))
        _write_all(len(code).to_bytes(4, "big") + code)


def _read_exactly(size: int) -> bytes:
    """Read exactly `size` bytes, or return b"" at EOF."""
    from wetware.guest import host

    content = bytearray()
    while len(content) < size:
        chunk = host.read(min(size - len(content), _CHUNK_BYTES))
        if chunk is None:
            host.wait(host.READABLE, None)
        elif chunk:
            content += chunk
        else:
            return b""
    return bytes(content)


def _write_all(content: bytes) -> None:
    from wetware.guest import host

    rest = memoryview(content)
    while rest:
        written = host.write(rest[:_CHUNK_BYTES])
        if not written:
            host.wait(host.WRITABLE, None)
        rest = rest[written:]
