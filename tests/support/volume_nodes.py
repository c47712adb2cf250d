"""Nodes that offer different directories as the volume `data`."""

import contextlib
from types import SimpleNamespace

from cluster_of_nodes import NodeFactory
from waiting import until

from wetware import Node, connect
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.tokens.client import TokenAdmin

TEMPLATE = {"accounts": "all", "isolation": "shared", "dirs": {"/data": "data"}}


class VolumeNodes:
    """The first node holds the store. Each has a `remote` session of the same account."""

    def __init__(self, path, stack):
        self.path, self.stack, self.key, self.running, self.count = path, stack, ephemeral_key(), [], 0

    async def start(self, folder=None, *, is_replica=False, **options):
        stack = await self.stack.enter_async_context(contextlib.AsyncExitStack())
        data = self.path / f"store{self.count}" if is_replica or not self.count else None
        self.count += 1
        node = Node(runners=1, data=data, blob_dir=self.path / f"blobs{self.count}")
        await stack.enter_async_context(node)
        place = await stack.enter_async_context(NodeFactory(self.path))
        if folder:
            (self.path / folder).mkdir(exist_ok=True)
            options["volumes"] = {"data": self.path / folder}
        cluster = await place.start(node, vote=bool(data), **options)
        client = connect([cluster.address], runtime=place.runtime, key=self.key, timeout=200, reconnect=False)
        client = await stack.enter_async_context(client)
        found = SimpleNamespace(node=node, cluster=cluster, client=client, stack=stack)
        found.remote, found.identity = await client.reached(), cluster._identities.read("data")
        self.running.append(found)
        await self._agree()
        if self.count == 1:
            self.admin = TokenAdmin(node.features.tokens.admin())
            await self.admin.set_template("default", TEMPLATE)
        return found

    async def stop(self, node):
        await node.cluster.drain()
        await node.stack.aclose()
        self.running.remove(node)
        await self._agree()

    async def _agree(self):
        await until(lambda: all(len(each.cluster.members()) == len(self.running) for each in self.running))


@contextlib.asynccontextmanager
async def volume_nodes(path):
    async with contextlib.AsyncExitStack() as stack:
        yield VolumeNodes(path, stack)
