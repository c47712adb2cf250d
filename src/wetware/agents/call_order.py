"""Restores the order in which a model wrote the calls that a framework starts in parallel threads."""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Sequence

__all__ = ["CallOrder"]

PATIENCE_SECONDS: Final = 1.0
"""How long to wait for each earlier call. One that the framework has rejected never arrives."""
_MAX_REMEMBERED_CALLS: Final = 1000


class CallOrder:
    """Holds a call back until the one before it has passed."""

    def __init__(self) -> None:
        self._passed: dict[str, asyncio.Event] = {}

    async def wait_for_turn(self, order: Sequence[str]) -> None:
        """Wait for the turn of the last call in `order`, which must then queue before it awaits anything."""
        if not order:
            return
        *earlier, own = order
        try:
            if earlier:
                with contextlib.suppress(TimeoutError):
                    # With equal timeouts, the calls after a missing one would pass in order of arrival.
                    async with asyncio.timeout(PATIENCE_SECONDS * len(earlier)):
                        await self._event(earlier[-1]).wait()
        finally:
            self._event(own).set()

    def _event(self, call: str) -> asyncio.Event:
        if len(self._passed) > _MAX_REMEMBERED_CALLS:
            del self._passed[next(iter(self._passed))]
        return self._passed.setdefault(call, asyncio.Event())
