"""Fencing tokens keep increasing if nodes start from old copies of their data directories."""

import shutil

import pytest
from store_world import Host, simulated

from wetware import Node
from wetware.kv.core.revision_skips import revision_after_gap
from wetware.kv.core.transaction import CompactedError, Lease, Transaction
from wetware.kv.fencing import advance_revision_to


async def put(host):
    return (await host.store.commit(Transaction(puts={"key": b"x"}))).revision


async def go_back(hosts, copies):
    for host in hosts:
        await host.crash()
    for host, copy in zip(hosts, copies, strict=True):
        host.disk.saved, host.disk.histories = copy
        host.disk.must_skip_revisions = True


async def three_voters(world):
    await put(world.hosts[0])
    engines = lambda: [host.store.own.engine for host in world.hosts[:3]]  # noqa: E731
    await world.until(lambda: all(each and len(each.node.status().voters) == 3 for each in engines()), 30)


async def test_same_copy_started_twice_and_a_declared_image_repeat_no_version(tmp_path):
    async def write(name):
        async with Node(runners=1, data=tmp_path / name) as node:
            return [await node.store.put("key", "") for _ in range(2)]

    versions = await write("original")
    for name in "first", "second":
        shutil.copytree(tmp_path / "original", tmp_path / name)
    for name in "original", "first", "second", "second":
        versions += await write(name)
    assert versions == sorted(set(versions))
    assert versions[-1] == versions[-4] + 3  # a copy skips only once
    (tmp_path / "original/store/place").write_bytes(b"")
    assert (await write("original"))[0] > versions[-1]


@pytest.mark.slow
@pytest.mark.parametrize("writer", ["voter", "node without a replica"])
def test_first_write_after_all_replicas_went_back_exceeds_the_lost_ones(monkeypatch, writer):
    async def run(world):
        await three_voters(world)
        voters = list(world.hosts)
        copies = [host.disk.backup() for host in voters]
        lost = [await put(voters[0]) for _ in range(5)]
        await go_back(voters, copies)
        client = voters[0]
        if writer != "voter":
            client = world.named["client"] = Host(world, "client", data=False)
            world.hosts.append(client)
            await client.start()
        for host in voters[:2]:  # the third is lost
            await host.start()
        await world.until(lambda: client.store.live_members and voters[0].store.own.engine.has_leader, 30)
        assert await client.store.grant_lease(Lease(60.0, client.store.service.home)) > lost[-1]
        with pytest.raises(CompactedError):
            await client.store.events("", lost[-1])
        version = await put(client)
        assert (await client.store.events("key", lost[0] - 1))[0] == [("key", b"x", version)]

    simulated(monkeypatch, 1, 3, run)


@pytest.mark.search
def test_store_overtakes_an_abandoned_history_that_has_skipped(monkeypatch):
    async def run(world):
        await three_voters(world)
        await advance_revision_to(world.hosts[0].store, 10**15)
        assert await put(world.hosts[1]) > 10**15

    simulated(monkeypatch, 1, 3, run)


def test_gap_does_not_depend_on_a_correct_clock():
    assert revision_after_gap(7, now=1.0) == 7 + 10**9
    assert revision_after_gap(7, now=9.1e9) == 7 + 10**9  # JSON readers would round the tokens for ever


def test_gap_follows_an_earlier_skip_that_the_clock_has_almost_reached():
    assert revision_after_gap(10**15 + 7, now=1e9 - 30, skipped_to=10**15) == 10**15 + 7 + 10**9
