"""`wasi:filesystem`: a component's granted directories and in-memory files.

Invariants:

1. A descriptor is a number in one of the process's file stores, and stays open while the component holds it
   or a stream made from it. Granted directories are in one store (`file_store.py`). Some programs also have
   an in-memory tree (`Program.file_tree`, `file_tree.py`).
2. Every path passes `resolved` or `located` (`path_view.py`) before it reaches a store.
3. A process with neither granted directories nor a tree has no descriptors.

Source: `wasi:filesystem@0.2.9` (github.com/WebAssembly/WASI, `wasip2/filesystem`).
"""

from __future__ import annotations

import functools
import stat
import struct
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Final

from blake3 import blake3

from wetware.wasm.common import abi
from wetware.wasm.common.bytes_as_text import bytes_of, text_of
from wetware.wasm.files.confined_paths import escape_name, unescape_path
from wetware.wasm.files.file_types import (
    CREATE,
    EXCLUSIVE,
    FILETYPE_FIFO,
    TRUNCATE,
    FileError,
    Stat,
    refusing_outside_links,
)
from wetware.wasm.files.granted_inputs import (
    discard_hidden,
    follow_rename,
    place_for_folder,
    places_for_link,
    places_for_rename,
)
from wetware.wasm.files.open_files import Cursor, Descriptor
from wetware.wasm.files.tree_permissions import check_entry, check_open
from wetware.wasm.runtime.typed_hostcall import ComponentFunction
from wetware.wasm.wasi2 import file_control
from wetware.wasm.wasi2.descriptors import (
    TYPE_NAMES,
    Entries,
    ForeignDescriptor,
    file_input_stream,
    file_output_stream,
    granted_directories,
    tree_of,
)
from wetware.wasm.wasi2.io import OutputStream
from wetware.wasm.wasi2.path_view import PATH_OF_OPEN_FILE, located, resolved
from wetware.wasm.wasi2.signatures import FILE_ERROR
from wetware.wasm.wasi2.snippet_input import standard_input

if TYPE_CHECKING:
    from wetware.wasm.files.file_store import FileStore
    from wetware.wasm.files.mounts import Place
    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.wasi2.io import InputStream

__all__ = [
    "FILESYSTEM_TYPES_FUNCTIONS",
    "PREOPENS",
    "TYPE_NUMBERS",
    "Descriptor",
    "file_identity_hash",
    "hash_inode",
    "metadata_hash_value",
    "open_at",
    "read_link_at",
    "stat_as_u64_values",
    "stat_at",
    "sync",
    "tree_of",
    "unlink_file_at",
]

TYPE_NUMBERS: Final = {1: 1, 2: 2, 3: 3, 4: 6, 5: 7, 6: 7, 7: 5}
"""The `descriptor-type` enum value for each WASI preview 1 file type."""
_OPEN_FLAGS: Final = {"create": 1, "directory": 2, "exclusive": 4, "truncate": 8}
_SYNC_FLAGS: Final = frozenset({"file-integrity-sync", "data-integrity-sync"})
_NANOSECONDS_PER_SECOND: Final = 1_000_000_000
_HASH_HALVES: Final = struct.Struct("<QQ")
_ATIM, _ATIM_NOW, _MTIM, _MTIM_NOW = 1, 2, 4, 8


# --- the functions; each returns a result with the error code of a failed file store call ---
def _function_with_error_code(attempt: Callable[..., Any]) -> ComponentFunction:
    @functools.wraps(attempt)
    def checked(caller: Caller, *arguments: Any) -> tuple[bool, Any]:
        try:
            with caller.handles.lock:
                return True, attempt(caller, *arguments)
        except FileError as error:
            return False, error.code

    return ComponentFunction(checked, inline=True)


def _function_returning_u64s(attempt: Callable[..., tuple[int, ...]], count: int) -> ComponentFunction:
    """Create a host function that returns `count` 64-bit words, laid out as its result is in memory."""
    rest = (0,) * (count - 2)

    @functools.wraps(attempt)
    def checked(caller: Caller, *arguments: Any) -> tuple[int, ...]:
        try:
            with caller.handles.lock:
                return 0, *attempt(caller, *arguments)
        except FileError as error:
            return 1, FILE_ERROR.names.index(error.code), *rest

    return ComponentFunction(checked, inline=True)


def _lookup_flag_bits(path_flags: Any) -> int:
    return 1 if path_flags and "symlink-follow" in path_flags else 0


