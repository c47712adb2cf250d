"""Runs callbacks within the current event loop iteration (a *turn*), instead of waiting for the next one.

Invariants:

1. Only this module inspects a loop's queue of ready callbacks, and only if the loop exposes it, as asyncio's
   own loops do.
2. The code that extends a turn decides for how long, and returns the remaining callbacks to the loop
   (`reschedule_on_loop`).
3. A callback's exception goes to the loop's exception handler as usual, and does not stop other callbacks.
4. Only the last callback of a turn may run newly ready callbacks (`run_first_ready_callback`). The loop
   counts the ready callbacks at the start of each turn, and would fail if one of them had been removed.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Callable

__all__ = ["SameIterationCallbacks"]


class SameIterationCallbacks:
    """Runs extra callbacks within the current event loop iteration, instead of in later iterations.

    Args:
        loop: the loop.
        failure: the message for the loop's exception handler when a callback fails.

    Attributes:
        pending: the callbacks, in order.
        ready: the callbacks that the loop runs in its next iteration. None if the loop does not expose them.
    """

    __slots__ = ("_failure", "_loop", "pending", "ready")

    def __init__(self, loop: asyncio.AbstractEventLoop, failure: str) -> None:
        self._loop = loop
        self._failure = failure
        self.pending: deque[Callable[[], object]] = deque()
        self.ready: deque[Any] | None = getattr(loop, "_ready", None)

    def count_ready_callbacks(self, besides: object = None) -> int:
        """Return how many callbacks other than `besides` are ready on the event loop.

        Return 0 if the loop does not expose its queue.
        """
        ready = self.ready
        if not ready:
            return 0
        try:
            # A flush that has happened early is cancelled (`capnp/rpc/turns.py`). It is first in the queue.
            first = ready[0]
            return len(ready) - (besides in ready) - bool(first is not besides and first.cancelled())
        except RuntimeError, IndexError:  # another thread has changed the queue during the search
            return len(ready)

    def run_callback(self, what: Callable[[], object]) -> None:
        """Run a callback, and pass any exception to the event loop's exception handler."""
        try:
            what()
        except Exception as error:  # noqa: BLE001 - reported to the loop's exception handler
            self._loop.call_exception_handler({"message": self._failure, "exception": error})

    def run_first_ready_callback(self) -> None:
        """Run the first callback in the event loop's ready queue now. That queue must not be empty.

        Only the last callback of a loop iteration may call this (rule 4 in the module docstring).
        """
        assert self.ready is not None
        handle = self.ready.popleft()
        if not handle.cancelled():
            handle._run()  # noqa: SLF001 - as the loop does; it reports errors to the loop

    def reschedule_on_loop(self) -> None:
        """Schedule the pending callbacks on the event loop, after the callbacks that are already ready."""
        while self.pending:
            self._loop.call_soon(self.pending.popleft())
