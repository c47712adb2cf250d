"""Spreads a burst of outgoing connections over time.

A connection's handshakes take several milliseconds of CPU time. Connections that start together advance in
lockstep, so each takes as long as the whole burst and all of them time out. They also block the event loop,
and a node that sends no heartbeats is removed from its cluster.

The rate is limited instead of the concurrency, so that unresponsive nodes cannot delay connections to others.
"""

from __future__ import annotations

import asyncio
from typing import Final

__all__ = ["DialPacer"]

DIAL_INTERVAL_SECONDS: Final = 0.01
"""The minimum time between the starts of two connections."""


class DialPacer:
    """Lets connections start one at a time, in the order of the requests."""

    def __init__(self) -> None:
        self._lock = asyncio.Lock()

    async def wait_turn(self) -> None:
        """Wait until a connection may start. Start the connection's timeout afterwards."""
        await self._lock.acquire()
        # Each turn schedules the next. With precomputed start times, a stall would release many at once.
        asyncio.get_running_loop().call_later(DIAL_INTERVAL_SECONDS, self._lock.release)
