"""The core's public interface: `Ready`, `advance`, asynchronous storage, hard state, status and errors."""

import itertools
import random

import pytest
from raft_group import Group, Node, T, entries, storage_with

from wetware.errors import BrokenError, LimitError, LocalError, RemoteError
from wetware.raft.core import (
    APPEND_THREAD,
    APPLY_THREAD,
    FORWARDED_TYPES,
    NO_LIMIT,
    ConfChange,
    Config,
    ConfState,
    Entry,
    HardState,
    MemoryStorage,
    Message,
    RawNode,
    ReadMode,
    Role,
    Snapshot,
    SoftState,
    is_local_target,
)
from wetware.raft.core.errors import (
    ConfChangeError,
    NoLeaderError,
    OverloadedError,
    ProtocolError,
    RefusedError,
)
from wetware.raft.core.messages import LOCAL_TYPES, RESPONSE_TYPES, TERMLESS_TYPES


def is_empty(ready):
    return not any(ready)


# --- Ready and advance ------------------------------------------------------------------------------------


def test_new_node_has_no_pending_ready_batch():
    node = Node()
    assert not node.raw.has_ready()
    assert is_empty(node.raw.ready())


def test_calling_ready_twice_without_advance_is_an_error():
    node = Node()
    node.raw.ready()
    with pytest.raises(LocalError, match=r"advance\(\)"):
        node.raw.ready()
    node.raw.advance()
    node.raw.ready()


def test_calling_advance_without_a_ready_batch_is_an_error():
    with pytest.raises(LocalError, match="no Ready"):
        Node().raw.advance()


def test_has_ready_is_true_exactly_if_the_ready_batch_is_not_empty():
    """Checked on every node, at every step of a short history."""
    group = Group(1, 2, 3, seed=4)
    dice = random.Random(1)
    for step in range(300):
        node = group[dice.randrange(1, 4)]
        if node.raw.has_ready():
            ready = node.handle()
            assert not is_empty(ready)
            for message in ready.messages:
                group.deliver(message)
        else:
            assert is_empty(node.handle())
        node.raw.tick()
        if step % 10 == 0 and group.leader():
            group.leader().raw.propose(b"x")
            group.leader().raw.read_index(b"%d" % step)
    assert group.leader() is not None


def test_soft_state_is_reported_when_it_changes():
    node = Node(voters=(1,))
    node.raw.campaign()
    assert node.handle().soft_state == SoftState(0, Role.CANDIDATE)
    assert node.handle().soft_state == SoftState(1, Role.LEADER)
    assert node.handle().soft_state is None


def test_hard_state_is_reported_when_it_changes():
    node = Node(storage=storage_with((1, 1), term=1))
    assert node.handle().hard_state is None
    node.step(T.HEARTBEAT, 2, commit=1)
    assert node.handle().hard_state == HardState(1, 0, 1)
    assert node.handle().hard_state is None
    node.step(T.HEARTBEAT, 2, term=2)
    ready = node.handle()
    assert (ready.hard_state, ready.must_sync) == (HardState(2, 0, 1), True)
    node.step(T.VOTE, 3, term=3, index=9, log_term=9)
    ready = node.handle()
    assert (ready.hard_state, ready.must_sync) == (HardState(3, 3, 1), True)


def test_ready_batch_with_only_a_vote_must_be_synced():
    node = Node(storage=storage_with(term=3))
    node.step(T.VOTE, 3)
    ready = node.handle()
    assert (ready.hard_state, ready.must_sync) == (HardState(3, 3, 0), True)


def test_ready_batch_with_new_entries_requires_a_sync_even_if_the_hard_state_is_unchanged():
    node = Node()
    node.lead()
    node.raw.propose(b"x")
    ready = node.handle()
    assert (ready.hard_state, ready.must_sync) == (None, True)


def test_entries_and_messages_of_a_ready_batch_do_not_reappear_in_the_next_batch():
    node = Node()
    node.lead()
    node.acknowledge(2, 3)
    node.work()
    node.raw.propose(b"x")
    node.raw.read_index(b"r")
    first = node.raw.ready()
    assert first.entries
    assert [message.type for message in first.messages] == [T.APP, T.APP, T.HEARTBEAT, T.HEARTBEAT]
    node.raw.advance()
    assert is_empty(node.raw.ready())


