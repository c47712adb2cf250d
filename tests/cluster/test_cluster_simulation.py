"""Membership in simulated time. A seed determines a case: `WW_SEED=7 pytest -k histories` replays it."""

import os
import random

import pytest
from cluster_simulation import (
    Recovered,
    SimulatedCluster,
    Superseded,
    Suspected,
    converged_cluster,
    peer_number,
)

pytestmark = pytest.mark.search

# The first fifteen seeds, plus two that have found bugs.
SEEDS = [int(os.environ["WW_SEED"])] if "WW_SEED" in os.environ else [*range(15), 152, 155]


def history(seed):
    """Put a small cluster through every kind of fault in turn."""
    chance = random.Random(seed)
    count = chance.randint(3, 12)
    world = SimulatedCluster(
        seed, loss=chance.choice([0.0, 0.02, 0.1]), delay=(0.001, chance.choice([0.01, 0.2]))
    )
    peers = [world.start(number) for number in range(count)]
    joined = world.until(world.agree, 5)

    # Loss, delay and stalls below the threshold never remove a member.
    quiet = world.now
    for _ in range(6):
        world.freeze(chance.choice(peers), chance.uniform(0.2, 2.0))
        world.jump(chance.choice(peers), chance.uniform(0, 1e5))
        world.run(chance.uniform(2, 5))
    assert not world.removals(quiet), f"seed {seed}: {world.drop_reasons()}"

    # All nodes detect a death in time, and remove no other member. A lagging node gets more time.
    victim = chance.choice(peers[1:])
    patience = world.max_timeout_multiplier()
    world.crash(victim)
    died = world.until(world.agree, 5.0 * patience)
    others = set(world.nodes) - {victim}
    removed = world.removals(quiet)
    assert {(node, event.peer) for _, node, event in removed} == {(node, victim) for node in others}
    assert len(removed) == len(others), f"seed {seed}: {world.drop_reasons()}"

    # A restart with the same key converges immediately, and the old epoch is forgotten.
    world.start(next(n for n in range(count) if peer_number(n) == victim))
    world.until(world.agree, 5)

    # In a partition, each side sees only itself. After healing, all nodes see each other.
    world.until(lambda: world.max_timeout_multiplier() == 1, 30)
    world.run(15)  # until all nodes know that none is lagging
    chance.shuffle(peers)
    cut = chance.randint(1, count - 1)
    world.partition(peers[:cut], peers[cut:])
    world.until(lambda: world.agree(peers[:cut]) and world.agree(peers[cut:]), 25)
    world.heal()
    world.until(world.agree, 30)

    # A one-way partition that heals.
    world.partition(peers[1:], peers[:1], both=False)
    world.run(chance.uniform(1, 12))
    world.heal()
    world.until(world.agree, 30)

    world.run(5)  # a node that was about to be removed is removed, and rejoins

    # Restarts that are too quick for the others to detect a death.
    for number in range(min(count, 3)):
        peer = peer_number(number)
        world.crash(peer)
        world.start(number, contacts=[n for n in range(count) if n != number])
    world.until(world.agree, 10)
    quiet = world.now
    world.run(15)
    assert not world.removals(quiet), f"seed {seed}: {world.drop_reasons()}"
    return joined, died


@pytest.mark.slow
@pytest.mark.parametrize("seed", SEEDS)
def test_random_histories_converge(seed):
    history(seed)


@pytest.mark.nightly
@pytest.mark.seeds(range(15, 400))
def test_membership_converges_in_a_larger_set_of_random_histories(seed):
    history(seed)


def test_same_seed_replays_the_same_history():
    def play():
        world = SimulatedCluster(3, loss=0.1)
        for number in range(5):
            world.start(number)
        world.run(20)
        world.crash(peer_number(2))
        world.run(10)
        return world.events, world.sent

    assert play() == play()


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(5))
def test_one_way_partition_removes_only_the_cut_off_node(seed):
    """One node receives nothing and removes all others. They may remove it, but not each other."""
    world = SimulatedCluster(seed)
    peers = [world.start(number) for number in range(10)]
    world.until(world.agree, 5)
    deaf = peers[seed]
    world.partition([p for p in peers if p != deaf], [deaf], both=False)
    world.until(lambda: world.sees(deaf) == {deaf}, 6)
    world.run(20)
    assert {event.peer for _, node, event in world.removals() if node != deaf} <= {deaf}
    world.heal()
    world.until(world.agree, 15)


