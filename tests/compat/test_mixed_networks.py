"""Nodes of the previous release share a cluster with current ones through relays."""

import asyncio
import itertools

import pytest
from internet_cluster import call, internet_cluster, seconds_until_calls_work
from network_namespaces import ip
from store_voters import until_three_vote
from versions import PREVIOUS_RELEASE, checkout_or_skip, python_path

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

OBSERVATION_SECONDS = 15
"""Longer than it takes to remove a member that sends no heartbeats."""


@pytest.fixture
def old():
    return {"PYTHONPATH": python_path(checkout_or_skip(PREVIOUS_RELEASE))}


@pytest.fixture
def cluster(old, tmp_path):  # `old` comes first, because it may need the package index
    with internet_cluster(tmp_path) as cluster:
        yield cluster


async def test_old_and_relayed_nodes_stay_members_and_share_the_store(cluster, old, tmp_path):
    cluster.server("server")
    cluster.server("old_server", "--data", tmp_path / "store", **old)
    cluster.laptop("old_laptop", **old)
    cluster.laptop("random_ports")
    cluster.laptop("no_udp")
    cluster.meet()
    async with cluster.sessions() as nodes:
        # On a busy machine, a first handshake can time out.
        await seconds_until_calls_work(itertools.permutations(nodes.values(), 2))
        for name, node in nodes.items():
            await node.store.put(name, "here")
        await asyncio.sleep(OBSERVATION_SECONDS)
        for pair in itertools.permutations(nodes.values(), 2):
            await call(*pair)
    assert cluster.removals() == []


@pytest.mark.nightly
async def test_servers_that_advertise_two_addresses_vote_and_are_reached_by_an_old_node(
    cluster, old, tmp_path
):
    """Their router forwards a port to each, but not from the inside."""
    cluster.server("old_server", **old)
    cloud = cluster.internet.home()
    ip("netns", "exec", cloud.router.name, "nft", "flush chain ip test forward")
    for port, host in enumerate(cloud.add(3), 7001):
        for protocol in "tcp", "udp":
            cloud.router.rule("prerouting", f"iifname eth0 {protocol} dport {port} dnat to {host.address}")
        both = "--advertise", cloud.router.address, "--advertise", host.address
        cluster.start(
            str(port),
            host,
            f"--listen=*:{port}",
            "--no-multicast",
            "--data",
            tmp_path / f"store{port}",
            *both,
        )
    cluster.meet()
    async with cluster.sessions() as nodes:
        await nodes["7001"].store.put("key", "value")
        await until_three_vote(nodes["7001"].store)
        for pair in itertools.permutations(nodes.values(), 2):
            await call(*pair)
