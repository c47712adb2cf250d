"""The functions that a durable function starts during one turn (`work/function_children.py`)."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Final

from wetware.work.function_children import Parent

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.work.core.records import RecordKey
    from wetware.work.node.function_runner import FunctionRunner

__all__ = ["TurnChildren"]

STARTS_PER_SWEEP: Final = 64
"""The number of starts after which the links to finished children are deleted. That visits all links."""


class TurnChildren:
    """Orders the starts of one attempt and its cancellation, so that no child escapes that.

    Attributes:
        parent: identifies the attempt.
        may_show_ends: cleared from the children's cancellation until the parent's next report. Otherwise the
            journal could store a child's end, and a replay would deliver that before the `CancelledError`.
    """

    def __init__(self, runner: FunctionRunner, place: RecordKey, fence: int) -> None:
        self.parent = Parent(place.key, fence)
        self.may_show_ends = asyncio.Event()
        self.may_show_ends.set()
        self._runner = runner
        self._place = place
        self._accepts_starts = True
        self._are_cancelled = False
        self._start_count = 0
        self._starts: set[asyncio.Future[None]] = set()

    async def start(self, send: Callable[[], Awaitable[str]]) -> str:
        """Start a child with `send`. Raises `ValueError`, whose message a guest gets, if it is too late."""
        if not self._accepts_starts:
            await self.may_show_ends.wait()  # as for a child's end
            raise ValueError("cannot start a child, since this function was cancelled: pass detached=True")
        ended: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._starts.add(ended)
        self._start_count += 1
        try:
            if not self._start_count % STARTS_PER_SWEEP:
                await self._runner.forget_ended_children(self._place)
            return await send()
        finally:
            self._starts.discard(ended)
            ended.set_result(None)

    async def cancel(self) -> None:
        """Cancel the children once, when the parent's cleanup starts, or when it ends without one."""
        if self._are_cancelled:
            return
        self._accepts_starts = False
        self.may_show_ends.clear()
        if self._starts:
            await asyncio.wait(self._starts)
        await self._runner.claimer.cancel_children(self._place)
        self._are_cancelled = True
