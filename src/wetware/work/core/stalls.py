"""Explains why ready jobs do not start on a node that has tried nothing: no slot, or a deadlock. No I/O.

1. A reason is reported, and withdrawn, only after `STEADY_CHECKS` checks in a row. So a backlog costs two
   writes however many jobs it has, and a short burst costs none.
2. A node knows only what its own jobs wait for, so it calls a deadlock possible, and ends no job.

Tests: `tests/work/test_job_attempts.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

__all__ = ["CAPACITY_DEADLOCK", "DEADLOCKS", "LIMIT_DEADLOCK", "SteadyReasons", "waits_for_itself"]

STEADY_CHECKS: Final = 3
LIMIT_DEADLOCK: Final = (
    "possible deadlock: running jobs of this queue wait for jobs that its concurrency limit holds back; "
    "raise the limit, or put the children into a queue of their own"
)
CAPACITY_DEADLOCK: Final = (
    "possible deadlock: the node has no capacity for this queue, and the account's running jobs all wait "
    "for other work; limit the `concurrency` of the parents' queue, or cancel some parents"
)
DEADLOCKS: Final = (LIMIT_DEADLOCK, CAPACITY_DEADLOCK)


def waits_for_itself(queue: str, awaited: Mapping[str, Collection[str]]) -> bool:
    """Return whether a queue is part of a cycle. `awaited` gives the queues that each queue waits for."""
    seen, pending = set[str](), [queue]
    while pending:
        found = set(awaited.get(pending.pop(), ())) - seen
        seen |= found
        pending += found
    return queue in seen


class SteadyReasons:
    """Filters out the reasons that last only briefly."""

    def __init__(self) -> None:
        self._reported: dict[str, str] = {}
        self._pending: dict[str, tuple[str, int]] = {}

    def changes(self, reasons: Mapping[str, str]) -> dict[str, str]:
        """Take the current reasons by queue, and return those to store. An empty one is to be deleted."""
        before, self._pending, changed = self._pending, {}, {}
        for queue in {*reasons, *self._reported}:
            if (reason := reasons.get(queue, "")) != self._reported.get(queue, ""):
                last, count = before.get(queue, ("", 0))
                count = count + 1 if last == reason else 1
                if count < STEADY_CHECKS:
                    self._pending[queue] = reason, count
                else:
                    changed[queue] = reason
        self._reported = {queue: reason for queue, reason in (self._reported | changed).items() if reason}
        return changed
