"""Listing only the items that were written after a revision."""

import random

import pytest

from wetware.kv import changed_items
from wetware.kv.changed_items import ChangedItems
from wetware.kv.core import keyspace
from wetware.kv.core.keyspace import Keyspace
from wetware.kv.core.transaction import Transaction


@pytest.fixture(autouse=True)
def short_history(monkeypatch):
    monkeypatch.setattr(keyspace, "MAX_EVENTS", 10)
    monkeypatch.setattr(changed_items, "KEYS_PER_STEP", 7)


@pytest.mark.slow
@pytest.mark.seeds(range(50), quick=5)
async def test_pages_equal_a_filtered_listing(seed):
    chance, state = random.Random(seed), Keyspace()
    changed, since = ChangedItems(state), 1
    for _ in range(200):
        for _ in range(chance.choice([0, 1, 5, 30])):
            key = f"{chance.choice('abc')}/{chance.randrange(20)}"
            state.commit(
                Transaction(puts={key: b""}) if chance.random() < 0.7 else Transaction(deletes=(key,))
            )
        since = chance.choice([since, since, max(state.revision - chance.randrange(-2, 60), 1)])
        found, more, limit = [], True, chance.choice([2, 100])
        while more:
            items, more, _ = await changed.page("b/", found[-1].key if found else "", limit, since)
            found += items
        assert found == [item for item in state.page("b/")[0] if item.version > since]


async def test_polling_a_quiet_prefix_of_a_busy_store_reads_no_old_keys(monkeypatch):
    state = Keyspace()
    since = state.commit(Transaction(puts={f"done/{n}": b"" for n in range(100)})).revision
    changed, read = ChangedItems(state), []
    monkeypatch.setattr(Keyspace, "version", lambda _, key: read.append(key) or since)
    for _ in range(50):
        state.commit(Transaction(puts={"other": b""}))
        assert (await changed.page("done/", "", 1000, since))[:2] == ([], False)
    assert (state.changed_keys("", since), read) == (None, [])


@pytest.mark.slow
async def test_each_engine_lists_only_newer_items(store):
    versions = [await store.put(key, "") for key in "bceadf"]
    keys, more = [""], True
    while more:
        page = await store.capability.list(after=keys[-1], limit=1, since=versions[2])
        keys += [item.key for item in page.items]
        more = page.more
    assert "".join(keys) == "adf"
    assert not (await store.capability.list(since=2**64 - 1)).items
