"""The store on nodes that crash, freeze and are partitioned.

The nodes' real code runs in virtual time (`store_world.py`). The tests check that no acknowledged write is
lost, histories are linearizable, separate stores never merge, lease numbers are unique, watches miss no
event, lost voters are replaced, and named blobs are replicated again.
"""

import asyncio

import pytest
from store_world import Blobs, Disk, simulated

from wetware.errors import BrokenError, LocalError
from wetware.kv import named_blobs
from wetware.kv.core import group
from wetware.kv.core.transaction import VERSIONS_SKIPPED_ON_RESTORE, Transaction
from wetware.raft.testing.linearizability import check_register
from wetware.services.blobs.core.blob_cid import BlobCid


@pytest.fixture(autouse=True)
def short_timeouts(monkeypatch):
    monkeypatch.setattr(group, "VOTER_LOST_AFTER_SECONDS", 20.0)
    monkeypatch.setattr(named_blobs, "NODE_LOST_AFTER_SECONDS", 10.0)


def write(key, value="x"):
    return Transaction(puts={key: value.encode()})


async def history(world, seconds):
    """Run clients while faults are injected for `seconds`, let the cluster settle, and check it."""
    for number in range(3):
        world.run(world.client(number))
    for work in (world.holder(), world.watcher(), world.sender()):
        world.run(work)
    await asyncio.sleep(4)
    lost = await world.trouble(seconds)
    living = [host for host in world.hosts if host is not lost]

    def leader():
        engines = [host.store.own.engine for host in living]
        return next((engine for engine in engines if engine and engine.node.member.is_leader()), None)

    def settled():
        """At least three nodes vote, all voters are alive, and three nodes have each blob."""
        if (engine := leader()) is None:
            return False
        copies = [host.store.replica_state for host in living]
        voters = engine.node.status().voters
        return (
            len(voters) >= 3  # more, if a voter returned while it was being replaced
            and {*voters} <= {copy.member for copy in copies}
            and all(sum(cid in host.disk.pins for host in living) >= 3 for cid in world.blobs)
        )

    await world.until(settled)
    await asyncio.sleep(2)
    await world.rest()
    assert len({host.disk.saved[0].store for host in living if host.disk.saved}) == 1, "there are two stores"
    engine = leader()
    await engine.get(())
    happened, _ = everything(engine.keyspace)
    for seen in world.watched:
        assert seen == happened[: len(seen)], "a watcher has missed something"
        assert seen[-1].version > happened[-1].version - 100, "a watcher was left behind"
    assert check_register(world.history) is None
    assert len(world.leases) == len(set(world.leases)), "two leases have one number"
    assert all(engine.keyspace.get(key) for key in world.blobs.values())


def everything(keyspace):
    """Return all events since the store was created, and the last revision."""
    found, since = [], 0
    while since < keyspace.revision:
        events, since = keyspace.events("", since)
        found += events
    return found, since


@pytest.mark.search
@pytest.mark.slow
def test_store_keeps_its_guarantees_under_random_faults(monkeypatch):
    world = simulated(monkeypatch, 1, 3, lambda world: history(world, 2))
    assert len(world.history) > 50
    assert world.leases
    assert world.blobs


@pytest.mark.search
@pytest.mark.slow
def test_same_seed_gives_the_same_history(monkeypatch):
    """With this seed, the store loses its quorum while several calls wait."""

    async def run(world):
        for number in range(6):
            world.run(world.client(number))
        await asyncio.sleep(4)
        await world.trouble(8)

    first, second = (simulated(monkeypatch, 7, 3, run) for _ in range(2))
    assert first.history == second.history
    assert first.chance.getstate() == second.chance.getstate()


@pytest.mark.slow
@pytest.mark.seeds(range(100, 500))
def test_store_keeps_its_guarantees_under_random_faults_with_many_seeds(monkeypatch, seed):
    simulated(monkeypatch, seed, 3 + seed % 3, lambda world: history(world, 40))


