"""Cluster nodes that each have their own blob store, and clients for them."""

import asyncio
import contextlib

from cluster_of_nodes import TIMEOUT_SECONDS, NodeFactory, all_see_all

from wetware import Node, RemoteNode, connect
from wetware.cluster.keys.key_file import ephemeral_key


class BlobNodes:
    """A number of nodes that have discovered each other."""

    def __init__(self, path, count, policy=None):
        self.path, self.count, self.policy = path, count, policy
        self.stack = contextlib.AsyncExitStack()

    async def __aenter__(self):
        self.place = await self.stack.enter_async_context(NodeFactory(self.path))
        self.nodes = [Node(runners=1, blob_dir=self.path / f"blobs{n}") for n in range(self.count)]
        for node in self.nodes:
            await self.stack.enter_async_context(node)
        self.clusters = [await self.place.start(node, policy=self.policy) for node in self.nodes]
        await all_see_all(self.clusters)
        return self

    async def __aexit__(self, *error):
        await self.stack.aclose()

    async def client(self, number=0, key=None):
        """Log in to a node, and return the remote node."""
        address = self.clusters[number].address
        client = await self.stack.enter_async_context(
            connect(
                [address], runtime=self.place.runtime, key=key or ephemeral_key(), timeout=TIMEOUT_SECONDS
            )
        )
        return RemoteNode(client.session)

    async def store(self, number=0):
        """Return a node's own blob store."""
        return (await self.nodes[number].guests.blobs.ensure_open()).store


@contextlib.asynccontextmanager
async def blob_nodes(path, count, **options):
    async with asyncio.timeout(TIMEOUT_SECONDS), BlobNodes(path, count, **options) as made:
        yield made
