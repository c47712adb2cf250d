"""Applies committed entries, using a task if the state machine is asynchronous.

Invariants:

1. Only one run of `Member.applying` is active at a time. A run that never awaits needs no task.
2. Exceptions from the state machine are thrown back into the run, which handles them (`core.replica`). A run
   is aborted only when the member ends.
"""

from __future__ import annotations

import asyncio
from functools import partial
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Coroutine, Generator

    from wetware.raft.node.core.member import Member

__all__ = ["Applier"]


class Applier:
    """Applies a member's committed entries, in a separate task if the state machine is asynchronous.

    Args:
        member: the member.
        spawn: starts a task of the member.
        wake: called when entries were applied.
        ended: returns whether the member has stopped running.

    Attributes:
        busy: whether a task is currently applying entries.
    """

    def __init__(
        self,
        member: Member,
        spawn: Callable[[Callable[[], Coroutine[Any, Any, None]]], object],
        wake: Callable[[], None],
        ended: Callable[[], bool],
    ) -> None:
        self._member = member
        self._spawn = spawn
        self._wake = wake
        self._ended = ended
        self.busy = False

    def begin(self) -> None:
        """Apply the pending entries."""
        applying = self._member.apply_pending()
        try:
            waits = next(applying)
        except StopIteration:
            return
        self.busy = True
        self._spawn(partial(self._resume_async_apply, applying, waits))

    async def _resume_async_apply(
        self, applying: Generator[Awaitable[Any], Any, None], waits: Awaitable[Any]
    ) -> None:
        try:
            while True:
                try:
                    value = await waits
                except (Exception, SystemExit, asyncio.CancelledError) as error:
                    task = asyncio.current_task()
                    if self._ended() or (task is not None and task.cancelling()):
                        raise
                    waits = applying.throw(error)
                else:
                    waits = applying.send(value)
                self._wake()
        except StopIteration:
            self.busy = False
            self._wake()
