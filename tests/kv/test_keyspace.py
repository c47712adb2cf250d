"""The store's state machine: each invariant, and random histories compared with a naive model."""

import random

import pytest

from wetware.errors import LimitError, LocalError, RemoteError
from wetware.kv.core import entries, keyspace
from wetware.kv.core.entries import (
    NewerEntryError,
    apply,
    encode_commit_entry,
    encode_grant_lease_entry,
    encode_revoke_leases_entry,
    encode_snapshot_parts,
    outcome_of,
    read_snapshot,
)
from wetware.kv.core.keyspace import Keyspace
from wetware.kv.core.transaction import CompactedError, Event, Item, Lease, Transaction


def put(space, **values):
    return space.commit(Transaction(puts={key: value.encode() for key, value in values.items()}))


def read(snapshot):
    """Decode a whole snapshot."""
    reading = read_snapshot(snapshot)
    try:
        while True:
            next(reading)
    except StopIteration as end:
        return end.value


def test_version_of_a_key_is_the_revision_at_which_it_was_last_written():
    space = Keyspace()
    assert put(space, a="1").revision == 1
    assert put(space, b="1", c="1").revision == 2
    assert put(space, a="2").revision == 3
    assert space.get("a") == Item("a", b"2", version=3, created=1)
    assert (space.version("b"), space.version("c"), space.version("none")) == (2, 2, 0)
    space.commit(Transaction(deletes=("a",)))
    assert put(space, a="3").revision == 5
    assert space.get("a").created == 5


def test_transaction_writes_nothing_if_a_version_differs():
    space = Keyspace()
    put(space, a="1")
    wanted = Transaction({"a": 1, "b": 0}, {"a": b"2", "b": b"2"}, ())
    assert space.commit(wanted) == (True, 2, ())
    again = space.commit(wanted)
    assert not again
    assert again.found == (Item("a", b"2", 2, 1), Item("b", b"2", 2, 2))
    assert space.revision == 2


def test_transaction_without_changes_keeps_the_revision():
    space = Keyspace()
    put(space, a="1")
    assert space.commit(Transaction(deletes=("none",))) == (True, 1, ())
    assert space.commit(Transaction({"a": 1})) == (True, 1, ())


def test_the_end_of_a_lease_deletes_its_keys():
    space = Keyspace()
    first, second = space.grant_lease(Lease(1.0)), space.grant_lease(Lease(1.0))
    assert first < second
    space.commit(Transaction(puts={"a": b"", "b": b"", "c": b""}, lease=first))
    space.commit(Transaction(puts={"b": b""}, lease=second))
    put(space, c="mine")
    before = space.revision
    space.revoke_leases([first])
    assert [item.key for item in space.items()] == ["b", "c"]
    assert space.events("", before) == ([Event("a", None, before + 1)], before + 1)
    space.revoke_leases([first])
    assert space.revision == before + 1
    with pytest.raises(RemoteError, match="has ended"):
        space.commit(Transaction(puts={"a": b""}, lease=first))


def test_old_events_are_compacted_by_whole_revisions(monkeypatch):
    monkeypatch.setattr(keyspace, "MAX_EVENTS", 8)
    space = Keyspace()
    for number in range(1, 30):
        space.commit(Transaction(puts={"a": b"%d" % number, "b": b""}))
    returned, revision = space.events("a", 27)
    assert (returned, revision) == ([Event("a", b"28", 28), Event("a", b"29", 29)], 29)
    with pytest.raises(CompactedError):
        space.events("a", 20)
    oldest = next(since for since in range(30) if _is_retained(space, since))
    events, _ = space.events("", oldest)
    assert [event.version for event in events] == [v for v in range(oldest + 1, 30) for _ in "ab"]


def test_event_history_is_limited_in_bytes(monkeypatch):
    monkeypatch.setattr(keyspace, "MAX_EVENT_BYTES", 100)
    space = Keyspace()
    for _ in range(50):
        put(space, a="0123456789")
    assert _is_retained(space, 45)
    assert not _is_retained(space, 30)


def _is_retained(space, since):
    try:
        space.events("", since)
    except CompactedError:
        return False
    return True


@pytest.mark.interpreted
def test_pages_are_limited_in_items_and_bytes(monkeypatch):
    space = Keyspace()
    put(space, **{f"k{number}": "v" * 10 for number in range(10)})
    items, more = space.page("k", "", 4)
    assert ([item.key for item in items], more) == (["k0", "k1", "k2", "k3"], True)
    items, more = space.page("k", "k3", 100)
    assert (len(items), more) == (6, False)
    monkeypatch.setattr(keyspace, "MAX_TRANSACTION_BYTES", 25)
    assert [item.key for item in space.page("k")[0]] == ["k0", "k1"]
    assert space.page("x") == ([], False)
    assert [item.key for item in space.page("k9", "a")[0]] == ["k9"]


def test_full_store_accepts_writes_that_shrink_it(monkeypatch):
    monkeypatch.setattr(keyspace, "MAX_STORE_BYTES", 20)
    space = Keyspace()
    put(space, a="0123456789")
    with pytest.raises(LimitError, match="full"):
        put(space, b="0123456789")
    put(space, a="0")
    put(space, b="0123456789")
    assert space.size == 13


