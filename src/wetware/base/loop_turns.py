"""Runs callbacks within the current event loop iteration (turn), instead of one iteration each.

Invariants:

1. Only this module inspects a loop's queue of ready callbacks, and only if the loop exposes it, as asyncio's
   own loops do.
2. The code that extends a turn decides for how long, and returns the remaining callbacks to the loop
   (`hand_back`).
3. A callback's exception goes to the loop's exception handler as usual, and does not stop other callbacks.
4. Only the last callback of a turn may run newly ready callbacks (`run_ready`). The loop counts a turn's
   callbacks when it starts, and would find one missing.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Callable

__all__ = ["TurnCallbacks"]


class TurnCallbacks:
    """The callbacks of one loop, for code that prolongs its turns.

    Args:
        loop: the loop.
        failure: the message for the loop's exception handler when a callback fails.

    Attributes:
        pending: the callbacks in their order.
        ready: the callbacks that the loop runs in its next turn; None if the loop does not show them.
    """

    __slots__ = ("_failure", "_loop", "pending", "ready")

    def __init__(self, loop: asyncio.AbstractEventLoop, failure: str) -> None:
        self._loop = loop
        self._failure = failure
        self.pending: deque[Callable[[], object]] = deque()
        self.ready: deque[Any] | None = getattr(loop, "_ready", None)

    def others(self, besides: object = None) -> int:
        """The number of callbacks that the loop has ready, as far as it shows them, without `besides`."""
        ready = self.ready
        if not ready:
            return 0
        try:
            return len(ready) - (besides in ready)
        except RuntimeError:  # another thread has added something meanwhile
            return len(ready)

    def call(self, what: Callable[[], object]) -> None:
        """Run a callback as the loop would (rule 3)."""
        try:
            what()
        except Exception as error:  # noqa: BLE001 - whoever made it did not expect it; the loop's handler tells
            self._loop.call_exception_handler({"message": self._failure, "exception": error})

    def run_ready(self) -> None:
        """Run the first callback that the loop has ready (rule 4); there must be one that the loop shows."""
        assert self.ready is not None
        handle = self.ready.popleft()
        if not handle.cancelled():
            handle._run()  # noqa: SLF001 - as the loop does; it tells the loop what fails

    def hand_back(self) -> None:
        """Let the loop run the pending callbacks, after those that are ready there."""
        while self.pending:
            self._loop.call_soon(self.pending.popleft())
