"""The capability store's table, tested directly and against a naive model."""

import random

import pytest

from wetware.base.quota import Quota
from wetware.errors import LimitError, LocalError
from wetware.services.capstore.core.table import (
    ENTRY_QUOTA,
    MAX_NAME_BYTES,
    MAX_TOMBSTONES,
    NAME_BYTES_QUOTA,
    PAGE_SIZE,
    Change,
    LostEntryError,
    Table,
    UnknownEntryError,
)


def quota(entries=1 << 20, names=1 << 30, within=None):
    return Quota({ENTRY_QUOTA: entries, NAME_BYTES_QUOTA: names}, within)


def test_each_write_to_the_table_gets_a_higher_version():
    table, mine = Table(), quota()
    assert table.set("a", "first", mine) == 1
    assert table.set("b", "other", mine) == 2
    assert table.set("a", "second", mine) == 3
    assert table.get("a") == ("second", 3)
    assert table.get("b") == ("other", 2)
    assert table.version("a") == 3
    assert table.version("c") == 0


def test_an_unknown_name_is_an_error():
    with pytest.raises(UnknownEntryError, match="'nobody' not found"):
        Table().get("nobody")


def test_getting_a_capability_whose_provider_is_gone_raises_until_it_is_set_again():
    table, mine = Table(), quota()
    table.set("a", "old", mine)
    assert table.mark_lost("a", "old")
    assert not table.mark_lost("a", "old")
    with pytest.raises(LostEntryError, match="provider of the capability 'a' is gone"):
        table.get("a")
    assert table.page("") == ([Change("a", 1, "lost")], False)
    assert table.version("a") == 0
    table.set("a", "new", mine)
    assert not table.mark_lost("a", "old")  # a stale loss report is ignored
    assert table.get("a") == ("new", 3)


def test_deleting_an_entry_fails_for_a_wrong_version_and_otherwise_frees_its_quota():
    table, mine = Table(), quota()
    table.set("a", "x", mine)
    assert not table.delete("a", 7)
    assert table.delete("a", 1)
    assert not table.delete("a")
    assert mine.used == {ENTRY_QUOTA: 0, NAME_BYTES_QUOTA: 0}


@pytest.mark.parametrize("name", ["", "x" * (MAX_NAME_BYTES + 1), "ü" * 128])
def test_invalid_name_is_rejected(name):
    with pytest.raises(LocalError, match="must be 1 to 255 bytes"):
        Table().set(name, "x", quota())


def test_entries_and_their_name_lengths_count_toward_the_quota_of_their_account():
    table, node = Table(), quota(entries=4)
    mine, theirs = quota(entries=3, names=10, within=node), quota(within=node)
    table.set("a", "x", mine)
    table.set("a", "y", mine)
    table.set("b", "x", mine)
    with pytest.raises(LimitError, match="bytes of their names"):
        table.set("c" * 9, "x", mine)
    table.set("c", "x", mine)
    with pytest.raises(LimitError, match=r"quota of \d+ stored capabilities") as refused:
        table.set("d", "x", mine)
    assert (refused.value.limit, refused.value.used, refused.value.allowed) == (ENTRY_QUOTA, 3, 3)
    table.set("a", "x", theirs)  # it now counts against the other account
    table.set("d", "x", mine)
    assert (mine.used[ENTRY_QUOTA], theirs.used[ENTRY_QUOTA], node.used[ENTRY_QUOTA]) == (3, 1, 4)
    with pytest.raises(LimitError):
        table.set("e", "x", theirs)
    assert table.get("a")[0] == "x"


def test_entries_whose_provider_is_gone_are_evicted_when_the_quota_is_reached():
    table, node = Table(), quota()
    mine, theirs = quota(entries=3, within=node), quota(within=node)
    table.set("theirs", "x", theirs)
    table.mark_lost("theirs", "x")
    for name in ("a", "b", "c"):
        table.set(name, name, mine)
    table.mark_lost("c", "c")
    table.mark_lost("a", "a")
    table.set("d", "d", mine)
    assert [change.name for change in table.page("")[0]] == ["a", "b", "d", "theirs"]
    table.set("e", "e", mine)
    with pytest.raises(LimitError):
        table.set("f", "f", mine)
    assert [change.name for change in table.page("")[0]] == ["b", "d", "e", "theirs"]


