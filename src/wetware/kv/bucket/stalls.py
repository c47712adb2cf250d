"""Distinguishes a stalled request from a slow one, although obstore reports no progress of an upload.

A late request continues while a copy of it is sent, and the first response counts. So every request must be
idempotent. A node sends one copy at a time, which leaves most of a slow link to the originals.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Final, TypeVar

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

__all__ = ["StallGuard"]

T = TypeVar("T")

STALL_SECONDS: Final = 10.0
"""The wait before a copy, for that copy, and then for a sign of life from the server."""
MIN_BYTES_PER_SECOND: Final = 8 << 10


class StallGuard:
    """Bounds the requests to one server. `ping` sends a small request to it."""

    def __init__(self, ping: Callable[[], Awaitable[object]]) -> None:
        self._ping, self._copying = ping, asyncio.Lock()

    async def run(self, send: Callable[[], Awaitable[T]], size: int, *, copies: bool) -> T:
        """Send a request that transfers `size` bytes. Raises its error, or `TimeoutError`."""
        tasks = [asyncio.ensure_future(send())]
        tasks += [asyncio.create_task(self._send_copies(send))] if copies else []
        try:
            async with asyncio.timeout(3 * STALL_SECONDS + size / MIN_BYTES_PER_SECOND):
                await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            return next(task for task in tasks if task.done()).result()
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    async def _send_copies(self, send: Callable[[], Awaitable[T]]) -> T:
        sent_at = (clock := asyncio.get_running_loop().time)()
        while True:
            await asyncio.sleep(sent_at + STALL_SECONDS - clock())  # no pause after a copy has timed out
            sent_at = clock()
            try:
                async with asyncio.timeout(STALL_SECONDS), self._copying:
                    return await send()
            except FileNotFoundError:
                raise
            except Exception:  # noqa: BLE001 - the original may still succeed
                async with asyncio.timeout(STALL_SECONDS):
                    with contextlib.suppress(Exception):
                        await self._ping()
