"""Flow control of appends to each follower, and limits on in-flight data: thesis 10.2.1."""

import pytest
from raft_group import Node, T, storage_with

from wetware.raft.core import ConfChange, Entry
from wetware.raft.core.errors import OverloadedError
from wetware.raft.core.tracker.progress import FlowState

# --- limits -----------------------------------------------------------------------------------------------


def test_uncommitted_data_is_bounded():
    node = Node(max_uncommitted_size=10)
    node.lead()
    node.acknowledge(2, 3)
    node.work()
    node.raw.propose(b"12345678")
    node.raw.propose(b"90")
    with pytest.raises(OverloadedError) as refused:
        node.raw.propose(b"1")
    assert (refused.value.limit, refused.value.used, refused.value.allowed) == (
        "max_uncommitted_size",
        11,
        10,
    )
    assert node.log.last_index == 3
    node.work()
    node.acknowledge(2)
    node.work()
    node.raw.propose(b"12345678")


def test_proposal_is_refused_if_it_exceeds_the_limit_on_uncommitted_data_by_one_byte():
    node = Node(max_uncommitted_size=1)
    node.lead()
    node.raw.propose(b"1")
    with pytest.raises(OverloadedError):
        node.raw.propose(b"2")


def test_empty_entry_is_accepted_even_if_uncommitted_entries_exceed_their_size_limit():
    node = Node(max_uncommitted_size=1)
    node.lead()
    node.raw.propose(b"12")
    node.raw.propose(b"")
    with pytest.raises(OverloadedError):
        node.raw.propose(b"1")


def test_oversized_proposal_is_accepted_when_nothing_is_uncommitted():
    node = Node(max_uncommitted_size=4)
    node.lead()
    node.raw.propose(b"123456789")
    with pytest.raises(OverloadedError):
        node.raw.propose(b"1")


def test_uncommitted_size_resets_in_a_new_term():
    node = Node(max_uncommitted_size=4)
    node.lead()
    node.raw.propose(b"1234")
    node.work()
    node.step(T.HEARTBEAT, 2, term=5)
    node.work()
    node.lead()
    node.raw.propose(b"1234")


def test_uncommitted_size_never_goes_negative():
    node = Node(max_uncommitted_size=10)
    node.step(T.APP, 2, term=1, entries=[Entry(1, 1, data=b"x" * 100)], commit=0)
    node.work()
    node.lead()
    node.acknowledge(2, 3)
    node.work()
    assert node.raft.uncommitted_size == 0
    node.raw.propose(b"1234567890")
    with pytest.raises(OverloadedError):
        node.raw.propose(b"1")


def test_appends_are_split_at_the_message_size():
    node = Node(max_size_per_message=60)  # two entries of 4 + 24 bytes
    node.lead()
    node.raw.propose(*[b"data"] * 5)
    node.work()
    node.acknowledge(2, index=1)
    appends = [message for message in node.sent(T.APP) if message.to == 2 and message.entries]
    assert [(message.index, len(message.entries)) for message in appends] == [(1, 2), (3, 2), (5, 1)]


def test_an_entry_larger_than_a_message_is_sent_alone():
    node = Node(max_size_per_message=0)
    node.lead()
    node.raw.propose(b"x" * 100, b"y" * 100)
    node.work()
    node.acknowledge(2, index=1)
    appends = [message for message in node.sent(T.APP) if message.to == 2 and message.entries]
    assert [len(message.entries) for message in appends] == [1, 1]


def test_one_append_message_can_contain_both_stored_and_not_yet_stored_entries():
    node = Node(storage=storage_with((1, 1, 1), term=1), max_size_per_message=24 * 2)
    node.lead()
    node.step(T.APP_RESP, 2, index=3, reject=True, reject_hint=0)
    (probe,) = node.sent(T.APP)
    assert (probe.index, len(probe.entries)) == (0, 2)
    node.step(T.APP_RESP, 2, index=2)
    (append,) = node.sent(T.APP)
    assert (append.index, [entry.term for entry in append.entries]) == (2, [1, 2])


