"""Load balancing: chooses the process that handles each request.

Invariants:

1. A request goes to a free process, which is one that has read everything sent to it. Among several, the one
   with the fewest requests in progress wins.
2. While no process is free, requests queue here in arrival order, so a busy or looping process delays only
   the requests already given to it.
3. A process that becomes free takes as many queued requests as it can handle in `TARGET_BATCH_SECONDS`,
   estimated from its recent requests, but no more than its fair share.
4. With `once`, each process handles a single request.

The tests are in `tests/serving/test_dispatcher.py`.
"""

from __future__ import annotations

from collections import deque
from typing import Final, Generic, TypeVar

__all__ = ["Dispatcher", "WorkerSlot"]

R = TypeVar("R")

MAX_BATCH_SIZE: Final = 16
"""The maximum number of requests in one batch."""
TARGET_BATCH_SECONDS: Final = 0.05


class WorkerSlot:
    """The dispatcher's record of one worker process.

    Attributes:
        busy: whether the process is believed to have messages that it has not read yet.
        open: the number of requests that the process is handling.
        used: whether the process has ever been assigned a request.
        batch_size: the number of requests that are currently sent to the process in one batch.
    """

    __slots__ = ("batch_size", "busy", "open", "used")

    def __init__(self) -> None:
        self.busy = False
        self.open = 0
        self.used = False
        self.batch_size = 1

    def record_latency(self, count: int, seconds: float) -> None:
        """Adjust the batch size from the duration of the process's last `count` requests."""
        self.batch_size = max(1, min(MAX_BATCH_SIZE, int(TARGET_BATCH_SECONDS * count / max(seconds, 1e-6))))


P = TypeVar("P", bound=WorkerSlot)


class Dispatcher(Generic[P, R]):
    """Assigns a web application's requests to its worker processes, and queues them while all are busy.

    Args:
        once: whether each process gets only one request.

    Attributes:
        slots: the records of the worker processes to which requests can be assigned.
        waiting: the requests that wait for a process.
    """

    def __init__(self, *, once: bool = False) -> None:
        self._once = once
        self.slots: list[P] = []
        self.waiting: deque[R] = deque()

    def assign_or_enqueue(self, request: R) -> P | None:
        """Return the process for a new request, or queue the request and return None."""
        best = None
        if not self.waiting:
            for slot in self.slots:
                if not slot.busy and (best is None or slot.open < best.open):
                    best = slot
        if best is None:
            self.waiting.append(request)
            return None
        self._assign_request(best)
        return best

    def next_batch(self, slot: P) -> list[R]:
        """Return the next batch of requests for a process that has become free."""
        slot.busy = False
        waiting = self.waiting
        if not waiting or slot not in self.slots:
            return []
        share = 1 if self._once else min(slot.batch_size, -(-len(waiting) // len(self.slots)))
        given = [waiting.popleft() for _ in range(share)]
        for _ in given:
            self._assign_request(slot)
        return given

    def _assign_request(self, slot: P) -> None:
        slot.busy = slot.used = True
        slot.open += 1
        if self._once:
            self.slots.remove(slot)

    def remove_queued_request(self, request: R) -> bool:
        """Remove a request whose client has disconnected. Return whether the request was still queued."""
        try:
            self.waiting.remove(request)
        except ValueError:
            return False
        return True

    def add(self, slot: P) -> list[R]:
        """Add a process that has started, and return its first batch of requests."""
        self.slots.append(slot)
        return self.next_batch(slot)

    def remove(self, slot: P) -> None:
        """Remove a worker process, so that no more requests are assigned to it."""
        if slot in self.slots:
            self.slots.remove(slot)
