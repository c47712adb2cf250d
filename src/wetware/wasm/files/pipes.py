"""Pipes. Each pipe is a node in the file tree (`file_tree.py`).

Invariants:

1. Any number of processes may wait for a pipe. Each change wakes them all.
2. Unread bytes count as the root process's memory.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.wasm.common.buffers import copy_range
from wetware.wasm.files.file_types import FileUser

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.wasm.files.file_nodes import Node, OpenFile
    from wetware.wasm.streams.waker import Waker

__all__ = ["CAPACITY_BYTES", "Pipes"]

CAPACITY_BYTES: Final = 64 * 1024
ATOMIC_WRITE_BYTES: Final = 4096
"""`PIPE_BUF`. A pipe is writable only if this much fits, so that threads' short writes do not interleave."""


class Pipes:
    """The open ends of one tree's pipes. Callers hold the tree's lock.

    Args:
        reserve: See `FileTree`.

    Attributes:
        unwatched: The pipes that no component has. Their changes need not wake any guest's event loop.
    """

    __slots__ = ("_changes", "_ends", "_reserve", "_waiting", "_watchers", "unwatched")

    def __init__(self, reserve: Callable[[int], bool]) -> None:
        self._reserve = reserve
        self._ends: dict[Node, tuple[set[OpenFile], set[OpenFile]]] = {}  # readers and writers
        self._changes = 0
        self._waiting: dict[Node, set[Waker]] = {}
        self._watchers: dict[FileUser, Waker] = {}
        self.unwatched: set[Node] = set()

    def count(self, opened: OpenFile, change: int) -> None:
        """Record that a pipe's end was opened (1) or closed (-1)."""
        node = opened.node
        readers, writers = self._ends.setdefault(node, (set(), set()))
        for ends, belongs in ((readers, opened.reads), (writers, opened.writes)):
            if belongs:
                (ends.add if change > 0 else ends.discard)(opened)
        if readers and writers:
            for each in readers | writers:
                each.awaits_peer = False
        self.notify(node)
        if not readers and not writers:
            del self._ends[node]
            self.take(node, len(node.content))  # the next user of a named pipe must not get these bytes
            self.unwatched.discard(node)

    def is_connected(self, opened: OpenFile) -> bool:
        """Return whether the other end of a pipe is open, or has yet to be opened."""
        ends = self._ends.get(opened.node)
        return ends is not None and (opened.awaits_peer or bool(ends[not opened.writes]))

    def is_ready(self, waker: Waker, opened: OpenFile, *, writes: bool) -> bool:
        """Return whether a read or write would not wait. Otherwise, wake `waker` when the pipe changes."""
        size = len(opened.node.content)
        if writes:
            transfers = (
                opened.writes and not opened.awaits_peer and size <= CAPACITY_BYTES - ATOMIC_WRITE_BYTES
            )
        else:
            transfers = opened.reads and size > 0
        if transfers or not self.is_connected(opened):
            return True
        self.wait(waker, opened.node)
        return False

    def take(self, node: Node, limit: int) -> bytes:
        """Remove and return a pipe's oldest bytes."""
        if content := copy_range(node.content, 0, limit):
            del node.content[:limit]
            node.trim()
            node.space.used -= len(content)
            self._reserve(-len(content))
            if len(node.content) <= CAPACITY_BYTES - ATOMIC_WRITE_BYTES:  # or a writer would wake in vain
                self.notify(node)
        return content

    def put(self, node: Node, content: bytes) -> bool:
        """Add bytes to a pipe. Return False if the memory limit refuses them."""
        if not self._reserve(len(content)):
            return False
        node.space.used += len(content)
        node.content += content
        self.notify(node)
        return True

    def wait(self, waker: Waker, node: Node) -> None:
        """Wake a process when a pipe changes."""
        self._waiting.setdefault(node, set()).add(waker)

    def notify(self, node: Node) -> None:
        """Record that a pipe has changed."""
        for waker in self._waiting.pop(node, ()):
            waker.wake()
        if node not in self.unwatched:
            self._changes += 1
            while self._watchers:
                self._watchers.popitem()[1].wake()

    def prune(self, node: Node) -> None:
        """Make a pipe's waiters register again, or processes that were killed in a wait would accumulate."""
        if len(self._waiting.get(node, ())) > 1:
            self.notify(node)

    def poll_activity(self, waker: Waker, user: FileUser) -> bool:
        """Return whether any pipe has changed since the process's last call.

        If none has, the process is woken when one changes.
        """
        had_activity, user.pipe_changes = user.pipe_changes != self._changes, self._changes
        if self._ends and not had_activity:
            self._watchers[user] = waker
        return had_activity

    def forget(self, user: FileUser) -> None:
        """Stop waking a subprocess that has ended."""
        self._watchers.pop(user, None)

    def release(self) -> None:
        """Empty and disconnect all pipes, because the root process has ended."""
        while self._ends:
            node = self._ends.popitem()[0]
            node.content = bytearray()
            self.notify(node)