def test_committed_entries_are_delivered_in_bounded_batches():
    node = Node(voters=(1,), max_committed_size_per_ready=60)
    node.raw.campaign()
    node.work()
    node.raw.propose(*[b"data"] * 5)
    batches = []
    while node.raw.has_ready():
        ready = node.handle()
        if ready.committed:
            batches.append(len(ready.committed))
    assert batches == [2, 2, 1]


# --- flow to a follower (10.2.1) --------------------------------------------------------------------------


def test_a_probed_follower_gets_one_append_until_it_answers():
    node = Node()
    node.lead()
    for _ in range(3):
        node.raw.propose(b"x")
    assert [message.to for message in node.sent(T.APP)] == []
    assert node.progress(2).paused
    node.step(T.HEARTBEAT_RESP, 2)
    (append,) = node.sent(T.APP)
    assert (append.to, append.index, len(append.entries)) == (2, 0, 4)
    node.raw.propose(b"x")
    assert node.sent(T.APP) == []


def test_follower_enters_the_replicate_state_after_acknowledging_an_append():
    node = Node()
    node.lead()
    node.acknowledge(2, 3)
    node.work()
    for i in range(5):
        node.raw.propose(b"x")
        appends = [message for message in node.sent(T.APP) if message.entries]
        assert [(message.to, message.index) for message in appends] == [(2, 1 + i), (3, 1 + i)]
    assert (node.progress(2).match, node.progress(2).next) == (1, 7)


def test_full_window_pauses_appends_until_a_response_arrives():
    node = Node(max_inflight_messages=3)
    node.lead()
    node.acknowledge(2, 3)
    node.work()
    for _ in range(6):
        node.raw.propose(b"x")
    assert [message.index for message in node.sent(T.APP) if message.to == 2 and message.entries] == [1, 2, 3]
    node.acknowledge(2, index=2)
    sent = [message for message in node.sent(T.APP) if message.to == 2 and message.entries]
    assert [(message.index, len(message.entries)) for message in sent] == [(4, 3)]
    assert node.progress(2).paused


def test_one_acknowledgement_can_free_the_whole_inflight_window():
    node = Node(max_inflight_messages=2, max_size_per_message=24)
    node.lead()
    node.acknowledge(2, 3)
    node.work()
    for _ in range(6):
        node.raw.propose(b"x")
    node.work()
    node.acknowledge(2, index=3)
    sent = [message for message in node.sent(T.APP) if message.to == 2 and message.entries]
    assert [message.index for message in sent] == [3, 4]


def test_window_is_also_limited_by_bytes():
    node = Node(max_inflight_bytes=100, max_size_per_message=100)
    node.lead()
    node.acknowledge(2, 3)
    node.work()
    for _ in range(4):
        node.raw.propose(b"x" * 60)
    assert [message.index for message in node.sent(T.APP) if message.to == 2 and message.entries] == [1, 2]
    node.acknowledge(2, index=2)
    assert [message.index for message in node.sent(T.APP) if message.to == 2 and message.entries] == [3]


def test_stale_acknowledgements_do_not_free_the_inflight_window():
    node = Node(max_inflight_messages=2)
    node.lead()
    node.acknowledge(2, 3)
    node.work()
    for _ in range(3):
        node.raw.propose(b"x")
    node.work()
    node.acknowledge(2, index=1)
    assert node.sent(T.APP) == []
    assert node.progress(2).paused


