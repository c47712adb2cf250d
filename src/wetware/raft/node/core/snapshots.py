"""Schedules the writes to a member's log, and decides when snapshots are taken, sent and dropped.

Invariants:

1. A snapshot is taken when the log has grown by `snapshot_bytes` since the last one, or by the last one's
   size if that is larger. This keeps snapshot writes proportional to entry writes.
2. A follower that needs a snapshot gets the stored one if that includes all current members, since a follower
   ignores a snapshot that does not include it. Otherwise a new one is taken. It is cached in memory while
   followers request it.
3. Compaction retains some entries before the snapshot, for followers that are slightly behind.
4. At most one snapshot is taken at a time. It is written in chunks that alternate with entry writes, so
   neither the event loop nor any other write waits for all of it.
5. A commit index alone is not written (`durable`, invariant 2), but included in the next write. If it later
   needs a write of its own, that happens at the next tick.
6. If a snapshot cannot be taken or written, the error is reported and the log is kept. Only space is lost.

Tested in `tests/raft/test_node_writes.py`.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from wetware.base.native import mypyc_attr
from wetware.errors import InternalError
from wetware.raft.core import HardState, Snapshot
from wetware.raft.core.errors import CompactedError, SnapshotOutOfDateError, UnavailableError
from wetware.raft.log.errors import DiskError
from wetware.raft.node.core.writes import ActivateOwnSnapshot, LoadSnapshot, PersistRequest, WriteQueue

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from wetware.raft.core import ConfState, Message
    from wetware.raft.node.options import Options
    from wetware.raft.node.store import SnapshotWriter, Store

__all__ = ["LogWrites", "RestoreSnapshot", "TakeSnapshot", "WriteJob"]

_SNAPSHOT_CACHE_TICKS = 200
"""The number of ticks for which a snapshot stays cached after a follower has requested it."""
_MAX_WRITE_BYTES = 4 << 20
_UNKNOWN_SIZE = float("inf")


@mypyc_attr(native_class=False)
@dataclass(frozen=True, slots=True)
class RestoreSnapshot:
    """A job that restores the state machine from a snapshot."""

    snapshot: Snapshot


@mypyc_attr(native_class=False)
@dataclass(frozen=True, slots=True)
class TakeSnapshot:
    """A job that takes a snapshot of the state machine."""


class SnapshotChunk:
    """A job that writes the next chunk of a snapshot, or finishes the file if `data` is None."""

    def __init__(self, file: SnapshotWriter, data: bytes | memoryview | None) -> None:
        self.file = file
        self.data = data


class WriteJob:
    """A write to the log.

    Attributes:
        light: whether the job only updates the commit index. The log does not write such an update unless
            there is other data to write, so `run` can be skipped.
        size: the size of the entries in bytes, or infinity if the job does more than write entries.
        partial: whether the job writes a chunk of a snapshot.
        failure: the error from writing a snapshot chunk, which is not fatal for the member.
    """

    __slots__ = ("_store", "failure", "light", "loaded", "partial", "size", "step", "work")

    def __init__(
        self,
        store: Store,
        work: PersistRequest | ActivateOwnSnapshot | LoadSnapshot | SnapshotChunk,
        step: Any,
        *,
        light: bool = False,
        size: float = _UNKNOWN_SIZE,
    ) -> None:
        self._store = store
        self.light = light
        self.size = size
        self.work = work
        self.step = step
        self.loaded: Snapshot | None = None
        self.partial = isinstance(work, SnapshotChunk)
        self.failure: DiskError | None = None

    def run(self) -> None:
        """Perform the disk I/O. This may be called in a thread.

        Raises:
            DiskError, CorruptLogError, LogLockedError: the member cannot continue.
        """
        work = self.work
        if isinstance(work, SnapshotChunk):
            try:
                if work.data is None:
                    work.file.finish()
                else:
                    work.file.write(work.data)
            except DiskError as error:
                self.failure = error
        elif self.step is None:
            self.loaded = self._store.snapshot()
        else:
            self._store.flush(self.step)


class _SnapshotInProgress:
    """A snapshot that is being written."""

    def __init__(self, index: int, conf_state: ConfState, pieces: Iterator[bytes | memoryview]) -> None:
        self.index = index
        self.conf_state = conf_state
        self.pieces = pieces
        self.file: SnapshotWriter | None = None


class LogWrites:
    """Manages the writes to one member's log, and the member's snapshots.

    Args:
        store: the log.
        options: the member's settings.
        report: called with background problems, for the operator.
    """

    def __init__(
        self, store: Store, options: Options, report: Callable[[str, BaseException | None], None]
    ) -> None:
        self.store = store
        self._options = options
        self._report = report
        self._queue = WriteQueue(max_bytes=_MAX_WRITE_BYTES)
        self._requested_hard_state = store.initial_state()[0]
        self._commit: Message | None = None
        self._taking_snapshot = False
        self._snapshot_in_progress: _SnapshotInProgress | None = None
        self._snapshot_has_yielded = False  # whether the snapshot has just yielded to another write
        self._follower_needs_snapshot = False
        self._cached_snapshot: Snapshot | None = None
        self._cache_idle_ticks = 0
        self._bytes_since_snapshot = 0
        self._last_snapshot_bytes = self._snapshot_bytes_written = 0

    @property
    def waiting_bytes(self) -> int:
        """The bytes of entries that are waiting to be written."""
        return self._queue.bytes

    def __len__(self) -> int:
        return len(self._queue)

    def append(self, message: Message) -> None:
        """Queue a write that the core has requested."""
        if message.term:
            before, self._requested_hard_state = (
                self._requested_hard_state,
                HardState(message.term, message.vote, message.commit),
            )
            self._commit = None
            only = not (message.entries or message.responses or message.snapshot is not None)
            if (
                only
                and before[:2] == self._requested_hard_state[:2]
                and not self.store.hard_state_needs_write(self._requested_hard_state)
            ):
                self._commit = message
                return
        self._queue.append(message)

    # --- writing

    def take_next_write(self) -> WriteJob | None:
        """Return the next write, or None."""
        if self._snapshot_in_progress is not None and (self._snapshot_has_yielded or not self._queue):
            self._snapshot_has_yielded = False
            piece = self._next_chunk(self._snapshot_in_progress)
            if piece is not None:
                return WriteJob(self.store, piece, None)
        self._snapshot_has_yielded = True
        while (work := self._queue.take_next_write()) is not None:
            if isinstance(work, LoadSnapshot):
                return WriteJob(self.store, work, None)
            if isinstance(work, PersistRequest):
                if self._commit is not None and not self._queue:
                    work.hard_state, self._commit = self._requested_hard_state, None
                return self._make_write_job(work)
            try:
                step = self.store.prepare_snapshot(work.file)
            except SnapshotOutOfDateError:  # a newer one arrived from the leader
                work.file.abandon()
                self._taking_snapshot = False
                continue
            return WriteJob(self.store, work, step)
        return None

    def _next_chunk(self, saving: _SnapshotInProgress) -> SnapshotChunk | None:
        """Return the next chunk of the snapshot in progress, or None if it was abandoned."""
        try:
            if saving.file is None:
                saving.file = self.store.begin_snapshot(saving.index, saving.conf_state)
            return SnapshotChunk(saving.file, next(saving.pieces, None))
        except SnapshotOutOfDateError, CompactedError, UnavailableError:
            self._abandon_snapshot()  # a newer one arrived from the leader
        except (Exception, SystemExit) as error:  # noqa: BLE001 - the state machine's
            self._report("the state machine could not be saved", error)
            self._abandon_snapshot()
            self.on_snapshot_failed()
        return None

    def _abandon_snapshot(self) -> None:
        saving, self._snapshot_in_progress = self._snapshot_in_progress, None
        if saving is not None:
            self._taking_snapshot = False
            if saving.file is not None:
                saving.file.abandon()

    def _make_write_job(self, save: PersistRequest) -> WriteJob:
        store, entries, snapshot = self.store, save.entries, save.snapshot
        light = not entries and snapshot is None
        if light and save.hard_state is not None:
            light = not store.hard_state_needs_write(save.hard_state)
        step = store.prepare(save.hard_state, entries, snapshot)
        size = _UNKNOWN_SIZE if snapshot is not None else sum([len(entry.data) for entry in entries])
        return WriteJob(store, save, step, light=light, size=size)

    def prepare_shutdown(self) -> None:
        """Prepare for shutdown: abandon any unfinished snapshot, and give the log the latest commit index."""
        self._abandon_snapshot()
        if self._commit is not None and self._commit.commit <= self.store.last_index():
            self.store.publish_batch(self.store.prepare(self._requested_hard_state))
            self._commit = None

    def on_write_done(self, job: WriteJob) -> tuple[Snapshot | None, Sequence[Message]]:
        """Handle a finished write. Return the snapshot to install (or None) and the responses to send."""
        work = job.work
        if isinstance(work, LoadSnapshot):
            self._taking_snapshot = False
            self._cache_snapshot(job.loaded)
            return None, ()
        if isinstance(work, SnapshotChunk):
            if job.failure is not None:
                self._report("a snapshot could not be written, and is tried again later", job.failure)
                self._abandon_snapshot()
                self.on_snapshot_failed()
            elif work.data is None:
                self._snapshot_in_progress = None
                self._queue.add(ActivateOwnSnapshot(work.file))
            else:
                self._snapshot_bytes_written += len(work.data)
            return None, ()
        try:
            self.store.publish_batch(job.step)
        except DiskError as error:
            self._report("an obsolete file could not be removed", error)
        if isinstance(work, PersistRequest):
            if work.snapshot is not None:
                self._bytes_since_snapshot, self._last_snapshot_bytes = 0, len(work.snapshot.data)
                self._cached_snapshot = None
                self._abandon_snapshot()
            return work.snapshot, work.responses
        index = work.file.snapshot.index
        self._taking_snapshot, self._last_snapshot_bytes = (
            self._follower_needs_snapshot,
            self._snapshot_bytes_written,
        )
        if self._follower_needs_snapshot:
            self._queue.add(LoadSnapshot())
        elif self._cached_snapshot is not None and self._cached_snapshot.index < index:
            self._cached_snapshot = None
        self._compact(index - self._options.keep_entries)
        return None, ()

    def _compact(self, index: int) -> None:
        if index < self.store.first_index():
            return
        try:
            self.store.compact(index)
        except DiskError as error:
            self._report("an obsolete file could not be removed", error)

    # --- snapshots

    def record_applied_bytes(self, size: int) -> None:
        """Record that an entry of this size was applied."""
        self._bytes_since_snapshot += size

    def is_snapshot_due(self, state: ConfState) -> bool:
        """Return whether it is time to take a snapshot. If this returns True, the caller must take one."""
        if self._taking_snapshot:
            return False
        if (
            self._follower_needs_snapshot
            and self.store.snapshot_index
            and _includes_all_members(self.store.initial_state()[1], state)
        ):
            self._taking_snapshot = True
            self._queue.add(LoadSnapshot())
            return False
        due = self._bytes_since_snapshot >= max(self._options.snapshot_bytes, self._last_snapshot_bytes)
        self._taking_snapshot = due or self._follower_needs_snapshot
        return self._taking_snapshot

    def start_snapshot(self, index: int, state: ConfState, pieces: Iterator[bytes | memoryview]) -> None:
        """Start writing a snapshot. `pieces` yields chunks of the serialized state as of `index`."""
        self._snapshot_in_progress = _SnapshotInProgress(index, state, pieces)
        self._snapshot_has_yielded = False
        self._bytes_since_snapshot = self._snapshot_bytes_written = 0

    def on_snapshot_failed(self) -> None:
        """Record that taking a snapshot failed. The next attempt is made when the log has grown again."""
        self._taking_snapshot = self._follower_needs_snapshot = False
        self._bytes_since_snapshot = 0

    def recent_snapshot(self, state: ConfState) -> Snapshot | None:
        """Return a snapshot for a follower, or None if one must be prepared first."""
        self._cache_idle_ticks = 0
        snapshot = self._cached_snapshot
        if (
            snapshot is not None
            and _includes_all_members(snapshot.conf_state, state)
            and self._has_entries_after(snapshot.index)
        ):
            return snapshot
        self._follower_needs_snapshot = True
        return None

    def _has_entries_after(self, index: int) -> bool:
        """Return whether the log still has every entry after `index`, so that none of them was compacted."""
        return index >= self.store.first_index() - 1

    def _cache_snapshot(self, snapshot: Snapshot | None) -> None:
        if snapshot is None:
            raise InternalError("reading the stored snapshot returned nothing")
        self._follower_needs_snapshot = False
        self._cache_idle_ticks = 0
        self._cached_snapshot = snapshot

    def tick(self) -> None:
        """Advance by one tick."""
        if self._commit is not None and self.store.hard_state_needs_write(self._requested_hard_state):
            self._queue.append(self._commit)
            self._commit = None
        if self._cached_snapshot is not None:
            self._cache_idle_ticks += 1
            if self._cache_idle_ticks > _SNAPSHOT_CACHE_TICKS:
                self._cached_snapshot = None


def _includes_all_members(state: ConfState, members: ConfState) -> bool:
    known = {*state.voters, *state.voters_outgoing, *state.learners}
    return known.issuperset((*members.voters, *members.voters_outgoing, *members.learners))
