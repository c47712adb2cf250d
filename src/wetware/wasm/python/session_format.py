"""The format of a saved session: the description `session.json`, and the other files in its blob.

    session.json        the description
    program             the archive that the interpreter runs (`wasm/python/bundle.py`)
    interpreter.wasm    the interpreter
    interpreter.image   its original memory image
    pages/N             pages that differ from that image; shared with earlier snapshots
    files               the concatenated content of the session's files

Invariants:

1. A description is untrusted, and is fully validated before use. A valid one refers to no page outside the
   memory or the blob's files.
2. `VERSION` is the version of this format. `PROTOCOL_VERSION` is that of the protocol between interpreter and
   host (`guest/runner/guest.wit`, `guest/snippets.py`). Raise it once per release in which the interpreter
   needs anything new from its host. A node refuses a session with a higher version than its own.
3. A session records the version that its interpreter was built with, whichever node saves it. So older nodes
   can still resume their own sessions and durable functions after a newer node has run them.
4. Durable functions that start with a new interpreter are hidden from older nodes by `RUNTIME_VERSION`
   (`work/core/functions.py`), which must be raised together with `PROTOCOL_VERSION`.
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

from wetware.base.limit_table import LIMITS
from wetware.base.snippet_request import MAX_FILE_BYTES
from wetware.errors import LocalError, WetwareError
from wetware.wasm.limits import DEFAULT_LIMITS, Limits
from wetware.wasm.python.path_conflicts import check_paths_form_tree
from wetware.wasm.wasi2.file_tree import SavedFile

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

__all__ = [
    "COMPONENT_PATH",
    "DESCRIPTION_PATH",
    "FILE_CONTENTS_PATH",
    "IMAGE_PATH",
    "PAGES_PATH_PREFIX",
    "PROGRAM_PATH",
    "InvalidSessionError",
    "PlacedPages",
    "SessionDescription",
    "concatenate_file_contents",
    "decode",
    "encode",
    "max_content_bytes",
    "pages_file_path",
]

VERSION: Final = 2
_LIMITS_OF_VERSION_1: Final = frozenset(
    {"memory", "deadline", "cpu", "output", "children", "descriptors", "subprocesses", "files"}
    | {"total_processes", "total_memory", "total_cpu"}
)
"""Only a session with a further limit has version 2, because readers of version 1 would drop that limit."""
PROTOCOL_VERSION: Final = 4
DESCRIPTION_PATH: Final = "session.json"
PROGRAM_PATH: Final = "program"
COMPONENT_PATH: Final = "interpreter.wasm"
IMAGE_PATH: Final = "interpreter.image"
FILE_CONTENTS_PATH: Final = "files"
PAGES_PATH_PREFIX: Final = "pages/"

PAGE_BYTES: Final = 4096
MAX_MEMORY_BYTES: Final = 1 << 32
_WASM_PAGE_BYTES: Final = 1 << 16
MAX_DESCRIPTION_BYTES: Final = 32 << 20
MAX_CONTENT_BYTES: Final = 256 << 20
"""The maximum total size of a session's files, in bytes, whatever its limits."""
MAX_PAGE_RANGES: Final = 1 << 18
MAX_SAVED_FILES: Final = 100_000
"""The maximum number of files in a session."""
_MAX_INTEGER_FIELD_VALUE: Final = 1 << 62
_MAX_MODE: Final = 0o177777

PlacedPages = tuple[int, int, int, int]
"""A run of pages, as (first page in memory, page count, pages file number, first page in file)."""


class InvalidSessionError(LocalError):
    """The data is not a saved session, or is corrupt."""


@dataclass(frozen=True, slots=True)
class SessionDescription:
    """The description of a saved session.

    Attributes:
        name: The name of its program (argument 0).
        memory: The size of its memory in bytes.
        pages: The location of the pages that differ from the interpreter's image, sorted by offset.
        files: Its files. The JSON form has each file's size instead of its content, and lists the file modes
            separately.
        clock: Its monotonic clock, in nanoseconds.
        cpu_ns: The CPU time that it has used, in nanoseconds.
        limits: Its limits.
        protocol: The `PROTOCOL_VERSION` of its interpreter.
    """

    name: str
    memory: int
    pages: Sequence[PlacedPages]
    files: Sequence[SavedFile]
    clock: int
    cpu_ns: int
    limits: Limits
    protocol: int = PROTOCOL_VERSION


def pages_file_path(number: int) -> str:
    """Return the path, within a saved session's blob, of a file that holds memory pages."""
    return f"{PAGES_PATH_PREFIX}{number}"


def encode(description: SessionDescription) -> bytes:
    """Encode a description as `session.json`."""
    modes = {each.path: each.mode for each in description.files if each.mode is not None}
    return json.dumps(
        {
            "version": 1 if description.limits.as_dict().keys() <= _LIMITS_OF_VERSION_1 else VERSION,
            "speaks": description.protocol,
            "name": description.name,
            "memory": description.memory,
            "pages": [list(run) for run in description.pages],
            "files": [_encode_file(each) for each in description.files],
            **({"modes": modes} if modes else {}),
            "clock": description.clock,
            "cpu_ns": description.cpu_ns,
            "limits": description.limits.as_dict(),
        },
        separators=(",", ":"),
    ).encode()


