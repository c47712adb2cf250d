"""Lets the event loop use a sandbox without waiting for its lock, which is held during calls to the disk.

Invariants:

1. Callbacks run under the lock, in the order of their submission.
2. A sandbox has one thread for them, and only while some are queued.
"""

from __future__ import annotations

import logging
import threading
from collections import deque
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["LockQueue"]

_log: Final = logging.getLogger(__name__)


class LockQueue:
    """The callbacks that wait for a lock. Only the event loop's thread submits them."""

    __slots__ = ("_guard", "_lock", "_queued")

    def __init__(self, lock: threading.RLock) -> None:
        self._lock, self._guard = lock, threading.Lock()
        self._queued: deque[Callable[[], object]] = deque()

    def run(self, callback: Callable[[], object]) -> bool:
        """Call `callback` now and return True if the lock is free. Otherwise, `defer` it."""
        if self._queued or not self._lock.acquire(blocking=False):
            self.defer(callback)
            return False
        try:
            callback()
        finally:
            self._lock.release()
        return True

    def defer(self, callback: Callable[[], object]) -> None:
        """Call `callback` on another thread."""
        with self._guard:
            self._queued.append(callback)
            if len(self._queued) > 1:
                return
        try:
            threading.Thread(target=self._drain, name="ww-sandbox", daemon=True).start()
        except RuntimeError:  # the system has no thread left, and a lost exit would hang the sandbox
            self._drain()

    def _drain(self) -> None:
        with self._lock:
            while True:
                try:
                    self._queued[0]()  # it stays queued, or `defer` would start a second thread
                except Exception:  # noqa: BLE001 - the later callbacks must still run
                    _log.exception("internal error in a sandbox")
                with self._guard:
                    self._queued.popleft()
                    if not self._queued:
                        return