@pytest.mark.slow
@pytest.mark.seeds(range(3), quick=2)
@pytest.mark.parametrize(
    ("count", "cut_off", "crashed", "seconds"),
    [(3, 1, 0, 7), (3, 1, 0, 120), (3, 1, 10, 7), (5, 2, 0, 7), (14, 1, 0, 7)],
)
def test_nodes_rejoin_quickly_after_a_partition_heals(seed, count, cut_off, crashed, seconds):
    """A request to the store waits two seconds for a quorum. Nodes that crashed earlier cause no delay."""
    world = SimulatedCluster(seed)
    peers = [world.start(number) for number in range(count + crashed)]
    world.until(world.agree, 5)
    for _ in range(crashed):
        world.crash(peers.pop())
    world.until(world.agree, 30)
    world.random.shuffle(peers)
    world.partition(peers[:cut_off], peers[cut_off:])
    world.run(seconds + world.random.random())
    assert world.agree(peers[:cut_off])
    assert world.agree(peers[cut_off:])
    world.heal()
    assert world.until(world.agree, 60) < 1.5 * world.settings.interval


@pytest.mark.slow
@pytest.mark.seeds(range(5), quick=5)
def test_no_member_is_removed_if_only_two_nodes_cannot_reach_each_other(seed):
    """Two nodes cannot reach each other, and indirect probes through the others keep both alive."""
    world = SimulatedCluster(seed, loss=0.05)
    peers = [world.start(number) for number in range(6)]
    world.until(world.agree, 5)
    world.partition(peers[:1], peers[1:2], both=seed % 2 == 0)
    world.run(60)
    assert not world.removals()
    assert any(isinstance(event, Suspected) for _, _, event in world.events)
    assert any(isinstance(event, Recovered) for _, _, event in world.events)
    assert world.agree()


def test_only_observers_probe_a_lost_node():
    world = converged_cluster(1, 30)
    world.crash(peer_number(7))
    world.until(world.agree, 10)
    world.sent.clear()
    world.run(1)
    assert 0 < world.sent["Probe"] <= world.settings.observers


def test_restart_with_a_clock_set_back_gets_a_higher_epoch():
    """After its clock jumped back, a node starts with an epoch below its previous one."""
    world = SimulatedCluster(1)
    peers = [world.start(number, epoch=1000) for number in range(5)]
    world.until(world.agree, 5)
    world.crash(peers[2])
    world.start(2, epoch=10)
    world.until(world.agree, 10)
    assert world.nodes[peers[2]].core.epoch == 1001
    told = [event for _, node, event in world.events if isinstance(event, Superseded)]
    assert [event.epoch for event in told] == [1001]


def test_simultaneous_stall_of_all_nodes_removes_no_member():
    """The machine that runs all nodes is suspended for an hour."""
    world = SimulatedCluster(2)
    peers = [world.start(number) for number in range(8)]
    world.until(world.agree, 5)
    for peer in peers:
        world.freeze(peer, 3600)
    world.run(3700)
    assert not world.removals()
    assert world.agree()


def test_node_is_removed_during_a_long_stall_and_rejoins_when_it_recovers():
    world = SimulatedCluster(3)
    peers = [world.start(number) for number in range(5)]
    world.until(world.agree, 5)
    world.freeze(peers[1], 20)
    world.until(lambda: world.agree(p for p in peers if p != peers[1]), 5)
    world.run(20)
    world.until(world.agree, 5)
    assert {event.peer for _, _, event in world.removals()} == {peers[1]}


@pytest.mark.slow
def test_stalls_below_the_threshold_remove_no_member():
    """Every node stalls repeatedly, for up to `dead_after - interval - tick`."""
    world = SimulatedCluster(4, loss=0.02)
    peers = [world.start(number) for number in range(8)]
    world.until(world.agree, 5)
    chance = random.Random(4)
    end, awake = world.now + 300, dict.fromkeys(peers, 0.0)
    while world.now < end:
        peer = chance.choice(peers)
        if world.now > awake[peer] + 1.5:  # time for a heartbeat between two stalls
            stall = chance.uniform(0.5, 2.7)
            awake[peer] = world.now + stall
            world.freeze(peer, stall)
        world.run(chance.uniform(0.1, 1))
    assert not world.removals(), world.drop_reasons()


