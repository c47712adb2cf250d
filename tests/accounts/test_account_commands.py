"""`ww whoami`, `ww account` and the check of `ww cluster key rotate --drop`, against in-process nodes."""

import asyncio
import json

import pytest
from cluster_of_nodes import until
from tenant_cluster import TENANT, TenantCluster

from wetware import Cluster, Node
from wetware.cli.app import run_command_line
from wetware.cluster.keys.key_paths import account_key, cluster_key_path, load_ring


@pytest.fixture
def ww(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("WW_DATA", str(tmp_path / "operator"))
    monkeypatch.setenv("WW_RUNTIME", str(tmp_path / "run"))
    monkeypatch.delenv("WW_CLUSTER_KEY", raising=False)

    async def run(*words):
        code = await asyncio.to_thread(run_command_line, list(words))
        return code, "".join(capsys.readouterr())

    return run


async def test_purge_needs_confirmation_and_reaches_every_node(tmp_path, ww):
    cluster = TenantCluster(tmp_path, 2, {"root": 'grant = "all"', "ada": f"{TENANT}\nlimits.blobs = 100"})
    cluster.keys["root"] = account_key()
    async with cluster.stack:
        await cluster.start()
        assert json.loads((await ww("whoami", "--json"))[1])["name"] == "root"
        for number in range(2):
            await (await cluster.login("ada", number)).blobs.put(b"%d" % number)
        listed = json.loads((await ww("account", "ls", "--json", "--on", str(cluster.clusters[1].me)))[1])
        [entry] = [entry for entry in listed["accounts"] if entry["name"] == "ada"]
        assert entry["usage"]["blobs"] == {"used": 1, "limit": 100}
        stores = [await cluster.blob_store(number) for number in range(2)]
        assert "--yes" in (await ww("account", "purge", "ada"))[1]
        assert (await ww("account", "purge", "nobody", "--yes"))[0] == 127
        assert all(store.cids() for store in stores)
        assert await ww("account", "purge", "ada", "--yes") == (
            0,
            (
                f"purged {entry['id']} on 2 nodes\n"
                "nodes that are stopped now keep its blobs: run the command again once they are back\n"
            ),
        )
        assert not any(store.cids() for store in stores)


async def test_old_cluster_key_cannot_be_dropped_while_a_secret_still_needs_it(tmp_path, ww):
    for words in (["create"], ["rotate"]):
        await ww("cluster", "key", *words)
    ring = load_ring(cluster_key_path())
    async with (
        Node(data=tmp_path / "node") as node,
        Cluster(node, ring=ring, listen="127.0.0.1:0", multicast=False) as cluster,
    ):
        await node.secrets.set("mail", "token")
        await ww("cluster", "key", "rotate", "--use")
        code, output = await ww("cluster", "key", "rotate", "--drop")
        assert (code, len(load_ring(cluster_key_path()).keys)) == (1, 2)
        assert "still needed by 1 secret" in output
        store = (await node.guests.blobs.ensure_open()).store
        [old] = store.cids()
        cluster.use_ring(load_ring(cluster_key_path()))
        await until(lambda: old not in store.cids())
        assert (await ww("cluster", "key", "rotate", "--drop"))[0] == 0
