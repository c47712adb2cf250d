"""Reads a request's files from a process's standard input into its tree, without the guest's memory.

Invariants:

1. A file is charged before it is read. After a refusal, the rest is read and discarded.
2. The files appear together, once the last byte has arrived, or not at all.
3. Their names start at `/`. Only the guest knows its working directory, and asks for copies there.
"""

from __future__ import annotations

import posixpath
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.data_file_names import DATA_FILE_PREFIX
from wetware.base.guest_protocol.snippet_request import FILE_HEADER, REFUSED_FOR_FILES, REFUSED_FOR_MEMORY
from wetware.wasm.common import abi
from wetware.wasm.common.buffers import CHUNK_BYTES, Chunks
from wetware.wasm.common.traps import trap
from wetware.wasm.files.file_tree import InitialFile, RefusedFileError
from wetware.wasm.files.file_types import MAX_PATH_BYTES, MAX_TRANSFER_BYTES, FileError, FileUser
from wetware.wasm.files.granted_inputs import is_unchanged_input, replace_moved_input
from wetware.wasm.files.mounts import Place, check_path, mount_path
from wetware.wasm.files.tree_paths import resolve
from wetware.wasm.files.tree_storage import ENTRY_BYTES
from wetware.wasm.runtime.typed_hostcall import BLOCKED, Blocked
from wetware.wasm.wasi2.descriptors import tree_of
from wetware.wasm.wasi2.signatures import MAX_READ_BYTES

if TYPE_CHECKING:
    from collections.abc import Generator, Sequence

    from wetware.wasm.files.file_store import FileStore
    from wetware.wasm.files.file_tree import FileTree
    from wetware.wasm.runtime.caller import Caller

__all__ = ["copy_input", "put_file", "receive_files"]

MAX_FILES: Final = 1 << 20
_LEFTOVER_DIVISOR: Final = 8
"""When inputs arrive, leftovers keep at most this part of the memory: the heap cannot displace them."""
_LIMIT_BY_ERRNO: Final = {abi.EFBIG: REFUSED_FOR_FILES, abi.ENOSPC: REFUSED_FOR_MEMORY}

_REASONS: Final = {
    "cross-device": (
        "a granted directory has other content at that path, which would hide it: "
        "use another name, or change the file in that directory"
    ),
    "exist": "the queue has that path: use another name",
    "is-directory": "is-directory (it is a directory or a link): use another name",
    "not-directory": "not-directory (its path leads through a file or a link): use another name",
}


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


def copy_input(caller: Caller, name: str, directory: str) -> str:
    """Copy an input into a working directory, and return "" or why that is impossible. Raises `FileError`.

    The copy shares the input's content (`files/tree_storage.py`). A link would not do: earlier programs copy
    or move `/NAME` there themselves.
    """
    tree: FileTree = caller.handles.tree
    node = resolve(tree.get_open_file(tree.roots[0]), name, follow=False)[2]
    is_input = node is not None and node.kind == abi.FILETYPE_REGULAR and node.space.writable
    if node is None or not is_input or node.data_only or not caller.handles.view.is_root:
        raise FileError(abi.EINVAL)
    check_path(path := f"{directory}/{name}")
    mounts = caller.handles.view.mounts
    if mounts.grant_above(mount_path(directory)) is not None:
        try:
            place = mounts.locate(directory, follow=True, checks_modes=False)
            place.files.stat_at(place.directory, 1, place.path)
        except FileError:  # the copy would make it appear
            return "the working directory does not exist"
    refusal = _add_files(caller, [InitialFile(path, node.content)], original=name)
    return f"a copy would exceed the limit `{refusal}`" if refusal in _LIMIT_BY_ERRNO.values() else refusal


def _end_if_refused(refusal: str) -> None:
    if refusal in _LIMIT_BY_ERRNO.values():
        raise trap(f"the input files cannot be written: they exceed the limit `{refusal}`")
    if refusal:
        raise trap(refusal)


