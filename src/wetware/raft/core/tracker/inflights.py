"""Flow control: the window of in-flight appends to one follower.

Invariants:

1. It is full when it holds `max_messages` appends or `max_bytes` bytes (zero: no limit on bytes). The append
   that crosses the byte limit still goes in, so that any append can be sent when nothing else is in flight.
2. Appends are acknowledged in the order of their last index; an acknowledgement frees all up to it.

Source: thesis 10.2.1 (pipelining needs a bound on what may have to be sent again).

Tested by test_core_quorum in tests/raft/.
"""

from __future__ import annotations

from collections import deque

from wetware.errors import InternalError

__all__ = ["Inflights"]


class Inflights:
    """A sliding window that limits the unacknowledged appends to one follower.

    Args:
        max_messages: the maximum number of appends in flight.
        max_bytes: the maximum bytes of data in flight, or zero for no limit.
    """

    __slots__ = ("_bytes", "_max_bytes", "_max_messages", "_window")

    def __init__(self, max_messages: int, max_bytes: int) -> None:
        self._max_messages = max_messages
        self._max_bytes = max_bytes
        self._bytes = 0
        self._window: deque[tuple[int, int]] = deque()

    def __len__(self) -> int:
        return len(self._window)

    @property
    def full(self) -> bool:
        """Whether no further append may be sent."""
        return len(self._window) >= self._max_messages or 0 < self._max_bytes <= self._bytes

    def add(self, index: int, size: int) -> None:
        """Record an in-flight append that ends at `index` and has `size` bytes of data."""
        if self.full:
            raise InternalError(
                f"an append up to index {index} was sent although the window of in-flight messages is full"
            )
        self._window.append((index, size))
        self._bytes += size

    def free_to(self, index: int) -> None:
        """Remove the in-flight appends up to `index`, because the follower has acknowledged them."""
        window = self._window
        while window and window[0][0] <= index:
            self._bytes -= window.popleft()[1]

    def clear(self) -> None:
        """Forget all in-flight appends."""
        self._window.clear()
        self._bytes = 0
