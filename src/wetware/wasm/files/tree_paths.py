"""Resolves a path in an in-memory file tree (`file_tree.py`) to its node, and finds the path of a node."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.wasm.common import abi
from wetware.wasm.files.file_types import MAX_PATH_BYTES, FileError

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from wetware.wasm.files.file_nodes import Node, OpenFile

__all__ = ["MAX_DEPTH", "PathFinder", "check_move", "is_command", "resolve", "walk"]

MAX_LINKS: Final = 40
"""The maximum number of symbolic links followed in one lookup."""
MAX_LINK_BYTES: Final = 2 * MAX_PATH_BYTES
"""The total length of the links that a path may follow on disk. One call can resolve hundreds of paths."""
MAX_DEPTH: Final = MAX_PATH_BYTES // 2
"""The maximum number of folders above an entry: as many as the longest path can name."""


def resolve(start: OpenFile, path: str, *, follow: bool) -> tuple[list[Node], str, Node | None]:
    """Resolve a path to its parent folders, its last component, and its node (None if it does not exist).

    The component is empty for a path that is empty or ends in "." or "..". Raises `FileError` if an
    ancestor is missing.
    """
    if len(path) > MAX_PATH_BYTES:
        raise FileError(abi.ENAMETOOLONG)
    above = [*start.above, start.node]
    parts = path.split("/")[::-1]
    links = 0
    # The usual case first: folders that lead on, and a last component that needs nothing more.
    while above[-1].kind == abi.FILETYPE_DIRECTORY and (node := above[-1].content.get(parts[-1])) is not None:
        if len(parts) == 1 and node.kind != abi.FILETYPE_SYMBOLIC_LINK:
            return above, parts[0], node
        if node.kind != abi.FILETYPE_DIRECTORY or not parts[-2] or len(above) > MAX_DEPTH:
            break
        above.append(node)
        parts.pop()
    while parts:
        part = parts.pop()
        folder = above[-1]
        if folder.kind != abi.FILETYPE_DIRECTORY:
            raise FileError(abi.ENOTDIR)
        if part in ("", "."):
            continue
        if part == "..":
            if len(above) > 1:
                above.pop()
            continue
        node = folder.content.get(part)
        if node is None and part == "bin" and len(above) == 1 and parts and is_command(folder, parts[-1]):
            parts += ("bin", "usr")
            continue
        is_last = not any(reversed(parts))  # from the other end, trailing slashes would be rescanned
        if node is not None and node.kind == abi.FILETYPE_SYMBOLIC_LINK and (follow or parts):
            links += 1
            if links > MAX_LINKS or len(node.content) > MAX_PATH_BYTES:  # older sessions have longer targets
                raise FileError(abi.ELOOP)
            if node.content.startswith("/"):
                del above[1:]
            parts += node.content.split("/")[::-1]
        elif is_last:
            if parts and node is not None and not node.is_folder:  # a trailing slash after a file name
                raise FileError(abi.ENOTDIR)
            return above, part, node
        elif node is None or len(above) > MAX_DEPTH:  # renaming can move a folder's content any deeper
            raise FileError(abi.ENOENT if node is None else abi.ENAMETOOLONG)
        else:
            above.append(node)
    node = above.pop()
    return above, "", node


def is_command(top: Node, name: str) -> bool:
    """Return whether `/usr/bin` has a file, which is then also found in `/bin`.

    Snippets work in `/`, so a real `/bin` would take that name from them.
    """
    node: Node | None = top
    for part in ("usr", "bin", name):
        node = node.content.get(part) if node is not None and node.is_folder else None
    return node is not None


def check_move(node: Node, above: list[Node], replaced: Node | None) -> None:
    """Raise `FileError` unless a rename may replace `replaced` by `node`, whose parents are `above`."""
    if replaced is None:
        return
    if replaced.is_folder != node.is_folder and replaced not in above:
        raise FileError(abi.EISDIR if replaced.is_folder else abi.ENOTDIR)
    if replaced.is_folder and replaced.content:
        raise FileError(abi.ENOTEMPTY)


def walk(
    place: str,
    folder: Node,
    *,
    only: Mapping[Node, Mapping[str, Node]] | None = None,
    copies_entries: bool = False,
) -> Iterator[tuple[str, Node]]:
    """Yield the files and folders below a folder, with their paths, within one `StorageSpace` (mount).

    Raises `FileError` at a path that is too long, which relative paths and renames can produce.
    `only` has the entries to visit, by folder. With `copies_entries`, the caller may remove files meanwhile.
    """

    def entries_of(node: Node) -> Iterator[tuple[str, Node]]:
        entries = (node.content if only is None else only.get(node, {})).items()
        return iter([*entries] if copies_entries else entries)

    path, pending = place, [(len(place), entries_of(folder))]
    while pending:
        length, entries = pending[-1]
        for name, node in entries:
            if node.space is folder.space:
                path = path[:length] + name
                if len(path) > len(place) + MAX_PATH_BYTES:
                    raise FileError(abi.ENAMETOOLONG)
                yield path, node
                if node.is_folder:
                    path += "/"
                    pending.append((len(path), entries_of(node)))
                    break
        else:
            pending.pop()


class PathFinder:
    """Finds the paths of open files in a tree that does not change meanwhile. It reads each folder once."""

    def __init__(self, top: Node) -> None:
        self._top = top
        self._places: dict[Node, tuple[Node, str]] = {}
        self._indexed: set[Node] = set()
        self._unsearched = [top]

    def path_of(self, opened: OpenFile) -> str:
        """Return a path of a file that is not unlinked, without a leading slash; "" if there is none."""
        for folder in reversed(opened.above):
            self._index(folder)
        if path := self._climb(opened.node):
            return path
        while self._unsearched:  # it or one of its parents was moved to another folder
            self._index(folder := self._unsearched.pop())
            self._unsearched += [
                each for each in folder.content.values() if each.is_folder and each.space.writable
            ]
        return self._climb(opened.node)

    def _index(self, folder: Node) -> None:
        if folder not in self._indexed:
            self._indexed.add(folder)
            for name, node in folder.content.items():
                self._places.setdefault(node, (folder, name))

    def _climb(self, node: Node) -> str:
        path = ""
        while node in self._places and len(path) <= MAX_PATH_BYTES:  # detached folders can form a cycle
            node, name = self._places[node]
            path = f"{name}/{path}"
        return path[:-1] if node is self._top else ""
