"""Starts backups and restores on a node: `backup.capnp:Backups`.

Invariants:

1. A node without a replica of the embedded store forwards the calls to one that has one.
2. All nodes retain their blobs while a snapshot exists.
3. All nodes save their awake sandboxes first. A snapshot counts the sandboxes, pinned blobs and saved
   sessions that it still omits, so that the operator learns of them.

Tests: `tests/kv/test_backup.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import weakref
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from wetware.capnp.client import hook_of, release
from wetware.capnp.runtime import Server
from wetware.errors import LimitError, LocalError, RemoteError
from wetware.kv.backup.restore import RestoreServer
from wetware.kv.backup.snapshot import PEER_TIMEOUT_SECONDS, LocalBlobs, SnapshotServer
from wetware.kv.backup.targets import EmbeddedRestore
from wetware.kv.bucket.backups import retain_objects
from wetware.kv.embedded import EmbeddedEngine
from wetware.schema.backup_capnp import Backups, Backups_Server

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence

    from wetware.capnp.client import Client
    from wetware.kv.backup.transfer import Transfer
    from wetware.kv.cluster_store import ClusterStore
    from wetware.kv.core.transaction import Item
    from wetware.schema.backup_capnp import Backups_RetainResults_Fields
    from wetware.schema.store_capnp import Member
    from wetware.services.blobs.core.blob_cid import BlobCid
    from wetware.services.blobs.server import NodeBlobs
    from wetware.services.blobs.store import BlobStore

__all__ = ["BackupServer"]

MAX_TRANSFERS: Final = 4
"""The maximum number of concurrent backups and restores. Each can hold a copy of the store in memory."""
MAX_LISTED_BLOBS: Final = 20_000
"""The maximum number of pins, and of saved sessions, that one node reports to a backup."""
_MAX_CID_BYTES: Final = 64
MAX_REVISION: Final = 1 << 62
SAVE_SECONDS: Final = 30.0
"""How long a backup waits for a node to save its sandboxes."""


class BackupServer(Backups_Server):
    """Serves one node's RPC interface for backing up and restoring the key-value store.

    Attributes:
        before_backup: hooks of other features. Each returns the blobs that it needs but could not reference.
        save_sandboxes: saves this node's awake sandboxes within some seconds, and counts the failures.
        after_restore: hooks of other features, run once a restore is committed. Each returns warnings.
    """

    __slots__ = ("_blobs", "_store", "_transfers", "after_restore", "before_backup", "save_sandboxes")

    def __init__(self, store: ClusterStore, blobs: NodeBlobs[Any]) -> None:
        self._store = store
        self._blobs = blobs
        self._transfers: weakref.WeakSet[Transfer] = weakref.WeakSet()
        self.before_backup: dict[str, Callable[[], Awaitable[list[BlobCid]]]] = {}
        self.save_sandboxes: Callable[[float], Awaitable[int]] | None = None
        self.after_restore: dict[str, Callable[[], Awaitable[list[str]]]] = {}

    def _check_capacity(self) -> None:
        if sum(transfer.active for transfer in self._transfers) >= MAX_TRANSFERS:
            raise LimitError(
                f"this node already runs {MAX_TRANSFERS} backups or restores: wait for one to finish",
                limit="backups",
                allowed=MAX_TRANSFERS,
            )

    async def _must_forward(self) -> bool:
        return self._store.external is None and not isinstance(await self._store.engine(), EmbeddedEngine)

    async def _remote_backups(self) -> Backups:
        member = await self._store.replica_member()
        return Backups(hook_of((await member.backups()).backups))

    async def snapshot(self, *, context: Any) -> Any:
        if await self._must_forward():
            taken = await (await self._remote_backups()).snapshot()
            return {
                "snapshot": taken.snapshot,
                "revision": taken.revision,
                "keys": taken.keys,
                "unsaved": taken.unsaved,
            }
        missing = {cid for hook in list(self.before_backup.values()) for cid in await hook()}
        with contextlib.ExitStack() as retained:
            unsaved = await self._save_everywhere(retained)
            await self._retain_everywhere(retained)
            revision, keys, pages = await self._freeze()
            local = await self._retain_everywhere(retained)  # again, for the blobs that have arrived since
            self._check_capacity()
            snapshot = SnapshotServer(pages, self._blobs, missing, local, retained.pop_all())
        self._transfers.add(snapshot.transfer)
        return {"snapshot": snapshot, "revision": revision, "keys": keys, "unsaved": unsaved}

    async def _freeze(self) -> tuple[int, int, AsyncIterator[Sequence[Item]]]:
        await self._store.get(())  # a barrier: the local replica has every acknowledged write after it
        if (external := self._store.external) is not None:
            return await external.snapshot()
        engine = await self._store.engine()
        if not isinstance(engine, EmbeddedEngine):
            raise RemoteError("this node no longer has a replica of the store: run the backup again")
        return engine.keyspace.revision, len(engine.keyspace), _pages(engine.keyspace.frozen_items())

    async def _save_everywhere(self, retained: contextlib.ExitStack) -> int:
        unsaved = 0

        async def save(member: Member) -> None:
            nonlocal unsaved
            reply = await Backups(hook_of((await member.backups()).backups)).retain(save=True)
            retained.callback(release, reply.retention)
            unsaved = min(unsaved + reply.unsaved, 2**32 - 1)

        await self._store.blobs.on_all_nodes(save, SAVE_SECONDS + PEER_TIMEOUT_SECONDS)
        return unsaved

    async def _retain_everywhere(self, retained: contextlib.ExitStack) -> LocalBlobs:
        local = LocalBlobs()

        async def retain(backups: Client | Server) -> None:
            reply = await Backups(hook_of(backups)).retain()
            retained.callback(release, reply.retention)
            for found, listed in (local.pins, reply.pins), (local.sessions, reply.sessions):
                found.update(
                    bytes(cid[:_MAX_CID_BYTES]) for cid in itertools.islice(listed, MAX_LISTED_BLOBS)
                )

        async def request(member: Member) -> None:
            await retain((await member.backups()).backups)

        await asyncio.gather(retain(self), self._store.blobs.on_all_nodes(request))
        return local

    async def retain(self, *, save: bool, context: object) -> Backups_RetainResults_Fields:
        unsaved = await self.save_sandboxes(SAVE_SECONDS) if save and self.save_sandboxes else 0
        store = (await self._blobs.ensure_open()).store
        retention = await asyncio.to_thread(_Retention, store, asyncio.get_running_loop())
        if (external := self._store.external) is not None:
            retention.on_end.append(external.hold_history())
        if self._store.blobs.bucket is not None:
            lease = await retain_objects(self._store)
            retention.on_end.append(partial(self._store.service.revoke_lease_in_background, lease))
        held = await asyncio.to_thread(store.all_holds)
        pins, sessions = (
            [cid.binary for cid, holds in held if any(hold.kind == kind for hold in holds)][:MAX_LISTED_BLOBS]
            for kind in ("pin", "session")
        )
        return {"retention": retention, "pins": pins, "sessions": sessions, "unsaved": unsaved}

    async def restore(self, *, revision: int, context: Any) -> Any:
        if revision > MAX_REVISION:
            raise LocalError(f"cannot restore at version {revision}: the maximum is {MAX_REVISION}")
        if await self._must_forward():
            backups = await self._remote_backups()
            return {"restore": (await backups.restore(revision=revision)).restore}
        self._check_capacity()
        external = self._store.external
        target = EmbeddedRestore(self._store.own) if external is None else external.restore_target()
        restore = RestoreServer(self._store, target, revision)
        self._transfers.add(restore.transfer)
        try:
            await target.start(restore.check_empty)
        except BaseException:
            restore.released()
            raise
        return {"restore": restore}


class _Retention(Server):
    """Retains a node's blobs until it is released, or dropped without having been sent."""

    def __init__(self, store: BlobStore, loop: asyncio.AbstractEventLoop) -> None:
        names, on_end = store.retain(), list["Callable[[], object]"]()
        self.on_end = on_end

        def remove_blobs() -> None:
            with contextlib.suppress(OSError):  # they are evicted later
                store.end_retention(names)

        def end() -> None:
            with contextlib.suppress(RuntimeError):  # the node has stopped
                loop.run_in_executor(None, remove_blobs)
                for callback in on_end:
                    loop.call_soon_threadsafe(callback)

        self._end = weakref.finalize(self, end)

    def released(self) -> None:
        self._end()


async def _pages(items: Iterator[Item]) -> AsyncIterator[Sequence[Item]]:
    while page := list(itertools.islice(items, 100)):
        yield page
