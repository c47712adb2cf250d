"""Three homes lose one of their two relays."""

import itertools
import os

import pytest
from guests_fixtures import PYTHON_GUESTS
from internet_cluster import MAX_OUTAGE_SECONDS, internet_cluster, seconds_until_calls_work
from store_voters import until_three_vote

pytestmark = [*PYTHON_GUESTS, pytest.mark.slow]

SERVERS = ("first", "second")


@pytest.fixture
def cluster(tmp_path):
    with internet_cluster(tmp_path) as cluster:
        for name in SERVERS:
            cluster.server(name, "--data", tmp_path / f"{name}.data")
        # With a third voter, the store survives the loss of either server.
        cluster.laptop("kept_ports", "--data", tmp_path / "laptop.data", "--vote")
        cluster.laptop("random_ports")
        cluster.laptop("no_udp")
        cluster.meet()
        yield cluster


async def relay_between(cluster, one, other):
    """Return the name of the server that carries the connection between two nodes."""
    size = 2 << 20
    cid = await one.blobs.put(os.urandom(size))
    before = {name: cluster.hosts[name].sent_bytes() for name in SERVERS}
    await other.blobs.fetch(cid)
    [relay] = [name for name in SERVERS if cluster.hosts[name].sent_bytes() - before[name] > size]
    return relay


@pytest.mark.search
@pytest.mark.nightly
@pytest.mark.parametrize("fault", ["killed", "cut off"])
async def test_calls_work_again_and_no_job_is_lost_when_the_relay_in_use_fails(cluster, fault):
    items = {str(number): number for number in range(40)}
    async with cluster.sessions() as nodes:
        jobs = await nodes["no_udp"].jobs("squares")
        await jobs.use("import time; time.sleep(1); item ** 2", max_attempts=5, concurrency=10)
        await until_three_vote(nodes["first"].store)
        await seconds_until_calls_work(itertools.permutations(nodes.values(), 2))
        relay = await relay_between(cluster, nodes["random_ports"], nodes["no_udp"])
        lost = nodes[relay].peer
        await jobs.add(items)
        results = jobs.results()
        first = await anext(results)
        if fault == "killed":
            cluster.nodes[relay].kill()
        else:
            cluster.hosts[relay].cut()
        del nodes[relay], cluster.nodes[relay]
        outage = await seconds_until_calls_work(itertools.permutations(nodes.values(), 2))
        print(f"calls work {outage:.1f} s after the relay was {fault}")
        assert outage < MAX_OUTAGE_SECONDS
        done = [first, *[each async for each in results]]
    assert sorted((each.item, each.value) for each in done) == [(item, item**2) for item in items.values()]
    assert {member for _, member in cluster.removals()} <= {lost}
