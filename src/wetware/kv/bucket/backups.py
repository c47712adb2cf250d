"""The bucket's part in backups and restores. A backup contains the blobs themselves, and no catalog."""

from __future__ import annotations

import secrets
from typing import TYPE_CHECKING, Final

from wetware.kv.bucket.catalog import Catalog
from wetware.kv.bucket.records import BACKUP_PREFIX, EPOCH_PREFIX
from wetware.kv.core.keyspace import Keyspace
from wetware.kv.core.transaction import Lease, Space, Transaction

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.kv.bucket.objects import Bucket
    from wetware.kv.cluster_store import ClusterStore
    from wetware.kv.core.transaction import Committed, Item

__all__ = ["RestoredCatalog", "retain_objects"]

LEASE_SECONDS: Final = 60.0


async def retain_objects(store: ClusterStore) -> int:
    """Keep all nodes from deleting objects, until the returned lease ends."""
    lease = await store.grant_lease(Lease(LEASE_SECONDS, store.service.home))
    try:
        await store.commit(
            Transaction({}, {BACKUP_PREFIX + secrets.token_hex(8): b""}, (), lease, Space.FINISH)
        )
    except BaseException:
        store.service.revoke_lease_in_background(lease)
        raise
    return lease


class RestoredCatalog:
    """The catalog of a store that is being restored, in memory until the restore commits.

    It has a new folder, so the restored store never touches the objects of the store that was backed up.
    """

    def __init__(self, bucket: Bucket) -> None:
        self._keyspace = Keyspace()
        self.catalog = Catalog(self, bucket)

    async def get(self, keys: Sequence[str]) -> tuple[list[Item], int]:
        return [item for key in keys if (item := self._keyspace.get(key))], self._keyspace.revision

    async def page(self, prefix: str, after: str, limit: int) -> tuple[list[Item], bool, int]:
        return *self._keyspace.page(prefix, after, limit), self._keyspace.revision

    async def commit(self, transaction: Transaction) -> Committed:
        return self._keyspace.commit(transaction)

    def items(self) -> list[Item]:
        """Return the records, older than all epochs to come. No earlier writer may find its epoch here."""
        items = (item for item in self._keyspace.items() if not item.key.startswith(EPOCH_PREFIX))
        return [item._replace(version=1, created=1) for item in items]
