"""Answers a node's watches from the table of changes.

One *feed* reads the keys of all durable changes, and wakes the watches that they concern. Only those read
events, so idle watches cost nothing. Invariants:

1. A notification only prompts the feed. It also polls, so a lost one delays events, but loses none.
2. A watch sleeps only at or beyond the feed's revision, so the feed sees every change that it waits for.
3. A watch from a revision that the history lacks gets `CompactedError`: that revision was trimmed, or
   belongs to a history which a restore has replaced.

Tests: `tests/kv/test_engines.py` and `test_postgres_faults.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, Final

from wetware.errors import ClosedError, WetwareError
from wetware.kv.core.transaction import CompactedError, Event
from wetware.kv.postgres.connection import Connection
from wetware.kv.postgres.keys import decode_key, encode_key, key_range

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from wetware.kv.postgres.connection import Database

__all__ = ["Watches"]

POLL_SECONDS: Final = 1.0
POOLED_POLL_SECONDS: Final = 0.05
FEED_PAUSE_SECONDS: Final = 0.002
"""The least time between two reads of the feed, so that a busy store is read in larger steps."""
IDLE_FEED_PAUSE_SECONDS: Final = 0.01
"""The same after a read that has woken no watch. Otherwise every write would cost each node a read."""
_SKIP_KEY: Final = b"\xff"
_UNKNOWN: Final = -1


class Watches:
    """The watches of one node. They read their events through `reader`."""

    def __init__(self, database: Database, reader: Connection) -> None:
        self._database = database
        self._reader = reader
        self._bell = asyncio.Event()
        self._connection = Connection(database, self._bell.set)
        self._sleeping: dict[bytes, set[asyncio.Future[int]]] = {}  # by prefix
        self._fed = _UNKNOWN
        self._is_in_demand = False
        self._written = self._announced = _UNKNOWN

    def on_write(self, revision: int) -> None:
        """Record the store's revision after a write of this node, to tell all nodes if it is new."""
        if revision != self._written:
            self._written = revision
            self._bell.set()

    async def events(self, prefixes: Sequence[str], since: int, *, values: bool) -> tuple[list[Event], int]:
        """See `Engine.events`."""
        ranges = [key_range(prefix) for prefix in prefixes]
        firsts, stops = [first for first, _ in ranges], [stop for _, stop in ranges]
        while True:
            if since >= self._fed != _UNKNOWN:
                since = max(since, await self._sleep({encode_key(prefix) for prefix in prefixes}))
            reached, keys, found, revisions = await self._reader.row(
                "select * from @.events($1, $2, $3, $4)", firsts, stops, since, values
            )
            if reached is None:
                raise CompactedError(
                    f"the events after version {since} were compacted, or the store has gone back: "
                    "get the store's revision, read the items, then watch since that revision"
                )
            if keys:
                return list(map(Event, map(decode_key, keys), found, revisions, strict=True)), reached
            if reached <= since and not since >= self._fed != _UNKNOWN:  # the feed has yet to catch up
                await asyncio.sleep(POOLED_POLL_SECONDS)
            since = max(since, reached)

    async def _sleep(self, prefixes: set[bytes]) -> int:
        """Wait for a possible change. Return a revision up to which there was none."""
        if self._database.is_closed:
            raise ClosedError("the connection to PostgreSQL is closed")
        woken: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        for prefix in prefixes:
            self._sleeping.setdefault(prefix, set()).add(woken)
        try:
            return await woken
        finally:
            for prefix in prefixes:
                self._sleeping[prefix].discard(woken)
                if not self._sleeping[prefix]:
                    del self._sleeping[prefix]

    def _wake(self, prefixes: Iterable[bytes], quiet_until: int) -> None:
        for prefix in prefixes:
            for woken in self._sleeping.get(prefix, ()):
                if not woken.done():
                    woken.set_result(quiet_until)
                    self._is_in_demand = True

    async def run(self) -> None:
        """Follow the changes until cancelled."""
        try:
            while True:
                self._bell.clear()
                self._is_in_demand = False
                with contextlib.suppress(WetwareError):  # requests report an outage
                    await self._read_feed()
                await asyncio.sleep(FEED_PAUSE_SECONDS if self._is_in_demand else IDLE_FEED_PAUSE_SECONDS)
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(
                        POOLED_POLL_SECONDS if self._connection.is_pooled else POLL_SECONDS
                    ):
                        await self._bell.wait()
        finally:
            self._wake(self._sleeping, _UNKNOWN)

    async def _read_feed(self) -> None:
        written = self._written
        reached, keys, is_behind = await self._connection.row(
            "select * from @.feed($1, $2)", self._fed, written != self._announced
        )
        self._announced = written
        if keys is None:
            self._wake(self._sleeping, _UNKNOWN)
        elif _SKIP_KEY in keys:  # a watch may wait at a revision that was skipped
            self._wake(self._sleeping, self._fed)
        else:
            lengths = set(map(len, self._sleeping))
            self._wake({key[:length] for key in keys for length in lengths}, self._fed)
        self._fed = reached
        if is_behind:
            self._is_in_demand = True
            self._bell.set()