def max_content_bytes(limits: Limits) -> int:
    """Return the maximum total size of the saved files of a session, with room for those in `/tmp`."""
    return min(MAX_CONTENT_BYTES, max(MAX_FILE_BYTES, limits.file_bytes) + MAX_FILE_BYTES)


def concatenate_file_contents(files: Iterable[SavedFile], limits: Limits = DEFAULT_LIMITS) -> bytes:
    """Return the concatenated content of the regular files. Raises `LocalError` if it is too large."""
    contents = [each.content for each in files if isinstance(each.content, bytes)]
    if (size := sum(map(len, contents))) > (allowed := max_content_bytes(limits)):
        raise LocalError(
            f"the session's files are too large: {size} bytes, counting each hard link "
            f"(maximum {allowed}); remove some files"
            + (", or raise the limit `files`" if allowed < MAX_CONTENT_BYTES else "")
        )
    return b"".join(contents)


def _encode_file(saved: SavedFile) -> list[object]:
    content = len(saved.content) if isinstance(saved.content, bytes) else saved.content
    return [saved.path, saved.inode, saved.modified, content]


def decode(content: bytes, files: bytes, base: int, sizes: Mapping[str, int]) -> SessionDescription:
    """Decode and validate a session's description, including the content of its files.

    Args:
        content: The content of `session.json`.
        files: The content of `files`.
        base: The size of the interpreter's original memory, in bytes.
        sizes: The sizes of the blob's files, by path.

    Raises:
        InvalidSessionError: The description is corrupt or invalid.
        LocalError: A later version of wetware saved it.
    """
    if len(content) > MAX_DESCRIPTION_BYTES:
        raise InvalidSessionError("this is not a saved session: its description is too long")
    try:
        found = json.loads(content)
        version, speaks = _checked_number(found["version"]), _checked_number(found["speaks"])
        if version > VERSION or speaks > PROTOCOL_VERSION:
            raise LocalError("a later version of wetware saved this session: resume it with that version")
        memory = _checked_number(found["memory"], MAX_MEMORY_BYTES)
        if memory < base or memory % _WASM_PAGE_BYTES:
            raise ValueError("the memory size is invalid")
        return SessionDescription(
            name=_checked_text(found["name"]),
            memory=memory,
            pages=_decode_pages(found["pages"], memory, sizes),
            files=_decode_files(found["files"], found.get("modes", {}), files),
            clock=_checked_number(found["clock"]),
            cpu_ns=_checked_number(found["cpu_ns"]),
            limits=_decode_limits(found["limits"]),
            protocol=speaks,
        )
    except (ValueError, TypeError, KeyError, AttributeError, OverflowError, RecursionError) as error:
        raise InvalidSessionError(f"this is not a saved session, or it is corrupt ({error})") from None


def _checked_number(found: Any, maximum: int = _MAX_INTEGER_FIELD_VALUE) -> int:
    if type(found) is not int or not 0 <= found <= maximum:
        raise ValueError("a number is invalid or out of range")
    return found


def _checked_text(found: Any) -> str:
    if not isinstance(found, str) or len(found) > _WASM_PAGE_BYTES or "\0" in found:
        raise ValueError("a string is invalid or too long")
    found.encode()  # raises `ValueError` for lone surrogates
    return found


def _decode_pages(found: Any, memory: int, sizes: Mapping[str, int]) -> list[PlacedPages]:
    if not 0 < len(found) <= MAX_PAGE_RANGES:  # an interpreter that has started has changed some pages
        raise ValueError("it has no memory pages, or too many")
    pages, end = [], 0
    for run in found:
        begin, count, file, first = map(_checked_number, run)
        if (
            begin < end
            or not count
            or (begin + count) * PAGE_BYTES > memory
            or (first + count) * PAGE_BYTES > sizes[pages_file_path(file)]
        ):
            raise ValueError("a range of memory pages is empty, out of order or out of range")
        end = begin + count
        pages.append((begin, count, file, first))
    return pages


def _decode_files(found: Any, modes: Any, content: bytes) -> list[SavedFile]:
    if len(found) > MAX_SAVED_FILES:
        raise ValueError("too many files")
    files, at = [], 0
    for path, inode, modified, what in found:
        names = _checked_text(path).split("/")
        if any(name in ("", ".", "..") or len(name.encode()) > 255 for name in names):
            raise ValueError("a file path is invalid")
        inside: bytes | str | None = (
            None if what is None else _checked_text(what) if isinstance(what, str) else b""
        )
        if isinstance(inside, bytes):
            size = _checked_number(what, len(content) - at)
            inside, at = content[at : at + size], at + size
        mode = _checked_number(modes[path], _MAX_MODE) if path in modes else None
        files.append(SavedFile(path, _checked_number(inode), _checked_number(modified), inside, mode))
    if at != len(content) or at > MAX_CONTENT_BYTES:
        raise ValueError("the total size of the files is wrong or too large")
    check_paths_form_tree(((each.path, each.content is None) for each in files), MAX_SAVED_FILES)
    return files


def _decode_limits(found: Any) -> Limits:
    for name in found.keys() - LIMITS:
        raise LocalError(f"this session has the unknown limit {name!r:.60}: resume it with a later version")
    try:
        return Limits.of(found)
    except WetwareError as error:
        raise ValueError(str(error)) from None
