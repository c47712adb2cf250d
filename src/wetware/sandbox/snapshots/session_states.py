"""The sessions of an account as capabilities, for programs on other machines: `core.capnp:State`.

Whoever holds a state can have processes go on from it. A saved one is given to its account alone.
"""

from __future__ import annotations

import asyncio
from dataclasses import asdict
from typing import TYPE_CHECKING, Any

from wetware.schema.core_capnp import State_Server
from wetware.services.blobs.core.blob_cid import BlobCid

if TYPE_CHECKING:
    from collections.abc import Coroutine

    from wetware.sandbox.snapshots.saved import SavedSession
    from wetware.sandbox.snapshots.session_store import SessionStore
    from wetware.wasm.limits import Limits
    from wetware.wasm.program import Program

__all__ = ["SessionStates"]


class SessionStates:
    """The states that an account gets from a node.

    Args:
        store: the account's saved sessions.
    """

    def __init__(self, store: SessionStore) -> None:
        self._store = store

    async def at_rest(self, process: Any) -> State_Server:
        """The state of a process when it rests next, which its spawner asks it to do after this."""
        ready = asyncio.Event()

        async def take() -> SavedSession:
            async def request_rest() -> None:
                ready.set()

            rested = await self._store.rest(process, request_rest())
            return await self._store.taken(rested, process.fiber.limits)

        state = _State(self._store, take())
        await asyncio.wait(
            [state.task, waiting := asyncio.ensure_future(ready.wait())], return_when="FIRST_COMPLETED"
        )
        waiting.cancel()
        return state

    async def saved(self, cid: bytes) -> State_Server:
        """The state of a saved session. Raises as `Sessions.find`."""
        state = _State(self._store, self._store.find(BlobCid(cid)))
        await state.found()
        return state

    def state_of(self, saved: SavedSession) -> State_Server:
        """The state of a saved session that was found already."""
        return _State(self._store, self._store.find(saved))


class _State(State_Server):
    """A session as it was at one moment, once `task` has it."""

    __slots__ = ("_kept", "_store", "task")

    def __init__(self, store: SessionStore, finding: Coroutine[Any, Any, SavedSession]) -> None:
        self._store = store
        self._kept: SavedSession | None = None
        self.task = asyncio.ensure_future(finding)
        self.task.add_done_callback(lambda task: task.cancelled() or task.exception())  # told by each call

    async def found(self) -> SavedSession:
        """The session. Raises what taking or finding it has raised."""
        return await asyncio.shield(self.task)

    async def program(self, limits: Limits) -> Program:
        """The program whose processes go on from here. Raises as `Sessions.program`."""
        return await self._store.program(await self.found(), limits)

    async def info(self, *, context: Any) -> Any:
        saved = await self.found()
        limits = {name: value for name, value in asdict(saved.limits).items() if value is not None}
        return {"memory": saved.size, "limits": limits}

    async def keep(self, *, copies: int, until: int, context: Any) -> Any:
        kept = await self._store.keep(await self.found(), copies=copies, expires=until)
        self._kept = kept
        return {"cid": kept.cid.binary}

    async def forget(self, *, context: Any) -> None:
        await self._store.remove(self._kept or await self.found())
