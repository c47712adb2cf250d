"""This node's access to the cluster's store: it routes each request to a replica, or to an external engine.

Invariants:

1. `core/group.py` decides from the heartbeats which node serves a request, and which creates the store.
   `local_replica.py` manages this node's own replica.
2. A node without a data directory has no replica, but can still use the store.
3. Outside a cluster, a node with a data directory has a store of its own.

Tests: `tests/kv/test_cluster_store.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from time import perf_counter
from typing import TYPE_CHECKING, Any, Final, TypeVar, cast

from wetware.base.versions import describe_outdated
from wetware.errors import (
    BrokenError,
    ClosedError,
    LocalError,
    OutcomeUnknownError,
    RemoteError,
    WetwareError,
)
from wetware.kv.backup.server import BackupServer
from wetware.kv.core.group import ReplicaState, choose_route
from wetware.kv.core.transaction import NO_QUORUM, CompactedError
from wetware.kv.external_address import parse_external_address
from wetware.kv.fencing import advance_revision_to
from wetware.kv.local_replica import LocalReplica
from wetware.kv.member_server import MemberServer
from wetware.kv.named_blobs import ReferencedBlobs
from wetware.kv.operations import Operations
from wetware.kv.remote import RemoteEngine
from wetware.kv.server import StoreService
from wetware.kv.store_neighbours import SilentSeedsError, StoreNeighbours
from wetware.kv.usage import CountingEngine
from wetware.schema.store_capnp import Member_Server

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Coroutine, Iterable, Mapping, Sequence
    from pathlib import Path

    from wetware.capnp.client import Client
    from wetware.cluster.core.routing_table import Record
    from wetware.cluster.keys.identity import PeerId
    from wetware.host.cluster_peers import ClusterPeers
    from wetware.kv.bucket.objects import Bucket
    from wetware.kv.core.transaction import Committed, Event, Item, Lease, Transaction
    from wetware.kv.embedded import EmbeddedEngine
    from wetware.kv.engine import Engine
    from wetware.kv.external import ExternalEngine
    from wetware.kv.session_replicas import SessionReplicas
    from wetware.kv.usage import Excess
    from wetware.schema.store_capnp import Member
    from wetware.services.blobs.server import NodeBlobs

__all__ = ["ClusterStore"]

T = TypeVar("T")

READ_TIMEOUT_SECONDS: Final = 10.0
"""How long a read is retried while no replica is reachable."""
QUORUM_WAIT_SECONDS: Final = 2.0
"""How long a request waits for the quorum to return, since a voter may just be restarting."""
SEED_WAIT_SECONDS: Final = 5.0
"""How long a request waits for silent seeds, which may just be starting."""
_POLL_INTERVAL_SECONDS: Final = 0.5
"""The interval between checks of the route to the store, and of its quorum."""
_RETRY_DELAY_SECONDS: Final = 0.05

log: Final = logging.getLogger("wetware.store")


class NoMajorityError(BrokenError):
    """The store has no quorum, so it can serve neither reads nor writes."""


class ClusterStore:
    """An `Engine` that routes this node's requests to the cluster's store.

    Args:
        data: the node's data directory; None if this node holds no replica.
        blobs: the node's blobs.
        address: the address of an etcd or a PostgreSQL to use instead of the embedded engine.
        sessions: stores the saved sessions that other nodes send; None if this node stores none.

    Attributes:
        address: the parsed address; None for the embedded engine.
        service: creates store handles for accounts.
        blobs: replicates the blobs that stored values reference.
        named: returns the local capability behind a cluster-wide name (`cluster_names.py`).
    """

    def __init__(
        self,
        data: Path | None,
        blobs: NodeBlobs[Any],
        address: str = "",
        sessions: SessionReplicas | None = None,
    ) -> None:
        self.service: StoreService[PeerId] = StoreService(lambda: self, self.recover)
        self.blobs = ReferencedBlobs(blobs, self)
        self.sessions = sessions
        self.backups = BackupServer(self, blobs)
        self.service.local_engine = self._local_engine
        self.service.resume_watch = self._resume_watch
        self.service.keep = self.blobs.reference
        self._node_blobs = blobs
        self.named: Callable[[int, bool], Client] = _fail_unknown_capability
        self.address = parse_external_address(address) if address else None
        self.own = LocalReplica(None if address else data, self.blobs.hand_over)
        self._external: ExternalEngine | None = None
        self._neighbours: StoreNeighbours | None = None
        self._remote: tuple[tuple[str, ...], RemoteEngine] | None = None
        self._monitor_task: asyncio.Task[None] | None = None
        self._replica_check_task: asyncio.Task[None] | None = None
        self._fencing_task: asyncio.Task[None] | None = None
        self._closing = asyncio.Event()
        # The cached engine, its expiry time, and the clock of that time.
        self._route: tuple[Engine, float, Callable[[], float]] | None = None
        self._leases: set[int] = set()
        self._waiting: dict[asyncio.Timeout, None] = {}  # the timeouts of calls in progress, oldest first

    # --- lifecycle
    def use_bucket(self, bucket: Bucket) -> None:
        """Keep the blobs that values refer to in a bucket. Call this before the blobs are used."""
        from wetware.kv.bucket.blobs import BucketBlobs

        self.blobs.bucket = self._node_blobs.bucket = BucketBlobs(bucket, self, self._node_blobs)

    async def open(self) -> None:
        """Open this node's replica, if it has one, in time for the first heartbeat to announce it."""
        if self.address is not None:
            self.address.check_setup()
        await self.own.open()

    async def join(
        self,
        peers: ClusterPeers,
        records: Callable[[], Iterable[Record]],
        start: int,
        ns: str,
        announce: Callable[[], None],
        admits: Callable[[PeerId], bool],
        vote: bool | None = None,
        awaited_seeds: Callable[[], Sequence[str]] = tuple,
    ) -> None:
        """Join the store of a cluster.

        Args:
            peers: the other nodes.
            records: returns the records of all nodes, with their last heartbeats.
            start: the node's boot id, a random number that changes each time the node starts.
            ns: the cluster's namespace.
            announce: called when the state of this node's replica has changed.
            admits: returns whether the policy admits a peer as a node.
            vote: see `ClusterContext`.
            awaited_seeds: see `ClusterContext`.
        """
        self._neighbours = StoreNeighbours(
            peers,
            records,
            start,
            ns,
            own=lambda: self.replica_state,
            member=self.member,
            announce=announce,
            admits=admits,
            vote=vote,
            awaited_seeds=awaited_seeds,
        )
        self.service.home = f"{peers.me}/{start:x}"
        self.service.is_member = lambda peer: any(str(each.beat.peer) == peer for each in records())
        self.service.operations = Operations(self, self._neighbours)
        self.own.join(self._neighbours)
        self.blobs.start_replicating(self._neighbours)
        if self.sessions is not None:
            self.sessions.set_neighbours(self._neighbours)
        self._monitor_task = asyncio.create_task(self._monitor_nodes_and_quorum(), name="store monitor")
        self._replica_check_task = asyncio.create_task(
            self._check_replica(self._neighbours), name="replica checks"
        )

    async def leave(self) -> None:
        """Leave the cluster's store: end the leases granted through this node, and stop its replica."""
        if self._leases:
            with contextlib.suppress(WetwareError, TimeoutError):  # otherwise the leader ends them
                async with asyncio.timeout(_POLL_INTERVAL_SECONDS):
                    await self.revoke_leases(self._leases)
        self._closing.set()
        await self.blobs.close()
        self.service.operations = None
        for task in (self._monitor_task, self._replica_check_task, self._fencing_task):
            if task is not None:
                task.cancel()
                await asyncio.wait([task])
        if self._remote is not None:
            await self._remote[1].close()
        await self.close()
        self._neighbours = self._remote = None
        if self.sessions is not None:
            self.sessions.set_neighbours(None)

    async def close(self) -> None:
        """Stop this node's replica, and disconnect from an external engine."""
        self._closing.set()
        if self.blobs.bucket is not None:
            await self.blobs.bucket.close()
        self.service.close()
        await self.own.stop()
        if self._external is not None:
            await self._external.close()
            self._external = None

    # --- this node's replica
    @property
    def replica_state(self) -> ReplicaState | None:
        """The state of this node's replica; None if the node cannot hold one."""
        if self.address is not None:
            return ReplicaState(self.address.store_id, 0, empty=False)
        return self.own.state

    @property
    def neighbours(self) -> StoreNeighbours | None:
        """The other nodes; None outside a cluster."""
        return self._neighbours

    @property
    def external(self) -> ExternalEngine | None:
        """The external engine, which connects on first use; None for the embedded engine."""
        if self.address is not None and self._external is None:
            self.own.check_not_stopped()
            self._external = self.address.connect("ww" if self._neighbours is None else self._neighbours.ns)
        return self._external

    @property
    def live_members(self) -> set[int]:
        """The Raft ids of the replicas on the visible nodes that may take part in the store."""
        replicas = {} if self._neighbours is None else self._neighbours.replicas()
        return {replica.member for replica in replicas.values()}

    @property
    def exists(self) -> bool:
        """Whether the cluster has a store that was ever written to."""
        if self.address is not None:
            return True
        if self._neighbours is None:
            return self.own.engine is not None
        return any(copy.store and not copy.empty for copy in self._neighbours.replicas().values())

    async def identity(self) -> str:
        """Return a name that changes when the store is restored or recovered, or is a copy."""
        await self._select_engine()
        if (external := self.external) is not None:
            return await external.identity()
        copies = [self.own.state] if self._neighbours is None else self._neighbours.replicas().values()
        if len(stores := {copy.store for copy in copies if copy is not None and copy.store}) != 1:
            raise BrokenError("the nodes do not agree on the store yet: see `ww kv status`")
        return stores.pop()

    async def recover(self) -> str:
        """Start a new store from a surviving replica, and return its id; see `Operations.recover`.

        Raises:
            LocalError: there is nothing to recover, or the store has a quorum.
        """
        return await (self.service.operations or self.own).recover()

    async def not_ready_reason(self) -> str:
        """See `Operations.not_ready_reason`."""
        return "" if self.service.operations is None else await self.service.operations.not_ready_reason()

    async def _check_replica(self, neighbours: StoreNeighbours) -> None:
        while True:
            await asyncio.sleep(_POLL_INTERVAL_SECONDS)
            try:
                await self.own.check()
            except (WetwareError, OSError) as error:
                log.warning("cannot check this node's replica of the store: %s", error)
            if self.own.abandoned_revision:
                revision, self.own.abandoned_revision = self.own.abandoned_revision, 0
                if self._fencing_task is not None:
                    self._fencing_task.cancel()
                self._fencing_task = asyncio.create_task(
                    advance_revision_to(self, revision), name="skipping versions"
                )
            waits = neighbours.uptime > SEED_WAIT_SECONDS and self.own.is_enabled
            neighbours.log_problems(filter(None, [neighbours.seed_problem()] if waits else []))

    async def _monitor_nodes_and_quorum(self) -> None:
        """Periodically detect new nodes, fail calls if the quorum is lost, and reopen a failed replica."""
        assert self._neighbours is not None, "this node is in a cluster"
        while True:
            self._neighbours.discovery_settled()  # records when new nodes appear
            await asyncio.sleep(_POLL_INTERVAL_SECONDS)
            self._fail_calls_without_quorum()
            if self.own.failure:
                with contextlib.suppress(WetwareError, OSError):  # callers get the error from `own.failure`
                    await self.own.open_or_create()

    # --- routing
    async def _select_engine(self) -> Engine:
        """Return the engine for a request. The route is cached for `_POLL_INTERVAL_SECONDS`."""
        engine = self._cached_engine()
        if engine is None:
            clock = asyncio.get_running_loop().time  # kept, because getting the loop makes a system call
            expiry = clock() + _POLL_INTERVAL_SECONDS
            engine = await self._find_engine()
            self._route = engine, expiry, clock
        return engine

    async def engine(self) -> Engine:
        """Return the engine that this node uses: its own replica, other nodes', or an external one."""
        return await self._select_engine()

    async def replica_member(self) -> Member:
        """Return a node that has a replica of the store. Raises `BrokenError` if none can be reached."""
        if self._neighbours is not None and self._remote is not None:
            for peer in self._remote[0]:
                with contextlib.suppress(BrokenError):
                    return await self._neighbours.member(peer)
        raise BrokenError("no node that has a replica of the store can be reached")

    def _cached_engine(self) -> Engine | None:
        """Return the cached engine; None if it has expired or is no longer usable."""
        if self._route is None:
            return None
        (engine, expiry, clock), own = self._route, self.own.engine
        if clock() >= expiry:
            return None
        if own is not None and engine is own:
            return engine if own.node.failure is None else None
        return engine if self._remote and engine is self._remote[1] else None

    def _local_engine(self) -> EmbeddedEngine | None:
        """Return this node's engine if it can accept a write immediately; see `StoreService.local_engine`."""
        own, fence = self.own.engine, self.own.fence
        if fence is None or fence.is_pending:
            return None
        return own if own is not None and self._cached_engine() is own and own.has_leader else None

    async def _find_engine(self) -> Engine:
        self.own.check_not_stopped()
        neighbours = self._neighbours
        if (external := self.external) is not None:
            return external
        if neighbours is None:
            if not self.own.is_enabled:
                raise LocalError(
                    "this node has no store: give it a data directory with `Node(data=DIR)`, or join a "
                    "cluster whose nodes have one"
                )
            engine = await self.own.open_or_create()
            await engine.open_reserve_if_alone()  # the leader's duties run only in a cluster
            return engine
        deadline = neighbours.uptime + SEED_WAIT_SECONDS
        while True:
            try:
                return await self._find_replica(neighbours)
            except SilentSeedsError:
                if neighbours.uptime >= deadline or self._closing.is_set():
                    raise
            await asyncio.sleep(_POLL_INTERVAL_SECONDS)

    async def _find_replica(self, neighbours: StoreNeighbours) -> Engine:
        while True:
            if not self.own.known_store_id and (problem := neighbours.seed_problem()):
                raise SilentSeedsError(problem)
            discovery_settled = neighbours.discovery_settled()
            copies = await neighbours.confirmed_replicas()
            try:
                self.own.check_known_store_is_reachable(copies)
                route = choose_route(neighbours.me, copies, neighbours.votes())
                self.own.record_cluster_store_id(copies)
            except BrokenError as error:
                ignored = neighbours.unadmitted_peers() - neighbours.outdated_replicas().keys()
                if discovery_settled and ignored:
                    raise BrokenError(
                        f"this node's policy does not grant 'peering' to {min(ignored)}, so {error}"
                    ) from None
                if discovery_settled:
                    raise
            else:
                if route.kind == "here":
                    try:
                        return await self.own.open_or_create()
                    except BrokenError:  # its disk has failed
                        store = copies[neighbours.me].store
                        others = (peer for peer, copy in copies.items() if copy.store == store)
                        if peers := tuple(peer for peer in others if peer != neighbours.me):
                            return await self._remote_engine(peers)
                        raise
                if route.kind == "at":
                    return await self._remote_engine(route.peers)
                if discovery_settled and not neighbours.awaits_reach():
                    if route.kind == "ask":
                        if self.own.abstains:  # until the founder knows that, it sends the request back
                            await asyncio.sleep(_POLL_INTERVAL_SECONDS)
                        await neighbours.create_store_at(route.peers[0])
                    elif not await neighbours.any_has_store():
                        return await self.own.open_or_create()
                    continue
            await asyncio.sleep(_RETRY_DELAY_SECONDS)

    async def _remote_engine(self, peers: tuple[str, ...]) -> RemoteEngine:
        if self._remote is None or self._remote[0] != peers:
            assert self._neighbours is not None, "this node is in a cluster"
            if self._remote is not None:
                await self._remote[1].close()
            self._remote = (peers, RemoteEngine([self._neighbours.replica_connector(peer) for peer in peers]))
        return self._remote[1]

    async def _read(self, request: Callable[[Engine], Awaitable[T]], *, forever: bool = False) -> T:
        """Make a read request. Reads are idempotent, so retry if a node is lost meanwhile."""
        loop = asyncio.get_running_loop()
        started = loop.time()
        while True:
            try:
                engine = await self._select_engine()
                self._check_majority()
                return await self._await_response(request, engine)
            except (BrokenError, ClosedError) as error:
                limit = QUORUM_WAIT_SECONDS if isinstance(error, NoMajorityError) else READ_TIMEOUT_SECONDS
                if self._closing.is_set() or (not forever and loop.time() - started >= limit):
                    raise
            await asyncio.sleep(_RETRY_DELAY_SECONDS)

    async def _write(self, change: Callable[[Engine], Awaitable[T]]) -> T:
        loop = asyncio.get_running_loop()
        end = loop.time() + QUORUM_WAIT_SECONDS
        while True:
            try:
                engine = await self._select_engine()
                self._check_majority()
                break
            except BrokenError as error:  # nothing was sent yet, and this node may have just started
                if loop.time() >= end or not isinstance(error, NoMajorityError):
                    error.error_code = error.error_code or NO_QUORUM
                    raise
            await asyncio.sleep(_RETRY_DELAY_SECONDS)
        try:
            return await self._await_response(change, engine)
        except (NoMajorityError, OutcomeUnknownError) as error:
            why = self.own.failure or error
            raise OutcomeUnknownError(f"{why}; the write may or may not have been applied") from None

    async def _await_response(self, request: Callable[[Engine], Awaitable[T]], engine: Engine) -> T:
        """Make a request to an engine. Raises `NoMajorityError` once the store has lost its quorum."""
        waiting = asyncio.timeout(None)
        try:
            async with waiting:
                self._waiting[waiting] = None
                if (fence := self.own.fence) is not None and fence.is_pending and engine is self.own.engine:
                    await fence.wait()
                return await request(engine)
        except TimeoutError:
            if not waiting.expired():
                raise
            self._check_majority()
            raise NoMajorityError("the store briefly lost its quorum: try again") from None
        finally:
            self._waiting.pop(waiting, None)

    def _fail_calls_without_quorum(self) -> None:
        """Fail the calls in progress if the store has no quorum."""
        if self._waiting:
            try:
                self._check_majority()
            except NoMajorityError:
                for waiting in self._waiting:
                    waiting.reschedule(0.0)
                self._waiting.clear()

    def _check_majority(self) -> None:
        """Fail early if the store has no quorum, because the call would only time out.

        Raises:
            NoMajorityError: too few voters are reachable.
        """
        engine = self.own.engine
        if engine is None or self._neighbours is None or engine.has_leader:
            return
        status, copies = engine.node.status(), self._neighbours.replicas().values()
        living = sum(copy.member in status.voters for copy in copies)
        if status.voters and living <= len(status.voters) // 2:
            outdated = self._neighbours.outdated_replicas()
            advice = describe_outdated(outdated) if outdated else "restart the others, or check the network"
            raise NoMajorityError(
                f"the store has lost its majority: {living} of the {len(status.voters)} nodes that vote "
                f"can be reached, which is not a quorum; {advice}"
            )

    async def voters(self) -> list[str | None]:
        """Return each voter's peer id, with None for an unreachable voter. An external store has none."""
        return await self._read(self._voters)

    async def _voters(self, engine: Engine) -> list[str | None]:
        if self.address is not None or self._neighbours is None:
            return []
        await engine.get(())  # the replica's membership is current only after a linearizable read
        if isinstance(engine, RemoteEngine):
            members = await engine.voters()
        elif self.own.engine is not None:
            members = self.own.engine.node.status().voters
        else:
            raise BrokenError("this node's replica of the store was closed: try again")
        peers = {copy.member: peer for peer, copy in self._neighbours.replicas().items()}
        voters = [peers.get(member) for member in members]
        if voters.count(None) * 2 >= len(voters):  # heartbeats can lag behind Raft
            raise BrokenError(
                "a majority of the store's voters cannot be reached: restart them, or check the network"
            )
        return voters

    # --- the `Engine` interface
    async def get(self, keys: Sequence[str]) -> tuple[list[Item], int]:
        """See `Engine.get`."""
        return await self._read(lambda engine: engine.get(keys))

    async def page(
        self, prefix: str, after: str, limit: int, since: int = 0, *, values: bool = True
    ) -> tuple[list[Item], bool, int]:
        """See `Engine.page`."""
        return await self._read(lambda engine: engine.page(prefix, after, limit, since, values=values))

    async def measure(self, prefix: str) -> tuple[int, int]:
        """See `Engine.measure`."""
        return await self._read(lambda engine: engine.measure(prefix))

    async def events(
        self, prefix: str | tuple[str, ...], since: int, *, values: bool = True
    ) -> tuple[list[Event], int]:
        """See `Engine.events`. Waits indefinitely, also while the store is unreachable."""
        return await self._read_events_since(prefix, since, self.own.divergences, values=values)

    def _resume_watch(
        self, prefix: str | tuple[str, ...], since: int
    ) -> Coroutine[Any, Any, tuple[list[Event], int]]:
        """Retry a watch after the replica that served it has stopped, since a new one may replace it."""
        divergences = self.own.divergences

        async def resume() -> tuple[list[Event], int]:
            await asyncio.sleep(_RETRY_DELAY_SECONDS)
            if self._closing.is_set():  # a read would open the replica again
                raise BrokenError("this node has stopped")
            return await self._read_events_since(prefix, since, divergences)

        return resume()

    async def _read_events_since(
        self, prefix: str | tuple[str, ...], since: int, divergences: int, *, values: bool = True
    ) -> tuple[list[Event], int]:
        async def events(engine: Engine) -> tuple[list[Event], int]:
            if self.own.divergences != divergences:  # `since` may be a revision of the abandoned history
                raise CompactedError("this node's replica was replaced: read the items again")
            return await engine.events(prefix, since, values=values)

        return await self._read(events, forever=True)

    async def commit(self, transaction: Transaction) -> Committed:
        """See `Engine.commit`."""
        started = perf_counter()
        outcome = await self._write(lambda engine: engine.commit(transaction))
        self.service.write_seconds.observe(perf_counter() - started)
        return outcome

    @property
    def keeps_usage(self) -> bool:
        """See `CountingEngine`."""
        return isinstance(self.external, CountingEngine)

    async def commit_within(
        self, transaction: Transaction, records: str, limits: Mapping[str, int]
    ) -> Committed | Excess:
        """See `CountingEngine.commit_within`."""
        engine, started = cast("CountingEngine", self.external), perf_counter()  # see `keeps_usage`
        outcome = await self._write(lambda _: engine.commit_within(transaction, records, limits))
        self.service.write_seconds.observe(perf_counter() - started)
        return outcome

    async def grant_lease(self, lease: Lease) -> int:
        """See `Engine.grant_lease`."""
        number = await self._write(lambda engine: engine.grant_lease(lease))
        self._leases.add(number)
        return number

    async def revoke_leases(self, leases: Iterable[int]) -> None:
        """See `Engine.revoke_leases`."""
        numbers = tuple(leases)
        await self._write(lambda engine: engine.revoke_leases(numbers))
        self._leases.difference_update(numbers)

    # --- requests to and from other nodes
    async def fetch_named_capability(self, home: str, number: int, *, for_call: bool) -> Client:
        """Fetch the capability behind a cluster-wide name from the node that holds it.

        Args:
            home: that node's peer id and boot id.
            number: the capability's number on that node.
            for_call: whether that node should let the capability's calls finish before it stops.

        Raises:
            BrokenError: the node is unreachable, or the provider is gone.
            RemoteError: the node no longer holds the capability.
        """
        if self._neighbours is None:
            raise BrokenError("this node has left the cluster")
        member = await self._neighbours.member(home.partition("/")[0])
        return (await member.named(number=number, for_call=for_call)).capability

    def member(self) -> Member_Server:
        """Return the `Member` capability that this node serves to other nodes."""
        return MemberServer(self)

    async def wait_until_node_leaves(self, start: int) -> None:
        """Wait until this node leaves the cluster.

        Return immediately if `start` is not its current boot id.
        """
        if self._neighbours is not None and self._neighbours.start == start:
            await self._closing.wait()


def _fail_unknown_capability(number: int, _for_call: bool) -> Client:
    raise RemoteError(f"this node has no cluster-wide capability with the number {number}")
