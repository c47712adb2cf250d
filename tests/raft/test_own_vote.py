"""A candidate becomes leader only once its own vote is stored, even if the other votes suffice.

Found by the simulation (seed 170 of its first version). With asynchronous storage writes, two other votes may
arrive before the candidate's own term and vote are on disk. If it became leader and then crashed, it could
win the same votes again and lead twice in one term with different logs. Two different entries would then have
the same index and term.
"""

import random

from wetware.raft.core import (
    APPEND_THREAD,
    Config,
    MemoryStorage,
    Message,
    MessageType,
    RawNode,
    Role,
    Snapshot,
)


def grant(sender, term):
    return Message(MessageType.VOTE_RESP, to=1, from_=sender, term=term)


def candidate():
    """Return a candidate in a group of three, whose storage thread has not run yet."""
    rng = random.Random(0)
    config = Config(id=1, async_storage_writes=True, pre_vote=False)
    node = RawNode(config, MemoryStorage(Snapshot.for_new_cluster([1, 2, 3])), rng.randrange)
    node.campaign()
    writes = [message for message in node.ready().messages if message.to == APPEND_THREAD]
    assert len(writes) == 1
    return node, writes[0]


def test_candidate_does_not_lead_before_its_vote_is_stored():
    node, write = candidate()
    node.step(grant(2, node.term))
    node.step(grant(3, node.term))
    assert node.role is Role.CANDIDATE
    for response in write.responses:
        node.step(response)
    assert node.role is Role.LEADER


def test_candidate_in_a_group_of_three_wins_with_its_own_stored_vote_and_one_other():
    node, write = candidate()
    for response in write.responses:
        node.step(response)
    assert node.role is Role.CANDIDATE
    node.step(grant(3, node.term))
    assert node.role is Role.LEADER