def overload(seed, count, cost, seconds):
    """Slow all nodes down so much that they cannot handle their normal gossip traffic."""
    world = SimulatedCluster(seed)
    peers = [world.start(number) for number in range(count)]
    world.until(world.agree, 5)
    for peer in peers:
        world.slow(peer, cost * world.random.uniform(0.5, 1.5))
    world.run(seconds)
    assert not world.removals(), world.drop_reasons()
    victim = world.random.choice(peers)
    patience = world.max_timeout_multiplier()
    assert patience > 1
    world.crash(victim)
    world.until(world.agree, 5 * patience**2)  # lagging nodes wait for other lagging nodes
    assert {event.peer for _, _, event in world.removals()} == {victim}
    for peer in world.nodes:
        world.slow(peer, 0.0)
    world.run(60)
    assert world.max_timeout_multiplier() == 1
    assert {event.peer for _, _, event in world.removals()} == {victim}
    world.crash(next(iter(world.nodes)))
    world.until(world.agree, 5)


@pytest.mark.slow
@pytest.mark.parametrize(("count", "cost"), [(3, 0.1), (10, 0.05), (20, 0.05)])
def test_no_member_is_removed_during_a_minute_of_overload(count, cost):
    overload(count, count, cost, 60)


@pytest.mark.nightly
@pytest.mark.seeds(range(10))
def test_no_member_is_removed_during_ten_minutes_of_overload(seed):
    chance = random.Random(seed)
    overload(seed, chance.randint(10, 50), chance.uniform(0.02, 0.08), 600)


@pytest.mark.slow
def test_slow_node_gets_longer_timeouts_while_other_failures_are_still_detected_quickly():
    """Only the slow node gets longer timeouts."""
    world = SimulatedCluster(8)
    peers = [world.start(number) for number in range(10)]
    world.until(world.agree, 5)
    world.slow(peers[3], 0.1)
    world.run(120)
    assert not world.removals(), world.drop_reasons()
    assert [peer for peer in peers if world.nodes[peer].core.lag] == [peers[3]]
    world.crash(peers[5])
    others = set(peers) - {peers[5]}
    world.until(lambda: all(peers[5] not in world.sees(peer) for peer in others - {peers[3]}), 5)


def test_all_members_learn_quickly_that_a_node_has_left_gracefully():
    world = SimulatedCluster(5)
    peers = [world.start(number) for number in range(12)]
    world.until(world.agree, 5)
    node = world.nodes[peers[3]]
    world._carry_out(node, node.core.leave(node.clock(world)))
    world.run(0.05)
    world.crash(peers[3])
    assert world.until(world.agree, 5) < 1.5
    assert {event.why for _, _, event in world.removals()} == {"left"}


def big(seed, count, seconds):
    """Measure a large cluster's message cost, and the time to spread a death and a join."""
    world = converged_cluster(seed, count, loss=0.01)
    world.run(2)
    world.sent.clear()
    started = world.now
    world.run(seconds)
    cost = {name: number / count / (world.now - started) for name, number in world.sent.items()}
    assert not world.removals(), f"seed {seed}: {world.removals()[:5]}"
    victim = peer_number(count // 2)
    world.crash(victim)
    died = world.until(lambda: all(victim not in n.core.table for n in world.nodes.values()), 10)
    joiner = world.start(count, contacts=(3,))
    joined = world.until(world.agree, 10)
    assert {event.peer for _, _, event in world.removals()} == {victim}
    assert joiner in world.nodes
    print(
        f"{count} nodes: {sum(cost.values()):.1f} messages/s per node "
        f"({', '.join(f'{name} {number:.2f}' for name, number in sorted(cost.items()))}); "
        f"death seen by all in {died:.1f} s, join in {joined:.1f} s"
    )
    return sum(cost.values()), died, joined


@pytest.mark.slow
def test_100_nodes_stay_within_cost_and_latency_bounds():
    cost, died, joined = big(1, 100, 20)
    assert cost < 25
    assert died <= 5
    assert joined <= 2


@pytest.mark.soak
@pytest.mark.timeout(600)
def test_1000_nodes_stay_within_cost_and_latency_bounds():
    cost, died, joined = big(1, 1000, 10)
    assert cost < 40
    assert died <= 5
    assert joined <= 3
