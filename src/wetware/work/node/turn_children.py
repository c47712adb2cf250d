"""The functions that a durable function starts during one turn (`work/function_children.py`)."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from wetware.work.function_children import Parent

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.work.core.records import RecordKey
    from wetware.work.node.claimer import Claimer

__all__ = ["TurnChildren"]


class TurnChildren:
    """Orders the starts of one attempt and its cancellation, so that no child escapes that.

    Attributes:
        parent: identifies the attempt.
        is_cleaning_up: whether the children were cancelled. Later ones belong to the cleanup, and stay.
    """

    def __init__(self, claimer: Claimer, place: RecordKey, fence: int) -> None:
        self.parent = Parent(place.key, fence)
        self.is_cleaning_up = False
        self._claimer = claimer
        self._place = place
        self._is_cancelled = False
        self._starts: set[asyncio.Future[None]] = set()

    async def start(self, send: Callable[[], Awaitable[str]]) -> str:
        """Start a child with `send`. Raises `ValueError`, whose message a guest gets, if it is too late."""
        if self._is_cancelled:
            raise ValueError("cannot start a child, since this function was cancelled: pass detached=True")
        ended: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._starts.add(ended)
        try:
            return await send()
        finally:
            self._starts.discard(ended)
            ended.set_result(None)

    async def cancel(self) -> None:
        """Cancel the children. The function must not run again until it gets its `CancelledError`."""
        self._is_cancelled = True
        if self._starts:
            await asyncio.wait(self._starts)
        await self._claimer.cancel_children(self._place)
        self.is_cleaning_up = True
