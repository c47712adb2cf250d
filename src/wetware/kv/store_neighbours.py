"""The store's view of the other nodes: their replicas, and connections to them."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from typing import TYPE_CHECKING, Final

from wetware.base.versions import describe_outdated
from wetware.capnp.client import hook_of
from wetware.cluster.core.heartbeat import Heartbeat, Reach
from wetware.cluster.core.versions import is_outdated
from wetware.errors import BrokenError, WetwareError
from wetware.kv.core.group import VOTE_META_ENTRIES, ReplicaState, Vote
from wetware.kv.remote import ReplicaConnector
from wetware.schema.store_capnp import Member

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping, Sequence

    from wetware.cluster.core.routing_table import Record
    from wetware.cluster.keys.identity import PeerId
    from wetware.host.cluster_peers import ClusterPeers
    from wetware.schema.raft_capnp import Raft
    from wetware.schema.store_capnp import Member_Server
    from wetware.schema.store_capnp import Store as StoreCapability

__all__ = ["SilentSeedsError", "StoreNeighbours"]

DISCOVERY_QUIET_SECONDS: Final = 0.8
"""Discovery is complete after this long without a new node. Nodes send four greetings in this time."""
DISCOVERY_TIMEOUT_SECONDS: Final = 2.0
"""The cluster counts as discovered this long after joining, even if new nodes keep appearing."""
_DISCOVERY_POLL_SECONDS: Final = 0.05
MAX_HEARTBEAT_LAG_SECONDS: Final = 15.0
"""The maximum time until a node's heartbeats report a change of its replica."""
MAX_POLICY_PROBLEMS: Final = 20
REACH_TIMEOUT_SECONDS: Final = 5.0
"""How long a node waits to learn whether it can be dialled, before it creates a store."""
DIAL_TIMEOUT_SECONDS: Final = 6.0
MAX_PROBLEM_LENGTH: Final = 500
QUORUM_TIMEOUT_SECONDS: Final = 3.0
"""The timeout for a quorum check. It exceeds an election, which must not be mistaken for quorum loss."""

log: Final = logging.getLogger("wetware.store")


class SilentSeedsError(BrokenError):
    """No store can be created yet, because a node has not heard from its seeds."""


