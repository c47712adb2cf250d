"""The store's state machine in the Raft simulator, with crashes, lost messages and replaced members.

`simulate` checks that no acknowledged write is lost, that histories are linearizable, and that members agree.
These tests also check that a watch that moves between members misses no event, and that lease numbers are
unique.
"""

import pytest

from wetware.kv.core import keyspace
from wetware.kv.core.entries import (
    apply,
    encode_commit_entry,
    encode_grant_lease_entry,
    encode_revoke_leases_entry,
    encode_snapshot_parts,
    outcome_of,
    read_snapshot,
)
from wetware.kv.core.transaction import CompactedError, Lease, Transaction
from wetware.raft.testing import server, simulate
from wetware.raft.testing.machine import KeyValueMachine

pytestmark = [pytest.mark.slow, pytest.mark.search]


class Watcher:
    """A client that watches all keys through any member, and checks the events."""

    def __init__(self):
        self.since = 0
        self.events = {}  # revision -> its events, from the first member that applied it
        self.leases = {}  # number -> the entry that granted it
        self.met = {"delivered": 0, "compacted": 0, "behind": 0}

    def poll(self, space):
        if space.revision < self.since:
            self.met["behind"] += 1  # a lagging member has no new events
            return
        try:
            events, revision = space.events("", self.since)
        except CompactedError:
            self.met["compacted"] += 1
            self.since = space.revision  # it reads all items again
            return
        delivered = [event for event in events if event.version <= revision]
        expected = [event for at in range(self.since + 1, revision + 1) for event in self.events.get(at, ())]
        assert delivered == expected, f"a gap after {self.since}"
        self.met["delivered"] += len(delivered)
        self.since = revision


class StoreMachine(KeyValueMachine):
    """Runs the simulator's commands as transactions, and grants and ends leases between them."""

    def __init__(self, waits=lambda: False, watcher=None):
        super().__init__(waits)
        self.watcher = watcher
        self.space = keyspace.Keyspace()

    def _execute(self, item):
        key = item.key.decode()
        kind, *values = item.value.decode().split("\0")
        before = self.space.revision
        if kind == "put":
            answer = self.commit(Transaction(puts={key: values[0].encode()})) and b""
        else:
            old, new = values
            found = self.space.get(key)
            if ("-" if found is None else found.value.decode()) != old:
                return b"no"
            version = self.space.version(key)
            assert not self.commit(Transaction({key: version + 1}, {key: b"never"}))
            answer = self.commit(Transaction({key: version}, {key: new.encode()})) and b"yes"
        if before % 3 == 0:
            number = outcome_of(apply(self.space, encode_grant_lease_entry(Lease(1.0, key)))).revision
            assert self.watcher.leases.setdefault(number, (before, key)) == (before, key)
            self.commit(Transaction(puts={f"held/{before % 4}": b"x"}, lease=number))
        if before % 5 == 0 and self.space.leases:
            apply(self.space, encode_revoke_leases_entry([min(self.space.leases)]))
        self.note(before)
        return answer

    def commit(self, transaction):
        return outcome_of(apply(self.space, encode_commit_entry(transaction)))

    def note(self, before):
        events, revision = self.space.events("", before)
        happened = {at: tuple(e for e in events if e.version == at) for at in range(before + 1, revision + 1)}
        for at, what in happened.items():
            assert self.watcher.events.setdefault(at, what) == what, f"members differ at {at}"
        if self.space.revision % 11 == 0:
            self.watcher.poll(self.space)
        self.values = {
            item.key: item.value.decode() for item in self.space.items() if not item.key.startswith("held/")
        }

    def snapshot(self):
        return encode_snapshot_parts(self.space.state())

    def state(self):
        return b"".join(encode_snapshot_parts(self.space.state()))

    def _restore(self, data):
        self.space = keyspace.Keyspace()
        if data:
            reading = read_snapshot(data)
            try:
                while True:
                    next(reading)
            except StopIteration as end:
                self.space.restore(end.value)
        self.note(self.space.revision)


def run(seeds, monkeypatch, steps=2000):
    monkeypatch.setattr(keyspace, "MAX_EVENTS", 16)
    total = dict.fromkeys(Watcher().met, 0)
    for seed in seeds:
        watcher = Watcher()
        monkeypatch.setattr(
            server,
            "KeyValueMachine",
            lambda waits=lambda: False, watcher=watcher: StoreMachine(waits, watcher),
        )
        result = simulate(seed, steps)
        assert result.count["operations"]
        total = {what: count + watcher.met[what] for what, count in total.items()}
    return total


def test_simulation_includes_watches_that_get_events_hit_compaction_and_fall_behind(monkeypatch):
    assert all(run(range(12), monkeypatch).values()), "each case must occur"


@pytest.mark.seeds(range(100, 500, 5))
def test_store_simulation_passes_with_400_seeds(monkeypatch, first):
    run(range(first, first + 5), monkeypatch, steps=5000)
