"""Membership decisions: which node creates the store, which nodes vote, and which of two stores stays.

Each node with a data directory describes its replica in its heartbeat (`ReplicaState`). All decisions follow
from these descriptions and from the members of the Raft group.

Invariants:

1. If no node has a store, the node with the smallest peer id among those that may vote creates one, so all
   nodes choose the same founder. As a last resort, that is a node that cannot be dialled.
2. An empty store yields to one with data; of two empty stores, the one with the larger id yields. A store
   that `recover` has replaced yields to its successor. Two stores with data both stay, and neither accepts
   writes.
3. Two nodes are one voter and one learner: with two voters, the loss of either would stop the store. Three or
   more nodes have three voters. Seven or more have five, until fewer than five nodes are left.
4. A voter is replaced once it has been silent for `VOTER_LOST_AFTER_SECONDS` and a replacement has all data.
   A live voter stays, unless it abstains. So four voters remain if one returns during its replacement, or if
   one of five is lost. A fifth is added as soon as there is a node for it.
5. The leader makes one change at a time, and then calls `next_change` again.
6. A node *abstains* if its operator says so, or by default if it cannot be dialled. It is not counted, and
   gets no replica. If it is a voter, it goes once it is replaced, or if the others are not a majority.

No I/O. Tests: `tests/kv/test_group.py`.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

from wetware.errors import BrokenError, LocalError

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence

__all__ = ["ETCD_STORE_ID", "EXTERNAL_STORES", "POSTGRES_STORE_ID"]
__all__ += ["REPLICA_META_KEY", "VOTER_LOST_AFTER_SECONDS", "VOTER_META_ENTRY"]
__all__ += [
    "ABSTAINING_SPARE",
    "VOTE_META_ENTRIES",
    "Change",
    "ReplicaRoute",
    "ReplicaState",
    "TwoStoresError",
    "Vote",
    "choose_route",
    "kept_voters",
    "must_drop_replica",
    "next_change",
    "unfit_candidates",
]

ETCD_STORE_ID: Final = "etcd"
POSTGRES_STORE_ID: Final = "postgres"
EXTERNAL_STORES: Final = {ETCD_STORE_ID: "etcd", POSTGRES_STORE_ID: "PostgreSQL"}
"""The store ids that nodes report if their store is in another system, with that system's name."""
REPLICA_META_KEY: Final = "ww.store"
"""The heartbeat metadata key that describes a node's replica."""
VOTER_META_ENTRY: Final = "ww.voter=1"
"""The heartbeat metadata of a voter. It is for display only: decisions use the Raft log."""
VOTE_META_ENTRIES: Final = {True: "ww.vote=yes", False: "ww.vote=no"}
"""The heartbeat metadata of a node whose operator has decided whether it may vote."""
ABSTAINING_SPARE: Final = "abstains"
"""Replaces "none" under `REPLICA_META_KEY`. No leader picks such a node."""
DEFAULT_VOTER_COUNT: Final = 3
LARGE_CLUSTER_VOTERS: Final = 5
LARGE_CLUSTER_MIN_NODES: Final = 7
"""The cluster size that gets more voters. A cluster this large often has two nodes down."""
VOTER_LOST_AFTER_SECONDS: Final = 600.0
"""Seconds of silence after which a voter counts as permanently lost."""

Vote = Literal["yes", "no", "undialable"]
"""An operator's decision on a node's vote; without one, the finding that the node cannot be dialled."""


class TwoStoresError(LocalError):
    """Two clusters have merged, and both already had a key-value store that contains data."""


class ReplicaState(NamedTuple):
    """The state of a node's replica, as its heartbeat reports it.

    Attributes:
        store: the store's id in hexadecimal; empty if the node can hold a replica but has none.
        member: the replica's member id in the Raft group.
        empty: whether nothing was ever written to the store.
    """

    store: str = ""
    member: int = 0
    empty: bool = True

    def __str__(self) -> str:
        return f"{self.store}.{self.member:x}.{'empty' if self.empty else 'full'}" if self.store else "none"

    @classmethod
    def from_meta(cls, meta: Sequence[str]) -> ReplicaState | None:
        """Parse heartbeat metadata.

        Return None if the node has no data directory or the format is unknown.
        """
        for entry in meta:
            key, _, value = entry.partition("=")
            if key == REPLICA_META_KEY:
                if value in ("none", ABSTAINING_SPARE):
                    return cls()
                try:
                    store, member, state = value.split(".")
                    return cls(store, int(member, 16), state == "empty")
                except ValueError:
                    return None
        return None


