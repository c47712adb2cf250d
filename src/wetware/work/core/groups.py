"""Concurrency and rate limits for each group of jobs within a queue, such as a customer's jobs. No I/O.

    work/ACCOUNT/NAME/turn/SHARD    serializes the claims in the groups whose names hash to this shard

Invariants:

1. Only the first ready job of a group is offered to the scheduler, and a group that is found at its limit
   offers none. So a choice does not have to skip the backlog of a busy group.
2. A group that starts a job goes to the end of the line, so groups take turns.
3. Each claim in a limited group does a compare-and-swap on its shard's record. A node that knows the current
   version of that record has seen all claims in the group. Claims in different shards do not conflict.
4. The records are bounded in number and size, however many groups there are, so they need no expiry.

Tests: `tests/work/test_job_groups.py`, and `test_limits_simulation.py` for whole clusters.
"""

from __future__ import annotations

import contextlib
import math
from bisect import bisect_left
from collections import Counter
from dataclasses import dataclass, field
from hashlib import blake2b
from heapq import heappop, heappush
from itertools import islice
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.errors import LocalError
from wetware.work.core.records import Record

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from wetware.work.core.records import RecordKey

__all__ = ["GROUP_CLAIM_PREFIX", "RATE_LIMIT_BURST_SECONDS", "GroupClaim", "GroupClaimUpdate"]
__all__ += ["JobGroups", "ReadyTask", "group_claim_records", "group_id"]

GROUP_CLAIM_PREFIX: Final = "turn/"
SHARD_COUNT: Final = 1024
"""Part of the stored format: all nodes must assign a group to the same shard."""
MAX_RATES_PER_SHARD: Final = 500
"""How many groups of a shard can wait for their rate limit. Further groups wait until an entry is free."""
RATE_LIMIT_BURST_SECONDS: Final = 0.1
"""The burst allowance of a rate limit. Without bursts, a high rate would cost one claim per task."""
_MAX_INTERVAL_SECONDS: Final = 1e9
_GROUP_ID_BYTES: Final = 8


def group_id(name: str) -> str:
    """Return the fixed-size id of a group, or "" for a job without a group."""
    return name and blake2b(name.encode(errors="replace"), digest_size=_GROUP_ID_BYTES).hexdigest()


@dataclass(frozen=True, slots=True)
class GroupClaim(Record):
    """The record of a shard.

    Attributes:
        until: when the rate limit allows another start, by group id. Times in the past are left out.
    """

    until: dict[str, float] = field(default_factory=dict)


class GroupClaimUpdate(NamedTuple):
    """A change of a shard's record, written in the transaction that claims a job.

    Attributes:
        key, version: the record's key in the store, and its expected version.
        kept: the entries of the record that still matter.
        added: the new entry of the job's group; empty without a rate limit.
    """

    key: str
    version: int
    kept: tuple[tuple[str, float], ...]
    added: tuple[tuple[str, float], ...]


def group_claim_records(updates: Iterable[GroupClaimUpdate]) -> dict[str, bytes]:
    """Return the records to write for jobs that were chosen together, in this order."""
    merged: dict[str, dict[str, float]] = {}
    for update in updates:
        merged.setdefault(update.key, dict(update.kept)).update(update.added)
    return {key: GroupClaim(until).content() for key, until in merged.items()}


class ReadyTask(NamedTuple):
    """A task that is due and unclaimed. Sorts in starting order: `rank` is the negated priority."""

    rank: int
    order: tuple[int, float]
    place: RecordKey


@dataclass(slots=True)
class _Group:
    shard_key: str
    ready: list[ReadyTask] = field(default_factory=list)
    offered: ReadyTask | None = None
    size: int = 0
    running: int = 0
    last_turn: tuple[int, float] = (0, 0.0)
    wakes_at: float = 0.0


