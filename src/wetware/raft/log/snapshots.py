"""Snapshot files: the state machine's state at one index, stored next to the log.

Invariants:

1. A file appears under its name only when it is complete and durable (write a temporary file, sync, rename,
   sync the directory). It is also synced as it grows, so that a sync of the log never waits for all of it.
2. Every snapshot has a unique number, and only the one that the log references counts. An unreferenced file
   was never acknowledged, and is removed on the next opening.
3. The log's record has the file's length and checksum, so a damaged or foreign file is rejected.

A file::

    magic (8) | log id (16) | term (8) | index (8) | membership length (4) | membership | data | crc (4)

Tests: `test_log_durable.py`, `test_log_damage.py` and `test_log_disk.py` in `tests/raft/`.
"""

from __future__ import annotations

import contextlib
import struct
from itertools import islice
from typing import TYPE_CHECKING, Final, NamedTuple
from zlib import crc32

from wetware.raft.core.messages import ConfState, Snapshot
from wetware.raft.log.errors import CorruptLogError
from wetware.raft.log.segments import UNFINISHED_SUFFIX, disk_error

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.raft.log.files import File, FileSystem

__all__ = [
    "SNAPSHOT_SUFFIX",
    "SnapshotFile",
    "SnapshotRef",
    "load",
    "next_snapshot_number",
    "remove_other_snapshots",
]

SNAPSHOT_SUFFIX = ".snapshot"
_HEADER = struct.Struct("<8s16sQQI")
_MAGIC = b"wwsnap\x00\x01"
_CRC_FORMAT = struct.Struct("<I")
_CONF_STATE_HEADER = struct.Struct("<IIIIB")
_SNAPSHOT_REF_FORMAT = struct.Struct("<QQI")
_SYNC_INTERVAL_BYTES: Final = 16 << 20


class SnapshotRef(NamedTuple):
    """The log's reference to a snapshot file.

    Attributes:
        sequence: the number of the file.
        size: the length of the file in bytes.
        crc: the checksum of the file.
        index: the last entry that the snapshot covers.
        term: the term of that entry.
    """

    sequence: int
    size: int
    crc: int
    index: int  # type: ignore[assignment]  # shadows tuple.index, which is unused
    term: int

    @property
    def name(self) -> str:
        """The file's name."""
        return f"{self.sequence:016x}{SNAPSHOT_SUFFIX}"

    def encode(self) -> bytes:
        """Encode the payload of the log's record. The index and term are in the record's header."""
        return _SNAPSHOT_REF_FORMAT.pack(self.sequence, self.size, self.crc)

    @classmethod
    def decode(cls, payload: bytes, index: int, term: int) -> SnapshotRef:
        """Decode the reference from a record's payload, index and term."""
        sequence, size, crc = _SNAPSHOT_REF_FORMAT.unpack(payload)
        return cls(sequence, size, crc, index, term)


def encode_conf_state(state: ConfState) -> bytes:
    """Encode a membership: four counts, the auto-leave flag, then the ids."""
    groups = state[:4]
    ids = [node_id for group in groups for node_id in group]
    return _CONF_STATE_HEADER.pack(*map(len, groups), state.auto_leave) + struct.pack(f"<{len(ids)}Q", *ids)


def decode_conf_state(data: bytes) -> ConfState:
    """Decode a membership written by `encode_conf_state`."""
    voters, outgoing, learners, learners_next, auto_leave = _CONF_STATE_HEADER.unpack_from(data)
    total = voters + outgoing + learners + learners_next
    ids = iter(struct.unpack_from(f"<{total}Q", data, _CONF_STATE_HEADER.size))

    def take(count: int) -> tuple[int, ...]:
        return tuple(islice(ids, count))

    return ConfState(take(voters), take(outgoing), take(learners), take(learners_next), bool(auto_leave))