class ReplicaRoute(NamedTuple):
    """Describes which replica of the key-value store a request is sent to.

    Attributes:
        kind: "here" to use this node's replica; "found" to create a new store on this node and use it; "at"
            to use the replica of any node in `peers`; or "ask" to ask the first node in `peers` to create a
            new store, and then use that store.
        peers: the peer ids of those nodes, in order of preference.
    """

    kind: Literal["here", "found", "at", "ask"]
    peers: tuple[str, ...] = ()


def choose_route(
    me: str, copies: Mapping[str, ReplicaState], votes: Mapping[str, Vote] | None = None
) -> ReplicaRoute:
    """Choose the replica of the key-value store to which this node sends a request.

    Args:
        me: this node's peer id.
        copies: the replicas of all nodes with a data directory, including this one, by peer id.
        votes: the `Vote` of each node that has one.

    Raises:
        TwoStoresError: there are two stores with data.
        LocalError: the other nodes use an external store.
        BrokenError: there is no store, and no node that may create one.
    """
    if systems := [EXTERNAL_STORES[copy.store] for copy in copies.values() if copy.store in EXTERNAL_STORES]:
        raise LocalError(
            f"other nodes of this cluster use {systems[0]} for the store: "
            "start this one with the same --store"
        )
    full = {copy.store for copy in copies.values() if not copy.empty}
    if len(full) > 1:
        nodes = {store: sorted(peer for peer in copies if copies[peer].store == store) for store in full}
        stores = " and ".join(f"{store[:8]} (on {', '.join(nodes[store])})" for store in sorted(full))
        raise TwoStoresError(
            f"the cluster has two stores with data, {stores}, and rejects all calls until one is left: "
            "stop the nodes of one store, and restart them with another --data"
        )
    mine = copies.get(me)
    if mine is not None and mine.store and (mine.store in full or not full):
        return ReplicaRoute("here")
    holders = [
        peer for peer, copy in sorted(copies.items()) if copy.store and (copy.store in full or not full)
    ]
    if holders:
        return ReplicaRoute("at", tuple(holders))
    if not copies:
        raise BrokenError(
            "this cluster has no store: none of its nodes was started with a data directory "
            "(`ww start --data DIR`)"
        )
    votes = votes or {}
    willing = (peer for peer in copies if votes.get(peer) != "no")
    founder = min(willing, key=lambda peer: (votes.get(peer) == "undialable", peer), default=None)
    if founder is None:
        raise BrokenError(
            "this cluster has no store: each node with a data directory has --no-vote; "
            "start another node with --data, or restart one of these without --no-vote"
        )
    return ReplicaRoute("found") if founder == me else ReplicaRoute("ask", (founder,))


def must_drop_replica(
    mine: ReplicaState, other: ReplicaState, replaced: Sequence[str] = (), *, known_store: str = ""
) -> bool:
    """Return whether this node must drop its replica in favor of another node's store.

    Args:
        mine: this node's replica.
        other: the other node's replica.
        replaced: the ids of the stores that the other node's store has replaced.
        known_store: the id of the store that this node knows to have data.
    """
    if not mine.store or not other.store or mine.store == other.store:
        return False
    if mine.store in replaced:
        return True
    if other.empty and mine.store == known_store:
        return False  # a new learner of a restored store is empty too, until it gets the snapshot
    return mine.empty and (not other.empty or other.store < mine.store)


class Change(NamedTuple):
    """A membership change of the Raft group.

    Attributes:
        goal: the node's new role; `gone` removes it from the group.
        peer: the node's peer id; empty if only its member id is known.
        member: the node's member id; 0 if it has none yet.
    """

    goal: Literal["voter", "learner", "gone"]
    peer: str
    member: int


