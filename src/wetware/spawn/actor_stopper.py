"""The creator's side of an actor's orderly stop. `guest/actor_stop.py` is the other end.

Invariants:

1. The creator keeps the time. An actor that was busy when the request came would start its own clock late.
2. A stopper refers to none of the creator's options, which would keep a blocking client connected.

Tests: `tests/spawn/test_actor_stop.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from typing import TYPE_CHECKING, Final, Protocol
from weakref import WeakSet

from wetware.errors import RemoteError, WetwareError
from wetware.spawn.calls.actor_role import CANCEL_CALLS, STOP
from wetware.spawn.calls.exports import ROUTE, Proxy
from wetware.spawn.calls.handles import Conventions

if TYPE_CHECKING:
    from collections.abc import Awaitable

__all__ = ["Stopper", "stop_actors_of"]

CLEANUP_SECONDS: Final = 1.0
"""The end of `stop_timeout` that running calls do not get. It is at most half of that."""

_log: Final = logging.getLogger("wetware")
_stoppers: Final[WeakSet[Stopper]] = WeakSet()
_holds: Final[set[asyncio.Task[None]]] = set()


class _Process(Protocol):
    def monitor(self) -> Awaitable[object]: ...


class Stopper:
    """Lets one actor end within `seconds`. Its caller must then kill the process.

    Attributes:
        owner: The node, client or actor whose end stops the actor, if any.
    """

    def __init__(self, actor: Proxy, secret: int, process: _Process, name: str, seconds: float) -> None:
        self._actor = Proxy(actor)
        self._actor._conventions = Conventions(typed=False, secret=secret)  # noqa: SLF001 - a proxy's
        self._process = process
        self._name = name
        self._seconds = seconds
        self.owner: object = None
        _stoppers.add(self)

    def hold_for(self, owner: object) -> None:
        """Keep the process until it ends, even if its `Actor` is dropped, for `stop_actors_of(owner)`."""
        self.owner = owner
        hold = asyncio.create_task(self._wait_for_end(), name="hold an actor")
        _holds.add(hold)
        hold.add_done_callback(_holds.discard)

    async def stop(self, *, raises: bool = False) -> None:
        """Wait until the actor has ended. Log an overrun, or with `raises`, raise `RemoteError`."""
        if not self._seconds:
            return
        await asyncio.sleep(0)  # lets the tasks that the block has just created send their calls
        grace = max(self._seconds - CLEANUP_SECONDS, self._seconds / 2)
        cancelling = asyncio.create_task(self._cancel_calls_after(grace))
        try:
            async with asyncio.timeout(self._seconds):
                await self._request(STOP)
                await self._wait_for_end()
        except TimeoutError:
            problem = (
                f"the actor {self._name} has not stopped within {self._seconds:g} s, and is killed, so its "
                "cleanup may not have finished: raise stop_timeout, find the method or task that keeps it "
                "busy, or first call `process_of(actor).kill()`"
            )
            if raises:
                raise RemoteError(problem) from None
            _log.warning("%s", problem)
        finally:
            cancelling.cancel()

    async def _cancel_calls_after(self, seconds: float) -> None:
        await asyncio.sleep(seconds)
        await self._request(CANCEL_CALLS)

    async def _request(self, method: str) -> None:
        # It may have ended, or be hostile. On a node of 0.5.0, it lacks `CANCEL_CALLS`.
        with contextlib.suppress(Exception):
            await ROUTE[0](self._actor, method)

    async def _wait_for_end(self) -> None:
        with contextlib.suppress(WetwareError):  # its node is lost
            await self._process.monitor()
        self.owner = None


async def stop_actors_of(owner: object) -> None:
    """Stop the actors of a node, a client or an actor concurrently."""
    await asyncio.gather(*(each.stop() for each in _stoppers if each.owner is owner))
