"""Runs a durable function's interpreter with the rights of the account that owns the function.

The interpreter's session is saved by the node, not by the account.
"""

from __future__ import annotations

from dataclasses import replace
from types import SimpleNamespace
from typing import TYPE_CHECKING, Unpack, cast

from wetware.capnp.rpc.vat import local
from wetware.sandbox.snapshots.session_states import state_of
from wetware.sandbox.snapshots.session_store import LoadedSession
from wetware.sandbox.spawner import Spawner
from wetware.spawn.wire import ProgramForFiles

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine
    from pathlib import Path

    from wetware.host.process import Process
    from wetware.process.handle import ProcessHandle
    from wetware.sandbox.result import Result
    from wetware.sandbox.run import RunSpec
    from wetware.sandbox.snapshots.saved import CurrentFiles, SavedSession, SessionLimits
    from wetware.sandbox.snapshots.session_store import SessionStore
    from wetware.sandbox.spawner import Purpose, Runnable
    from wetware.schema.core_capnp import State
    from wetware.spawn.options import Options
    from wetware.wasm.limits import Limits
    from wetware.work.node.names import AccountSession

__all__ = ["AccountSpawner"]


class AccountSpawner(Spawner):
    """Spawns processes and resumes saved sessions on this node, on behalf of one account.

    This class implements both `Spawner` and `Sessions`.

    Args:
        session: the account's session on this node.
        store: the node's saved sessions.
        account: the account.
        suspended: returns the seconds by which to advance the monotonic clock of a resumed session.
    """

    process: Process  # the latest one, as its node sees it

    def __init__(
        self,
        session: AccountSession,
        store: SessionStore,
        account: str,
        suspended: Callable[[], float] = float,
    ) -> None:
        # An account can write any CID into its records: it must resume only its own sessions.
        store = store.for_account(account, None)
        self._session = session
        self._store = store
        self._suspended = suspended
        self.served_account = account
        self.find, self.snapshot_from_capture, self.keep = store.find, store.snapshot_from_capture, store.keep

    @property
    def sessions(self) -> AccountSpawner:
        """The interface for saved sessions. This object implements that interface itself."""
        return self

    async def program(self, saved: SavedSession, _limits: Limits) -> object:
        """Return the program to pass to `spawn` in order to resume a saved session; see `Sessions`."""
        if isinstance(saved, LoadedSession) and saved.state is not None:
            # Otherwise a loop that sleeps until a deadline from `time.monotonic` would hardly approach it.
            clock = saved.state.clock + int(self._suspended() * 1e9)
            state = replace(saved.state, clock=clock, cpu_ns=0)  # the limit `cpu` applies to each turn
            saved = LoadedSession(state, saved.limits, saved.blob, files_are_newer=saved.files_are_newer)
        return SimpleNamespace(state=state_of(self._store, saved))

    async def program_for_files(self, saved: SavedSession, program: bytes | Path, _limits: Limits) -> object:
        """See `Sessions`."""
        if not saved.may_have_modules:
            return program
        return ProgramForFiles(program, cast("State", state_of(self._store, saved)))

    async def with_new_modules(self, _handle: object, saved: SavedSession) -> SavedSession | None:
        """See `Sessions`."""
        return await self._store.with_new_modules(self.process, saved)

    async def package_program(self, requirements: list[str], imports: bytes) -> tuple[Path, bool] | None:
        """See `Spawner`. Without this, packages would go into the cache of the node's user."""
        return await self._session.package_program(requirements, imports)

    async def run(self, source: str, **spec: Unpack[RunSpec]) -> Result:
        """Run a snippet, such as the one that compiles newly fetched packages."""
        return await self._session.run(source, **spec)

    async def capture_when_idle(
        self, _handle: object, request: Coroutine[object, None, None], limits: SessionLimits | None = None
    ) -> object:
        """See `Sessions`."""
        return await self._store.capture_when_idle(self.process, request, limits)

    async def keep_files(
        self, _handle: object, start: SavedSession | None, limits: SessionLimits
    ) -> CurrentFiles:
        """See `Sessions`."""
        return await self._store.keep_files(self.process, start, limits)

    async def spawn_with(self, program: Runnable, options: Options, _purpose: Purpose) -> ProcessHandle:
        """See `Spawner`. The node itself reaches the process's files."""
        handle = await self._session.spawn_with(program, options, "process")
        self.process = local(handle.capability).process
        return handle
