"""The durable Raft log, which stores entries, hard state and snapshots and implements `Storage`.

Invariants:

1. `save` returns only when everything that it was given is on disk. If it raises, none of it was
   acknowledged. Each call is one write and one sync, and is atomic across a crash.
2. A new commit index alone is not worth a sync, so it is kept in memory and written with the next batch. The
   exception is one that commits a membership change: a member that applied the change and then forgot it
   could need the votes of nodes that were removed and no longer exist.
3. Acknowledged data is never silently lost. Damage is detected on opening or on reading, and raises an error.
4. There is one writer at a time.
5. The log's content is determined only by its records, in order (`replay`). An entry replaces those at its
   index and above, a restored snapshot replaces all entries, and a locally taken snapshot replaces none.

Tests: `tests/raft/test_log_durable.py` (against `MemoryStorage`), `test_log_crash.py` (a crash at every
operation), `test_log_damage.py` (bit flips, truncation, missing files), `test_log_disk.py` (full and failing
disks).
"""

from __future__ import annotations

import contextlib
import os
from dataclasses import dataclass
from typing import TYPE_CHECKING, Self

from wetware.errors import ClosedError, LocalError
from wetware.raft.core.errors import CompactedError, SnapshotOutOfDateError, UnavailableError
from wetware.raft.core.messages import (
    EMPTY_CONF_STATE,
    ConfState,
    Entry,
    EntryType,
    HardState,
    Snapshot,
)
from wetware.raft.log import snapshots
from wetware.raft.log.errors import DiskError, LogFullError, LogLockedError
from wetware.raft.log.files import FileSystem, Lock, OsFileSystem
from wetware.raft.log.index import EntryIndex
from wetware.raft.log.records import RECORD_HEADER_SIZE, Kind, Record, entry_records
from wetware.raft.log.replay import RecoveredLog, hard_state_record, replay, snapshot_record
from wetware.raft.log.segments import disk_error
from wetware.raft.log.snapshots import SnapshotFile

if TYPE_CHECKING:
    from collections.abc import Sequence
    from types import TracebackType

    from wetware.raft.log.segments import RecordLocation
    from wetware.raft.log.snapshots import SnapshotRef

__all__ = ["DurableLog", "LogConfig"]

_ENTRY_TYPES = {int(kind): kind for kind in EntryType}


@dataclass(frozen=True, slots=True, kw_only=True)
class LogConfig:
    """The size limits of a log, in bytes.

    Attributes:
        segment_size: the size limit of a segment file. A new file is started when the next batch would exceed
            the limit. Compaction frees whole segments.
        total_size: the limit on the combined size of the segments and the snapshot; 0 for no limit. Entries
            that would exceed the limit are refused.
        cache_size: the maximum total size of the recent entries that are cached in memory.
    """

    segment_size: int = 16 << 20
    total_size: int = 0
    cache_size: int = 16 << 20

    def __post_init__(self) -> None:
        if not 4096 <= self.segment_size <= 1 << 30:
            raise LocalError(f"segment_size must be between 4096 and 2**30, not {self.segment_size}")
        if self.total_size < 0 or self.cache_size < 0:
            raise LocalError("total_size and cache_size must not be negative")


@dataclass(slots=True)
class WriteBatch:
    """The data that one `save` writes.

    `prepare` builds the batch, `flush` writes it to disk, and `publish_batch` makes it visible to the core.
    The fields are internal to the log. After the flush, `locations` holds the disk locations of the records,
    and `ref` refers to the snapshot file.
    """

    hard_state: HardState
    records: list[Record]
    entries: Sequence[Entry] = ()
    snapshot: Snapshot | None = None
    restores: bool = False
    locations: Sequence[RecordLocation] = ()
    ref: SnapshotRef | None = None  # set before `flush` if the snapshot file was already written
    cleanup_error: DiskError | None = None  # set if an obsolete file could not be removed


