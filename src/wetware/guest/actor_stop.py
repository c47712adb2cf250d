"""Stops an actor that has the option `stop_timeout`, between calls.

The creator's request is a call of the actor's own capability, so the creator's earlier calls have begun.

Invariants:

1. A shielded call that has begun ends before the program does. Other calls are still served meanwhile,
   because it may be waiting for them. New shielded ones first wait `HOLD_SECONDS`, or under a steady load
   one would always be running.
2. Then the actor's supervisors stop their children. Cancelling their tasks would kill those at once.
3. After that, no call begins. So an `atexit` function sees each change that a caller was told of.
4. A call that is refused or cut off raises `BrokenError`, as after a kill.
"""

from __future__ import annotations

import asyncio
import contextlib
import sys
from typing import TYPE_CHECKING, Final

from wetware.capnp.rpc.exceptions import DisconnectedError
from wetware.spawn.calls.actor_role import STOP, THIS_ACTOR

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

__all__ = ["StopGate"]

HOLD_SECONDS: Final = 1.0


class StopGate:
    """Admits the calls of all objects of an actor, and sets `stopped` once its program should end."""

    def __init__(self, stopped: asyncio.Event) -> None:
        self._stopped = stopped
        self._shielded_calls = 0
        self._stopping: asyncio.Task[None] | None = None
        self._drained = asyncio.Event()  # set once it is stopping, and no shielded call runs

    async def serve(
        self, handle: Callable[[], Awaitable[object]], method: str, *, is_creator: bool, is_shielded: bool
    ) -> object:
        """Return the reply from `handle()`, unless the call is the request to stop, or comes too late."""
        if is_creator and method == STOP:
            self._stopping = self._stopping or asyncio.create_task(self._stop())
            self._note_if_drained()
            return {"result": b"null"}
        if not is_shielded:
            return await handle()
        if self._stopping is not None:
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._drained.wait(), HOLD_SECONDS)
            if self._drained.is_set():
                raise DisconnectedError("the actor's creator is stopping it")
        self._shielded_calls += 1
        try:
            return await handle()
        finally:
            self._shielded_calls -= 1
            self._note_if_drained()

    def _note_if_drained(self) -> None:
        if self._stopping is not None and not self._shielded_calls:
            self._drained.set()

    async def _stop(self) -> None:
        await self._drained.wait()
        if supervisors := sys.modules.get("wetware.pool.supervisor"):  # few actors load it
            await supervisors.stop_all_supervisors()
        THIS_ACTOR.is_ending = True
        self._stopped.set()
