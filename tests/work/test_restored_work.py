"""Jobs after a backup and a restore."""

import contextlib

import pytest
from etcd_server import HAS_ETCD, etcd_server
from guests_fixtures import PYTHON_GUESTS

from wetware import Cluster, Node
from wetware.capnp.client import hook_of
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.kv.backup.client import open_backup, restore_backup, take_backup
from wetware.schema.backup_capnp import Backups

pytestmark = PYTHON_GUESTS


def double(item):
    return 2 * item


@pytest.mark.slow
@pytest.mark.skipif(not HAS_ETCD, reason="needs the program etcd and the package aetcd")
async def test_a_saved_cursor_continues_after_a_move_to_etcd(tmp_path):
    path, where = tmp_path / "backup", {"key": ephemeral_key(), "runtime": RuntimeDirectory(tmp_path / "run")}

    @contextlib.asynccontextmanager
    async def started(name, store=""):
        async with Node(data=tmp_path / name, store=store) as node, Cluster(node, ns="moved", **where):
            yield node, Backups(hook_of(node.guests.store.backups))

    async with started("old") as (node, backups):
        jobs = await node.jobs("q")
        await jobs.use(double)
        for key in "ba":
            await jobs.add({key: key})
            results = [result async for result in jobs.results()]
        await take_backup(backups, path)
    async with etcd_server(tmp_path / "etcd") as port, started("new", f"etcd://127.0.0.1:{port}") as new:
        node, backups = new
        with open_backup(path) as backup:
            await restore_backup(backups, backup)
        jobs = await node.jobs("q")
        await jobs.add({"c": "c"})
        assert [result.value async for result in jobs.results(after=results[0].version)] == ["aa", "cc"]
