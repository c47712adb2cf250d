"""Reads a request's files from a process's standard input, without the guest's memory, and writes them.

Invariants:

1. A file is charged before it is read. After a refusal, the rest is read and discarded.
2. The files appear together, once the last byte has arrived, or not at all.
3. A relative name starts at the working directory, which the guest names beforehand.
4. Below a grant, a file is written to the host, unless it is only data: there it could be imported.
   Either kind is refused if the host has other content in its place.
5. On the host, it replaces only an unchanged input of the same sandbox, and never through a link. The list of
   those is a file in memory, so it is saved. Code that forges it gains nothing: it can write to the grant.
"""

from __future__ import annotations

import os
import posixpath
import struct
import time
from contextlib import ExitStack, suppress
from hashlib import sha256
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.base.guest_protocol.data_file_names import DATA_FILE_PREFIX
from wetware.base.guest_protocol.snippet_request import FILE_HEADER, REFUSED_FOR_FILES, REFUSED_FOR_MEMORY
from wetware.wasm.common import abi
from wetware.wasm.common.buffers import CHUNK_BYTES, Chunks, copy_range
from wetware.wasm.common.traps import trap
from wetware.wasm.files.confined_paths import unescape_path
from wetware.wasm.files.file_tree import InitialFile, RefusedFileError
from wetware.wasm.files.file_types import (
    CREATE,
    EXCLUSIVE,
    MAX_PATH_BYTES,
    MAX_TRANSFER_BYTES,
    OWN_INPUTS_PATH,
    FileError,
    FileUser,
)
from wetware.wasm.files.granted_inputs import discard_hidden, make_folders_above
from wetware.wasm.files.mounts import Place, check_path, mount_path
from wetware.wasm.files.tree_storage import ENTRY_BYTES, copy_of
from wetware.wasm.runtime.typed_hostcall import BLOCKED, Blocked
from wetware.wasm.wasi2.descriptors import tree_of
from wetware.wasm.wasi2.signatures import MAX_READ_BYTES

if TYPE_CHECKING:
    from collections.abc import Callable, Generator, Sequence

    from wetware.wasm.files.file_tree import FileTree
    from wetware.wasm.files.mounts import Mounts
    from wetware.wasm.runtime.caller import Caller

__all__ = ["move_input", "put_file", "receive_files"]

MAX_FILES: Final = 1 << 20
_LIMIT_BY_ERRNO: Final = {abi.EFBIG: REFUSED_FOR_FILES, abi.ENOSPC: REFUSED_FOR_MEMORY}
_REASONS: Final = {
    "exist": "the queue has that path: use another name",
    "is-directory": "is-directory (it is a directory or a link): use another name",
    "not-directory": "not-directory (its path leads through a file or a link): use another name",
}
_RESERVED_PATHS: Final = ("/tmp/.local/", f"{OWN_INPUTS_PATH}/")  # noqa: S108 - in the sandbox
_OWN_INPUT: Final = struct.Struct("<32sQQ32s")
"""An entry of the list of invariant 5: the digest of a path, and the file's inode, size and digest."""
_MAX_OWN_INPUTS: Final = 1 << 16
_GIVEN_TIMES: Final = 0b0101
"""WASI's flags for setting the times of access and of modification."""

type _OwnInputs = dict[bytes, tuple[int, int, bytes]]


class _GrantedFile(NamedTuple):
    """An input to write to the host, and the mode of the earlier input that it replaces, if there is one."""

    place: Place
    content: Chunks | bytearray
    old_mode: int | None = None


class _RefusalError(Exception):
    """The input at an absolute path cannot be written, for a reason that another directory would avoid."""

    def __init__(self, path: str, reason: str | FileError) -> None:
        if isinstance(reason, FileError):
            reason = "that place is read-only" if reason.number in (abi.EROFS, abi.EPERM) else reason.code
        other = f"/tmp/{posixpath.basename(path)[:200]}"  # noqa: S108 - in the sandbox
        super().__init__(f"{path[:200]!r} cannot be written: {reason}; use a name such as {other!r}")


