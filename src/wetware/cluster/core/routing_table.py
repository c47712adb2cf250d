"""The routing table: the newest heartbeat of each node, until its time to live expires.

Invariants:

1. There is no I/O or clock: monotonic time in seconds is passed in. If it goes backwards, the table's time
   stands still (test_routing_table_ignores_timestamps_earlier_than_its_current_time).
2. The heartbeat with the higher version wins: boot epoch first, then sequence number. A restart with the same
   key takes effect immediately, and late or duplicate heartbeats are ignored
   (test_upsert_keeps_the_newest_version).
3. A record expires if no newer heartbeat arrives within its time to live, counted from when the last one was
   heard (test_record_does_not_expire_while_it_is_refreshed_within_its_ttl).
4. The table holds at most `max_records` nodes. When it is full, a new node raises `TableFullError`, but known
   nodes are still updated (test_full_table_rejects_new_records).
5. Snapshots are immutable and copy-on-write. Indices are built on demand, and are kept until a node joins,
   leaves or changes its metadata (test_snapshots_are_immutable,
   test_index_is_reused_while_members_are_unchanged).

The named tests are in `tests/cluster/test_routing_table.py`. `test_cluster_models.py` compares the table with
a naive reference model.
"""

from __future__ import annotations

import heapq
from dataclasses import dataclass
from enum import Enum
from typing import TYPE_CHECKING, Final, Literal

from wetware.errors import LimitError

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from wetware.cluster.core.heartbeat import Heartbeat
    from wetware.cluster.keys.identity import PeerId

__all__ = ["Record", "RecordIndexes", "Snapshot", "Table", "TableFullError", "UpsertOutcome"]

MAX_RECORDS: Final = 10_000

IndexKind = Literal["id", "server", "host", "meta"]


class TableFullError(LimitError):
    """The routing table is full."""


class UpsertOutcome(Enum):
    """The effect of a heartbeat on the table."""

    ADDED = "added"
    RENEWED = "renewed"
    CHANGED = "changed"  # other metadata
    RESTARTED = "restarted"  # a newer boot epoch
    DUPLICATE = "duplicate"
    STALE = "stale"
    EXPIRED = "expired"  # the time to live ran out before the heartbeat arrived

    @property
    def was_stored(self) -> bool:
        """Whether the heartbeat was stored in the table."""
        return self not in _IGNORED_OUTCOMES


_IGNORED_OUTCOMES: Final = frozenset({UpsertOutcome.DUPLICATE, UpsertOutcome.STALE, UpsertOutcome.EXPIRED})


@dataclass(frozen=True, slots=True)
class Record:
    """A node in the table.

    Attributes:
        beat: the node's newest heartbeat.
        heard: the time at which the heartbeat was received, on the table's clock.
    """

    beat: Heartbeat
    heard: float

    @property
    def deadline(self) -> float:
        """The time at which the record expires unless a newer heartbeat comes."""
        return self.heard + self.beat.ttl / 1000


class RecordIndexes:
    """The sorted indices of one set of records, each built on first use.

    Each index entry is a (key, peer id) pair. Several nodes can share a key, and one node can have several
    keys in the `meta` index.
    """

    __slots__ = ("_lists",)

    def __init__(self) -> None:
        self._lists: dict[str, list[tuple[str | bytes, PeerId]]] = {}

    def entries(self, kind: IndexKind, records: Mapping[PeerId, Record]) -> list[tuple[str | bytes, PeerId]]:
        """Return the sorted entries of one index, building it from `records` on first use."""
        found = self._lists.get(kind)
        if found is None:
            found = self._lists[kind] = sorted(
                (key, peer) for peer, record in records.items() for key in index_keys_of(record, kind)
            )
        return found


def index_keys_of(record: Record, kind: IndexKind) -> tuple[str | bytes, ...]:
    """Return the keys under which a record appears in one index."""
    beat = record.beat
    if kind == "id":
        return (beat.peer.text,)
    if kind == "server":
        return (beat.server.to_bytes(8, "big"),)
    if kind == "host":
        return (beat.host,)
    return tuple(sorted(set(beat.meta)))


class Snapshot:
    """An immutable snapshot of the routing table.

    Attributes:
        records: the nodes.
        time: the table's time at which the snapshot was taken.
    """

    __slots__ = ("_indices", "records", "time")

    def __init__(self, records: Mapping[PeerId, Record], indices: RecordIndexes, time: float) -> None:
        self.records = records
        self.time = time
        self._indices = indices

    def entries(self, kind: IndexKind) -> list[tuple[str | bytes, PeerId]]:
        """Return the sorted (key, peer id) entries of one index."""
        return self._indices.entries(kind, self.records)

    def __len__(self) -> int:
        return len(self.records)

    def __iter__(self) -> Iterator[Record]:
        return iter(self.records.values())


