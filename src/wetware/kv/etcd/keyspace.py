"""The keys of one namespace in etcd: transactions, and the conversion of etcd's key-values to items.

Every transaction compares the marker of `numbering.py`, so a node never uses versions from before a restore.
"""

from __future__ import annotations

import asyncio
import math
from typing import TYPE_CHECKING, Any, Final

from wetware.errors import BrokenError, RemoteError
from wetware.kv.core.transaction import MAX_TRANSACTION_KEYS, Item
from wetware.kv.etcd.connection import Connection
from wetware.kv.etcd.member import import_etcd_libraries
from wetware.kv.etcd.numbering import NUMBERING_KEY, VersionNumbering, original_versions, version_index_key

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from wetware.kv.etcd.address import EtcdAddress
    from wetware.kv.etcd.member import Member

__all__ = ["NUMBERING_CACHE_SECONDS", "EtcdKeyspace"]

NUMBERING_CACHE_SECONDS: Final = 1.0
"""How long watches cache the numbering marker. A restore waits this long before its first write."""
MAX_CACHED_INDEXES: Final = 2048


class EtcdKeyspace:
    """Reads and writes the etcd keys under the prefix `wetware/NAMESPACE/`.

    Attributes:
        rpc: etcd's message classes.
        numbering: the cached content of the marker key, which maps etcd revisions to store versions.
        highest_revision: the highest revision that etcd has reported.
    """

    def __init__(self, address: EtcdAddress, ns: str) -> None:
        self.rpc: Any = import_etcd_libraries()[1]
        self.connection = Connection(address, self._read_numbering_marker)
        self.numbering = VersionNumbering()
        self.highest_revision = 0
        self._root = f"wetware/{ns}/".encode()
        self._read_at = -math.inf
        self._indexes: dict[int, bytes] = {}

    # --- keys and operations
    def key(self, key: str) -> bytes:
        """Return etcd's key for a key of the store."""
        return self._root + key.encode()

    def prefix_range_end(self, prefix: str) -> bytes:
        """Return the end of the key range for a prefix.

        The last byte cannot overflow, as UTF-8 has no 0xff.
        """
        start = self.key(prefix)
        return start[:-1] + bytes([start[-1] + 1])

    def name(self, found: Any) -> str:
        """Return the store's key for an etcd key-value pair."""
        return bytes(found.key[len(self._root) :]).decode()

    def read(self, key: str, **options: Any) -> Any:
        """Build an operation that reads a key."""
        return self.rpc.RequestOp(request_range=self.rpc.RangeRequest(key=self.key(key), **options))

    def put(self, key: str, value: bytes, lease: int = 0) -> Any:
        """Build an operation that writes a key."""
        return self.rpc.RequestOp(
            request_put=self.rpc.PutRequest(key=self.key(key), value=value, lease=lease)
        )

    def delete(self, key: str, end: bytes = b"") -> Any:
        """Build an operation that deletes a key, or all keys from `key` up to `end`."""
        request = self.rpc.DeleteRangeRequest(key=self.key(key), range_end=end)
        return self.rpc.RequestOp(request_delete_range=request)

    def compare_revision(self, key: str, revision: int) -> Any:
        """Build an etcd condition that requires a key to have been last modified at `revision`.

        A `revision` of 0 requires the key to be absent.
        """
        compare = self.rpc.Compare
        return compare(key=self.key(key), target=compare.MOD, result=compare.EQUAL, mod_revision=revision)

    # --- transactions
    async def txn(self, *, idempotent: bool = True, **parts: Any) -> Any:
        """Run an etcd transaction without checking whether a restore has changed the version numbering."""
        request = self.rpc.TxnRequest(**parts)
        return await self.connection.call(
            lambda member: member.kv.Txn(request, metadata=member.metadata), idempotent=idempotent
        )

    async def identity(self) -> str:
        """Return the id of the etcd cluster, and the prefix of these keys."""
        return (
            f"{(await self.txn(success=[self.read(NUMBERING_KEY)])).header.cluster_id} {self._root.decode()}"
        )

    async def txn_if_numbering_unchanged(
        self,
        numbering: VersionNumbering,
        success: Sequence[Any],
        compare: Sequence[Any] = (),
        failure: Sequence[Any] = (),
        *,
        idempotent: bool = True,
    ) -> Any:
        """Run an etcd transaction only if the stored version numbering still equals `numbering`.

        If a restore has changed the numbering, update the cached value and return None.
        """
        response = await self.txn(
            compare=[*compare, self.compare_revision(NUMBERING_KEY, numbering.revision)],
            success=success,
            failure=[
                *failure,
                self.read(NUMBERING_KEY),
            ],  # this read also makes an empty transaction linearizable
            idempotent=idempotent,
        )
        self.highest_revision = max(self.highest_revision, response.header.revision)
        if (
            not response.succeeded
            and self._update_numbering(response.responses[-1].response_range) != numbering
        ):
            return None
        return response

    async def run(self, operations: Sequence[Any]) -> tuple[Any, VersionNumbering]:
        """Run idempotent operations that do not depend on how etcd revisions map to store versions.

        Return etcd's response and the current `VersionNumbering`.
        """
        while True:
            numbering = await self.current_numbering()
            if (response := await self.txn_if_numbering_unchanged(numbering, operations)) is not None:
                return response, numbering

    # --- the marker
    async def current_numbering(self, *, fresh: bool = False) -> VersionNumbering:
        """Return the current mapping from etcd revisions to store versions.

        With `fresh`, an expired cached value is read from etcd again. Raises `BrokenError` during a restore.
        """
        age = asyncio.get_running_loop().time() - self._read_at
        if self.numbering.restoring or age == math.inf or (fresh and age >= NUMBERING_CACHE_SECONDS):
            await self.refresh()
        if self.numbering.restoring:
            raise BrokenError("the store is being restored: wait, or run `ww kv restore` again if it failed")
        return self.numbering

    async def refresh(self) -> None:
        """Reload the mapping from etcd revisions to store versions from its marker key."""
        await self.connection.call(self._read_numbering_marker)

    async def _read_numbering_marker(self, member: Member) -> int:
        started = asyncio.get_running_loop().time()
        response = await member.kv.Range(
            self.rpc.RangeRequest(key=self.key(NUMBERING_KEY)), metadata=member.metadata
        )
        if started > self._read_at:  # a slow member's response may be older than the last one
            self._read_at = started
            self._update_numbering(response)
        return int(response.header.raft_term)

    def _update_numbering(self, response: Any) -> VersionNumbering:
        found = response.kvs
        numbering = (
            VersionNumbering.parse(found[0].value, found[0].mod_revision) if found else VersionNumbering()
        )
        if numbering != self.numbering:
            self.numbering = numbering
            self._indexes = {}
            self.connection.interrupt()  # idle watches must notice
        return numbering

    # --- items
    async def items(self, found: Sequence[Any], numbering: VersionNumbering) -> list[Item]:
        """Convert etcd's key-value pairs to items.

        Keys restored from a backup get their original versions.
        """
        boundary, offset, _ = numbering
        indexes = await self._load_version_indexes(
            {kv.create_revision for kv in found if kv.create_revision < boundary}
        )
        items = []
        for kv in found:
            key, version, created = self.name(kv), kv.mod_revision + offset, kv.create_revision + offset
            if kv.create_revision < boundary:
                original = original_versions(indexes.get(kv.create_revision, b""), key)
                if original is None:
                    raise RemoteError(
                        f"the version record of {key!r} was deleted from etcd: restore the backup again"
                    )
                version, created = original[0] if kv.mod_revision < boundary else version, original[1]
            items.append(Item(key, kv.value, version, created, kv.lease))
        return items

    async def _load_version_indexes(self, revisions: Iterable[int]) -> dict[int, bytes]:
        cache = self._indexes
        indexes = {revision: cache.get(revision, b"") for revision in revisions}
        missing = [revision for revision, index in indexes.items() if not index]
        for start in range(0, len(missing), MAX_TRANSACTION_KEYS):
            some = missing[start : start + MAX_TRANSACTION_KEYS]
            response = await self.txn(success=[self.read(version_index_key(revision)) for revision in some])
            for revision, each in zip(some, response.responses, strict=True):
                for kv in each.response_range.kvs:
                    indexes[revision] = cache[revision] = kv.value
        while len(cache) > MAX_CACHED_INDEXES:
            del cache[next(iter(cache))]
        return indexes
