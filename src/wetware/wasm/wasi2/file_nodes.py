"""The nodes of file trees in memory (`file_tree.py`): files, folders, links and devices.

Read-only nodes are made once, for all processes that see them.
"""

from __future__ import annotations

import contextlib
import os
import time
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from wetware.wasm.wasi import abi
from wetware.wasm.wasi2.file_store import Stat

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

__all__ = ["DEVICES", "OWN", "TIME_ZONES", "Node", "Saved", "Space", "folder_of", "time_zones"]

_DEVICE: Final = 1 << 40
"""The device number of all files in memory, which no disk has."""
MODIFIED: Final = 315_532_800 * 1_000_000_000
"""The time of all files that come with a program: 1980-01-01, as in archives."""


class Saved(NamedTuple):
    """A saved file.

    Attributes:
        path: the path, without a slash at its beginning.
        inode: the number by which programs tell files apart.
        modified: the time of the last change in nanoseconds.
        content: the bytes; the target of a symbolic link as text; None for a folder.
    """

    path: str
    inode: int
    modified: int
    content: bytes | str | None


class Space:
    """A part of a tree, with its own right to write and its own limit.

    Args:
        size: the most bytes of content; None if only the process's memory bounds them.
        writable: whether files and folders of the space can be changed.
    """

    __slots__ = ("size", "used", "writable")

    def __init__(self, size: int | None = None, *, writable: bool = True) -> None:
        self.size = size
        self.writable = writable
        self.used = 0


class Node:
    """A file, folder, symbolic link or device.

    Attributes:
        kind: the type, as preview 1 numbers file types.
        content: the bytes of a file, the nodes of a folder by name, or the target of a link; for a device,
            the function that returns its bytes, given their number.
        packed: the content of a program's file in the engine's form, until the first access; then None.
        names: the number of names that lead to the node.
        users: the number of open descriptors.
        version: the number of changes.
    """

    __slots__ = (
        *("accessed", "changed", "content", "inode", "kind", "modified", "names", "packed", "space", "users"),
        "version",
    )

    def __init__(self, space: Space, inode: int, kind: int, content: Any, moment: int) -> None:
        self.space = space
        self.inode = inode
        self.kind = kind
        self.content = content
        self.packed: bytes | None = None
        self.names = 1
        self.users = 0
        self.version = 0
        self.accessed = self.modified = self.changed = moment

    @property
    def is_folder(self) -> bool:
        return self.kind == abi.FILETYPE_DIRECTORY

    @property
    def size(self) -> int:
        return len(self.unpacked()) if self.kind in (abi.FILETYPE_REGULAR, abi.FILETYPE_SYMBOLIC_LINK) else 0

    def unpacked(self) -> Any:
        """The node's content; a program's file is decoded at the first access."""
        if self.packed is not None:
            self.content = self.packed.decode().encode("latin-1")
            self.packed = None
        return self.content

    def stat(self) -> Stat:
        times = self.accessed, self.modified, self.changed
        return Stat((_DEVICE, self.inode, self.kind, self.names, self.size, *times))

    def touch(self) -> None:
        """Note a change of the content at this moment."""
        self.modified = self.changed = time.time_ns()
        self.version += 1


def folder_of(files: Iterable[tuple[str, bytes]]) -> Node:
    """A folder with a program's files, given by path and packed content."""
    inode = 1 << 32
    top = Node(OWN, inode, abi.FILETYPE_DIRECTORY, {}, MODIFIED)
    for path, packed in files:
        above = top
        *folders, name = path.split("/")
        for each in folders:
            inode += 1
            above = above.content.setdefault(each, Node(OWN, inode, abi.FILETYPE_DIRECTORY, {}, MODIFIED))
        inode += 1
        above.content[name] = node = Node(OWN, inode, abi.FILETYPE_REGULAR, b"", MODIFIED)
        node.packed = packed
    return top


def _devices() -> Node:
    """The folder `/dev`."""
    read: dict[str, Callable[[int], bytes]] = {"null": lambda _: b"", "zero": bytes, "urandom": os.urandom}
    devices = {
        name: Node(SYSTEM, _DEVICE + number, abi.FILETYPE_CHARACTER_DEVICE, content, MODIFIED)
        for number, (name, content) in enumerate(read.items(), 1)
    }
    return Node(SYSTEM, _DEVICE, abi.FILETYPE_DIRECTORY, devices, MODIFIED)


class _TimeZones(dict[str, Node]):
    """The content of the folder of this machine's time zones, which is read at the first access."""

    __slots__ = ("_is_read",)

    def __init__(self) -> None:
        super().__init__()
        self._is_read = False

    def read(self) -> None:
        """Read the folder, unless that was done: a worker that is confined already could not read it."""
        if not self._is_read:  # two threads may both read the folder, to the same result
            self.update(_zones().content)
            self._is_read = True

    def get(self, name: str, default: Any = None) -> Any:
        self.read()
        return super().get(name, default)

    def items(self) -> Any:
        self.read()
        return super().items()


def _zones() -> Node:
    """The time zones of this machine, or else of the package `tzdata`, as `zoneinfo` looks for them."""
    import zoneinfo
    from importlib.util import find_spec

    package = find_spec("tzdata")
    places = package.submodule_search_locations if package is not None else None
    roots = [*zoneinfo.TZPATH, *(f"{place}/zoneinfo" for place in places or ())]
    top = Node(SYSTEM, _ZONES, abi.FILETYPE_DIRECTORY, {}, MODIFIED)
    root = next((Path(root) for root in roots if Path(root, "Europe").is_dir()), None)
    if root is not None:
        with contextlib.suppress(OSError):
            _read_folder(root, top)
    return top


def _read_folder(path: Path, into: Node) -> None:
    for entry in sorted(path.iterdir()):
        if entry.name in _OTHER_FORMS or entry.suffix in (".py", ".pyc"):
            continue
        inode = into.inode + len(into.content) + 1
        if entry.is_dir():
            into.content[entry.name] = node = Node(SYSTEM, inode << 10, abi.FILETYPE_DIRECTORY, {}, MODIFIED)
            _read_folder(entry, node)
        else:
            into.content[entry.name] = Node(SYSTEM, inode, abi.FILETYPE_REGULAR, entry.read_bytes(), MODIFIED)


_ZONES: Final = 1 << 41
_OTHER_FORMS: Final = frozenset({"posix", "right", "__pycache__"})
"""Folders in which systems repeat the same time zones."""
OWN: Final = Space(writable=False)
"""The space of the files that come with programs."""
SYSTEM: Final = Space(writable=False)
"""The space of devices and time zones."""
DEVICES: Final = _devices()
TIME_ZONES: Final = _TimeZones()


def time_zones() -> Node:
    """A node for the folder `/usr/share/zoneinfo`."""
    return Node(SYSTEM, _ZONES, abi.FILETYPE_DIRECTORY, TIME_ZONES, MODIFIED)
