"""The client of the cluster's key-value store, for host programs and for guests.

    version = await store.put("config/colour", "blue")
    item = await store.get("config/colour")
    async for event in store.watch("config/"): ...
    async with store.lock("leader") as lock: ...

Keys are text of 1 to 1,024 bytes. Values are bytes; text is stored as UTF-8.
"""

from __future__ import annotations

import contextlib
from typing import TYPE_CHECKING, Final

from wetware.capnp.client import hook_of, release
from wetware.errors import LocalError, WetwareError
from wetware.kv.core.transaction import Committed, CompactedError, Event, Item, Transaction
from wetware.schema.store_capnp import Lease as LeaseClient
from wetware.schema.store_capnp import Store as StoreClient
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.spawn.node_support import check_node_provides

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, AsyncIterator, Collection, Mapping

    from wetware.capnp.client import Client
    from wetware.capnp.runtime import Server
    from wetware.schema.core_capnp import Session
    from wetware.schema.store_capnp import Event as EventMessage
    from wetware.schema.store_capnp import Item as ItemMessage

__all__ = ["HeldLease", "HeldLock", "Store", "event_from_message", "item_from_message", "store_of"]

DEFAULT_LEASE_SECONDS: Final = 10.0
"""The default time for which a lease lasts while its holder's node is unreachable."""


def store_of(session: Session) -> Store:
    """Return the key-value store of a session. Raises `LocalError` if it was not granted."""
    for extra in session.extra:
        if extra.name == "store":
            return Store(extra.client, scope=("", False))
    check_node_provides(session, "store")
    raise LocalError(
        "this session has no access to the store: the node's policy must grant 'store', and a guest's "
        "parent must pass it in `capabilities`"
    )


class HeldLease:
    """A lease that is held for the duration of an `async with` block.

    Attributes:
        number: identifies the lease. It is not a fencing token: use `Store.lock` for that.
    """

    __slots__ = ("capability", "number")

    def __init__(self, capability: Client, number: int) -> None:
        self.capability = capability
        self.number = number


class HeldLock(HeldLease):
    """A lock that is held for the duration of an `async with` block.

    Pass the lock as `lease=` to write keys that are deleted when the lock is released.

    Attributes:
        key: the key that exists while the lock is held.
        token: the fencing token, which is the version of `key`. Each new holder of the lock gets a larger
            token than the previous holder.
    """

    __slots__ = ("_store", "key", "token")

    def __init__(self, store: Store, lease: HeldLease, key: str, token: int) -> None:
        super().__init__(lease.capability, lease.number)
        self._store = store
        self.key = key
        self.token = token

    async def lost(self) -> None:
        """Wait until the lock is no longer held, for example because its lease has expired."""
        await _wait_while_key_exists(self._store, self.key, self.token)


async def _wait_while_key_exists(store: Store, key: str, version: int | None = None) -> None:
    """Wait while a key exists and, if `version` is given, has that version."""
    while True:
        state = await store.capability.get(keys=[key])
        if not state.items or version not in (None, state.items[0].version):
            return
        with contextlib.suppress(CompactedError):
            await store.changes(key, state.revision)


