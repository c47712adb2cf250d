"""Serves a node's metrics, health checks and routes for Traefik over HTTP, for `ww start --metrics`.

Invariants:

1. No label value comes from a user or a program. Their number would be unbounded, and `/metrics` has no
   authentication.
2. A feature whose metrics are unavailable, for example without a quorum, does not fail the scrape.
"""

from __future__ import annotations

import asyncio
import logging
from http import HTTPStatus
from itertools import accumulate
from typing import TYPE_CHECKING, Final, Self

from prometheus_client import CollectorRegistry, GCCollector, ProcessCollector, generate_latest
from prometheus_client.core import (
    CounterMetricFamily,
    GaugeMetricFamily,
    HistogramMetricFamily,
    InfoMetricFamily,
)
from prometheus_client.registry import Collector

from wetware import __version__
from wetware.admin.http_server import HttpServer, Request, Response
from wetware.admin.traefik import TraefikProvider, TraefikSettings
from wetware.base.metrics import Histogram, Metric
from wetware.errors import WetwareError

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterator, Sequence

    from prometheus_client import Metric as Family

    from wetware.cluster.net.addresses import Address
    from wetware.cluster_node import Cluster
    from wetware.node import Node

__all__ = ["NodeMetrics", "metrics_server", "metrics_text", "plain_metrics_server"]

LAG_PROBE_INTERVAL_SECONDS: Final = 0.25
STORE_TIMEOUT_SECONDS: Final = 1.5
"""Together with the first load of the work's index, it is below the default scrape timeout of Prometheus."""
_NODES: Final = "cluster_nodes"
_CONTENT_TYPE: Final = "text/plain; version=0.0.4; charset=utf-8"
_EXIT_REASONS: Final = ("exited", "error", "killed", "shutdown", "linked", "limit", "trapped", "node-lost")

_log: Final = logging.getLogger(__name__)


def _metric_family(metric: Metric) -> Family:
    name, value = f"wetware_{metric.name}", metric.value
    if isinstance(value, Histogram):
        bounds = [*map(str, value.bounds), "+Inf"]
        buckets = list(zip(bounds, accumulate(value.counts), strict=True))
        return HistogramMetricFamily(name, metric.help, buckets, value.total)
    kind = CounterMetricFamily if metric.kind == "counter" else GaugeMetricFamily
    if isinstance(value, int | float):
        return kind(name, metric.help, value)
    family = kind(name, metric.help, labels=[metric.label])
    for label, number in value.items():
        family.add_metric([label], number)
    return family


class _Scrape(Collector):
    """The metrics of one scrape. They are gathered beforehand, because `collect` cannot await."""

    def __init__(self, metrics: Sequence[Metric]) -> None:
        self._metrics = metrics

    def collect(self) -> Iterator[Family]:
        from wetware.wasm.runtime.engine import WASMTIME_VERSION

        versions = {"version": __version__, "engine": f"wasmtime {WASMTIME_VERSION}"}
        yield InfoMetricFamily("wetware", "The versions of this node.", versions)
        yield from map(_metric_family, self._metrics)


class NodeMetrics:
    """The metrics of a node that has joined its cluster.

    Without `with_shared`, it omits those that are the same in all processes of a gateway, which adds them up.
    """

    def __init__(self, node: Node, cluster: Cluster, *, with_shared: bool = True) -> None:
        self._with_shared = with_shared
        self._node = node
        self._cluster = cluster
        self._lag = Histogram()

    async def observe(self) -> None:
        """Count events, and measure the lag of the event loop, until cancelled."""
        await self.gather()  # starts the counters, so that they include events before the first scrape
        loop = asyncio.get_running_loop()
        while True:
            due = loop.time() + LAG_PROBE_INTERVAL_SECONDS
            await asyncio.sleep(LAG_PROBE_INTERVAL_SECONDS)
            self._lag.observe(max(loop.time() - due, 0.0))

    async def _node_metrics(self) -> list[Metric]:
        info, exits = self._node.info(), self._node.guests.executor.exits
        by_reason = {reason: exits[reason] for reason in _EXIT_REASONS}
        return [
            Metric("processes", "Live processes.", info.processes),
            Metric("processes_max", "Maximum number of live processes.", info.max_processes),
            Metric("process_exits_total", "Processes that have ended.", by_reason, "reason"),
            Metric("memory_bytes", "Size of the memories and tables of all processes.", info.memory),
            Metric("memory_max_bytes", "Memory limit of all processes together.", info.max_memory),
            Metric(_NODES, "Nodes in the cluster, as this node sees it.", len(self._cluster.members())),
            Metric("event_loop_lag_seconds", "Delay of a timer on the node's event loop.", self._lag),
        ]

    async def _blob_metrics(self) -> list[Metric]:
        space = (await self._node.guests.blobs.ensure_open()).store.space
        return [
            Metric(
                "blob_space_used_bytes", "Disk space of blobs.", await asyncio.to_thread(space.used_bytes)
            ),
            Metric("blob_space_max_bytes", "Maximum disk space of blobs.", space.max_bytes),
        ]

    async def _store_responds(self) -> bool:
        store = self._node.features.kv.store
        try:
            if store.exists:  # a read would create one
                await asyncio.wait_for(store.get(()), STORE_TIMEOUT_SECONDS)
        except WetwareError, TimeoutError:
            return False
        return True

    async def gather(self) -> list[Metric]:
        """Return the current metrics."""
        features = [extension.metrics for extension in self._node.guests.extensions]
        metrics: list[Metric] = []
        failures, omitted = 0, () if self._with_shared else ("cluster_",)
        for source in (self._node_metrics, self._blob_metrics, *features):
            if not self._with_shared and source in (self._blob_metrics, self._node.features.work.metrics):
                continue
            try:
                metrics += [each for each in await source() if not each.name.startswith(omitted)]
            except (WetwareError, OSError) as error:
                failures += 1
                _log.info("some metrics are unavailable: %s", error)
        if self._with_shared and not await self._store_responds():
            # This node's last known values would win against those of the majority, under `max`.
            current = [
                each for each in metrics if each.name == _NODES or not each.name.startswith("cluster_")
            ]
            metrics, failures = current, failures or 1
        return [*metrics, Metric("collector_failures", "Features whose metrics are missing.", failures)]


