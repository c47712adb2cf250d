"""Metrics and health of a node over HTTP, as `ww start --metrics` serves them.

Rules that hold here:

1. No label is anything that a user or a program has chosen: their number would have no bound, and whoever
   reads metrics need not know who runs what.
2. Nothing is counted for the metrics alone: they are read from the node when somebody asks.
"""

from __future__ import annotations

from http import HTTPStatus
from typing import TYPE_CHECKING, Final

from prometheus_client import CollectorRegistry, GCCollector, ProcessCollector, generate_latest
from prometheus_client.core import GaugeMetricFamily, InfoMetricFamily
from prometheus_client.registry import Collector

from wetware.cli.http_server import HttpServer, Request, Response

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from prometheus_client import Metric

    from wetware.cluster.net.addresses import Address
    from wetware.cluster_node import Cluster
    from wetware.node import Node

__all__ = ["metrics_server"]

_FORMAT: Final = "text/plain; version=0.0.4; charset=utf-8"


class _NodeCollector(Collector):
    """Reads the metrics of a node."""

    def __init__(self, node: Node, cluster: Cluster) -> None:
        self._node = node
        self._cluster = cluster

    def collect(self) -> Iterator[Metric]:
        """The metrics as they are now."""
        from wetware import __version__
        from wetware.wasm import capi

        about = {"version": __version__, "engine": f"wasmtime {capi.VERSION}"}
        yield InfoMetricFamily("wetware", "The versions of this node.", about)
        info = self._node.info()
        for name, help_, value in (
            ("processes", "Live processes.", info.processes),
            ("processes_max", "The most processes that may live at once.", info.max_processes),
            ("memory_bytes", "Bytes that the memories and tables of all processes count with.", info.memory),
            ("memory_max_bytes", "The most bytes that these may reach.", info.max_memory),
            ("cluster_nodes", "Nodes of the cluster that this one sees, itself included.", self._members()),
        ):
            yield GaugeMetricFamily(f"wetware_{name}", help_, value)

    def _members(self) -> int:
        return len(self._cluster.members())


def metrics_server(
    address: Address, node: Node, cluster: Cluster, is_draining: Callable[[], bool]
) -> HttpServer:
    """The server of `/metrics`, `/healthz` and `/readyz` for a node that has joined its cluster."""
    registry = CollectorRegistry()
    registry.register(_NodeCollector(node, cluster))
    ProcessCollector(registry=registry)
    GCCollector(registry=registry)

    async def answer(request: Request) -> Response:
        if request.method not in {"GET", "HEAD"}:
            return Response(HTTPStatus.METHOD_NOT_ALLOWED, headers={"allow": "GET, HEAD"})
        match request.path:
            case "/metrics":
                return Response(body=generate_latest(registry), content_type=_FORMAT)
            case "/healthz":
                return Response(body=b"ok\n")
            case "/readyz" if is_draining():
                return Response(HTTPStatus.SERVICE_UNAVAILABLE, b"the node is stopping\n")
            case "/readyz" if reason := await node.features.kv.store.not_ready():
                return Response(HTTPStatus.SERVICE_UNAVAILABLE, f"{reason}\n".encode())
            case "/readyz":
                return Response(body=b"ok\n")
        return Response(HTTPStatus.NOT_FOUND, b"here are /metrics, /healthz and /readyz\n")

    return HttpServer(address, answer)
