"""Exposes an account's snapshots to remote clients as `core.capnp:State` capabilities.

The holder of a state can resume processes from it. A saved state is given only to the account that owns it.
"""

from __future__ import annotations

import asyncio
import contextlib
import weakref
from typing import TYPE_CHECKING, Any, Final

from wetware.base.deadline import on_this_clock
from wetware.base.limit_table import resolve
from wetware.base.uninterrupted import shield
from wetware.capnp.rpc.vat import local
from wetware.errors import LimitError, LocalError
from wetware.sandbox.snapshots.saved import SessionLimits
from wetware.schema.core_capnp import State_Server
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.spawn.wire_limits import decode_limits, encode_limits
from wetware.wasm.limits import Limits

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Coroutine

    from wetware.host.process import Process
    from wetware.sandbox.snapshots.current_files import LocalFiles
    from wetware.sandbox.snapshots.held_snapshots import HeldSnapshots
    from wetware.sandbox.snapshots.saved import SavedSession
    from wetware.sandbox.snapshots.session_store import LoadedSession, SessionStore
    from wetware.schema import core_capnp as wire
    from wetware.wasm.runtime.program import Program

__all__ = ["SessionStates", "state_of"]

_MIN_PROCESS_BYTES: Final = 1 << 20


def _limits_to_save(process: Process, lower: wire.Limits) -> SessionLimits:
    whole = Limits.of(resolve({}, process.fiber.limits.given, decode_limits(lower)))
    return SessionLimits(whole, decode_limits(lower.step))


class SessionStates:
    """Creates the `State` capabilities through which one account accesses its snapshots on a node.

    Args:
        store: The account's saved sessions.
        held: Charges for the snapshots that are taken or loaded.
    """

    def __init__(self, store: SessionStore, held: HeldSnapshots) -> None:
        self._store = store
        self._held = held

    async def _charged(self, loading: Awaitable[LoadedSession], *, is_stored: bool = False) -> SavedSession:
        loaded = await loading
        is_paid = is_stored and loaded.files.last_stored is not None  # the store charges for what it unpacks
        size = await asyncio.to_thread(loaded.files.weight) if loaded.files.nodes and not is_paid else 0
        try:
            self._held.charge(loaded, size)
        except LimitError as error:
            del loaded  # the capability keeps the error, whose frames would keep the refused snapshot
            raise error.with_traceback(None) from None
        return loaded

    async def capture_when_idle(
        self, process: Any, lower: wire.Limits, check: Callable[[], None]
    ) -> State_Server:
        """Return a `State` capability for a snapshot that will be taken when the process is next idle.

        After this call, the process's spawner must ask the interpreter to prepare for the snapshot.
        """
        ready, limits = asyncio.Event(), _limits_to_save(process, lower)

        async def take() -> LoadedSession:
            async def request_snapshot() -> None:
                ready.set()

            capture = await self._store.capture_when_idle(process, request_snapshot())
            return await self._store.snapshot_from_capture(capture, limits)

        state = _SnapshotCapability(self._store, self._charged(take()), check)
        await asyncio.wait(
            [state.task, waiting := asyncio.ensure_future(ready.wait())], return_when="FIRST_COMPLETED"
        )
        waiting.cancel()
        return state

    async def keep_files(
        self, process: Process, start: wire.State, lower: wire.Limits, check: Callable[[], None]
    ) -> State_Server:
        """Serve `Sandbox.keepFiles`."""
        saved, limits = None, _limits_to_save(process, lower)
        if start:
            if not isinstance(given := local(start), _SnapshotCapability):
                raise LocalError(
                    "cannot restore the files: their `State` capability must come from this node"
                )
            saved = await given.wait_for_snapshot()
        files = await self._store.keep_files(process, saved, limits)

        state = _SnapshotCapability(self._store, self._files_at_exit(process, files), check)
        state.running_files = weakref.ref(files)
        return state

    async def with_new_modules(
        self, process: Process, state: wire.State, check: Callable[[], None]
    ) -> State_Server | None:
        """Serve `Executor.linkModules`."""
        if not isinstance(given := local(state), _SnapshotCapability):
            raise LocalError("the session's `State` capability must come from this node")
        linked = await self._store.with_new_modules(process, await given.wait_for_snapshot())
        if linked is None:
            return None
        return _SnapshotCapability(self._store, self._charged(asyncio.sleep(0, linked)), check)

    async def _files_at_exit(self, process: Process, files: LocalFiles) -> LoadedSession:
        memory, budgets, loop = process.executor.memory, process.fiber.budgets, asyncio.get_running_loop()
        await process.monitor()  # until then, the process pays for them
        last = await files.snapshot()
        size = await asyncio.to_thread(last.files.weight)

        def release() -> None:
            with contextlib.suppress(RuntimeError):  # the node has ended
                loop.call_soon_threadsafe(memory.force, budgets, -size)  # a finalizer must not take its lock

        try:
            self._held.charge(last, size)
        except LimitError:  # this is their only copy, so they count as if the process still had them
            memory.force(budgets, size := size + _MIN_PROCESS_BYTES)
            weakref.finalize(last, release).atexit = False
        return last

    async def state_for_cid(self, cid: bytes, check: Callable[[], None]) -> State_Server:
        """Return a `State` capability for the session with this CID. See `Sessions.find` for errors."""
        loading = self._charged(self._store.open(BlobCid(cid)), is_stored=True)
        state = _SnapshotCapability(self._store, loading, check)
        await state.wait_for_snapshot()
        return state


