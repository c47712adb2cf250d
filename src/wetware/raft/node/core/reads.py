"""The queue of linearizable reads that are waiting for the leader's read index.

Invariants:

1. A read is confirmed only by a read-index request that was sent after the read arrived, never by one already
   in flight. That makes it linearizable (thesis 6.4). Reads that arrive before the next request share it.
2. A read completes once the index that the leader returned is applied here.
3. An unanswered request is repeated with a new context, after a leader change or a timeout.

Tests: `tests/raft/test_node_reads.py`.
"""

from __future__ import annotations

import struct
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from wetware.base.native import mypyc_attr
from wetware.raft.core.errors import OverloadedError
from wetware.raft.node.errors import ReadTimeoutError

if TYPE_CHECKING:
    from wetware.errors import WetwareError

__all__ = ["ReadQueue"]

_CONTEXT_FORMAT = struct.Struct("<QQ")


@mypyc_attr(serializable=True)
@dataclass(slots=True)
class _ReadIndexRequest:
    tokens: list[tuple[Any, float]]
    retry_at: float


class ReadQueue:
    """The pending reads of one member.

    Args:
        incarnation: a random 64-bit number for this run of the member, so that responses meant for an earlier
            run can be recognized.
        max_waiting: the maximum number of pending reads.
        retry_seconds: the seconds after which a request is repeated.
    """

    def __init__(self, incarnation: int, *, max_waiting: int, retry_seconds: float) -> None:
        self._incarnation = incarnation
        self._max_waiting = max_waiting
        self._retry_seconds = retry_seconds
        self._count = 0
        self._numbers = 0
        self._new: list[tuple[Any, float]] = []
        self._in_flight: dict[bytes, _ReadIndexRequest] = {}
        self._confirmed: list[tuple[int, list[tuple[Any, float]]]] = []

    def __len__(self) -> int:
        return self._count

    @property
    def has_unsent_reads(self) -> bool:
        """Whether `take` would return a request."""
        return bool(self._new)

    @property
    def has_confirmed_reads(self) -> bool:
        """Whether the leader has confirmed any reads, so that `ready` may return their tokens."""
        return bool(self._confirmed)

    def enqueue(self, token: Any, deadline: float) -> None:
        """Queue a read.

        Raises:
            OverloadedError: too many reads are pending.
        """
        if self._count >= self._max_waiting:
            raise OverloadedError(
                f"too many reads are pending on this member ({self._count}); retry later",
                limit="max_waiting",
                used=self._count + 1,
                allowed=self._max_waiting,
            )
        self._count += 1
        self._new.append((token, deadline))

    def take(self, now: float) -> bytes | None:
        """Return the context that identifies the next read-index request, or None if no request is needed."""
        if not self._new:
            return None
        self._numbers += 1
        context = _CONTEXT_FORMAT.pack(self._incarnation, self._numbers)
        self._in_flight[context] = _ReadIndexRequest(self._new, now + self._retry_seconds)
        self._new = []
        return context

    def requeue_dropped_request(self, context: bytes) -> None:
        """Requeue the reads of a request that the core refused."""
        self._requeue(context)

    def on_read_index_response(self, context: bytes, index: int) -> None:
        """Record the response to a read-index request. The reads complete once `index` is applied."""
        request = self._in_flight.pop(context, None)
        if request is not None:
            self._confirmed.append((index, request.tokens))

    def ready(self, applied: int) -> list[Any]:
        """Remove and return the tokens of the reads that can complete."""
        if not self._confirmed:
            return []
        done: list[Any] = []
        waiting = []
        for index, tokens in self._confirmed:
            if index <= applied:
                done += [token for token, _ in tokens]
            else:
                waiting.append((index, tokens))
        self._confirmed = waiting
        self._count -= len(done)
        return done

    def leader_changed(self) -> None:
        """Repeat all in-flight requests, because there is a new leader or a new term."""
        for context in list(self._in_flight):
            self._requeue(context)

    def _requeue(self, context: bytes) -> None:
        request = self._in_flight.pop(context, None)
        if request is not None:
            self._new = request.tokens + self._new

    def tick(self, now: float) -> list[tuple[Any, WetwareError]]:
        """Repeat overdue requests, and return a (token, error) pair for each read that timed out."""
        for context, request in list(self._in_flight.items()):
            if now >= request.retry_at:
                self._requeue(context)
        late: list[tuple[Any, WetwareError]] = []
        for waiting in [
            self._new,
            *[one.tokens for one in self._in_flight.values()],
            *[t for _, t in self._confirmed],
        ]:
            for one in [one for one in waiting if now >= one[1]]:
                waiting.remove(one)
                late.append(
                    (
                        one[0],
                        ReadTimeoutError("the deadline passed before a leader confirmed the read; try again"),
                    )
                )
        self._count -= len(late)
        return late

    def fail(self) -> list[Any]:
        """Remove and return the tokens of all pending reads, because this member is stopping."""
        waiting = [
            self._new,
            *[one.tokens for one in self._in_flight.values()],
            *[t for _, t in self._confirmed],
        ]
        tokens = [token for group in waiting for token, _ in group]
        self._new, self._in_flight, self._confirmed, self._count = [], {}, [], 0
        return tokens
