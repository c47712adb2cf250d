"""Answers `Lease.check` on a node, without a request to the store for each call.

The node watches a key on the lease: a lock's key, or else a mark that it writes once. A watch on a node that
is cut off is silent, so all leases also share one read, which shows that the node reaches the store.

Tests: `tests/kv/test_locks.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
from typing import TYPE_CHECKING

from wetware.errors import LimitError, WetwareError
from wetware.kv.core.transaction import Transaction
from wetware.kv.tenure import MAX_ANSWER_AGE_SECONDS, is_refusal

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.kv.engine import Engine

__all__ = ["LeaseWatch", "StoreContact"]


class StoreContact:
    """Knows when a node has last reached the store."""

    def __init__(self, engine: Callable[[], Engine]) -> None:
        self.engine = engine
        self._reached_at = -math.inf
        self._turn = asyncio.Lock()

    async def confirm(self) -> None:
        """Read from the store, unless a recent read has succeeded."""
        clock = asyncio.get_running_loop().time
        oldest = clock() - MAX_ANSWER_AGE_SECONDS
        async with self._turn:
            if self._reached_at <= oldest:
                started = clock()
                await self.engine().get(())
                self._reached_at = started


class LeaseWatch:
    """Knows whether one lease lasts. `mark` is the key to use if its holder names none."""

    def __init__(self, contact: StoreContact, number: int, mark: str) -> None:
        self._contact = contact
        self._number = number
        self._mark = mark
        self._is_marked = self._is_closed = False
        self._marking = asyncio.Lock()
        self._next_write_at = 0.0
        self._key = ""
        self._change: asyncio.Task[None] | None = None

    async def holds(self, key: str, *, exact: bool) -> bool:
        """Return whether the lease lasts, with `key` on it. Raises `BrokenError` without the store."""
        key, engine = key or self._mark, self._contact.engine()
        if not exact and self._is_unchanged(key):
            await self._contact.confirm()
            return True
        if key == self._mark and not self._is_marked:
            try:
                await self._write_mark()
            except LimitError:  # a full store ends no lease
                await self._contact.confirm()
                return True
            except WetwareError as error:
                if is_refusal(error):
                    return False
                raise
        items, revision = await engine.get([key])
        is_held = bool(items) and items[0].lease == self._number
        if not is_held:
            self._stop_watching()
        elif not (self._is_closed or self._is_unchanged(key)):
            self._stop_watching()
            self._key = key
            self._change = asyncio.create_task(self._wait(key, revision), name=f"watch lease {self._number}")
        return is_held

    async def _write_mark(self) -> None:
        """Write the mark. Nothing charges the holder for that, so its checks cannot cause a write each."""
        clock = asyncio.get_running_loop().time
        async with self._marking:
            if not self._is_marked:
                await asyncio.sleep(self._next_write_at - clock())
                self._next_write_at = clock() + MAX_ANSWER_AGE_SECONDS
                await self._contact.engine().commit(Transaction({}, {self._mark: b""}, (), self._number))
                self._is_marked = True

    def close(self) -> None:
        """Stop for good, because the lease has ended."""
        self._is_closed = True
        self._stop_watching()

    def _is_unchanged(self, key: str) -> bool:
        return key == self._key and self._change is not None and not self._change.done()

    def _stop_watching(self) -> None:
        if self._change is not None:
            self._change.cancel()
            self._change = None

    async def _wait(self, key: str, since: int) -> None:
        with contextlib.suppress(WetwareError):  # the next check reads the key
            await self._contact.engine().events(key, since)
