"""Reads and writes one account's records of durable actors, and charges them to its quota."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.durable_actors.core.records import account_prefix
from wetware.durable_actors.core.turn import Writes
from wetware.kv.core.transaction import MAX_PAGE_ITEMS, MAX_TRANSACTION_KEYS, Space, Transaction
from wetware.kv.server import RESERVED_PREFIX

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping, Sequence

    from wetware.base.versions import Version
    from wetware.cluster.keys.identity import PeerId
    from wetware.kv.core.transaction import Item
    from wetware.kv.server import StoreService

__all__ = ["AccountRecords"]

_MAX_DELETIONS: Final = MAX_TRANSACTION_KEYS // 2 - 4
"""In one commit. Each has a second key for its usage."""
_PREFIX_LENGTH: Final = len(RESERVED_PREFIX)


class AccountRecords:
    """The store, with keys relative to its internal records. Methods raise the errors of `Engine`.

    Args:
        service: the node's key-value store.
        account: the account.
        quota: returns how many bytes the account may store; None for any number.
        is_upgraded: returns whether all nodes have this release.
    """

    def __init__(
        self,
        service: StoreService[PeerId],
        account: str,
        quota: Callable[[], int | None],
        is_upgraded: Callable[[], Awaitable[bool]],
    ) -> None:
        self.account = account
        self.is_upgraded = is_upgraded
        self._service = service
        self._quota = quota

    async def get(self, keys: Iterable[str]) -> tuple[dict[str, Item], int]:
        """Return those of the records that exist, and the store's revision."""
        found, revision = await self._service.engine().get([RESERVED_PREFIX + key for key in keys])
        return {item.key[_PREFIX_LENGTH:]: item for item in found}, revision

    async def page(
        self, prefix: str, after: str = "", limit: int = MAX_PAGE_ITEMS, *, values: bool = True
    ) -> tuple[dict[str, Item], bool]:
        """Return records in the order of their keys, and whether more follow. See `Engine.page`."""
        start = after and RESERVED_PREFIX + after
        found, more, _ = await self._service.engine().page(
            RESERVED_PREFIX + prefix, start, limit, values=values
        )
        return {item.key[_PREFIX_LENGTH:]: item for item in found}, more

    async def pages(self, prefix: str, *, values: bool = True) -> AsyncIterator[dict[str, Item]]:
        """Yield all records with a prefix, in pages that are not empty."""
        after = ""
        more = True
        while more:
            items, more = await self.page(prefix, after, values=values)
            if items:
                after = next(reversed(items))
                yield items

    async def commit(
        self, writes: Writes, space: Space = Space.NEW_DATA, *, is_capped: bool = False
    ) -> Mapping[str, Item] | None:
        """Commit, and return None. After a conflict, return those of the expected records that exist.

        `Space.FINISH` can exceed the quota, but with `is_capped` only up to twice its size.
        """
        transaction = Transaction(
            {RESERVED_PREFIX + key: version for key, version in writes.expect.items()},
            {RESERVED_PREFIX + key: value for key, value in writes.put.items()},
            tuple(RESERVED_PREFIX + key for key in writes.delete),
            space=space,
        )
        transaction.check()
        if (quota := self._quota()) is None:
            outcome = await self._service.engine().commit(transaction)
        else:
            # What frees space must not wait for space, but it counts.
            extended = {"": 2 * quota} if is_capped else {}
            limits = extended if space is Space.FINISH else {"": quota}
            outcome = await self._service.usage(self.account).commit(transaction, limits, 0)
        return None if outcome else {item.key[_PREFIX_LENGTH:]: item for item in outcome.found}

    async def delete(self, keys: Sequence[str], expect: Mapping[str, int]) -> bool:
        """Delete any number of records. Stop and return False if a version in `expect` has changed."""
        for first in range(0, len(keys), _MAX_DELETIONS):
            if await self.commit(Writes(expect, {}, keys[first : first + _MAX_DELETIONS])) is not None:
                return False
        return True

    async def require_version(self, needs: Version | None, feature: str) -> None:
        """See `StoreService.require_version`."""
        await self._service.require_version(needs, feature)

    async def delete_receipts(self, receipts: Sequence[str]) -> None:
        """Delete `Response.receipts`."""
        prefix = account_prefix(self.account)
        await self.delete([prefix + each for each in dict.fromkeys(receipts)], {})