def test_heartbeat_response_triggers_an_empty_append_even_if_the_window_is_full():
    """If all in-flight appends were lost, the response to this one reopens the window."""
    node = Node(max_inflight_messages=2)
    node.lead()
    node.acknowledge(2, 3)
    node.work()
    for _ in range(3):
        node.raw.propose(b"x")
    node.work()
    for _ in range(3):
        node.step(T.HEARTBEAT_RESP, 2)
        (append,) = node.sent(T.APP)
        assert (append.to, append.index, list(append.entries)) == (2, 3, [])
        node.raw.propose(b"y")
        assert [message for message in node.sent(T.APP) if message.to == 2] == []
    node.step(T.APP_RESP, 2, index=3, reject=True, reject_hint=1, log_term=1)
    (append,) = node.sent(T.APP)
    assert (append.index, len(append.entries)) == (1, 6)
    assert node.progress(2).state is FlowState.PROBE


def test_a_follower_reported_unreachable_is_probed():
    node = Node()
    node.lead()
    node.acknowledge(2, 3)
    node.work()
    node.raw.propose(b"x")
    node.work()
    node.raw.report_unreachable(2)
    assert (node.progress(2).state, node.progress(2).next) == (FlowState.PROBE, 2)
    node.raw.report_unreachable(3)
    node.raw.report_unreachable(3)
    node.raw.report_unreachable(9)
    node.step(T.HEARTBEAT_RESP, 2)
    (append,) = node.sent(T.APP)
    assert (append.to, append.index, len(append.entries)) == (2, 1, 1)


def test_reporting_a_follower_as_unreachable_changes_nothing_if_it_is_already_in_the_probe_state():
    node = Node()
    node.lead()
    node.raw.report_unreachable(2)
    assert node.progress(2).paused
    assert node.progress(2).next == 1


def test_heartbeat_response_from_an_up_to_date_follower_sends_nothing():
    node = Node()
    node.lead()
    node.acknowledge(2, 3)
    node.work()
    node.step(T.HEARTBEAT_RESP, 2)
    assert node.work() == []


def test_new_commit_index_is_sent_to_each_follower_immediately_and_only_once():
    group_lead = Node()
    group_lead.lead()
    group_lead.acknowledge(2, 3)
    group_lead.work()
    group_lead.raw.propose(b"x")
    group_lead.work()
    group_lead.acknowledge(2)
    assert [(message.to, message.commit) for message in group_lead.sent(T.APP)] == [(2, 2), (3, 2)]
    group_lead.acknowledge(3)
    assert group_lead.sent(T.APP) == []


def test_a_follower_that_catches_up_learns_the_commit_index_at_once():
    node = Node()
    node.lead()
    node.acknowledge(2)
    node.raw.propose(b"x")
    node.work()
    node.acknowledge(2)
    node.work()
    assert node.progress(3).paused
    node.step(T.APP_RESP, 3, index=1)
    assert [(m.to, m.index, len(m.entries), m.commit) for m in node.sent(T.APP)] == [(3, 1, 1, 2)]


def test_commit_index_is_sent_again_to_a_lagging_follower_after_a_heartbeat():
    """Earlier messages may have been lost with the window, so the commit index is sent again."""
    node = Node()
    node.lead()
    node.acknowledge(2, 3)
    node.raw.propose(b"a")
    node.work()
    node.acknowledge(2)
    node.work()
    assert (node.progress(3).match, node.progress(3).sent_commit) == (1, 2)
    node.tick()
    node.work()
    assert node.progress(3).sent_commit == 1
    node.acknowledge(3)
    assert [(message.to, message.commit) for message in node.sent(T.APP)] == [(3, 2)]


def test_inflight_window_of_a_follower_is_cleared_in_a_new_term():
    node = Node(max_inflight_messages=1)
    node.lead()
    node.acknowledge(2, 3)
    node.raw.propose(b"x")
    node.work()
    node.step(T.HEARTBEAT, 2, term=9)
    node.work()
    node.lead()
    assert len(node.progress(2).inflights) == 0
    assert node.progress(2).state is FlowState.PROBE
    assert (node.progress(2).match, node.progress(2).next) == (0, 3)
    assert node.progress(1).match == 3


