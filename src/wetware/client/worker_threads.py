"""Notices when a worker has no thread left, because calls that their callers have abandoned still run."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from wetware.spawn.calls.callers import ThreadCaller

if TYPE_CHECKING:
    from collections.abc import Callable
    from contextlib import ExitStack

__all__ = ["WatchedThreads"]


class WatchedThreads(ThreadCaller):
    """Uses the threads of another `ThreadCaller`, and counts the abandoned calls in them.

    Python cannot stop a thread, so a method that hangs keeps its thread after its caller has given up.
    """

    def __init__(self, threads: ThreadCaller) -> None:
        vars(self).update(vars(threads))
        self._abandoned_calls = 0

    @property
    def blocking_calls(self) -> int:
        """The number of abandoned calls that are still running, or 0 while a thread is free."""
        return self._abandoned_calls if self._slots.locked() else 0

    async def call(self, function: Callable[[], object], charge: ExitStack) -> object:
        is_abandoned = False

        def on_end() -> None:
            self._abandoned_calls -= is_abandoned

        charge.callback(on_end)  # an abandoned call keeps its charge until its thread is free
        try:
            return await super().call(function, charge)
        except asyncio.CancelledError:
            is_abandoned = True
            self._abandoned_calls += 1
            raise
