"""Reads, writes and lists a sandbox's files for its user, with the rights of its processes.

The functions raise `FileError`. They release the sandbox's lock between chunks.
"""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING

from wetware.wasm.posix.process_files import CREATE, DIRECTORY, TRUNCATE
from wetware.wasm.wasi import abi
from wetware.wasm.wasi.listing import entries
from wetware.wasm.wasi2.file_types import MAX_TRANSFER_BYTES, FileError

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.wasm.posix.process_files import ProcessFiles
    from wetware.wasm.wasi2.file_types import Stat

__all__ = ["list_folder", "read_file", "write_file"]


def read_file(files: ProcessFiles, path: str, limit: int, offset: int = 0) -> bytes:
    """Return at most `limit` bytes of a file, from an offset on."""
    parts, end = [], offset + limit
    with files.open(path) as file:
        while part := file.read_at(max(0, end - offset), offset):
            parts.append(part)
            offset += len(part)
    return b"".join(parts)


def write_file(files: ProcessFiles, path: str, content: bytes, *, append: bool = False) -> None:
    """Create, replace or extend a file. Missing parent folders are created."""
    flags = CREATE if append else CREATE | TRUNCATE
    try:
        file = files.open(path, flags, read=False, write=True, append=append)
    except FileError as error:
        if error.number != abi.ENOENT:
            raise
        _make_parents(files, path)
        file = files.open(path, flags, read=False, write=True, append=append)
    with file:
        done = 0
        while done < len(content):
            done += file.write_at(content[done : done + MAX_TRANSFER_BYTES], done)


def _make_parents(files: ProcessFiles, path: str) -> None:
    end = 0
    while (end := path.find("/", end + 1)) > 0:
        try:
            files.mkdir(path[:end])
        except FileError as error:
            if error.number != abi.EEXIST:
                raise


def list_folder(files: ProcessFiles, path: str) -> Iterator[tuple[str, Stat]]:
    """Yield the name and metadata of each entry of a folder. Links among them are not followed."""
    with files.open(path, DIRECTORY) as folder:
        cookie, complete = 0, False
        while not complete:
            raw, complete = folder.entries(cookie)
            for following, _, begin, end in entries(raw):
                cookie, name = following, raw[begin:end].decode(errors="replace")
                if name not in (".", ".."):
                    with contextlib.suppress(FileError):  # a process has just removed it
                        yield name, files.stat(f"{folder.path}/{name}", follow=False)
