"""The choice of the nodes that keep a cluster's store: its founder, its voters, and the store that gives way.

Each node with a data directory describes its copy in its heartbeat (`Copy`). All decisions follow from these
descriptions and from the members of the Raft group; there is no other authority.

Rules that hold here:

1. While no node is known to have a store, the node with the smallest peer id of those with a data directory
   founds one: all nodes choose the same founder (test_one_node_founds).
2. An empty store gives way to one with content; of two empty stores, the one with the larger identity gives
   way. A store that was replaced (`recover`) gives way to its successor. Two stores with content stay as they
   are, and neither can be written to (test_what_gives_way, test_two_stores_with_content).
3. With two nodes, the group has one voter and one learner: with two voters, the loss of either would stop the
   store. From three nodes on, the group has three voters, and from seven on five, which it keeps until there
   are fewer than five nodes (test_the_voters_of_a_group, test_five_voters).
4. A voter is replaced when it has been silent for `LOST` seconds and another node can take its place; never
   before that node has all data (test_a_lost_voter_is_replaced).
5. The leader makes one change at a time, and calls `next_change` again after it.

No I/O. The named tests are in `tests/kv/test_group.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Literal, NamedTuple

from wetware.errors import BrokenError, LocalError

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

__all__ = ["COPY_KEY", "ETCD", "LOST", "VOTER"]
__all__ += ["Change", "Copy", "TwoStoresError", "Where", "gives_way", "next_change", "where"]

ETCD: Final = "etcd"
"""The value in place of a store's identity for a node whose store is in etcd."""
COPY_KEY: Final = "ww.store"
"""The metadata key under which a node's heartbeat describes its copy."""
VOTER: Final = "ww.voter=1"
"""The metadata of a node that votes, for people: decisions go by the log."""
VOTERS: Final = 3
MORE_VOTERS: Final = 5
MANY: Final = 7
"""The nodes from which on there are `MORE_VOTERS`: so many are often without two of them."""
LOST: Final = 600.0
"""Seconds of silence after which a voter counts as lost for good."""


class TwoStoresError(LocalError):
    """Nodes of two clusters have met, each with a store that has content."""


class Copy(NamedTuple):
    """The description of a node's copy of a store.

    Attributes:
        store: the identity of the store, hexadecimal; empty for a node that can keep a copy, but has none.
        member: the node's number in the group that keeps the store.
        empty: whether nothing was ever written to the store.
    """

    store: str = ""
    member: int = 0
    empty: bool = True

    def __str__(self) -> str:
        return f"{self.store}.{self.member:x}.{'empty' if self.empty else 'full'}" if self.store else "none"

    @classmethod
    def of(cls, meta: Sequence[str]) -> Copy | None:
        """The copy in a node's metadata; None without a data directory, or for an unknown description."""
        for entry in meta:
            key, _, value = entry.partition("=")
            if key == COPY_KEY:
                if value == "none":
                    return cls()
                try:
                    store, member, state = value.split(".")
                    return cls(store, int(member, 16), state == "empty")
                except ValueError:
                    return None
        return None


class Where(NamedTuple):
    """The place where a question to the store is answered.

    Attributes:
        kind: `here`: by this node's copy; `found`: here, once this node has founded a store; `at`: at one of
            `peers`, which have a copy; `ask`: at the first of `peers`, once that node has founded a store.
        peers: the peer ids of these nodes, best first.
    """

    kind: Literal["here", "found", "at", "ask"]
    peers: tuple[str, ...] = ()


