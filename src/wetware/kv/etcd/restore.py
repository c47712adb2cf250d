"""Writes a backup into etcd. `numbering.py` explains how versions are preserved.

While the marker says `restoring`, all nodes refuse to use the store, so a partial restore is never served.
A later restore takes over from an interrupted one. Each step is safe to retry after a failover.
"""

from __future__ import annotations

import asyncio
import secrets
from typing import TYPE_CHECKING, Any

from wetware.errors import RemoteError
from wetware.kv.core.transaction import MAX_TRANSACTION_BYTES, MAX_TRANSACTION_KEYS
from wetware.kv.etcd.keyspace import NUMBERING_CACHE_SECONDS
from wetware.kv.etcd.numbering import NUMBERING_KEY, pack_version_index, version_index_key

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from wetware.kv.core.transaction import Item
    from wetware.kv.etcd.keyspace import EtcdKeyspace

__all__ = ["EtcdRestore"]


class EtcdRestore:
    """A `RestoreTarget` that restores one backup into etcd."""

    def __init__(self, keyspace: EtcdKeyspace) -> None:
        self._keyspace = keyspace
        self._marker = 0

    async def start(self, check_empty: Callable[[], Awaitable[None]]) -> None:
        """See `RestoreTarget.start`."""
        keys, compare = self._keyspace, self._keyspace.rpc.Compare
        revision = (await keys.txn(success=[keys.read(NUMBERING_KEY)])).header.revision
        await keys.refresh()
        if not keys.numbering.restoring:
            await check_empty()
        everything = {"key": keys.key(""), "range_end": keys.prefix_range_end("")}
        untouched = compare(**everything, target=compare.MOD, result=compare.LESS, mod_revision=revision + 1)
        self._marker = await self._write(
            untouched, {NUMBERING_KEY: f"restoring {secrets.token_hex(8)}".encode()}
        )
        await asyncio.sleep(1.2 * NUMBERING_CACHE_SECONDS)
        await self._delete(
            [
                keys.delete("", keys.key(NUMBERING_KEY)),
                keys.delete(f"{NUMBERING_KEY}\0", keys.prefix_range_end("")),
            ]
        )

    async def add(self, items: Sequence[Item]) -> None:
        """See `RestoreTarget.add`."""
        batch: list[Item] = []
        size = 0
        for item in items:
            size += len(item.key.encode()) + len(item.value)
            if batch and (len(batch) == MAX_TRANSACTION_KEYS or size > MAX_TRANSACTION_BYTES):
                await self._add_batch(batch)
                batch, size = [], len(item.key.encode()) + len(item.value)
            batch.append(item)
        if batch:
            await self._add_batch(batch)

    async def _add_batch(self, batch: Sequence[Item]) -> None:
        new = self._keyspace.compare_revision(batch[0].key, 0)
        revision = await self._write(new, {item.key: item.value for item in batch})
        index = version_index_key(revision)
        await self._write(self._keyspace.compare_revision(index, 0), {index: pack_version_index(batch)})

    async def commit(self, floor: int) -> None:
        """See `RestoreTarget.commit`."""
        await self._write(
            self._keyspace.compare_revision(NUMBERING_KEY, self._marker), {NUMBERING_KEY: b"floor %d" % floor}
        )
        await self._keyspace.refresh()

    async def abort(self) -> None:
        """See `RestoreTarget.abort`."""
        if self._marker:
            await self._delete([self._keyspace.delete("", self._keyspace.prefix_range_end(""))])

    async def _delete(self, operations: Sequence[Any]) -> None:
        await self._keyspace.txn(
            compare=[self._keyspace.compare_revision(NUMBERING_KEY, self._marker)], success=operations
        )

    async def _write(self, condition: Any, puts: dict[str, bytes]) -> int:
        """Write keys exactly once, even if the request is retried. Return the revision of the write."""
        keys, first = self._keyspace, next(iter(puts))
        response = await keys.txn(
            compare=[
                condition,
                *([keys.compare_revision(NUMBERING_KEY, self._marker)] if self._marker else []),
            ],
            success=[keys.put(key, value) for key, value in puts.items()],
            failure=[keys.read(first)],
        )
        if response.succeeded:
            return int(response.header.revision)
        for found in response.responses[0].response_range.kvs:
            if found.value == puts[first]:
                return int(found.mod_revision)
        raise RemoteError(
            "another client wrote to the store during the restore: stop that client, and restore again"
        )
