"""Serves this node's replica of the key-value store to other nodes, as `store.capnp:Member`."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from wetware.base.deadline import on_this_clock
from wetware.cluster.keys.identity import PeerId
from wetware.errors import BrokenError, RemoteError
from wetware.kv.core.group import ReplicaState
from wetware.kv.core.history import encode
from wetware.schema.store_capnp import Member_Server
from wetware.services.blobs.core.access import Hold
from wetware.services.blobs.core.blob_cid import BlobCid

if TYPE_CHECKING:
    from wetware.kv.cluster_store import ClusterStore
    from wetware.schema.store_capnp import Member_DialResults_Fields

__all__ = ["MemberServer"]

_MAX_REASON_CHARACTERS: Final = 500


class MemberServer(Member_Server):
    """The RPC interface through which other nodes reach this node's replica of the key-value store."""

    __slots__ = ("_store",)

    def __init__(self, store: ClusterStore) -> None:
        self._store = store

    async def copy(self, *, context: Any) -> Any:
        copy = self._store.replica_state or ReplicaState()
        problem = "" if self._store.neighbours is None else self._store.neighbours.seed_problem()
        return {**copy._asdict(), "replaced": self._store.own.replaced_store_ids, "seed_problem": problem}

    async def dial(self, *, peer: str, context: object) -> Member_DialResults_Fields:
        if (neighbours := self._store.neighbours) is None:
            raise BrokenError("this node is starting or stopping: try again")
        return {"problem": await neighbours.dial_problem(neighbours.me, peer)}

    async def revoked(self, *, peer: str, account: memoryview, reason: str, context: object) -> None:
        # `peer` need not be verified: whoever holds a `Member` can already write the whole store.
        self._store.service.revoke(PeerId(bytes(account)), reason[:_MAX_REASON_CHARACTERS], through=peer)

    async def store(self, *, context: Any) -> Any:
        return {"store": self._store.service.peer_handle()}

    async def backups(self, *, context: Any) -> Any:
        return {"backups": self._store.backups}

    async def raft(self, *, store: str, member: int, context: Any) -> Any:
        return {"raft": self._store.own.raft(store, member)}

    async def join(self, *, store: str, context: Any) -> Any:
        return {"member": await self._store.own.create_replica(store)}

    async def compare(self, *, store: str, member: int, peer: str, history: Any, context: Any) -> Any:
        guard, copy = self._store.own.guard, self._store.replica_state
        if guard is None or copy is None or copy.store != store:
            raise BrokenError(f"this node has no replica of the store {store[:8]}")
        accepted = await guard.receive(peer, member, bytes(history))
        return {"history": encode(guard.history), "accepted": accepted}

    async def report(self, *, context: Any) -> Any:
        await self._store.blobs.wait_compared()
        return None if (operations := self._store.service.operations) is None else operations.report()

    async def remove(self, *, member: int, context: Any) -> None:
        if (engine := self._store.own.engine) is None:
            raise BrokenError("this node has no replica of the store")
        await engine.node.remove(member)

    async def alive(self, *, start: int, context: Any) -> None:
        await self._store.wait_until_node_leaves(start)

    async def named(self, *, number: int, for_call: bool, context: Any) -> Any:
        return {"capability": self._store.named(number, for_call)}

    async def keep(
        self,
        *,
        cid: Any,
        owner: str,
        session: bool,
        until: int,
        shared: bool,
        limited: bool,
        now: int,
        context: Any,
    ) -> None:
        name = BlobCid(bytes(cid))
        if session:
            if self._store.sessions is None:
                raise RemoteError("this node does not keep saved sessions")
            await self._store.sessions.keep(name, owner, on_this_clock(until, now))
        else:
            hold, blobs = Hold(owner, "named", private=not shared), self._store.blobs
            await blobs.fetch_and_hold(name, hold, limited=limited)
            if blobs.bucket is not None:
                await blobs.bucket.keep_for_peer(name, hold, limited=limited)

    async def forget(self, *, cid: Any, owner: str, context: Any) -> None:
        if self._store.sessions is not None:
            await self._store.sessions.forget(BlobCid(bytes(cid)), owner)
        await self._store.blobs.forget(BlobCid(bytes(cid)), owner)

    async def withdraw(self, *, cid: memoryview, owner: str, context: object) -> None:
        await self._store.blobs.withdraw(BlobCid(bytes(cid)), owner)
