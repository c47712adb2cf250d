"""Several nodes of one cluster on one event loop, with their own runtime directory."""

import asyncio
import contextlib
from types import SimpleNamespace

from wetware.cluster.core.settings import Settings
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.cluster_node import Cluster
from wetware.host.client_session import ClientSession
from wetware.host.executor_capability import ExecutorFacade
from wetware.services.blobs.server import NodeBlobs
from wetware.services.capstore.server import NodeCapStore
from wetware.services.channels.server import NodeChannels
from wetware.wasm.memory.node_memory import NodeMemory

TIMEOUT_SECONDS = 60.0
"""Seconds after which a waiting test fails."""

FAST_FAILURE_DETECTION = Settings(
    tick=0.04, interval=0.2, suspect_after=0.6, dead_after=1.2, sync=1.0, ttl=3.0
)
"""Membership settings that detect failures quickly."""
NO_FAILURE_DETECTION = Settings(
    tick=0.04,
    interval=0.2,
    suspect_after=TIMEOUT_SECONDS / 2,
    dead_after=TIMEOUT_SECONDS,
    sync=1.0,
    ttl=TIMEOUT_SECONDS,
)
"""Membership settings that never declare a node dead, however busy the machine is."""


class RemoteNodes:
    """A stand-in that never contacts other nodes."""

    resumption = SimpleNamespace(watch=lambda *_: None)
    cluster_peers = None

    def dial_key(self, _account):
        return b""

    def join(self, cluster_peers):
        """Do nothing."""

    def leave(self):
        """Do nothing."""


class IdleNode:
    """Stands in for a node that runs no processes."""

    def __init__(self):
        self.drained = False
        blobs = NodeBlobs(None)
        self.guests = SimpleNamespace(
            executor=SimpleNamespace(memory=NodeMemory(1 << 30)),
            remote_nodes=RemoteNodes(),
            cap_store=NodeCapStore(),
            channels=NodeChannels(),
            extensions=[],
            core_only=False,
            blobs=blobs,
        )
        self.guests.executor_for_account = self._tenant

    def _tenant(self, account, limits, **_):
        return ExecutorFacade(self.guests, None, client_session=ClientSession(account))

    async def drain(self):
        self.drained = True


class NodeFactory:
    """Owns the nodes and directories of one test."""

    def __init__(self, path):
        self.runtime = RuntimeDirectory(path / "run")
        self.stack = contextlib.AsyncExitStack()

    async def __aenter__(self):
        await self.stack.__aenter__()
        return self

    async def __aexit__(self, *exc):
        return await self.stack.__aexit__(*exc)

    async def start(self, node=None, **options):
        """Start a node, which is stopped when the place closes."""
        options.setdefault("runtime", self.runtime)
        options.setdefault("settings", NO_FAILURE_DETECTION)
        return await self.stack.enter_async_context(Cluster(node or IdleNode(), **options))

    async def start_nodes(self, count, **options):
        """Start nodes, and wait until they all see each other."""
        clusters = [await self.start(**options) for _ in range(count)]
        await all_see_all(clusters)
        return clusters


async def all_see_all(clusters):
    await asyncio.gather(*(cluster.wait_for(len(clusters), timeout=TIMEOUT_SECONDS) for cluster in clusters))
