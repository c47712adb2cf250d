"""The node extension that adds support for saved sessions."""

from __future__ import annotations

import asyncio
from functools import cached_property
from typing import TYPE_CHECKING
from weakref import WeakValueDictionary

from wetware.host.extension import Extension

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.base.metrics import Metric
    from wetware.host.guest_sessions import Guests
    from wetware.sandbox.snapshots.held_snapshots import HeldSnapshots
    from wetware.sandbox.snapshots.session_copies import SessionReplicator
    from wetware.sandbox.snapshots.session_states import SessionStates
    from wetware.sandbox.snapshots.session_store import SessionStore

__all__ = ["SandboxExtension"]


class SandboxExtension(Extension):
    """The extension that stores a node's saved sessions. Accounts reach them through the executor."""

    def __init__(self, guests: Guests) -> None:
        self._guests = guests
        self._held: WeakValueDictionary[str, HeldSnapshots] = WeakValueDictionary()
        guests.states = self._session_states_of

    @cached_property
    def replicas(self) -> SessionReplicator:
        """The object that replicates saved sessions to and from this node."""
        from wetware.sandbox.snapshots.session_copies import SessionReplicator

        return SessionReplicator(self._guests.blobs)

    @cached_property
    def sessions(self) -> SessionStore:
        """The saved sessions on this node."""
        from wetware.sandbox.snapshots.session_store import SessionStore

        guests = self._guests
        return SessionStore(guests.blobs, guests.loader, lambda: self.replicas, guests.executor.memory)

    async def metrics(self) -> Sequence[Metric]:
        from wetware.base.metrics import Metric

        pinned = await asyncio.to_thread((await self._guests.blobs.ensure_open()).store.pinned_bytes)
        return [Metric("blob_space_pinned_bytes", "Disk space of blobs that cannot be evicted.", pinned)]

    def _session_states_of(self, account: str, max_bytes: int | None) -> SessionStates:
        from wetware.sandbox.snapshots.held_snapshots import HeldSnapshots
        from wetware.sandbox.snapshots.session_states import SessionStates

        held = self._held.setdefault(account, HeldSnapshots(self._guests.executor.memory))
        return SessionStates(self.sessions.for_account(account, max_bytes), held)