def test_changes_made_while_a_ready_batch_is_handled_appear_in_the_next_batch():
    node = Node(voters=(1,))
    node.raw.campaign()
    node.work()
    node.raw.propose(b"a")
    ready = node.raw.ready()
    node.raw.propose(b"b")
    node.storage.append(ready.entries)
    node.raw.advance()
    assert [entry.data for entry in ready.entries] == [b"a"]
    ready = node.raw.ready()
    assert [entry.data for entry in ready.entries] == [b"b"]
    assert [entry.data for entry in ready.committed] == [b"a"]


def test_entries_are_applied_once_and_in_order():
    group = Group(1, 2, 3)
    leader = group.elect(1)
    for i in range(10):
        leader.raw.propose(b"%d" % i, b"%d" % -i)
        if i % 3 == 0:
            group.settle()
    group.settle()
    for node in group.nodes.values():
        indexes = [entry.index for entry in node.applied]
        assert indexes == list(range(2, leader.log.last_index + 1))


def test_follower_can_store_and_apply_an_entry_in_the_same_ready_batch():
    node = Node(storage=storage_with(term=1))
    node.step(T.APP, 2, entries=entries(1, 1, 1), commit=1)
    ready = node.raw.ready()
    assert [entry.index for entry in ready.entries] == [1, 2]
    assert [entry.index for entry in ready.committed] == [1]


def test_propose_returns_term_and_index():
    node = Node()
    node.lead()
    assert node.raw.propose(b"a", b"b") == (1, 2)
    assert node.raw.propose_conf_change(ConfChange.add_voter(4)) == (1, 4)


def test_message_that_raises_protocol_error_leaves_the_node_unchanged():
    node = Node(storage=storage_with((1, 1), term=1))
    for message in (
        Message(T.APP, to=1, from_=2, term=1, index=2, log_term=1, entries=[Entry(1, 9)]),
        Message(T.SNAP, to=1, from_=2, term=1),
        Message(T.HEARTBEAT, to=1, from_=2, term=1, commit=7),
        Message(T.PROP, to=9, from_=2),
    ):
        with pytest.raises(ProtocolError):
            node.raw.step(message)
    assert node.terms() == [1, 1]
    assert node.raw.status().hard_state == HardState(1, 0, 0)


# --- asynchronous storage writes (10.2.1) -----------------------------------------------------------------


def parts(ready):
    """Split a Ready's messages into those for the append thread, the apply thread, and peers."""
    append = [message for message in ready.messages if message.to == APPEND_THREAD]
    apply = [message for message in ready.messages if message.to == APPLY_THREAD]
    assert len(append) <= 1
    assert len(apply) <= 1
    rest = [message for message in ready.messages if not is_local_target(message.to)]
    return append[0] if append else None, apply[0] if apply else None, rest


def store(node, message):
    """Do the append thread's work, and return the responses."""
    if message.term:
        node.storage.set_hard_state(HardState(message.term, message.vote, message.commit))
    if message.snapshot is not None:
        node.storage.apply_snapshot(message.snapshot)
    node.storage.append(message.entries)
    return list(message.responses)


def give(node, messages):
    others = []
    for message in messages:
        if message.to == node.config.id:
            node.raw.step(message)
        else:
            others.append(message)
    return others


def test_advance_is_rejected_with_async_storage_writes():
    node = Node(async_storage_writes=True)
    node.raw.ready()
    node.raw.ready()
    with pytest.raises(LocalError, match="pass the storage responses to step"):
        node.raw.advance()


def async_leader(**settings):
    node = Node(async_storage_writes=True, **settings)
    node.raw.campaign()
    append, _, rest = parts(node.raw.ready())
    give(node, store(node, append))
    for message in rest:
        if node.raw.role is Role.CANDIDATE:
            node.step(T.VOTE_RESP, message.to)
    if node.raw.role is not Role.LEADER:
        raise AssertionError("not elected")
    return node


def test_own_vote_is_counted_after_the_append_thread_has_stored_it():
    node = Node(voters=(1,), async_storage_writes=True)
    node.raw.campaign()
    append, apply, rest = parts(node.raw.ready())
    assert (append.term, append.vote, append.commit, apply, rest) == (1, 1, 0, None, [])
    assert [(message.type, message.to) for message in append.responses] == [(T.VOTE_RESP, 1)]
    assert node.raw.role is Role.CANDIDATE
    give(node, store(node, append))
    assert node.raw.role is Role.LEADER