class JobGroups:
    """The groups of one queue, by their ids.

    Args:
        queue: the key prefix of the queue.
        offer, withdraw: add a task to those that the scheduler chooses from, and remove it.
    """

    def __init__(
        self, queue: str, offer: Callable[[ReadyTask], None], withdraw: Callable[[ReadyTask], None]
    ) -> None:
        self._queue, self._offer, self._withdraw = queue, offer, withdraw
        self._concurrency, self._interval = 0, 0.0
        self._groups: dict[str, _Group] = {}
        self._shards: dict[str, tuple[int, dict[str, float]]] = {}  # the version and content of each record
        self._writing: dict[str, set[str]] = {}  # shards that this node writes, with the groups that wait
        self._chosen = Counter[str]()  # in the current round of choices
        self._timers: list[tuple[float, str]] = []
        self._latest_version = self._turns = 0

    @property
    def is_empty(self) -> bool:
        """Whether the queue has neither a job in a group nor a shard's record."""
        return not (self._groups or self._shards)

    @property
    def has_ready_jobs(self) -> bool:
        """Whether any job is due and unclaimed, even if its group is at a limit."""
        return any(group.ready for group in self._groups.values())

    @property
    def next_deadline(self) -> float:
        """When a rate limit next allows a group to start a job; infinite if no group waits for that."""
        return self._timers[0][0] if self._timers else math.inf

    # --- changes in the store
    def set_limits(self, concurrency: int, rate: float) -> None:
        """Set the limits of each group; 0 for no limit."""
        limits = max(concurrency, 0), min(1 / rate, _MAX_INTERVAL_SECONDS) if rate > 0 else 0.0
        if limits != (self._concurrency, self._interval):
            self._concurrency, self._interval = limits
            for group in self._groups.values():
                self._offer_first(group)

    def on_claim_record(self, key: str, content: bytes | None, version: int) -> None:
        """Handle a change of a shard's record. The next claim replaces whatever is invalid in it."""
        if content is None:
            self._shards.pop(key, None)
        else:
            times: dict[str, float] = {}
            with contextlib.suppress(LocalError):
                for name, until in islice(GroupClaim.read(content).until.items(), MAX_RATES_PER_SHARD):
                    if type(name) is str and len(name) == 2 * _GROUP_ID_BYTES and type(until) is float:
                        times[name] = until if until > 0 else 0.0  # also replaces NaN
            self._shards[key] = version, times
        self.end_write(key)

    def end_write(self, key: str) -> None:
        """Record that this node's write to a shard has arrived or failed."""
        for name in sorted(self._writing.pop(key, ())):
            if name in self._groups:
                self._offer_first(self._groups[name])

    def add_job(self, name: str, version: int) -> None:
        """Count a job of a group, whatever its state."""
        if name not in self._groups:
            self._groups[name] = _Group(f"{self._queue}{GROUP_CLAIM_PREFIX}{int(name, 16) % SHARD_COUNT}")
        self._groups[name].size += 1
        self._latest_version = max(self._latest_version, version)

    def remove_job(self, name: str) -> None:
        """Undo `add_job`, for a job that is no longer ready or running."""
        self._groups[name].size -= 1
        if not self._groups[name].size:
            del self._groups[name]

    def on_started(self, name: str) -> None:
        """Record that a live node holds a job of the group."""
        group = self._groups[name]
        group.running += 1
        self._end_turn(group)
        self._offer_first(group)

    def on_stopped(self, name: str) -> None:
        """Undo `on_started`."""
        self._groups[name].running -= 1
        self._offer_first(self._groups[name])

    def set_ready(self, name: str, task: ReadyTask, *, ready: bool) -> None:
        """Record whether a job is due and unclaimed."""
        group = self._groups[name]
        position = bisect_left(group.ready, task)
        if ready != (group.ready[position : position + 1] == [task]):
            if ready:
                group.ready.insert(position, task)
            else:
                del group.ready[position]
            if not position:
                self._offer_first(group)

    def _end_turn(self, group: _Group) -> None:
        self._turns += 1
        group.last_turn = self._latest_version + 1, self._turns

    def _offer_first(self, group: _Group) -> None:
        if group.ready and not 0 < self._concurrency <= group.running:
            rank, order, place = group.ready[0]
            self._set_offer(group, ReadyTask(rank, max(order, group.last_turn), place))
        else:
            self._set_offer(group, None)

    def _set_offer(self, group: _Group, task: ReadyTask | None) -> None:
        if task != group.offered:
            if group.offered is not None:
                self._withdraw(group.offered)
            if task is not None:
                self._offer(task)
            group.offered = task

    # --- choosing
    def start_round(self, now: float) -> None:
        """Start a round of choices, which are claimed in one transaction."""
        while self._timers and self._timers[0][0] <= now:
            if (group := self._groups.get(heappop(self._timers)[1])) is not None:
                group.wakes_at = 0.0
                self._offer_first(group)

    def end_round(self) -> None:
        """End a round. Its shards allow no further choice until `end_write`."""
        for name in self._chosen:
            self._writing.setdefault(self._groups[name].shard_key, set()).add(name)
        self._chosen.clear()

    def admit(self, name: str, now: float) -> bool:
        """Return whether a group may start a job. If not, withdraw its offer until that may have changed."""
        group = self._groups[name]
        if group.shard_key in self._writing:
            self._writing[group.shard_key].add(name)
        elif not 0 < self._concurrency <= group.running + self._chosen[name]:
            allowed_at = self._allowed_at(name, now) if self._interval else now
            if allowed_at <= now:
                return True
            if not now < group.wakes_at <= allowed_at:
                group.wakes_at = allowed_at
                heappush(self._timers, (allowed_at, name))
        self._set_offer(group, None)
        return False

    def choose(self, name: str, now: float) -> GroupClaimUpdate | None:
        """Count an admitted job, and return the write that its claim needs; None if there are no limits."""
        group = self._groups[name]
        self._end_turn(group)
        if not (self._concurrency or self._interval):
            return None
        self._chosen[name] += 1
        version, times = self._shards.get(group.shard_key, (0, {}))
        if not self._interval:
            return GroupClaimUpdate(group.shard_key, version, (), ())
        kept = tuple(entry for entry in times.items() if entry[1] > now)
        return GroupClaimUpdate(group.shard_key, version, kept, ((name, self._next_start(name, times, now)),))

    def _allowed_at(self, name: str, now: float) -> float:
        """Return when the rate limit allows another start in a group."""
        _, times = self._shards.get(self._groups[name].shard_key, (0, {}))
        latest = now + RATE_LIMIT_BURST_SECONDS + self._interval
        # A later time was written under a lower rate, which must no longer delay jobs.
        times.update({each: latest for each, until in times.items() if until > latest})
        others = [until for each, until in times.items() if until > now and each != name]
        if others and len(others) + len(self._chosen) >= MAX_RATES_PER_SHARD:
            return min(others)
        return self._next_start(name, times, now) - RATE_LIMIT_BURST_SECONDS

    def _next_start(self, name: str, times: dict[str, float], now: float) -> float:
        return max(now, times.get(name, 0.0)) + self._chosen[name] * self._interval
