"""The nodes of in-memory file trees (`file_tree.py`): files, folders, links and devices.

Read-only nodes are made once, for all processes that see them.
"""

from __future__ import annotations

import contextlib
import os
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from wetware.wasm.common import abi
from wetware.wasm.common.buffers import CHUNK_BYTES, Chunks, copy_range
from wetware.wasm.files.file_types import FILETYPE_FIFO, IN_MEMORY_DEVICE, UNLOCKED, FileUser, Stat

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

__all__ = [
    "DEVICES",
    "LOCAL_LINK",
    "PROGRAM_FILES_SPACE",
    "STANDARD_DEVICES",
    "SYSTEM_FILES_SPACE",
    "TIME_ZONES",
    "LazyEntries",
    "Node",
    "OpenFile",
    "SavedFile",
    "StorageSpace",
    "folder_of",
    "time_zones",
]

PROGRAM_MTIME_NS: Final = 315_532_800 * 1_000_000_000
"""The modification time of all files that come with a program: 1980-01-01, as in zip archives."""
_STANDARD_NAMES: Final = ("stdin", "stdout", "stderr")
_DEFAULT_MODES: Final = {
    abi.FILETYPE_REGULAR: 0o644,
    abi.FILETYPE_DIRECTORY: 0o755,
    abi.FILETYPE_SYMBOLIC_LINK: 0o777,
    abi.FILETYPE_CHARACTER_DEVICE: 0o666,
    FILETYPE_FIFO: 0o600,
}


class SavedFile(NamedTuple):
    """A file in a snapshot.

    Attributes:
        path: The path, without a leading slash.
        inode: The inode number.
        modified: The modification time in nanoseconds.
        content: The bytes of a file, the target of a symbolic link as text, or None for a folder.
        mode: The permission bits, with `S_IFIFO` for a pipe; None if they are the default.
    """

    path: str
    inode: int
    modified: int
    content: bytes | str | None
    mode: int | None = None


class StorageSpace:
    """A part of a file tree with its own write permission and size limit, like a mounted file system.

    Args:
        size: The maximum bytes of content; None if only the process's memory limit applies.
        writable: Whether its files and folders can be modified.
        is_cache: Whether saves leave it out.
    """

    __slots__ = ("is_cache", "size", "used", "writable")

    def __init__(self, size: int | None = None, *, writable: bool = True, is_cache: bool = False) -> None:
        self.is_cache = is_cache
        self.size = size
        self.writable = writable
        self.used = 0


