"""A named interpreter that is saved to disk when idle, and resumed by the next snippet.

    async with node.interpreter(keep="ada", idle="5m") as python: ...

Invariants:

1. After `idle` seconds without a snippet, and when its block exits, the session is saved under its name and
   its process ends. It then uses only disk space.
2. Only one interpreter at a time can use a name: two would overwrite each other's snapshots.
3. If an idle session cannot be saved, its process keeps running and a warning is logged.
4. If the process ends unexpectedly, the next interpreter with this name gets its files, and the variables
   of the last snapshot.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from typing import TYPE_CHECKING, Any, Final

from wetware.base.limit_table import resolve
from wetware.errors import BrokenError, ClosedError, LocalError, WetwareError
from wetware.sandbox.interpreter import NEW_SESSION_ARGUMENTS, Interpreter, expiry_time
from wetware.sandbox.snapshots.session_index import NoSessionError
from wetware.wasm.limits import Limits

if TYPE_CHECKING:
    from wetware.sandbox.interpreter import InterpreterSpec
    from wetware.sandbox.run import Spawner
    from wetware.sandbox.snapshots.saved import SavedSession, Start
    from wetware.sandbox.snapshots.session_index import SessionLock
    from wetware.sandbox.snapshots.session_store import SessionStore

__all__ = ["ENDED_NOTICE", "NamedInterpreter", "interpreter", "kept_state"]

_log = logging.getLogger(__name__)

ENDED_NOTICE: Final = "The session's previous interpreter has ended unexpectedly"


def kept_state(*, variables: bool) -> str:
    """Say what is left of a session whose interpreter has ended, given whether it has saved variables."""
    rest = (
        "and the variables of its last saved state" if variables else "but without its variables and imports"
    )
    return f"with its files, {rest}"


class NamedInterpreter(Interpreter):
    """An interpreter whose session is saved under a name.

    Args:
        node, idle, spec: See `Interpreter`. `values`, `files`, `packages` and `imports` apply only if the
            session is new, and so do variables in `env` whose values have not changed.
        name: The name under which the session is saved.
        expires: How long an unused session is retained: seconds, text, or None for forever.
    """

    _keeps_files = True
    _is_closing = False  # the process runs no more code after this save
    _unsaved: SavedSession | None = None  # the files of an ended process, until they are stored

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
        self._full_spec = spec
        self._session_lock: SessionLock | None = None

    @property
    def _session_store(self) -> SessionStore:
        # a `RemoteNode` gets a subclass
        sessions: SessionStore = self._node.sessions  # type: ignore[assignment]
        return sessions

    async def _take_name(self) -> Start | None:
        """Lock the name unless this interpreter has it, and return the session that is saved under it."""
        kept = await self._session_store.index()
        if self._session_lock is None:
            self._session_lock = await asyncio.to_thread(kept.lock, self._name)
        try:
            found = await asyncio.to_thread(kept.find, self._name)
        except NoSessionError:
            return None
        self._renewed = found.forked
        return found.cid

    async def _store_under_name(self, taken: SavedSession) -> None:
        await self._session_store.keep(taken, self._name, expires=expiry_time(self._expires))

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
            omitted = NEW_SESSION_ARGUMENTS if start is not None and start.has_memory else ()
            if start is not None and start.files_are_newer and not self.notice:
                self.notice = f"{ENDED_NOTICE}, so it was restarted {kept_state(variables=start.has_memory)}."
            given: Any = {name: what for name, what in self._full_spec.items() if name not in omitted}
            self._spec = given
            await super()._start_process()
            self._start = cid  # or a suspended session would stay in memory
            self._streams.exit.add_done_callback(self._on_exit)
        except BaseException:
            await self._release_name()
            raise
        self._suspended = False

    async def _wake(self) -> None:
        if self._suspended:
            await self._start_process()

    async def _save_for_next_process(self) -> None:
        await self._save_under_name()

    async def _end_for_restart(self, packages: object) -> str:
        problem = await super()._end_for_restart(packages)
        if self._suspended:
            with contextlib.suppress(WetwareError):  # the next process starts from `_unsaved`
                await self._save_files()
        return problem

    def _limits_for_resumed_session(self, start: SavedSession) -> Limits:
        # The owner of a named session may also raise its limits, or reset them with `limits={}`.
        if (limits := self._spec.get("limits")) is None:
            return start.limits
        given = Limits.of(limits).given
        return Limits.of(resolve(given, start.limits.given if given else {}, {}))

    async def _on_idle_timeout(self) -> None:
        async with self._lock:
            # while waiting for the lock
            is_used = time.monotonic() < self._last_used + self._idle / 2
            if is_used or self._uses or self._suspended or not self.alive:
                return
            was_ready = self._ready.is_set()
            try:
                await self._save_under_name()
            except WetwareError as error:
                _log.warning("cannot save session %s, so it keeps running: %s", self._name, error)
                if was_ready:
                    self._ready.set()
                self._start_idle_timer()
                return
            await self._suspend()

    async def _save_under_name(self, *, force: bool = False) -> None:
        """Save the session. The caller must hold the lock."""
        self._ready.clear()  # or a file that is written after the snapshot would be lost
        sessions = self._node.sessions
        capture = await self._capture_process(force=force)
        taken = await sessions.snapshot_from_capture(capture, self._saved_limits)
        await self._store_under_name(taken)
        self._current_files = self._resumed = self._unsaved = None  # its process is ended next

    def _on_exit(self, _exit: object) -> None:
        async def save() -> None:
            async with self._lock:
                try:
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
        if self._unsaved is not None:
            await self._store_under_name(self._unsaved)
            self._unsaved, self._has_saved_files = None, True

    async def _restart_if_unsaved(self) -> bool:
        async with self._lock:
            try:
                await self._save_files()
            except WetwareError:
                if self._unsaved is not None:  # closing would lose them, while code can make them fit
                    await super().close()
                    self._ready.clear()
                    self._kill_reason = None
                    await self._start_process()
            return self.alive

    async def close(self) -> None:
        """Save the session, and end its process."""
        try:
            async with self._lock:
                if not self._suspended:
                    self._is_closing = True
                    try:
                        if super().alive:
                            await self._save_under_name(force=True)
                    finally:
                        await super().close()
                        await self._save_files()
                else:
                    await self._save_files()  # those that a restart could not store
        finally:
            self._current_files = self._unsaved = None
            self._is_closing = False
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
