"""Leadership transfer: thesis 3.10."""

import pytest
from raft_group import Group, Node, T

from wetware.raft.core import Entry, Message, Role
from wetware.raft.core.confchange import ConfChange
from wetware.raft.core.errors import RefusedError


def behind():
    """Return a leader with followers 2 (up to date) and 3 (missing the last entry)."""
    node = Node()
    node.lead()
    node.acknowledge(2, 3)
    node.work()
    node.raw.propose(b"x")
    node.work()
    node.acknowledge(2)
    node.work()
    return node


@pytest.mark.parametrize("settings", [{}, {"check_quorum": True}, {"check_quorum": True, "pre_vote": True}])
def test_leadership_transfers_to_an_up_to_date_follower(settings):
    group = Group(1, 2, 3, **settings)
    leader = group.elect(1)
    leader.raw.transfer_leader(2)
    group.settle()
    assert group.leader() is group[2]
    assert (group[2].raw.term, leader.raw.role, leader.raw.lead) == (2, Role.FOLLOWER, 2)
    group[2].raw.transfer_leader(1)
    group.settle()
    assert group.leader() is leader


def test_target_of_a_leadership_transfer_campaigns_at_once_and_skips_the_pre_vote():
    node = Node(check_quorum=True, pre_vote=True)
    node.step(T.HEARTBEAT, 2, term=1)
    node.work()
    node.step(T.TIMEOUT_NOW, 2)
    requests = node.sent(T.VOTE)
    assert (node.raw.role, node.raw.term) == (Role.CANDIDATE, 2)
    assert {message.context for message in requests} == {b"transfer"}


def test_vote_request_for_a_transfer_is_granted_despite_a_live_leader():
    node = Node(check_quorum=True)
    node.step(T.HEARTBEAT, 2, term=1)
    node.work()
    node.step(T.VOTE, 3, term=2, context=b"something else")
    assert node.work() == []
    node.step(T.VOTE, 3, term=2, context=b"transfer")
    assert not node.sent(T.VOTE_RESP)[0].reject


def test_follower_forwards_a_transfer_request():
    group = Group(1, 2, 3)
    group.elect(1)
    group[3].raw.transfer_leader(3)
    group.settle()
    assert group.leader() is group[3]


def test_leadership_transfer_request_is_dropped_if_there_is_no_leader():
    node = Node()
    node.raw.transfer_leader(2)
    assert node.work() == []


def test_lagging_transferee_gets_entries_first():
    node = behind()
    node.raw.transfer_leader(3)
    assert node.sent(T.TIMEOUT_NOW) == []
    node.acknowledge(3)
    (message,) = node.sent(T.TIMEOUT_NOW)
    assert (message.to, message.term) == (3, 1)


def test_stale_acknowledgements_do_not_trigger_the_timeout_now_message():
    node = behind()
    node.raw.transfer_leader(3)
    node.acknowledge(3, index=1)
    node.acknowledge(2)
    assert node.sent(T.TIMEOUT_NOW) == []


def test_transfer_target_in_the_probe_state_gets_its_entries_immediately():
    node = behind()
    node.raw.report_unreachable(3)
    node.raw.transfer_leader(3)
    assert [(message.to, message.index) for message in node.sent(T.APP)] == [(3, 1)]


def test_a_transferee_behind_the_compacted_log_gets_a_snapshot_first():
    group = Group(1, 2, 3)
    leader = group.elect(1)
    group.down = {3}
    leader.raw.propose(b"a", b"b")
    group.settle()
    leader.storage.compact(leader.log.applied)
    group.down = set()
    group.tick()
    leader.raw.transfer_leader(3)
    group.settle()
    assert group.leader() is group[3]


def test_proposals_are_refused_during_a_transfer():
    node = behind()
    node.raw.transfer_leader(3)
    assert node.raw.status().transferee == 3
    with pytest.raises(RefusedError, match="node 3"):
        node.raw.propose(b"y")
    with pytest.raises(RefusedError):
        node.raw.step(Message(T.PROP, to=1, from_=2, entries=[Entry(data=b"y")]))


def test_transfer_is_aborted_after_an_election_timeout():
    node = behind()
    node.tick(7)
    node.raw.transfer_leader(3)
    node.tick(9)
    assert node.raw.status().transferee == 3, "counted from the wish on"
    node.tick()
    assert node.raw.status().transferee == 0
    node.raw.propose(b"y")
    assert node.raw.role is Role.LEADER


def test_repeating_a_transfer_request_does_not_extend_the_transfer_timeout():
    node = behind()
    node.raw.transfer_leader(3)
    node.tick(5)
    node.raw.transfer_leader(3)
    node.tick(5)
    assert node.raw.status().transferee == 0


def test_new_leadership_transfer_replaces_a_pending_one():
    node = behind()
    node.raw.transfer_leader(3)
    node.raw.transfer_leader(2)
    assert [message.to for message in node.sent(T.TIMEOUT_NOW)] == [2]
    assert node.raw.status().transferee == 2


def test_transferring_leadership_to_the_current_leader_aborts_a_pending_transfer():
    node = behind()
    node.raw.transfer_leader(3)
    node.raw.transfer_leader(1)
    assert node.raw.status().transferee == 0
    assert node.raw.role is Role.LEADER
    node.raw.propose(b"y")


def test_transfer_to_a_learner_or_unknown_node_is_ignored():
    node = Node(learners=(4,))
    node.lead()
    for transferee in (4, 9):
        node.raw.transfer_leader(transferee)
        assert node.raw.status().transferee == 0
    node.raw.propose(b"x")


def test_learner_ignores_the_timeout_now_message():
    node = Node(4, learners=(4,))
    node.step(T.TIMEOUT_NOW, 2, term=1)
    assert (node.raw.role, node.raw.term) == (Role.FOLLOWER, 1)


def test_removing_the_transferee_aborts_the_transfer():
    node = Node()
    node.lead()
    node.acknowledge(2, 3)
    node.work()
    node.raw.propose_conf_change(ConfChange.remove(3))
    node.work()
    node.raw.transfer_leader(3)
    node.acknowledge(2)
    node.work()
    assert node.raw.status().transferee == 0
    node.raw.propose(b"x")


def test_removing_another_member_does_not_abort_the_transfer():
    node = Node(voters=(1, 2, 3, 4))
    node.lead()
    node.acknowledge(2, 3, 4)
    node.work()
    node.raw.propose_conf_change(ConfChange.remove(4))
    node.work()
    node.raw.transfer_leader(3)
    node.acknowledge(2, 4)
    node.work()
    assert node.raw.status().transferee == 3


def test_higher_term_aborts_the_transfer():
    node = behind()
    node.raw.transfer_leader(3)
    node.step(T.HEARTBEAT, 2, term=9)
    assert node.raw.status().transferee == 0
    node.work()
    node.lead()
    node.raw.propose(b"x")


def test_leader_keeps_leadership_if_the_timeout_now_message_is_lost():
    group = Group(1, 2, 3)
    leader = group.elect(1)
    group.drop = lambda message: message.type is T.TIMEOUT_NOW
    leader.raw.transfer_leader(2)
    group.settle()
    group.tick(10)
    group.heal()
    assert group.leader() is leader
    leader.raw.propose(b"x")
    group.settle()
    assert group[3].data() == [b"x"]
