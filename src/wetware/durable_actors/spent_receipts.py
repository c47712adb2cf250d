"""Deletes, in batches, the receipts of calls that nothing can repeat any more (rule 5 of `core/turn.py`).

A batch is sent once. If that fails, or the caller exits first, `node/sweeper.py` deletes its receipts later.

Tests: `tests/durable_actors/test_receipts.py`.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from contextvars import Context
from itertools import batched
from typing import TYPE_CHECKING, Final

from wetware.durable_actors.core.turn import MAX_SPENT_RECEIPTS
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Sequence

__all__ = ["SpentReceipts"]

PAUSE_SECONDS: Final = 0.25
"""How long receipts are collected, so that many share one commit."""
MAX_COLLECTED_BYTES: Final = 256 << 10
"""Larger replies are deleted at once, or a fast caller could fill a small quota within the pause."""


class SpentReceipts:
    """Collects receipts for `delete`, which gets at most `MAX_SPENT_RECEIPTS` at a time."""

    def __init__(self, delete: Callable[[Sequence[str]], Awaitable[object]]) -> None:
        self._delete = delete
        self._collected: list[str] = []
        self._size = 0
        self._timer: asyncio.TimerHandle | None = None
        self._tasks: set[asyncio.Task[None]] = set()

    def add(self, receipts: Iterable[str], size: int) -> None:
        """Have receipts deleted soon. `size` is that of their replies, as far as it is known."""
        self._collected += receipts
        self._size += size
        loop = asyncio.get_running_loop()
        # A timer that is overdue may belong to an event loop that has ended.
        is_overdue = self._timer is not None and self._timer.when() < loop.time()
        if is_overdue or self._size >= MAX_COLLECTED_BYTES:
            self._flush()
        elif self._timer is None:
            self._timer = loop.call_later(PAUSE_SECONDS, self._flush)

    def _flush(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        for batch in batched(self._collected, MAX_SPENT_RECEIPTS, strict=False):
            # In a caller's context, the request would be traced as part of that caller's work.
            # It starts eagerly, so that a closed client leaves no task to an event loop that is ending.
            sending = self._send(batch)
            task = asyncio.create_task(sending, name="spent receipts", context=Context(), eager_start=True)
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)
        self._collected = []
        self._size = 0
        self._timer = None

    async def _send(self, batch: Sequence[str]) -> None:
        with suppress(WetwareError):
            await self._delete(batch)

    def close(self) -> None:
        """Leave the remaining receipts to the sweeper."""
        for each in (self._timer, *self._tasks):
            if each is not None:
                each.cancel()
