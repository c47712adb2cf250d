"""Linearizable reads: thesis 6.4, by rounds of heartbeats and by lease."""

import pytest
from raft_group import Group, Node, T, storage_with

from wetware.errors import LocalError
from wetware.raft.core import Config, Entry, HardState, Message, ReadMode, ReadState, Role
from wetware.raft.core.confchange import Membership
from wetware.raft.core.errors import NoLeaderError, OverloadedError, ProtocolError
from wetware.raft.core.reads import Reads

LEASE = {"read_mode": ReadMode.LEASE, "check_quorum": True}


def established(**settings):
    """Return a leader whose first entry is committed and replicated to all followers."""
    node = Node(**settings)
    node.lead()
    node.acknowledge(2, 3)
    node.work()
    return node


def answer_heartbeats(node, *followers):
    """Let followers answer the node's pending heartbeats, and return all heartbeats."""
    beats = node.sent(T.HEARTBEAT)
    for message in beats:
        if message.to in followers:
            node.step(T.HEARTBEAT_RESP, message.to, context=message.context)
    return beats


# --- by rounds --------------------------------------------------------------------------------------------


def test_read_waits_for_a_heartbeat_round():
    node = established()
    node.raw.read_index(b"r")
    beats = answer_heartbeats(node)
    assert [message.to for message in beats] == [2, 3]
    assert node.read_states == []
    for message in beats[:1]:
        node.step(T.HEARTBEAT_RESP, 2, context=message.context)
    node.work()
    assert node.read_states == [ReadState(1, b"r")]


def test_read_index_is_the_commit_index_at_request_time():
    node = established()
    node.raw.read_index(b"r")
    beats = node.sent(T.HEARTBEAT)
    node.raw.propose(b"x")
    node.work()
    node.acknowledge(2)
    node.work()
    assert node.log.committed == 2
    node.step(T.HEARTBEAT_RESP, 2, context=beats[0].context)
    node.work()
    assert node.read_states == [ReadState(1, b"r")]


def test_responses_to_earlier_heartbeats_do_not_confirm_a_read():
    node = established()
    node.raw.read_index(b"old")
    old = node.sent(T.HEARTBEAT)
    node.raw.read_index(b"new")
    node.work()
    for message in old:
        node.step(T.HEARTBEAT_RESP, message.to, context=message.context)
    node.step(T.HEARTBEAT_RESP, 2)
    node.work()
    assert node.read_states == [ReadState(1, b"old")]


def test_response_to_one_heartbeat_confirms_all_earlier_reads_in_order():
    node = established()
    for name in (b"a", b"b", b"c"):
        node.raw.read_index(name)
        beats = node.sent(T.HEARTBEAT)
    node.step(T.HEARTBEAT_RESP, 3, context=beats[0].context)
    node.work()
    assert [state.context for state in node.read_states] == [b"a", b"b", b"c"]


def test_concurrent_reads_are_confirmed_by_the_same_round_of_heartbeats():
    node = established()
    for name in (b"a", b"b", b"c"):
        node.raw.read_index(name)
    assert len(answer_heartbeats(node, 2)) == 2
    node.work()
    assert len(node.read_states) == 3
    node.raw.read_index(b"d")
    assert len(answer_heartbeats(node)) == 2, "what left already proves nothing for a later read"


def test_next_heartbeat_confirms_a_read_whose_heartbeat_round_was_lost():
    node = established()
    node.raw.read_index(b"r")
    node.work()
    node.tick()
    answer_heartbeats(node, 3)
    node.work()
    assert node.read_states == [ReadState(1, b"r")]


def test_heartbeats_carry_no_read_context_if_no_read_is_pending():
    node = established()
    node.tick()
    assert {message.context for message in node.sent(T.HEARTBEAT)} == {b""}


def test_read_needs_responses_from_a_majority():
    node = Node(voters=(1, 2, 3, 4, 5), learners=(6,))
    node.lead()
    node.acknowledge(2, 3)
    node.work()
    node.raw.read_index(b"r")
    (context,) = {message.context for message in node.sent(T.HEARTBEAT)}
    for voter in (6, 2, 2):
        node.step(T.HEARTBEAT_RESP, voter, context=context)
        node.work()
        assert node.read_states == []
    node.step(T.HEARTBEAT_RESP, 5, context=context)
    node.work()
    assert len(node.read_states) == 1


