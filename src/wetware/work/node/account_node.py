"""Runs a durable function's interpreter with the rights of the account that owns the function.

The interpreter's session is saved by the node, not by the account.
"""

from __future__ import annotations

from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

from wetware.capnp.rpc.vat import local
from wetware.sandbox.snapshots.session_states import state_of

if TYPE_CHECKING:
    from pathlib import Path

    from wetware.sandbox.snapshots.saved import SavedSession
    from wetware.sandbox.snapshots.session_store import SessionStore
    from wetware.wasm.limits import Limits
    from wetware.work.node.names import AccountSession

__all__ = ["AccountSpawner"]


class AccountSpawner:
    """Spawns processes and resumes saved sessions on this node, on behalf of one account.

    This class implements both `Spawner` and `Sessions`.

    Args:
        session: the account's session on this node.
        store: the node's saved sessions.
        account: the account.
    """

    def __init__(self, session: AccountSession, store: SessionStore, account: str) -> None:
        # An account can write any CID into its records: it must resume only its own sessions.
        store = store.for_account(account, None)
        self._session = session
        self._store = store
        self.find, self.capture_when_idle, self.snapshot_from_capture, self.keep = (
            store.find,
            store.capture_when_idle,
            store.snapshot_from_capture,
            store.keep,
        )

    @property
    def sessions(self) -> AccountSpawner:
        """The interface for saved sessions. This object implements that interface itself."""
        return self

    async def program(self, saved: SavedSession, _limits: Limits) -> Any:
        """Return the program to pass to `spawn` in order to resume a saved session; see `Sessions`."""
        return SimpleNamespace(state=state_of(self._store, saved))

    async def package_program(self, requirements: list[str], imports: bytes) -> tuple[Path, bool]:
        """See `AccountSession`. Without this, packages would go into the cache of the node's user."""
        return await self._session.package_program(requirements, imports)

    async def run(self, source: str, **spec: object) -> object:
        """Run a snippet, such as the one that compiles newly fetched packages."""
        return await self._session.run(source, **spec)

    async def spawn(self, program: Any, **spec: Any) -> Any:
        """Start a process, like `RemoteNode.spawn`."""
        process: Any = await self._session.spawn(program, **spec)
        process.fiber = local(process.capability).process.fiber
        return process
