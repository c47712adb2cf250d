"""A node that was stopped during a purge finishes it when it returns."""

import asyncio
import os
import time
from types import SimpleNamespace

import pytest
from cluster_of_nodes import all_see_all
from tenant_cluster import TENANT, tenant_cluster
from waiting import until

from wetware import Node
from wetware.accounts import purges
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.kv.internal_records import InternalRecords
from wetware.sandbox.snapshots.session_index import SessionIndex
from wetware.services.blobs.core.access import Hold


async def hold(node, content, owner):
    cid, blobs = await node.blobs.put(content, pin=False), (await node.guests.blobs.ensure_open()).store
    blobs.add_hold_within_limit(cid, Hold(owner, "pin", private=True))
    return cid


@pytest.mark.slow
async def test_returning_node_deletes_only_what_the_account_had_before_the_purge(tmp_path):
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


@pytest.mark.slow
async def test_wrong_clock_or_unchanged_hold_costs_a_readmitted_account_no_blob(
    tmp_path, monkeypatch, caplog
):
    async def held_after_check():
        await purges._apply_records(store, node.guests, started)
        return {cid for cid, holds in blobs.all_holds() if any(each.owner == ada for each in holds)}

    monkeypatch.setattr(purges, "RETRY_INTERVAL_SECONDS", 1000)  # the test makes the checks
    async with tenant_cluster(tmp_path, 2, root='grant = "all"', ada=TENANT) as cluster:
        (node, other), ada, started = cluster.nodes, str(cluster.keys["ada"].peer), time.time()
        store, blobs = node.features.kv.store, (await node.guests.blobs.ensure_open()).store
        records = InternalRecords(store.service)

        # Both nodes take part in the purge, and the second one's clock is ahead.
        await purges.record_purge(store, blobs, ada)
        pinned = await hold(node, b"pinned", ada)
        with monkeypatch.context() as patch:
            await asyncio.sleep(0.02)
            ahead = time.time()
            patch.setattr(purges, "time", SimpleNamespace(time=lambda: ahead))
            other_blobs = (await other.guests.blobs.ensure_open()).store
            await purges.record_purge(other.features.kv.store, other_blobs, ada)
        assert await held_after_check() == {pinned}

        # A missed purge from the future.
        await records.put(f"purged/{ada}", repr(time.time() + 1e6))
        started -= 1  # a file's time comes from a coarser clock
        assert await held_after_check() == {pinned}
        assert "clock" in caplog.text

        # A value names a blob again, which leaves the time of its hold as it was.
        named = await hold(node, b"named", ada)
        await records.commit(put={f"work/{ada}/key": b""}, blobs=[named])
        await records.put(f"purged/{ada}", repr(time.time()))
        assert await held_after_check() == {named}

        # The account pins the same content again before this node has read the record.
        again = await hold(node, b"again", ada)
        for path in blobs.root.glob(f"pins/{again.hex}"):
            os.utime(path, (1, 1))
        await records.put(f"purged/{ada}", repr(time.time() - 1))
        await hold(node, b"again", ada)
        assert await held_after_check() == {named, again}

        # A second purge, on a node that has not applied the first.
        await records.put(f"purged/{ada}", repr(started - 3600))
        await purges.record_purge(store, blobs, ada)
        assert float((await records.get(f"purged/{ada}")).value) > started
