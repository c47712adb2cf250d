"""The client of a cluster's store, for programs of the host and for guests.

    version = await store.put("config/colour", "blue")
    item = await store.get("config/colour")
    async for event in store.watch("config/"): ...
    async with store.lease() as lease:
        if await store.commit(expect={"leader": 0}, put={"leader": "me"}, lease=lease): ...

Keys are text of 1 to 1,024 bytes; values are bytes, or text, which is kept as UTF-8.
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
from wetware.spawn.node_age import reject_old_node

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, AsyncIterator, Collection, Mapping

    from wetware.capnp.client import Client
    from wetware.capnp.runtime import Server
    from wetware.schema.core_capnp import Session
    from wetware.schema.store_capnp import Event as EventMessage
    from wetware.schema.store_capnp import Item as ItemMessage

__all__ = ["HeldLease", "HeldLock", "Store", "event_of", "item_of", "store_of"]

LEASE: Final = 10.0
"""Seconds that a lease lasts by default where its holder's node cannot be reached."""


def store_of(session: Session) -> Store:
    """The store of a session. Raises `LocalError` where none was granted."""
    for extra in session.extra:
        if extra.name == "store":
            return Store(extra.client, scope=("", False))
    reject_old_node(session, "store")
    raise LocalError(
        "this session holds no store: a node's policy has to grant 'store', and whoever spawns a program "
        "has to hand it on"
    )


class HeldLease:
    """A lease that is held while its block runs.

    Attributes:
        number: identifies the lease. It is not a fencing token: use `Store.lock` for that.
    """

    __slots__ = ("capability", "number")

    def __init__(self, capability: Client, number: int) -> None:
        self.capability = capability
        self.number = number


class HeldLock(HeldLease):
    """A lock that is held while its block runs. Pass it as `lease=` to write keys that end with it.

    Attributes:
        key: the key that exists while the lock is held.
        token: the fencing token, which is the version of `key`. Each holder has a larger one than the last.
    """

    __slots__ = ("_store", "key", "token")

    def __init__(self, store: Store, lease: HeldLease, key: str, token: int) -> None:
        super().__init__(lease.capability, lease.number)
        self._store = store
        self.key = key
        self.token = token

    async def lost(self) -> None:
        """Wait until the lock is no longer held, for example because its lease has expired."""
        await _wait_while(self._store, self.key, self.token)


async def _wait_while(store: Store, key: str, version: int | None = None) -> None:
    """Wait while a key exists and, if `version` is given, has that version."""
    while True:
        state = await store.capability.get(keys=[key])
        if not state.items or version not in (None, state.items[0].version):
            return
        with contextlib.suppress(CompactedError):
            await store.changes(key, state.revision)