# --- paused followers ---


def holding(*held, **settings):
    """Return a leader with up-to-date followers, some of which are paused."""
    node = Node(announce_commits=False, **settings)
    node.lead()
    node.acknowledge(2, 3)
    node.work()
    node.raw.pause_followers(held)
    return node


def appends(node):
    """Return the recipient and entry count of each append."""
    return [(message.to, len(message.entries)) for message in node.sent(T.APP)]


def test_paused_follower_catches_up_when_resumed():
    node = holding(3)
    for _ in range(3):
        node.raw.propose(b"x")
        assert appends(node) == [(2, 1)]
        node.acknowledge(2)
    assert node.raw.committed == node.log.last_index
    node.step(T.APP_RESP, 3, index=1)
    assert appends(node) == [], "an old answer of its own changes nothing"
    node.raw.pause_followers((2,))
    assert appends(node) == [(3, 3)]
    node.raw.propose(b"x")
    assert appends(node) == [(3, 1)]


def test_paused_follower_catches_up_after_a_heartbeat():
    node = holding(3)
    node.raw.propose(b"x")
    node.work()
    node.step(T.HEARTBEAT_RESP, 3)
    assert appends(node) == [(3, 1)]


def test_paused_follower_is_sent_its_missing_entries_when_the_leader_announces_a_commit():
    node = holding(3)
    node.raw.propose(b"x")
    node.work()
    node.acknowledge(2)
    node.raw.announce_commit(node.raw.committed, [3])
    assert appends(node) == [(3, 1)]


def test_commit_announcement_sends_a_paused_follower_all_its_missing_entries_even_in_several_messages():
    node = holding(3, max_size_per_message=1)
    for _ in range(3):
        for _ in range(3):
            node.raw.propose(b"x")
            node.work()
            node.acknowledge(2)
            node.work()
        node.raw.announce_commit(node.raw.committed)
        assert [to for to, count in appends(node) if count] == [3, 3, 3]
        node.acknowledge(3)


def test_paused_follower_learns_of_its_removal():
    node = holding(3)
    node.raw.propose(b"x")
    node.work()
    node.acknowledge(2)
    node.raw.announce_commit(node.raw.committed)
    node.work()
    node.acknowledge(3)
    node.raw.propose_conf_change(ConfChange.remove(3))
    node.work()
    node.acknowledge(2)
    told = [message for message in node.sent(T.APP) if message.to == 3]
    assert [(len(message.entries), message.commit) for message in told] == [(1, node.log.last_index)]


def test_leadership_transfer_resumes_replication_to_a_paused_target():
    node = holding(3, max_size_per_message=1)
    for _ in range(2):
        node.raw.propose(b"x")
    node.work()
    node.raw.transfer_leader(3)
    assert appends(node) == [(3, 1)]
    node.acknowledge(3, index=node.log.last_index - 1)
    assert appends(node) == [(3, 1)]
    node.raw.pause_followers((3,))
    assert not node.raw.paused_followers
    node.acknowledge(3)
    assert [message.to for message in node.sent(T.TIMEOUT_NOW)] == [3]


def test_membership_change_unpauses_all_followers():
    node = holding(2, 3)
    node.raw.propose_conf_change(ConfChange.remove(3))
    assert appends(node) == []
    node.step(T.HEARTBEAT_RESP, 2)
    node.work()
    node.acknowledge(2)
    assert 3 in dict(appends(node)), "whom it removes is told"
    assert not node.raw.paused_followers


def test_followers_can_be_paused_only_by_the_leader_and_only_for_its_term():
    node = Node()
    node.raw.pause_followers((2,))
    assert not node.raw.paused_followers
    node.lead()
    node.raw.pause_followers((2,))
    assert node.raw.paused_followers == {2}
    node.step(T.APP, 2, term=9, index=0, commit=0)
    assert not node.raw.paused_followers