def test_read_needs_responses_from_both_joint_configurations():
    from wetware.raft.core import ConfState

    node = Node(storage=storage_with(conf_state=ConfState((1, 4, 5), (1, 2, 3))))
    node.lead(2, 4)
    node.acknowledge(2, 4)
    node.work()
    node.raw.read_index(b"r")
    (context,) = {message.context for message in node.sent(T.HEARTBEAT)}
    node.step(T.HEARTBEAT_RESP, 2, context=context)
    node.step(T.HEARTBEAT_RESP, 3, context=context)
    node.work()
    assert node.read_states == []
    node.step(T.HEARTBEAT_RESP, 4, context=context)
    node.work()
    assert len(node.read_states) == 1


def test_new_leader_serves_reads_only_after_committing_an_entry_of_its_term():
    """Raft thesis 6.4: until then, its commit index may lag behind what earlier leaders committed."""
    node = Node(storage=storage_with((1, 1), term=1, commit=1))
    node.lead()
    node.raw.read_index(b"r")
    node.step(T.HEARTBEAT_RESP, 2)
    assert node.sent(T.HEARTBEAT) == []
    assert node.read_states == []
    node.acknowledge(2)
    answer_heartbeats(node, 2)
    node.work()
    assert node.read_states == [ReadState(3, b"r")]


def test_single_voter_answers_reads_only_after_its_first_entry():
    """Its stored commit index may lag behind what it acknowledged before it restarted."""
    storage = storage_with((1, 1), voters=(1,), term=1, commit=1)
    node = Node(storage=storage)
    node.raw.campaign()
    node.handle()
    assert node.raw.role is Role.LEADER
    node.raw.read_index(b"r")
    assert node.raft.read_states == []
    node.work()
    assert node.read_states == [ReadState(3, b"r")]
    node.raw.read_index(b"s")
    assert node.handle().read_states == [ReadState(3, b"s")]


def test_leader_that_is_the_only_voter_answers_the_read_requests_of_a_learner():
    node = Node(voters=(1,), learners=(2,))
    node.raw.campaign()
    node.work()
    node.raw.step(Message(T.READ_INDEX, to=1, from_=2, entries=[Entry(data=b"r")]))
    (answer,) = node.sent(T.READ_INDEX_RESP)
    assert (answer.to, answer.index, answer.entries[0].data) == (2, 1, b"r")


@pytest.mark.parametrize("settings", [{}, LEASE])
def test_followers_and_learners_read_through_the_leader(settings):
    group = Group(1, 2, 3, 4, learners=(4,), **settings)
    leader = group.elect(1)
    leader.raw.propose(b"x")
    group.settle()
    for reader in (2, 4):
        group[reader].raw.read_index(b"r%d" % reader)
    group.settle()
    assert group[2].read_states == [ReadState(leader.log.committed, b"r2")]
    assert group[4].read_states == [ReadState(leader.log.committed, b"r4")]
    assert leader.read_states == []


def test_reads_on_different_members_may_use_the_same_request_context():
    group = Group(1, 2, 3)
    group.elect(1)
    for reader in (1, 2, 3):
        group[reader].raw.read_index(b"same")
    group.settle()
    assert [len(node.read_states) for node in group.nodes.values()] == [1, 1, 1]


def test_partitioned_leader_confirms_no_reads():
    group = Group(1, 2, 3)
    leader = group.elect(1)
    group.cut(1)
    group.elect(2).raw.propose(b"x")
    group.settle()
    leader.raw.read_index(b"r")
    group.settle()
    group.tick(3)
    assert leader.read_states == []
    group.heal()
    group.tick(2)
    assert leader.read_states == []
    assert leader.raw.role is Role.FOLLOWER


def test_pending_reads_are_dropped_when_the_term_ends():
    node = established()
    node.raw.read_index(b"r")
    beats = node.sent(T.HEARTBEAT)
    node.step(T.HEARTBEAT, 2, term=5)
    node.work()
    node.lead()
    node.acknowledge(2, 3)
    node.work()
    node.step(T.HEARTBEAT_RESP, 2, context=beats[0].context)
    node.work()
    assert node.read_states == []


def test_read_without_a_leader_raises():
    node = Node()
    with pytest.raises(NoLeaderError):
        node.raw.read_index(b"r")


