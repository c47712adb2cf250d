"""Membership decisions: which node creates the store, which nodes vote, and which of two stores stays.

Each node with a data directory describes its replica in its heartbeat (`ReplicaState`). All decisions follow
from these descriptions and from the members of the Raft group.

Invariants:

1. If no node has a store, the node with the smallest peer id among those with a data directory creates one,
   so all nodes choose the same founder.
2. An empty store yields to one with data; of two empty stores, the one with the larger id yields. A store
   that `recover` has replaced yields to its successor. Two stores with data both stay, and neither accepts
   writes.
3. Two nodes are one voter and one learner: with two voters, the loss of either would stop the store. Three or
   more nodes have three voters. Seven or more have five, until fewer than five nodes are left.
4. A voter is replaced once it has been silent for `VOTER_LOST_AFTER_SECONDS` and a replacement has all data.
   A live voter is never removed. So four voters remain if one returns during its replacement, or if one of
   five is lost. A fifth is added as soon as there is a node for it.
5. The leader makes one change at a time, and then calls `next_change` again.

No I/O. Tests: `tests/kv/test_group.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Literal, NamedTuple

from wetware.errors import BrokenError, LocalError

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

__all__ = ["ETCD_STORE_ID", "REPLICA_META_KEY", "VOTER_LOST_AFTER_SECONDS", "VOTER_META_ENTRY"]
__all__ += [
    "Change",
    "ReplicaRoute",
    "ReplicaState",
    "TwoStoresError",
    "choose_route",
    "must_drop_replica",
    "next_change",
]

ETCD_STORE_ID: Final = "etcd"
"""The store id that a node reports if its store is in etcd."""
REPLICA_META_KEY: Final = "ww.store"
"""The heartbeat metadata key that describes a node's replica."""
VOTER_META_ENTRY: Final = "ww.voter=1"
"""The heartbeat metadata of a voter. It is for display only: decisions use the Raft log."""
DEFAULT_VOTER_COUNT: Final = 3
LARGE_CLUSTER_VOTERS: Final = 5
LARGE_CLUSTER_MIN_NODES: Final = 7
"""The cluster size that gets more voters. A cluster this large often has two nodes down."""
VOTER_LOST_AFTER_SECONDS: Final = 600.0
"""Seconds of silence after which a voter counts as permanently lost."""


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
                if value == "none":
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


def choose_route(me: str, copies: Mapping[str, ReplicaState]) -> ReplicaRoute:
    """Choose the replica of the key-value store to which this node sends a request.

    Args:
        me: this node's peer id.
        copies: the replicas of all nodes with a data directory, including this one, by peer id.

    Raises:
        TwoStoresError: there are two stores with data.
        LocalError: the other nodes use etcd.
        BrokenError: no node has a data directory.
    """
    if any(copy.store == ETCD_STORE_ID for copy in copies.values()):
        raise LocalError(
            "other nodes of this cluster use etcd for the store: start this one with the same --store"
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
    founder = min(copies)
    return ReplicaRoute("found") if founder == me else ReplicaRoute("ask", (founder,))


def must_drop_replica(mine: ReplicaState, other: ReplicaState, replaced: Sequence[str] = ()) -> bool:
    """Return whether this node must drop its replica in favor of another node's store.

    Args:
        mine: this node's replica.
        other: the other node's replica.
        replaced: the ids of the stores that the other node's store has replaced.
    """
    if not mine.store or not other.store or mine.store == other.store:
        return False
    if mine.store in replaced:
        return True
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


def next_change(
    store: str,
    voters: Sequence[int],
    learners: Sequence[int],
    copies: Mapping[str, ReplicaState],
    silent: Mapping[int, float],
    zones: Mapping[str, str] | None = None,
) -> Change | None:
    """Return the next membership change for the leader to make; None if none is needed.

    Args:
        store: the store's id.
        voters: the member ids of the voters.
        learners: the member ids of the learners.
        copies: the replicas of all live nodes, by peer id.
        silent: for each member without a live node, the seconds for which it has been unreachable.
        zones: the zone of each node that has one, by peer id. Voters are spread over zones.
    """
    zones = zones or {}
    group = {*voters, *learners}
    peers = {
        copy.member: peer for peer, copy in copies.items() if copy.store == store and copy.member in group
    }
    free = [peer for peer, copy in copies.items() if peer not in peers.values() and copy.store in ("", store)]
    lost = [member for member in (*learners, *voters) if silent.get(member, 0.0) >= VOTER_LOST_AFTER_SECONDS]
    kept = [member for member in voters if member not in lost]
    followers = [member for member in learners if member in peers]
    nodes = len(kept) + len(followers) + len(free)
    wanted = (
        LARGE_CLUSTER_VOTERS
        if nodes >= (LARGE_CLUSTER_MIN_NODES if len(kept) <= DEFAULT_VOTER_COUNT else LARGE_CLUSTER_VOTERS)
        else DEFAULT_VOTER_COUNT
    )
    missing = max(wanted - len(kept), 0) if nodes >= DEFAULT_VOTER_COUNT else 0
    if len(followers) < (missing or int(len(kept) == 1)) and free:
        taken = {zones.get(peers[member]) for member in (*kept, *followers) if member in peers}
        return Change("learner", min(free, key=lambda peer: (zones.get(peer) in taken, peer)), 0)
    if (
        missing and len(followers) >= missing
    ):  # promote only when all are ready: two voters are no safer than one
        return Change("voter", peers[followers[0]], followers[0])
    if lost and (lost[0] in learners or len(kept) >= wanted):
        return Change("gone", "", lost[0])
    if followers and len(kept) >= wanted:
        return Change("gone", peers[followers[0]], followers[0])
    return None
