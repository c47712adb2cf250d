"""An interpreter whose session is saved when nobody uses it, and goes on with its next snippet.

    async with node.interpreter(keep="ada", idle="5m") as python: ...

Rules that hold here:

1. After `idle` seconds without a snippet, and when its block is left, the session is saved under its name,
   and its process ends. It then costs room on the disk alone.
2. One interpreter at a time goes on with a name: two would save over each other.
3. Where the session cannot be saved, its process goes on, and the log says why.
4. Where the process has ended by itself, the next interpreter with this name goes on from what was saved
   last.
"""

from __future__ import annotations

import asyncio
import logging
from typing import TYPE_CHECKING, Any

from wetware.errors import LocalError, WetwareError
from wetware.sandbox.interpreter import FOR_BEGINNING, Interpreter, expiry
from wetware.sandbox.snapshots.kept_sessions import NoSessionError
from wetware.wasm.limits import Limits

if TYPE_CHECKING:
    from wetware.sandbox.run import RunSpec, Spawner
    from wetware.sandbox.snapshots.kept_sessions import SessionLock
    from wetware.sandbox.snapshots.saved import SavedSession, Start
    from wetware.sandbox.snapshots.session_store import SessionStore

__all__ = ["KeptInterpreter", "interpreter"]

_log = logging.getLogger(__name__)


class KeptInterpreter(Interpreter):
    """An interpreter whose session is kept under a name.

    Args:
        node, idle, spec: as for `Interpreter`; `values`, `files`, `packages`, `imports` and `env` are for a
            session that is new.
        name: the name under which the session is kept.
        expires: the time without use after which it is removed: seconds, or text; None for never.
    """

    def __init__(
        self,
        node: Spawner,
        idle: float | str,
        spec: RunSpec,
        name: str,
        expires: float | str | None = None,
    ) -> None:
        super().__init__(node, idle, spec)
        self._name = name
        self._expires = expires
        self._whole = spec
        self._held: SessionLock | None = None
        self._asleep = False
        self._used = 0.0

    @property
    def _sessions(self) -> SessionStore:
        sessions: SessionStore = self._node.sessions  # type: ignore[attr-defined]  # only a `Node` has some by name
        return sessions

    async def _begin(self) -> None:
        kept = await self._sessions.kept()
        if self._held is None:
            self._held = await asyncio.to_thread(kept.lock, self._name)
        try:
            try:
                found = await asyncio.to_thread(kept.find, self._name)
                self._start: Any = found.cid
                self._renewed = found.forked
                given: Any = {name: what for name, what in self._whole.items() if name not in FOR_BEGINNING}
                self._spec = given
            except NoSessionError:
                self._start, self._spec = None, self._whole
            await super()._begin()
        except BaseException:
            self._held.release()
            self._held = None
            raise
        self._asleep = False

    @property
    def alive(self) -> bool:
        """Whether the session can take another snippet."""
        return self._asleep or super().alive

    async def _wake(self) -> None:
        if self._asleep:
            await self._begin()

    def _limits_from(self, start: SavedSession) -> Limits:
        # whoever keeps a session may widen its limits, too
        given = self._spec.get("limits")
        return start.limits if given is None else Limits.of(given)

    def _start_idle_timer(self) -> None:
        super()._start_idle_timer()
        self._used = asyncio.get_running_loop().time()

    async def _idled(self) -> None:
        async with self._lock:
            is_used = asyncio.get_running_loop().time() < self._used + self._idle / 2  # it was, meanwhile
            if is_used or self._asleep or not self.alive:
                return
            try:
                await self._keep()
            except WetwareError as error:
                _log.warning("the session %s cannot be saved, and goes on: %s", self._name, error)
                self._start_idle_timer()
                return
            self._asleep = True
            await super().close()

    async def _keep(self) -> None:
        """Save the session; the caller holds the lock."""
        sessions = self._sessions
        taken = await sessions.taken(await self._rested(), self._limits)
        await sessions.keep(taken, self._name, expires=expiry(self._expires))

    async def close(self) -> None:
        """Save the session, and end its process."""
        try:
            async with self._lock:
                if not self._asleep:
                    try:
                        if super().alive:
                            await self._keep()
                    finally:
                        await super().close()
        finally:
            if self._held is not None:
                self._held.release()
                self._held = None


def interpreter(
    node: Spawner,
    idle: float | str,
    spec: RunSpec,
    start: Start | None,
    keep: str | None,
    expires: float | str | None,
) -> Interpreter:
    """The interpreter of `Node.interpreter`. Raises `LocalError` for arguments that exclude each other."""
    if keep is None:
        return Interpreter(node, idle, spec, start)
    if start is not None:
        raise LocalError("a session that is kept goes on from itself: give `start` or `keep`")
    return KeptInterpreter(node, idle, spec, keep, expires)