def test_read_index_message_must_contain_exactly_one_request():
    node = established()
    for several in ([], [Entry(), Entry()]):
        with pytest.raises(ProtocolError, match="requests; expected exactly one"):
            node.raw.step(Message(T.READ_INDEX, to=1, from_=2, entries=several))
    follower = Node()
    follower.step(T.HEARTBEAT, 2, term=1)
    with pytest.raises(ProtocolError, match="requests; expected exactly one"):
        follower.step(T.READ_INDEX_RESP, 2, index=3)


def test_number_of_waiting_reads_is_limited():
    node = established(max_pending_reads=2)
    node.raw.read_index(b"a")
    node.raw.read_index(b"b")
    with pytest.raises(OverloadedError) as refused:
        node.raw.read_index(b"c")
    assert (refused.value.limit, refused.value.used, refused.value.allowed) == ("max_pending_reads", 2, 2)
    answer_heartbeats(node, 2)
    node.work()
    node.raw.read_index(b"c")


def test_number_of_postponed_reads_is_limited():
    node = Node(max_pending_reads=2)
    node.lead()
    node.raw.read_index(b"a")
    node.raw.read_index(b"b")
    with pytest.raises(OverloadedError):
        node.raw.read_index(b"c")
    node.acknowledge(2)
    answer_heartbeats(node, 2)
    node.work()
    assert [state.context for state in node.read_states] == [b"a", b"b"]


def test_heartbeat_responses_with_unknown_read_contexts_are_ignored():
    reads = Reads(1, 10)
    members = Membership(frozenset({1, 2, 3}))
    assert reads.add(7, 1, b"r")
    for context in (b"x", b"x" * 15, b"\0" * 7 + b"\2" + b"\0" * 8, b"\0" * 7 + b"\1" + b"\0" * 7 + b"\6"):
        reads.record_ack(2, context, now=5)
        assert reads.take_confirmed(members) == []
        assert not reads.has_lease(members, 5, 10)
    reads.record_ack(2, reads.heartbeat_context(5), now=5)
    assert [read.context for read in reads.take_confirmed(members)] == [b"r"]


def test_acknowledging_a_heartbeat_sent_at_tick_0_starts_a_lease():
    reads = Reads(1, 10)
    members = Membership(frozenset({1, 2, 3}))
    reads.record_ack(2, reads.heartbeat_context(0), now=0)
    assert reads.has_lease(members, 3, 3)
    assert not reads.has_lease(members, 4, 3)


def test_late_heartbeat_response_does_not_override_a_newer_one():
    reads = Reads(1, 10)
    members = Membership(frozenset({1, 2, 3}))
    old = reads.heartbeat_context(1)
    reads.add(1, 1, b"r")
    reads.record_ack(2, reads.heartbeat_context(8), now=9)
    reads.record_ack(2, old, now=9)
    assert reads.has_lease(members, 9, 3)
    assert len(reads.take_confirmed(members)) == 1


# --- by lease (6.4.1) -------------------------------------------------------------------------------------


def test_lease_read_sends_no_messages():
    node = established(**LEASE)
    node.tick()
    answer_heartbeats(node, 2)
    node.work()
    node.raw.read_index(b"r")
    ready = node.handle()
    assert ready.read_states == [ReadState(1, b"r")]
    assert list(ready.messages) == []


def test_a_lease_is_counted_from_when_the_heartbeat_was_sent():
    node = established(**LEASE, lease_tick=3)
    node.tick()
    beats = node.sent(T.HEARTBEAT)
    node.tick(3)
    node.work()
    node.step(T.HEARTBEAT_RESP, 2, context=beats[0].context)
    node.raw.read_index(b"within")
    assert [state.context for state in node.handle().read_states] == [b"within"]
    node.tick()
    node.work()
    node.raw.read_index(b"after")
    assert node.handle().read_states == []


def test_read_without_a_lease_waits_for_a_heartbeat_round():
    node = established(**LEASE)
    node.raw.read_index(b"r")
    assert node.raft.read_states == []
    answer_heartbeats(node, 3)
    node.work()
    assert node.read_states == [ReadState(1, b"r")]


def test_leader_gets_a_read_lease_only_after_a_majority_of_voters_answers_its_heartbeat():
    node = Node(voters=(1, 2, 3, 4, 5), learners=(6,), **LEASE)
    node.lead()
    node.acknowledge(2, 3)
    node.work()
    node.tick()
    answer_heartbeats(node, 2, 6)
    node.raw.read_index(b"r")
    assert node.raft.read_states == []
    node.tick()
    answer_heartbeats(node, 2, 3)
    node.raw.read_index(b"s")
    assert [state.context for state in node.raft.read_states] == [b"r", b"s"]


