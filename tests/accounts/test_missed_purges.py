"""A node that was stopped during a purge finishes it when it returns."""

import asyncio

import pytest
from cluster_of_nodes import all_see_all, until
from tenant_cluster import TENANT, tenant_cluster

from wetware import Node
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.sandbox.snapshots.session_index import SessionIndex
from wetware.services.blobs.core.access import Hold


@pytest.mark.slow
async def test_returning_node_deletes_only_what_the_account_had_before_the_purge(tmp_path):
    async def hold(node, content, owner):
        cid, blobs = await node.blobs.put(content, pin=False), (await node.guests.blobs.ensure_open()).store
        blobs.add_hold_within_limit(cid, Hold(owner, "pin", private=True))
        return cid

    async with (
        tenant_cluster(tmp_path, 1, root='grant = "all"', ada=TENANT) as cluster,
        Node(runners=1, blob_dir=tmp_path / "absent") as node,
    ):
        ada, blobs = str(cluster.keys["ada"].peer), (await node.guests.blobs.ensure_open()).store
        await hold(node, b"pinned", ada)
        sessions = SessionIndex(blobs, ada)
        sessions.put(await node.blobs.put(b"session", pin=False), "saved")
        others = await hold(node, b"of another account", "bob")
        await (await cluster.login("root")).accounts.purge(id=ada)
        await asyncio.sleep(0.02)  # a file's time comes from a coarser clock
        later = await hold(node, b"after it was admitted again", ada)

        cluster.node_keys.append(key := ephemeral_key())
        cluster.clusters[0].use_policy(cluster.policy())
        await all_see_all(
            [*cluster.clusters, await cluster.place.start(node, key=key, policy=cluster.policy())]
        )
        await until((blobs.root / "purged" / ada).exists)
        held = {cid for cid, holds in blobs.all_holds() if any(each.owner for each in holds)}
        assert (held, sessions.all()) == ({others, later}, [])
