"""A leader that removes itself from a group of two does not leave the other member stuck.

Found by the simulation (seeds 1185, 2014 and 2834). The leader steps down once it has applied its own
demotion or removal. If its last messages are lost, the other member has that change but does not know that it
is committed, so it still needs the old leader's vote. The old leader refuses because its own log is longer,
and does not campaign because it is not a voter. Without the fix, no leader was ever elected.
"""

import random

import pytest

from wetware.raft.core import (
    Change,
    ChangeType,
    ConfChange,
    Config,
    EntryType,
    MemoryStorage,
    RawNode,
    Role,
    Snapshot,
)


class Pair:
    """Two nodes that store, apply and send immediately. Messages to a partitioned node are lost."""

    def __init__(self, *, pre_vote):
        rng = random.Random(0)
        self.storages = {node_id: MemoryStorage(Snapshot.for_new_cluster([1, 2])) for node_id in (1, 2)}
        self.nodes = {
            node_id: RawNode(Config(id=node_id, pre_vote=pre_vote), storage, rng.randrange)
            for node_id, storage in self.storages.items()
        }
        self.cut = set()

    def work(self):
        while any(node.has_ready() for node in self.nodes.values()):
            for node_id, node in self.nodes.items():
                if not node.has_ready():
                    continue
                ready, storage = node.ready(), self.storages[node_id]
                if ready.hard_state is not None:
                    storage.set_hard_state(ready.hard_state)
                storage.append(ready.entries)
                for entry in ready.committed:
                    if entry.type is not EntryType.NORMAL:
                        node.apply_conf_change(ConfChange.decode(entry.data))
                node.advance()
                for message in ready.messages:
                    if message.to not in self.cut:
                        self.nodes[message.to].step(message)

    def tick(self, count):
        for _ in range(count):
            for node in self.nodes.values():
                node.tick()
            self.work()


@pytest.mark.parametrize("pre_vote", [True, False])
@pytest.mark.parametrize("kind", [ChangeType.REMOVE, ChangeType.ADD_LEARNER])
def test_last_voter_becomes_leader_even_if_it_missed_the_removal_of_the_other(kind, pre_vote):
    pair = Pair(pre_vote=pre_vote)
    one, two = pair.nodes[1], pair.nodes[2]
    one.campaign()
    pair.work()
    assert one.role is Role.LEADER
    one.propose_conf_change(ConfChange((Change(kind, 1),)))
    # The other member acknowledges the change. Later entries and the commit notification are lost.
    ready = one.ready()
    pair.storages[1].append(ready.entries)
    for message in ready.messages:
        two.step(message)
    one.advance()
    one.propose(b"behind it")
    pair.cut = {2}
    pair.work()
    assert one.role is Role.FOLLOWER
    assert one.conf_state.voters == (2,)
    assert two.conf_state.voters == (1, 2)
    assert one.status().last_index > two.status().last_index
    pair.cut = set()
    pair.tick(60)
    assert two.conf_state.voters == (2,)
    assert two.role is Role.LEADER
    assert two.propose(b"on it goes") is not None
