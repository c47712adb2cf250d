"""The place of a session that a local node saves under a name.

Invariants:

1. Only one session at a time can use a name: two would overwrite each other's snapshots.
2. If this program ends while the session runs, the name's next user is told that it is back at its last save.
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import TYPE_CHECKING, cast

from wetware.errors import LocalError
from wetware.sandbox.core.lifecycle import Save, Saving
from wetware.sandbox.core.losses import Kept, Loss, LossKind
from wetware.sandbox.session.launcher import Origin
from wetware.sandbox.session.place import Place, Then, expiry_time
from wetware.sandbox.snapshots.session_index import NoSessionError, SessionLock

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.sandbox.session.running_interpreter import RunningInterpreter
    from wetware.sandbox.snapshots.saved import SavedSession
    from wetware.sandbox.snapshots.session_store import SessionStore
    from wetware.sandbox.spawner import Spawner

__all__ = ["LocalName"]


class LocalName(Place):
    """A name in a node's saved sessions. `expires` is how long an unused session is retained."""

    saving = Saving.CHECKPOINTS

    def __init__(self, node: Spawner, name: str, expires: float | str | None) -> None:
        self._node = node
        self._name = name
        self._expires = expires
        self._lock: SessionLock | None = None

    def __str__(self) -> str:
        return f"session {self._name}"

    @property
    def _store(self) -> SessionStore:
        return cast("SessionStore", self._node.sessions)

    def _mark(self, *, unsaved: bool) -> None:
        if self._lock is not None:
            self._lock.mark(unsaved=unsaved)

    async def open(self) -> Origin:
        index = await self._store.index()
        was_unsaved = False
        if self._lock is None:
            self._lock = await asyncio.to_thread(index.lock, self._name)
            was_unsaved = self._lock.was_unsaved
        try:
            found = await asyncio.to_thread(index.find, self._name)
        except NoSessionError:
            found = None
        origin = Origin() if found is None else Origin(found.cid, renewed=found.forked)
        if not was_unsaved:
            return origin
        loss = Loss(
            LossKind.RESTART,
            kept=Kept.NOTHING if found is None else Kept.LAST_SAVE,
            detail="its program ended without closing it",
            saved=0.0 if found is None else float(found.saved),
        )
        return origin._replace(losses=[loss])

    async def attach(self, running: RunningInterpreter, losses: Sequence[Loss]) -> Sequence[Loss]:
        self._has_ended = running.steps.streams.exit.done
        self._mark(unsaved=True)
        return losses

    async def store(self, snapshot: SavedSession | None, then: Then, _save: Save | None) -> None:
        assert snapshot is not None, "only a place with a record gets no snapshot"
        is_checkpoint = then is Then.RUN and not self._has_ended()
        try:
            await self._store.keep(snapshot, self._name, expires=expiry_time(self._expires))
        except OSError as error:
            raise LocalError(f"cannot save {self}: {error.strerror}; check the data directory") from error
        self._mark(unsaved=is_checkpoint)

    async def release(self, then: Then) -> None:
        if then is Then.RESET:  # or the loss would be reported twice
            self._mark(unsaved=False)
        if self._lock is not None and then is not Then.SLEEP:
            self._lock.release()
            self._lock = None

    async def delete(self) -> None:
        await self.open()  # a paused session may be in another program's use
        with contextlib.suppress(NoSessionError):  # it was never saved
            await self._store.remove(self._name)
        self._mark(unsaved=False)