def receive_files(caller: Caller, count: int, may_refuse: bool) -> str | Blocked:
    """Perform `receive-files`. The caller holds the lock on the files."""
    handles = caller.handles
    steps = handles.upload or _receiving(caller, count)
    handles.upload = None
    try:
        next(steps)
    except StopIteration as stop:
        refusal: str = stop.value
    else:
        handles.upload = steps
        return BLOCKED
    if not may_refuse:
        _end_if_refused(refusal)
    handles.report_files()  # now, or a short timeout of the snippet would have to cover it
    return refusal


def put_file(caller: Caller, path: str, content: bytes) -> None:
    """Create one file, for an interpreter or a client that has no uploads."""
    _end_if_refused(_add_files(caller, [_initial_file(path, Chunks(content))]))


def move_input(caller: Caller, name: str, directory: str) -> str:
    """Move an input from `/` into a working directory, and return "" or why it stays. Raises `FileError`."""
    tree: FileTree = caller.handles.tree
    node = tree.node_at(path := mount_path(name))
    if node is None or node.kind != abi.FILETYPE_REGULAR or node.data_only or not caller.handles.view.is_root:
        raise FileError(abi.EINVAL)
    check_path(directory)
    is_shared = node.users or node.names > 1 or node.original or node.has_copy
    file = InitialFile(name, copy_of(node.content) if is_shared else node.content)
    tree.discard(path)  # first, because it may not fit twice
    if refusal := _add_files(caller, [file], directory):
        tree.add_initial_files([file])
    return f"it would exceed the limit `{refusal}`" if refusal in _LIMIT_BY_ERRNO.values() else refusal


def _end_if_refused(refusal: str) -> None:
    if refusal in _LIMIT_BY_ERRNO.values():
        raise trap(f"the input files cannot be written: they exceed the limit `{refusal}`")
    if refusal:
        raise trap(refusal)


def _receiving(caller: Caller, count: int) -> Generator[None, None, str]:
    memory, files = caller.handles.memory, list[InitialFile]()
    held, refusal, directory = 0, "", caller.handles.view.input_directory if tree_of(caller) else "/"
    if count > MAX_FILES:  # or discarding empty files could take minutes, in one call
        raise trap(f"a request has {count} files (maximum {MAX_FILES})")
    for _ in range(count):
        name_size, size = FILE_HEADER.unpack(bytes((yield from _reading(caller, FILE_HEADER.size))))
        held += ENTRY_BYTES + 4 * name_size + 12 * len(directory) + size  # a file gets up to three paths
        if not refusal and name_size > MAX_PATH_BYTES:
            refusal = f"a file name has {name_size} bytes (maximum {MAX_PATH_BYTES})"
        if not refusal and not memory.hold(receive_files, held):
            refusal = REFUSED_FOR_MEMORY
        name = bytes((yield from _reading(caller, name_size, keeps=not refusal)))
        content = yield from _reading(caller, size, keeps=not refusal)
        if not refusal:
            try:
                files.append(_initial_file(name.decode(), content))
            except UnicodeDecodeError:
                refusal = f"the file name {name[:200]!r} is not UTF-8"
    memory.hold(receive_files, 0)  # the tree charges for them instead
    return refusal or _add_files(caller, files, directory)


def _reading(caller: Caller, size: int, *, keeps: bool = True) -> Generator[None, None, Chunks]:
    content, done = Chunks(), 0
    while done < size:
        source = caller.inputs.get(0)
        limit = min(size - done, MAX_READ_BYTES - done % CHUNK_BYTES)
        try:
            piece = b"" if source is None else source.read(caller, limit)
        except OSError:
            piece = b""
        if piece is None:
            yield
        elif not piece:
            raise trap("its input ended in the middle of a file")
        else:
            if keeps:
                content.write(done, piece)
            done += len(piece)
    return content


def _initial_file(path: str, content: Chunks) -> InitialFile:
    name = path.removeprefix(DATA_FILE_PREFIX)
    return InitialFile(
        name, content if len(content) >= CHUNK_BYTES else bytearray(bytes(content)), name != path
    )