class _MetricsServer(HttpServer):
    def __init__(
        self,
        address: Address,
        node: Node,
        cluster: Cluster,
        is_draining: Callable[[], bool],
        traefik: TraefikSettings | None,
    ) -> None:
        super().__init__(address, self._respond)
        self._node = node
        self._cluster = cluster
        self._is_draining = is_draining
        self._traefik = TraefikProvider(traefik, node.features.kv.store, cluster.policy) if traefik else None
        self._metrics = NodeMetrics(node, cluster)

    async def __aenter__(self) -> Self:
        await super().__aenter__()
        self._probe = asyncio.create_task(self._metrics.observe(), name="event loop lag")
        return self

    async def __aexit__(self, *_: object) -> None:
        self._probe.cancel()
        await asyncio.wait([self._probe])
        await super().__aexit__()

    async def _not_ready_reason(self) -> str:
        store = self._node.features.kv.store
        if reason := await store.not_ready_reason():
            return reason
        # A headless service may publish a name only once a node is ready, so an unknown name must not count.
        if store.own.is_enabled and store.neighbours is not None and self._cluster.discovery.expects_answer:
            return store.neighbours.seed_problem()
        return ""

    async def _respond(self, request: Request) -> Response:
        if request.method not in {"GET", "HEAD"}:
            return Response(HTTPStatus.METHOD_NOT_ALLOWED, headers={"allow": "GET, HEAD"})
        match request.path:
            case "/metrics":
                body = metrics_text(await self._metrics.gather()).encode()
                return Response(body=body, content_type=_CONTENT_TYPE)
            case "/traefik" if self._traefik is not None:
                return await self._traefik.respond(request)
            case "/traefik":
                return Response(
                    HTTPStatus.NOT_FOUND, b"no routes: start the node with --traefik-token-file\n"
                )
            case "/healthz":
                return Response(body=b"ok\n")
            case "/readyz" if self._is_draining():
                return Response(HTTPStatus.SERVICE_UNAVAILABLE, b"the node is stopping\n")
            case "/readyz" if reason := await self._not_ready_reason():
                return Response(HTTPStatus.SERVICE_UNAVAILABLE, f"{reason}\n".encode())
            case "/readyz":
                return Response(body=b"ok\n")
        return Response(HTTPStatus.NOT_FOUND, b"not found: use /metrics, /healthz or /readyz\n")


def metrics_text(metrics: Sequence[Metric]) -> str:
    """Return metrics in the Prometheus format, with those of this operating-system process."""
    runtime = CollectorRegistry()
    ProcessCollector(registry=runtime)
    GCCollector(registry=runtime)
    return (generate_latest(_Scrape(metrics)) + generate_latest(runtime)).decode()


def plain_metrics_server(address: Address, gather: Callable[[], Awaitable[str]]) -> HttpServer:
    """Return an HTTP server for the `/metrics` of a gateway."""

    async def respond(request: Request) -> Response:
        if request.path != "/metrics":
            return Response(HTTPStatus.NOT_FOUND, b"not found: use /metrics\n")
        return Response(body=(await gather()).encode(), content_type=_CONTENT_TYPE)

    return HttpServer(address, respond)


def metrics_server(
    address: Address,
    node: Node,
    cluster: Cluster,
    is_draining: Callable[[], bool],
    traefik: TraefikSettings | None = None,
) -> HttpServer:
    """Return an HTTP server for a node's `/metrics`, `/healthz` and `/readyz` endpoints.

    With `traefik`, it also serves `/traefik`. The node must have joined its cluster.
    """
    return _MetricsServer(address, node, cluster, is_draining, traefik)
