"""Directories for programs on other nodes are uploaded once, and only their missing parts."""

import asyncio
import os

import pytest
from blob_files import write_files
from blob_nodes import blob_nodes
from memory_cluster import SLEEP, WAIT_SECONDS, until

from wetware import Dir
from wetware.client.failover import FailoverSpawner, RemoteCluster
from wetware.client.sent_directories import SentDirectory
from wetware.cluster.core.policy import Grant, Policy
from wetware.errors import LocalError, RemoteError
from wetware.pool.core.placement import NoNodeError
from wetware.services.volumes import reserve_volume

LARGE = os.urandom(3_000_000)


@pytest.fixture
def data(tmp_path):
    return write_files(tmp_path / "data", {"a.txt": b"some", "deep/er/b": b"more", "large": LARGE})


async def run(node, program, *words, **dirs):
    process = await node.spawn(program, args=words, stdout="capture", **dirs)
    code = await process.wait()
    return code, (await process.stdout.read()).decode().strip()


@pytest.mark.slow
async def test_remote_program_can_read_but_not_modify_an_uploaded_directory(tmp_path, data, c_program):
    files = c_program("files")
    async with blob_nodes(tmp_path, 1) as world:
        there = await world.client()
        for dirs in ([Dir(data, "/data")], {"/data": data}, {"/data": Dir(data)}):
            assert await run(there, files, "list", "/data", dirs=dirs) == (0, "a.txt\ndeep\nlarge")
            assert await run(there, files, "read", "/data/deep/er/b", dirs=dirs) == (0, "more")
            for change in (
                ("write", "/data/a.txt", "x"),
                ("write", "/data/new", "x"),
                ("remove", "/data/a.txt"),
            ):
                assert (await run(there, files, *change, dirs=dirs))[0] == 1
        assert (data / "a.txt").read_bytes() == b"some"
        with pytest.raises(LocalError, match="cannot be writable"):
            await there.spawn(SLEEP, dirs=[Dir(data, "/data", writable=True)])
        with pytest.raises(LocalError, match="is not a directory"):
            await there.spawn(SLEEP, dirs={"/data": data / "a.txt"})


@pytest.mark.slow
async def test_each_byte_is_uploaded_once_for_three_nodes(tmp_path, data):
    async with blob_nodes(tmp_path, 3) as world:
        nodes = [await world.client(number) for number in range(3)]
        sent = await SentDirectory.from_path(data)
        read = []
        reads, sent.blob.read_pieces = (
            sent.blob.read_pieces,
            lambda *which: read.append(reads(*which)) or read[-1],
        )
        assert [await sent.missing_data_fraction(node) for node in nodes] == [1, 1, 1]
        for node in nodes:
            assert await sent.send_to(node)
        assert sum(map(len, read)) == sent.blob.manifest.size
        assert [await sent.missing_data_fraction(node) for node in nodes] == [0, 0, 0]
        (data / "a.txt").write_bytes(b"changed")
        again = await SentDirectory.from_path(data)
        assert await again.missing_data_fraction(nodes[0]) == 7 / again.blob.manifest.size


@pytest.mark.slow
async def test_concurrent_uploads_to_three_nodes_send_each_byte_once(tmp_path, monkeypatch):
    """The nodes fetch from each other while the upload is in progress."""
    monkeypatch.setattr(
        "wetware.services.blobs.transfer.STALL_TIMEOUT_SECONDS", WAIT_SECONDS
    )  # however busy this machine is
    large = write_files(tmp_path / "data", {"large": os.urandom(24_000_000)})
    async with blob_nodes(tmp_path, 3) as world:
        nodes = [await world.client(number) for number in range(3)]
        sent = await SentDirectory.from_path(large)
        read = []
        reads = sent.blob.read_pieces
        sent.blob.read_pieces = lambda *which: read.append(reads(*which)) or read[-1]
        assert all(await asyncio.gather(*(sent.send_to(node) for node in nodes)))
        assert sum(map(len, read)) == sent.blob.manifest.size


async def test_nodes_that_cannot_reach_each_other_get_the_directory_from_the_client(tmp_path, data):
    """The nodes cannot fetch from each other."""
    policy = Policy("allow", Grant(frozenset({"exec", "blobs"})))
    async with blob_nodes(tmp_path, 2, policy=policy) as world:
        sent = await SentDirectory.from_path(data)
        for number in range(2):
            assert await sent.send_to(await world.client(number))
            assert (await world.store(number)).cids() == [sent.blob.cid]


@pytest.mark.slow
async def test_process_is_placed_on_the_node_that_has_its_files(tmp_path, data):
    async with blob_nodes(tmp_path, 3) as world:
        seen = RemoteCluster(await world.client())
        peers = [str(cluster.me) for cluster in world.clusters]
        await (await SentDirectory.from_path(data)).send_to(await world.client(2))
        process = await FailoverSpawner(seen, SLEEP, dirs=[Dir(data, "/data")])()
        assert process.node.peer == peers[2]
        with reserve_volume("kept", write_files(tmp_path / "kept", {})) as volume:
            world.clusters[1].extras["volume:kept"] = lambda _: volume
            seen.forget(peers[1])
            process = await FailoverSpawner(seen, SLEEP, dirs={"/kept": "kept", "/data": data})()
            assert process.node.peer == peers[1]
            with pytest.raises(NoNodeError, match="grants the volumes"):
                await FailoverSpawner(seen, SLEEP, dirs={"/other": "other"})()
            await process.kill()


async def test_directory_cannot_be_removed_while_a_program_uses_it(tmp_path, data):
    async with blob_nodes(tmp_path, 1) as world:
        there, store = await world.client(), await world.store()
        process = await there.spawn(SLEEP, dirs=[Dir(data, "/data")], detached=True)
        cid = store.cids()[0]
        with pytest.raises(LocalError, match="a program is using"):
            store.remove(cid)
        await process.kill()
        await process.monitor()

        def removed():
            try:
                return store.remove(cid)
            except LocalError:
                return False

        await until(removed)


async def test_upload_requires_the_blobs_grant(tmp_path, data):
    for names, message in (({"exec"}, "has no blobs"), ({"exec", "blobs:read"}, "read-only")):
        policy = Policy("allow", Grant(frozenset(names)))
        async with blob_nodes(tmp_path / str(len(names)), 1, policy=policy) as world:
            with pytest.raises((LocalError, RemoteError), match=message):
                await (await world.client()).spawn(SLEEP, dirs=[Dir(data, "/data")])