class Table:
    """The routing table of one node."""

    __slots__ = ("_due", "_indices", "_now", "_records", "_shared", "max_records")

    def __init__(self, max_records: int = MAX_RECORDS) -> None:
        self.max_records = max_records
        self._records: dict[PeerId, Record] = {}
        self._indices = RecordIndexes()
        self._shared = False
        # A heap of (deadline, peer). Every record needs an entry at or before its deadline, or it would never
        # expire.
        self._due: list[tuple[float, bytes, PeerId]] = []
        self._now = float("-inf")

    @property
    def now(self) -> float:
        """The latest timestamp that a caller has passed to the table."""
        return self._now

    def __len__(self) -> int:
        return len(self._records)

    def __contains__(self, peer: PeerId) -> bool:
        return peer in self._records

    def __iter__(self) -> Iterator[Record]:
        return iter(self._records.values())

    def get(self, peer: PeerId) -> Record | None:
        """Return a node's record, or None if the node is not in the table."""
        return self._records.get(peer)

    def snapshot(self) -> Snapshot:
        """Return an immutable snapshot of the table."""
        self._shared = True
        return Snapshot(self._records, self._indices, self._now)

    def upsert(self, beat: Heartbeat, now: float, heard: float | None = None) -> UpsertOutcome:
        """Insert or update a node from a verified heartbeat, and return the effect.

        Args:
            beat: the heartbeat.
            now: the current time.
            heard: the time at which another node received the heartbeat; by default `now`.

        Raises:
            TableFullError: the node is new, and the table is full.
        """
        now = self._tick(now)
        heard = now if heard is None else min(heard, now)
        old = self._records.get(beat.peer)
        if old is not None:
            if beat.version == old.beat.version:
                return UpsertOutcome.DUPLICATE
            if beat.version < old.beat.version:
                return UpsertOutcome.STALE
        record = Record(beat, heard)
        if record.deadline < now:
            return UpsertOutcome.EXPIRED
        if old is None and len(self._records) >= self.max_records:
            raise TableFullError(
                f"the routing table is full: it holds {self.max_records} nodes",
                limit="max_records",
                used=len(self._records) + 1,
                allowed=self.max_records,
            )
        self._copy_records_if_shared()
        self._records[beat.peer] = record
        if old is None:
            outcome = UpsertOutcome.ADDED
        elif beat.epoch != old.beat.epoch:
            outcome = UpsertOutcome.RESTARTED
        elif _metadata(beat) != _metadata(old.beat):
            outcome = UpsertOutcome.CHANGED
        else:
            outcome = UpsertOutcome.RENEWED
        if outcome is not UpsertOutcome.RENEWED and (old is None or _metadata(beat) != _metadata(old.beat)):
            self._indices = RecordIndexes()
        if old is None or record.deadline < old.deadline:
            # the deadline is earlier than any in the heap, so it needs its own entry
            heapq.heappush(self._due, (record.deadline, beat.peer.binary, beat.peer))
            self._compact_heap()
        return outcome

    def remove(self, peer: PeerId) -> Record | None:
        """Remove a node and return its record, or None if it is unknown."""
        if peer not in self._records:
            return None
        self._copy_records_if_shared()
        record = self._records.pop(peer)
        self._indices = RecordIndexes()
        return record

    def advance(self, now: float) -> list[Record]:
        """Advance the clock, and remove and return the expired records."""
        now = self._tick(now)
        ended = []
        while self._due and self._due[0][0] < now:
            _, binary, peer = heapq.heappop(self._due)
            record = self._records.get(peer)
            if record is None:
                continue
            if record.deadline < now:
                self.remove(peer)
                ended.append(record)
            else:
                heapq.heappush(self._due, (record.deadline, binary, peer))
        return ended

    def _tick(self, now: float) -> float:
        self._now = max(self._now, now)
        return self._now

    def _copy_records_if_shared(self) -> None:
        """Copy the records before modifying them if a snapshot shares them."""
        if self._shared:
            self._records = dict(self._records)
            self._shared = False

    def _compact_heap(self) -> None:
        """Rebuild the heap once stale entries from departed nodes make it much larger than the table."""
        if len(self._due) > 2 * len(self._records) + 64:
            self._due = [(r.deadline, peer.binary, peer) for peer, r in self._records.items()]
            heapq.heapify(self._due)


def _metadata(beat: Heartbeat) -> tuple[object, ...]:
    """Return the fields of a heartbeat that describe its node."""
    return beat.server, beat.host, beat.meta, beat.reach, beat.relays
