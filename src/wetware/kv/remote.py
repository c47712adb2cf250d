"""The engine of a node without a copy of the store: it uses the nodes that have one.

Rules that hold here:

1. A write takes effect once, whichever of these nodes die meanwhile (`RaftClient`).
2. A question is repeated at the next node if a node is lost: it changes nothing.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple, TypeVar

from wetware.errors import BrokenError, ClosedError
from wetware.kv.client import event_of, item_of
from wetware.kv.core.entries import commit_entry, end_entry, grant_entry, outcome_of
from wetware.kv.core.transaction import CompactedError
from wetware.raft.node import RaftClient

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Sequence

    from wetware.kv.core.transaction import Committed, Event, Item, Lease, Transaction
    from wetware.schema.raft_capnp import Raft
    from wetware.schema.store_capnp import Store as StoreCapability

__all__ = ["Holder", "RemoteEngine"]

T = TypeVar("T")


class Holder(NamedTuple):
    """A node that has a copy: functions that return its member of the group, and its handle of the store."""

    raft: Callable[[], Awaitable[Raft]]
    store: Callable[[], Awaitable[StoreCapability]]


class RemoteEngine:
    """The store over other nodes; an `Engine`.

    Args:
        holders: the nodes that have a copy, best first.
    """

    def __init__(self, holders: Sequence[Holder]) -> None:
        self._client = RaftClient([holder.raft for holder in holders])
        self._holders = list(holders)
        self._store: StoreCapability | None = None

    async def close(self) -> None:
        """End the session of this node at the group."""
        await self._client.close()

    # --- questions
    async def _ask(self, question: Callable[[StoreCapability], Awaitable[T]]) -> T:
        lost: Exception | None = None
        for _ in self._holders:
            store = self._store
            try:
                if store is None:
                    store = self._store = await self._holders[0].store()
                return await question(store)
            except (BrokenError, ClosedError) as error:
                lost = error
                if self._store is store:
                    self._store = None
                    self._holders.append(self._holders.pop(0))
        raise BrokenError(f"no replica of the store can serve the request: {lost}")

    async def get(self, keys: Sequence[str]) -> tuple[list[Item], int]:
        """See `Engine.get`."""
        answer = await self._ask(lambda store: store.get(keys=keys))
        return list(map(item_of, answer.items)), answer.revision

    async def page(self, prefix: str, after: str, limit: int) -> tuple[list[Item], bool, int]:
        """See `Engine.page`."""
        answer = await self._ask(lambda store: store.list(prefix=prefix, after=after, limit=limit))
        return list(map(item_of, answer.items)), answer.more, answer.revision

    async def events(self, prefix: str, since: int) -> tuple[list[Event], int]:
        """See `Engine.events`."""
        answer = await self._ask(lambda store: store.watch(prefix=prefix, since=since))
        if answer.compacted:
            raise CompactedError(f"some changes after version {since} are not kept any more")
        return list(map(event_of, answer.events)), answer.revision

    async def voters(self) -> tuple[int, ...]:
        """Return the member ids of the voters, as known to the replica that served the last read."""
        return tuple((await (await self._holders[0].raft()).status()).status.voters)

    # --- changes
    async def _put(self, entry: bytes) -> Committed:
        return outcome_of(await self._client.put(b"", entry))

    async def commit(self, transaction: Transaction) -> Committed:
        """See `Engine.commit`."""
        return await self._put(commit_entry(transaction))

    async def grant(self, lease: Lease) -> int:
        """See `Engine.grant`."""
        return (await self._put(grant_entry(lease))).revision

    async def end(self, leases: Iterable[int]) -> None:
        """See `Engine.end`."""
        await self._put(end_entry(leases))
