"""Which member campaigns, and when, after the connection to the leader is lost."""

import pytest
from raft_group import Node, T, storage_with

from wetware.raft.core import Message, Role
from wetware.raft.node.core.early_election import MAX_CAMPAIGN_DELAY_TICKS, EarlyElection

VOTERS = (1, 2, 3)


class Follower:
    """Member 3, whose log ends with entry 5 of term 1 and whose leader is member 1."""

    def __init__(self, voters=VOTERS, draw=MAX_CAMPAIGN_DELAY_TICKS):
        storage = storage_with((1,) * 5, voters=voters, term=1, commit=1)
        self.node = Node(3, storage, pre_vote=True, check_quorum=True, election_tick=12)
        self.early = EarlyElection(self.node.raw, lambda _: draw - 1)
        self.node.step(T.HEARTBEAT, 1, commit=1)
        self.node.work()

    def asked(self, candidate, index):
        """Request a pre-vote for a candidate with this last index, and return whether it is granted."""
        message = Message(T.PRE_VOTE, to=3, from_=candidate, term=2, index=index, log_term=1)
        self.node.raw.step(message)
        self.early.on_pre_vote_request(message)
        sent = self.node.work()
        self.campaigns = any(one.type is T.PRE_VOTE for one in sent)
        return any(one.type is T.PRE_VOTE_RESP and not one.reject for one in sent)

    def ticks_until_campaign(self):
        for count in range(1, 2 * MAX_CAMPAIGN_DELAY_TICKS):
            self.early.tick()
            if self.node.sent(T.PRE_VOTE):
                return count
        return None


@pytest.mark.search
def test_follower_campaigns_after_a_random_delay_when_its_leader_is_lost():
    for draw in (1, 4, MAX_CAMPAIGN_DELAY_TICKS):
        follower = Follower(draw=draw)
        follower.early.leader_lost(1)
        assert follower.ticks_until_campaign() == draw


def test_losing_a_follower_does_not_trigger_an_election():
    follower = Follower()
    follower.early.leader_lost(2)
    assert follower.ticks_until_campaign() is None
    assert follower.node.raw.lead == 1


def test_voter_postpones_its_own_campaign_if_another_candidate_can_win():
    follower = Follower(draw=1)
    follower.early.leader_lost(1)
    assert follower.asked(2, index=5)
    assert not follower.campaigns
    assert follower.ticks_until_campaign() == MAX_CAMPAIGN_DELAY_TICKS


def test_a_voter_campaigns_at_once_when_the_only_other_candidate_has_an_older_log():
    follower = Follower()
    follower.early.leader_lost(1)
    assert not follower.asked(2, index=4)
    assert follower.campaigns


def test_voter_campaigns_early_if_the_leader_is_silent_and_the_candidate_cannot_win():
    follower = Follower()
    follower.node.tick(12)
    assert not follower.asked(2, index=4)
    assert follower.campaigns


def test_only_one_voter_campaigns_immediately_after_rejecting_an_outdated_candidate():
    for candidate, at_once in {2: True, 4: False, 5: False}.items():
        follower = Follower(voters=(1, 2, 3, 4, 5))
        follower.early.leader_lost(1)
        assert not follower.asked(candidate, index=4)
        assert follower.campaigns is at_once
        assert at_once or follower.ticks_until_campaign() == 1


def test_a_voter_that_hears_the_leader_does_not_campaign():
    follower = Follower()
    assert not follower.asked(2, index=4)
    assert not follower.campaigns
    assert follower.ticks_until_campaign() is None
    assert follower.node.raw.role is Role.FOLLOWER


def test_non_voter_does_not_campaign():
    for voters in ((2,), (1, 2)):
        follower = Follower(voters=voters)
        follower.early.leader_lost(1)
        assert not follower.asked(2, index=4)
        assert follower.ticks_until_campaign() is None


def test_vote_request_from_a_non_voter_does_not_delay_the_campaign():
    follower = Follower(draw=2)
    follower.early.leader_lost(1)
    follower.asked(9, index=9)
    assert follower.ticks_until_campaign() == 2
