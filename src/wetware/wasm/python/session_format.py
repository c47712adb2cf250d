"""The format of a saved session: the description `session.json`, and the other files in its blob.

    session.json        the description
    program             the archive that the interpreter runs (`wasm/python/bundle.py`)
    interpreter.wasm    the interpreter
    interpreter.image   its original memory image
    pages/N             pages that differ from that image; shared with earlier snapshots
    packs/N             the files (`file_packs.py`); shared with earlier snapshots
    files               empty; without packs, up to format 14, the content of the files that are listed

In a session that has only files, the program and the interpreter's two files are empty. They exist because
every release keeps a blob private if it has these names.

Invariants:

1. A description is untrusted, and is fully validated before use. A valid one refers to no page outside the
   memory or the blob's files.
2. `VERSION` is the version of this format. `PROTOCOL_VERSION` is that of the protocol between interpreter and
   host (`guest/runner/guest.wit`, `guest/snippets.py`). Raise it once per release in which the interpreter
   needs anything new from its host. A node refuses a session with a higher version than its own.
3. A session records the version that its interpreter was built with, whichever node saves it. So a node of
   the previous release can still resume its own durable functions after a newer node has run them.
4. Such a node claims no durable function that has run with a new interpreter, because its `AttemptHistory`
   (`work/core/records.py`) `needs` the new release. Raise that together with `PROTOCOL_VERSION`.
"""

from __future__ import annotations

import json
from base64 import b64decode, b64encode
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from wetware.base.limit_table import LIMITS
from wetware.base.records import record
from wetware.errors import LocalError, WetwareError
from wetware.wasm.binary.types import PAGE_SIZE
from wetware.wasm.files.file_tree import SavedFile
from wetware.wasm.limits import Limits
from wetware.wasm.python.path_conflicts import check_paths_form_tree

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.base.limit_table import Values

__all__ = [
    "COMPONENT_PATH",
    "DESCRIPTION_PATH",
    "FILE_CONTENTS_PATH",
    "IMAGE_PATH",
    "MAX_MODE",
    "PAGES_PATH_PREFIX",
    "PROGRAM_PATH",
    "InvalidSessionError",
    "PackList",
    "PlacedPages",
    "SessionDescription",
    "decode",
    "encode",
    "pack_path",
    "pages_file_path",
]

VERSION: Final = 3
PROTOCOL_VERSION: Final = 5
DESCRIPTION_PATH: Final = "session.json"
PROGRAM_PATH: Final = "program"
COMPONENT_PATH: Final = "interpreter.wasm"
IMAGE_PATH: Final = "interpreter.image"
FILE_CONTENTS_PATH: Final = "files"
PAGES_PATH_PREFIX: Final = "pages/"

PAGE_BYTES: Final = 4096
MAX_MEMORY_BYTES: Final = 1 << 32
_MAX_TEXT_LENGTH: Final = 1 << 16
MAX_DESCRIPTION_BYTES: Final = 32 << 20
MAX_CONTENT_BYTES: Final = 256 << 20
"""The maximum total size in bytes of the files that a description lists."""
MAX_PAGE_RANGES: Final = 1 << 18
MAX_SAVED_FILES: Final = 100_000
"""The maximum number of files that a description lists."""
_MAX_INTEGER_FIELD_VALUE: Final = 1 << 62
MAX_MODE: Final = 0o177777
_BYTES_PER_PART_OR_NAME: Final = 256

PlacedPages = tuple[int, int, int, int]
"""A run of pages, as (first page in memory, page count, pages file number, first page in file)."""


class InvalidSessionError(LocalError):
    """The data is not a saved session, or is corrupt."""


class PackList(NamedTuple):
    """The description of a session's packs.

    Attributes:
        packs: For each, its number of parts, and a byte for each part that says if it is live, compressed.
        names: The number of entries in all folders.
        live_bytes: The size of the live parts.
    """

    packs: Sequence[tuple[int, bytes]]
    names: int
    live_bytes: int

    @property
    def memory_bytes(self) -> int:
        """The approximate memory that the unpacked files take."""
        return self.live_bytes + _BYTES_PER_PART_OR_NAME * (self.names + sum(each for each, _ in self.packs))


