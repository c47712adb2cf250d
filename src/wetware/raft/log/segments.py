"""The segment files of a log: appending, rotation and removal.

Invariants:

1. Nothing is acknowledged until its sync has succeeded. After any failed write or sync, no further append is
   accepted.
2. A segment appears under its name only when its header and preamble are durable (write a temporary file,
   sync, rename, sync the directory), and only after the previous one is truncated and durable.
3. Every segment's preamble repeats the current hard state and snapshot reference, so that removing earlier
   segments loses nothing.

`recovery` reads the segments after a crash.

Tests: `tests/raft/test_log_crash.py`, `tests/raft/test_log_disk.py`.
"""

from __future__ import annotations

import contextlib
import errno
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, NamedTuple

from wetware.errors import LimitError
from wetware.raft.log.errors import CorruptLogError, DiskError, DiskFullError
from wetware.raft.log.records import (
    MARK_SIZE,
    RECORD_HEADER_SIZE,
    DurabilityMark,
    Record,
    SegmentHeader,
    StoredRecord,
    encode_batch,
    read_record,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from wetware.raft.log.files import File, FileSystem

__all__ = [
    "DURABILITY_MARK_FILE",
    "SEGMENT_SUFFIX",
    "UNFINISHED_SUFFIX",
    "RecordLocation",
    "Segments",
    "Tail",
    "disk_error",
    "segment_name",
]

DURABILITY_MARK_FILE = "acknowledged"
SEGMENT_SUFFIX = ".segment"
UNFINISHED_SUFFIX = ".new"
LOG_ID_BYTES = 16
_PREALLOCATE_BYTES = 1 << 20
_MAX_BATCH_BYTES = 1 << 30


class RecordLocation(NamedTuple):
    """The location of a record: its segment's number and its offset."""

    sequence: int
    offset: int


def segment_name(sequence: int) -> str:
    """Return the file name of a segment."""
    return f"{sequence:016x}{SEGMENT_SUFFIX}"


def disk_error(doing: str, error: OSError) -> DiskError:
    """Convert an operating-system error to a `DiskError`."""
    if error.errno in {errno.ENOSPC, getattr(errno, "EDQUOT", errno.ENOSPC)}:
        return DiskFullError(f"no space left on the device while {doing}: free some, then open the log again")
    return DiskError(f"{error.strerror or error} while {doing}: check the disk, then open the log again")


@dataclass(slots=True)
class Tail:
    """The write position of the log, and the sizes of its segments.

    Attributes:
        log_id: the id that all files of this log share.
        mark_file: the file to which durability marks are written.
        file: the newest segment file; None if there is no segment to write to.
        salts: the salt of each segment, by ascending number.
        ends: the length of each segment's content, in bytes.
        prev: the checksum of the last record.
        batch: the number of the next batch in the newest segment.
        reserved: the preallocated length of the newest segment, in bytes.
        marks: the number of durability marks written. Even-numbered marks go into the first slot.
    """

    log_id: bytes
    mark_file: File
    file: File | None = None
    salts: dict[int, int] = field(default_factory=dict)
    ends: dict[int, int] = field(default_factory=dict)
    prev: int = 0
    batch: int = 0
    reserved: int = 0
    marks: int = 0

    @property
    def newest_segment_number(self) -> int:
        """The number of the newest segment."""
        return next(reversed(self.salts))


class Segments:
    """The segment files of one log. Only one caller at a time may append records or drop segments.

    Args:
        fs: the directory.
        tail: the existing segments.
        segment_size: the size in bytes beyond which a batch starts a new file.
    """

    def __init__(self, fs: FileSystem, tail: Tail, *, segment_size: int) -> None:
        self._fs = fs
        self._tail = tail
        self._segment_size = segment_size
        self._reader: tuple[int, File] | None = None  # the older segment that was read last
        self._failed: DiskError | None = None

    @classmethod
    def create(cls, fs: FileSystem, preamble: Sequence[Record], *, segment_size: int) -> Segments:
        """Create the first segment of a new log."""
        mark_file = fs.create(DURABILITY_MARK_FILE)
        segments = cls(fs, Tail(fs.token(LOG_ID_BYTES), mark_file), segment_size=segment_size)
        try:
            segments._start_segment(1, preamble)
        except OSError:
            mark_file.close()
            raise
        segments.write_durability_mark()
        return segments

    # reading

    @property
    def log_id(self) -> bytes:
        """The id that all files of this log share."""
        return self._tail.log_id

    @property
    def size(self) -> int:
        """Bytes written in all segments, headers included."""
        return sum(self._tail.ends.values())

    @property
    def newest_segment_number(self) -> int:
        """The number of the newest segment."""
        return self._tail.newest_segment_number

    def read(self, location: RecordLocation, payload: int) -> StoredRecord:
        """Read the record at `location`. `payload` is the expected size of its payload in bytes.

        Raises:
            CorruptLogError: the record fails its checksum.
            DiskError: the read failed.
        """
        sequence, offset = location
        name = segment_name(sequence)
        try:
            data = self._file_of(sequence).read_at(offset, RECORD_HEADER_SIZE + payload)
        except OSError as error:
            raise disk_error(f"reading log file {name!r}", error) from error
        record = read_record(memoryview(data), 0, salt=self._tail.salts[sequence], offset=offset)
        if record is None or len(record.payload) != payload:
            raise CorruptLogError(name, offset, "the record on disk differs from the record that was written")
        return record

    def _file_of(self, sequence: int) -> File:
        if sequence == self._tail.newest_segment_number and self._tail.file is not None:
            return self._tail.file
        if self._reader is None or self._reader[0] != sequence:
            self._close_reader()
            self._reader = (sequence, self._fs.open(segment_name(sequence)))
        return self._reader[1]

    def _close_reader(self) -> None:
        if self._reader is not None:
            self._reader[1].close()
            self._reader = None

    # appending

    def check(self) -> None:
        """Raise the error that stopped appending, if there was one."""
        if self._failed is not None:
            raise type(self._failed)(
                f"the log accepts no more appends after an earlier failure: {self._failed}"
            )

    def append(
        self, records: Sequence[Record], preamble: Callable[[], Sequence[Record]]
    ) -> list[RecordLocation]:
        """Write a batch of records durably, and return the location of each record.

        Args:
            records: the batch, not empty.
            preamble: returns the first records of a new segment. It is called if this batch starts a segment.

        Raises:
            DiskError: the batch is not durable, and no further append will be accepted.
            LimitError: the batch is larger than 1 GiB; nothing was written.
        """
        self.check()
        size = sum([RECORD_HEADER_SIZE + len(record.payload) for record in records])
        if size > _MAX_BATCH_BYTES:
            raise LimitError(
                f"a batch of {size} bytes is too large to write at once: save fewer entries",
                limit="batch",
                used=size,
                allowed=_MAX_BATCH_BYTES,
            )
        tail = self._tail
        newest = tail.newest_segment_number
        try:
            if tail.ends[newest] + size > self._segment_size and tail.batch > 1:
                self._seal_newest_segment()
                newest += 1
                self._start_segment(newest, preamble())
            offsets = self._write(records, newest)
        except OSError as error:
            self._failed = disk_error(f"appending to log file {segment_name(newest)!r}", error)
            raise self._failed from error
        self.write_durability_mark()
        return [tuple.__new__(RecordLocation, (newest, offset)) for offset in offsets]  # twice as fast

    def _write(self, records: Sequence[Record], sequence: int) -> list[int]:
        tail = self._tail
        assert tail.file is not None, "a log that has not failed has a newest segment"
        start = tail.ends[sequence]
        data, offsets, crc = encode_batch(
            records, salt=tail.salts[sequence], offset=start, prev=tail.prev, batch=tail.batch
        )
        end = start + len(data)
        if end > tail.reserved:
            self._reserve(tail.file, end)
        tail.file.write_at(start, data)
        tail.file.sync()
        tail.prev = crc
        tail.batch += 1
        tail.ends[sequence] = end
        return offsets

    def _reserve(self, file: File, end: int) -> None:
        size = max(end, min(self._segment_size, end + _PREALLOCATE_BYTES))
        try:
            file.reserve(size)
        except OSError as error:
            if error.errno != errno.ENOSPC:
                raise
            size = end  # the batch itself may still fit
        self._tail.reserved = size

    def write_durability_mark(self) -> None:
        """Write the durability mark, which records how far the log is known to be on disk.

        The data up to the mark is already durable, so a failure here only prevents further appends.
        """
        tail = self._tail
        newest = tail.newest_segment_number
        mark = DurabilityMark(newest, tail.ends[newest], tail.batch - 1, tail.prev)
        try:
            tail.mark_file.write_at(tail.marks % 2 * MARK_SIZE, mark.encode(tail.log_id))
        except OSError as error:
            self._failed = disk_error(f"writing log file {DURABILITY_MARK_FILE!r}", error)
        tail.marks += 1

    def _seal_newest_segment(self) -> None:
        tail = self._tail
        assert tail.file is not None, "a log that has not failed has a newest segment"
        # Drop the preallocated zeros: recovery treats trailing bytes in an older segment as damage.
        tail.file.truncate(tail.ends[tail.newest_segment_number])
        tail.file.sync()
        tail.file.close()
        tail.file = None

    def _start_segment(self, sequence: int, preamble: Sequence[Record]) -> None:
        tail = self._tail
        name = segment_name(sequence)
        salt = int.from_bytes(self._fs.token(4), "little")
        header = SegmentHeader(tail.log_id, sequence, salt, tail.prev).encode()
        data, _, crc = encode_batch(preamble, salt=salt, offset=len(header), prev=tail.prev, batch=0)
        file = self._fs.create(name + UNFINISHED_SUFFIX)
        try:
            file.write_at(0, header + data)
            file.sync()
            # Rename only after the sync, or a crash could leave a segment with a torn header, which recovery
            # would report as corruption.
            self._fs.rename(name + UNFINISHED_SUFFIX, name)
            self._fs.sync()
        except OSError:
            file.close()
            raise
        tail.file = file
        tail.salts[sequence] = salt
        tail.ends[sequence] = tail.reserved = len(header) + len(data)
        tail.prev = crc
        tail.batch = 1

    # dropping and closing

    def drop_before(self, sequence: int) -> None:
        """Remove the segments whose numbers are below `sequence`. Their content must no longer be needed.

        Raises:
            DiskError: a segment could not be removed; the only consequence is wasted disk space.
        """
        old = [number for number in self._tail.salts if number < sequence]
        if old and self._reader is not None and self._reader[0] < sequence:
            self._close_reader()
        try:
            for number in old:
                self._fs.remove(segment_name(number))
                del self._tail.salts[number], self._tail.ends[number]
            if old:
                self._fs.sync()
        except OSError as error:
            raise disk_error("removing old log files", error) from error

    def close(self) -> None:
        """Close the files. The durability mark is synced, so that recovery can detect a truncated log."""
        self._close_reader()
        tail = self._tail
        if self._failed is None:
            with contextlib.suppress(OSError):  # the mark is evidence for recovery, and holds no data
                tail.mark_file.sync()
        tail.mark_file.close()
        if tail.file is not None:
            tail.file.close()
            tail.file = None
