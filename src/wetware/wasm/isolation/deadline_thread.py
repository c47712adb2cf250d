"""Enforces a deadline that waits for approval can extend, also while the node's event loop is blocked.

A worker cannot know of these waits. For any other deadline, it sets an alarm itself.
"""

from __future__ import annotations

import signal
import threading
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from wetware.base.deadline import Deadline
    from wetware.wasm.isolation.worker_handle import Worker

__all__ = ["DeadlineThread"]


class DeadlineThread:
    """Sends a worker SIGALRM `grace` seconds after a deadline. Raises `RuntimeError` if it cannot start."""

    def __init__(self, deadline: Deadline, worker: Worker, grace: float) -> None:
        def watch() -> None:
            while not self._stopped.wait(min(deadline.seconds_left() + grace, threading.TIMEOUT_MAX)):
                if not deadline.seconds_left():
                    worker.signal(signal.SIGALRM)
                    return

        self._stopped = threading.Event()
        self._thread = threading.Thread(target=watch, name="ww-deadline", daemon=True)
        self._thread.start()

    def close(self) -> None:
        """Stop the thread. Call it before the worker is closed, or gets another guest."""
        self._stopped.set()
        self._thread.join()
