"""In-process nodes under a policy with tenants, and logins for its accounts."""

import asyncio
import contextlib
from pathlib import Path
from types import SimpleNamespace

from cluster_of_nodes import NO_FAILURE_DETECTION, TIMEOUT_SECONDS, NodeFactory, all_see_all

from wetware import Node, RemoteNode, connect
from wetware.cluster.core.policy import Policy
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.features import grant_names
from wetware.kv.client import Store
from wetware.schema.accounts_capnp import Accounts
from wetware.schema.store_capnp import Store as StoreClient
from wetware.services.blobs import blobs_of

SLEEPER = (Path(__file__).parents[1] / "guests" / "wat" / "sleep_forever.wat").read_bytes()
TENANT = 'grant = "tenant"'


class TenantCluster:
    """`entries` maps account names to their policy entries. Only the first node has a data directory."""

    def __init__(self, path, count, entries):
        self.path, self.entries = path, entries
        self.keys = {name: ephemeral_key() for name in entries}
        self.node_keys = [ephemeral_key() for _ in range(count)]
        self.stack = contextlib.AsyncExitStack()
        self.nodes, self.clusters = [], []
        self.node_options = [{}] * count

    def policy(self, **changes):
        text = '[login]\npolicy = "only"\n'
        text += "".join(f'[accounts."{key.peer}"]\ngrant = "all"\n' for key in self.node_keys)
        for name, entry in {**self.entries, **changes}.items():
            text += f'[accounts."{self.keys[name].peer}"]\nname = "{name}"\n{entry}\n'
        return Policy.parse(text, grants=grant_names())

    async def start(self, **options):
        for number in range(len(self.node_keys)):
            data = None if number else self.path / "data"
            node = Node(
                runners=1, data=data, blob_dir=self.path / f"blobs{number}", **self.node_options[number]
            )
            self.nodes.append(await self.stack.enter_async_context(node))
        self.place = await self.stack.enter_async_context(NodeFactory(self.path))
        for node, key in zip(self.nodes, self.node_keys, strict=True):
            self.clusters.append(
                await self.place.start(
                    node, key=key, policy=self.policy(), settings=NO_FAILURE_DETECTION, **options
                )
            )
        await all_see_all(self.clusters)

    async def login(self, name, number=0):
        key, address = self.keys[name], self.clusters[number].address
        client = await self.stack.enter_async_context(
            connect([address], runtime=self.place.runtime, key=key, timeout=TIMEOUT_SECONDS, reconnect=False)
        )
        node = RemoteNode(client.session)
        user = SimpleNamespace(name=name, id=str(key.peer), client=client, node=node, session=client.session)
        user.accounts = client.session.accounts._as(Accounts)
        granted = {extra.name for extra in client.session.extra}
        user.blobs = blobs_of(client.session) if "blobs" in granted else None
        user.store = Store(node.capability("store", StoreClient)) if "store" in granted else None
        return user

    async def blob_store(self, number=0):
        return (await self.nodes[number].guests.blobs.ensure_open()).store


@contextlib.asynccontextmanager
async def tenant_cluster(path, count=1, **entries):
    cluster = TenantCluster(path, count, entries)
    async with asyncio.timeout(2 * TIMEOUT_SECONDS), cluster.stack:
        await cluster.start()
        yield cluster