class SnapshotFile:
    """A snapshot that is being written in chunks. It takes effect once the log references it.

    Args:
        fs: the directory of the log.
        log_id: the id of the log.
        sequence: the number of the file.
        snapshot: the snapshot's index, term and membership. Its data is passed to `write`.
    """

    def __init__(self, fs: FileSystem, log_id: bytes, sequence: int, snapshot: Snapshot) -> None:
        self.snapshot = snapshot
        self.ref = SnapshotRef(sequence, 0, 0, snapshot.index, snapshot.term)
        self._fs = fs
        membership = encode_conf_state(snapshot.conf_state)
        self._head = _HEADER.pack(_MAGIC, log_id, snapshot.term, snapshot.index, len(membership)) + membership
        self._file: File | None = None
        self._synced = 0

    def write(self, data: bytes | memoryview) -> None:
        """Write the next chunk of the state.

        Raises:
            DiskError: the snapshot was abandoned. The log is unchanged.
        """
        try:
            if self._file is None:
                self._file = self._fs.create(self.ref.name + UNFINISHED_SUFFIX)
                self._append(self._file, self._head)
            self._append(self._file, data)
            if self.ref.size - self._synced >= _SYNC_INTERVAL_BYTES:
                self._file.sync()
                self._synced = self.ref.size
        except OSError as error:
            self.abandon()
            raise disk_error("writing a snapshot", error) from error

    def _append(self, file: File, data: bytes | memoryview) -> None:
        file.write_at(self.ref.size, data)
        self.ref = self.ref._replace(size=self.ref.size + len(data), crc=crc32(data, self.ref.crc))

    def finish(self) -> SnapshotRef:
        """Make the snapshot durable under its final name. Raises like `write`."""
        self.write(b"")  # creates the file even if the state is empty
        assert self._file is not None, "it was written to"
        try:
            self._file.write_at(self.ref.size, _CRC_FORMAT.pack(self.ref.crc))
            self.ref = self.ref._replace(size=self.ref.size + _CRC_FORMAT.size)
            self._file.sync()
            self._close()
            self._fs.rename(self.ref.name + UNFINISHED_SUFFIX, self.ref.name)
            self._fs.sync()
        except OSError as error:
            self.abandon()
            raise disk_error("writing a snapshot", error) from error
        return self.ref

    def abandon(self) -> None:
        """Remove the file, which the log does not reference."""
        self._close()
        for name in (self.ref.name + UNFINISHED_SUFFIX, self.ref.name):
            with contextlib.suppress(OSError):  # best effort: the next opening removes it too
                self._fs.remove(name)

    def _close(self) -> None:
        file, self._file = self._file, None
        if file is not None:
            file.close()


def load(fs: FileSystem, log_id: bytes, ref: SnapshotRef) -> Snapshot:
    """Read and verify the snapshot that the log references.

    Raises:
        CorruptLogError: the file is missing, damaged, or not the referenced one.
        DiskError: the read failed.
    """
    try:
        file = fs.open(ref.name)
    except FileNotFoundError:
        raise CorruptLogError(ref.name, 0, "the snapshot that the log references is missing") from None
    except OSError as error:
        raise disk_error("opening a snapshot", error) from error
    try:
        size = file.size()
        if size != ref.size:
            raise CorruptLogError(
                ref.name, min(size, ref.size), f"the file's length differs from the {ref.size} bytes written"
            )
        head = file.read_at(0, _HEADER.size)
        magic, owner, term, index, length = _HEADER.unpack(head)
        membership = file.read_at(_HEADER.size, length)
        start = _HEADER.size + len(membership)
        data = file.read_at(start, max(size - _CRC_FORMAT.size - start, 0))
        end = file.read_at(size - _CRC_FORMAT.size, _CRC_FORMAT.size)
    except OSError as error:
        raise disk_error("reading a snapshot", error) from error
    finally:
        file.close()
    crc = crc32(data, crc32(membership, crc32(head)))
    if crc != ref.crc or end != _CRC_FORMAT.pack(crc):
        raise CorruptLogError(ref.name, 0, "its checksum does not match")
    if magic != _MAGIC or owner != log_id or (index, term) != (ref.index, ref.term):
        raise CorruptLogError(ref.name, 0, "it is not the snapshot that the log references")
    return Snapshot(index, term, decode_conf_state(membership), data)


def remove_other_snapshots(fs: FileSystem, names: Sequence[str], keep: SnapshotRef | None) -> None:
    """Remove all snapshot files except `keep`.

    Raises:
        DiskError: a file could not be removed; the only consequence is wasted disk space.
    """
    for name in names:
        if name.endswith(SNAPSHOT_SUFFIX) and (keep is None or name != keep.name):
            try:
                fs.remove(name)
            except OSError as error:
                raise disk_error(f"removing the old snapshot {name!r}", error) from error


def next_snapshot_number(names: Sequence[str]) -> int:
    """Return an unused snapshot number.

    Numbers are never reused, even if writing a snapshot's log record failed. The record may have reached the
    disk anyway, and must never refer to the file of a different snapshot.
    """
    return max(map(_snapshot_number_of, names), default=0) + 1


def _snapshot_number_of(name: str) -> int:
    stem = name.removesuffix(SNAPSHOT_SUFFIX)
    try:
        return int(stem, 16) if stem != name else 0
    except ValueError:
        return 0  # not a file of this log
