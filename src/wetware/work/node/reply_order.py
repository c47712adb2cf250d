"""Gives a repeated turn its stored replies in the order in which the first attempt received them.

With `as_completed`, a race or a pool of tasks, that order decides the arguments of later calls.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Iterable

__all__ = ["ReplyOrder"]

ORDER_TIMEOUT_SECONDS: Final = 2.0
"""How long replies wait for the function to repeat the call whose reply came before them."""


class ReplyOrder:
    """Admits one call at a time, in the order of `keys`, until the function leaves out one of them."""

    def __init__(self, keys: Iterable[str] = ()) -> None:
        self._remaining = list(keys)[::-1]  # the next one is last
        self._arrived: dict[str, asyncio.Future[None]] = {}
        self._reading = asyncio.Lock()  # also without an order, so that one large reply is read at a time
        self._timer: asyncio.TimerHandle | None = None

    @contextlib.asynccontextmanager
    async def turn_of(self, key: str) -> AsyncIterator[None]:
        """Wait until all earlier replies were read."""
        self._arrived[key] = admitted = asyncio.get_running_loop().create_future()
        self._admit()
        await admitted
        async with self._reading:  # it serves its waiters in the order of their admission
            yield

    def _admit(self) -> None:
        while self._remaining and self._remaining[-1] in self._arrived:
            self._release(self._remaining.pop())
            self.close()
        if not self._remaining:
            for key in list(self._arrived):
                self._release(key)
        elif self._arrived and self._timer is None:
            self._timer = asyncio.get_running_loop().call_later(ORDER_TIMEOUT_SECONDS, self._give_up)

    def _release(self, key: str) -> None:
        if not (admitted := self._arrived.pop(key)).done():  # the function may have cancelled the call
            admitted.set_result(None)

    def _give_up(self) -> None:
        """Drop the order for good. Otherwise each call that the function leaves out would add a delay."""
        self._remaining.clear()
        self._admit()

    def close(self) -> None:
        """Stop the timer."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