@record(frozen=True, slots=True)
class SessionDescription:
    """The description of a saved session.

    Attributes:
        name: The name of its program (argument 0).
        memory: The size of its memory in bytes; 0 if it has only files.
        pages: The location of the pages that differ from the interpreter's image, sorted by offset.
        files: Its files, if it has no packs. They are only decoded.
        clock: Its monotonic clock, in nanoseconds.
        cpu_ns: The CPU time that it has used, in nanoseconds.
        limits: Its limits.
        protocol: The `PROTOCOL_VERSION` of its interpreter.
        packed: Its packs, which take the place of `files`.
        files_id: If the files are newer than the memory, a random text. Without it, two sandboxes could have
            one CID, and replacing the save of either would delete both.
        step_limits: The limits of each snippet, if it has any.
    """

    name: str
    memory: int
    pages: Sequence[PlacedPages]
    files: Sequence[SavedFile]
    clock: int
    cpu_ns: int
    limits: Limits
    protocol: int = PROTOCOL_VERSION
    packed: PackList | None = None
    files_id: str = ""
    step_limits: Values | None = None


def pages_file_path(number: int) -> str:
    """Return the path, within a saved session's blob, of a file that holds memory pages."""
    return f"{PAGES_PATH_PREFIX}{number}"


def pack_path(number: int) -> str:
    """Return the path of a pack within a saved session's blob."""
    return f"packs/{number}"


def encode(description: SessionDescription) -> bytes:
    """Encode a description as `session.json`."""
    version, more = 2, {}  # a worker's snapshot sends its files separately
    if (packed := description.packed) is not None:
        packs = [(count, b64encode(flags).decode()) for count, flags in packed.packs]
        version, more = VERSION, {**packed._asdict(), "packs": packs, "files_id": description.files_id}
    return json.dumps(
        {
            "version": version,
            "speaks": description.protocol,
            "name": description.name,
            "memory": description.memory,
            "pages": [list(run) for run in description.pages],
            "files": [],
            "clock": description.clock,
            "cpu_ns": description.cpu_ns,
            "limits": description.limits.as_dict(),
            **({"step_limits": dict(description.step_limits)} if description.step_limits else {}),
            **more,
        },
        separators=(",", ":"),
    ).encode()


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
        if memory < base or memory % PAGE_SIZE:
            raise ValueError("the memory size is invalid")
        packed = _decode_packs(found, sizes) if version >= 3 else None
        return SessionDescription(
            name=_checked_text(found["name"]),
            memory=memory,
            pages=[] if packed and not memory else _decode_pages(found["pages"], memory, sizes),
            files=_decode_files(found["files"], found.get("modes", {}), files),
            clock=_checked_number(found["clock"]),
            cpu_ns=_checked_number(found["cpu_ns"]),
            limits=_decode_limits(found["limits"]),
            protocol=speaks,
            packed=packed,
            files_id=_checked_text(found["files_id"]) if packed else "",
            step_limits=_decode_limits(found.get("step_limits", {})).given or None,
        )
    except (ValueError, TypeError, KeyError, AttributeError, OverflowError, RecursionError) as error:
        raise InvalidSessionError(f"this is not a saved session, or it is corrupt ({error})") from None


def _checked_number(found: Any, maximum: int = _MAX_INTEGER_FIELD_VALUE) -> int:
    if type(found) is not int or not 0 <= found <= maximum:
        raise ValueError("a number is invalid or out of range")
    return found


def _checked_text(found: Any) -> str:
    if not isinstance(found, str) or len(found) > _MAX_TEXT_LENGTH or "\0" in found:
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


def _decode_packs(found: Any, sizes: Mapping[str, int]) -> PackList:
    if found["files"]:
        raise ValueError("it has both packs and a list of files")
    packs = [
        (_checked_number(count, sizes[pack_path(number)]), b64decode(flags))
        for number, (count, flags) in enumerate(found["packs"])
    ]
    total = sum(sizes.values())
    return PackList(
        packs, _checked_number(found["names"], total), _checked_number(found["live_bytes"], total)
    )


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
        mode = _checked_number(modes[path], MAX_MODE) if path in modes else None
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
