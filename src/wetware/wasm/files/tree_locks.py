"""The advisory locks on in-memory files (`file_tree.py`)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple, NoReturn

from wetware.wasm.common import abi
from wetware.wasm.files.file_nodes import Node, OpenFile
from wetware.wasm.files.file_types import ENOLCK, UNLOCKED, WRITE_LOCK, FileError, FileUser

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["TreeLocks"]

_MAX_RANGES: Final = 4096
"""The maximum number of locked ranges in one file. Each call scans them all."""
_RANGE_BYTES: Final = 192
_UNBOUNDED: Final = 1 << 64
_MAX_FILE_BYTES: Final = 1 << 63


class _Range(NamedTuple):
    user: FileUser | None
    kind: int
    start: int
    end: int


class _OpenFiles(dict[int, OpenFile]):
    __slots__ = ()

    def __missing__(self, _descriptor: int) -> NoReturn:
        raise FileError(abi.EIO)  # a subprocess can make a last call after the tree has been released


class TreeLocks:
    """The base of `FileTree` that holds its open files and their locks. No method waits."""

    __slots__ = ("_open", "_ranges", "_reserve")

    def __init__(self, reserve: Callable[[int], bool]) -> None:
        self._reserve = reserve
        self._open = _OpenFiles()
        self._ranges: dict[Node, list[_Range]] = {}

    def lock_file(self, descriptor: int, kind: int) -> None:
        """Take or release a lock like `flock`."""
        opened = self._open[descriptor]
        opened.lock = UNLOCKED  # as on Linux, a failed conversion loses the old lock
        held = {each.lock for each in self._open.values() if each.node is opened.node} - {UNLOCKED}
        if kind != UNLOCKED and held and WRITE_LOCK in (kind, *held):
            raise FileError(abi.EAGAIN)
        opened.lock = kind

    def lock_range(self, descriptor: int, kind: int, start: int, length: int) -> None:
        """Lock or unlock bytes like `F_SETLK`. Length 0 means an unbounded range."""
        if kind != UNLOCKED and self.conflicting_lock(descriptor, kind, start, length) != UNLOCKED:
            raise FileError(abi.EAGAIN)
        opened, end = self._open[descriptor], start + length if length else _UNBOUNDED
        ranges = [] if kind == UNLOCKED else [_Range(opened.user, kind, start, end)]
        for each in self._ranges.get(opened.node, ()):
            if each.user is not opened.user or each.end <= start or end <= each.start:
                ranges.append(each)
                continue
            if each.start < start:
                ranges.append(_Range(each.user, each.kind, each.start, start))
            if end < each.end:
                ranges.append(_Range(each.user, each.kind, end, each.end))
        self._set_ranges(opened.node, ranges)

    def conflicting_lock(self, descriptor: int, kind: int, start: int, length: int) -> int:
        """Return the kind of another process's conflicting lock, or `UNLOCKED`."""
        opened, end = self._open[descriptor], start + length if length else _UNBOUNDED
        for each in self._ranges.get(opened.node, ()):
            overlaps = each.start < end and start < each.end
            if overlaps and each.user is not opened.user and WRITE_LOCK in (kind, each.kind):
                return each.kind
        return UNLOCKED

    def own_ranges(self, descriptor: int) -> list[tuple[int, int, int]]:
        """Return the kind, start and length of each range that an open file's process has locked in it."""
        opened = self._open[descriptor]
        return [
            (each.kind, each.start, 0 if each.end == _UNBOUNDED else each.end - each.start)
            for each in self._ranges.get(opened.node, ())
            if each.user is opened.user and each.start < _MAX_FILE_BYTES
        ]

    def _unlock_ranges(self, closed: OpenFile) -> None:
        if ranges := self._ranges.get(closed.node):
            self._set_ranges(closed.node, [each for each in ranges if each.user is not closed.user])

    def _set_ranges(self, node: Node, ranges: list[_Range]) -> None:
        more = (len(ranges) - len(self._ranges.get(node, ()))) * _RANGE_BYTES
        if len(ranges) > _MAX_RANGES or (more and not self._reserve(more) and more > 0):
            raise FileError(ENOLCK)
        self._ranges[node] = ranges
        if not ranges:
            del self._ranges[node]
