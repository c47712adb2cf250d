"""Answers `Store.watch` calls from this node's replica, using callbacks instead of one task per call."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

from wetware.errors import ClosedError, InternalError, WetwareError
from wetware.kv.core.transaction import CompactedError
from wetware.raft.node.deferred_answers import DeferredAnswer
from wetware.schema.store_capnp import Store

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    from wetware.kv.core.transaction import Event
    from wetware.kv.watches import Watches

    Events = tuple[list[Event], int]
    ResumeWatch = Callable[[str | tuple[str, ...], int], Coroutine[Any, Any, Events]]

__all__ = ["WatchCall"]


class WatchCall(DeferredAnswer):
    """A `Watch` that sends its events as the response to an RPC call.

    The RPC method that creates it returns `LATER`, which tells the RPC layer that the response is sent
    afterwards.

    Args:
        context: the call.
        watches: the watches of the replica, to which the caller adds this one.
        prefix, since: see `Watch`.
        render: converts the events and their revision, or None if they were compacted, to the results.
        resume: continues the watch elsewhere if the replica stops.
        on_end: called once, when the call is answered or cancelled.
    """

    __slots__ = ("_on_end", "_resume", "_resumed", "_watches", "prefix", "since")

    def __init__(
        self,
        context: Any,
        watches: Watches,
        prefix: str | tuple[str, ...],
        since: int,
        render: Callable[[Events | None], dict[str, Any]],
        resume: ResumeWatch,
        on_end: Callable[[], None],
    ) -> None:
        super().__init__(context, Store.WatchResults.Builder, render)
        self.prefix = prefix
        self.since = since
        self._watches = watches
        self._resume = resume
        self._resumed: asyncio.Task[Events] | None = None
        self._on_end = on_end
        context.stop = self._cancel  # or a caller that has gone would keep its watch and its quota

    def on_events(self, events: list[Event], revision: int) -> None:
        self._on_end()
        self.set_result((events, revision))

    def on_compacted(self, error: CompactedError) -> None:
        self._on_end()
        self.set_result(None)

    def on_stop(self) -> None:
        self._resumed = asyncio.create_task(self._resume(self.prefix, self.since), name="resumed watch")
        self._resumed.add_done_callback(self._on_resumed_watch_done)

    def _on_resumed_watch_done(self, task: asyncio.Task[Events]) -> None:
        error = ClosedError("the watch was cancelled") if task.cancelled() else task.exception()
        if error is None:
            self.on_events(*task.result())
        elif isinstance(error, CompactedError):
            self.on_compacted(error)
        else:
            self._on_end()
            if not isinstance(error, WetwareError):
                error = InternalError(f"the watch failed with {type(error).__name__}; please report this")
            self.set_exception(error)

    def _cancel(self) -> None:
        if self._resumed is None:
            self._watches.discard(self)
            self._on_end()
        else:
            self._resumed.cancel()