class StoreNeighbours:
    """The store's view of the other nodes.

    Args:
        peers: the connections to the other nodes.
        records: returns the records of all nodes, with their last heartbeats.
        start: the node's boot id, a random number that changes each time the node starts.
        ns: the cluster's namespace.
        own: returns the state of this node's replica.
        member: returns this node's `Member` server.
        announce: called when the state of this node's replica has changed.
        admits: returns whether the policy admits a peer as a node; all other peers are ignored.
        vote, awaited_seeds: see `ClusterContext`.

    Attributes:
        me: this node's peer id.
    """

    def __init__(
        self,
        peers: ClusterPeers,
        records: Callable[[], Iterable[Record]],
        start: int,
        ns: str,
        own: Callable[[], ReplicaState | None],
        member: Callable[[], Member_Server],
        announce: Callable[[], None],
        admits: Callable[[PeerId], bool],
        vote: bool | None,
        awaited_seeds: Callable[[], Sequence[str]],
    ) -> None:
        self.vote = vote
        self._awaited_seeds = awaited_seeds
        self._own = own
        self._member = member
        self._peers = peers
        self._all_records = records
        self._admits = admits
        self._logged_problems: set[str] = set()
        self.me = peers.me.text
        self.start = start
        self.ns = ns
        self.announce = announce
        self._joined = self._changed = self._discovery_start = asyncio.get_running_loop().time()
        self._known_peers: frozenset[str] = frozenset()
        self._reported_states: dict[str, tuple[ReplicaState, float]] = {}
        """Replica states from direct responses, with their time. They override heartbeats, which lag."""

    def _records(self, *, outdated: bool = False) -> list[Record]:
        """Return the routing table records of the nodes that the policy allows to take part in the store.

        A heartbeat alone proves nothing, because any holder of the cluster key can send one.
        """
        return [
            each
            for each in self._all_records()
            if self._has_peering_grant(each) and is_outdated(each.beat) == outdated
        ]

    def outdated_replicas(self) -> dict[str, ReplicaState]:
        """Return the replicas that `replicas` omits only because their nodes are outdated, by peer id."""
        return {
            each.beat.peer.text: copy
            for each in self._records(outdated=True)
            if (copy := ReplicaState.from_meta(each.beat.meta)) is not None
        }

    def _has_peering_grant(self, record: Record) -> bool:
        return record.beat.peer == self._peers.me or self._admits(record.beat.peer)

    def granted_heartbeats(self) -> list[Heartbeat]:
        """Return the heartbeats of the live nodes that have the `peering` grant, even of outdated ones."""
        return [each.beat for each in self._all_records() if self._has_peering_grant(each)]

    def admitted_peers(self) -> set[str]:
        """Return this node and all live nodes that have the `peering` grant and are not outdated."""
        return {beat.peer.text for beat in self.granted_heartbeats() if not is_outdated(beat)}

    @property
    def uptime(self) -> float:
        """The seconds since this node joined the cluster."""
        return asyncio.get_running_loop().time() - self._joined

    def unadmitted_peers(self) -> set[str]:
        """Return the nodes that advertise a replica, but lack the `peering` grant or are outdated."""
        offers = {
            each.beat.peer.text
            for each in self._all_records()
            if ReplicaState.from_meta(each.beat.meta) is not None
        }
        return offers - {each.beat.peer.text for each in self._records()}

    def policy_problems(self) -> list[str]:
        """Return a warning, with the remedy, for each live node that lacks `peering` or is outdated."""
        missing = [each for each in self._all_records() if not self._has_peering_grant(each)]
        outdated = [each.beat.peer.text for each in self._records(outdated=True)]
        problems = [describe_outdated(outdated)] if outdated else []
        for record in missing[:MAX_POLICY_PROBLEMS]:
            peer = record.beat.peer.text
            name = self.name(peer)
            node = f"node {peer} ({name!r})" if name else f"node {peer}"
            remedy = (
                "any holder of the cluster key can start a node, so only if this one is yours, "
                f'set grant = "all" under [accounts."{peer}"] in the policy of every node'
            )
            problems.append(
                f"{node} takes no part in the store, and requests through it fail, because this node's "
                f"policy does not grant it 'peering': {remedy}; otherwise have it stopped"
            )
        return problems

    def log_problems(self, others: Iterable[str]) -> None:
        """Log the policy problems and `others` that are new since the last call."""
        problems = {*self.policy_problems(), *others}
        for problem in sorted(problems - self._logged_problems):
            log.warning("%s", problem)
        self._logged_problems = problems

    def discovery_settled(self) -> bool:
        """Return whether peer discovery has had enough time, so that this node may create a store."""
        now = asyncio.get_running_loop().time()
        known = frozenset(record.beat.peer.text for record in self._records())
        if known != self._known_peers:
            self._known_peers, self._changed = known, now
        if self._awaited_seeds():  # a seed that responds late still has to introduce the other nodes
            self._discovery_start = now
        is_quiet = now - self._changed >= DISCOVERY_QUIET_SECONDS
        return is_quiet or now - self._discovery_start >= DISCOVERY_TIMEOUT_SECONDS

    async def wait_for_discovery(self) -> None:
        """Return once `discovery_settled`."""
        while not self.discovery_settled():  # noqa: ASYNC110 - there is no event for it
            await asyncio.sleep(_DISCOVERY_POLL_SECONDS)

    def seed_problem(self) -> str:
        """Return why no store may be created, if this node's seeds are silent and could have one; else ""."""
        seeds = self._awaited_seeds()
        if not seeds or any(copy.store for copy in self.replicas().values()):
            return ""
        return (
            f"no store is created until node {self.name(self.me) or self.me} hears from a seed, which may "
            "already have one: check --peer and the network, or restart that node with --bootstrap to "
            f"create a new store. It waits for {', '.join(seeds)}"
        )

    def awaits_reach(self) -> bool:
        """Return whether this node is about to learn if it can be dialled."""
        reach = {record.beat.peer.text: record.beat.reach for record in self._records()}
        return (
            self.vote is None
            and reach.pop(self.me, None) == Reach.CHECKING
            and bool(reach)
            and asyncio.get_running_loop().time() - self._changed < REACH_TIMEOUT_SECONDS
        )

    def votes(self) -> dict[str, Vote]:
        """Return the `Vote` of each node that has one, by peer id."""
        found: dict[str, Vote] = {}
        for beat in (record.beat for record in self._all_records()):
            if VOTE_META_ENTRIES[False] in beat.meta:
                found[beat.peer.text] = "no"
            elif VOTE_META_ENTRIES[True] in beat.meta:
                found[beat.peer.text] = "yes"
            elif beat.reach == Reach.RELAYED:
                found[beat.peer.text] = "undialable"
        return found

    def abstaining(self) -> set[str]:
        """Return the nodes that must not become voters."""
        return {peer for peer, vote in self.votes().items() if vote != "yes"}

    async def dial_problem(self, caller: str, callee: str) -> str:
        """Return why one node cannot open a direct connection to another; "" if no fault is found."""
        try:
            async with asyncio.timeout(DIAL_TIMEOUT_SECONDS):
                if caller != self.me:
                    return (await (await self.member(caller)).dial(peer=callee)).problem[:MAX_PROBLEM_LENGTH]
                while True:  # gossip may not have introduced two new nodes to each other yet
                    for record in self._all_records():
                        if record.beat.peer.text == callee:
                            return await self._peers.dial_problem(record.beat.peer)
                    await asyncio.sleep(0.1)
        except (BrokenError, TimeoutError) as error:
            return str(error) or f"no response within {DIAL_TIMEOUT_SECONDS:g} s"
        except WetwareError:  # a refusal by policy
            return ""

    async def has_quorum(self, peer: str) -> bool:
        """Return whether a node's replica completes a linearizable read."""
        with contextlib.suppress(WetwareError, TimeoutError):
            async with asyncio.timeout(QUORUM_TIMEOUT_SECONDS):
                await (await self.replica_connector(peer).raft()).get(key=b"")
                return True
        return False

    def replicas(self) -> Mapping[str, ReplicaState]:
        """Return the replicas of all live nodes with a data directory, including this one, by peer id."""
        reported = {
            record.beat.peer.text: ReplicaState.from_meta(record.beat.meta) for record in self._records()
        }
        found = {peer: copy for peer, copy in reported.items() if copy is not None}
        now = asyncio.get_running_loop().time()
        for peer, (copy, at) in list(self._reported_states.items()):
            if peer not in found or found[peer].member == copy.member or now - at > MAX_HEARTBEAT_LAG_SECONDS:
                del self._reported_states[peer]
            else:
                found[peer] = copy
        mine = self._own()
        found.pop(self.me, None)
        return found if mine is None else found | {self.me: mine}

    async def confirmed_replicas(self) -> Mapping[str, ReplicaState]:
        """Return `replicas`. If they belong to two stores with data, first ask their nodes to confirm.

        Heartbeats lag, so after a restore or a recovery they still report the store that was replaced. A
        request would fail with `TwoStoresError`, whose remedy is to give up one of the stores.
        """
        copies = self.replicas()
        if len({copy.store for copy in copies.values() if not copy.empty}) < 2:
            return copies
        answers: dict[str, ReplicaState] = {}

        async def ask(peer: str) -> None:
            with contextlib.suppress(WetwareError, TimeoutError):
                async with asyncio.timeout(QUORUM_TIMEOUT_SECONDS):
                    answers[peer], _ = await self.query_replica(peer)

        await asyncio.gather(
            *(ask(peer) for peer, copy in copies.items() if peer != self.me and not copy.empty)
        )
        return {peer: answers.get(peer, copy) for peer, copy in self.replicas().items()}

    def record_replica(self, peer: str, copy: ReplicaState) -> None:
        """Record that a node has a new replica, without waiting for the node's heartbeats to report it."""
        self._reported_states[peer] = copy, asyncio.get_running_loop().time()

    def zones(self) -> Mapping[str, str]:
        """Return the zone of each node that has one, by peer id."""
        reported = (
            (record.beat.peer.text, entry) for record in self._records() for entry in record.beat.meta
        )
        return {peer: entry.removeprefix("zone=") for peer, entry in reported if entry.startswith("zone=")}

    def others(self) -> list[str]:
        """Return the other nodes that may take part in the store, whether or not they have a replica."""
        return [peer.text for peer in self._peers.peer_ids() if self._admits(peer)]

    async def member(self, peer: str) -> Member:
        """See `lease_expiry.Homes`."""
        if peer == self.me:
            return Member(hook_of(self._member()))
        known = next((record.beat.peer for record in self._records() if record.beat.peer.text == peer), None)
        if known is None:
            raise BrokenError(f"{peer} is not in this cluster")
        peering = await self._peers.peering(known)
        self._peers.liveness.watch(known)  # it may have leases, and this node may become the leader
        return (await peering.store()).member

    async def is_running(self, peer: str, start: int) -> bool:
        """See `lease_expiry.Homes`."""
        return await self._peers.liveness.is_running(peer, start)

    async def has_exited(self, peer: str, start: int) -> bool:
        """See `lease_expiry.Homes`."""
        return await self._peers.liveness.has_exited(peer, start)

    async def any_has_store(self) -> bool:
        """Return whether any other node has a store. This queries the nodes, because heartbeats can lag.

        Raises:
            SilentSeedsError: none has a store, but one waits for seeds that may have one.
        """
        waiting: list[str] = []

        async def is_store_member(peer: str) -> bool:
            with contextlib.suppress(WetwareError, TimeoutError):
                async with asyncio.timeout(DISCOVERY_QUIET_SECONDS):
                    copy = await (await self.member(peer)).copy()
                    if copy.store:
                        self.record_replica(peer, ReplicaState(copy.store, copy.member, copy.empty))
                        return True
                    if copy.seed_problem:
                        waiting.append(copy.seed_problem[:MAX_PROBLEM_LENGTH])
            return False

        found = await asyncio.gather(*(is_store_member(peer) for peer in self.replicas() if peer != self.me))
        if waiting and not any(found):
            raise SilentSeedsError(min(waiting))
        return any(found)

    async def create_store_at(self, peer: str) -> None:
        """Make another node create the store."""
        member = await self.member(peer)
        await (await member.store()).store.get(keys=())
        self.record_replica(peer, (await self.query_replica(peer))[0])

    async def query_replica(self, peer: str) -> tuple[ReplicaState, tuple[str, ...]]:
        """Query a node for its replica state and for the ids of the stores that it has replaced."""
        state = await (await self.member(peer)).copy()
        return ReplicaState(state.store, state.member, state.empty), tuple(state.replaced)

    def name(self, peer: str) -> str:
        """Return a node's `name` metadata; empty if it has none."""
        records = (each for each in self._all_records() if each.beat.peer.text == peer)
        meta = (entry for each in records for entry in each.beat.meta)
        return next((entry.removeprefix("name=") for entry in meta if entry.startswith("name=")), "")

    def is_store_member(self, peer: str, store: str, member: int) -> bool:
        """Return whether a live node claims to be a member of a store."""
        return self.replicas().get(peer, ReplicaState())[:2] == (store, member)

    def replica_connector(self, peer: str) -> ReplicaConnector:
        """Return the functions with which a `RemoteEngine` connects to the replica on another node."""

        async def raft() -> Raft:
            member = await self.member(peer)
            copy = self.replicas().get(peer)
            if copy is None:
                raise BrokenError(f"{peer} has left the cluster")
            return (await member.raft(store=copy.store, member=0)).raft

        async def store() -> StoreCapability:
            return (await (await self.member(peer)).store()).store

        return ReplicaConnector(raft, store)