class DurableLog:
    """A Raft member's log, stored in a directory. This class implements the core's `Storage` interface.

    It is not safe for concurrent use, except that `flush` may run in a thread while the core reads.

    Attributes:
        cut: the size in bytes of the torn, unacknowledged tail that was dropped on opening.
    """

    def __init__(self, fs: FileSystem, lock: Lock, config: LogConfig, found: RecoveredLog) -> None:
        self._fs = fs
        self._lock = lock
        self._config = config
        self._segments = found.segments
        self._index = found.index
        self._hard_state = self._stored_hard_state = found.hard_state
        self._snapshot = found.snapshot
        self._loaded = found.loaded  # cached for startup: reading it takes about a second per GiB
        self._conf_state = EMPTY_CONF_STATE if found.loaded is None else found.loaded.conf_state
        self._next_snapshot = found.next_snapshot
        self._closed = False
        self.cut = found.cut

    # opening and closing

    @classmethod
    def open(cls, where: str | os.PathLike[str] | FileSystem, config: LogConfig | None = None) -> Self:
        """Open the log in a directory, or create one if the directory is empty.

        Raises:
            CorruptLogError: acknowledged data is damaged or missing. Nothing was changed.
            DiskError: the disk failed.
            LogLockedError: another writer has the log open.
        """
        config = config or LogConfig()
        try:
            fs = OsFileSystem(where) if isinstance(where, str | os.PathLike) else where
            lock = fs.lock()
        except OSError as error:
            raise disk_error(f"opening the log in {str(where)!r}", error) from error
        try:
            found = replay(fs, segment_size=config.segment_size, cache_size=config.cache_size)
        except BaseException:
            lock.release()
            raise
        return cls(fs, lock, config, found)

    def close(self) -> None:
        """Write the commit index if it was not written yet; release the files, the lock and the cache."""
        if not self._closed:
            if self._hard_state != self._stored_hard_state:
                with contextlib.suppress(DiskError, LogLockedError):  # losing the commit index is safe
                    self.flush(WriteBatch(self._hard_state, [hard_state_record(self._hard_state)]))
            self._closed = True
            self._index.clear_cache()  # a stopped member can stay referenced long after its successor began
            self._segments.close()
            self._lock.release()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    # reading: the `Storage` interface

    def initial_state(self) -> tuple[HardState, ConfState]:
        """Return the hard state, and the membership that is recorded in the snapshot."""
        return self._hard_state, self._conf_state

    def first_index(self) -> int:
        """See `Storage.first_index`."""
        return self._index.first

    def last_index(self) -> int:
        """See `Storage.last_index`."""
        return self._index.last

    def term(self, index: int) -> int:
        """See `Storage.term`."""
        if index < self._index.before:
            raise CompactedError(
                f"index {index} was compacted away; the log starts after {self._index.before}"
            )
        if index > self._index.last:
            raise UnavailableError(f"index {index} is past the last entry, {self._index.last}")
        return self._index.term(index)

    def entries(self, low: int, high: int, max_size: int) -> Sequence[Entry]:
        """See `Storage.entries`.

        Raises:
            CompactedError: `low` was compacted away.
            UnavailableError: `high - 1` is past the last entry.
            CorruptLogError: an entry on disk fails its checksum.
            DiskError: the read failed.
        """
        index = self._index
        if low <= index.before:
            raise CompactedError(f"index {low} was compacted away; the log starts after {index.before}")
        if high > index.last + 1:
            raise UnavailableError(f"index {high - 1} is past the last entry, {index.last}")
        self._check_open()
        return index.entries(low, high, max_size, self._read)

    def _read(self, index: int) -> Entry:
        record = self._segments.read(self._index.location(index), self._index.size(index))
        return Entry(record.term, record.index, _ENTRY_TYPES[record.type], record.payload)

    def snapshot(self) -> Snapshot:
        """Read the current snapshot from disk. If there is none, return an empty one at index 0.

        Raises:
            CorruptLogError: the snapshot is damaged.
            DiskError: the read failed.
        """
        self._check_open()
        if self._snapshot is None:
            return Snapshot(0, 0, EMPTY_CONF_STATE)
        loaded, self._loaded = self._loaded, None
        if loaded is not None and loaded.index == self._snapshot.index:
            return loaded
        return snapshots.load(self._fs, self._segments.log_id, self._snapshot)

    @property
    def snapshot_index(self) -> int:
        """The last index that the current snapshot covers, or 0 if there is none."""
        return 0 if self._snapshot is None else self._snapshot.index

    @property
    def stored_commit(self) -> int:
        """The commit index that would be recovered after a restart.

        `initial_state` may return a higher commit index.
        """
        return self._stored_hard_state.commit

    @property
    def size(self) -> int:
        """The total bytes of the segments and the snapshot."""
        return self._segments.size + (0 if self._snapshot is None else self._snapshot.size)

    # writing

    def save(
        self,
        hard_state: HardState | None = None,
        entries: Sequence[Entry] = (),
        snapshot: Snapshot | None = None,
    ) -> None:
        """Atomically persist a snapshot from the leader, the entries that follow it, and the hard state.

        Callers can ignore the core's `must_sync`: if only the commit index has changed, nothing is written.

        Args:
            hard_state: the new hard state; None if it has not changed.
            entries: consecutive entries. They replace any stored entries at the same or higher indexes.
            snapshot: replaces the whole log.

        Raises:
            LocalError: the entries would leave a gap. Nothing was written.
            SnapshotOutOfDateError: the current snapshot is at least as recent. Nothing was written.
            LogFullError: the configured size is reached. Nothing was written; compact and retry.
            DiskError: no part of this write is acknowledged, and the log accepts no more appends.
            LogLockedError: another writer has taken over.
        """
        step = self.prepare(hard_state, entries, snapshot)
        self.flush(step)
        self.publish_batch(step)

    def prepare(
        self,
        hard_state: HardState | None = None,
        entries: Sequence[Entry] = (),
        snapshot: Snapshot | None = None,
    ) -> WriteBatch:
        """Validate a write without changing anything. This is the first of the three phases of `save`.

        The phases let a program that must not block run the second one in a thread::

            step = log.prepare(hard_state, entries, snapshot)
            await asyncio.to_thread(log.flush, step)
            log.publish_batch(step)

        No other save, compaction or snapshot may happen in between, but the core may read.
        """
        self._check_open()
        before, last = self._index.before, self._index.last
        if snapshot is not None:
            if snapshot.index <= self.snapshot_index:
                raise SnapshotOutOfDateError(
                    f"the snapshot at {snapshot.index} is not newer than the one at {self.snapshot_index}"
                )
            before = last = snapshot.index
        if entries and entries[0].index <= before:
            entries = entries[before + 1 - entries[0].index :]
        appended = entry_records(entries, last)
        state = self._hard_state if hard_state is None else hard_state
        if state.term:
            # With asynchronous writes, a snapshot may have been taken beyond the queued commit index.
            covered = before if snapshot else self.snapshot_index
            if covered > state.commit:
                state = state._replace(commit=covered)
        end = entries[-1].index if entries else last
        if state.commit > end:
            raise LocalError(f"commit index {state.commit} is past the last entry, {end}")
        records = self._hard_state_records(state, alone=not entries and snapshot is None)
        records += appended
        if entries:
            self._check_total_size_limit(records)
        return WriteBatch(state, records, entries, snapshot, restores=snapshot is not None)

    def hard_state_needs_write(self, hard_state: HardState) -> bool:
        """Return whether this hard state needs a write of its own when there are no entries to write.

        A change of only the commit index is not written, unless it commits a membership change (invariant 2
        in the module docstring).
        """
        return bool(self._hard_state_records(hard_state, alone=True))

    def _hard_state_records(self, state: HardState, *, alone: bool) -> list[Record]:
        stored = self._stored_hard_state
        if state == stored:
            return []
        if alone and state[:2] == stored[:2] and not self._index.has_conf_change(stored.commit, state.commit):
            return []
        return [hard_state_record(state)]

    def _check_total_size_limit(self, records: Sequence[Record]) -> None:
        allowed = self._config.total_size
        if not allowed:
            return
        used = self.size + sum(RECORD_HEADER_SIZE + len(record.payload) for record in records)
        if used > allowed:
            raise LogFullError(
                f"the log would grow to {used} bytes (maximum {allowed}): take a snapshot and "
                f"compact it, or raise total_size",
                limit="total_size",
                used=used,
                allowed=allowed,
            )

    def flush(self, step: WriteBatch) -> None:
        """Write a prepared batch to disk. This is the second phase of `save`, and raises the same errors."""
        self._check_open()
        try:
            self._lock.check()
        except OSError as error:
            raise disk_error("checking the writer lock", error) from error
        records = step.records
        if step.snapshot is not None:
            self._segments.check()
            if step.ref is None:
                file = self._new_snapshot(step.snapshot)
                file.write(step.snapshot.data)
                step.ref = file.finish()
            kind = Kind.RESTORE if step.restores else Kind.SNAPSHOT
            records = [snapshot_record(kind, step.ref), *records]
        if records:
            step.locations = self._segments.append(records, self._segment_preamble_records)
        if step.ref is not None and self._snapshot is not None:
            try:  # done in this phase because it takes 0.1 s per GiB
                snapshots.remove_other_snapshots(self._fs, [self._snapshot.name], step.ref)
            except DiskError as error:
                step.cleanup_error = error

    def _new_snapshot(self, snapshot: Snapshot) -> SnapshotFile:
        sequence, self._next_snapshot = self._next_snapshot, self._next_snapshot + 1
        return SnapshotFile(self._fs, self._segments.log_id, sequence, snapshot)

    def _segment_preamble_records(self) -> list[Record]:
        records = [hard_state_record(self._stored_hard_state)]
        if self._snapshot is not None:
            records.append(snapshot_record(Kind.SNAPSHOT, self._snapshot))
        return records

    def publish_batch(self, step: WriteBatch) -> None:
        """Make a flushed batch visible to the core. This is the third phase of `save`.

        Raises:
            DiskError: an obsolete file could not be removed. The batch itself is durable.
        """
        self._hard_state = step.hard_state
        if step.locations:
            self._stored_hard_state = step.hard_state
        if step.ref is not None and step.snapshot is not None:
            self._snapshot, self._conf_state = step.ref, step.snapshot.conf_state
            if step.restores:
                self._index = EntryIndex(step.ref.index, step.ref.term, cache_size=self._config.cache_size)
        locations = step.locations[
            len(step.locations) - len(step.entries) :
        ]  # the entries come last in their batch
        self._index.extend(step.entries, locations)
        if step.restores:
            self._drop_obsolete_segments()
        if step.cleanup_error is not None:
            raise step.cleanup_error

    # local snapshots and compaction

    def create_snapshot(self, index: int, conf_state: ConfState, data: bytes) -> Snapshot:
        """Persist the state machine's state as of `index`. The entries stay until `compact`.

        Args:
            index: an applied index.
            conf_state: the membership at that index.
            data: the serialized state.

        Raises:
            SnapshotOutOfDateError: the current snapshot is at least as recent.
            CompactedError: `index` was compacted away.
            UnavailableError: `index` is past the last entry.
            DiskError: the snapshot was not written. The previous one is intact.
        """
        file = self.begin_snapshot(index, conf_state)
        file.write(data)
        file.finish()
        step = self.prepare_snapshot(file)
        self.flush(step)
        self.publish_batch(step)
        return file.snapshot._replace(data=data)

    def begin_snapshot(self, index: int, conf_state: ConfState) -> SnapshotFile:
        """Create the file for a snapshot at `index`.

        The log remains usable while the caller writes the file. Pass the finished file to `prepare_snapshot`.

        Raises:
            SnapshotOutOfDateError, CompactedError, UnavailableError: as for `create_snapshot`.
        """
        self._check_open()
        self._check_newer_than_snapshot(index)
        return self._new_snapshot(Snapshot(index, self.term(index), conf_state))

    def prepare_snapshot(self, file: SnapshotFile) -> WriteBatch:
        """Return a batch that makes a finished snapshot file current, for `flush` and `publish_batch`.

        Raises:
            SnapshotOutOfDateError: a newer snapshot has arrived from the leader meanwhile.
        """
        self._check_open()
        index = file.snapshot.index
        self._check_newer_than_snapshot(index)
        # An applied entry is committed, even if the log has not been given that commit index yet.
        state = self._hard_state._replace(commit=max(self._hard_state.commit, index))
        records = self._hard_state_records(state, alone=False)
        return WriteBatch(state, records, snapshot=file.snapshot, ref=file.ref)

    def _check_newer_than_snapshot(self, index: int) -> None:
        if index <= self.snapshot_index:
            raise SnapshotOutOfDateError(f"a snapshot at {self.snapshot_index} is already stored")

    def compact(self, index: int) -> None:
        """Drop the entries up to and including `index`, and remove the files that are no longer needed.

        Raises:
            CompactedError: the entries were already dropped.
            LocalError: no snapshot covers the entries.
            DiskError: a file could not be removed. The log is intact.
        """
        self._check_open()
        if index <= self._index.before:
            raise CompactedError(f"the log is already compacted up to index {self._index.before}")
        if index > self.snapshot_index:
            raise LocalError(
                f"the snapshot covers entries up to {self.snapshot_index}, not {index}: take a newer "
                "snapshot first"
            )
        self._index.drop_through(index)
        self._drop_obsolete_segments()

    def _drop_obsolete_segments(self) -> None:
        index = self._index
        needed = (
            index.location(index.first).sequence
            if index.last >= index.first
            else self._segments.newest_segment_number
        )
        self._segments.drop_before(needed)

    def _check_open(self) -> None:
        if self._closed:
            raise ClosedError("the log has been closed: open it again")
