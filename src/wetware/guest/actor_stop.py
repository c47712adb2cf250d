"""Stops an actor between calls. `spawn/actor_stopper.py` is the other end, and keeps the time.

The creator's request is a call of the actor's own capability, so the creator's earlier calls have arrived.

Invariants:

1. The calls that have arrived run to their ends, unless they can be cancelled (`running_calls.py`), or the
   creator says that their time is up.
2. A new call is served only if one of those still runs after `HOLD_SECONDS`, because that may need it. Once
   they have ended, none is, or under a steady load one would always be running.
3. Then the actor's supervisors stop their children. Cancelling their tasks would kill those at once. Calls
   are served meanwhile.
4. No call runs after that. So an `atexit` function sees each change that a caller was told of.
5. A call that is refused or cancelled raises `BrokenError`, as after a kill.
"""

from __future__ import annotations

import asyncio
import sys
from typing import TYPE_CHECKING, Final, cast

from wetware.capnp.rpc.exceptions import DisconnectedError
from wetware.guest.runner.ending import flush_files
from wetware.spawn.calls.actor_role import CANCEL_CALLS, STOP, THIS_ACTOR

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.spawn.calls.running_calls import RunningCall

__all__ = ["StopGate"]

HOLD_SECONDS: Final = 0.5
_STOPPING_MESSAGE: Final = "the actor's creator is stopping it"


class StopGate:
    """Admits the calls of all objects of an actor, and sets `stopped` once its program should end.

    Attributes:
        running: The async methods that have begun.
        is_stopping: Whether the creator has requested the stop.
    """

    def __init__(self, stopped: asyncio.Event) -> None:
        self.running: set[RunningCall] = set()
        self.is_stopping = False
        self._stopped = stopped
        self._calls: set[asyncio.Task[object]] = set()
        self._stopping: asyncio.Task[None] | None = None
        self._hold = asyncio.Semaphore(0)  # unlike an event, it lets no call overtake the held ones
        self._is_closed = False

    async def serve(
        self, handle: Callable[[], Awaitable[object]], method: str, *, is_creator: bool
    ) -> object:
        """Return the reply from `handle()`, unless the call is a request to stop, or comes too late."""
        if is_creator and method in (STOP, CANCEL_CALLS):
            (self._begin_stop if method == STOP else self._cancel_calls)()
            return {"result": b"null"}
        if self.is_stopping:
            await self._pass_hold()
            if self._is_closed:
                raise DisconnectedError(_STOPPING_MESSAGE)
        THIS_ACTOR.check_not_ending()
        task = cast("asyncio.Task[object]", asyncio.current_task())
        self._calls.add(task)
        try:
            return await handle()
        except asyncio.CancelledError:
            if self.is_stopping:
                raise DisconnectedError(_STOPPING_MESSAGE) from None
            raise
        finally:
            self._calls.discard(task)

    def _begin_stop(self) -> None:
        if not self.is_stopping:
            self.is_stopping = True
            self._stopping = asyncio.create_task(self._stop())
            for call in self.running:
                call.request_cancellation()

    def _cancel_calls(self) -> None:
        self._is_closed = True
        for call in self.running:
            call.cancel_overdue(
                "because its actor is stopping: raise stop_timeout if it must finish, or decorate it with "
                "`@wetware.shielded(False)` if it never does"
            )
        for task in self._calls - {call.task for call in self.running}:  # it waits for a slot or a thread
            task.cancel()
        flush_files()  # the cleanup may take too long

    async def _stop(self) -> None:
        if earlier := set(self._calls):
            _, unfinished = await asyncio.wait(earlier, timeout=HOLD_SECONDS)
            if unfinished:
                self._hold.release()
                await asyncio.wait(unfinished)
        await self._drain()
        if supervisors := sys.modules.get("wetware.pool.supervisor"):  # few actors load it
            self._is_closed = False  # their children's cleanup may call this actor
            await supervisors.stop_all_supervisors()
            await self._drain()
        THIS_ACTOR.is_ending = True
        self._stopped.set()

    async def _drain(self) -> None:
        """Refuse the held calls and all further ones, and wait for the others."""
        self._is_closed = True
        self._hold.release()
        await self._pass_hold()
        if self._calls:
            await asyncio.wait(self._calls)

    async def _pass_hold(self) -> None:
        await self._hold.acquire()
        self._hold.release()
