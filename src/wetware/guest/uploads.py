"""Receives the raw bytes that precede a request (`sandbox/uploads.py`). Only the host reads the files."""

from __future__ import annotations

import io
import os
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.data_file_names import DATA_FILE_PREFIX
from wetware.base.guest_protocol.snippet_request import REFUSED_FOR_MEMORY
from wetware.guest import host
from wetware.guest.runner.file_control import copy_input

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from wetware.base.guest_protocol.snippet_request import UploadSizes

__all__ = ["PARTS", "copy_to_directory", "read_exactly", "receive"]

_READ_BYTES: Final = 256 << 10
_SPARE_BYTES: Final = 8 * _READ_BYTES
"""The memory for reading, which must be free before the first byte is read."""

PARTS: Final[list[bytes]] = []
"""The values of the last upload, until the request that refers to them."""


def _read(size: int, write: Callable[[bytes], object]) -> None:
    while size:
        chunk = host.read_input(min(size, _READ_BYTES))
        if not chunk:
            raise SystemExit(0)
        write(chunk)
        size -= len(chunk)


def read_exactly(size: int) -> bytes:
    """Read from standard input. Exits the process at EOF."""
    buffer = io.BytesIO()
    _read(size, buffer.write)
    return buffer.getvalue()


def copy_to_directory(names: Iterable[str], directory: str) -> str:
    """Copy the inputs that have relative names into a working directory. Return a warning, or ""."""
    if directory == "/" or (directory := os.path.realpath(directory)) == "/":
        return ""
    warning = ""
    # The longest first, because the copy of "a" in "/app" would replace the input "app/a".
    for name in sorted(names, key=len, reverse=True):
        if not name.startswith(("/", DATA_FILE_PREFIX)) and (problem := copy_input(name, directory)):
            warning += f"warning: the input {name!r} is only at {'/' + name!r}, because {problem}\n"
    return warning


def receive(sizes: UploadSizes, *, may_refuse: bool) -> str:
    """Read a whole upload, and return why it is refused, if so. Without `may_refuse`, the process ends."""
    try:
        # A buffer that is the only owner of its bytes copies them neither to write nor to return them.
        buffers = [io.BytesIO(bytes(size)) for size in sizes["parts"]]
        bytes(_SPARE_BYTES if buffers else 0)
    except MemoryError:
        if not may_refuse:
            raise
        buffers = []
        _read(sum(sizes["parts"]) + sizes["file_bytes"], len)
        return REFUSED_FOR_MEMORY
    for buffer, size in zip(buffers, sizes["parts"], strict=True):
        _read(size, buffer.write)
    refusal = host.receive_files(sizes["files"], may_refuse=may_refuse) if sizes["files"] else ""
    if not refusal:
        PARTS.extend(each.getvalue() for each in buffers)
    return refusal