def _add_files(caller: Caller, files: Sequence[InitialFile], directory: str | None = None) -> str:
    """Add all files and return "", or add none and return why."""
    if (tree := tree_of(caller)) is None:
        return ""
    view = caller.handles.view
    tree.user = caller.handles.user
    if (store := caller.handles.files) is not None:
        store.user = FileUser(tree.user.umask)  # or closing a file would release the process's record locks
    try:
        in_memory, granted = _divide(caller, files, directory or view.input_directory)
        if granted:
            _add_with_granted(caller, in_memory, granted)
        else:
            tree.add_initial_files(in_memory)
    except _RefusalError as error:
        return str(error)
    except RefusedFileError as error:
        if error.number == abi.EROFS:
            return str(_RefusalError(error.path, error))
        why = _REASONS.get(error.code, error.code)
        return _LIMIT_BY_ERRNO.get(error.number) or f"{error.path[:200]!r} cannot be written: {why}"
    return ""


def _divide(
    caller: Caller, files: Sequence[InitialFile], directory: str
) -> tuple[list[InitialFile], list[_GrantedFile]]:
    """Return the files for the tree, and those for the host, by their absolute paths."""
    mounts: Mounts = caller.handles.view.mounts
    if is_unchecked := mounts.grant_above(directory := mount_path(directory)) is not None:
        directory = unescape_path(directory)
    in_memory, granted = list[InitialFile](), dict[str, _GrantedFile]()
    for name, content, is_data in files:
        if "/../" in f"/{name}/":
            raise RefusedFileError(abi.EINVAL, name)
        path = mount_path(posixpath.join(directory, name))
        # bash's `source NAME` prefers a file on `PATH` to the queue's own, even if it is not executable.
        if is_data and f"{path}/".startswith(_RESERVED_PATHS):
            raise _RefusalError(path, "that place is for installed code and the sandbox's own records")
        if len(path) > MAX_PATH_BYTES:
            raise RefusedFileError(abi.ENAMETOOLONG, path)
        try:
            if is_unchecked and not name.startswith("/"):  # or an input would create a mistyped directory
                is_unchecked = False
                start = mounts.locate(directory or "/", follow=True, checks_modes=False)
                start.files.stat_at(start.directory, 1, start.path)
            if (place := mounts.place_in_grant(path)) is not None and is_data:
                _unless_present(caller, _GrantedFile(place, content), {})  # the host's file would hide it
        except FileError as error:
            is_missing = error.number == abi.ENOENT
            raise _RefusalError(
                path, "the working directory does not exist" if is_missing else error
            ) from None
        if place is None or is_data:
            in_memory.append(InitialFile(path, content, is_data))
        else:
            granted[path] = _GrantedFile(place, content)
    if taken := next((file.path for file in in_memory if file.path in granted), None):
        raise RefusedFileError(abi.EEXIST, taken)
    return in_memory, [*granted.values()]


