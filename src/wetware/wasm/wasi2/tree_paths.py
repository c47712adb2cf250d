"""Resolves a path in an in-memory file tree (`file_tree.py`) to its node, and finds the path of a node."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.wasm.wasi import abi
from wetware.wasm.wasi2.file_types import MAX_PATH_BYTES, FileError

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.wasm.wasi2.file_nodes import Node, OpenFile

__all__ = ["check_move", "current_path", "resolve", "walk"]

MAX_LINKS: Final = 40
"""The maximum number of symbolic links followed in one lookup."""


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
    while parts:
        part = parts.pop()
        folder = above[-1]
        if not folder.is_folder:
            raise FileError(abi.ENOTDIR)
        if part in ("", "."):
            continue
        if part == "..":
            if len(above) > 1:
                above.pop()
            continue
        node = folder.content.get(part)
        is_last = not any(parts)
        if node is not None and node.kind == abi.FILETYPE_SYMBOLIC_LINK and (follow or parts):
            links += 1
            if links > MAX_LINKS:
                raise FileError(abi.ELOOP)
            if node.content.startswith("/"):
                del above[1:]
            parts += node.content.split("/")[::-1]
        elif is_last:
            if parts and node is not None and not node.is_folder:  # a trailing slash after a file name
                raise FileError(abi.ENOTDIR)
            return above, part, node
        elif node is None:
            raise FileError(abi.ENOENT)
        else:
            above.append(node)
    node = above.pop()
    return above, "", node


def check_move(node: Node, above: list[Node], replaced: Node | None, there: list[Node]) -> None:
    """Raise `FileError` unless a rename may move `node` to the place of `replaced`.

    Each of the two is passed together with its parent folders.
    """
    if node in there:
        raise FileError(abi.EINVAL)
    if replaced is None:
        return
    if replaced.is_folder != node.is_folder and replaced not in above:
        raise FileError(abi.EISDIR if replaced.is_folder else abi.ENOTDIR)
    if replaced.is_folder and replaced.content:
        raise FileError(abi.ENOTEMPTY)


def walk(place: str, folder: Node) -> Iterator[tuple[str, Node]]:
    """Yield the files and folders below a folder, with their paths, within one `StorageSpace` (mount)."""
    for name, node in folder.content.items():
        if node.space is folder.space:
            yield place + name, node
            if node.is_folder:
                yield from walk(f"{place}{name}/", node)


def current_path(opened: OpenFile) -> str | None:
    """Return a path of an open file, without a leading slash. Return None if it has been unlinked."""
    if not opened.node.names:
        return None
    names, below = [], opened.node
    for folder in reversed(opened.above):
        name = next((name for name, node in folder.content.items() if node is below), None)
        if name is None:  # it or one of its parents was moved to another folder
            return _search_for_path(opened)
        names.append(name)
        below = folder
    return "/".join(reversed(names))


def _search_for_path(opened: OpenFile) -> str | None:
    top = opened.above[0]
    mounts = [(f"{name}/", node) for name, node in top.content.items() if node.space is not top.space]
    for place, folder in (("", top), *mounts):
        if folder.space is opened.node.space:
            return next((path for path, node in walk(place, folder) if node is opened.node), None)
    return None
