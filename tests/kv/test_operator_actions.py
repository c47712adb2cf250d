"""Operators wipe, restore and clone data directories of a simulated cluster (`store_world.py`).

No acknowledged write is lost without a report, and every healthy majority serves.
"""

import asyncio
import contextlib

import pytest
from store_world import Host, simulated

from wetware.errors import LocalError, WetwareError
from wetware.kv.core.history import encode
from wetware.kv.core.transaction import Transaction


async def put(host, key):
    await host.store.commit(Transaction(puts={key: b"x"}))


async def keys(host):
    return {item.key for item in (await host.store.page("", "", 1000))[0]}


async def settle(world, seconds=30, voters=3):
    def settled():
        """The running replicas are the voters, and no replica is in conflict."""
        replicas = [host.store.own for host in world.hosts if host.up and host.store.own.guard]
        ids = {own.engine.node.id for own in replicas}
        views = [set(own.engine.node.status().voters) for own in replicas]
        agreed = len(ids) == voters and all(view == ids for view in views)
        return agreed and not any(own.guard.conflicts for own in replicas)

    await asyncio.sleep(2)
    await world.until(settled, seconds)


async def restart(host, backup=None):
    if host.up:
        await host.crash()
    if backup is not None:
        host.disk.saved, host.disk.histories = backup
    await host.start()


@pytest.mark.slow
@pytest.mark.parametrize(
    "action",
    [
        "wipe",
        *(pytest.param(a, marks=pytest.mark.slow) for a in ("old copy", "hot copy", "clone", "new machine")),
    ],
)
def test_node_whose_disk_was_replaced_or_rolled_back_rejoins_as_a_new_member(monkeypatch, action):
    async def run(world):
        a, b, c = world.hosts
        await put(a, "first")
        await settle(world)
        old, member = b.disk.backup(), b.store.replica_state.member
        if action == "old copy":
            await restart(b)
            await settle(world)
        await put(b, "second")
        await asyncio.sleep(6 if action == "hot copy" else 0.2)
        if action == "new machine":
            await b.crash()
            b = world.named["new"] = Host(world, "new")
            world.hosts.append(b)
            await b.start()
        else:
            await restart(b, {"wipe": (None, {}), "clone": a.disk.backup()}.get(action, old))
        assert await b.store.not_ready_reason() or (
            b.store.own.is_voter and b.store.replica_state.member != member
        )
        await settle(world, 15)
        assert b.store.replica_state.member != member
        assert not await b.store.not_ready_reason()
        assert not a.disk.reasons
        assert not c.disk.reasons
        await c.crash()
        assert await keys(b) == {"first", "second"}

    simulated(monkeypatch, 1, 3, run)


@pytest.mark.slow
@pytest.mark.seeds(range(5, 40), quick=2)
@pytest.mark.parametrize("machine", ["same", "new"])
def test_another_node_can_be_stopped_as_soon_as_a_replacement_is_ready(monkeypatch, machine, seed):
    """The replacement votes before the old member is removed. Meanwhile, the quorum is three of four."""

    async def run(world):
        a, b, c = world.hosts
        await put(a, "first")
        await settle(world)
        if machine == "new":
            await b.crash()
            b = world.named["new"] = Host(world, "new")
            world.hosts.append(b)
        await restart(b, (None, {}))
        async with asyncio.timeout(60):
            while await b.store.not_ready_reason():  # noqa: ASYNC110 - as a readiness probe does
                await asyncio.sleep(0.005)
        await c.crash()
        assert await keys(b) == {"first"}

    simulated(monkeypatch, seed, 3, run)


@pytest.mark.slow
def test_restarted_voter_is_ready_while_one_of_four_voters_is_down(monkeypatch):
    """Only a new member waits for a voter's removal. A restarted one must keep receiving traffic."""

    async def run(world):
        await put(world.hosts[0], "first")
        await settle(world, 60, voters=5)
        restarted, down, retired, *_ = [host for host in world.hosts if host.store.own.is_voter]
        member = retired.store.replica_state.member
        for host in (*(host for host in world.hosts if not host.store.own.is_voter), retired):
            await host.crash()
        await asyncio.sleep(5)
        await restarted.store.service.operations.remove(member)
        await settle(world, voters=4)
        await down.crash()
        await restart(restarted)
        await asyncio.sleep(10)
        assert len(restarted.store.own.engine.node.status().voters) == 4
        assert await restarted.store.not_ready_reason() == ""

    simulated(monkeypatch, 1, 7, run)


