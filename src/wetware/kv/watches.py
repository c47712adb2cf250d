"""Tracks the watches that wait for changes in this node's replica, using callbacks instead of tasks.

A watch is answered in the event loop iteration that applies its events, together with the write that caused
them. A task would be woken by every change of the store, whatever its key. Invariants:

1. A watch ends exactly once: with events, with `CompactedError`, or because the replica stops.
2. All entries of a Raft turn are applied before watches are answered, so that their events share a response.

Tests: `tests/kv/test_watches.py`.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Protocol

from wetware.errors import BrokenError
from wetware.kv.core.transaction import CompactedError

if TYPE_CHECKING:
    from wetware.kv.core.keyspace import Keyspace
    from wetware.kv.core.transaction import Event

__all__ = ["AwaitedWatch", "Watch", "Watches"]


class Watch(Protocol):
    """A request for the events after the revision `since` whose keys start with a `prefix`."""

    prefix: str | tuple[str, ...]
    since: int

    def on_events(self, events: list[Event], revision: int) -> None:
        """Receive the events, which are complete up to `revision`."""

    def on_compacted(self, error: CompactedError) -> None:
        """Called if some of the requested events were compacted, and are no longer available."""

    def on_stop(self) -> None:
        """Called if the replica stops before the watch has received any events."""


class AwaitedWatch:
    """A `Watch` that completes a future with the events and their revision."""

    __slots__ = ("future", "prefix", "since")

    def __init__(self, prefix: str | tuple[str, ...], since: int) -> None:
        self.prefix = prefix
        self.since = since
        self.future: asyncio.Future[tuple[list[Event], int]] = asyncio.get_running_loop().create_future()

    def on_events(self, events: list[Event], revision: int) -> None:
        if not self.future.done():  # its task was cancelled
            self.future.set_result((events, revision))

    def on_compacted(self, error: CompactedError) -> None:
        if not self.future.done():
            self.future.set_exception(error)

    def on_stop(self) -> None:
        if not self.future.done():
            self.future.set_exception(BrokenError("this node has stopped"))


class Watches:
    """The waiting watches of one replica."""

    def __init__(self) -> None:
        self._waiting: dict[Watch, None] = {}
        self._seen_revision = 0

    def add(self, watch: Watch, keyspace: Keyspace) -> None:
        """Add a watch, which is answered as soon as there are events for it, possibly immediately."""
        self._waiting[watch] = None
        self._answer(watch, keyspace)

    def discard(self, watch: Watch) -> None:
        """Forget a watch whose caller no longer waits."""
        self._waiting.pop(watch, None)

    def answer_all(self, keyspace: Keyspace) -> None:
        """Answer the watches that have events, if the keyspace has changed since the last call."""
        if self._waiting and self._seen_revision != keyspace.revision:
            self._seen_revision = keyspace.revision
            for watch in list(self._waiting):
                if watch in self._waiting:  # answering one watch can cancel another
                    self._answer(watch, keyspace)

    def _answer(self, watch: Watch, keyspace: Keyspace) -> None:
        try:
            events, revision = keyspace.events(watch.prefix, watch.since)
        except CompactedError as error:
            del self._waiting[watch]
            watch.on_compacted(error)
            return
        if events:
            del self._waiting[watch]
            watch.on_events(events, revision)
        else:
            watch.since = max(watch.since, revision)  # a lagging member waits until it has caught up

    def stop(self) -> None:
        """End all watches, because the replica has stopped."""
        waiting, self._waiting = self._waiting, {}
        for watch in waiting:
            watch.on_stop()
