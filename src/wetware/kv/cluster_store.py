"""This node's part in the store of its cluster: `store.capnp:Member`, and the way to the nodes with a copy.

Rules that hold here:

1. `kv/core/group.py` decides which node answers a question, and which founds a store. This file
   gives it the nodes' heartbeats, and goes there. `store_copy.py` has this node's own copy.
2. A node that was started without a data directory keeps no copy, and uses the store all the same.
3. Outside a cluster a node with a data directory has the store alone.

Tests: `tests/kv/test_cluster_store.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from time import perf_counter
from typing import TYPE_CHECKING, Any, Final, TypeVar

from wetware.errors import (
    BrokenError,
    ClosedError,
    LocalError,
    OutcomeUnknownError,
    RemoteError,
    WetwareError,
)
from wetware.kv.backup.server import BackupServer
from wetware.kv.core.group import ETCD, Copy, where
from wetware.kv.core.inherited_voters import RECORD_FROM_SECONDS
from wetware.kv.core.transaction import CompactedError
from wetware.kv.etcd import EtcdEngine, EtcdPlace
from wetware.kv.etcd.member import check_setup
from wetware.kv.fencing import advance_past
from wetware.kv.member_server import MemberServer
from wetware.kv.named_blobs import NamedBlobs
from wetware.kv.operations import Operations
from wetware.kv.remote import RemoteEngine
from wetware.kv.server import StoreService
from wetware.kv.store_copy import StoreCopy
from wetware.kv.store_neighbours import StoreNeighbours
from wetware.schema.store_capnp import Member_Server

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Sequence
    from pathlib import Path

    from wetware.capnp.client import Client
    from wetware.cluster.core.routing_table import Record
    from wetware.cluster.keys.identity import PeerId
    from wetware.host.cluster_peers import ClusterPeers
    from wetware.kv.core.transaction import Committed, Event, Item, Lease, Transaction
    from wetware.kv.embedded import EmbeddedEngine
    from wetware.kv.engine import Engine
    from wetware.sandbox.snapshots.session_copies import SessionCopies
    from wetware.schema.store_capnp import Member
    from wetware.services.blobs.server import NodeBlobs

__all__ = ["ClusterStore"]

T = TypeVar("T")

PATIENCE: Final = 10.0
"""Seconds that a question waits for a node that can answer."""
SHORT_PATIENCE: Final = 2.0
"""Seconds that a question waits where the store has lost its majority: a node may be starting again."""
_LOOK: Final = 0.5
"""Seconds between two looks at the other nodes: where the store is, and whether it has its majority."""

log: Final = logging.getLogger("wetware.store")


class NoMajorityError(BrokenError):
    """The error of a store without a majority of its nodes: nothing can be written, and nothing read."""


class ClusterStore:
    """The store, as this node reaches it; an `Engine`.

    Args:
        data: the node's data directory; None: this node keeps no copy.
        blobs: the node's blobs.
        etcd: the address of an etcd that keeps the store in place of the nodes.
        sessions: keeps the saved sessions that other nodes send; None if this node keeps none.

    Attributes:
        service: gives handles of the store to accounts.
        blobs: the blobs that the store names.
        named: returns what this node keeps under a name of the whole cluster (`cluster_names.py`).
    """

    def __init__(
        self, data: Path | None, blobs: NodeBlobs[Any], etcd: str = "", sessions: SessionCopies | None = None
    ) -> None:
        self.service: StoreService[PeerId] = StoreService(lambda: self, self.recover)
        self.blobs = NamedBlobs(blobs, self)
        self.sessions = sessions
        self.backups = BackupServer(self, blobs)
        self.service.at_hand = self._at_hand
        self.service.keep = self.blobs.reference
        self.named: Callable[[int], Client] = _not_named
        self._etcd = EtcdPlace.parse(etcd) if etcd else None
        self.own = StoreCopy(None if etcd else data)
        self._outside: EtcdEngine | None = None
        self._neighbours: StoreNeighbours | None = None
        self._remote: tuple[tuple[str, ...], RemoteEngine] | None = None
        self._looking: asyncio.Task[None] | None = None
        self._checking: asyncio.Task[None] | None = None
        self._advancing: asyncio.Task[None] | None = None
        self._closing = asyncio.Event()
        self._found: tuple[Engine, float] | None = None  # by `_reach`; and until when it is taken for right
        self._leases: set[int] = set()
        self._waiting: set[asyncio.Timeout] = set()  # of the calls that wait for a majority

    # --- life
    async def open(self) -> None:
        """Open this node's copy, if there is one, so that the node's first heartbeat tells of it."""
        if self._etcd is not None:
            check_setup(self._etcd)
        await self.own.open()

    async def join(
        self,
        peers: ClusterPeers,
        records: Callable[[], Iterable[Record]],
        start: int,
        ns: str,
        told: Callable[[], None],
        admits: Callable[[PeerId], bool],
    ) -> None:
        """Take part in a cluster's store.

        Args:
            peers: the other nodes.
            records: returns the records of all nodes, with their last heartbeats.
            start: the number of this node's start.
            ns: the namespace of the cluster.
            told: called when this node has something else to say of its copy.
            admits: returns whether the policy admits a peer as a node.
        """
        self._neighbours = StoreNeighbours(
            peers, records, start, ns, own=lambda: self.copy, member=self.member, told=told, admits=admits
        )
        self.service.home = f"{peers.me}/{start:x}"
        self.service.operations = Operations(self, self._neighbours)
        self.own.join(self._neighbours)
        self.blobs.follow(self._neighbours)
        if self.sessions is not None:
            self.sessions.neighbours = self._neighbours
        self._looking = asyncio.create_task(self._look_around(), name="other stores of the cluster")
        self._checking = asyncio.create_task(self._check_replica(self._neighbours), name="replica checks")

    async def leave(self) -> None:
        """Leave the cluster's store: end the leases that were granted here, and stop this node's member."""
        if self._leases:
            with contextlib.suppress(WetwareError, TimeoutError):  # else the leader ends them
                async with asyncio.timeout(_LOOK):
                    await self.end(self._leases)
        self._closing.set()
        await self.blobs.close()
        self.service.operations = None
        for task in (self._looking, self._checking, self._advancing):
            if task is not None:
                task.cancel()
                await asyncio.wait([task])
        if self._remote is not None:
            await self._remote[1].close()
        await self.close()
        self._neighbours = self._remote = None
        if self.sessions is not None:
            self.sessions.neighbours = None

    async def close(self) -> None:
        """Stop this node's member, and let go of etcd."""
        self.service.close()
        if self._outside is not None:
            await self._outside.close()
            self._outside = None
        await self.own.close()

    # --- this node's copy
    @property
    def copy(self) -> Copy | None:
        """The state of this node's copy; None where the node keeps no copy."""
        if self._etcd is not None:
            return Copy(ETCD, 0, empty=False)
        return self.own.state

    @property
    def exists(self) -> bool:
        """Whether there is a store to which something was written."""
        if self._etcd is not None:
            return True
        if self._neighbours is None:
            return self.own.engine is not None
        return any(copy.store and not copy.empty for copy in self._neighbours.copies().values())

    async def recover(self) -> str:
        """Begin a new store with the content of this node's copy; returns the new store's identity.

        Raises:
            LocalError: this node has no copy.
        """
        return await (self.service.operations or self.own).recover()

    async def not_ready(self) -> str:
        """See `Operations.not_ready`."""
        return "" if self.service.operations is None else await self.service.operations.not_ready()

    async def _check_replica(self, neighbours: StoreNeighbours) -> None:
        while True:
            await asyncio.sleep(_LOOK)
            try:
                await self.own.check()
            except (WetwareError, OSError) as error:
                log.warning("cannot check this node's replica of the store: %s", error)
            if self.own.abandoned_revision:
                revision, self.own.abandoned_revision = self.own.abandoned_revision, 0
                if self._advancing is not None:
                    self._advancing.cancel()
                self._advancing = asyncio.create_task(advance_past(self, revision), name="skipping versions")
            if neighbours.uptime > RECORD_FROM_SECONDS + _LOOK:  # inherited voters are recorded by then
                neighbours.log_policy_problems()

    async def _look_around(self) -> None:
        """Periodically note new nodes, fail calls that wait without a quorum, and reopen a failed replica."""
        assert self._neighbours is not None, "this node is in a cluster"
        while True:
            self._neighbours.acquainted()  # which notes who is new
            await asyncio.sleep(_LOOK)
            self._give_up_waiting()
            if self.own.failure:
                with contextlib.suppress(WetwareError, OSError):  # it is told to whoever asks
                    await self.own.opened()

    # --- the way to the store
    async def _reach(self) -> Engine:
        """The engine that answers; the nodes are looked at every `_LOOK` seconds, and not at each call."""
        now = asyncio.get_running_loop().time()
        engine = self._known(now)
        if engine is None:
            engine = await self._look()
            self._found = engine, now + _LOOK
        return engine

    async def engine(self) -> Engine:
        """Return the engine that serves this node: its replica, other nodes, or etcd."""
        return await self._reach()

    async def replica_member(self) -> Member:
        """Return a node that has a replica. Raises `BrokenError` if none can be reached."""
        if self._neighbours is not None and self._remote is not None:
            for peer in self._remote[0]:
                with contextlib.suppress(BrokenError):
                    return await self._neighbours.member(peer)
        raise BrokenError("no node that has a replica of the store can be reached")

    def _known(self, now: float) -> Engine | None:
        """The engine that was found last; None where it has to be looked for again."""
        if self._found is None or now >= self._found[1]:
            return None
        engine, own = self._found[0], self.own.engine
        if own is not None and engine is own:
            return engine if own.node.failure is None else None
        return engine if self._remote and engine is self._remote[1] else None

    def _at_hand(self) -> EmbeddedEngine | None:
        """This node's own engine, if a write can go there at once; see `StoreService.at_hand`."""
        own = self.own.engine
        known = self._known(asyncio.get_running_loop().time())
        return own if own is not None and known is own and own.is_led else None

    async def _look(self) -> Engine:
        neighbours = self._neighbours
        if self._etcd is not None:
            if self._outside is None:
                self._outside = EtcdEngine(self._etcd, "ww" if neighbours is None else neighbours.ns)
            return self._outside
        if neighbours is None:
            if not self.own.kept:
                raise LocalError(
                    "this node keeps no store: give it a data directory, `Node(data=DIR)`, or let it join a "
                    "cluster whose nodes have one"
                )
            return await self.own.opened()
        while True:
            acquainted = neighbours.acquainted()
            copies = neighbours.copies()
            try:
                place = where(neighbours.me, copies)
                self.own.remember(copies)
            except BrokenError as error:
                if acquainted and (ignored := neighbours.ignored()):
                    raise BrokenError(
                        f"this node's policy does not grant 'peering' to {min(ignored)}, so: {error}"
                    ) from None
                if acquainted:
                    raise
            else:
                if place.kind == "here":
                    try:
                        return await self.own.opened()
                    except BrokenError:  # its disk has failed
                        store = copies[neighbours.me].store
                        others = (peer for peer, copy in copies.items() if copy.store == store)
                        if peers := tuple(peer for peer in others if peer != neighbours.me):
                            return await self._over(peers)
                        raise
                if place.kind == "at":
                    return await self._over(place.peers)
                if acquainted:
                    if place.kind == "ask":
                        await neighbours.found(place.peers[0])
                    elif not await neighbours.have_store():
                        return await self.own.opened()
                    continue
            await asyncio.sleep(0.05)

    async def _over(self, peers: tuple[str, ...]) -> RemoteEngine:
        if self._remote is None or self._remote[0] != peers:
            assert self._neighbours is not None, "this node is in a cluster"
            if self._remote is not None:
                await self._remote[1].close()
            self._remote = (peers, RemoteEngine([self._neighbours.holder(peer) for peer in peers]))
        return self._remote[1]

    async def _ask(self, question: Callable[[Engine], Awaitable[T]], *, for_ever: bool = False) -> T:
        """Ask a question, and repeat it when a node is lost meanwhile: a question changes nothing."""
        loop = asyncio.get_running_loop()
        began = loop.time()
        while True:
            try:
                engine = await self._reach()
                self._check_majority()
                return await self._answered(question(engine))
            except (BrokenError, ClosedError) as error:
                patience = SHORT_PATIENCE if isinstance(error, NoMajorityError) else PATIENCE
                if self._closing.is_set() or (not for_ever and loop.time() - began >= patience):
                    raise
            await asyncio.sleep(0.05)

    async def _change(self, change: Callable[[Engine], Awaitable[T]]) -> T:
        loop = asyncio.get_running_loop()
        end = loop.time() + SHORT_PATIENCE
        while True:
            engine = await self._reach()
            try:
                self._check_majority()
                break
            except NoMajorityError:  # nothing was sent yet: this node may have just started
                if loop.time() >= end:
                    raise
            await asyncio.sleep(0.05)
        try:
            return await self._answered(change(engine))
        except (NoMajorityError, OutcomeUnknownError) as error:
            why = self.own.failure or error
            raise OutcomeUnknownError(f"{why}; whether the change has happened is not known") from None

    async def _answered(self, answer: Awaitable[T]) -> T:
        """Wait for the answer of an engine. Raises `NoMajorityError` once the store has lost its majority."""
        waiting = asyncio.timeout(None)
        try:
            async with waiting:
                self._waiting.add(waiting)
                return await answer
        except TimeoutError:
            if not waiting.expired():
                raise
            self._check_majority()
            raise NoMajorityError("the store had lost its majority for a moment: ask again") from None
        finally:
            self._waiting.discard(waiting)

    def _give_up_waiting(self) -> None:
        """End the calls that wait while the store has no majority."""
        if self._waiting:
            try:
                self._check_majority()
            except NoMajorityError:
                for waiting in self._waiting:
                    waiting.reschedule(0.0)
                self._waiting.clear()

    def _check_majority(self) -> None:
        """Refuse a call while the store has no majority: its answer would not come.

        Raises:
            NoMajorityError: too few of the voting nodes can be reached.
        """
        engine = self.own.engine
        if engine is None or self._neighbours is None or engine.is_led:
            return
        status, copies = engine.node.status(), self._neighbours.copies().values()
        living = sum(copy.member in status.voters for copy in copies)
        if status.voters and living <= len(status.voters) // 2:
            raise NoMajorityError(
                f"the store has lost its majority: {living} of the {len(status.voters)} nodes that decide "
                "on it can be reached; start the others again"
            )

    async def voters(self) -> list[str | None]:
        """Return the peer id of each current voter, or None if it is unreachable; empty with etcd."""
        return await self._ask(self._voters)

    async def _voters(self, engine: Engine) -> list[str | None]:
        if self._etcd is not None or self._neighbours is None:
            return []
        await engine.get(())  # the replica's membership is current only after a linearizable read
        if isinstance(engine, RemoteEngine):
            members = await engine.voters()
        elif self.own.engine is not None:
            members = self.own.engine.node.status().voters
        else:
            raise BrokenError("this node's replica of the store was closed: try again")
        peers = {copy.member: peer for peer, copy in self._neighbours.copies().items()}
        voters = [peers.get(member) for member in members]
        if voters.count(None) * 2 >= len(voters):  # heartbeats can lag behind Raft
            raise BrokenError("a majority of the store's voters cannot be reached: start them again")
        return voters

    # --- as an engine
    async def get(self, keys: Sequence[str]) -> tuple[list[Item], int]:
        """See `Engine.get`."""
        return await self._ask(lambda engine: engine.get(keys))

    async def page(self, prefix: str, after: str, limit: int) -> tuple[list[Item], bool, int]:
        """See `Engine.page`."""
        return await self._ask(lambda engine: engine.page(prefix, after, limit))

    async def events(self, prefix: str, since: int) -> tuple[list[Event], int]:
        """See `Engine.events`; waits for as long as it takes, also while the store cannot be reached."""
        divergences = self.own.divergences

        async def events(engine: Engine) -> tuple[list[Event], int]:
            if self.own.divergences != divergences:  # `since` may be a revision of the abandoned history
                raise CompactedError("this node's replica was replaced: read the items again")
            return await engine.events(prefix, since)

        return await self._ask(events, for_ever=True)

    async def commit(self, transaction: Transaction) -> Committed:
        """See `Engine.commit`."""
        started = perf_counter()
        outcome = await self._change(lambda engine: engine.commit(transaction))
        self.service.write_seconds.observe(perf_counter() - started)
        return outcome

    async def grant(self, lease: Lease) -> int:
        """See `Engine.grant`."""
        number = await self._change(lambda engine: engine.grant(lease))
        self._leases.add(number)
        return number

    async def end(self, leases: Iterable[int]) -> None:
        """See `Engine.end`."""
        numbers = tuple(leases)
        await self._change(lambda engine: engine.end(numbers))
        self._leases.difference_update(numbers)

    # --- what other nodes are given, and give
    async def named_at(self, home: str, number: int) -> Client:
        """The capability that another node keeps under a name of the whole cluster.

        Args:
            home: the peer id and the start of that node.
            number: the number in the name's record.

        Raises:
            BrokenError: the node cannot be reached, or the provider is gone.
            RemoteError: it is not kept there any more.
        """
        if self._neighbours is None:
            raise BrokenError("this node is in no cluster any more")
        member = await self._neighbours.member(home.partition("/")[0])
        return (await member.named(number=number)).capability

    def member(self) -> Member_Server:
        """The capability through which another node uses this node's part in the store."""
        return MemberServer(self)

    async def stays(self, start: int) -> None:
        """Wait until the node leaves, if `start` is its present start; an earlier start has ended already."""
        if self._neighbours is not None and self._neighbours.start == start:
            await self._closing.wait()


def _not_named(number: int) -> Client:
    raise RemoteError(f"this node keeps nothing under a name of the whole cluster with the number {number}")