def test_sending_a_timeout_now_message_ends_the_lease():
    node = established(**LEASE)
    node.raw.transfer_leader(2)
    assert node.sent(T.TIMEOUT_NOW)
    node.tick(1)
    answer_heartbeats(node, 2, 3)
    node.raw.read_index(b"r")
    assert node.raft.read_states == []
    answer_heartbeats(node, 2, 3)
    assert len(node.raft.read_states) == 1, "a round still proves it"


def test_lease_stays_valid_during_a_transfer_until_timeout_now_is_sent():
    node = established(**LEASE)
    node.raw.propose(b"x")
    node.raw.transfer_leader(2)
    assert not node.sent(T.TIMEOUT_NOW)
    node.tick()
    answer_heartbeats(node, 2, 3)
    node.raw.read_index(b"r")
    assert len(node.raft.read_states) == 1


def test_lease_cannot_exceed_the_election_timeout():
    for lease in (-1, 9, 10):
        with pytest.raises(LocalError, match="lease_tick"):
            Config(id=1, read_mode=ReadMode.LEASE, lease_tick=lease)
    assert Config(id=1, read_mode=ReadMode.LEASE, lease_tick=8).lease == 8
    assert Config(id=1, read_mode=ReadMode.LEASE).lease == 5
    with pytest.raises(LocalError, match="check_quorum"):
        Config(id=1, read_mode=ReadMode.LEASE, check_quorum=False)


def test_follower_ignores_a_request_to_forget_its_leader_if_read_leases_are_enabled():
    node = Node(**LEASE)
    node.step(T.HEARTBEAT, 2, term=1)
    node.raw.forget_leader()
    assert node.raw.lead == 2


def test_follower_ignores_a_request_to_campaign_if_read_leases_are_enabled():
    node = Node(**LEASE)
    node.step(T.HEARTBEAT, 2, term=1)
    node.raw.campaign()
    assert node.raw.role is Role.FOLLOWER
    node.tick(10)
    assert node.raw.role is Role.CANDIDATE


def test_restarted_node_waits_one_election_timeout_before_voting_if_read_leases_are_enabled():
    """The node has forgotten its leader, whose lease may depend on the node not voting."""
    node = Node(**LEASE)
    node.step(T.HEARTBEAT, 2, term=1)
    node.work()
    again = node.restart()
    again.step(T.VOTE, 3, term=2)
    assert again.work() == []
    again.tick(9)
    again.step(T.VOTE, 3, term=2)
    assert again.work() == []
    again.tick()
    again.work()
    again.step(T.VOTE, 3, term=5)
    assert not again.sent(T.VOTE_RESP)[-1].reject


def test_new_node_votes_immediately_even_if_read_leases_are_enabled():
    node = Node(**LEASE)
    node.step(T.VOTE, 3, term=2)
    assert not node.sent(T.VOTE_RESP)[0].reject


def test_restarted_node_votes_immediately_if_read_leases_are_disabled():
    node = Node(check_quorum=True)
    node.step(T.HEARTBEAT, 2, term=1)
    node.work()
    again = node.restart()
    again.step(T.VOTE, 3, term=2)
    assert not again.sent(T.VOTE_RESP)[0].reject


def test_heartbeat_is_answered_only_after_its_term_is_stored_if_read_leases_are_enabled():
    node = Node(**LEASE, async_storage_writes=True)
    node.step(T.HEARTBEAT, 2, term=3)
    ready = node.raw.ready()
    (append,) = ready.messages
    assert append.type is T.STORAGE_APPEND
    assert HardState(append.term, append.vote, append.commit) == HardState(3, 0, 0)
    assert [message.type for message in append.responses] == [T.HEARTBEAT_RESP]


def test_partitioned_leader_never_serves_a_stale_lease_read():
    """Once the others have elected a leader, the old one never answers from its lease."""
    overlaps = 0
    for seed in range(30):
        group = Group(1, 2, 3, seed=seed, **LEASE)
        leader = group.elect(1)
        group.tick(3 + seed % 7)
        group.cut(1)
        while group.leader() in (None, leader):
            group.tick()
        group.leader().raw.propose(b"x")
        group.settle()
        leader.read_states.clear()
        if leader.raw.role is Role.LEADER:
            overlaps += 1
            leader.raw.read_index(b"late")
            group.settle()
        assert leader.read_states == []
    assert overlaps > 3, "else nothing was tried"