@pytest.mark.slow
def test_replica_with_writes_that_the_store_lacks_is_quarantined_and_reported(monkeypatch, caplog):
    async def run(world):
        a, b, c = world.hosts
        await put(a, "first")
        await settle(world)
        old = b.disk.backup()
        await c.crash()
        await restart(b)
        await asyncio.sleep(4)
        for _ in range(20):
            await put(a, "lost")
        token = (await a.store.get(()))[1]
        await a.crash()
        await restart(b, old)
        await c.start()
        await asyncio.sleep(3)
        await put(c, "later")
        await a.start()
        await settle(world)
        assert await keys(a) == {"first", "later"}
        await world.until(a.store._fencing_task.done)
        assert (await c.store.commit(Transaction(puts={"later": b""}))).revision > token
        [row] = [row for row in (await c.store.service.operations.status())["nodes"] if row["problems"]]
        assert row["peer"] == a.me
        assert "store.before.1" in row["problems"][0]

    simulated(monkeypatch, 1, 3, run)
    assert "may hold acknowledged writes" in caplog.text


@pytest.mark.slow
def test_cloned_node_found_through_a_stale_heartbeat_is_not_added_as_a_member(monkeypatch):
    async def run(world):
        a, b, c = world.hosts
        await put(a, "first")
        await settle(world)
        guard, original, stale = c.store.own.guard, a.store.replica_state.member, b.store.replica_state.member
        clone = guard.history | {original: guard.history[original].with_new_incarnation("token", b.me, "")}
        assert not await guard.receive(b.me, stale, encode(clone))
        assert guard.history[original].peer == a.me

    simulated(monkeypatch, 1, 3, run)


@pytest.mark.slow
def test_member_removal_is_refused_if_it_would_lose_the_quorum(monkeypatch):
    async def run(world):
        a, b, c = world.hosts
        await put(a, "first")
        await settle(world)
        operations, first = a.store.service.operations, b.store.replica_state.member
        await operations.remove(first)
        await settle(world)
        assert b.store.replica_state.member != first
        dead = c.store.replica_state.member
        await c.crash()
        await asyncio.sleep(5)
        with pytest.raises(LocalError, match="without a quorum"):
            await operations.remove(b.store.replica_state.member)
        await operations.remove(dead)
        assert len((await operations.status())["nodes"]) == 2
        await c.start()
        await settle(world)
        assert c.store.replica_state.member != dead

    simulated(monkeypatch, 1, 3, run)


@pytest.mark.slow
@pytest.mark.seeds(range(2))
def test_store_stays_consistent_under_random_operator_actions_crashes_and_partitions(monkeypatch, seed):
    simulate_operator(monkeypatch, seed, hosts=3, voters=3)


@pytest.mark.nightly
@pytest.mark.seeds(range(2, 22))
@pytest.mark.parametrize(("hosts", "voters"), [(3, 3), (4, 3), (7, 5)])
def test_random_operator_actions_are_safe_with_five_voters_and_spare_nodes(monkeypatch, seed, hosts, voters):
    simulate_operator(monkeypatch, seed, hosts, voters)


def simulate_operator(monkeypatch, seed, hosts, voters):
    async def run(world):
        chance, written, backups = world.chance, {"first"}, {}
        await keys(chance.choice(world.hosts))
        await put(world.hosts[0], "first")
        for step in range(4):
            await settle(world, 60, voters)
            host, other = chance.sample(world.hosts, 2)
            backups.setdefault(other, other.disk.backup())
            if (lost := await world.trouble(2)) is not None:
                await lost.start()
            await asyncio.sleep(6)
            with contextlib.suppress(WetwareError):
                await put(other, str(step))
                written.add(str(step))
            await restart(host, chance.choice([(None, {}), other.disk.backup(), backups.pop(host, None)]))
        await settle(world, 60, voters)
        for host in world.hosts:
            assert written <= await keys(host)

    simulated(monkeypatch, seed, hosts, run)


@pytest.mark.slow
def test_recovery_started_on_a_spare_node_uses_the_newest_replica(monkeypatch):
    async def run(world):
        await put(world.hosts[0], "first")
        await settle(world, 60, voters=5)
        stale, newest, *lost = [host for host in world.hosts if host.store.own.is_voter]
        spare = next(host for host in world.hosts if not host.store.own.is_voter)
        await stale.crash()
        await asyncio.sleep(3)
        await put(newest, "second")
        await keys(newest)
        for host in lost:
            await host.crash()
        await stale.start()
        await asyncio.sleep(5)
        assert await spare.store.recover() == newest.store.replica_state.store
        assert await keys(spare) == {"first", "second"}

    simulated(monkeypatch, 1, 7, run)


def test_a_node_whose_replica_has_failed_is_not_ready(monkeypatch):
    async def run(world):
        [host] = world.hosts
        await put(host, "first")
        assert not await host.store.not_ready_reason()
        with monkeypatch.context() as patched:
            patched.setattr(type(host.store.own), "failure", "no space left")
            assert await host.store.not_ready_reason() == "no space left"
        assert not await host.store.not_ready_reason()

    simulated(monkeypatch, 1, 1, run)