def where(me: str, copies: Mapping[str, Copy]) -> Where:
    """The place where a question of this node is answered.

    Args:
        me: the peer id of this node.
        copies: the copies of all nodes with a data directory, by peer id, this node included.

    Raises:
        TwoStoresError: there are two stores with content.
        LocalError: the other nodes use etcd.
        BrokenError: no node has a data directory.
    """
    if any(copy.store == ETCD for copy in copies.values()):
        raise LocalError(
            "other nodes of this cluster keep the store in etcd: start this one with the same --store"
        )
    full = {copy.store: peer for peer, copy in sorted(copies.items(), reverse=True) if not copy.empty}
    if len(full) > 1:
        stores = " and ".join(f"{store[:8]} (on {peer})" for store, peer in sorted(full.items()))
        raise TwoStoresError(
            f"the nodes that have met here keep two stores, {stores}, and neither takes what was meant for "
            "the other: stop the nodes of one of them, and start them again with another --data"
        )
    mine = copies.get(me)
    if mine is not None and mine.store and (mine.store in full or not full):
        return Where("here")
    holders = [
        peer for peer, copy in sorted(copies.items()) if copy.store and (copy.store in full or not full)
    ]
    if holders:
        return Where("at", tuple(holders))
    if not copies:
        raise BrokenError(
            "this cluster has no store: none of its nodes was started with a data directory "
            "(`ww start --data DIR`)"
        )
    founder = min(copies)
    return Where("found") if founder == me else Where("ask", (founder,))


def gives_way(mine: Copy, other: Copy, replaced: Sequence[str] = ()) -> bool:
    """Whether this node's copy gives way to another node's store.

    Args:
        mine: this node's copy.
        other: the other node's copy.
        replaced: the stores that the other node's store has replaced.
    """
    if not mine.store or not other.store or mine.store == other.store:
        return False
    if mine.store in replaced:
        return True
    return mine.empty and (not other.empty or other.store < mine.store)


class Change(NamedTuple):
    """A change of the group's members.

    Attributes:
        goal: the node's new role; `gone` removes it from the group.
        peer: the node's peer id; empty where only its number is known.
        member: the node's number in the group; 0 for a node that has none yet.
    """

    goal: Literal["voter", "learner", "gone"]
    peer: str
    member: int


def next_change(
    store: str,
    voters: Sequence[int],
    learners: Sequence[int],
    copies: Mapping[str, Copy],
    silent: Mapping[int, float],
    zones: Mapping[str, str] | None = None,
) -> Change | None:
    """The next change that the leader has to make; None where the group needs none.

    Args:
        store: the identity of the store.
        voters: the numbers of the members that vote.
        learners: the numbers of the members that do not vote.
        copies: the copies of all living nodes, by peer id.
        silent: for each member that belongs to no living node, the seconds since that began.
        zones: the zones of the nodes that name one, by peer id: voters are spread over zones.
    """
    zones = zones or {}
    group = {*voters, *learners}
    peers = {
        copy.member: peer for peer, copy in copies.items() if copy.store == store and copy.member in group
    }
    free = [peer for peer, copy in copies.items() if peer not in peers.values() and copy.store in ("", store)]
    lost = [member for member in (*learners, *voters) if silent.get(member, 0.0) >= LOST]
    kept = [member for member in voters if member not in lost]
    followers = [member for member in learners if member in peers]
    nodes = len(kept) + len(followers) + len(free)
    wanted = MORE_VOTERS if nodes >= (MANY if len(kept) <= VOTERS else MORE_VOTERS) else VOTERS
    missing = max(wanted - len(kept), 0) if nodes >= VOTERS else 0
    if len(followers) < (missing or int(len(kept) == 1)) and free:
        taken = {zones.get(peers[member]) for member in (*kept, *followers) if member in peers}
        return Change("learner", min(free, key=lambda peer: (zones.get(peer) in taken, peer)), 0)
    if (
        missing and len(followers) >= missing
    ):  # all together: a group of two voters would be no safer than one
        return Change("voter", peers[followers[0]], followers[0])
    if lost and (lost[0] in learners or len(kept) >= wanted):
        return Change("gone", "", lost[0])
    if followers and len(kept) >= wanted:
        return Change("gone", peers[followers[0]], followers[0])
    return None