def _open_at(
    caller: Caller, at: Descriptor, path_flags: Any, path: str, open_flags: Any, wanted: Any
) -> Descriptor:
    oflags = sum(_OPEN_FLAGS[name] for name in open_flags or ())
    return open_at(caller, at, _lookup_flag_bits(path_flags), path, oflags, frozenset(wanted or ()))


@refusing_outside_links
def open_at(
    caller: Caller, at: Descriptor, lookup: int, path: str, oflags: int, wanted: frozenset[str]
) -> Descriptor:
    """Perform `open-at`, given its first two sets of flags as bits. Raises `FileError`."""
    handles = caller.handles
    if file_control.is_command(caller, path):
        at.files.user = handles.user
        return file_control.open_descriptor_by_command(caller, at, path)
    if not oflags & CREATE:
        at, path = resolved(
            caller, at, path, "overwrite" if oflags & TRUNCATE else "content", follow=bool(lookup)
        )
    elif oflags & EXCLUSIVE:
        at, path = resolved(caller, at, path, "new")
    else:
        at, path = resolved(
            caller, at, path, "empty file" if oflags & TRUNCATE else "file", follow=bool(lookup)
        )
    if path == PATH_OF_OPEN_FILE and _get_type(caller, at) != "directory":
        return at.duplicate()
    files = at.files
    files.user = handles.user
    read = "read" in wanted
    write = "write" in wanted
    if _has_permissions(caller):
        check_open(at, lookup, path, oflags, read=read, write=write)
    descriptor = Descriptor(
        files, files.open(at.number, lookup, path, oflags, read=read, write=write), wanted
    )
    if not wanted.isdisjoint(_SYNC_FLAGS):
        files.sync_writes(descriptor.number)
    if handles.view is not None:  # a Python program
        descriptor.cursor = Cursor()
        if descriptor.is_folder:
            handles.view.note_path(descriptor, at, path)
    return descriptor


def _has_permissions(caller: Caller) -> bool:
    """Return whether the modes of in-memory files apply to a process (`files/tree_permissions.py`)."""
    view = caller.handles.view
    return view is not None and not view.is_root


def _check_entry(caller: Caller, at: Descriptor, path: str, *, exists: bool | None) -> None:
    if _has_permissions(caller):
        check_entry(at, path, exists=exists)


def _read(_caller: Caller, descriptor: Descriptor, length: int, offset: int) -> tuple[bytes, bool]:
    content = descriptor.files.read(descriptor.number, length, offset)
    return content, bool(length) and not content


def _write(_caller: Caller, descriptor: Descriptor, content: bytes, offset: int) -> int:
    return descriptor.files.write(descriptor.number, content, offset)


def _read_text(caller: Caller, descriptor: Descriptor, length: int, offset: int) -> tuple[bytes, bool]:
    content, is_at_end = _read(caller, descriptor, length, offset)
    return text_of(content), is_at_end


def _write_text(_caller: Caller, descriptor: Descriptor, text: bytes, offset: int) -> int:
    return descriptor.files.write(descriptor.number, bytes_of(text), offset)


def _read_via_stream(caller: Caller, descriptor: Descriptor, offset: int) -> InputStream:
    if descriptor.standard_number == 0:
        return standard_input(caller)
    if isinstance(descriptor, ForeignDescriptor):
        return descriptor.input_stream(offset)
    return file_input_stream(descriptor, offset)


def _write_via_stream(caller: Caller, descriptor: Descriptor, offset: int | None = None) -> OutputStream:
    if number := descriptor.standard_number:
        return OutputStream(caller.outputs.get(number))
    if isinstance(descriptor, ForeignDescriptor):
        return descriptor.output_stream(offset)
    return file_output_stream(descriptor, offset)


def _advise(_caller: Caller, *_arguments: Any) -> None:
    """Ignore a hint about how a file will be accessed, as the WASI specification allows."""


def _sync_data(_caller: Caller, descriptor: Descriptor) -> None:
    descriptor.files.sync(descriptor.number, data_only=True)


def sync(_caller: Caller, descriptor: Descriptor) -> None:
    """Perform `sync`, which first reports the error of a failed stream. Raises `FileError`."""
    if descriptor.failed is not None:
        error, descriptor.failed = descriptor.failed, None
        raise error.copy()
    descriptor.files.sync(descriptor.number, data_only=False)


def _get_flags(_caller: Caller, descriptor: Descriptor) -> frozenset[str]:
    return descriptor.flags


