"""Rebuilds a log's state from the files in its directory.

Leftover files (from an interrupted compaction, an unreferenced snapshot or an unfinished write) are removed
only after everything else has been read and validated.

Tests: `tests/raft/test_log_crash.py`, `tests/raft/test_log_damage.py`.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from wetware.raft.core.messages import EMPTY_HARD_STATE, HardState, Snapshot
from wetware.raft.log import snapshots
from wetware.raft.log.errors import CorruptLogError
from wetware.raft.log.index import EntryIndex
from wetware.raft.log.records import Kind, Record, StoredRecord
from wetware.raft.log.recovery import Recovery
from wetware.raft.log.segments import (
    DURABILITY_MARK_FILE,
    SEGMENT_SUFFIX,
    UNFINISHED_SUFFIX,
    RecordLocation,
    Segments,
    disk_error,
    segment_name,
)
from wetware.raft.log.snapshots import SNAPSHOT_SUFFIX, SnapshotRef

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.raft.log.files import FileSystem

__all__ = ["RecoveredLog", "hard_state_record", "replay", "snapshot_record"]


def hard_state_record(state: HardState) -> Record:
    """Return the record for a hard state."""
    return Record(Kind.HARD_STATE, 0, state.term, state.commit, state.vote.to_bytes(8, "little"))


def snapshot_record(kind: Kind, ref: SnapshotRef) -> Record:
    """Return the record that references a snapshot."""
    return Record(kind, 0, ref.term, ref.index, ref.encode())


@dataclass(slots=True)
class RecoveredLog:
    """The recovered state of a log, ready for further appends.

    Attributes:
        segments: the segment files.
        index: the lookup table of the current entries.
        hard_state: the last hard state that was written.
        snapshot: the reference to the current, validated snapshot; None if there is none.
        loaded: that snapshot's content.
        cut: the size of the torn tail that was dropped.
        next_snapshot: the number for the next snapshot file.
    """

    segments: Segments
    index: EntryIndex
    hard_state: HardState = EMPTY_HARD_STATE
    snapshot: SnapshotRef | None = None
    loaded: Snapshot | None = None
    cut: int = 0
    next_snapshot: int = 1


def replay(fs: FileSystem, *, segment_size: int, cache_size: int) -> RecoveredLog:
    """Read a log, or create one if there is none.

    Raises:
        CorruptLogError: acknowledged data is damaged or missing. Nothing was changed.
        DiskError: the disk failed.
    """
    try:
        names = fs.names()
        numbers = _segment_numbers(names)
        if numbers:
            return _read(fs, names, numbers, segment_size, cache_size)
        return _create_empty_log(fs, names, segment_size, cache_size)
    except OSError as error:
        raise disk_error("opening the log", error) from error


def _segment_numbers(names: Sequence[str]) -> list[int]:
    numbers = []
    for name in names:
        if name.endswith(SEGMENT_SUFFIX):
            try:
                numbers.append(int(name[: -len(SEGMENT_SUFFIX)], 16))
            except ValueError:
                raise CorruptLogError(name, 0, "this is not a valid segment name") from None
    return sorted(numbers)


def _create_empty_log(
    fs: FileSystem, names: Sequence[str], segment_size: int, cache_size: int
) -> RecoveredLog:
    if any(name.endswith(SNAPSHOT_SUFFIX) for name in names):
        raise CorruptLogError(segment_name(1), 0, "a snapshot exists, but every log file is missing")
    if DURABILITY_MARK_FILE in names:
        # The mark is written once the first segment is durable. An empty one means a crash before that.
        mark = fs.open(DURABILITY_MARK_FILE)
        try:
            if mark.size():
                raise CorruptLogError(
                    segment_name(1), 0, "writes were acknowledged, but every log file is missing"
                )
        finally:
            mark.close()
    segments = Segments.create(fs, [hard_state_record(EMPTY_HARD_STATE)], segment_size=segment_size)
    return RecoveredLog(segments, EntryIndex(0, 0, cache_size=cache_size))


def _read(
    fs: FileSystem, names: Sequence[str], numbers: Sequence[int], segment_size: int, cache_size: int
) -> RecoveredLog:
    # Compaction removes the oldest files, and a crash may undo any of those removals. So use only the
    # consecutive run that ends with the newest segment. If that lacks anything, `finish` detects it.
    start = len(numbers) - 1
    while start and numbers[start - 1] == numbers[start] - 1:
        start -= 1
    recovery = Recovery(fs, numbers[start:])
    machine = _Replayer(cache_size)
    for sequence, batch in recovery.batches():
        for record in batch:
            machine.apply_record(sequence, record)
    index, ref = machine.finish(numbers[-1]), machine.snapshot
    snapshot = None if ref is None else snapshots.load(fs, recovery.log_id, ref)
    segments = recovery.repair_tail(segment_size=segment_size)
    for name in names:
        unneeded = name.endswith(UNFINISHED_SUFFIX) or (
            name.endswith(SNAPSHOT_SUFFIX) and (ref is None or name != ref.name)
        )
        if unneeded or (name.endswith(SEGMENT_SUFFIX) and name < segment_name(numbers[start])):
            fs.remove(name)
    following = snapshots.next_snapshot_number(names)
    return RecoveredLog(segments, index, machine.hard_state, ref, snapshot, recovery.cut, following)


class _Replayer:
    """Applies the records in order. `finish` checks that nothing is missing."""

    def __init__(self, cache_size: int) -> None:
        self.index: EntryIndex | None = None
        self.hard_state = EMPTY_HARD_STATE
        self.snapshot: SnapshotRef | None = None
        self._cache_size = cache_size
        self._base_known = False  # whether the term before the first entry is known

    def apply_record(self, sequence: int, record: StoredRecord) -> None:
        match record.kind:
            case Kind.ENTRY:
                self._apply_entry(sequence, record)
            case Kind.HARD_STATE:
                self.hard_state = HardState(
                    record.term, int.from_bytes(record.payload, "little"), record.index
                )
            case Kind.SNAPSHOT:
                self.snapshot = SnapshotRef.decode(record.payload, record.index, record.term)
            case Kind.RESTORE:
                self.snapshot = SnapshotRef.decode(record.payload, record.index, record.term)
                self.index = EntryIndex(record.index, record.term, cache_size=self._cache_size)
                self._base_known = True
            case _:
                raise CorruptLogError(
                    segment_name(sequence),
                    record.offset,
                    f"unknown record kind {record.kind}, possibly written by a newer version",
                )

    def _apply_entry(self, sequence: int, record: StoredRecord) -> None:
        index = self.index
        if index is None or (not self._base_known and record.index <= index.before):
            # This is the first retained entry, or replaces it. Earlier ones were compacted away.
            index = self.index = EntryIndex(record.index - 1, 0, cache_size=self._cache_size)
            self._base_known = record.index == 1
        if not index.first <= record.index <= index.last + 1:
            raise CorruptLogError(
                segment_name(sequence),
                record.offset,
                f"entry {record.index} does not follow entry {index.last}",
            )
        place = RecordLocation(sequence, record.offset)
        index.append(record.index, record.term, record.type, len(record.payload), place)

    def finish(self, sequence: int) -> EntryIndex:
        """Validate and return the `EntryIndex`, after all records have been applied.

        Raises:
            CorruptLogError: there is a gap, or the log contradicts its snapshot or its commit index.
        """
        covered, term = (0, 0) if self.snapshot is None else (self.snapshot.index, self.snapshot.term)
        index = self.index
        if index is None:
            index = self.index = EntryIndex(covered, term, cache_size=self._cache_size)
        if index.before > covered or index.last < covered:
            raise CorruptLogError(
                segment_name(sequence),
                0,
                f"the log has entries {index.first} to {index.last}, but the snapshot is at index "
                f"{covered}, so some log files are missing",
            )
        if not self._base_known:
            if index.before == covered:
                index.before_term = term
            else:
                index.drop_through(index.first)  # the term before it is unknown, so it serves as the base
        if covered >= index.before and index.term(covered) != term:
            raise CorruptLogError(
                segment_name(sequence), 0, f"entry {covered} has a different term than its snapshot"
            )
        if self.hard_state.commit > index.last:
            raise CorruptLogError(
                segment_name(sequence),
                0,
                f"the log ends with entry {index.last}, but entry {self.hard_state.commit} was committed",
            )
        return index
