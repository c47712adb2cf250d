"""The log interface that a member uses, implemented by `wetware.raft.log` and by `MemoryLog`.

A write has three phases: `prepare`, `flush` and `publish_batch` (see `DurableLog.prepare`). Only `flush`
does I/O, and it may run in a thread.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Protocol

from wetware.raft.core import MemoryStorage, Snapshot
from wetware.raft.core.errors import SnapshotOutOfDateError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.raft.core import ConfState, Entry, HardState

__all__ = ["MemoryLog", "SnapshotWriter", "Store"]


class SnapshotWriter(Protocol):
    """A snapshot that is being written. Each method does I/O, and raises a `DiskError` if that fails.

    Attributes:
        snapshot: the snapshot without its data.
    """

    snapshot: Snapshot

    def write(self, data: bytes | memoryview) -> None:
        """Write the next chunk."""
        ...

    def finish(self) -> object:
        """Make the snapshot durable."""
        ...

    def abandon(self) -> None:
        """Remove the partially written snapshot."""
        ...


class Store(Protocol):
    """A member's log: the read methods of `core.Storage`, plus the methods that write."""

    def initial_state(self) -> tuple[HardState, ConfState]: ...
    def entries(self, low: int, high: int, max_size: int) -> Sequence[Entry]: ...
    def term(self, index: int) -> int: ...
    def first_index(self) -> int: ...
    def last_index(self) -> int: ...
    def snapshot(self) -> Snapshot: ...

    @property
    def snapshot_index(self) -> int:
        """The last index that the snapshot covers, or 0 if there is none."""
        ...

    def prepare(
        self,
        hard_state: HardState | None = None,
        entries: Sequence[Entry] = (),
        snapshot: Snapshot | None = None,
    ) -> Any:
        """Validate a write, and return a batch to pass to `flush` and `publish_batch`."""
        ...

    def hard_state_needs_write(self, hard_state: HardState) -> bool:
        """Return whether a hard state must be written even if there are no entries."""
        ...

    def begin_snapshot(self, index: int, conf_state: ConfState) -> SnapshotWriter:
        """Start writing a local snapshot. Other writes to the log may continue in the meantime."""
        ...

    def prepare_snapshot(self, file: Any) -> Any:
        """Return a batch that makes a finished snapshot current, for `flush` and `publish_batch`."""
        ...

    def flush(self, step: Any) -> None:
        """Make a prepared batch durable. This may be called in a thread."""
        ...

    def publish_batch(self, step: Any) -> None:
        """Make a flushed batch visible to the Raft core."""
        ...

    def compact(self, index: int) -> None:
        """Drop the entries up to an index that the snapshot covers."""
        ...

    def close(self) -> None:
        """Close the log."""
        ...


@dataclass(frozen=True, slots=True)
class _PreparedWrite:
    hard_state: HardState | None = None
    entries: Sequence[Entry] = ()
    snapshot: Snapshot | None = None
    taken: Snapshot | None = None


class _MemorySnapshot:
    """A snapshot in memory; see `SnapshotWriter`."""

    def __init__(self, snapshot: Snapshot) -> None:
        self.snapshot = snapshot
        self._chunks: list[bytes | memoryview] = []

    def write(self, data: bytes | memoryview) -> None:
        self._chunks.append(data)

    def finish(self) -> None:
        self.snapshot = self.snapshot._replace(data=b"".join(self._chunks))

    def abandon(self) -> None:
        self._chunks.clear()


class MemoryLog(MemoryStorage):
    """An in-memory log for guests and tests. Its content is lost when the process ends.

    A member that has lost its log must never rejoin under the same id. Add it as a new member instead.
    """

    __slots__ = ()

    @property
    def snapshot_index(self) -> int:
        """See `Store.snapshot_index`."""
        return self.snapshot().index

    def prepare(
        self,
        hard_state: HardState | None = None,
        entries: Sequence[Entry] = (),
        snapshot: Snapshot | None = None,
    ) -> _PreparedWrite:
        """See `Store.prepare`."""
        return _PreparedWrite(hard_state, entries, snapshot)

    def hard_state_needs_write(self, hard_state: HardState) -> bool:
        """See `Store.hard_state_needs_write`."""
        return hard_state[:2] != self.initial_state()[0][:2]

    def begin_snapshot(self, index: int, conf_state: ConfState) -> _MemorySnapshot:
        """See `Store.begin_snapshot`."""
        self._check_newer_than_snapshot(index)
        return _MemorySnapshot(Snapshot(index, self.term(index), conf_state))

    def prepare_snapshot(self, file: _MemorySnapshot) -> _PreparedWrite:
        """See `Store.prepare_snapshot`."""
        self._check_newer_than_snapshot(file.snapshot.index)
        return _PreparedWrite(taken=file.snapshot)

    def _check_newer_than_snapshot(self, index: int) -> None:
        if index <= self.snapshot_index:
            raise SnapshotOutOfDateError(f"a snapshot at {self.snapshot_index} is already stored")

    def flush(self, step: Any) -> None:
        """Do nothing: this log is not durable."""

    def publish_batch(self, step: _PreparedWrite) -> None:
        """See `Store.publish_batch`."""
        if step.taken is not None:
            index, _, conf_state, data = step.taken
            self.create_snapshot(index, conf_state, data)
            state, _ = self.initial_state()
            # An applied entry is committed, even if the log has not been given that commit index yet.
            self.set_hard_state(state._replace(commit=max(state.commit, index)))
            return
        if step.hard_state is not None:
            self.set_hard_state(step.hard_state)
        if step.snapshot is not None:
            self.apply_snapshot(step.snapshot)
        self.append(step.entries)

    def close(self) -> None:
        """See `Store.close`."""
