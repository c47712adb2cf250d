"""The client of the cluster's key-value store, for host programs and for guests.

    version = await store.put("config/colour", "blue")
    item = await store.get("config/colour")
    async for event in store.watch("config/"): ...
    async with store.lock("leader") as lock: ...

Keys are text of 1 to 1,024 bytes. Values are bytes; text is stored as UTF-8.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
import weakref
from contextvars import ContextVar
from functools import partial
from typing import TYPE_CHECKING, Final, TypeVar

from wetware.base.keyword_arguments import to_seconds
from wetware.capnp.client import hook_of, release
from wetware.capnp.rpc.exceptions import FailedError
from wetware.capnp.rpc.handler_task import UNINHERITED
from wetware.capnp.rpc.runner import server_of
from wetware.errors import LimitError, LocalError, WetwareError
from wetware.kv.core.transaction import Committed, CompactedError, Event, Item, Transaction
from wetware.kv.granted_stores import record_narrowing, record_origin
from wetware.kv.tenure import LeaseLostError, State, Tenure, WriteCount, is_refusal
from wetware.schema.store_capnp import Lease as LeaseClient
from wetware.schema.store_capnp import Store as StoreClient
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.spawn.node_support import check_node_provides

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Collection, Mapping

    from wetware.capnp.client import Client
    from wetware.capnp.hooks import Hook
    from wetware.capnp.runtime import Server
    from wetware.schema.core_capnp import Session
    from wetware.schema.store_capnp import Event as EventMessage
    from wetware.schema.store_capnp import Item as ItemMessage

__all__ = [
    "HeldLease",
    "HeldLock",
    "Store",
    "event_from_message",
    "item_from_message",
    "lease_seconds",
    "store_of",
]

T = TypeVar("T")

DEFAULT_LEASE_SECONDS: Final = 10.0
"""The default time for which a lease lasts while its holder's node is unreachable."""
MIN_LEASE_SECONDS: Final = 1.0
MAX_LEASE_SECONDS: Final = 86_400.0

_held_locks: Final[dict[str, list[HeldLock]]] = {}
"""This program's locks, by the last segment of their keys, since any handle may be used to write them."""
_enclosing_locks: Final[ContextVar[tuple[HeldLock, ...]]] = ContextVar("enclosing locks", default=())
"""The locks in whose blocks this task runs, or was started."""
UNINHERITED.append(_enclosing_locks)
_roots: Final[weakref.WeakKeyDictionary[Hook, tuple[StoreClient, str]]] = weakref.WeakKeyDictionary()
"""See `_root_of`. By hook, because a handle may be wrapped in another `Store`."""
_NO_VERSION: Final = (1 << 63) - 1
"""A version that no key has."""
_LEASE_HAS_ENDED: Final = "has ended: its keys"
"""Part of the refusal of a write on an ended lease, in all engines and releases. It has no `error_code`."""


def lease_seconds(duration: object) -> float:
    """Validate the duration of a lease, given in seconds or as text such as `"10s"`."""
    seconds = to_seconds("lease duration", duration, -math.inf, math.inf)
    if not MIN_LEASE_SECONDS <= seconds <= MAX_LEASE_SECONDS:
        raise LimitError(
            f"invalid lease duration {seconds:g}: use {MIN_LEASE_SECONDS:g} to {MAX_LEASE_SECONDS:g} seconds",
            limit="seconds of a lease",
        )
    return seconds


