"""Finds the in-memory files that a snippet has written, and serves their content for its result.

The content is read from the files themselves. A file is copied only if it changes before it has been sent:
once for all of its names, and at the process's expense.
"""

from __future__ import annotations

from bisect import bisect_right
from typing import TYPE_CHECKING, Final

from wetware.wasm.buffers import copy_range
from wetware.wasm.files.file_types import MAX_PATH_BYTES, MAX_TRANSFER_BYTES, FileError
from wetware.wasm.files.tree_paths import walk
from wetware.wasm.wasi import abi

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from wetware.wasm.files.file_nodes import Node

__all__ = ["ChangedFiles"]

_MIN_PRUNED_STATES: Final = 1024


def _state(path: str, node: Node) -> int:
    return hash((path, node.inode, node.version))  # the path itself can take many times an entry's charge


class ChangedFiles:
    """The changes to the files below `top`. `reserve` is that of `FileTree`.

    Attributes:
        possible: Whether the tree has been modified since the last `take`.
        unsent: The files for which `preserve` must be called before their content changes.
    """

    __slots__ = (
        "_copies",
        "_files",
        "_known",
        "_prune_at",
        "_reserve",
        "_starts",
        "_top",
        "possible",
        "unsent",
    )

    def __init__(self, top: Node, reserve: Callable[[int], bool]) -> None:
        self._top, self._reserve = top, reserve
        self.possible = False
        self.unsent: set[Node] = set()
        self._known: set[int] = set()
        self._prune_at = _MIN_PRUNED_STATES
        self._files: list[Node] = []
        self._starts = [0]  # of each file in the concatenated content, and then its end
        self._copies: dict[Node, bytes] = {}

    def mark_unchanged(self, path: str, node: Node) -> None:
        """Leave a file out of the next result, unless it changes."""
        self._known.add(_state(path, node))
        if len(self._known) > self._prune_at:  # or adding and removing files in a loop would fill the set
            current = {_state(*each) for each in walk("", self._top, strict=False)}
            self._known &= current
            self._prune_at = 2 * len(current) + _MIN_PRUNED_STATES

    def mark_all_unchanged(self) -> None:
        """Like `mark_unchanged`, for all files."""
        self._known, self.possible = {_state(*each) for each in walk("", self._top, strict=False)}, False

    def take(self) -> Iterator[tuple[str, int]]:
        """Yield the path and size of each file written since the last call. Raises `FileError`."""
        self.mark_sent(self.size)
        if not self.possible:
            return
        self.possible = False
        before, self._known = self._known, set()
        for path, node in walk("", self._top, strict=False):
            if node.kind == abi.FILETYPE_REGULAR or len(path) > MAX_PATH_BYTES:
                self._known.add(state := _state(path, node))
                if state not in before:
                    if len(path) > MAX_PATH_BYTES:  # a restored one would end each later interpreter too
                        raise FileError(abi.ENAMETOOLONG)
                    if node.content:
                        self.unsent.add(node)
                        self._files.append(node)
                        self._starts.append(self.size + len(node.content))
                    yield path, len(node.content)

    @property
    def size(self) -> int:
        """The size of the concatenated content."""
        return self._starts[-1]

    def preserve(self, node: Node) -> None:
        """Copy a file of `unsent`. Raises `FileError` if the copy exceeds the memory limit."""
        if not self._reserve(len(node.content)):
            raise FileError(abi.ENOSPC)
        self.unsent.remove(node)
        self._copies[node] = bytes(node.content)

    def read(self, start: int) -> bytes:
        """Return a chunk of the concatenated content of the files that `take` has listed."""
        parts, at, end = [], bisect_right(self._starts, start) - 1, start + MAX_TRANSFER_BYTES
        while at < len(self._files) and (first := self._starts[at]) < end:
            node = self._files[at]
            parts.append(copy_range(self._copies.get(node, node.content), max(0, start - first), end - first))
            at += 1
        return b"".join(parts)

    def mark_sent(self, end: int) -> None:
        """Record that the content has been sent up to an offset, and release it if that is its end."""
        if self._files and end >= self.size:
            self._reserve(-sum(map(len, self._copies.values())))
            self.unsent, self._files, self._starts, self._copies = set(), [], [0], {}