def _get_type(_caller: Caller, descriptor: Descriptor) -> str:
    return TYPE_NAMES.get(descriptor.files.stat(descriptor.number).filetype, "unknown")


def _set_size(_caller: Caller, descriptor: Descriptor, size: int) -> None:
    descriptor.files.set_size(descriptor.number, size)


def _timestamps_and_flags(accessed: tuple[str, Any], modified: tuple[str, Any]) -> tuple[int, int, int]:
    times, how = [], 0
    for (name, moment), fixed, now in ((accessed, _ATIM, _ATIM_NOW), (modified, _MTIM, _MTIM_NOW)):
        how |= fixed if name == "timestamp" else now if name == "now" else 0
        seconds, nanoseconds = moment or (0, 0)
        times.append(min(seconds * _NANOSECONDS_PER_SECOND + nanoseconds, (1 << 64) - 1))
    return times[0], times[1], how


def _set_times(_caller: Caller, descriptor: Descriptor, accessed: Any, modified: Any) -> None:
    descriptor.files.set_times(descriptor.number, *_timestamps_and_flags(accessed, modified))


def _set_times_at(
    caller: Caller, at: Descriptor, path_flags: Any, path: str, accessed: Any, modified: Any
) -> None:
    at, path = resolved(caller, at, path, "content", follow=bool(_lookup_flag_bits(path_flags)))
    at.files.set_times_at(
        at.number, _lookup_flag_bits(path_flags), path, *_timestamps_and_flags(accessed, modified)
    )


def _read_directory(caller: Caller, descriptor: Descriptor) -> Entries:
    mount_points = view.mount_points(descriptor) if (view := caller.handles.view) else None
    return Entries(descriptor.add_reference(), caller.handles.memory, mount_points)


def _next_entry(_caller: Caller, entries: Entries) -> tuple[str, str] | None:
    if (entry := entries.next()) is None:
        return None
    return TYPE_NAMES.get(entry[0], "unknown"), entry[1].decode()


def _stat(_caller: Caller, descriptor: Descriptor) -> tuple[Any, ...]:
    return _stat_fields(descriptor.files.stat(descriptor.number))


def stat_at(caller: Caller, at: Descriptor, lookup: int, path: str) -> Stat:
    """Return the metadata of the file at a path. Raises `FileError`."""
    at, path = resolved(caller, at, path, "content", follow=bool(lookup))
    return at.files.stat_at(at.number, lookup, path)


def _stat_at(caller: Caller, at: Descriptor, path_flags: Any, path: str) -> tuple[Any, ...]:
    return _stat_fields(stat_at(caller, at, _lookup_flag_bits(path_flags), path))


def _time_of(time: int) -> tuple[int, int]:
    """Return a time in seconds and nanoseconds. WASI cannot express one before 1970."""
    return divmod(time, _NANOSECONDS_PER_SECOND) if time > 0 else (0, 0)


def _stat_fields(found: Stat) -> tuple[Any, ...]:
    times = map(_time_of, (found.accessed, found.modified, found.changed))
    return TYPE_NAMES.get(found.filetype, "unknown"), found.links, found.size, *times


def file_identity_hash(found: Stat) -> tuple[int, int]:
    """Return a hash that identifies a file.

    All hard links to a file have the same hash, and different files have different hashes.
    """
    return hash_inode(found.device, found.number)


@functools.lru_cache(maxsize=1024)  # libc requests the hash when it lists, examines and opens a file
def hash_inode(device: int, number: int) -> tuple[int, int]:
    """Return the `file_identity_hash` of a device and an inode."""
    return _HASH_HALVES.unpack_from(blake3(b"%d %d" % (device, number)).digest())


def stat_as_u64_values(found: Stat) -> tuple[int, ...]:
    """Return a `descriptor-stat` record as 64-bit words.

    Each optional timestamp is preceded by a 1, which means that the timestamp is present.
    """
    kind = TYPE_NUMBERS.get(found.filetype, 0)
    modified = _time_of(found.modified)
    accessed = modified if found.accessed == found.modified else _time_of(found.accessed)
    changed = modified if found.changed == found.modified else _time_of(found.changed)
    return kind, found.links, found.size, 1, *accessed, 1, *modified, 1, *changed


def _stat_returning_u64s(_caller: Caller, descriptor: Descriptor) -> tuple[int, ...]:
    return stat_as_u64_values(descriptor.files.stat(descriptor.number))


def _stat_at_returning_u64s(caller: Caller, at: Descriptor, path_flags: int, path: str) -> tuple[int, ...]:
    return stat_as_u64_values(stat_at(caller, at, path_flags & 1, path))