class Store:
    """A handle for the key-value store, or for the keys below a prefix.

    Attributes:
        capability: the underlying capability, which can be passed to other programs.
        scope: this handle's key prefix in the account's store, and whether the handle is read-only; None if
            that is unknown.
    """

    __slots__ = ("capability", "scope")

    def __init__(self, capability: Client | Server, *, scope: tuple[str, bool] | None = None) -> None:
        self.scope = scope
        self.capability = StoreClient(hook_of(capability))

    # --- items
    async def get(self, key: str) -> Item | None:
        """Return the item of a key; None if the key does not exist."""
        found = (await self.capability.get(keys=[key])).items
        return item_from_message(found[0]) if found else None

    async def items(self, prefix: str = "") -> AsyncIterator[Item]:
        """Iterate over the items with `prefix`, in key order. They are fetched in pages of 1,000."""
        after, more = "", True
        while more:
            page = await self.capability.list(prefix=prefix, after=after)
            for found in page.items:
                item = item_from_message(found)
                after = item.key
                yield item
            more = page.more

    async def put(
        self,
        key: str,
        value: bytes | str,
        *,
        lease: HeldLease | None = None,
        blobs: Collection[BlobCid | str] = (),
    ) -> int:
        """Write a value, and return its version. Arguments and errors are those of `commit`."""
        return (await self.commit(put={key: value}, lease=lease, blobs=blobs)).revision

    async def delete(self, *keys: str) -> None:
        """Delete keys atomically, ignoring those that do not exist. Raises the same errors as `commit`."""
        await self.commit(delete=keys)

    async def commit(
        self,
        *,
        expect: Mapping[str, int] | None = None,
        put: Mapping[str, bytes | str] | None = None,
        delete: Collection[str] = (),
        lease: HeldLease | None = None,
        blobs: Collection[BlobCid | str] = (),
    ) -> Committed:
        """Write several keys atomically, if some keys have the expected versions (compare-and-swap).

        Args:
            expect: the required version of each key; 0 means that the key must not exist.
            put: the keys to write, with their new values.
            delete: the keys to delete.
            lease: a lease to attach the written keys to. The keys are deleted when the lease ends.
            blobs: the blobs that the written values refer to. The blobs are replicated to a majority of the
                store's voting members before this call returns, and are retained while any of the values
                exists.

        Returns:
            An outcome that is truthy if the keys were written. Otherwise, its `found` attribute holds the
                current items for the keys in `expect`.

        Raises:
            LocalError: a key is invalid.
            LimitError: the transaction is too large, or the store is full.
            RemoteError: the lease has ended, or this handle is read-only.
            BrokenError: the store is unreachable, or the response was lost (`OutcomeUnknownError`). The keys
                may have been written: check their versions.
        """
        values = {key: v.encode() if isinstance(v, str) else v for key, v in (put or {}).items()}
        Transaction(expect or {}, values, tuple(delete)).check()
        response = await self.capability.commit(
            transaction={
                "expected": [{"key": key, "version": version} for key, version in (expect or {}).items()],
                "puts": [{"key": key, "value": value} for key, value in values.items()],
                "deletes": list(delete),
                "lease": 0 if lease is None else lease.number,
                "blobs": [(BlobCid.parse(cid) if isinstance(cid, str) else cid).binary for cid in blobs],
            }
        )
        return Committed(response.done, response.revision, tuple(map(item_from_message, response.found)))

    async def watch(self, prefix: str = "", since: int | None = None) -> AsyncGenerator[Event, None]:
        """Yield every change of the keys with `prefix`, oldest first.

        Args:
            prefix: the prefix of the keys to watch.
            since: the version after which to start; by default the store's current revision.

        Raises:
            CompactedError: changes after that version were compacted. Read the items again.
        """
        if since is None:
            since = await self.revision()
        while True:
            events, since = await self.changes(prefix, since)
            for event in events:
                yield event

    async def changes(self, prefix: str, since: int) -> tuple[list[Event], int]:
        """Wait for changes after the version `since`.

        Return the list of changes, and the version up to which that list is complete.

        Raises the same errors as `watch`.
        """
        response = await self.capability.watch(prefix=prefix, since=since)
        if response.compacted:
            raise CompactedError(
                f"the changes after version {since} were compacted: call `store.revision()`, read the items, "
                "then watch since that revision (`ww kv watch`: omit --since, then run `ww kv ls`)"
            )
        return [event_from_message(event) for event in response.events], response.revision

    async def revision(self) -> int:
        """Return the store's revision: the version of its last change."""
        return (await self.capability.get(keys=())).revision

    # --- leases
    @contextlib.asynccontextmanager
    async def lease(self, seconds: float = DEFAULT_LEASE_SECONDS) -> AsyncIterator[HeldLease]:
        """Hold a lease for an `async with` block. Keys attached to the lease are deleted when the lease ends.

        Args:
            seconds: how long the lease lasts while the holder's node is unreachable, from 1 s to a day. If
                the holder itself dies, the lease ends immediately.
        """
        granted = await self.capability.lease(seconds=seconds)
        lease = HeldLease(granted.lease, granted.number)
        try:
            yield lease
        finally:
            release(lease.capability)

    @contextlib.asynccontextmanager
    async def lock(
        self, key: str, *, value: bytes | str = b"", seconds: float = DEFAULT_LEASE_SECONDS
    ) -> AsyncIterator[HeldLock]:
        """Wait for a cluster-wide lock, and hold it for an `async with` block.

        The lock is neither reentrant nor fair.

        Args:
            key: the key that exists while the lock is held.
            value: its value, such as the holder's address.
            seconds: as for `lease`.
        """
        while True:
            await _wait_while_key_exists(self, key)
            async with self.lease(seconds) as lease:
                if won := await self.commit(expect={key: 0}, put={key: value}, lease=lease):
                    try:
                        # Not the lease's number: leases can be granted in another order than the lock.
                        yield HeldLock(self, lease, key, won.revision)
                    finally:
                        with contextlib.suppress(WetwareError):  # the node retries in the background
                            await LeaseClient(hook_of(lease.capability)).end()
                    return

    # --- restricted handles
    def narrowed(self, prefix: str = "", *, read_only: bool = False) -> Store:
        """Return a handle that can access only the keys with `prefix`.

        Keys are read and written through the new handle without that prefix.
        """
        scope = self.scope and (self.scope[0] + prefix, self.scope[1] or read_only)
        return Store(self.capability.narrow(prefix=prefix, read_only=read_only).store, scope=scope)


def item_from_message(found: ItemMessage) -> Item:
    """Convert a Cap'n Proto message to an `Item`."""
    return Item(found.key, bytes(found.value), found.version, found.created, found.lease)


def event_from_message(event: EventMessage) -> Event:
    """Convert a Cap'n Proto message to an `Event`."""
    return Event(event.key, None if event.which == "deleted" else bytes(event.put), event.version)