class Store:
    """A store, or the part of it that a handle reaches.

    Attributes:
        capability: the handle of the store, to be handed on.
        scope: its prefix in the account's store, and whether it is read-only; None if that is unknown.
    """

    __slots__ = ("capability", "scope")

    def __init__(self, capability: Client | Server, *, scope: tuple[str, bool] | None = None) -> None:
        self.scope = scope
        self.capability = StoreClient(hook_of(capability))

    # --- items
    async def get(self, key: str) -> Item | None:
        """The item of a key; None where the key does not exist."""
        found = (await self.capability.get(keys=[key])).items
        return item_of(found[0]) if found else None

    async def items(self, prefix: str = "") -> AsyncIterator[Item]:
        """The items whose keys begin with `prefix`, by key; fetched by the thousand, as they are used."""
        after, more = "", True
        while more:
            page = await self.capability.list(prefix=prefix, after=after)
            for found in page.items:
                item = item_of(found)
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
        """Write a value; returns its version. Arguments and errors are those of `commit`."""
        return (await self.commit(put={key: value}, lease=lease, blobs=blobs)).revision

    async def delete(self, *keys: str) -> None:
        """Delete keys, together; keys that do not exist are ignored. Raises as `commit`."""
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
        """Write several keys together, if the versions of some are as expected.

        Args:
            expect: the version that each of these keys has to have; 0: the key does not exist.
            put: the keys to write, with their new values.
            delete: the keys to delete.
            lease: the lease at whose end the written keys are deleted.
            blobs: the blobs that the written values name. As many nodes as vote have them before this
                returns, and for as long as one of the values is there.

        Returns:
            The outcome: true if the keys were written; else its `found` has the items of the expected keys.

        Raises:
            LocalError: a key is invalid.
            LimitError: the transaction is too large, or the store is full.
            RemoteError: the lease has ended, or this handle may only read.
            OutcomeUnknownError: the answer was lost. The keys may have been written: their versions tell.
        """
        values = {key: v.encode() if isinstance(v, str) else v for key, v in (put or {}).items()}
        Transaction(expect or {}, values, tuple(delete)).check()
        answer = await self.capability.commit(
            transaction={
                "expected": [{"key": key, "version": version} for key, version in (expect or {}).items()],
                "puts": [{"key": key, "value": value} for key, value in values.items()],
                "deletes": list(delete),
                "lease": 0 if lease is None else lease.number,
                "blobs": [(BlobCid.parse(cid) if isinstance(cid, str) else cid).binary for cid in blobs],
            }
        )
        return Committed(answer.done, answer.revision, tuple(map(item_of, answer.found)))

    async def watch(self, prefix: str = "", since: int | None = None) -> AsyncGenerator[Event, None]:
        """All changes of keys that begin with `prefix`, oldest first.

        Args:
            prefix: the beginning of the keys.
            since: the version after which to begin; by default the store's version at the time of the call.

        Raises:
            CompactedError: changes after that version are not kept any more: read the items anew.
        """
        if since is None:
            since = await self.revision()
        while True:
            events, since = await self.changes(prefix, since)
            for event in events:
                yield event

    async def changes(self, prefix: str, since: int) -> tuple[list[Event], int]:
        """The changes after a version, as soon as there are some, and the version up to which these are all.

        Raises as `watch`.
        """
        answer = await self.capability.watch(prefix=prefix, since=since)
        if answer.compacted:
            raise CompactedError(
                f"the changes after version {since} were compacted: call `store.revision()`, read the items, "
                "then watch since that revision (`ww kv watch`: omit --since, then run `ww kv ls`)"
            )
        return [event_of(event) for event in answer.events], answer.revision

    async def revision(self) -> int:
        """The version of the last change."""
        return (await self.capability.get(keys=())).revision

    # --- leases
    @contextlib.asynccontextmanager
    async def lease(self, seconds: float = LEASE) -> AsyncIterator[HeldLease]:
        """A lease that lasts as long as the block; keys that were written with it are deleted at its end.

        Args:
            seconds: the time for which the lease lasts where the holder's node cannot be reached, 1 s to a
                day. The end of the holder itself ends the lease at once.
        """
        granted = await self.capability.lease(seconds=seconds)
        lease = HeldLease(granted.lease, granted.number)
        try:
            yield lease
        finally:
            release(lease.capability)

    @contextlib.asynccontextmanager
    async def lock(
        self, key: str, *, value: bytes | str = b"", seconds: float = LEASE
    ) -> AsyncIterator[HeldLock]:
        """Wait for a cluster-wide lock, and hold it during the block. It is neither reentrant nor fair.

        Args:
            key: the key that exists while the lock is held.
            value: its value, such as the holder's address.
            seconds: as for `lease`.
        """
        while True:
            await _wait_while(self, key)
            async with self.lease(seconds) as lease:
                if won := await self.commit(expect={key: 0}, put={key: value}, lease=lease):
                    try:
                        # Not the lease's number: leases can be granted in another order than the lock.
                        yield HeldLock(self, lease, key, won.revision)
                    finally:
                        with contextlib.suppress(WetwareError):  # the node retries in the background
                            await LeaseClient(hook_of(lease.capability)).end()
                    return

    # --- handles that can do less
    def narrowed(self, prefix: str = "", *, read_only: bool = False) -> Store:
        """A handle for the keys that begin with `prefix`, which it names without the prefix."""
        scope = self.scope and (self.scope[0] + prefix, self.scope[1] or read_only)
        return Store(self.capability.narrow(prefix=prefix, read_only=read_only).store, scope=scope)


def item_of(found: ItemMessage) -> Item:
    """The item in a message."""
    return Item(found.key, bytes(found.value), found.version, found.created, found.lease)


def event_of(event: EventMessage) -> Event:
    """The event in a message."""
    return Event(event.key, None if event.which == "deleted" else bytes(event.put), event.version)