def _receiving(caller: Caller, count: int) -> Generator[None, None, str]:
    memory, files = caller.handles.memory, list[InitialFile]()
    held, refusal = 0, ""
    if count > MAX_FILES:  # or discarding empty files could take minutes, in one call
        raise trap(f"a request has {count} files (maximum {MAX_FILES})")
    _remove_leftovers(caller, caller.limits.memory // _LEFTOVER_DIVISOR)
    for _ in range(count):
        name_size, size = FILE_HEADER.unpack(bytes((yield from _reading(caller, FILE_HEADER.size))))
        held += ENTRY_BYTES + 4 * name_size + size
        if not refusal and name_size > MAX_PATH_BYTES:
            refusal = f"a file name has {name_size} bytes (maximum {MAX_PATH_BYTES})"
        if not refusal and not memory.hold(receive_files, held):
            _remove_leftovers(caller, 0)
            refusal = "" if memory.hold(receive_files, held) else REFUSED_FOR_MEMORY
        name = bytes((yield from _reading(caller, name_size, keeps=not refusal)))
        content = yield from _reading(caller, size, keeps=not refusal)
        if not refusal:
            try:
                files.append(_initial_file(name.decode(), content))
            except UnicodeDecodeError:
                refusal = f"the file name {name[:200]!r} is not UTF-8"
    memory.hold(receive_files, 0)  # the tree charges for them instead
    return refusal or _add_files(caller, files)


def _remove_leftovers(caller: Caller, kept_bytes: int) -> None:
    if (tree := tree_of(caller)) is not None:
        tree.remove_leftovers(kept_bytes)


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


def _compare_with_grants(
    caller: Caller, files: Sequence[InitialFile]
) -> tuple[list[InitialFile], list[Place]]:
    """Return the files that must be added, and the earlier inputs on the host that they replace.

    Raises `RefusedFileError` if the program would read something else from a grant.
    """
    store: FileStore | None = caller.handles.files
    if store is None:
        return [*files], []
    mounts = caller.handles.view.mounts
    store.user = FileUser()  # or closing a file would release the process's record locks on it
    needed: list[InitialFile] = []
    outdated: dict[str, Place] = {}
    for file in files:
        absolute = mount_path(file.path)
        grant = mounts.grant_above(absolute)
        if grant is None or file.is_data:  # a queue's directories are meant to hide a program's files
            needed.append(file)
            continue
        place = Place(store, mounts.grants[grant], absolute[len(grant) + 1 :] or ".", absolute)
        try:
            is_equal = _has_content(store, place.directory, place.path, file.content)
        except FileError as error:  # what a grant lacks is looked up in the tree
            if error.number == abi.ENOTDIR:
                raise RefusedFileError(abi.EXDEV, file.path) from None
            needed.append(file)
            continue
        if not is_equal:
            if not is_unchanged_input(mounts, place):
                raise RefusedFileError(abi.EXDEV, file.path)
            outdated[absolute] = place
        if not (is_equal and file.path.startswith("/")):  # a relative name is needed for its copy
            needed.append(file)
    return needed, [*outdated.values()]


def _has_content(store: FileStore, directory: int, path: str, content: Chunks | bytearray) -> bool:
    found = store.stat_at(directory, 1, path)
    if found.filetype != abi.FILETYPE_REGULAR or found.size != len(content):
        return False
    expected = content if isinstance(content, Chunks) else Chunks(content)
    descriptor = store.open(directory, 1, path, 0, read=True, write=False)
    try:
        return all(
            store.read(descriptor, MAX_TRANSFER_BYTES, at) == expected.read(at, at + MAX_TRANSFER_BYTES)
            for at in range(0, found.size, MAX_TRANSFER_BYTES)
        )
    finally:
        store.close(descriptor)


def _add_files(caller: Caller, files: Sequence[InitialFile], *, original: str | None = None) -> str:
    """Add all files and return "", or add none and return why. For a copy, `original` is the input."""
    for path, _, is_data in files:
        # bash's `source NAME` prefers a file on `PATH` to the queue's own, even if it is not executable.
        if is_data and f"{posixpath.normpath(f'/{path}').lstrip('/')}/".startswith("tmp/.local/"):
            return f"{path[:200]!r} cannot be written: that folder is for installed code: use another name"
    if (tree := tree_of(caller)) is not None:
        tree.user = caller.handles.user
        try:
            new, outdated = _compare_with_grants(caller, files)
            if original is None:
                tree.add_initial_files(new)
            elif new:
                tree.add_input_copy(original, new[0].path)
        except RefusedFileError as error:
            why = _REASONS.get(error.code, error.code)
            return _LIMIT_BY_ERRNO.get(error.number) or f"{error.path[:200]!r} cannot be written: {why}"
        for place in outdated:
            try:
                replace_moved_input(caller.handles.view.mounts, place)
            except FileError as error:
                return f"{place.absolute[:200]!r} cannot be replaced in its granted directory: {error.code}"
    return ""
