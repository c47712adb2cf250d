"""A node's internal records in the store, read and written without RPC messages.

A node claims each job, writes its result, and watches both changes. Through a capability, each step would
encode and decode two messages, which takes longer than a small job.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from wetware.kv.client import Store
from wetware.kv.core.transaction import MAX_PAGE_ITEMS, Event, Space, Transaction
from wetware.kv.server import RESERVED_PREFIX

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Mapping

    from wetware.kv.client import HeldLease
    from wetware.kv.core.transaction import Committed, Item
    from wetware.kv.server import StoreService
    from wetware.services.blobs.core.blob_cid import BlobCid

__all__ = ["InternalRecords"]

_PREFIX_LENGTH = len(RESERVED_PREFIX)


class InternalRecords(Store):
    """Lets the node read and write the store's internal keys directly.

    It is equivalent to the handle from `StoreService.internal_handle("")`, without RPC messages. Its
    writes may fill the store as far as `space` allows.
    """

    __slots__ = ("_engine", "_service", "_space")

    def __init__(self, service: StoreService[Any], space: Space = Space.NEW_DATA) -> None:
        super().__init__(service.internal_handle("", amend=lambda wanted: wanted._replace(space=space)))
        self._engine = service.engine
        self._service = service
        self._space = space

    def with_space(self, space: Space) -> InternalRecords:
        """Return a handle for the same records, whose writes use `space`."""
        return InternalRecords(self._service, space)

    async def has_absent_member(self) -> bool:
        """Return whether a node with a replica is unreachable. This sends a request to every node."""
        operations = self._service.operations
        rows = [] if operations is None else (await operations.status())["nodes"]
        return any(row.get("member") and not row["reachable"] for row in rows)

    async def get_all(self, keys: Iterable[str]) -> list[Item]:
        """Return the items for the given keys, omitting missing keys."""
        found, _ = await self._engine().get([RESERVED_PREFIX + key for key in keys])
        return _without_prefix(found)

    async def revision(self) -> int:
        """See `Store.revision`."""
        return (await self._engine().get(()))[1]

    async def commit(
        self,
        *,
        expect: Mapping[str, int] | None = None,
        put: Mapping[str, bytes | str] | None = None,
        delete: Collection[str] = (),
        lease: HeldLease | None = None,
        blobs: Collection[BlobCid | str] = (),
    ) -> Committed:
        """See `Store.commit`."""
        if blobs:  # only the handle replicates blobs
            return await super().commit(expect=expect, put=put, delete=delete, lease=lease, blobs=blobs)
        transaction = Transaction(
            {RESERVED_PREFIX + key: version for key, version in (expect or {}).items()},
            {
                RESERVED_PREFIX + key: v.encode() if isinstance(v, str) else v
                for key, v in (put or {}).items()
            },
            tuple(RESERVED_PREFIX + key for key in delete),
            0 if lease is None else lease.number,
            self._space,
        )
        transaction.check()
        outcome = await self._engine().commit(transaction)
        return outcome._replace(found=tuple(_without_prefix(outcome.found))) if outcome.found else outcome

    async def page(
        self,
        prefix: str,
        after: str = "",
        limit: int = MAX_PAGE_ITEMS,
        since: int = 0,
        *,
        values: bool = True,
    ) -> tuple[list[Item], bool, int]:
        """See `Engine.page`."""
        found, more, revision = await self._engine().page(
            RESERVED_PREFIX + prefix, after and RESERVED_PREFIX + after, limit, since, values=values
        )
        return _without_prefix(found), more, revision

    async def measure(self, prefix: str) -> tuple[int, int]:
        """See `Engine.measure`."""
        count, size = await self._engine().measure(RESERVED_PREFIX + prefix)
        return count, size - count * _PREFIX_LENGTH

    async def changes(
        self, prefix: str | tuple[str, ...], since: int, *, values: bool = True
    ) -> tuple[list[Event], int]:
        """See `Engine.events`."""
        watched = (
            RESERVED_PREFIX + prefix
            if isinstance(prefix, str)
            else tuple(RESERVED_PREFIX + each for each in prefix)
        )
        events, revision = await self._engine().events(watched, since, values=values)
        return [Event(key[_PREFIX_LENGTH:], value, version) for key, value, version in events], revision


def _without_prefix(items: Iterable[Item]) -> list[Item]:
    return [item._replace(key=item.key[_PREFIX_LENGTH:]) for item in items]