def _add_with_granted(caller: Caller, in_memory: list[InitialFile], granted: list[_GrantedFile]) -> None:
    mounts: Mounts = caller.handles.view.mounts
    own: _OwnInputs = {}
    if (node := mounts.tree.node_at(OWN_INPUTS_PATH)) is not None and node.kind == abi.FILETYPE_REGULAR:
        size = min(node.size // _OWN_INPUT.size, _MAX_OWN_INPUTS) * _OWN_INPUT.size
        own = {row[0]: row[1:] for row in _OWN_INPUT.iter_unpack(copy_range(node.content, 0, size))}
    needed, paths = list[_GrantedFile](), list[str]()
    try:
        for file in granted:
            needed += _unless_present(caller, file, own)
        with ExitStack() as cleanup:  # it removes only temporary names and empty folders
            for file in needed:
                paths.append(_write(caller, file, own, cleanup))
            for file in needed:  # now that its folder exists, this finds what would refuse its name
                if file.old_mode is None and _unless_present(caller, file, {}):
                    caller.handles.files.check_writable(file.place.directory, file.place.path)
            if needed:
                rows = [_OWN_INPUT.pack(key, *row) for key, row in own.items()][-_MAX_OWN_INPUTS:]
                in_memory.append(_initial_file(OWN_INPUTS_PATH, Chunks(b"".join(rows))))
            mounts.tree.add_initial_files(in_memory)
            for file, path in zip(needed, paths, strict=True):
                _put_in_place(caller, file, path)
    except RefusedFileError:
        raise
    except FileError as error:
        raise _RefusalError(file.place.absolute, error) from None
    for file in granted:
        discard_hidden(mounts, file.place)


def _unless_present(caller: Caller, file: _GrantedFile, own: _OwnInputs) -> list[_GrantedFile]:
    """Return the file if it must be written. Raises `_RefusalError` if it may not, or `FileError`."""
    files, directory, path, absolute, *_ = file.place
    try:
        entry = files.stat_at(directory, 0, path)
    except FileError as error:
        if error.number != abi.ENOENT:
            raise
        if (hidden := caller.handles.view.mounts.tree.node_at(absolute)) is not None and hidden.is_folder:
            raise FileError(abi.EISDIR) from None
        return [file]
    earlier = own.get(_key_of(absolute), (0, 0, b""))
    with suppress(FileError):  # a dangling link, or an unreadable file
        found = files.stat_at(directory, 1, path)
        is_own = entry.filetype == abi.FILETYPE_REGULAR and earlier[:2] == (entry.number, entry.size)
        is_own = is_own and entry.size <= caller.limits.memory  # a forged entry could name a huge file
        if found.filetype == abi.FILETYPE_REGULAR and (is_own or found.size == len(file.content)):
            number = files.open(directory, 1, path, 0, read=True, write=False)
            try:
                digest = _digest(caller, found.size, lambda at: files.read(number, MAX_TRANSFER_BYTES, at))
            finally:
                files.close(number)
            if digest == _digest_of(caller, file.content):
                return []
            if is_own and digest == earlier[2]:
                return [file._replace(old_mode=entry.mode or 0)]
    raise _RefusalError(absolute, "a granted directory has other content there")


def _write(caller: Caller, file: _GrantedFile, own: _OwnInputs, cleanup: ExitStack) -> str:
    """Create a file on the host under a temporary name, so that no run sees a part of it. Return its path."""
    files, directory, path, absolute, *_ = file.place

    def remove(operation: str, created: str) -> None:
        with suppress(FileError):
            files.create_or_remove(operation, directory, created)

    for folder in make_folders_above(file.place):
        cleanup.callback(remove, "path_remove_directory", folder)
    path = posixpath.join(posixpath.dirname(path), f".ww-input-{os.urandom(8).hex()}")
    number = files.open(directory, 0, path, CREATE | EXCLUSIVE, read=False, write=True)
    cleanup.callback(remove, "path_unlink_file", path)
    try:
        if file.old_mode is not None:
            files.set_creation_mode(number, file.old_mode)
        done = 0
        while chunk := _chunk(caller, file.content, done):
            done += files.write(number, chunk, done)
        with suppress(FileError):  # the kernel's clock is too coarse to show that a module has changed
            files.set_times(number, now := time.time_ns(), now, _GIVEN_TIMES)
        own.pop(key := _key_of(absolute), None)  # the oldest entries are dropped first
        own[key] = files.stat(number).number, done, _digest_of(caller, file.content)
    finally:
        files.close(number)
    return path


def _put_in_place(caller: Caller, file: _GrantedFile, temporary: str) -> None:
    files, directory, path, *_ = file.place
    if file.old_mode is None:
        with suppress(FileError):  # another run has been faster, or the file system has no hard links
            files.link(directory, 0, temporary, directory, path)
            return
    if file.old_mode is not None or _unless_present(caller, file, {}):
        files.rename(directory, temporary, directory, path)


def _key_of(path: str) -> bytes:
    return sha256(path.encode(errors="surrogatepass")).digest()


def _chunk(caller: Caller, content: Chunks | bytearray, start: int) -> bytes:
    if caller.ending is not None:
        raise FileError(abi.EIO)
    return copy_range(content, start, start + MAX_TRANSFER_BYTES)


def _digest_of(caller: Caller, content: Chunks | bytearray) -> bytes:
    return _digest(caller, len(content), lambda at: _chunk(caller, content, at))


def _digest(caller: Caller, size: int, read: Callable[[int], bytes]) -> bytes:
    digest = sha256()
    for at in range(0, size, MAX_TRANSFER_BYTES):
        if caller.ending is not None:
            raise FileError(abi.EIO)
        digest.update(read(at))
    return digest.digest()