def test_leader_sends_new_entries_to_followers_before_it_has_stored_them_itself():
    node = async_leader()
    append, _, rest = parts(node.raw.ready())
    assert [message.type for message in rest] == [T.APP, T.APP]
    assert [(message.type, message.from_, message.index) for message in append.responses] == [
        (T.APP_RESP, 1, 1),
        (T.STORAGE_APPEND_RESP, APPEND_THREAD, 1),
    ]
    assert append.term == 0, "without a change of hard state there is none to store"
    node.step(T.APP_RESP, 2, index=1)
    assert node.log.committed == 0
    give(node, store(node, append))
    assert node.log.committed == 1


def test_only_stored_entries_are_delivered_for_applying():
    node = async_leader()
    append, _, _ = parts(node.raw.ready())
    node.step(T.APP_RESP, 2, index=1)
    node.step(T.APP_RESP, 3, index=1)
    assert node.log.committed == 1
    _, apply, _ = parts(node.raw.ready())
    assert apply is None
    give(node, store(node, append))
    _, apply, _ = parts(node.raw.ready())
    assert [entry.index for entry in apply.entries] == [1]
    assert node.raw.applied == 0
    give(node, apply.responses)
    assert node.raw.applied == 1


def test_several_storage_writes_can_be_pending_at_the_same_time():
    node = async_leader()
    node.acknowledge(2, 3)
    writes = []
    for i in range(3):
        if i:
            node.raw.propose(b"%d" % i)
        append, _, _ = parts(node.raw.ready())
        writes.append(append)
    assert [[entry.index for entry in write.entries] for write in writes] == [[1], [2], [3]]
    for write in writes:
        give(node, store(node, write))
    assert node.storage.last_index() == 3
    assert not node.log.has_unstable_entries()


def test_storage_acknowledgement_from_an_old_term_is_ignored():
    """An A-B-A case: the log is stored, replaced, and then has the same last entry again."""
    node = Node(async_storage_writes=True, storage=storage_with(term=1))
    node.step(T.APP, 2, entries=entries(1, 1))
    first, _, _ = parts(node.raw.ready())
    node.step(T.APP, 3, term=2, entries=entries(1, 2))
    second, _, _ = parts(node.raw.ready())
    node.step(T.APP, 2, term=3, entries=entries(1, 1))
    third, _, _ = parts(node.raw.ready())
    give(node, store(node, first))
    assert node.log.has_unstable_entries(), "what is on disk now is about to be replaced by the second write"
    give(node, store(node, second))
    assert node.log.has_unstable_entries()
    give(node, store(node, third))
    assert not node.log.has_unstable_entries()
    assert node.storage.term(1) == 1


def test_follower_acknowledges_entries_only_after_the_append_thread_has_stored_them():
    node = Node(async_storage_writes=True, storage=storage_with(term=1))
    node.step(T.APP, 2, entries=entries(1, 1))
    append, _, rest = parts(node.raw.ready())
    assert rest == []
    (answer,) = give(node, store(node, append))
    assert (answer.type, answer.to, answer.index) == (T.APP_RESP, 2, 1)


def test_response_to_a_repeated_append_waits_for_earlier_writes():
    node = Node(async_storage_writes=True, storage=storage_with(term=1))
    node.step(T.APP, 2, entries=entries(1, 1))
    node.raw.ready()
    node.step(T.APP, 2, entries=entries(1, 1))
    append, _, rest = parts(node.raw.ready())
    assert rest == []
    assert (list(append.entries), append.term) == ([], 0)
    assert [message.type for message in append.responses] == [T.APP_RESP, T.STORAGE_APPEND_RESP]


def test_a_snapshot_is_applied_only_after_the_append_thread_has_stored_it():
    node = Node(async_storage_writes=True, storage=storage_with(term=1))
    snapshot = Snapshot(11, 1, ConfState((1, 2, 3)))
    node.step(T.SNAP, 2, snapshot=snapshot)
    append, apply, rest = parts(node.raw.ready())
    assert (append.snapshot, apply, rest) == (snapshot, None, [])
    assert [message.type for message in append.responses] == [T.APP_RESP, T.STORAGE_APPEND_RESP]
    assert node.raw.applied == 0
    assert not node.raw.has_ready(), "it is not handed out again"
    node.raw.campaign()
    assert node.raw.role is Role.FOLLOWER
    give(node, store(node, append))
    assert node.raw.applied == 11


