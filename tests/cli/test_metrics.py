"""The metrics of a node, and the alerting rules, dashboard and reference that use them."""

import asyncio
import json
import re
import socket
from unittest.mock import AsyncMock

import pytest
from http_client import get
from node_fleet import HELLO, SPIN
from ports import reserve_port
from prometheus import DEPLOY, NEEDS_PROMTOOL, promtool, scrape

from wetware import Cluster, Node
from wetware.base.metrics import Metric
from wetware.cli.metrics import metrics_server
from wetware.cluster.net.addresses import Address
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import BrokenError
from wetware.host.extension import Extension

NAME = re.compile(r"\bwetware_\w+")


@pytest.fixture
async def node(tmp_path):
    async with Node(data=tmp_path / "data") as node:
        yield node


@pytest.fixture
async def url(node, tmp_path):
    async with (
        Cluster(node, runtime=RuntimeDirectory(tmp_path / "run")) as cluster,
        metrics_server(Address("127.0.0.1", 0), node, cluster, lambda: False) as server,
    ):
        yield f"http://127.0.0.1:{server.port}"


async def test_reading_the_metrics_does_not_create_a_store(url, node):
    samples = await scrape(url)
    assert (samples['wetware_cluster_jobs{state="failed"}'], samples["wetware_collector_failures"]) == (0, 0)
    assert node.features.kv.store.own.engine is None


async def test_exits_of_processes_and_use_of_the_store_and_of_blobs_appear_in_the_metrics(url, node):
    await (await node.spawn(HELLO, stdout="null")).wait()
    spinning = await node.spawn(SPIN)
    spinning.kill()
    await spinning.wait()
    for _ in range(3):
        await node.store.put("key", "value")
    await node.blobs.put(b"x" * 10_000)
    samples = await scrape(url)
    exits = [
        samples[f'wetware_process_exits_total{{reason="{each}"}}'] for each in ("exited", "killed", "error")
    ]
    assert exits == [1, 1, 0]
    assert samples["wetware_store_write_duration_seconds_count"] >= 3
    assert [samples[f"wetware_store_{each}"] for each in ("has_leader", "has_quorum", "voters")] == [1, 1, 1]
    assert samples["wetware_blob_space_used_bytes"] >= 10_000


async def test_metrics_of_the_cluster_are_left_out_while_the_store_is_unavailable(url, node, monkeypatch):
    await node.store.put("key", "value")
    assert "wetware_cluster_replicas_ready" in await scrape(url)
    monkeypatch.setattr(node.features.kv.store, "get", AsyncMock(side_effect=BrokenError("no quorum")))
    samples = await scrape(url)
    assert [name for name in samples if name.startswith("wetware_cluster_")] == ["wetware_cluster_nodes"]
    assert samples["wetware_collector_failures"] == 1


@pytest.mark.parametrize(("host", "status"), [("127.0.0.1", 503), ("unpublished.test", 200)])
async def test_empty_node_is_not_ready_while_a_seed_with_an_address_is_silent(
    node, tmp_path, monkeypatch, host, status
):
    def resolve(name, *rest, known=socket.getaddrinfo, **options):
        if name == "unpublished.test":
            raise socket.gaierror(socket.EAI_NONAME, "unknown name")
        return known(name, *rest, **options)

    monkeypatch.setattr(socket, "getaddrinfo", resolve)
    async with (
        Cluster(
            node, peers=[f"{host}:{reserve_port()}"], runtime=RuntimeDirectory(tmp_path / "run")
        ) as cluster,
        metrics_server(Address("127.0.0.1", 0), node, cluster, lambda: False) as server,
    ):
        while status == 200 and cluster.discovery.expects_answer:  # noqa: ASYNC110 - there is no event for it
            await asyncio.sleep(0.01)
        assert (await get(f"http://127.0.0.1:{server.port}", "/readyz")).status == status


async def test_failing_extension_does_not_hide_the_metrics_of_other_extensions(url, node):
    class Failing(Extension):
        async def metrics(self):
            raise BrokenError("no quorum")

    class Own(Extension):
        async def metrics(self):
            return [Metric("orders_total", "Orders.", {"paid": 4}, "state")]

    node.guests.extensions += [Failing(), Own()]
    samples = await scrape(url)
    assert (samples["wetware_collector_failures"], samples['wetware_orders_total{state="paid"}']) == (1, 4)


async def test_exported_metrics_match_those_in_the_alert_rules_the_dashboard_and_the_docs(url, node):
    await (await node.jobs("private-name")).add(["private-key"])
    samples = await scrape(url)
    assert "private" not in "".join(samples)
    exported = set(NAME.findall(" ".join(samples)))
    for file in ("alerts.yaml", "grafana.json"):
        used = set(NAME.findall((DEPLOY / file).read_text())) - {"wetware_cluster_"}
        used.discard("wetware_store_is_reachable")  # see test_postgres.py
        assert {name for name in used if "_gateway_" not in name} <= exported  # see test_deployments.py
    reference = (DEPLOY.parent / "docs" / "reference/monitoring.md").read_text()
    families = {re.sub("_(bucket|count|sum)$", "", name) for name in exported}
    assert families - set(NAME.findall(reference)) == set()


def test_every_alert_has_a_test_and_is_documented():
    alerts = set(re.findall(r"alert: (\w+)", (DEPLOY / "alerts.yaml").read_text()))
    for path in (DEPLOY / "alerts_test.yaml", DEPLOY.parent / "docs" / "reference/monitoring.md"):
        assert set(re.findall(r"Wetware[A-Z]\w+", path.read_text())) == alerts


@pytest.mark.slow
@NEEDS_PROMTOOL
async def test_promtool_accepts_the_metrics_rules_and_dashboard_queries(url, node, tmp_path):
    await node.store.put("key", "value")
    promtool("check", "metrics", stdin=(await get(url, "/metrics")).body.decode())
    promtool("test", "rules", DEPLOY / "alerts_test.yaml")
    panels = json.loads((DEPLOY / "grafana.json").read_text())["panels"]
    queries = [
        each["expr"].replace("$__rate_interval", "5m")
        for panel in panels
        for each in panel.get("targets", ())
    ]
    rules = [{"record": f"query:{number}", "expr": query} for number, query in enumerate(queries)]
    (tmp_path / "queries.yaml").write_text(json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}))
    promtool("check", "rules", tmp_path / "queries.yaml")