@pytest.mark.parametrize(
    ("transaction", "problem"),
    [
        (Transaction(puts={"": b""}), "1 to 1024 bytes"),
        (Transaction(puts={"é" * 513: b""}), "1 to 1024 bytes"),
        (Transaction(puts={"a": b""}, deletes=("a",)), "once"),
        (Transaction(puts={"a": b"x" * (1 << 20)}), "blobs"),
        (Transaction(deletes=tuple(map(str, range(129)))), "128 keys"),
    ],
)
def test_invalid_transaction_is_rejected(transaction, problem):
    with pytest.raises((LocalError, LimitError), match=problem):
        transaction.check()


def test_entry_of_a_newer_format_is_rejected():
    entry = encode_commit_entry(Transaction(puts={"a": b""}))
    with pytest.raises(NewerEntryError):
        apply(Keyspace(), bytes([entries.FORMAT_VERSION + 1]) + entry[1:])
    with pytest.raises(NewerEntryError):
        apply(Keyspace(), bytes([entries.FORMAT_VERSION, 200]) + entry[2:])


class Model:
    """A naive store: a dictionary, and a list of all events."""

    def __init__(self):
        self.items, self.log, self.revision, self.leases = {}, [], 0, set()

    def commit(self, transaction):
        expected, puts, deletes, lease, _ = transaction
        if any((self.items[k].version if k in self.items else 0) != v for k, v in expected.items()):
            return (False, self.revision, tuple(self.items[k] for k in expected if k in self.items))
        if lease and lease not in self.leases:
            return "refused"
        deletes = [key for key in deletes if key in self.items]
        self.revision += bool(puts or deletes)
        for key, value in puts.items():
            created = self.items[key].created if key in self.items else self.revision
            self.items[key] = Item(key, value, self.revision, created, lease)
            self.log.append(Event(key, value, self.revision))
        self.delete(deletes)
        return (True, self.revision, ())

    def delete(self, keys):
        for key in keys:
            del self.items[key]
            self.log.append(Event(key, None, self.revision))

    def end(self, lease):
        if lease in self.leases:
            self.leases.discard(lease)
            keys = sorted(key for key, item in self.items.items() if item.lease == lease)
            self.revision += bool(keys)
            self.delete(keys)


@pytest.mark.slow
@pytest.mark.seeds(range(100), quick=20)
def test_random_histories_match_the_model(seed, monkeypatch):
    """Entries are encoded and decoded, and the state sometimes passes through a snapshot."""
    monkeypatch.setattr(keyspace, "MAX_EVENTS", 40)
    rng = random.Random(seed)
    space, model = Keyspace(), Model()
    keys = ["a", "a/b", "a/c", "b", "é", "日本/x"]
    for _ in range(200):
        choice = rng.random()
        if choice < 0.1:
            number = outcome_of(apply(space, encode_grant_lease_entry(Lease(rng.random(), "home")))).revision
            model.revision += 1
            model.leases.add(number)
            assert number == model.revision
        elif choice < 0.2 and model.leases:
            lease = rng.choice([*sorted(model.leases), 77777])
            outcome_of(apply(space, encode_revoke_leases_entry([lease])))
            model.end(lease)
        elif choice < 0.25:
            parts = encode_snapshot_parts(space.state())
            space = Keyspace()
            space.restore(read(b"".join(parts)))
        else:
            written = rng.sample(keys, rng.randint(0, 3))
            puts = {key: rng.randbytes(rng.randint(0, 4)) for key in written if rng.random() < 0.6}
            versions = {key: space.version(key) for key in rng.sample(keys, rng.randint(0, 2))}
            if versions and rng.random() < 0.3:
                versions[next(iter(versions))] += 1
            lease = rng.choice([0, 0, *sorted(model.leases), 77777])
            wanted = Transaction(versions, puts, tuple(key for key in written if key not in puts), lease)
            try:
                outcome = outcome_of(apply(space, encode_commit_entry(wanted)))
            except RemoteError:
                outcome = "refused"
            assert outcome == model.commit(wanted)
        assert space.revision == model.revision
        assert space.items() == [model.items[key] for key in sorted(model.items)]
        assert space.size == sum(len(i.key.encode()) + len(i.value) for i in space.items())
        prefix, since = rng.choice(["", "a/", "b"]), rng.randint(max(0, model.revision - 30), model.revision)
        try:
            returned, _ = space.events(prefix, since)
        except CompactedError:
            continue
        assert returned == [
            event for event in model.log if event.version > since and event.key.startswith(prefix)
        ]


@pytest.mark.seeds(range(20))
def test_a_damaged_snapshot_is_refused(seed):
    rng = random.Random(seed)
    space = Keyspace()
    space.grant_lease(Lease(1.0, "home"))
    put(space, a="1", b="2" * 100)
    whole = b"".join(encode_snapshot_parts(space.state()))
    with pytest.raises(RemoteError):
        read(whole[: rng.randrange(len(whole))])
