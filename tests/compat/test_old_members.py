"""An earlier version cannot apply the entry that opens the store's reserve, so it must never receive it."""

import asyncio

import pytest
import versions
from versions import LOOPBACK, ROOT, NodeProcess, checkout_or_skip, client_of, environment, ww

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

SMALL_STORE = "from wetware.kv.core import keyspace; keyspace.MAX_STORE_BYTES = 100_000; "


async def row_of(store, node, condition):
    """Wait until a node's row in the store's status meets a condition, and return the row."""
    while True:
        for row in (await store.capability.status()).nodes:
            if row.peer == node.peer and condition(row):
                return row
        await asyncio.sleep(0.2)


def lacks_reserve(row):
    return any("no reserve" in problem for problem in row.problems)


async def test_old_member_delays_the_reserve_and_a_later_old_node_stays_a_spare(tmp_path, monkeypatch):
    old, new = environment(checkout_or_skip(5), tmp_path), environment(ROOT, tmp_path)
    ww(new, "whoami", "--id")
    monkeypatch.setattr(versions, "START", SMALL_STORE + versions.START)
    with NodeProcess(new, *LOOPBACK, "--data", tmp_path / "anna") as anna:
        async with client_of(anna, tmp_path) as client:
            store, jobs = (await client.reached()).store, await client.jobs("q")
            await jobs.add(["a", "b"])
            with NodeProcess(old, *LOOPBACK, "--data", tmp_path / "bert") as bert:
                await row_of(store, bert, lambda row: row.role == "learner")
                await jobs.cancel("a", "b")  # these entries name a `Space`
                version = await store.put("large", bytes(95_000))
                learner = await row_of(store, bert, lambda row: row.revision >= version)
                await asyncio.sleep(1.5)  # the leader gets several chances to open the reserve
                leader = await row_of(store, anna, bool)
                assert (lacks_reserve(leader), leader.bytes) == (True, learner.bytes)
            await store.capability.remove_member(member=learner.member)
            await row_of(store, anna, lambda row: not lacks_reserve(row))
            with NodeProcess(old, *LOOPBACK, "--data", tmp_path / "cleo") as cleo:
                await row_of(store, cleo, lambda row: row.reachable)
                async with client_of(cleo, tmp_path) as through_old:
                    await (await through_old.reached()).store.put("small", "1")
                    results = (await through_old.jobs("q")).results((await jobs.result("a")).version)
                    assert [done.key async for done in results] == ["b"]
                await asyncio.sleep(1.5)
                assert (await row_of(store, cleo, bool)).role == "spare"
