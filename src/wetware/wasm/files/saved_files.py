"""The writable files of a sandbox at one moment, as an immutable value.

Invariants:

1. Nodes and chunks that have not changed are the same objects as in the previous value.
2. The structure is untrusted. `SavedFiles.walk` skips a name without a node, and a folder's second name.
"""

from __future__ import annotations

import stat
from dataclasses import dataclass, field, replace
from itertools import count
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.errors import LocalError
from wetware.wasm.common.buffers import CHUNK_BYTES
from wetware.wasm.files.file_nodes import SavedFile
from wetware.wasm.files.file_types import MAX_PATH_BYTES

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

__all__ = [
    "CHUNK_BYTES",
    "ITEM_BYTES",
    "NO_FILES",
    "ROOT",
    "TMP",
    "UNLINKED",
    "UNLINKED_PREFIX",
    "SavedEntry",
    "SavedFiles",
    "SavedNode",
    "is_valid_name",
]

ITEM_BYTES: Final = 256
"""The memory that is counted for a node, and for a name."""
MAX_SAVED_PATH_CHARACTERS: Final = 32 << 20
"""The maximum total length of `SavedFiles.paths`, each of which repeats its folders' names."""
ROOT, TMP, UNLINKED = 0, 1, 2
"""The numbers of `/`, of `/tmp`, and of the folder for the open files and pipes that have no name."""
UNLINKED_PREFIX: Final = ".open-"
"""With the inode number, the name in `/tmp` by which a resumed interpreter reopens such a file."""
_PREFIXES: Final = {ROOT: "", TMP: "tmp/", UNLINKED: "tmp/"}
_FOLDER, _FILE, _LINK = stat.S_IFDIR | 0o755, stat.S_IFREG | 0o644, stat.S_IFLNK | 0o777


def is_valid_name(name: str) -> bool:
    """Return whether a folder can have an entry with this name."""
    return name not in ("", ".", "..") and "/" not in name and len(name.encode(errors="replace")) <= 255


class SavedNode(NamedTuple):
    """A file, folder, symbolic link or pipe.

    Attributes:
        mode: Its type and permission bits, as in `os.stat`.
        modified: The modification time in nanoseconds.
        chunks: Its content, or a link's target in UTF-8. All but the last have `CHUNK_BYTES`; none is empty.
        names: A folder's inode numbers by name.
    """

    mode: int
    modified: int
    chunks: tuple[bytes, ...] = ()
    names: dict[str, int] = {}  # noqa: RUF012 - never changed

    @property
    def size(self) -> int:
        return (len(self.chunks) - 1) * CHUNK_BYTES + len(self.chunks[-1]) if self.chunks else 0

    @property
    def weight(self) -> int:
        """The memory that is counted for it, in bytes. A tree charges at least as much."""
        return self.size + ITEM_BYTES * (1 + len(self.names))


class SavedEntry(NamedTuple):
    """A name in the folder with the inode number `folder`, and the fields of its `SavedNode`."""

    folder: int
    name: str
    inode: int
    mode: int
    modified: int
    chunks: Iterable[bytes]


class _Origin:
    """See `SavedFiles.origin`."""


@dataclass(slots=True)
class _History:
    """Shared by the successive values of one tree: which was stored last, and in what form."""

    serial: int = 0
    stored: object = None
    origin: object = field(default_factory=_Origin)


