"""The engine of a node without a replica: it forwards requests to the nodes that have one.

Invariants:

1. A write takes effect at most once, even if it is retried because nodes die (`RaftClient`).
2. Reads are idempotent, so they are retried at the next node if one is lost.
"""

from __future__ import annotations

from operator import methodcaller
from os.path import commonprefix
from typing import TYPE_CHECKING, NamedTuple, TypeVar

from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.errors import BrokenError, ClosedError, OutcomeUnknownError
from wetware.kv.client import event_from_message, item_from_message
from wetware.kv.core.entries import (
    encode_commit_entry,
    encode_grant_lease_entry,
    encode_revoke_leases_entry,
    encode_skip_entry,
    outcome_of,
)
from wetware.kv.core.transaction import CompactedError
from wetware.kv.engine import measure_by_listing
from wetware.raft.node import RaftClient, SessionExpiredError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Sequence

    from wetware.kv.core.transaction import Committed, Event, Item, Lease, Transaction
    from wetware.schema.raft_capnp import Raft
    from wetware.schema.store_capnp import Store as StoreCapability

__all__ = ["RemoteEngine", "ReplicaConnector"]

T = TypeVar("T")


class ReplicaConnector(NamedTuple):
    """Two functions that connect to another node's replica: to its Raft member, and to its store."""

    raft: Callable[[], Awaitable[Raft]]
    store: Callable[[], Awaitable[StoreCapability]]


class RemoteEngine:
    """An `Engine` that uses the replicas of other nodes.

    Args:
        holders: the nodes that have a replica, in order of preference.
    """

    def __init__(self, holders: Sequence[ReplicaConnector]) -> None:
        self._client = RaftClient([holder.raft for holder in holders])
        self._holders = list(holders)
        self._store: StoreCapability | None = None

    async def close(self) -> None:
        """Close this node's Raft client session."""
        await self._client.close()

    # --- reads
    async def _read(self, request: Callable[[StoreCapability], Awaitable[T]]) -> T:
        lost: Exception | None = None
        for _ in self._holders:
            store = self._store
            try:
                if store is None:
                    store = self._store = await self._holders[0].store()
                return await request(store)
            except (BrokenError, ClosedError) as error:
                lost = error
                if self._store is store:
                    self._store = None
                    self._holders.append(self._holders.pop(0))
        raise BrokenError(f"no replica of the store can serve the request: {lost}")

    async def get(self, keys: Sequence[str]) -> tuple[list[Item], int]:
        """See `Engine.get`."""
        response = await self._read(lambda store: store.get(keys=keys))
        return list(map(item_from_message, response.items)), response.revision

    async def page(
        self, prefix: str, after: str, limit: int, since: int = 0, *, values: bool = True
    ) -> tuple[list[Item], bool, int]:
        """See `Engine.page`."""
        response = await self._read(
            lambda store: store.list(
                prefix=prefix, after=after, limit=limit, since=since, keys_only=not values
            )
        )
        return list(map(item_from_message, response.items)), response.more, response.revision

    async def measure(self, prefix: str) -> tuple[int, int]:
        """See `Engine.measure`."""
        try:
            response = await self._read(lambda store: store.measure(prefix=prefix))
        except UnimplementedError:  # a node of 0.5.0
            return await measure_by_listing(self, prefix)
        return response.keys, response.size

    async def events(
        self, prefix: str | tuple[str, ...], since: int, *, values: bool = True
    ) -> tuple[list[Event], int]:
        """See `Engine.events`."""
        shared = prefix if isinstance(prefix, str) else commonprefix(prefix)  # noqa: RUF071 - keys, not paths
        only = [] if isinstance(prefix, str) else [each.removeprefix(shared) for each in prefix]
        while True:
            request = methodcaller("watch", prefix=shared, since=since, keys_only=not values, only=only)
            response = await self._read(request)
            if response.compacted:
                raise CompactedError(f"some changes after version {since} were compacted")
            since = response.revision
            # A node of 0.5.0 ignores `only`.
            if events := [
                event_from_message(each) for each in response.events if each.key.startswith(prefix)
            ]:
                return events, since

    async def voters(self) -> tuple[int, ...]:
        """Return the member ids of the voters, as known to the replica that served the last read."""
        return tuple((await (await self._holders[0].raft()).status()).status.voters)

    # --- writes
    async def _commit_log_entry(self, entry: bytes) -> Committed:
        try:
            return outcome_of(await self._client.put(b"", entry))
        except SessionExpiredError:
            # The session is closed when the set of replicas changes. This error is a `RemoteError`, which
            # tells the store's callers that nothing was written, but an earlier attempt may have succeeded.
            raise OutcomeUnknownError(
                "the session with the store ended before the response arrived"
            ) from None

    async def commit(self, transaction: Transaction) -> Committed:
        """See `Engine.commit`."""
        return await self._commit_log_entry(encode_commit_entry(transaction))

    async def skip_to(self, revision: int) -> None:
        """See `EmbeddedEngine.skip_to`."""
        await self._commit_log_entry(encode_skip_entry(revision))

    async def grant_lease(self, lease: Lease) -> int:
        """See `Engine.grant_lease`."""
        return (await self._commit_log_entry(encode_grant_lease_entry(lease))).revision

    async def revoke_leases(self, leases: Iterable[int]) -> None:
        """See `Engine.revoke_leases`."""
        await self._commit_log_entry(encode_revoke_leases_entry(leases))