def metadata_hash_value(caller: Caller, found: Stat) -> tuple[int, int]:
    """Return the two halves of the WASI record `metadata-hash-value`, which identifies a file.

    For Python guests, the upper half contains the file's permission bits, because libc ignores that half.
    """
    lower, upper = file_identity_hash(found)
    if found.mode is not None and caller.handles.tree is not None:
        upper = file_control.PERMISSION_BITS_TAG << 32 | found.mode
        if caller.handles.user.owns_files:
            upper |= file_control.OWNED_FLAG
        if found.filetype == FILETYPE_FIFO:  # libc does not translate WASI's type "fifo" to `S_IFIFO`
            upper |= stat.S_IFIFO
    return lower, upper


def _metadata_hash_at_returning_u64s(
    caller: Caller, at: Descriptor, path_flags: int, path: str
) -> tuple[int, int]:
    try:
        return metadata_hash_value(caller, stat_at(caller, at, path_flags & 1, path))
    except FileError as error:
        # libc's `readdir` asks for each entry, and a failure would fail the whole listing. The entry may have
        # been removed since. libc's `lstat` also asks for the status, which fails.
        if error.number != abi.ENOENT or path_flags & 1:
            raise
        return int.from_bytes(blake3(path.encode()).digest(length=8), "little"), 0


def _metadata_hash(caller: Caller, descriptor: Descriptor) -> tuple[int, int]:
    return metadata_hash_value(caller, descriptor.files.stat(descriptor.number))


def _metadata_hash_at(caller: Caller, at: Descriptor, path_flags: Any, path: str) -> tuple[int, int]:
    return metadata_hash_value(caller, stat_at(caller, at, _lookup_flag_bits(path_flags), path))


def _is_same_file(_caller: Caller, descriptor: Descriptor, other: Descriptor) -> bool:
    try:
        with descriptor.files.lock:
            return file_identity_hash(descriptor.files.stat(descriptor.number)) == file_identity_hash(
                other.files.stat(other.number)
            )
    except FileError:
        return False


def _check_place(caller: Caller, place: Place, *, exists: bool | None) -> None:
    _check_entry(caller, Descriptor(place.files, place.directory, frozenset()), place.path, exists=exists)


def _create_directory_at(caller: Caller, at: Descriptor, path: str) -> None:
    place = located(caller, at, path)
    if (view := caller.handles.view) is not None:
        place = place_for_folder(view.mounts, place)
    place.files.user = caller.handles.user
    _check_place(caller, place, exists=False)
    place.files.create_or_remove("path_create_directory", place.directory, place.path)


def _remove(name: str, caller: Caller, at: Descriptor, path: str) -> None:
    place = located(caller, at, path)
    _check_place(caller, place, exists=True)
    place.files.create_or_remove(name, place.directory, place.path)
    if (view := caller.handles.view) is not None:
        discard_hidden(view.mounts, place)


def unlink_file_at(caller: Caller, at: Descriptor, path: str) -> None:
    """Perform `unlink-file-at`. Raises `FileError`."""
    _remove("path_unlink_file", caller, at, path)


def _link_at(caller: Caller, at: Descriptor, path_flags: Any, path: str, other: Descriptor, new: str) -> None:
    lookup = _lookup_flag_bits(path_flags)
    stat_at(caller, at, lookup, path)  # Linux reports a missing source first
    source = located(caller, at, path, follow=bool(lookup))
    target = located(caller, other, new)
    if (view := caller.handles.view) is not None:
        source, target = places_for_link(view.mounts, source, target)
    _check_place(caller, target, exists=False)
    source.files.link(source.directory, lookup, source.path, target.directory, target.path)


def _rename_at(caller: Caller, at: Descriptor, path: str, other: Descriptor, new: str) -> None:
    source = located(caller, at, path)
    target = located(caller, other, new)
    if (view := caller.handles.view) is not None:
        source, target = places_for_rename(view.mounts, source, target)
    _check_place(caller, source, exists=True)
    _check_place(caller, target, exists=None)
    source.files.rename(source.directory, source.path, target.directory, target.path)
    if view is not None:
        follow_rename(view.mounts, source, target)


def read_link_at(caller: Caller, at: Descriptor, path: str) -> str:
    """Perform `readlink-at`, or the command in its path (`file_control.py`). Raises `FileError`."""
    if file_control.is_command(caller, path):
        return file_control.run_command(caller, at, path)
    at, path = resolved(caller, at, path, "content")
    target = at.files.read_link(at.number, path)
    return escape_name(target) if at.files is caller.handles.files else target


