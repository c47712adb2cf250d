"""The queue of log writes, which are merged into batches (group commit).

Invariants:

1. Writes happen one at a time, in the order in which the core requested them. Everything that queued up
   during one write goes into the next, with a single sync.
2. Later entries replace earlier ones at the same indexes (`core.storage`, invariant 3), even within one
   write.
3. A snapshot from the leader is written alone, and what follows it starts a new batch.
4. Acknowledgements are sent only when their write is durable, in write order.

Tests: `tests/raft/test_node_writes.py`.
"""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from wetware.base.native import mypyc_attr
from wetware.raft.core import HardState

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.raft.core import Entry, Message, Snapshot
    from wetware.raft.node.store import SnapshotWriter

__all__ = ["ActivateOwnSnapshot", "LoadSnapshot", "PersistRequest", "WriteQueue"]


@mypyc_attr(serializable=True)
@dataclass(slots=True)
class PersistRequest:
    """The Raft state and entries to persist, and the responses to deliver afterwards."""

    hard_state: HardState | None = None
    entries: list[Entry] = field(default_factory=list)
    snapshot: Snapshot | None = None
    responses: list[Message] = field(default_factory=list)


class ActivateOwnSnapshot:
    """A job that makes the log use a new snapshot, which this member has created and written to disk."""

    def __init__(self, file: SnapshotWriter) -> None:
        self.file = file


@mypyc_attr(serializable=True)
@dataclass(slots=True)
class LoadSnapshot:
    """A job that reads the log's snapshot, for a follower."""


class WriteQueue:
    """The queue of a member's pending log writes.

    Args:
        max_bytes: the approximate size of one write.
    """

    def __init__(self, *, max_bytes: int) -> None:
        self._max_bytes = max_bytes
        self._queue: deque[tuple[Message | ActivateOwnSnapshot | LoadSnapshot, int]] = (
            deque()
        )  # each with its size
        self.bytes = 0

    def __len__(self) -> int:
        return len(self._queue)

    def append(self, message: Message) -> None:
        """Queue a message that the core sent to its append thread."""
        size = sum([len(entry.data) for entry in message.entries])
        self._queue.append((message, size))
        self.bytes += size

    def add(self, work: ActivateOwnSnapshot | LoadSnapshot) -> None:
        """Queue a job that activates this member's new snapshot, or loads the stored one for a follower."""
        self._queue.append((work, 0))

    def take_next_write(self) -> PersistRequest | ActivateOwnSnapshot | LoadSnapshot | None:
        """Remove and return the next write, or None."""
        queue = self._queue
        if not queue:
            return None
        first, _ = queue[0]
        if isinstance(first, ActivateOwnSnapshot | LoadSnapshot):
            queue.popleft()
            return first
        save = PersistRequest()
        size = 0
        while queue:
            message, one = queue[0]
            if isinstance(message, ActivateOwnSnapshot | LoadSnapshot):
                break
            begun = save.responses or save.entries or save.hard_state is not None
            if begun and (message.snapshot is not None or size + one > self._max_bytes):
                break
            queue.popleft()
            self.bytes -= one
            size += one
            if message.term:
                save.hard_state = HardState(message.term, message.vote, message.commit)
            if message.snapshot is not None:
                save.snapshot = message.snapshot
            _append_or_overwrite_entries(save.entries, message.entries)
            save.responses += message.responses
            if save.snapshot is not None:
                break
        return save


def _append_or_overwrite_entries(entries: list[Entry], later: Sequence[Entry]) -> None:
    """Append the entries `later` to `entries`, replacing any entries at the same or higher indexes."""
    if later and entries:
        keep = max(later[0].index - entries[0].index, 0)
        del entries[keep:]
    entries += later
