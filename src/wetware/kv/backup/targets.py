"""The destination of a restore: the interface, and its implementation for the embedded engine."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Protocol

from wetware.errors import LimitError
from wetware.kv.core import keyspace
from wetware.kv.core.transaction import Space, key_size
from wetware.kv.embedded import encode_initial_snapshot

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from wetware.kv.core.transaction import Item
    from wetware.kv.local_replica import LocalReplica

__all__ = ["EmbeddedRestore", "RestoreTarget"]


class RestoreTarget(Protocol):
    """Restores one backup into a storage engine. The items are invisible to readers until `commit`."""

    async def start(self, check_empty: Callable[[], Awaitable[None]]) -> None:
        """Prepare the store. `check_empty` raises an error if the restore would overwrite existing data."""

    async def add(self, items: Sequence[Item]) -> None:
        """Add items with their original versions."""

    async def commit(self, floor: int) -> None:
        """Make the restored items visible to readers. Later writes get versions above `floor`."""

    async def abort(self) -> None:
        """Discard the items."""


class EmbeddedRestore:
    """Restores into the embedded engine: collects the items in memory, then replaces the empty store."""

    def __init__(self, replica: LocalReplica) -> None:
        self._replica = replica
        self._rows: dict[str, bytes] = {}
        self._size = 0

    async def start(self, check_empty: Callable[[], Awaitable[None]]) -> None:
        """See `RestoreTarget.start`."""
        self._check_empty = check_empty
        await check_empty()

    async def add(self, items: Sequence[Item]) -> None:
        """See `RestoreTarget.add`."""
        for item in items:
            self._rows[item.key] = keyspace.ROW_HEADER.pack(item.version, item.created, 0) + item.value
            self._size += key_size(item.key) + len(item.value)
        if self._size > (allowed := keyspace.size_limit(Space.FINISH)):
            raise LimitError(
                f"the backup exceeds the store's limit of {allowed} bytes: use PostgreSQL",
                limit="store",
                used=self._size,
                allowed=allowed,
            )

    async def commit(self, floor: int) -> None:
        """See `RestoreTarget.commit`."""
        state = keyspace.State(floor, self._size, {}, self._rows, (floor, []))
        content = await asyncio.to_thread(encode_initial_snapshot, state)
        self._rows.clear()
        await self._check_empty()  # the store has accepted writes during the upload
        await self._replica.recover(content)

    async def abort(self) -> None:
        """See `RestoreTarget.abort`."""
        self._rows.clear()
