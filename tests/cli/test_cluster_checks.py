"""The checks of `ww doctor` on a cluster, and the messages about nodes that are too old."""

import time
from types import SimpleNamespace

import pytest
from tenant_cluster import tenant_cluster

from wetware import RemoteNode
from wetware.capnp.wire.framing import frame
from wetware.cli.cluster_checks import CLUSTER_CHECKS
from wetware.cli.fleet import Fleet
from wetware.cli.health import ClusterHealth
from wetware.cli.ls import Nodes
from wetware.cli.nodes import NodeRow
from wetware.errors import LocalError
from wetware.schema.core_capnp import Session


@pytest.fixture(autouse=True)
def long_load_timeout(monkeypatch):
    monkeypatch.setattr("wetware.work.monitor.follower.LOAD_TIMEOUT_SECONDS", 60.0)


@pytest.fixture
async def health(tmp_path):
    async with tenant_cluster(tmp_path, ada='grant = "all"') as cluster:
        health = ClusterHealth(Fleet((await cluster.login("ada")).client, [], 60.0))
        await health.refresh()
        yield health


async def test_healthy_cluster_passes_and_stuck_work_fails(health):
    assert {(await check(health))[0] for check in CLUSTER_CHECKS.values()} == {"ok"}
    await (await health.fleet.client.jobs("mail")).add(["ada"])
    state, found, _ = await CLUSTER_CHECKS["work"](health)
    assert (state, found.startswith("1 job cannot start in mail (the queue has no program")) == (
        "wrong",
        True,
    )


@pytest.mark.parametrize("offset", [600, -600])
async def test_clock_skew_is_reported(health, monkeypatch, offset):
    monkeypatch.setattr("wetware.accounts.monitor.time", SimpleNamespace(time=lambda: time.time() + offset))
    state, found, _ = await CLUSTER_CHECKS["node clocks"](health)
    assert (state, found.startswith("the clock of this machine")) == ("wrong", offset < 0)


async def test_node_that_is_missing_from_the_policy_is_reported_with_its_full_id(tmp_path):
    async with tenant_cluster(tmp_path, 2, ada='grant = "all"') as cluster:
        missing = cluster.node_keys.pop().peer
        cluster.clusters[0].use_policy(cluster.policy())
        health = ClusterHealth(Fleet((await cluster.login("ada")).client, [], 60.0))
        await health.refresh()
        state, found, _ = await CLUSTER_CHECKS["store"](health)
    assert (state, f'[accounts."{missing}"]' in found) == ("wrong", True)


async def test_node_without_a_version_is_shown_as_older(health):
    health.fleet.rows.append(NodeRow("12D3KooWelderly", 1, "host"))
    state, found, _ = await CLUSTER_CHECKS["node versions"](health)
    assert (state, found.endswith("an older version on elderl")) == ("missing", True)
    nodes = Nodes(health.fleet.rows, {row.peer: "" for row in health.fleet.rows})
    assert [row[-1] for row in nodes.blocks()[0].rows] == [health.fleet.rows[0].version, "older"]


@pytest.mark.parametrize("name", ["store", "work"])
@pytest.mark.parametrize(("revision", "message"), [(0, "too old"), (1, "grant")])
async def test_missing_capability_is_attributed_to_the_version_or_the_policy(name, revision, message):
    session = Session.new()
    session.local.peer, session.local.revision = "anna", revision
    with pytest.raises(LocalError, match=message):
        getattr(RemoteNode(Session.read(bytes(frame(session)))), name)