def store_of(session: Session) -> Store:
    """Return the key-value store of a session. Raises `LocalError` if it was not granted."""
    for extra in session.extra:
        if extra.name == "store":
            record_origin(extra.client, session)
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
            token than the previous holder. It also increases when the holder writes `key`.
    """

    __slots__ = ("_created", "_root", "_root_key", "_store", "_tenure", "key", "token")

    def __init__(
        self, store: Store, lease: HeldLease, seconds: float, writes: WriteCount, key: str, token: int
    ) -> None:
        super().__init__(lease.capability, lease.number)
        self._store = store
        self._root, prefix = _root_of(store.capability)
        self._root_key = prefix + key
        self._tenure = Tenure(f"the lock {key!r}", lease.capability, seconds, writes, key, self._is_held)
        self.key = key
        self.token = self._created = token

    def _owns(self, item: Item | None) -> bool:
        return item is not None and (item.created, item.lease) == (self._created, self.number)

    async def _is_held(self) -> bool:
        return self._owns(await self._store.get(self.key))

    @contextlib.asynccontextmanager
    async def _block(self) -> AsyncIterator[None]:
        segment = _last_segment(self._store, self.key)
        _held_locks.setdefault(segment, []).append(self)
        _enclosing_locks.set((*_enclosing_locks.get(), self))
        try:
            async with self._tenure.block():
                try:
                    yield
                finally:  # also after an error, for the tasks that outlive the block
                    await self._tenure.release()
        finally:
            # Not `reset`, because another task may end the block, as for an async generator.
            _enclosing_locks.set(tuple(each for each in _enclosing_locks.get() if each is not self))
            _held_locks[segment].remove(self)
            if not _held_locks[segment]:
                del _held_locks[segment]
            if self._tenure.state is not State.LOST:  # or its node may be the one that does not answer
                with contextlib.suppress(WetwareError):  # the node retries in the background
                    await LeaseClient(hook_of(self.capability)).end()

    async def _version_in(self, root: Store) -> int | None:
        """Return the version of this lock's key; None if it is released, or `root` cannot read that key."""
        if self._tenure.state is State.RELEASED:
            return None
        self._tenure.raise_if_lost()
        if hook_of(root.capability) is hook_of(self._root):
            return self.token
        try:
            if (item := await root.get(self._root_key)) is not None and self._owns(item):
                return item.version
        except WetwareError as error:
            if not is_refusal(error):
                raise
        # Either the lock is lost, or `root` is another store. The lock's handle can tell, on its own loop.
        if asyncio.get_running_loop() is self._tenure.loop:
            await self._tenure.check()
        elif self._tenure.state is State.HELD:
            raise LeaseLostError(
                f"the lock {self.key!r} was lost, or this handle cannot read it: acquire it again, or write "
                "from the lock's event loop"
            )
        self._tenure.raise_if_lost()
        return None

    def _refuse_unless_released(self) -> None:
        self._tenure.lose()
        self._tenure.raise_if_lost()

    @classmethod
    async def _commit_fenced(
        cls, root: Store, expect: Mapping[str, int], send: Callable[[Mapping[str, int]], Awaitable[Committed]]
    ) -> Committed:
        """Send a transaction that also compares the key of each enclosing lock. So the node enforces them."""
        fences: dict[str, tuple[HeldLock, int]] = {}
        for lock in _enclosing_locks.get():
            if version := await cls._version_in(lock, root):
                fences[lock._root_key] = lock, version  # noqa: SLF001 - this class's own
        while True:
            # If the caller expects another version of a lock's key, one of the two comparisons must fail.
            versions = {key: v if expect.get(key, v) == v else _NO_VERSION for key, (_, v) in fences.items()}
            if outcome := await send({**expect, **versions}):
                return outcome
            found, compared, fences = {item.key: item for item in outcome.found}, fences, {}
            for key, (lock, _) in compared.items():
                if cls._owns(lock, found.get(key)):  # its holder may have written it meanwhile
                    fences[key] = lock, found[key].version
                else:
                    cls._refuse_unless_released(lock)
            if fences == compared:
                return outcome._replace(found=tuple(item for item in outcome.found if item.key in expect))

    @classmethod
    async def _find(cls, store: Store, key: str, expected: int | None) -> tuple[HeldLock, int] | None:
        """Return this program's lock on a key that is about to be written, and the key's version.

        Raises:
            LeaseLostError: the lock was lost, and the write is unconditional.
        """
        locks = tuple(_held_locks.get(_last_segment(store, key), ()))
        if not locks or expected == 0:
            return None
        item = await store.get(key)
        for lock in locks:
            if item is not None and cls._owns(lock, item):
                return lock, item.version
        if expected is None:
            for lock in locks:
                await cls._check_not_lost(lock, _full_key(store, key))
        return None

    async def _check_not_lost(self, full_key: str) -> None:
        if _full_key(self._store, self.key) == full_key and asyncio.get_running_loop() is self._tenure.loop:
            await self._tenure.check()
            self._tenure.raise_if_lost()


def _root_of(store: StoreClient) -> tuple[StoreClient, str]:
    """Return the capability from which a writable one was narrowed, and the prefix between the two."""
    hook = hook_of(store)
    return _roots[hook] if hook is not None and hook in _roots else (store, "")


def _is_internal(store: StoreClient) -> bool:
    """Return whether a node's own records are written. Its tasks may have been started within any block."""
    return bool(getattr(server_of(hook_of(store)), "is_internal", False))


def _full_key(store: Store, key: str) -> str:
    return store.scope[0] + key if store.scope else key


def _last_segment(store: Store, key: str) -> str:
    return _full_key(store, key).rpartition("/")[2]


async def _wait_until_unlocked(store: Store, key: str) -> None:
    has_warned = False
    while (state := await store._repeat(lambda each: each.get(keys=[key]))).items:  # noqa: SLF001 - not for users
        if not state.items[0].lease and not has_warned:
            import logging  # slow to import in a guest

            has_warned = True
            logging.getLogger("wetware.store").warning(
                "waiting for the lock %r, whose key has no lease and so never expires: delete the key, or "
                "lock another one",
                key,
            )
        with contextlib.suppress(CompactedError):
            await store.changes(key, state.revision)