def unfit_candidates(
    broken: Collection[tuple[str, str]], leader: str, voters: Collection[str], learners: Collection[str]
) -> set[str]:
    """Return the nodes to pass over, so that no new voter has a `broken` (caller, callee) path to another."""
    conflicts: defaultdict[str, set[str]] = defaultdict(set)
    for caller, callee in broken:
        conflicts[caller].add(callee)
        conflicts[callee].add(caller)
    # A voter that the leader cannot dial either would otherwise block every candidate.
    chosen = {leader, *(peer for peer in voters if (leader, peer) not in broken)}
    candidates = conflicts.keys() - {*voters}
    for peer in sorted(candidates, key=lambda peer: (len(conflicts[peer]), peer not in learners, peer)):
        if conflicts[peer].isdisjoint(chosen):
            chosen.add(peer)
    return candidates - chosen


def kept_voters(voters: Sequence[int], silent: Mapping[int, float], leaving: Collection[int]) -> list[int]:
    """Return the voters that need no replacement: those that are neither lost nor `leaving`."""
    staying = (member for member in voters if member not in leaving)
    return [member for member in staying if silent.get(member, 0.0) < VOTER_LOST_AFTER_SECONDS]


def next_change(
    store: str,
    voters: Sequence[int],
    learners: Sequence[int],
    copies: Mapping[str, ReplicaState],
    silent: Mapping[int, float],
    zones: Mapping[str, str] | None = None,
    *,
    passed_over: Collection[str] = (),
    abstaining: Collection[str] = (),
) -> Change | None:
    """Return the next membership change for the leader to make; None if none is needed.

    Args:
        store: the store's id.
        voters: the member ids of the voters.
        learners: the member ids of the learners.
        copies: the replicas of all live nodes, by peer id.
        silent: for each member without a live node, the seconds for which it has been unreachable.
        zones: the zone of each node that has one, by peer id. Voters are spread over zones.
        passed_over: the nodes that must not become learners or voters.
        abstaining: those of them that should also give up a vote that they have.
    """
    zones = zones or {}
    group = {*voters, *learners}
    peers = {
        copy.member: peer for peer, copy in copies.items() if copy.store == store and copy.member in group
    }
    free = [peer for peer, copy in copies.items() if peer not in peers.values() and copy.store in ("", store)]
    free = [peer for peer in free if peer not in passed_over]
    leaving = [member for member in voters if member in peers and peers[member] in abstaining]
    lost = [member for member in (*learners, *voters) if silent.get(member, 0.0) >= VOTER_LOST_AFTER_SECONDS]
    kept = kept_voters(voters, silent, leaving)
    live_learners = [member for member in learners if member in peers]
    followers = [member for member in live_learners if peers[member] not in passed_over]
    nodes = len(kept) + len(followers) + len(free)
    wanted = (
        LARGE_CLUSTER_VOTERS
        if nodes >= (LARGE_CLUSTER_MIN_NODES if len(kept) <= DEFAULT_VOTER_COUNT else LARGE_CLUSTER_VOTERS)
        else DEFAULT_VOTER_COUNT
    )
    missing = max(wanted - len(kept), 0) if nodes >= DEFAULT_VOTER_COUNT else int(not kept)
    if len(followers) < (missing or int(len(kept) == 1)) and free:
        taken = {zones.get(peers[member]) for member in (*kept, *followers) if member in peers}
        return Change("learner", min(free, key=lambda peer: (zones.get(peer) in taken, peer)), 0)
    if (
        missing and len(followers) >= missing
    ):  # promote only when all are ready: two voters are no safer than one
        return Change("voter", peers[followers[0]], followers[0])
    may_shrink = len(kept) >= wanted or (bool(leaving) and 0 < len(kept) <= len(voters) // 2)
    if lost and (lost[0] in learners or may_shrink):
        return Change("gone", "", lost[0])
    if leaving and may_shrink:
        return Change("gone", peers[leaving[0]], leaving[0])
    if live_learners and len(kept) >= wanted:
        return Change("gone", peers[live_learners[0]], live_learners[0])
    return None
