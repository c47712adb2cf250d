"""Failover time of a Raft group, in simulated time."""

from statistics import mean

import pytest

from wetware.raft.testing import Options, Simulation
from wetware.raft.testing.clients import Request

pytestmark = pytest.mark.slow

MILLISECOND = 2  # in hundredths of a tick of 50 ms


class Writer:
    """Puts items sequentially at the leader, because followers that forward requests are never paused."""

    def __init__(self, leader):
        self.leader = leader
        self.on_response()

    def on_response(self, *_):
        self.leader.request(Request(self, 0, "key", ("put", "value"), timeout=100_000))


def failover(seed, *, voters, thrifty):
    """Return the milliseconds from the leader's death, under write load, to the next leader."""
    options = Options(
        voters=voters, thrifty=thrifty, clients=0, delay=(1, 3), loss=0, duplication=0, async_share=0,
        election_tick=12, snapshot_every=1000, announce_commits=False,
    )  # fmt: skip
    group = Simulation(seed, options=options)

    def leader():
        return next((one for one in group.servers.values() if one.member and one.member.is_leader()), None)

    group.begin()
    while leader() is None:
        group.run_for(20)
    group.run_for(300 * MILLISECOND)
    Writer(leader())
    group.run_for((600 + seed % 50) * MILLISECOND)
    leader().crash(power=False)
    time = 0
    while leader() is None:
        group.run_for(MILLISECOND)
        time += 1
    return time


def test_pausing_replication_to_slow_followers_does_not_delay_failover():
    """Lagging followers often campaign first and cannot win. A viable candidate must not wait for them."""
    times = [failover(seed, voters=5, thrifty=True) for seed in range(12)]
    assert mean(times) < 150
    assert max(times) < 350