class Node:
    """A file, folder, symbolic link, pipe or device.

    Attributes:
        kind: The preview 1 file type.
        content: A file's or pipe's bytes, a folder's nodes by name, a link's target, or for a device a
            function that returns a given number of bytes. A large writable file has `Chunks`.
        mode: The permission bits. They are not enforced, because a guest runs as root.
        packed: The content of one of the program's files, encoded as text for the engine. It becomes None
            when the file is first accessed.
        names: The number of hard links.
        users: The number of open descriptors.
        folder_inode, name: One of a writable node's entries, for `ChangedFiles`. No name means none.
        data_only: Whether `InitialFile.is_data` has marked it. Rewriting the content does not change this.
        original: The twin whose content this copy shares (`tree_storage.py`), if any.
        has_copy: Whether it is the `original` of another node.
    """

    __slots__ = (
        *("accessed", "changed", "content", "inode", "kind", "mode", "modified", "names", "packed", "space"),
        *("data_only", "folder_inode", "has_copy", "name", "original", "users"),
    )

    def __init__(self, space: StorageSpace, inode: int, kind: int, content: Any, moment: int) -> None:
        self.space = space
        self.inode = inode
        self.kind = kind
        self.content = content
        self.mode = _DEFAULT_MODES[kind]
        self.packed: bytes | None = None
        self.names = 1
        self.users = 0
        self.folder_inode = 0
        self.name = ""
        self.data_only = False
        self.original: Node | None = None
        self.has_copy = False
        self.accessed = self.modified = self.changed = moment

    @property
    def is_folder(self) -> bool:
        return self.kind == abi.FILETYPE_DIRECTORY

    @property
    def size(self) -> int:
        return (
            len(self.decoded_content())
            if self.kind in (abi.FILETYPE_REGULAR, abi.FILETYPE_SYMBOLIC_LINK)
            else 0
        )

    def decoded_content(self) -> Any:
        """Return the node's content. A file from a program's bundle stays encoded until its first access."""
        if self.packed is not None:
            self.content = self.packed.decode().encode("latin-1")
            self.packed = None
        return self.content

    def stat(self) -> Stat:
        times = self.accessed, self.modified, self.changed
        return Stat(
            (
                IN_MEMORY_DEVICE,
                self.inode,
                self.kind,
                self.names,
                self.size,
                *times,
                self.mode,
            )
        )

    def write(self, offset: int, content: bytes) -> None:
        """Replace or append bytes of a writable file. The offset must not lie beyond its end."""
        kept = self.content
        end = offset + len(content)
        if not isinstance(kept, Chunks):
            if end < CHUNK_BYTES:
                kept[offset:end] = content
                return
            kept = self.content = Chunks(kept)
        kept.write(offset, content)

    def resize(self, size: int) -> None:
        """Truncate a writable file, or extend it with zeros."""
        kept = self.content
        if size < CHUNK_BYTES:
            self.content = bytearray(copy_range(kept, 0, size).ljust(size, b"\0"))
            return
        if not isinstance(kept, Chunks):
            kept = self.content = Chunks(kept)
        kept.resize(size)

    def trim(self) -> None:
        """Free the spare capacity of a folder or pipe that has shrunk, because it is not charged."""
        count = len(self.content)
        if self.is_folder:
            if sys.getsizeof(self.content) > 256 + 160 * count:
                self.content = dict(self.content.items())
        elif sys.getsizeof(self.content) > 128 + count + count // 4:
            self.content = bytearray(self.content)


class OpenFile:
    """An open file or folder, with its ancestors and the rights of its descriptor.

    Attributes:
        created: Whether opening it created the file.
        lock: The kind of its `flock` lock.
        user: The process that opened it.
        awaits_peer: Whether it is an end of a named pipe whose other end has not been opened yet.
    """

    __slots__ = ("above", "awaits_peer", "created", "lock", "node", "reads", "user", "writes")

    def __init__(
        self,
        node: Node,
        above: list[Node],
        *,
        reads: bool = True,
        writes: bool = False,
        created: bool = False,
    ) -> None:
        self.node = node
        self.above = above
        self.reads = reads
        self.writes = writes
        self.created = created
        self.lock = UNLOCKED
        self.user: FileUser | None = None
        self.awaits_peer = False


def folder_of(files: Iterable[tuple[str, bytes]]) -> Node:
    """Build a folder from a program's files, given as (path, packed content)."""
    inode = 1 << 32
    top = Node(PROGRAM_FILES_SPACE, inode, abi.FILETYPE_DIRECTORY, {}, PROGRAM_MTIME_NS)
    for path, packed in files:
        above = top
        *folders, name = path.split("/")
        for each in folders:
            inode += 1
            above = above.content.setdefault(
                each, Node(PROGRAM_FILES_SPACE, inode, abi.FILETYPE_DIRECTORY, {}, PROGRAM_MTIME_NS)
            )
        inode += 1
        above.content[name] = node = Node(
            PROGRAM_FILES_SPACE, inode, abi.FILETYPE_REGULAR, b"", PROGRAM_MTIME_NS
        )
        node.packed = packed
    return top


def _build_dev_folder() -> Node:
    """Build the folder `/dev`."""
    read: dict[str, Callable[[int], bytes]] = {"null": lambda _: b"", "zero": bytes, "urandom": os.urandom}
    read |= dict.fromkeys(_STANDARD_NAMES, read["null"])  # only their streams have content (`filesystem.py`)
    read["random"] = os.urandom
    devices = {
        name: Node(
            SYSTEM_FILES_SPACE,
            IN_MEMORY_DEVICE + number,
            abi.FILETYPE_CHARACTER_DEVICE,
            content,
            PROGRAM_MTIME_NS,
        )
        for number, (name, content) in enumerate(read.items(), 1)
    }
    numbered = {str(number): devices[name] for number, name in enumerate(_STANDARD_NAMES)}
    inode = IN_MEMORY_DEVICE + len(devices) + 1
    devices["fd"] = Node(SYSTEM_FILES_SPACE, inode, abi.FILETYPE_DIRECTORY, numbered, PROGRAM_MTIME_NS)
    return Node(
        SYSTEM_FILES_SPACE,
        IN_MEMORY_DEVICE,
        abi.FILETYPE_DIRECTORY,
        devices,
        PROGRAM_MTIME_NS,
    )


