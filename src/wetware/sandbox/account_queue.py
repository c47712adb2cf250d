"""Runs blocking calls in a few threads that all accounts share, one call of each account at a time."""

from __future__ import annotations

import asyncio
import threading
import weakref
from collections import deque
from concurrent.futures import Future
from typing import TYPE_CHECKING, Generic, TypeVar

if TYPE_CHECKING:
    from collections.abc import Callable

__all__ = ["AccountQueue"]

_T = TypeVar("_T")


class AccountQueue(Generic[_T]):
    """A queue for any event loop of this process. A waiting call holds no thread."""

    def __init__(self, name: str, *, threads: int) -> None:
        self._name = name
        self._threads = threads
        self._slots = threading.Semaphore(threads)
        self._running: set[Future[_T]] = set()
        self._waiting: deque[tuple[Callable[[], _T], Future[_T]]] = deque()
        self._turns = weakref.WeakValueDictionary[tuple[asyncio.AbstractEventLoop, str], asyncio.Lock]()

    def is_busy(self, account: str) -> bool:
        """Return whether a call for an account would have to wait."""
        turn = self._turns.get((asyncio.get_running_loop(), account))
        return (
            bool(self._waiting) or len(self._running) >= self._threads or (turn is not None and turn.locked())
        )

    async def run(self, account: str, call: Callable[[], _T]) -> _T:
        """Make a call in an account's turn. The program's own user, "", does not take turns."""
        if not account:
            return await self._start(call)
        async with self._turns.setdefault((asyncio.get_running_loop(), account), asyncio.Lock()):
            return await self._start(call)

    def _start(self, call: Callable[[], _T]) -> asyncio.Future[_T]:
        outcome: Future[_T] = Future()
        self._waiting.append((call, outcome))
        if self._slots.acquire(blocking=False):
            # A program waits for a pool's threads when it exits, which takes minutes if the index hangs.
            threading.Thread(target=self._serve_all, name=self._name, daemon=True).start()
        return asyncio.wrap_future(outcome)

    def _serve_all(self) -> None:
        """Make the waiting calls, and then release the slot that the thread was started with."""
        while True:
            try:
                call, outcome = self._waiting.popleft()
            except IndexError:
                self._slots.release()
                # A call that arrived just before the release found no slot, and would wait forever.
                if self._waiting and self._slots.acquire(blocking=False):
                    continue
                return
            if outcome.set_running_or_notify_cancel():
                self._running.add(outcome)
                outcome.add_done_callback(self._running.discard)
                try:
                    outcome.set_result(call())
                except BaseException as error:  # noqa: BLE001 - it is for the caller
                    outcome.set_exception(error)