def test_stored_snapshot_is_applied_even_if_the_term_has_advanced():
    node = Node(async_storage_writes=True, storage=storage_with(term=1))
    node.step(T.SNAP, 2, snapshot=Snapshot(11, 1, ConfState((1, 2, 3))))
    append, _, _ = parts(node.raw.ready())
    node.step(T.HEARTBEAT, 3, term=2)
    give(node, store(node, append))
    assert node.raw.applied == 11


def test_size_limit_on_entries_being_applied_holds_across_ready_batches():
    node = async_leader(voters=(1,), max_committed_size_per_ready=60)
    node.raw.propose(*[b"data"] * 5)
    append, _, _ = parts(node.raw.ready())
    give(node, store(node, append))
    _, first, _ = parts(node.raw.ready())
    assert [entry.index for entry in first.entries] == [1, 2]
    _, more, _ = parts(node.raw.ready())
    assert more is None
    give(node, first.responses)
    _, second, _ = parts(node.raw.ready())
    assert [entry.index for entry in second.entries] == [3, 4]


def test_two_apply_batches_can_be_in_flight_within_the_size_limit():
    node = async_leader(voters=(1,), max_committed_size_per_ready=1000)
    work = []
    for i in range(2):
        node.raw.propose(b"%d" % i)
        append, _, _ = parts(node.raw.ready())
        give(node, store(node, append))
        _, apply, _ = parts(node.raw.ready())
        work.append(apply)
    assert [[entry.index for entry in apply.entries] for apply in work] == [[1, 2], [3]]
    for apply in work:
        give(node, apply.responses)
    assert node.raw.applied == 3


def test_each_committed_entry_is_handed_out_to_be_applied_as_soon_as_it_is_stored():
    node = async_leader()
    first, _, _ = parts(node.raw.ready())
    node.raw.propose(b"x")
    second, _, _ = parts(node.raw.ready())
    node.acknowledge(2, 3)
    assert node.log.committed == 2
    give(node, store(node, first))
    _, apply, _ = parts(node.raw.ready())
    assert [entry.index for entry in apply.entries] == [1]
    give(node, store(node, second))
    _, apply, _ = parts(node.raw.ready())
    assert [entry.index for entry in apply.entries] == [2], "though the first one is not applied yet"


def test_any_thread_interleaving_gives_the_same_log():
    """The append thread, the apply thread and the network each keep their order, at any speed."""
    for seed in range(20):
        dice = random.Random(seed)
        nodes = {
            i: Node(
                i,
                MemoryStorage(Snapshot.for_new_cluster([1, 2, 3])),
                async_storage_writes=True,
                randbelow=dice.randrange,
            )
            for i in (1, 2, 3)
        }
        queues = {(i, kind): [] for i in nodes for kind in ("net", "append", "apply")}
        nodes[1].raw.campaign()
        proposed = 0
        for _ in range(900):
            node_id = dice.choice((1, 2, 3))
            node = nodes[node_id]
            kind = dice.choice(("ready", "net", "append", "apply", "propose"))
            out = []
            if kind == "ready" and node.raw.has_ready():
                out = node.raw.ready().messages
            elif kind == "propose" and node.raw.role is Role.LEADER and proposed < 30:
                node.raw.propose(b"%d" % proposed)
                proposed += 1
            elif kind in ("net", "append", "apply") and queues[node_id, kind]:
                message = queues[node_id, kind].pop(0)
                if kind == "net":
                    node.raw.step(message)
                elif kind == "append":
                    out = store(node, message)
                else:
                    node.applied.extend(message.entries)
                    out = message.responses
            for message in out:
                if message.to == APPEND_THREAD:
                    queues[node_id, "append"].append(message)
                elif message.to == APPLY_THREAD:
                    queues[node_id, "apply"].append(message)
                else:
                    queues[message.to, "net"].append(message)
        logs = sorted((node.data() for node in nodes.values()), key=len)
        assert logs[-1] == [b"%d" % i for i in range(len(logs[-1]))]
        assert all(longest[: len(shorter)] == shorter for shorter, longest in itertools.pairwise(logs))
        assert len(logs[-1]) > 3


# --- status -----------------------------------------------------------------------------------------------


def test_status_of_a_leader_shows_its_followers():
    node = Node(learners=(4,))
    node.lead()
    node.acknowledge(2)
    status = node.raw.status()
    assert (status.id, status.soft_state, status.hard_state) == (
        1,
        SoftState(1, Role.LEADER),
        HardState(1, 1, 1),
    )
    assert (status.applied, status.last_index, status.transferee) == (0, 1, 0)
    assert list(status.progress) == [1, 2, 3, 4]
    assert [one.match for one in status.progress.values()] == [1, 1, 0, 0]
    assert status.progress[4].learner
    assert status.conf_state == ConfState((1, 2, 3), learners=(4,))
    node.acknowledge(3)
    assert status.progress[3].match == 0, "it is a copy"


