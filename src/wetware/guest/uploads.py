"""Receives the raw bytes that precede a request (`sandbox/uploads.py`). Only the host reads the files."""

from __future__ import annotations

import contextlib
import io
import os
import sys
from importlib.machinery import FileFinder
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.data_file_names import DATA_FILE_PREFIX
from wetware.base.guest_protocol.snippet_request import REFUSED_FOR_MEMORY
from wetware.guest import host
from wetware.guest.runner.file_control import copy_input, run_command

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.base.guest_protocol.snippet_request import Request

__all__ = ["PARTS", "finish_files", "read_exactly", "receive"]

_READ_BYTES: Final = 256 << 10
_SPARE_BYTES: Final = 8 * _READ_BYTES
"""The memory for reading, which must be free before the first byte is read."""

PARTS: Final[list[bytes]] = []
"""The values of the last upload, until the request that refers to them."""
_directory: Final = ["/"]
"""Where the host has put the last files."""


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


def _announce_directory(request: Request) -> str:
    """Tell the host where the relative names of inputs start. Return the directory that it will use."""
    directory = request.get("directory") or os.getcwd()  # noqa: PTH109 - `Path` is slower
    if request.get("creates_directory"):
        with contextlib.suppress(OSError):  # the action that changes to it reports this
            os.makedirs(directory, exist_ok=True)  # noqa: PTH103 - as above
    if directory != "/":
        directory = os.path.realpath(directory)
    try:
        run_command("/", f"input-directory {directory}")
    except OSError:  # a host of 0.5.0
        return "/"
    return directory


def finish_files(request: Request) -> None:
    """Create the files that are in a request itself, and make all of its files visible to `import`."""
    if files := request["files"]:
        _directory[0] = _announce_directory(request)
    for name, content in files.items():
        host.put_file(name, content)
    directory = request.get("directory") or os.getcwd()  # noqa: PTH109 - as above
    # A host of 0.5.0 puts them into `/`, and a client of 0.5.0 names the directory only after the upload.
    if _directory[0] == "/" != directory and (directory := os.path.realpath(directory)) != "/":
        _announce_directory(request)
        # The longest first, because "a" in "/app" would replace the input "app/a".
        for name in sorted(files or request["uploaded"], key=len, reverse=True):
            if not name.startswith(("/", DATA_FILE_PREFIX)):
                copy_input(name, directory)
    for finder in sys.path_importer_cache.values():
        if isinstance(finder, FileFinder):  # on disk, a folder's time is too coarse to show a new file
            finder.invalidate_caches()


def receive(request: Request, *, may_refuse: bool) -> str:
    """Read a whole upload, and return why it is refused, if so. Without `may_refuse`, the process ends."""
    sizes = request["upload"]
    if sizes["files"]:
        _directory[0] = _announce_directory(request)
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