class LazyEntries(dict[str, Node]):
    """The entries of a read-only folder, which `load` reads from the host on first access."""

    __slots__ = ("_is_read", "_load")

    def __init__(self, load: Callable[[], dict[str, Node]]) -> None:
        super().__init__()
        self._load = load
        self._is_read = False

    def read(self) -> None:
        """Read the folder if it has not been read yet. A worker must call this before dropping privileges."""
        if not self._is_read:  # a race is harmless: both threads get the same result
            self.update(self._load())
            self._is_read = True

    def get(self, name: str, default: Any = None) -> Any:
        self.read()
        return super().get(name, default)

    def items(self) -> Any:
        self.read()
        return super().items()


def _load_time_zones() -> Node:
    """Load the host's time zones. Like `zoneinfo`, fall back to the `tzdata` package."""
    import zoneinfo
    from importlib.util import find_spec

    package = find_spec("tzdata")
    places = package.submodule_search_locations if package is not None else None
    roots = [*zoneinfo.TZPATH, *(f"{place}/zoneinfo" for place in places or ())]
    top = Node(SYSTEM_FILES_SPACE, _ZONES_INODE, abi.FILETYPE_DIRECTORY, {}, PROGRAM_MTIME_NS)
    root = next((Path(root) for root in roots if Path(root, "Europe").is_dir()), None)
    if root is not None:
        with contextlib.suppress(OSError):
            _read_folder(root, top)
    return top


def _read_folder(path: Path, into: Node) -> None:
    for entry in sorted(path.iterdir()):
        if entry.name in _DUPLICATE_ZONE_FOLDERS or entry.suffix in (".py", ".pyc"):
            continue
        inode = into.inode + len(into.content) + 1
        if entry.is_dir():
            into.content[entry.name] = node = Node(
                SYSTEM_FILES_SPACE, inode << 10, abi.FILETYPE_DIRECTORY, {}, PROGRAM_MTIME_NS
            )
            _read_folder(entry, node)
        else:
            into.content[entry.name] = Node(
                SYSTEM_FILES_SPACE, inode, abi.FILETYPE_REGULAR, entry.read_bytes(), PROGRAM_MTIME_NS
            )


_ZONES_INODE: Final = 1 << 41
_DUPLICATE_ZONE_FOLDERS: Final = frozenset({"posix", "right", "__pycache__"})
"""Folders in which systems duplicate the time zones."""
PROGRAM_FILES_SPACE: Final = StorageSpace(writable=False)
"""The space of the files that come with programs."""
SYSTEM_FILES_SPACE: Final = StorageSpace(writable=False)
"""The space of devices and time zones."""
DEVICES: Final = _build_dev_folder()
STANDARD_DEVICES: Final[dict[Node, int]] = {
    DEVICES.content[name]: number for number, name in enumerate(_STANDARD_NAMES)
}
"""The devices that stand for a descriptor of the process that opens them."""
LOCAL_LINK: Final = Node(
    SYSTEM_FILES_SPACE, (1 << 38) - 1, abi.FILETYPE_SYMBOLIC_LINK, "../tmp/.local", PROGRAM_MTIME_NS
)
"""`/usr/local`. In `/tmp`, installed packages are saved, but are not results."""
TIME_ZONES: Final = LazyEntries(lambda: _load_time_zones().content)


def time_zones() -> Node:
    """Return a node for the folder `/usr/share/zoneinfo`."""
    return Node(SYSTEM_FILES_SPACE, _ZONES_INODE, abi.FILETYPE_DIRECTORY, TIME_ZONES, PROGRAM_MTIME_NS)
