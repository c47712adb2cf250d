"""The membership decisions of `kv/core/group.py`."""

import random

import pytest

from wetware.errors import BrokenError
from wetware.kv.core.group import (
    DEFAULT_VOTER_COUNT,
    LARGE_CLUSTER_MIN_NODES,
    LARGE_CLUSTER_VOTERS,
    VOTER_LOST_AFTER_SECONDS,
    Change,
    ReplicaRoute,
    ReplicaState,
    TwoStoresError,
    choose_route,
    must_drop_replica,
    next_change,
)

FREE = ReplicaState()


def full(store, member=1):
    return ReplicaState(store, member, empty=False)


def test_replica_state_round_trips_through_metadata():
    for copy in (FREE, ReplicaState("ab12", 0xFFFF, empty=True), full("cd", 3)):
        assert ReplicaState.from_meta(["ww.load=1", f"ww.store={copy}"]) == copy
    assert ReplicaState.from_meta(["ww.load=1"]) is None
    assert ReplicaState.from_meta(["ww.store=a newer form"]) is None


def test_node_with_the_smallest_peer_id_creates_the_store():
    copies = {"bert": FREE, "cleo": FREE, "dora": FREE}
    assert choose_route("bert", copies) == ReplicaRoute("found")
    assert choose_route("cleo", copies) == ReplicaRoute("ask", ("bert",))
    assert choose_route("a node without a directory", copies) == ReplicaRoute("ask", ("bert",))


def test_requests_are_routed_to_replicas():
    copies = {"anna": FREE, "bert": full("s1"), "cleo": full("s1", 2)}
    assert choose_route("bert", copies) == ReplicaRoute("here")
    assert choose_route("anna", copies) == ReplicaRoute("at", ("bert", "cleo"))


def test_store_request_fails_if_no_node_has_a_data_directory():
    with pytest.raises(BrokenError, match="--data"):
        choose_route("anna", {})


def test_replica_of_an_empty_or_superseded_store_is_dropped_when_another_store_is_found():
    empty_a, empty_b = ReplicaState("a", 1), ReplicaState("b", 1)
    assert must_drop_replica(empty_a, full("b"))
    assert not must_drop_replica(full("b"), empty_a)
    assert must_drop_replica(empty_b, empty_a)
    assert not must_drop_replica(empty_a, empty_b)
    assert not must_drop_replica(full("a"), full("b"))
    assert must_drop_replica(full("a"), full("b"), replaced=["a"])
    assert not must_drop_replica(full("a", 1), full("a", 2))


def test_routing_a_request_fails_if_two_different_stores_have_data():
    copies = {"anna": full("s1"), "bert": full("s2"), "cleo": full("s2", 2)}
    for peer in copies:
        with pytest.raises(TwoStoresError, match=r"s1 \(on anna\) and s2 \(on bert, cleo\)"):
            choose_route(peer, copies)
    assert choose_route("bert", {"anna": ReplicaState("s1", 1), "bert": full("s2")}) == ReplicaRoute("here")


class Group:
    """A Raft group that applies changes instantly, with nodes that join, leave and return."""

    def __init__(self, *peers):
        self.copies = {peers[0]: full("s", 1), **dict.fromkeys(peers[1:], FREE)}
        self.voters, self.learners, self.next = [1], [], 2
        self.away = {}  # peer -> its replica
        self.silent = {}

    def peer(self, member):
        everybody = {**self.copies, **self.away}
        return next(peer for peer, copy in everybody.items() if copy.member == member)

    def settle(self):
        """Apply changes until none is needed. Return the smallest number of voters on the way."""
        smallest = len(self.voters)
        for _ in range(50):
            change = next_change("s", self.voters, self.learners, self.copies, self.silent)
            if change is None:
                return smallest
            self.do(change)
            smallest = min(smallest, len(self.voters))
        raise AssertionError("the changes never end")

    def do(self, change):
        member = change.member
        if change.goal == "learner":
            member, self.next = self.next, self.next + 1
            self.copies[change.peer] = full("s", member)
            self.learners.append(member)
        elif change.goal == "voter":
            self.learners.remove(member)
            self.voters.append(member)
        else:
            (self.voters if member in self.voters else self.learners).remove(member)

    def leave(self, peer, *, seconds=0.0):
        self.away[peer] = copy = self.copies.pop(peer)
        self.silent[copy.member] = seconds

    def back(self, peer):
        copy = self.copies[peer] = self.away.pop(peer)
        self.silent.pop(copy.member, None)


def test_group_has_one_voter_until_the_third_node_joins_and_then_three():
    group = Group("anna")
    group.settle()
    assert (group.voters, group.learners) == ([1], [])
    group.copies["bert"] = FREE
    group.settle()
    assert (group.voters, group.learners) == ([1], [2])
    group.copies["cleo"] = FREE
    group.settle()
    assert (group.voters, group.learners) == ([1, 2, 3], [])
    group.copies["dora"] = FREE
    group.settle()
    assert (group.voters, group.learners) == ([1, 2, 3], [])