@dataclass(frozen=True, slots=True)
class SavedFiles:
    """The nodes by inode number. `ROOT`, `TMP` and `UNLINKED` may be missing if they are empty."""

    nodes: dict[int, SavedNode]
    _history: _History = field(default_factory=_History, compare=False, repr=False)
    _serial: int = field(default_factory=count().__next__, compare=False, repr=False)

    def followed_by(self, nodes: dict[int, SavedNode]) -> SavedFiles:
        """Return the next value of the same tree."""
        return SavedFiles(nodes, self._history)

    def branch(self) -> SavedFiles:
        """Return these files as the first value of another tree."""
        return SavedFiles(self.nodes, _History(stored=self.last_stored, origin=self.origin))

    @property
    def origin(self) -> object:
        """An object that lives as long as any of the values and branches that may share these nodes."""
        return self._history.origin

    @property
    def last_stored(self) -> object:
        """The stored form of this value or an earlier one, on which a save can build, or None."""
        stored = self._history.stored
        # A save includes its base's dead data, which must not be from its future or from a sibling fork.
        return stored if self._history.serial <= self._serial else None

    def mark_stored(self, stored: object) -> None:
        """Set `last_stored`, also for later values."""
        if self._history.serial <= self._serial:
            self._history.serial, self._history.stored = self._serial, stored

    def weight(self) -> int:
        """Return the sum of `SavedNode.weight`."""
        return sum(each.weight for each in self.nodes.values())

    def names_in(self, folder: int) -> dict[str, int]:
        """Return the entries of a folder, which may be missing."""
        return self.nodes[folder].names if folder in self.nodes else {}

    def walk(self) -> Iterator[SavedEntry]:
        """Yield all entries, parents first. Only the first name of a file comes with its chunks."""
        pending, seen = [UNLINKED, TMP, ROOT], set(_PREFIXES)
        files: set[int] = set()
        while pending:
            for name, inode in self.names_in(folder := pending.pop()).items():
                if (node := self.nodes.get(inode)) is not None and inode not in seen:
                    chunks = () if inode in files else node.chunks
                    yield SavedEntry(folder, name, inode, node.mode, node.modified, chunks)
                    files.add(inode)
                    if stat.S_ISDIR(node.mode):
                        seen.add(inode)
                        pending.append(inode)

    def with_unlinked_of(self, other: SavedFiles) -> SavedFiles:
        """Return these files with the unlinked files of `other`, which belong to its interpreter."""
        old, new = self.names_in(UNLINKED), other.names_in(UNLINKED)
        if not old and not new:
            return self
        nodes = self.nodes.copy()
        for inode in (UNLINKED, *old.values()):
            nodes.pop(inode, None)
        for inode in other.nodes.keys() & {UNLINKED, *new.values()}:
            nodes.setdefault(inode, other.nodes[inode])
        return replace(self, nodes=nodes)

    def paths(self) -> list[SavedFile]:
        """Return the files by path, parents first. Raises `LocalError` if the paths are too long."""
        found, length, prefixes = [], 0, dict(_PREFIXES)
        contents: dict[int, bytes | str] = {}  # all names of a file share one copy
        for folder, name, inode, mode, modified, chunks in self.walk():
            length += len(path := prefixes[folder] + name)
            if len(path.removeprefix("tmp/")) > MAX_PATH_BYTES or length > MAX_SAVED_PATH_CHARACTERS:
                raise LocalError(
                    f"the paths of the session's files are too long (at most {MAX_PATH_BYTES} characters "
                    f"each, and {MAX_SAVED_PATH_CHARACTERS} in total); remove deeply nested files"
                )
            if stat.S_ISDIR(mode):
                prefixes[inode] = f"{path}/"
            elif inode not in contents:
                content = b"".join(chunks)
                contents[inode] = content.decode(errors="surrogateescape") if stat.S_ISLNK(mode) else content
            bits = mode if stat.S_ISFIFO(mode) else stat.S_IMODE(mode)
            is_default = mode in (_FOLDER, _FILE, _LINK)
            found.append(SavedFile(path, inode, modified, contents.get(inode), None if is_default else bits))
        return found

    @classmethod
    def of_paths(cls, files: Iterable[SavedFile]) -> SavedFiles:
        """Undo `paths`, and add missing parents. The paths must form a tree (`path_conflicts.py`)."""
        files = sorted(files, key=lambda each: each.path.count("/"))
        nodes = {top: SavedNode(_FOLDER, 0, (), {}) for top in _PREFIXES}
        spare = max([UNLINKED, *(each.inode for each in files)])
        for each in files:
            *parents, name = each.path.removeprefix("tmp/").split("/")
            folder = TMP if each.path.startswith("tmp/") else ROOT
            if each.path == f"tmp/{UNLINKED_PREFIX}{each.inode}" and each.content is not None:
                folder = UNLINKED
            for parent in parents:
                if parent not in nodes[folder].names:
                    nodes[folder].names[parent] = spare = spare + 1
                    nodes[spare] = SavedNode(_FOLDER, each.modified, (), {})
                folder = nodes[folder].names[parent]
            inode, node = each.inode, _node_of(each)
            # Hard links share an inode. Early formats have restored them as copies, which may differ by now.
            if inode in nodes and (each.content is None or nodes[inode] != node):
                inode = spare = spare + 1
            nodes[folder].names[name], nodes[inode] = inode, node
        return cls(nodes if files else {})


def _node_of(file: SavedFile) -> SavedNode:
    content = file.content
    mode = _FOLDER if content is None else _LINK if isinstance(content, str) else _FILE
    if file.mode is not None:
        kind = stat.S_IFIFO if mode == _FILE and stat.S_ISFIFO(file.mode) else stat.S_IFMT(mode)
        mode = kind | stat.S_IMODE(file.mode)
    data = content.encode(errors="surrogateescape") if isinstance(content, str) else content or b""
    chunks = tuple(data[at : at + CHUNK_BYTES] for at in range(0, len(data), CHUNK_BYTES))
    return SavedNode(mode, file.modified, chunks, {})


NO_FILES: Final = SavedFiles({})
