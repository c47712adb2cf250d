"""The buckets of earlier versions open whole."""

import asyncio
import contextlib
import shutil

import pytest
from s3_servers import fake_s3
from versions import (
    LOOPBACK,
    ROOT,
    NodeProcess,
    checkout_or_skip,
    client_of,
    environment,
    formats,
    run_source,
)

from wetware.cluster.keys.key_file import load_or_create_key

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

PUT = """
import asyncio, sys, wetware
async def main():
    async with wetware.connect([sys.argv[1]], timeout=60) as client:
        cid = await client.blobs.put(bytes([int(sys.argv[2])]) * 100_000, pin=False)
        await client.store.put(f"key {sys.argv[2]}", "", blobs=[cid])
        print(cid)
asyncio.run(main())
"""


@pytest.mark.parametrize("version", formats(first=9))
async def test_bucket_of_an_earlier_version_opens_whole(version, tmp_path, monkeypatch):
    load_or_create_key(tmp_path / "home" / "account.key")
    words = *LOOPBACK, "--data", tmp_path / "node", "--blob-store", "s3://blobs/ww"
    written = {}
    async with fake_s3(monkeypatch) as s3:
        for turn, tree in enumerate((checkout_or_skip(version), ROOT, ROOT), 1):
            async with contextlib.AsyncExitStack() as stack:
                env = environment(tree, tmp_path)
                node = NodeProcess(env, *words)
                await asyncio.to_thread(node.__enter__)  # in a thread, because this loop serves the bucket
                stack.push_async_callback(asyncio.to_thread, node.__exit__, None, None, None)
                for cid, content in written.items():
                    async with client_of(node, tmp_path) as client:
                        await client.blobs.fetch(cid)
                        assert await client.blobs.read(cid) == content
                content = bytes([turn]) * 100_000
                cid = (await asyncio.to_thread(run_source, env, PUT, node.address, turn)).strip()
                assert content in s3.objects.values()
                written[cid] = content
            shutil.rmtree(tmp_path / "node" / "blobs")  # only the bucket has the content now
