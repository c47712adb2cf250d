"""Applies the owner's permissions to read and write in-memory files to the `python` command, as to all tools.

They are not a boundary, because every process can change them. Snippets are exempt: a resumed session must
reopen its files whatever their modes have become.
"""

from __future__ import annotations

import stat
from typing import TYPE_CHECKING

from wetware.wasm.files.file_tree import FileTree
from wetware.wasm.files.file_types import FileError
from wetware.wasm.files.tree_paths import resolve
from wetware.wasm.wasi import abi

if TYPE_CHECKING:
    from wetware.wasm.caller import Caller
    from wetware.wasm.files.file_nodes import Node
    from wetware.wasm.wasi2.descriptors import Descriptor

__all__ = ["check_entry", "check_open"]


def _find(caller: Caller, at: Descriptor, path: str, *, follow: bool) -> tuple[list[Node], Node | None]:
    """Return a path's folders and its node, or neither if no check applies."""
    if (view := caller.handles.shared) is not None and not view.is_root and isinstance(at.files, FileTree):
        try:
            above, _, node = resolve(at.files.get_open_file(at.number), path, follow=follow)
        except FileError:  # the call itself reports that
            return [], None
        return above, node
    return [], None


def _require(node: Node, bits: int) -> None:
    if bits & ~node.mode:
        raise FileError(abi.EACCES)


def check_open(caller: Caller, at: Descriptor, path: str, flags: frozenset[str]) -> None:
    """Raise `FileError` if a file may not be opened. `flags` has all three kinds of flags of `open-at`."""
    is_exclusive = "create" in flags and "exclusive" in flags
    above, node = _find(caller, at, path, follow="symlink-follow" in flags and not is_exclusive)
    if node is None:
        if above and "create" in flags:
            _require(above[-1], stat.S_IWUSR)
    elif not is_exclusive:
        _require(node, stat.S_IRUSR * ("read" in flags) | stat.S_IWUSR * bool(flags & {"write", "truncate"}))


def check_entry(caller: Caller, at: Descriptor, path: str, *, exists: bool | None) -> None:
    """Raise `FileError` if a name may not be added to or removed from its folder.

    If the name's presence differs from `exists`, the call has another error to report.
    """
    above, node = _find(caller, at, path.rstrip("/"), follow=False)
    if above and exists in (None, node is not None):
        _require(above[-1], stat.S_IWUSR)
