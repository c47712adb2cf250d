"""The encoding of a log: records, the header of a segment, and acknowledgements. No I/O.

Invariants:

1. A *batch* is what one consensus step persists. It is one write followed by one sync, and is atomic: it
   counts only if its last record, which is flagged, is present.
2. A batch is written only after the previous one is durable. So a valid record of a *later* batch proves
   that everything before it was acknowledged, even if it is damaged now.
3. A record's checksum is seeded with the segment's salt and the record's offset, and each record contains
   the checksum of the previous one. Stale bytes from earlier writes satisfy neither check.
4. Everything is little-endian. Numbers of consensus (terms, indexes, ids) have 64 bits.

A record::

    0        4        8        12       16       20   21   22   24       32       40
    | salt   | crc    | prev   | length | batch  |kind|type|last| term   | index  | payload (length bytes)

    crc   CRC-32 over everything from `prev` to the payload's end, seeded with (salt + offset) mod 2³²
    prev  the crc of the previous record, which may be the last one of the previous segment
    batch the batch's number in its segment, from 0
    last  1 in a batch's last record, else 0

Tests: `tests/raft/test_log_records.py`.
"""

from __future__ import annotations

import struct
from enum import IntEnum
from typing import TYPE_CHECKING, Final, NamedTuple
from zlib import crc32

from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.raft.core.messages import Entry

__all__ = [
    "MARK_SIZE",
    "RECORD_HEADER_SIZE",
    "SEGMENT_HEADER_SIZE",
    "DurabilityMark",
    "Kind",
    "Record",
    "SegmentHeader",
    "StoredRecord",
    "contains_record_of_newer_batch",
    "encode_batch",
    "entry_records",
    "read_batch",
    "read_record",
]

_RECORD_HEADER_FORMAT: Final = struct.Struct("<IIIIIBBHQQ")
RECORD_HEADER_SIZE: Final = _RECORD_HEADER_FORMAT.size
_CHECKSUMMED_OFFSET: Final = 8  # where the checksummed part of a record begins
_UNCHECKED_FIELDS_FORMAT: Final = struct.Struct("<II")  # the two parts of `_RECORD_HEADER_FORMAT`
_CHECKSUMMED_FIELDS_FORMAT: Final = struct.Struct("<IIIBBHQQ")
_CRC_FORMAT: Final = struct.Struct("<I")
_MAX_PAYLOAD_BYTES: Final = 0x7FFF_FFFF

_SEGMENT_HEADER_FORMAT: Final = struct.Struct("<8s16sQII")
SEGMENT_HEADER_SIZE: Final = _SEGMENT_HEADER_FORMAT.size + _CRC_FORMAT.size
_HEADER_MAGIC: Final = b"wwraft\x00\x01"  # the last byte is the format's version

_DURABILITY_MARK_FORMAT: Final = struct.Struct("<QQII")
MARK_SIZE: Final = _DURABILITY_MARK_FORMAT.size + _CRC_FORMAT.size


class Kind(IntEnum):
    """The kind of a record."""

    ENTRY = 1  # an entry; those at its index and above are gone
    HARD_STATE = 2  # term, commit (as `index`) and vote (the payload)
    SNAPSHOT = 3  # this snapshot is durable; the entries stay
    RESTORE = 4  # this snapshot is durable and replaces all entries


class Record(NamedTuple):
    """A record to be written."""

    kind: int
    type: int
    term: int
    index: int  # type: ignore[assignment]  # shadows tuple.index, which is unused
    payload: bytes


class StoredRecord(NamedTuple):
    """A valid record read from disk, with its location."""

    kind: int
    type: int
    term: int
    index: int  # type: ignore[assignment]  # shadows tuple.index, which is unused
    payload: bytes
    offset: int
    crc: int
    prev: int
    batch: int
    last: int


def entry_records(entries: Sequence[Entry], last: int) -> list[Record]:
    """Return the records for entries. Raises `LocalError` if a log that ends at `last` would get a gap."""
    records: list[Record] = []
    expected = min(entries[0].index, last + 1) if entries else 0
    for entry in entries:
        if entry.index != expected:
            raise LocalError(f"entry {entry.index} would leave a gap: the log ends at entry {last}")
        # twice as fast as Record()
        records.append(tuple.__new__(Record, (Kind.ENTRY, entry.type, entry.term, entry.index, entry.data)))
        expected += 1
    return records


def encode_batch(
    records: Sequence[Record], *, salt: int, offset: int, prev: int, batch: int
) -> tuple[bytes, list[int], int]:
    """Encode a batch that will be written at `offset`.

    Return the encoded bytes, the offset of each record, and the last checksum.
    """
    parts: list[bytes] = []
    offsets = []
    final = len(records) - 1
    for position, (kind, type_, term, index, payload) in enumerate(records):
        size = len(payload)
        if size > _MAX_PAYLOAD_BYTES:
            raise LocalError(
                f"an entry of {size} bytes is too large for the log: split it into entries smaller than 2 GiB"
            )
        fields = _CHECKSUMMED_FIELDS_FORMAT.pack(
            prev, size, batch, kind, type_, position == final, term, index
        )
        prev = crc32(payload, crc32(fields, (salt + offset) & 0xFFFF_FFFF))
        parts.append(_UNCHECKED_FIELDS_FORMAT.pack(salt, prev))
        parts.append(fields)
        parts.append(payload)
        offsets.append(offset)
        offset += RECORD_HEADER_SIZE + size
    return b"".join(parts), offsets, prev


