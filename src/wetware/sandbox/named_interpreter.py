"""A named interpreter that is saved to disk when idle, and resumed by the next snippet.

    async with node.interpreter(keep="ada", idle="5m") as python: ...

Invariants:

1. After `idle` seconds without a snippet, and when its block exits, the session is saved under its name and
   its process ends. It then uses only disk space.
2. Only one interpreter at a time can use a name: two would overwrite each other's snapshots.
3. If an idle session cannot be saved, its process keeps running and a warning is logged.
4. If the process ends unexpectedly, the next interpreter with this name gets its files, and the variables
   of the last snapshot. If this program does, the next one is told that it is back at that snapshot.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from typing import TYPE_CHECKING

from wetware.base.limit_table import resolve
from wetware.errors import BrokenError, ClosedError, LocalError, WetwareError
from wetware.sandbox.core.lifecycle import Rescue, Saving, State
from wetware.sandbox.core.losses import Kept, Loss, LossKind
from wetware.sandbox.interpreter import Interpreter
from wetware.sandbox.interpreter_spec import expiry_time
from wetware.sandbox.snapshots.session_index import NoSessionError
from wetware.wasm.limits import Limits

if TYPE_CHECKING:
    from wetware.sandbox.interpreter import InterpreterSpec
    from wetware.sandbox.run import Spawner
    from wetware.sandbox.snapshots.saved import SavedSession, Start
    from wetware.sandbox.snapshots.session_index import SessionLock
    from wetware.sandbox.snapshots.session_store import SessionStore

__all__ = ["NamedInterpreter", "interpreter"]

_log = logging.getLogger(__name__)


class NamedInterpreter(Interpreter):
    """An interpreter whose session is saved under a name.

    Args:
        node, idle, spec: See `Interpreter`. `values`, `files`, `packages` and `imports` apply only if the
            session is new, and so do variables in `env` whose values have not changed.
        name: The name under which the session is saved.
        expires: How long an unused session is retained: seconds, text, or None for forever.
    """

    _keeps_files, _saving = True, Saving.WHEN_IDLE
    _is_closing = False  # the process runs no more code after this save
    _unsaved: SavedSession | None = None  # the files of an ended process, until they are stored
    _rescued = Rescue.LOST, False  # the result of `_rescue_files`, so far

    def __init__(
        self,
        node: Spawner,
        idle: float | str,
        spec: InterpreterSpec,
        name: str,
        expires: float | str | None = None,
    ) -> None:
        super().__init__(node, idle, spec)
        self._name = name
        expiry_time(expires)  # an error that waited for the first save would lose the session
        self._expires = expires
        self._session_lock: SessionLock | None = None

    @property
    def _session_store(self) -> SessionStore:
        # a `RemoteNode` gets a subclass
        sessions: SessionStore = self._node.sessions  # type: ignore[assignment]
        return sessions

    async def _take_name(self) -> Start | None:
        """Lock the name unless this interpreter has it, and return the session that is saved under it."""
        kept = await self._session_store.index()
        was_unsaved, found = False, None
        if self._session_lock is None:
            self._session_lock = await asyncio.to_thread(kept.lock, self._name)
            was_unsaved = self._session_lock.was_unsaved
        with contextlib.suppress(NoSessionError):
            found = await asyncio.to_thread(kept.find, self._name)
        if was_unsaved:
            left, saved = (Kept.NOTHING, 0.0) if found is None else (Kept.LAST_SAVE, float(found.saved))
            self._found = [Loss(LossKind.RESTART, left, "its program ended without closing it", saved)]
        if found is None:
            return None
        self._renewed = found.forked
        return found.cid

    def _mark(self, *, unsaved: bool) -> None:
        if self._session_lock is not None:  # a node does this for a remote session
            self._session_lock.mark(unsaved=unsaved)

    async def _store_under_name(self, taken: SavedSession) -> None:
        await self._session_store.keep(taken, self._name, expires=expiry_time(self._expires))
        self._mark(unsaved=False)

    async def _delete_under_name(self) -> None:
        with contextlib.suppress(NoSessionError):  # it was never saved
            await self._session_store.remove(self._name)
        self._mark(unsaved=False)

    async def _release_name(self) -> None:
        if self._session_lock is not None:
            self._session_lock.release()
            self._session_lock = None

    async def _start_process(self) -> None:
        try:
            cid = await self._take_name()
            self._start = start = self._unsaved or (
                None if cid is None else await self._node.sessions.find(cid)
            )
            if start is not None and start.files_are_newer and not self._found:
                kept = Kept.FILES_AND_SAVED_VARIABLES if start.has_memory else Kept.FILES
                self._found = [Loss(LossKind.CRASH, kept)]
            await super()._start_process()
            self._start, self._rescued = cid, (Rescue.LOST, False)  # or it would stay in memory while asleep
            self._streams.exit.add_done_callback(self._on_exit)
            self._mark(unsaved=True)
        except BaseException:
            await self._release_name()
            raise

    async def _wake(self) -> None:
        await self._start_process()

    async def _end_for_restart(self, packages: object) -> str:
        problem = await super()._end_for_restart(packages)
        if self.life.state is State.ASLEEP:
            with contextlib.suppress(WetwareError):  # the next process starts from `_unsaved`
                await self._save_files()
        return problem

    def _limits_for_resumed_session(self, start: SavedSession) -> Limits:
        # The owner of a named session may also raise its limits, or reset them with `limits={}`.
        if (limits := self._spec.get("limits")) is None:
            return start.limits
        given = Limits.of(limits).given
        return Limits.of(resolve(given, start.limits.given if given else {}, {}))

    async def _save_for_next_process(self, *, force: bool) -> None:
        capture = await self._capture_process(force=force)
        await self._store_under_name(
            await self._node.sessions.snapshot_from_capture(capture, self._saved_limits)
        )
        self._current_files = self._resumed = self._unsaved = None  # its process is ended next

    def _on_exit(self, ended: object) -> None:
        async def save() -> None:
            async with self._lock:
                try:
                    if self._streams.exit is ended:  # or these would be the files of the next process
                        await self._save_files()
                except WetwareError as error:  # `close` tries again
                    _log.warning("cannot save the files of session %s: %s", self._name, error)

        if self._current_files is not None:  # `close` may be hours away
            self._saving_files = asyncio.create_task(save())

    async def _save_files(self) -> None:
        """Save the files of a process that has ended unsaved. The caller must hold the lock."""
        if self._current_files is not None:
            try:
                self._unsaved, self._current_files = await self._current_files.snapshot(), None
            except (BrokenError, ClosedError):  # its node is lost, as the name's next interpreter is told
                return
        if (files := self._unsaved) is not None:
            await self._store_under_name(files)
            self._unsaved, self._rescued = None, (Rescue.KEPT, files.has_memory)

    async def _rescue_files(self) -> tuple[Rescue, bool]:
        try:
            await self._save_files()
        except WetwareError as error:
            if self._unsaved is not None:
                return Rescue.UNSTORED, self._unsaved.has_memory
            _log.warning("session %s has lost its latest files: %s", self._name, error)
        if self._rescued[0] is Rescue.LOST:  # its lease may be gone too
            self._mark(unsaved=False)  # this interpreter reports the loss
            await self._drop_files()
        return self._rescued

    async def _drop_files(self) -> None:
        await super()._drop_files()
        self._unsaved = None
        await self._release_name()

    async def pause(self, *, force: bool = False) -> None:
        """Save the session, end its process, and let others use its name until its next use."""
        await super().pause(force=force)
        async with self._lock:
            if self.life.state is State.ASLEEP:
                await self._save_files()  # those that a restart could not store
                await self._release_name()

    async def close(self) -> None:
        """Save the session, and end its process."""
        try:
            async with self._lock:
                self._is_closing = True
                try:
                    if self.life.state is State.AWAKE and self.ended is None:
                        self._ready.clear()  # or a file that is written after the snapshot would be lost
                        await self._save_for_next_process(force=True)
                finally:
                    await super().close()
                    await self._save_files()
        finally:
            self._is_closing = False
            await self._drop_files()

    async def delete(self) -> None:
        async with self._lock:
            try:
                await self._take_name()  # a paused session may be in another program's use
                await self._delete_under_name()
            finally:
                self._current_files = self._unsaved = None
                await super().close()
                await self._release_name()


def interpreter(
    node: Spawner,
    idle: float | str,
    spec: InterpreterSpec,
    start: Start | None,
    keep: str | None,
    expires: float | str | None,
) -> Interpreter:
    """Create the interpreter for `Node.interpreter`. Raises `LocalError` for conflicting arguments."""
    if keep is None:
        if expires is not None:  # applying it to `save` would delete sessions that their owners rely on
            _log.warning(
                "expires=%r has no effect without `keep`: pass `keep`, or pass it to `save`", expires
            )
        return Interpreter(node, idle, spec, start)
    if start is not None:
        raise LocalError("cannot use both `keep` and `start`: `keep` already names the session to resume")
    return NamedInterpreter(node, idle, spec, keep, expires)
