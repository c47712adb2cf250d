"""What a node needs from an engine whose data is in another system: etcd or PostgreSQL."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple, Protocol

from wetware.kv.engine import Engine

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Sequence

    from wetware.kv.backup.targets import RestoreTarget
    from wetware.kv.core.transaction import Item

__all__ = ["ExternalEngine", "ServerStatus", "StoreSize"]


class ServerStatus(NamedTuple):
    """A server of the other system. `error` says why it cannot be reached, and is empty if it can."""

    name: str
    role: str
    error: str = ""


class StoreSize(NamedTuple):
    """The bytes in use, the size at which new data is rejected, and the number of keys, as far as known."""

    bytes: int
    limit: int | None
    keys: int | None = None


class ExternalEngine(Engine, Protocol):
    """An `Engine` that every node uses directly, instead of having a replica."""

    async def close(self) -> None:
        """Disconnect. Leases that were granted through this node expire."""

    async def identity(self) -> str:
        """Return a name that tells the store from its copies, and survives restarts and failovers."""

    async def snapshot(self) -> tuple[int, int, AsyncIterator[Sequence[Item]]]:
        """Return the store's revision, the approximate number of items, and their pages at that revision."""

    def hold_history(self) -> Callable[[], None]:
        """Keep what any node's snapshot needs, until the result is called."""

    def restore_target(self) -> RestoreTarget:
        """Return the destination for one restore."""

    async def size(self) -> StoreSize | None:
        """Return the store's size; None if it is unknown. This does not wait long for a server."""

    async def status(self) -> tuple[list[ServerStatus], list[str]]:
        """Return the state of each server, and any other problems. This also works during an outage."""
