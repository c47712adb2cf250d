"""When followers are notified of commits."""

from raft_group import Node, T

from wetware.raft.core import ConfChange, EntryType
from wetware.raft.node.core.commit_notifications import MAX_DELAY_SECONDS, CommitNotifications


def leading(**settings):
    """Return a leader of three that has committed its first entry, and its notifications."""
    node = Node(announce_commits=False, **settings)
    notifications = CommitNotifications(node.raw)
    node.lead()
    node.acknowledge(2, 3)
    node.work()
    return node, notifications


def told(node):
    """Return the recipient, commit index and entry count of each append."""
    return [(message.to, message.commit, len(message.entries)) for message in node.sent(T.APP)]


def commit(node):
    """Commit one more entry, and return the appends sent meanwhile."""
    node.raw.propose(b"x")
    sent = told(node)
    node.acknowledge(2, 3)
    assert node.raw.committed == node.log.last_index
    return sent


def test_without_notifications_the_commit_index_is_sent_with_the_next_message():
    node, _ = leading()
    assert commit(node) == [(2, 1, 1), (3, 1, 1)]
    assert told(node) == []
    assert commit(node) == [(2, 2, 1), (3, 2, 1)]
    node.tick()
    assert [message.commit for message in node.sent(T.HEARTBEAT)] == [3, 3]


def test_commit_notification_goes_only_to_followers_that_lack_the_commit_index():
    node, _ = leading()
    commit(node)
    node.raw.announce_commit(1)
    assert told(node) == [], "the append told it"
    node.raw.announce_commit(2)
    assert told(node) == [(2, 2, 0), (3, 2, 0)]
    node.raw.announce_commit(2)
    assert told(node) == []
    commit(node)
    node.raw.announce_commit(3, [3])
    assert told(node) == [(3, 3, 0)]


def test_follower_sends_no_commit_notifications():
    node = Node(announce_commits=False)
    node.step(T.APP, 2, term=1, index=0, commit=0)
    node.work()
    node.raw.announce_commit(5)
    assert node.work() == []


def test_removed_member_is_told_that_its_removal_was_committed():
    node, _ = leading()
    node.raw.propose_conf_change(ConfChange.remove(3))
    node.work()
    node.acknowledge(2)
    changed = node.handle().committed[-1]
    assert changed.type is EntryType.CONF_CHANGE_V2
    assert (3, changed.index, 0) in told(node)


def test_commit_index_is_announced_after_a_delay_unless_an_append_has_carried_it():
    node, notifications = leading()
    notifications.send(1.0)
    assert (told(node), notifications.due) == ([], 1.0 + MAX_DELAY_SECONDS)
    notifications.send(1.0 + MAX_DELAY_SECONDS)
    assert (told(node), notifications.due) == ([(2, 1, 0), (3, 1, 0)], None)
    commit(node)
    notifications.send(2.0)
    commit(node)
    notifications.send(2.0 + MAX_DELAY_SECONDS)
    assert told(node) == [], "the append told it"
    assert notifications.due == 2.0 + 2 * MAX_DELAY_SECONDS, "and brought news of its own"
    notifications.send(2.0 + 2 * MAX_DELAY_SECONDS)
    assert told(node) == [(2, 3, 0), (3, 3, 0)]
    notifications.send(9.0)
    assert (told(node), notifications.due) == ([], None)


def test_follower_that_recently_proposed_learns_the_commit_index_immediately():
    node, notifications = leading()
    notifications.send(1.0)
    notifications.record_request(2)
    notifications.send(1.0)
    assert told(node) == [(2, 1, 0)], "also of what waits already"
    commit(node)
    notifications.send(1.001)
    assert told(node) == [(2, 2, 0)]
    for _ in range(20):
        notifications.tick()
    commit(node)
    notifications.send(1.002)
    assert told(node) == []


def test_former_leader_sends_no_notifications():
    node, notifications = leading()
    notifications.send(1.0)
    commit(node)
    node.step(T.APP, 2, term=9, index=0, commit=0)
    node.work()
    notifications.send(2.0)
    assert (node.work(), notifications.due) == ([], None)