def test_seven_nodes_have_five_voters():
    names = ["anna", "bert", "cleo", "dora", "emil", "fred", "gina"]
    group = Group(*names[:6])
    group.settle()
    assert len(group.voters) == 3
    group.copies["gina"] = FREE
    assert group.settle() == 3, "no voter is removed on the way"
    assert len(group.voters) == 5
    spare = [
        peer for peer in names if group.copies[peer] == FREE or group.copies[peer].member not in group.voters
    ]
    for peer in spare:
        group.leave(peer, seconds=VOTER_LOST_AFTER_SECONDS)
    group.settle()
    assert len(group.voters) == 5, "five nodes are enough to keep five voters"
    group.leave("anna", seconds=VOTER_LOST_AFTER_SECONDS)
    group.settle()
    assert len(group.voters) == 4, "the lost voter is removed"
    group.copies["hans"] = FREE
    group.settle()
    assert len(group.voters) == 5


def test_a_lost_voter_is_replaced():
    group = Group("anna", "bert", "cleo", "dora")
    group.settle()
    group.leave("bert", seconds=VOTER_LOST_AFTER_SECONDS - 1)
    assert next_change("s", group.voters, [], group.copies, group.silent) is None
    group.silent[2] = VOTER_LOST_AFTER_SECONDS
    assert next_change("s", group.voters, [], group.copies, group.silent) == Change("learner", "dora", 0)
    assert group.settle() >= DEFAULT_VOTER_COUNT
    assert group.voters == [1, 3, 4]


def test_voter_that_returns_during_its_replacement_keeps_its_vote():
    group = Group("anna", "bert", "cleo", "dora")
    group.settle()
    group.leave("bert", seconds=VOTER_LOST_AFTER_SECONDS)
    while len(group.voters) == DEFAULT_VOTER_COUNT:
        group.do(next_change("s", group.voters, group.learners, group.copies, group.silent))
    group.back("bert")
    group.settle()
    assert group.voters == [1, 2, 3, 4]


def test_lost_voter_is_kept_if_no_node_can_replace_it():
    group = Group("anna", "bert", "cleo")
    group.settle()
    group.leave("bert", seconds=2 * VOTER_LOST_AFTER_SECONDS)
    group.settle()
    assert group.voters == [1, 2, 3]


def test_replaced_voter_that_returns_can_replace_another_lost_voter():
    group = Group("anna", "bert", "cleo", "dora")
    group.settle()
    group.leave("bert", seconds=VOTER_LOST_AFTER_SECONDS)
    group.settle()
    group.back("bert")
    group.leave("cleo", seconds=VOTER_LOST_AFTER_SECONDS)
    group.settle()
    assert sorted(map(group.peer, group.voters)) == ["anna", "bert", "dora"]


def test_voters_are_spread_over_zones():
    copies = {"anna": full("s", 1), "bert": FREE, "cleo": FREE, "dora": FREE}
    zones = {"anna": "west", "bert": "west", "cleo": "east", "dora": "east"}
    assert next_change("s", [1], [], copies, {}, zones) == Change("learner", "cleo", 0)


@pytest.mark.seeds(range(50), quick=20)
def test_group_settles_after_random_joins_and_departures(seed):
    rng = random.Random(seed)
    peers = [f"node{number}" for number in range(rng.choice([6, 9]))]
    group = Group(*peers[: rng.randint(1, 4)])
    for _ in range(40):
        group.settle()
        reachable = [m for m in group.voters if m not in group.silent]
        assert len(group.learners) <= 1 or len(group.voters) < DEFAULT_VOTER_COUNT
        here = list(group.copies)
        choice = rng.random()
        if choice < 0.4 and len(reachable) > len(group.voters) // 2 + 1:
            group.leave(rng.choice(here), seconds=rng.choice([0.0, VOTER_LOST_AFTER_SECONDS]))
        elif choice < 0.7 and group.away:
            group.back(rng.choice(list(group.away)))
        elif unknown := [peer for peer in peers if peer not in group.copies and peer not in group.away]:
            group.copies[rng.choice(unknown)] = FREE
    for peer in list(group.away):
        group.back(peer)
    group.settle()
    nodes, voters = len(group.copies), len(group.voters)
    if nodes >= LARGE_CLUSTER_MIN_NODES:
        assert voters == LARGE_CLUSTER_VOTERS
    elif nodes >= DEFAULT_VOTER_COUNT:
        assert DEFAULT_VOTER_COUNT <= voters <= LARGE_CLUSTER_VOTERS
    else:
        assert voters in (1, DEFAULT_VOTER_COUNT)
    assert next_change("s", group.voters, group.learners, group.copies, group.silent) is None


def test_new_learner_of_a_store_with_data_does_not_yield_to_an_empty_store():
    learner, leftover = ReplicaState("b", 1, empty=True), ReplicaState("a", 2, empty=True)
    assert must_drop_replica(learner, leftover)
    assert not must_drop_replica(learner, leftover, known_store="b")
    assert must_drop_replica(learner, leftover, ["b"], known_store="b")
    assert must_drop_replica(learner, ReplicaState("a", 2, empty=False), known_store="b")