def test_listing_is_paginated():
    table, mine = Table(), quota()
    for name in ("b/2", "a", "b/1", "c", "b", "b/3"):
        table.set(name, name, mine)
    page, more = table.page("b/", limit=2)
    assert ([change.name for change in page], more) == (["b/1", "b/2"], True)
    page, more = table.page("b/", after="b/2", limit=2)
    assert ([change.name for change in page], more) == (["b/3"], False)
    assert [change.name for change in table.page("")[0]] == ["a", "b", "b/1", "b/2", "b/3", "c"]


class Watcher:
    """Reconstructs the table from `list` and `changes` alone."""

    def __init__(self, table, prefix):
        self.table, self.prefix = table, prefix
        self.known, self.revision = {}, -1

    def look(self):
        """Process one response, and return whether there may be more."""
        told = self.table.changes(self.prefix, self.revision)
        if told is None:
            self.revision, self.known = self.table.revision, {}
            after, more = "", True
            while more:
                page, more = self.table.page(self.prefix, after, 3)
                self.known.update({change.name: change for change in page})
                after = page[-1].name if page else ""
            return True
        changes, self.revision = told
        assert len(changes) <= PAGE_SIZE
        assert [change.name for change in changes] == list({change.name: None for change in changes})
        for change in changes:
            if change.state == "deleted":
                self.known.pop(change.name, None)
            else:
                self.known[change.name] = change
        return bool(changes)


@pytest.mark.slow
@pytest.mark.interpreted  # patches constants
@pytest.mark.seeds(range(30), quick=5)
def test_watcher_state_matches_the_table(seed, monkeypatch):
    monkeypatch.setattr("wetware.services.capstore.core.table.PAGE_SIZE", 5)
    monkeypatch.setattr("wetware.services.capstore.core.table.MAX_TOMBSTONES", 4)
    rng = random.Random(seed)
    table = Table()
    accounts = [quota(entries=6), quota(entries=20)]
    watchers = [Watcher(table, prefix) for prefix in ("", "a", "b", "z")]
    model = {}
    for step in range(2000):
        name = rng.choice("abc") + str(rng.randrange(8))
        match rng.randrange(5):
            case 0 | 1:
                account = rng.choice(accounts)
                try:
                    version = table.set(name, step, account)
                except LimitError:
                    assert account.used[ENTRY_QUOTA] >= 5
                else:
                    model[name] = [step, version]
                    for gone in set(model) - {change.name for change in table.page("")[0]}:
                        assert model.pop(gone)[0] is None, "only a lost one makes room"
            case 2:
                assert table.delete(name) == (model.pop(name, None) is not None)
            case 3 if name in model:
                assert table.mark_lost(name, model[name][0]) == (model[name][0] is not None)
                model[name][0] = None
            case _:
                rng.choice(watchers).look()
        held = {c.name: (c.version, c.state) for c in table.page("")[0]}
        assert held == {n: (v, "lost" if c is None else "live") for n, (c, v) in model.items()}
        assert sum(account.used[ENTRY_QUOTA] for account in accounts) == len(model)
        assert len(table._log) <= 2 * (len(model) + 5) + 5
    for watcher in watchers:
        while watcher.look():
            pass
        assert watcher.known == {c.name: c for c in table.page(watcher.prefix)[0]}


def test_deletion_history_is_bounded():
    table, mine = Table(), quota()
    for number in range(3 * MAX_TOMBSTONES):
        table.set(str(number), "x", mine)
        table.delete(str(number))
    assert len(table._deleted) == MAX_TOMBSTONES
    assert table.changes("", 1) is None
    assert table.changes("", table.revision) == ([], table.revision)


def test_forgetting_an_account_removes_its_entries():
    table, mine, theirs = Table(), quota(), quota()
    table.set("a", "x", mine)
    table.set("b", "x", theirs)
    assert table.delete_account_entries(mine) == ["a"]
    assert [change.name for change in table.page("")[0]] == ["b"]
