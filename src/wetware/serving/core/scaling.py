"""Decides when a site starts another process, if each process handles one request.

Invariants:

1. A site has at least `minimum` processes. It starts another, up to `maximum`, for each request that is
   waiting and that no starting process will take.
2. At most `MAX_STARTING` of those start at a time, so that a burst of requests does not slow down its first.
3. After a failed start, requests wait: the site does not grow until a process ends or its clock ticks.
"""

from __future__ import annotations

from typing import Final

__all__ = ["Scaling"]

MAX_STARTING: Final = 8


class Scaling:
    """The numbers of a site's processes.

    Attributes:
        total: the processes that exist, or are about to.
        assigned: those among them that have been given their request.
        is_blocked: whether the latest start has failed (invariant 3).
    """

    def __init__(self, minimum: int, maximum: int) -> None:
        self._minimum, self._maximum = minimum, maximum
        self.total = self.assigned = 0
        self.is_blocked = False

    def should_add(self, waiting: int) -> bool:
        """Return whether to start another process, given the number of waiting requests."""
        if self.total < self._minimum:
            return True
        has_room = self.total < self._maximum and not self.is_blocked
        return has_room and self.total - self.assigned < min(waiting, MAX_STARTING)