def read_record(data: memoryview, at: int, *, salt: int, offset: int) -> StoredRecord | None:
    """Parse the record at `data[at]`, whose segment offset is `offset`. Return None if it is invalid."""
    if at + RECORD_HEADER_SIZE > len(data):
        return None
    found, crc, prev, length, batch, kind, type_, last, term, index = _RECORD_HEADER_FORMAT.unpack_from(
        data, at
    )
    end = at + RECORD_HEADER_SIZE + length
    if (
        found != salt
        or end > len(data)
        or crc32(data[at + _CHECKSUMMED_OFFSET : end], (salt + offset) & 0xFFFF_FFFF) != crc
    ):
        return None
    return StoredRecord(
        kind, type_, term, index, bytes(data[at + RECORD_HEADER_SIZE : end]), offset, crc, prev, batch, last
    )


def read_batch(
    data: memoryview, offset: int, *, salt: int, prev: int, batch: int
) -> tuple[list[StoredRecord], int]:
    """Parse batch number `batch` at `offset`. Return its records and its end offset.

    If the batch is missing or incomplete, return no records and the offset of the first missing record.
    """
    records = []
    while True:
        record = read_record(data, offset, salt=salt, offset=offset)
        if record is None or record.prev != prev or record.batch != batch:
            return [], offset
        records.append(record)
        offset += RECORD_HEADER_SIZE + len(record.payload)
        prev = record.crc
        if record.last:
            return records, offset


def contains_record_of_newer_batch(data: bytes, offset: int, *, salt: int, batch: int) -> bool:
    """Return whether `data` has a valid record, from `offset` on, with a batch number above `batch`.

    See invariant 2 in the module docstring.
    """
    view = memoryview(data)
    needle = _CRC_FORMAT.pack(salt)
    while (offset := data.find(needle, offset)) >= 0:
        record = read_record(view, offset, salt=salt, offset=offset)
        if record is not None and record.batch > batch:
            return True
        offset += 1
    return False


class SegmentHeader(NamedTuple):
    """The first bytes of a segment.

    Attributes:
        log_id: 16 bytes that all files of one log share, so that files of another log are rejected.
        sequence: the segment's number; consecutive from 1.
        salt: 32 random bits for this segment.
        prev: the checksum of the previous segment's last record; 0 in the first segment.
    """

    log_id: bytes
    sequence: int
    salt: int
    prev: int

    def encode(self) -> bytes:
        """Encode the header as `SEGMENT_HEADER_SIZE` bytes."""
        body = _SEGMENT_HEADER_FORMAT.pack(_HEADER_MAGIC, self.log_id, self.sequence, self.salt, self.prev)
        return body + _CRC_FORMAT.pack(crc32(body))

    @classmethod
    def decode(cls, data: bytes | memoryview) -> SegmentHeader | None:
        """Parse the header at the start of `data`. Return None if it is invalid."""
        if len(data) < SEGMENT_HEADER_SIZE:
            return None
        body = data[: _SEGMENT_HEADER_FORMAT.size]
        if _CRC_FORMAT.unpack_from(data, _SEGMENT_HEADER_FORMAT.size)[0] != crc32(body):
            return None
        magic, log_id, sequence, salt, prev = _SEGMENT_HEADER_FORMAT.unpack(body)
        return cls(log_id, sequence, salt, prev) if magic == _HEADER_MAGIC else None


class DurabilityMark(NamedTuple):
    """A record of how far the log is known to have been synced to disk.

    The mark is written after each sync, but is not synced itself. Writes alternate between two slots, so that
    a torn write leaves one slot intact. A mark may be stale, but never lies beyond the durable data. A log
    that is shorter than its mark has therefore lost acknowledged data.

    Attributes:
        sequence: the segment's number.
        offset: the end of the batch in the segment.
        batch: the batch's number in the segment.
        crc: the checksum of the batch's last record.
    """

    sequence: int
    offset: int
    batch: int
    crc: int

    def encode(self, log_id: bytes) -> bytes:
        """Encode the mark as `MARK_SIZE` bytes."""
        body = _DURABILITY_MARK_FORMAT.pack(*self)
        return body + _CRC_FORMAT.pack(crc32(body, crc32(log_id)))

    @classmethod
    def decode(cls, data: bytes, log_id: bytes) -> DurabilityMark | None:
        """Parse a mark. Return None if it is invalid or belongs to another log."""
        if len(data) < MARK_SIZE:
            return None
        body = data[: _DURABILITY_MARK_FORMAT.size]
        if _CRC_FORMAT.unpack_from(data, _DURABILITY_MARK_FORMAT.size)[0] != crc32(body, crc32(log_id)):
            return None
        return cls(*_DURABILITY_MARK_FORMAT.unpack(body))
