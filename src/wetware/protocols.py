"""Protocols for code that works the same with a local node, a remote node and a cluster client."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from wetware.process.handle import ProcessHandle

if TYPE_CHECKING:
    from wetware.client.reconnecting import ReconnectingProcess
    from wetware.client.remote import RemoteNode, RemoteProcess
    from wetware.cluster_client import ClusterClient
    from wetware.host.process import Process
    from wetware.kv.client import Store
    from wetware.node import Node
    from wetware.pool.pool import Pool
    from wetware.services.blobs.client import Blobs
    from wetware.work.functions import Functions
    from wetware.work.jobs import Jobs
    from wetware.work.secrets import Secrets
    from wetware.work.services import Service, ServiceState

__all__ = ["DataAccess", "ProcessHandle", "WorkAccess"]


class DataAccess(Protocol):
    """An object that provides the key-value store and blobs: `Node`, `ClusterClient` or `RemoteNode`."""

    @property
    def store(self) -> Store:
        """The cluster's key-value store."""

    @property
    def blobs(self) -> Blobs:
        """The blobs of a node."""


class WorkAccess(DataAccess, Protocol):
    """Access to jobs, services and functions: a `Node` in a cluster, `ClusterClient` or `RemoteNode`."""

    @property
    def functions(self) -> Functions:
        """The account's durable functions."""

    @property
    def secrets(self) -> Secrets:
        """The account's secrets."""

    async def jobs(self, name: str) -> Jobs:
        """Return a job queue by its name."""

    async def service(self, name: str) -> Service:
        """Return a service by its name."""

    async def queues(self) -> list[str]:
        """Return the names of the account's job queues."""

    async def services(self) -> list[ServiceState]:
        """Return the account's services."""

    def pool(self, *, per_node_concurrency: int | None = None) -> Pool:
        """Return a pool that runs Python code or programs on the available nodes."""


if TYPE_CHECKING:

    def _check(
        node: Node,
        client: ClusterClient,
        remote: RemoteNode,
        near: Process,
        far: RemoteProcess,
        found: ReconnectingProcess,
    ) -> None:
        """Make the type checker fail if a class stops satisfying its protocol."""
        _data: list[DataAccess] = [node, client, remote]
        _work: list[WorkAccess] = [node, client, remote]
        _processes: list[ProcessHandle] = [near, far, found]