async def _grant_lease(seconds: float, store: StoreClient) -> tuple[HeldLease, WriteCount]:
    granted = await store.lease(seconds=seconds)
    return HeldLease(granted.lease, granted.number), WriteCount.of(_root_of(store)[0])


async def _commit(
    store: StoreClient,
    prefix: str,
    values: Mapping[str, bytes],
    delete: Collection[str],
    lease: HeldLease | None,
    blobs: Collection[BlobCid | str],
    expect: Mapping[str, int],
) -> Committed:
    """Send a transaction. The written keys get `prefix`, and the expected ones have it already."""
    response = await store.commit(
        transaction={
            "expected": [{"key": key, "version": version} for key, version in expect.items()],
            "puts": [{"key": prefix + key, "value": value} for key, value in values.items()],
            "deletes": [prefix + key for key in delete],
            "lease": 0 if lease is None else lease.number,
            "blobs": [(BlobCid.parse(cid) if isinstance(cid, str) else cid).binary for cid in blobs],
        }
    )
    WriteCount.record(_root_of(store)[0])
    return Committed(response.done, response.revision, tuple(map(item_from_message, response.found)))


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

    def _repeat(self, request: Callable[[StoreClient], Awaitable[T]]) -> Awaitable[T]:
        """Make an idempotent request. A client's store repeats it on another node if necessary."""
        return request(self.capability)

    # --- items
    async def get(self, key: str) -> Item | None:
        """Return the item of a key; None if the key does not exist."""
        found = (await self._repeat(lambda store: store.get(keys=[key]))).items
        return item_from_message(found[0]) if found else None

    async def items(self, prefix: str = "") -> AsyncIterator[Item]:
        """Iterate over the items with `prefix`, in key order. They are fetched in pages of 1,000."""
        after, more = "", True
        while more:
            page = await self._repeat(lambda store: store.list(prefix=prefix, after=after))  # noqa: B023 - awaited here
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
            lease: a lease to attach the written keys to. The keys are deleted when the lease ends. The key
                of a lock that this program holds stays on the lock's lease.
            blobs: the blobs that the written values refer to. The blobs are replicated to a majority of the
                store's voting members before this call returns, and are retained while any of the values
                exists.

        Returns:
            An outcome that is truthy if the keys were written. Otherwise, its `found` attribute holds the
                current items for the keys in `expect`.

        Raises:
            LocalError: a key is invalid, or the write would take a lock's key off its lease.
            LimitError: the transaction is too large, or the store is full.
            RemoteError: the lease has ended, or this handle is read-only.
            LeaseLostError: this is called within the block of a lock that was lost.
            BrokenError: the store is unreachable, or the response was lost (`OutcomeUnknownError`). The keys
                may have been written: check their versions.
        """
        values = {key: v.encode() if isinstance(v, str) else v for key, v in (put or {}).items()}
        expect = expect or {}
        Transaction(expect, values, tuple(delete)).check()
        while _held_locks and (found := await self._find_written_lock(expect, values, lease)):
            key, lock, version = found
            outcome = await self._send_commit({key: version, **expect}, values, delete, lock, blobs)
            if outcome:
                lock.token = max(lock.token, outcome.revision)
            if outcome or key in expect:
                return outcome
            if any((item.key, item.version) == (key, version) for item in outcome.found):
                return outcome._replace(found=tuple(item for item in outcome.found if item.key != key))
        return await self._send_commit(expect, values, delete, lease, blobs)

    async def _find_written_lock(
        self, expect: Mapping[str, int], keys: Collection[str], lease: HeldLease | None
    ) -> tuple[str, HeldLock, int] | None:
        """Return the key among `keys` that this program has locked, with its lock and its version."""
        written = None
        for key in keys:
            if found := await HeldLock._find(self, key, expect.get(key)):  # noqa: SLF001 - not for users
                if len(keys) > 1 if lease is None else lease.number != found[0].number:
                    raise LocalError(
                        f"the key {key!r} must stay on the lease of its lock: write it alone, or pass the "
                        "lock as `lease=`"
                    )
                written = key, *found
        return written

    async def _send_commit(
        self,
        expect: Mapping[str, int],
        values: Mapping[str, bytes],
        delete: Collection[str],
        lease: HeldLease | None,
        blobs: Collection[BlobCid | str],
    ) -> Committed:
        if not _enclosing_locks.get() or _is_internal(_root_of(self.capability)[0]):
            return await _commit(self.capability, "", values, delete, lease, blobs, expect)
        root, prefix = _root_of(self.capability)  # a lock's key may be outside this handle's prefix
        outcome = await HeldLock._commit_fenced(  # noqa: SLF001 - not for users
            Store(root),
            {prefix + key: version for key, version in expect.items()},
            partial(_commit, root, prefix, values, delete, lease, blobs),
        )
        return outcome._replace(found=tuple(it._replace(key=it.key[len(prefix) :]) for it in outcome.found))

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
        response = await self._repeat(lambda store: store.watch(prefix=prefix, since=since))
        if response.compacted:
            raise CompactedError(
                f"the changes after version {since} were compacted: call `store.revision()`, read the items, "
                "then watch since that revision (`ww kv watch`: omit --since, then run `ww kv ls`)"
            )
        return [event_from_message(event) for event in response.events], response.revision

    async def revision(self) -> int:
        """Return the store's revision: the version of its last change."""
        return (await self._repeat(lambda store: store.get(keys=()))).revision

    # --- leases
    @contextlib.asynccontextmanager
    async def lease(self, seconds: float | str = DEFAULT_LEASE_SECONDS) -> AsyncIterator[HeldLease]:
        """Hold a lease for an `async with` block. Keys attached to the lease are deleted when the lease ends.

        Args:
            seconds: how long the lease lasts while the holder's node is unreachable, from 1 s to a day. If
                the holder itself dies, the lease ends immediately. Text such as `"2m"` is accepted too.

        Raises:
            LeaseLostError: the lease has ended early. The block is then cancelled, as by `asyncio.timeout`.
        """
        seconds = lease_seconds(seconds)
        # It can be repeated, because a lease that nobody receives ends.
        lease, writes = await self._repeat(partial(_grant_lease, seconds))
        with lease.capability:
            async with Tenure(f"the lease {lease.number}", lease.capability, seconds, writes).block():
                yield lease

    @contextlib.asynccontextmanager
    async def lock(
        self, key: str, *, value: bytes | str = b"", seconds: float | str = DEFAULT_LEASE_SECONDS
    ) -> AsyncIterator[HeldLock]:
        """Wait for a cluster-wide lock, and hold it for an `async with` block.

        The lock is neither reentrant nor fair. Once it is lost, the store refuses the writes of the block,
        and of the tasks that were started in it.

        Args:
            key: the key that exists while the lock is held.
            value: its value, such as the holder's address.
            seconds: as for `lease`.

        Raises:
            LeaseLostError: the lock was lost. The block is then cancelled, as by `asyncio.timeout`.
        """
        seconds = lease_seconds(seconds)
        while True:
            await _wait_until_unlocked(self, key)
            if lock := await self._repeat(partial(self._try_lock, key, value, seconds)):
                with lock.capability:
                    async with lock._block():  # noqa: SLF001 - not for users
                        yield lock
                return

    async def _try_lock(
        self, key: str, value: bytes | str, seconds: float, capability: StoreClient
    ) -> HeldLock | None:
        """Take a free lock through one node. This can be repeated, since a failure releases its lease."""
        lease, writes = await _grant_lease(seconds, capability)
        store = Store(capability, scope=self.scope)
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(release, lease.capability)
            try:
                won = await store.commit(expect={key: 0}, put={key: value}, lease=lease)
            except FailedError as error:
                if _LEASE_HAS_ENDED in str(error):  # its node is stopping
                    return None
                raise
            if not won:
                return None
            on_failure.pop_all()
        # Not the lease's number: leases can be granted in another order than the lock.
        return HeldLock(self, lease, seconds, writes, key, won.revision)

    # --- restricted handles
    def narrowed(self, prefix: str = "", *, read_only: bool = False) -> Store:
        """Return a handle that can access only the keys with `prefix`.

        Keys are read and written through the new handle without that prefix.
        """
        scope = self.scope and (self.scope[0] + prefix, self.scope[1] or read_only)
        narrowed = self.capability.narrow(prefix=prefix, read_only=read_only).store
        record_narrowing(self.capability, narrowed, prefix, read_only=read_only)
        if not read_only and (hook := hook_of(narrowed)) is not None:
            root, outer = _root_of(self.capability)
            _roots[hook] = root, outer + prefix
        return Store(narrowed, scope=scope)


def item_from_message(found: ItemMessage) -> Item:
    """Convert a Cap'n Proto message to an `Item`."""
    return Item(found.key, bytes(found.value), found.version, found.created, found.lease)


def event_from_message(event: EventMessage) -> Event:
    """Convert a Cap'n Proto message to an `Event`."""
    return Event(event.key, None if event.which == "deleted" else bytes(event.put), event.version)
