"""The buckets of earlier versions open whole."""

import asyncio
import contextlib
import shutil

import pytest
from s3_servers import fake_s3
from versions import LOOPBACK, ROOT, NodeProcess, checkout_or_skip, client_of, environment, formats

from wetware.cluster.keys.key_file import load_or_create_key

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


@pytest.mark.parametrize("version", formats(first=9))
async def test_bucket_of_an_earlier_version_opens_whole(version, tmp_path, monkeypatch):
    load_or_create_key(tmp_path / "home" / "account.key")
    words = *LOOPBACK, "--data", tmp_path / "node", "--blob-store", "s3://blobs/ww"
    written = {}
    async with fake_s3(monkeypatch) as s3:
        for turn, tree in enumerate((checkout_or_skip(version), ROOT, ROOT)):
            async with contextlib.AsyncExitStack() as stack:
                node = NodeProcess(environment(tree, tmp_path), *words)
                await asyncio.to_thread(node.__enter__)  # in a thread, because this loop serves the bucket
                stack.push_async_callback(asyncio.to_thread, node.__exit__, None, None, None)
                client = await stack.enter_async_context(client_of(node, tmp_path))
                for cid, content in written.items():
                    await client.blobs.fetch(cid)
                    assert await client.blobs.read(cid) == content
                content = bytes([turn + 1]) * 100_000
                cid = await client.blobs.put(content, pin=False)
                await client.store.put(f"key {turn}", "", blobs=[cid])
                assert content in s3.objects.values()
                written[cid] = content
            shutil.rmtree(tmp_path / "node" / "blobs")  # only the bucket has the content now