def _symlink_at(caller: Caller, at: Descriptor, target: str, path: str) -> None:
    at, path = resolved(caller, at, path, "new")
    _check_entry(caller, at, path, exists=False)
    at.files.symlink(unescape_path(target) if at.files is caller.handles.files else target, at.number, path)


def _error_code(_caller: Caller, error: OSError) -> str | None:
    return error.code if isinstance(error, FileError) else None


def _preopened_directories(caller: Caller) -> list[tuple[Descriptor, str]]:
    files: FileStore | None = caller.handles.files
    tree = tree_of(caller)
    found = []
    if files is not None:
        for number, directory in zip(files.roots, granted_directories(caller), strict=True):
            found.append((Descriptor(files, number, _directory_rights(directory.writable)), directory.guest))
    granted = {place.strip("/.") for _, place in found}
    if tree is not None and "" not in granted:
        for number, (place, writable) in zip(tree.roots, tree.places, strict=True):
            if place.strip("/") not in granted:
                found.append((Descriptor(tree, number, _directory_rights(writable)), place))
    return found


def _directory_rights(writable: bool) -> frozenset[str]:
    return frozenset({"read", "mutate-directory"} if writable else {"read"})


PREOPENS: Final = {"get-directories": ComponentFunction(_preopened_directories)}
_FAST_FUNCTIONS: Final = {  # the forms that rewritten components call (`component/fast_calls.py`)
    "ww-read": _function_with_error_code(_read_text),
    "ww-write": _function_with_error_code(_write_text),
    "ww-stat": _function_returning_u64s(_stat_returning_u64s, 13),
    "ww-stat-at": _function_returning_u64s(_stat_at_returning_u64s, 13),
    "ww-metadata-hash": _function_returning_u64s(_metadata_hash, 3),
    "ww-metadata-hash-at": _function_returning_u64s(_metadata_hash_at_returning_u64s, 3),
}
FILESYSTEM_TYPES_FUNCTIONS: Final = {
    **_FAST_FUNCTIONS,
    "filesystem-error-code": ComponentFunction(_error_code),
    "[method]descriptor.read-via-stream": _function_with_error_code(_read_via_stream),
    "[method]descriptor.write-via-stream": _function_with_error_code(_write_via_stream),
    "[method]descriptor.append-via-stream": _function_with_error_code(_write_via_stream),
    "[method]descriptor.advise": _function_with_error_code(_advise),
    "[method]descriptor.sync-data": _function_with_error_code(_sync_data),
    "[method]descriptor.get-flags": _function_with_error_code(_get_flags),
    "[method]descriptor.get-type": _function_with_error_code(_get_type),
    "[method]descriptor.set-size": _function_with_error_code(_set_size),
    "[method]descriptor.set-times": _function_with_error_code(_set_times),
    "[method]descriptor.read": _function_with_error_code(_read),
    "[method]descriptor.write": _function_with_error_code(_write),
    "[method]descriptor.read-directory": _function_with_error_code(_read_directory),
    "[method]descriptor.sync": _function_with_error_code(sync),
    "[method]descriptor.create-directory-at": _function_with_error_code(_create_directory_at),
    "[method]descriptor.stat": _function_with_error_code(_stat),
    "[method]descriptor.stat-at": _function_with_error_code(_stat_at),
    "[method]descriptor.set-times-at": _function_with_error_code(_set_times_at),
    "[method]descriptor.link-at": _function_with_error_code(_link_at),
    "[method]descriptor.open-at": _function_with_error_code(_open_at),
    "[method]descriptor.readlink-at": _function_with_error_code(read_link_at),
    "[method]descriptor.remove-directory-at": _function_with_error_code(
        functools.partial(_remove, "path_remove_directory")
    ),
    "[method]descriptor.rename-at": _function_with_error_code(_rename_at),
    "[method]descriptor.symlink-at": _function_with_error_code(_symlink_at),
    "[method]descriptor.unlink-file-at": _function_with_error_code(unlink_file_at),
    "[method]descriptor.is-same-object": ComponentFunction(_is_same_file),
    "[method]descriptor.metadata-hash": _function_with_error_code(_metadata_hash),
    "[method]descriptor.metadata-hash-at": _function_with_error_code(_metadata_hash_at),
    "[method]directory-entry-stream.read-directory-entry": _function_with_error_code(_next_entry),
}
