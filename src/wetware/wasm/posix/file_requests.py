"""Performs the host's operations on a sandbox's files, with the rights of the sandbox's processes."""

from __future__ import annotations

import contextlib
import errno
import posixpath
import stat
from typing import TYPE_CHECKING, Final

from wetware.wasm.common import abi
from wetware.wasm.files.file_types import FILETYPE_FIFO, FileError
from wetware.wasm.posix.process_files import CREATE, DIRECTORY, TRUNCATE, ProcessFiles
from wetware.wasm.posix.sandbox import LINUX_ERRNO
from wetware.wasm.posix.sandbox_access import (
    CHUNK_BYTES,
    MAX_REPLACEMENT_BYTES,
    PAGE_ENTRIES,
    FileInfo,
    FileReply,
    bytes_of,
    text_of,
)

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.files.file_types import Stat
    from wetware.wasm.posix.descriptions import Description
    from wetware.wasm.posix.sandbox_access import FileRequest
    from wetware.wasm.posix.sandbox_files import SandboxFiles

__all__ = ["perform"]

_TYPE_BITS: Final = {
    abi.FILETYPE_CHARACTER_DEVICE: stat.S_IFCHR,
    abi.FILETYPE_DIRECTORY: stat.S_IFDIR,
    abi.FILETYPE_REGULAR: stat.S_IFREG,
    abi.FILETYPE_SYMBOLIC_LINK: stat.S_IFLNK,
    FILETYPE_FIFO: stat.S_IFIFO,
}


def perform(sandbox: SandboxFiles, request: FileRequest) -> FileReply:
    """Perform a request, on any thread. It never waits for a process. No result has its changes."""
    with sandbox.lock:
        sandbox.tree.changed.is_by_host = True
        try:
            return _perform(ProcessFiles(sandbox), request)
        except FileError as error:
            return FileReply(LINUX_ERRNO.get(error.number, errno.EIO))
        finally:
            sandbox.tree.changed.is_by_host = False


def _perform(files: ProcessFiles, request: FileRequest) -> FileReply:
    operation, path, offset, content, target = request
    match operation:
        case "read":
            with _open_regular(files, path, 0, write=False) as file:
                return FileReply(content=file.read_at(CHUNK_BYTES, offset))
        case "create" if not offset:
            _create(files, path, content)
        case "write" if not content:  # this only checks the permission
            _open_regular(files, path, 0, write=True).release()
        case "create" | "write":
            with _open_regular(
                files, path, CREATE | TRUNCATE if operation == "create" else 0, write=True
            ) as file:
                _write_all(file, content, offset)
        case "replace":
            with _open_regular(files, path, 0, write=True) as file:
                if not target:
                    _replace(file, len(content), lambda count, start: content[start : start + count])
                else:
                    with _open_regular(files, target, 0, write=False) as source:
                        _replace(file, source.stat().size, source.read_at)
        case "shorten":
            with _open_regular(files, path, 0, write=True) as file:
                file.truncate(min(offset, file.stat().size))
        case "stat":
            return FileReply(entries=(_info(posixpath.basename(path.rstrip("/")), files.stat(path)),))
        case "readlink":
            return FileReply(content=bytes_of(files.readlink(path)))
        case "list":
            with files.open(path, DIRECTORY) as folder:
                return _list(folder, *files.sandbox.listings.page(folder, offset))
        case "list-mounts":
            with files.open(path, DIRECTORY) as folder:
                found = [_info(text_of(name), each) for name, each in files.mount_points(folder).items()]
            end = offset + PAGE_ENTRIES
            return FileReply(0, end.to_bytes(8, "little") if found[end:] else b"", tuple(found[offset:end]))
        case "mkdir":
            files.mkdir(path)
        case "remove":
            is_folder = files.stat(path, follow=False).filetype == abi.FILETYPE_DIRECTORY
            (files.rmdir if is_folder else files.unlink)(path)
        case "rename":
            files.rename(path, target)
        case "chmod":
            with _open_regular(files, path, 0, write=False) as file:
                file.chmod(offset & 0o777)
    return FileReply()


def _open_regular(files: ProcessFiles, path: str, flags: int, *, write: bool) -> Description:
    """Open a file, but not a device, which may have no end, or a pipe, whose peer would notice."""
    kind = abi.FILETYPE_REGULAR
    with contextlib.suppress(FileError):  # `open` reports it, or creates the file
        kind = files.stat(path).filetype
    if kind != abi.FILETYPE_REGULAR:
        raise FileError(abi.EISDIR if kind == abi.FILETYPE_DIRECTORY else abi.ESPIPE)
    return files.open(path, flags, read=not write, write=write)


def _create(files: ProcessFiles, path: str, content: bytes) -> None:
    """Create or overwrite a file, or else leave it as it was."""
    is_new = True
    with contextlib.suppress(FileError):  # `open` reports it, or creates the file
        files.stat(path, follow=False)
        is_new = False
    with _open_regular(files, path, CREATE, write=True) as file:
        try:
            _replace(file, len(content), lambda count, start: content[start : start + count])
        except FileError:
            if is_new:
                files.unlink(path)
            raise


def _write_all(file: Description, content: bytes, offset: int) -> None:
    while content:
        if not (count := file.write_at(content, offset)):
            raise FileError(abi.ENOSPC)
        content, offset = content[count:], offset + count


def _replace(file: Description, size: int, read: Callable[[int, int], bytes]) -> None:
    """Overwrite a file. What needs more space is written first, while the old content is still intact."""

    def copy(start: int, end: int) -> None:
        for offset in range(start, end, CHUNK_BYTES):
            _write_all(file, read(min(CHUNK_BYTES, end - offset), offset), offset)

    if size > MAX_REPLACEMENT_BYTES:
        raise FileError(abi.EFBIG)
    old = file.stat().size
    try:
        copy(old, size)
    except FileError:
        file.truncate(old)
        raise
    copy(0, min(old, size))
    file.truncate(size)


def _list(folder: Description, names: list[bytes], cookie: int | None) -> FileReply:
    found = []
    for name in map(text_of, names):
        if name not in (".", ".."):
            try:
                found.append(_info(name, folder.stat_entry(name)))
            except FileError as error:
                if error.number != abi.ENOENT:  # the entry still has a name, as in `ls`
                    found.append(FileInfo(name, 0, 0, 0.0))
    return FileReply(0, b"" if cookie is None else cookie.to_bytes(8, "little"), tuple(found))


def _info(name: str, found: Stat) -> FileInfo:
    return FileInfo(
        name, _TYPE_BITS.get(found.filetype, 0) | (found.mode or 0), found.size, found.modified / 1e9
    )