@pytest.mark.slow
def test_stores_created_on_both_sides_of_a_partition_never_merge(monkeypatch):
    """Both sides write. After the partition heals, neither store accepts writes."""

    async def run(world):
        sides = world.hosts[:2], world.hosts[2:]
        world.part(sides[0])
        await asyncio.sleep(5)
        await asyncio.gather(*(side[0].store.commit(write("k", side[0].me)) for side in sides))
        world.parted = set()
        await asyncio.sleep(5)
        for host in world.hosts:
            with pytest.raises(LocalError, match="two stores"):
                await host.store.commit(write("other"))
        for host in sides[1]:
            await host.crash()
        await asyncio.sleep(5)
        for host in sides[0]:
            [item], _ = await host.store.get(["k", "other"])
            assert item.value == sides[0][0].me.encode()

    simulated(monkeypatch, 1, 4, run)


@pytest.mark.slow
def test_partitioned_node_creates_no_second_store(monkeypatch):
    """The node has used the cluster's store, but has no replica."""

    async def run(world):
        await world.hosts[0].store.commit(write("k", "first"))
        await world.until(lambda: all(host.disk.last_store_id() for host in world.hosts))
        spare = next(host for host in world.hosts if host.disk.saved is None)
        await spare.crash()
        world.part([spare])
        await spare.start()
        with pytest.raises(BrokenError, match="restart them"):
            await spare.store.commit(write("k", "second"))
        world.parted = set()
        await asyncio.sleep(3)
        await spare.store.commit(write("k", "third"))
        assert (await world.hosts[0].store.get(["k"]))[0][0].value == b"third"
        for host in world.hosts:
            if host is not spare:  # they are lost permanently
                await host.crash()
        await asyncio.sleep(5)
        await spare.store.recover()
        assert (await spare.store.commit(write("k", "new"))).revision > VERSIONS_SKIPPED_ON_RESTORE

    simulated(monkeypatch, 1, 4, run)


async def isolate_spare(world):
    """Write a key, and partition the node that has no replica from the others. Return that node."""
    await world.hosts[0].store.commit(write("k", "first"))
    await world.until(lambda: sum(host.store.own.is_voter for host in world.hosts) == 3)
    spare = next(host for host in world.hosts if host.disk.saved is None)
    await spare.store.get(["k"])
    world.part([spare])
    await asyncio.sleep(5)
    return spare


@pytest.mark.slow
def test_partitioned_spare_reports_that_the_store_is_unreachable(monkeypatch):
    async def run(world):
        spare = await isolate_spare(world)
        status = await spare.store.service.operations.status()
        assert status["store"] == spare.disk.last_store_id()
        [problem] = status["problems"]
        assert "check the network" in problem
        assert await spare.store.not_ready_reason() == problem
        world.parted = set()
        await asyncio.sleep(3)
        assert (await spare.store.service.operations.status())["problems"] == []
        assert await spare.store.not_ready_reason() == ""

    simulated(monkeypatch, 1, 4, run)


@pytest.mark.slow
def test_empty_recovery_on_a_partitioned_spare_does_not_replace_the_store(monkeypatch):
    async def run(world):
        spare = await isolate_spare(world)
        voter = next(host for host in world.hosts if host is not spare)
        await spare.store.recover()
        world.parted = set()
        await asyncio.sleep(10)
        with pytest.raises(LocalError, match="two stores"):
            await voter.store.get(["k"])
        await spare.crash()
        await asyncio.sleep(5)
        assert (await voter.store.get(["k"]))[0][0].value == b"first"

    simulated(monkeypatch, 1, 4, run)


@pytest.mark.slow
def test_late_heartbeat_of_a_replaced_store_is_not_taken_for_a_second_store(monkeypatch):
    async def run(world):
        first = world.hosts[0]
        await first.store.commit(write("k", "first"))
        await world.until(lambda: all(host.store.own.is_voter for host in world.hosts))
        await asyncio.sleep(2)
        late = {host: dict(host.known) for host in world.hosts}
        new = await first.store.own.recover()
        await world.until(lambda: all(host.store.replica_state.store == new for host in world.hosts))
        await asyncio.sleep(5)
        for host, other in zip(world.hosts, [*world.hosts[1:], first], strict=True):
            host.known[other.me] = late[host][other.me]
            assert len({copy.store for copy in host.store.neighbours.replicas().values()}) == 2
            assert (await host.store.get(["k"]))[0][0].value == b"first"
            host.known[other.me] = late[host][other.me]
            assert not any(
                "two stores" in each for each in (await host.store.service.operations.status())["problems"]
            )

    simulated(monkeypatch, 1, 3, run)


