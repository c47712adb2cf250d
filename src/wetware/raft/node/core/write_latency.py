"""The disk's recent write latency, which decides whether the event loop or a thread writes to the log.

Invariants:

1. Handing a small write to a thread costs more time than a fast disk takes for it. So the loop does small
   writes itself, as long as recent writes were fast.
2. After a slow write, the thread does the next ones: the slower it was, the more of them. This bounds the
   share of time that the loop spends on the disk, and on a slow disk heartbeats and requests do not wait
   for it.
3. The first writes go to the thread, to measure the disk.

Tests: `tests/raft/test_node_write_latency.py`.
"""

from __future__ import annotations

from typing import Final

__all__ = ["WriteLatency"]

_FAST_WRITE_SECONDS: Final = 0.004
"""A write that takes longer counts as slow. This is a small fraction of the heartbeat interval."""
_MAX_INLINE_WRITE_BYTES: Final = 64 << 10
_INITIAL_THREAD_WRITES: Final = 8
_THREAD_WRITES_PER_SLOW_MS: Final = 8
_MAX_THREAD_WRITES: Final = 4096


class WriteLatency:
    """The latency of one disk's recent writes."""

    def __init__(self) -> None:
        self._thread_writes_left = _INITIAL_THREAD_WRITES

    def can_write_inline(self, size: float) -> bool:
        """Return whether the event loop may do a write of `size` bytes itself."""
        return not self._thread_writes_left and size <= _MAX_INLINE_WRITE_BYTES

    def record_duration(self, seconds: float) -> None:
        """Record the duration of a write."""
        if seconds > _FAST_WRITE_SECONDS:
            self._thread_writes_left = max(
                self._thread_writes_left,
                min(int(seconds * 1000) * _THREAD_WRITES_PER_SLOW_MS, _MAX_THREAD_WRITES),
            )
        elif self._thread_writes_left:
            self._thread_writes_left -= 1