def state_of(store: SessionStore, saved: SavedSession) -> State_Server:
    """Return a `State` capability for a saved session that the node itself has looked up.

    It resumes processes even from behind a leash, so it must never be given to a client.
    """
    state = _SnapshotCapability(store, store.find(saved), lambda: None)
    state.is_nodes_own = True
    return state


class _SnapshotCapability(State_Server):
    """The capability for one snapshot, which is available once `task` finishes.

    `check` raises once the holder's access is revoked. If the snapshot is that of a process's end,
    `running_files` returns its files until then.
    """

    __slots__ = ("_check", "_store", "_stored_session", "is_nodes_own", "running_files", "task")

    def __init__(
        self, store: SessionStore, finding: Coroutine[Any, Any, SavedSession], check: Callable[[], None]
    ) -> None:
        self.is_nodes_own = False
        self.running_files: Callable[[], LocalFiles | None] = lambda: None
        self._check = check
        self._store = store
        self._stored_session: SavedSession | None = None
        self.task = asyncio.ensure_future(finding)
        self.task.add_done_callback(lambda task: task.cancelled() or task.exception())  # each call reports it

    async def wait_for_snapshot(self) -> SavedSession:
        """Wait for the snapshot, raising any error from capturing or finding it."""
        self._check()
        return await shield(self.task)

    async def program(self, limits: Limits) -> Program:
        """Return a program that resumes from this state. See `Sessions.program` for errors."""
        return await self._store.program(await self.wait_for_snapshot(), limits)

    async def program_for_files(self, program: Program, limits: Limits) -> Program:
        """See `Sessions.program_for_files`."""
        return await self._store.link_saved_modules(await self.wait_for_snapshot(), program, limits)

    async def info(self, *, context: Any) -> Any:
        saved = await self.wait_for_snapshot()
        return {
            "memory": saved.size,
            "limits": encode_limits(saved.limits.as_dict())
            | {"step": encode_limits(saved.step_limits or {})},
            "files_are_newer": saved.files_are_newer,
        }

    async def keep(self, *, copies: int, until: int, now: int, context: Any) -> Any:
        expires = on_this_clock(until, now)
        kept = await self._store.keep(await self.wait_for_snapshot(), copies=copies, expires=expires)
        self._stored_session = kept
        return {"cid": kept.cid.binary}

    async def forget(self, *, context: Any) -> None:
        self._check()
        await self._store.remove(self._stored_session or await self.wait_for_snapshot())
