"""Nodes of the previous release share a cluster with current ones through relays."""

import asyncio
import itertools

import pytest
from internet_cluster import call, internet_cluster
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
        for name, node in nodes.items():
            await node.store.put(name, "here")
        await asyncio.sleep(OBSERVATION_SECONDS)
        for pair in itertools.permutations(nodes.values(), 2):
            await call(*pair)
    assert cluster.removals() == []
