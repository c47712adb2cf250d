"""The calls of durable actors that one run of a turn makes.

Tests: `tests/durable_actors/test_receipts.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.durable_actors.core.turn import MAX_SPENT_RECEIPTS, Awaited

if TYPE_CHECKING:
    from wetware.durable_actors.caller import Caller
    from wetware.durable_actors.core.turn import Reply, Request

__all__ = ["Attempt"]


class Attempt:
    """Makes the calls, and collects their receipts."""

    def __init__(self) -> None:
        self._receipts: list[str] = []

    async def call(self, request: Request, caller: Caller, outage_seconds: float) -> Reply:
        """Return the reply to a call."""
        response = await caller.response_to(request, outage_seconds)
        self._receipts += response.receipts[: MAX_SPENT_RECEIPTS - len(self._receipts)]
        return response.reply

    @property
    def awaited(self) -> Awaited:
        """What the calls have done so far."""
        return Awaited(tuple(self._receipts))
