"""Applies the owner's permissions to read and write in-memory files to the `python` command, as to all tools.

They are not a boundary, because every process can change them. Snippets are exempt: a resumed session must
reopen its files whatever their modes have become.
"""

from __future__ import annotations

import stat
from typing import TYPE_CHECKING

from wetware.wasm.common import abi
from wetware.wasm.files.file_tree import FileTree
from wetware.wasm.files.file_types import CREATE, EXCLUSIVE, TRUNCATE, FileError
from wetware.wasm.files.tree_paths import resolve

if TYPE_CHECKING:
    from wetware.wasm.files.file_nodes import Node
    from wetware.wasm.files.open_files import Descriptor

__all__ = ["check_entry", "check_open"]


def _find(at: Descriptor, path: str, *, follow: bool) -> tuple[list[Node], Node | None]:
    """Return a path's folders and its node, or neither if no check applies."""
    if isinstance(at.files, FileTree):
        try:
            above, _, node = resolve(at.files.get_open_file(at.number), path, follow=follow)
        except FileError:  # the call itself reports that
            return [], None
        return above, node
    return [], None


def _require(node: Node, bits: int) -> None:
    if bits & ~node.mode:
        raise FileError(abi.EACCES)


def check_open(at: Descriptor, lookup: int, path: str, flags: int, *, read: bool, write: bool) -> None:
    """Raise `FileError` if a file may not be opened. The arguments are those of `FileTree.open`."""
    is_exclusive = flags & CREATE and flags & EXCLUSIVE
    above, node = _find(at, path, follow=bool(lookup) and not is_exclusive)
    if node is None:
        if above and flags & CREATE:
            _require(above[-1], stat.S_IWUSR)
    elif not is_exclusive:
        _require(node, stat.S_IRUSR * read | stat.S_IWUSR * bool(write or flags & TRUNCATE))


def check_entry(at: Descriptor, path: str, *, exists: bool | None) -> None:
    """Raise `FileError` if a name may not be added to or removed from its folder.

    If the name's presence differs from `exists`, the call has another error to report.
    """
    above, node = _find(at, path.rstrip("/"), follow=False)
    if above and exists in (None, node is not None):
        _require(above[-1], stat.S_IWUSR)
