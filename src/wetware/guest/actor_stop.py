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
import enum
import sys
from typing import TYPE_CHECKING, Final

from wetware.capnp.rpc.exceptions import DisconnectedError
from wetware.spawn.calls.actor_role import STOP

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

__all__ = ["StopGate"]

HOLD_SECONDS: Final = 1.0
_STOPPING_MESSAGE: Final = "the actor's creator is stopping it"


class _Phase(enum.Enum):
    SERVING = enum.auto()
    DRAINING = enum.auto()
    """The stop waits for shielded calls, and for supervisors."""
    STOPPED = enum.auto()


class StopGate:
    """Admits the calls of all objects of an actor, and sets `stopped` once its program should end."""

    def __init__(self, stopped: asyncio.Event) -> None:
        self._stopped = stopped
        self._phase = _Phase.SERVING
        self._shielded_calls = 0
        self._drained = asyncio.Event()
        self._stopping: asyncio.Task[None] | None = None

    async def serve(
        self, handle: Callable[[], Awaitable[object]], method: str, *, is_creator: bool, is_shielded: bool
    ) -> object:
        """Return the reply from `handle()`, unless the call is the request to stop, or comes too late."""
        if is_creator and method == STOP:
            if self._phase is _Phase.SERVING:
                self._phase = _Phase.DRAINING
                self._note_if_drained()
                self._stopping = asyncio.create_task(self._stop())
            return {"result": b"null"}
        try:
            await self._admit(is_shielded=is_shielded)
            self._shielded_calls += is_shielded
            try:
                return await handle()
            finally:
                self._shielded_calls -= is_shielded
                self._note_if_drained()
        except asyncio.CancelledError:
            if self._stopped.is_set():  # the end of the program cancels all tasks
                raise DisconnectedError(_STOPPING_MESSAGE) from None
            raise

    async def _admit(self, *, is_shielded: bool) -> None:
        if is_shielded and self._phase is _Phase.DRAINING:
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._drained.wait(), HOLD_SECONDS)
        if self._phase is _Phase.STOPPED or (is_shielded and self._drained.is_set()):
            raise DisconnectedError(_STOPPING_MESSAGE)

    def _note_if_drained(self) -> None:
        if self._phase is _Phase.DRAINING and not self._shielded_calls:
            self._drained.set()

    async def _stop(self) -> None:
        await self._drained.wait()
        if supervisors := sys.modules.get("wetware.pool.supervisor"):  # few actors load it
            await supervisors.stop_all_supervisors()
        self._phase = _Phase.STOPPED
        self._stopped.set()
