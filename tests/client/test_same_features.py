"""Nodes and clients offer the same features, and a client's handles follow a failover."""

import asyncio

import pytest
from cluster_of_nodes import TIMEOUT_SECONDS
from tenant_cluster import tenant_cluster

from wetware import connect
from wetware.errors import LocalError, RemoteError

EXIT_7 = b"""(module (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
    (memory (export "memory") 1) (func (export "_start") (call $exit (i32.const 7))))"""


@pytest.mark.slow
async def test_every_kind_of_node_offers_the_work_and_data_apis(tmp_path):
    async with tenant_cluster(tmp_path, ada='grant = "all"', bob='grant = "tenant"') as cluster:
        ada, bob = await cluster.login("ada"), await cluster.login("bob")
        for name, node in {"local": cluster.nodes[0], "client": ada.client, "remote": bob.node}.items():
            await (await node.jobs(name)).add(["item"], delay="30 days")
            await node.secrets.set(name, "value")
            await node.store.put(name, "value")
            assert await node.queues() == await node.secrets.names() == [name]
            assert await node.services() == await node.functions.registered() == []
            assert (await node.store.get(name)).value == b"value"
            assert await node.blobs.read(await node.blobs.put(name.encode())) == name.encode()
            assert (await node.pool().run(EXIT_7)).exit_code == 7


async def test_using_a_feature_without_its_grant_raises_an_error_that_names_the_grant(tmp_path):
    async with tenant_cluster(tmp_path, ada='grant = ["view"]') as cluster:
        ada = await cluster.login("ada")
        for node in (ada.client, ada.node):
            with pytest.raises(LocalError, match="jobs"):
                await node.jobs("q")
            with pytest.raises(LocalError, match="store"):
                _ = node.store


async def test_store_and_blob_handles_survive_a_lost_connection(tmp_path):
    async with tenant_cluster(tmp_path, ada='grant = "all"') as cluster:
        options = {"runtime": cluster.place.runtime, "key": cluster.keys["ada"], "timeout": TIMEOUT_SECONDS}
        async with connect([cluster.clusters[0].address], **options) as client:
            store, blobs, old = client.store.narrowed("app/"), client.blobs, client.connection
            reader = store.narrowed(read_only=True)
            watching = asyncio.ensure_future(anext(reader.watch(since=await store.put("a", "1"))))
            await old.close()
            await store.put("b", "2")
            assert client.connection is not old
            assert (await watching).key == "b"
            assert (await client.store.get("app/b")).value == b"2"
            assert await blobs.read(await blobs.put(b"data")) == b"data"
            with pytest.raises(RemoteError):
                await reader.put("c", "3")
            await client.connection.close()
            assert [item.key async for item in reader.items()] == ["a", "b"]
