"""Makes the interpreter's SQLite use POSIX locks, as it does on Linux.

Built for WASI, SQLite defaults to the VFS "unix-dotfile", whose only lock is a directory: it excludes even
readers, and survives a crash. The VFS "unix" is compiled in too, and works with the `fcntl` wrapper in
`component/libc_corrections.py`. The two differ only in `pAppData`, which selects the locking methods.

Source: SQLite, `struct sqlite3_vfs` in `sqlite3.h`, and `sqlite3_os_init` in `os_unix.c`.
"""

from __future__ import annotations

import re
import struct
from typing import Final

from wetware.errors import BrokenError

__all__ = ["use_posix_locks"]

_VFS: Final = re.compile(rb"\x03\0\0\0.\0\0\0\0\x02\0\0.{4}(?P<name>.{4})(?P<methods>.{4})", re.DOTALL)
"""The first fields of a VFS: version 3, the size of a file, a path length of 512, the next VFS, and so on."""
_STATIC_DATA_BYTES: Final = 16 << 20


def use_posix_locks(image: bytearray) -> None:
    """Change SQLite's default VFS in the interpreter's memory image. Raises `BrokenError`."""
    found = {}
    for match in _VFS.finditer(image, 0, _STATIC_DATA_BYTES):
        (name,) = struct.unpack("<I", match["name"])
        found[bytes(image[name : name + 32]).partition(b"\0")[0]] = slice(*match.span("methods"))
    if not found.keys() >= {b"unix", b"unix-dotfile"}:
        raise BrokenError("componentize-py has built a Python whose SQLite has no POSIX locks")
    image[found[b"unix-dotfile"]] = image[found[b"unix"]]