def test_follower_status_has_no_progress():
    node = Node()
    assert node.raw.status().progress == {}
    assert (node.raw.id, node.raw.lead, node.raw.term, node.raw.role) == (1, 0, 0, Role.FOLLOWER)


# --- kinds of messages ------------------------------------------------------------------------------------


def test_message_types_are_classified_correctly_as_local_response_or_forwarded():
    assert {kind.name for kind in LOCAL_TYPES} >= {
        "HUP",
        "BEAT",
        "UNREACHABLE",
        "SNAP_STATUS",
        "CHECK_QUORUM",
    }
    assert all(kind.name.endswith("RESP") or kind is T.UNREACHABLE for kind in RESPONSE_TYPES)
    assert {kind for kind in T if kind.name.endswith("RESP")} <= RESPONSE_TYPES
    assert TERMLESS_TYPES < FORWARDED_TYPES
    assert is_local_target(APPEND_THREAD)
    assert is_local_target(APPLY_THREAD)
    assert not is_local_target(1)


# --- configuration ----------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "wrong",
    [
        {"id": 0},
        {"id": -1},
        {"id": APPLY_THREAD},
        {"id": 1, "heartbeat_tick": 0},
        {"id": 1, "election_tick": 1},
        {"id": 1, "election_tick": 5, "heartbeat_tick": 5},
        {"id": 1, "max_inflight_messages": 0},
        {"id": 1, "max_inflight_bytes": 10, "max_size_per_message": 11},
        {"id": 1, "max_inflight_bytes": 1, "max_size_per_message": 2},
        {"id": 1, "election_tick": 2, "read_mode": ReadMode.LEASE, "lease_tick": 1},
        {"id": 1, "max_uncommitted_size": 0},
        {"id": 1, "max_pending_reads": 0},
        {"id": 1, "max_size_per_message": -1},
        {"id": 1, "max_committed_size_per_ready": -1},
        {"id": 1, "max_inflight_bytes": -1},
        {"id": 1, "applied": -1},
    ],
)
def test_invalid_settings_are_refused(wrong):
    with pytest.raises(LocalError):
        Config(**wrong)


def test_boundary_settings_are_accepted():
    Config(id=1, election_tick=2, heartbeat_tick=1)
    Config(id=APPLY_THREAD - 1)
    Config(id=1, max_inflight_bytes=11, max_size_per_message=11, max_inflight_messages=1)
    assert Config(id=1, max_size_per_message=7).max_applying_size == 7
    assert Config(id=1, max_size_per_message=7, max_committed_size_per_ready=3).max_applying_size == 3
    assert Config(id=1, election_tick=2, read_mode=ReadMode.LEASE).lease == 0
    assert Config(id=1, election_tick=3, read_mode=ReadMode.LEASE).lease == 1


def test_safety_options_are_on_by_default():
    config = Config(id=1)
    assert config.pre_vote
    assert config.check_quorum
    assert config.step_down_on_removal
    assert config.validate_conf_changes
    assert config.max_uncommitted_size < NO_LIMIT


def test_errors_derive_from_the_expected_base_classes():
    assert issubclass(NoLeaderError, BrokenError)
    assert issubclass(RefusedError, LocalError)
    assert issubclass(OverloadedError, LimitError)
    assert issubclass(ConfChangeError, LocalError)
    assert issubclass(ProtocolError, RemoteError)


def test_same_seed_gives_the_same_messages():

    def run():
        group = Group(1, 2, 3, seed=9)
        seen = []
        group.drop = lambda message: seen.append((message.type, message.from_, message.to, message.term))
        group.tick(60)
        group.leader().raw.propose(b"x")
        group.settle()
        return seen

    assert run() == run()


def test_single_node_can_be_run_through_the_public_api_alone():
    storage = MemoryStorage(Snapshot.for_new_cluster([1]))
    node = RawNode(Config(id=1), storage, random.Random(1).randrange)
    for _ in range(20):
        node.tick()
        while node.has_ready():
            ready = node.ready()
            if ready.hard_state:
                storage.set_hard_state(ready.hard_state)
            storage.append(ready.entries)
            node.advance()
    assert (node.role, node.lead, node.committed) == (Role.LEADER, 1, 2)