def test_status_lists_a_voter_once_right_after_it_is_partitioned(monkeypatch):
    """Its heartbeat has not expired yet, but it does not respond."""

    async def run(world):
        await world.hosts[0].store.commit(write("k"))
        await world.until(lambda: all(host.store.own.is_voter for host in world.hosts))
        await asyncio.sleep(1)
        leader = next(host for host in world.hosts if host.store.own.engine.node.member.is_leader())
        lost = next(host for host in world.hosts if host is not leader)
        world.part([lost])
        lost.cut(leader.me)
        leader.cut(lost.me)
        rows = (await leader.store.service.operations.status())["nodes"]
        assert [(row["role"], row["reachable"]) for row in rows if row["peer"] == lost.me] == [
            ("voter", False)
        ]

    simulated(monkeypatch, 1, 3, run)


@pytest.mark.parametrize(
    "seed", [0, pytest.param(1, marks=pytest.mark.slow), pytest.param(2, marks=pytest.mark.nightly)]
)
def test_store_stays_usable_if_its_first_request_is_a_read(monkeypatch, seed):
    async def run(world):
        for _ in range(40):
            await world.hosts[seed].store.get(["k"])
            await asyncio.sleep(0.1)
        for host in world.hosts:
            await host.store.commit(write("k"))

    simulated(monkeypatch, seed, 3, run)


def test_node_not_admitted_by_the_policy_does_not_join_the_store(monkeypatch, caplog):
    async def run(world):
        node, free, foreign = world.hosts
        world.denied = {free.me, foreign.me}
        await foreign.store.commit(write("k", "foreign"))
        await node.store.commit(write("k", "mine"))
        await asyncio.sleep(3)
        assert (await node.store.get(["k"]))[0][0].value == b"mine"
        assert free.disk.saved is None

    simulated(monkeypatch, 1, 3, run)
    assert "node1 takes no part in the store" in caplog.text


@pytest.mark.slow
@pytest.mark.parametrize("slow", [(Blobs, "fetch"), (named_blobs.ReferencedBlobs, "_to_replicate")])
def test_status_warns_until_a_new_voter_has_the_blobs(monkeypatch, slow):
    """Otherwise an operator could replace every disk that has a blob before a new one has it."""

    async def run(world):
        first, blob, arrives = world.hosts[0], BlobCid.of(b"large"), asyncio.Event()
        await first.store.commit(write("k"))
        await world.until(lambda: all(host.store.own.is_voter for host in world.hosts))
        first.disk.pins[blob] = "somebody's"
        named, _ = await first.store.blobs.reference(["k"], [blob.binary])
        await first.store.commit(Transaction(puts={"k": b"", **named}))
        step, last = getattr(*slow), world.hosts[2]

        async def run_slowly(*args, **named):
            await arrives.wait()
            return await step(*args, **named)

        async def warnings():
            rows = (await first.store.service.operations.status())["nodes"]
            return {row["peer"]: row["problems"] for row in rows if row.get("problems")}

        await asyncio.sleep(named_blobs.SCAN_INTERVAL_SECONDS)
        monkeypatch.setattr(*slow, run_slowly)
        await last.crash()
        last.disk = Disk()
        await last.start()
        await world.until(lambda: last.store.own.is_voter)
        [(peer, [warning])] = (await warnings()).items()
        assert peer == last.me
        assert "replace no other node" in warning
        arrives.set()
        await world.until(lambda: blob in last.disk.pins)
        await asyncio.sleep(1)
        assert not await warnings()

    simulated(monkeypatch, 1, 3, run)


@pytest.mark.slow
def test_referencing_a_blob_fails_unless_it_can_be_copied_to_a_majority_of_the_voters(monkeypatch):
    async def run(world):
        await world.hosts[0].store.commit(write("k"))
        await world.until(lambda: sum(host.store.own.is_voter for host in world.hosts) == 3)
        voters = [host for host in world.hosts if host.store.own.is_voter]
        spare = next(host for host in world.hosts if host not in voters)
        first, second = BlobCid.of(b"first"), BlobCid.of(b"second")
        spare.disk.pins.update(dict.fromkeys((first, second), "somebody's"))
        await spare.store.blobs.reference(["k"], [first.binary])
        assert all(first in host.disk.pins for host in voters)
        world.part(voters[:2])
        await asyncio.sleep(5)
        with pytest.raises(BrokenError, match="majority"):
            await voters[2].store.blobs.reference(["k"], [second.binary])

    simulated(monkeypatch, 1, 5, run)
