"""Crash recovery: reads the segments, and distinguishes a torn tail from corruption.

Invariants:

1. An unreadable tail is truncated only if nothing shows that it was acknowledged: no valid record of a later
   batch (`records`, invariant 2), no later segment, and no mark beyond it. Otherwise the log is corrupt.
2. Nothing is modified until everything has been read and validated.
3. Data after the last mark is rewritten and synced before it counts. After a failed sync, the page cache can
   show data that is not on disk, and a second sync alone would not write it.
4. One case is ambiguous: an acknowledged *last* batch that is corrupt, and whose mark was also lost in a
   power failure, looks torn. The kernel writes the mark back within seconds, which closes this window.

Tests: `tests/raft/test_log_crash.py`, `tests/raft/test_log_damage.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.raft.log.errors import CorruptLogError
from wetware.raft.log.records import (
    MARK_SIZE,
    SEGMENT_HEADER_SIZE,
    DurabilityMark,
    SegmentHeader,
    StoredRecord,
    contains_record_of_newer_batch,
    read_batch,
)
from wetware.raft.log.segments import DURABILITY_MARK_FILE, Segments, Tail, segment_name

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from wetware.raft.log.files import File, FileSystem

__all__ = ["Recovery"]


class Recovery:
    """Reads and validates a log's segment files when the log is opened.

    Args:
        fs: the directory.
        sequences: the consecutive, ascending numbers of the segments to read; not empty.

    Attributes:
        log_id: the id that all files of this log share; set once the first batch has been read.
        cut: the size of the unacknowledged tail that was dropped; set by `repair_tail`.
    """

    def __init__(self, fs: FileSystem, sequences: Sequence[int]) -> None:
        self.log_id = b""
        self.cut = 0
        self._fs = fs
        self._sequences = sequences
        self._newest = sequences[-1]
        self._mark: DurabilityMark | None = None
        self._marks = 0
        self._salts: dict[int, int] = {}
        self._ends: dict[int, int] = {}
        self._prev = 0
        self._batch = 0
        self._newest_data = b""

    def batches(self) -> Iterator[tuple[int, list[StoredRecord]]]:
        """Yield each batch with its segment's number, oldest first.

        Consume all batches before calling `repair_tail`.

        Raises:
            CorruptLogError: acknowledged data is damaged or missing.
            OSError: the disk failed.
        """
        for sequence in self._sequences:
            file = self._fs.open(segment_name(sequence))
            try:
                data = file.read_at(0, file.size())
            finally:
                file.close()
            yield from self._read(sequence, data)
            if sequence == self._newest:
                self._newest_data = data

    def _read_durability_mark(self) -> None:
        try:
            file = self._fs.open(DURABILITY_MARK_FILE)
        except FileNotFoundError:
            return  # the file's name never became durable; that is safe, as marks hold no data
        try:
            slots = [file.read_at(position, MARK_SIZE) for position in (0, MARK_SIZE)]
        finally:
            file.close()
        marks = [DurabilityMark.decode(slot, self.log_id) for slot in slots]
        self._mark = max((mark for mark in marks if mark is not None), default=None)
        # the next mark overwrites the older one of the two
        self._marks = 1 if self._mark is not None and marks[0] == self._mark else 0
        if self._mark is not None and self._mark.sequence > self._newest:
            raise CorruptLogError(segment_name(self._mark.sequence), 0, "the file is missing")

    def _read(self, sequence: int, data: bytes) -> Iterator[tuple[int, list[StoredRecord]]]:
        name = segment_name(sequence)
        header = SegmentHeader.decode(data)
        if header is None:
            raise CorruptLogError(name, 0, "its header is invalid")
        if sequence == self._sequences[0]:
            self.log_id = header.log_id
            self._read_durability_mark()
        elif header.prev != self._prev:
            raise CorruptLogError(name, 0, "the end of the previous segment is missing")
        if header.log_id != self.log_id or header.sequence != sequence:
            raise CorruptLogError(name, 0, "the file belongs to another log or has the wrong sequence number")
        mark = self._mark if self._mark is not None and self._mark.sequence == sequence else None
        view = memoryview(data)
        prev, batch, offset = header.prev, 0, SEGMENT_HEADER_SIZE
        while True:
            records, end = read_batch(view, offset, salt=header.salt, prev=prev, batch=batch)
            if not records:
                break
            yield sequence, records
            prev = records[-1].crc
            if mark is not None and batch == mark.batch and end == mark.offset and prev == mark.crc:
                mark = None  # the marked batch is present
            offset, batch = end, batch + 1
        if sequence != self._newest:
            if offset != len(data):
                raise CorruptLogError(name, end, "a record is invalid in a segment that is not the last")
        elif batch == 0 or contains_record_of_newer_batch(data, offset, salt=header.salt, batch=batch):
            raise CorruptLogError(name, end, "a record is invalid, and acknowledged records follow it")
        if mark is not None:
            raise CorruptLogError(name, end, "the log ends before the last acknowledged record")
        self._salts[sequence] = header.salt
        self._ends[sequence] = offset
        self._prev, self._batch = prev, batch

    def repair_tail(self, *, segment_size: int) -> Segments:
        """Truncate a torn tail, make the rest durable, and return the segments for further appends.

        Raises:
            OSError: the disk failed.
        """
        opened = []
        try:
            opened.append(file := self._fs.open(segment_name(self._newest)))
            reserved = self._make_durable(file)
            marked = DURABILITY_MARK_FILE in self._fs.names()
            opened.append(mark_file := (self._fs.open if marked else self._fs.create)(DURABILITY_MARK_FILE))
            self._fs.sync()
        except OSError:
            for one in opened:
                one.close()
            raise
        tail = Tail(
            self.log_id,
            mark_file,
            file,
            self._salts,
            self._ends,
            self._prev,
            self._batch,
            reserved,
            self._marks,
        )
        segments = Segments(self._fs, tail, segment_size=segment_size)
        segments.write_durability_mark()
        return segments

    def _make_durable(self, file: File) -> int:
        data, end = self._newest_data, self._ends[self._newest]
        reserved = len(data)
        if data.count(0, end) != len(data) - end:
            self.cut = len(data) - end
            file.truncate(end)
            reserved = end
        mark = self._mark
        known = mark.offset if mark is not None and mark.sequence == self._newest else 0
        if known < end:
            file.write_at(known, memoryview(data)[known:end])
        file.sync()
        self._newest_data = b""
        return reserved
