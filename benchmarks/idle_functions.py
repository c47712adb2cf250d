"""Benchmark the CPU time of an idle node without and with suspended functions.

python benchmarks/idle_functions.py [NUMBER]

One function is really suspended. The others are copies of its records, each with a small blob of its own.
"""

import asyncio
import itertools
import sys
import tempfile
import time
from pathlib import Path

import wetware
from sizes import sized
from wetware.kv.blob_owners import parse_holds
from wetware.kv.blob_references import RECORD_PREFIX
from wetware.kv.core.transaction import Transaction
from wetware.services.blobs.core.blob_cid import BlobCid, digest_of
from wetware.services.blobs.core.manifest import Entry, Manifest

IDLE_SECONDS = sized(60, 0.1)


async def waiting():
    return await expect("it")  # noqa: F821 - functions have it


async def report_idle_cost(node):
    count = sum([state.state == "waiting" async for state in node.functions.states()])
    await asyncio.sleep(IDLE_SECONDS)  # until the background work has caught up
    before = time.process_time()
    await asyncio.sleep(IDLE_SECONDS)
    print(f"{count} suspended: {100 * (time.process_time() - before) / IDLE_SECONDS:.2f} % of a core")


def write_blob(blobs, content, hold):
    """Write a blob's files directly, which is many times faster than an upload."""
    entry = Entry("", len(content), digest_of(content))
    manifest = Manifest([entry], directory=False).encode()
    cid = BlobCid.of(manifest)
    blobs.content_path(entry.content.key).write_bytes(content)
    (blobs.root / "manifests" / cid.hex).write_bytes(manifest)
    blobs.add_hold_within_limit(cid, hold)
    return cid


async def copy_function(node, records, names):
    blobs, puts = (await node.guests.blobs.ensure_open()).store, {}
    for name, (key, value) in itertools.product(names, records.items()):
        copy = key.removesuffix("original") + name
        puts[copy] = value
        if key.startswith(RECORD_PREFIX) and "/state/" in key:
            _, hold = parse_holds(key.removeprefix(RECORD_PREFIX), value)[0]
            puts[copy] += f"\n{write_blob(blobs, name.encode(), hold)} {hold.owner}".encode()
    await node.features.kv.store.commit(Transaction(puts=puts))


async def measure(folder, number):
    async with (
        wetware.Node(data=folder) as node,
        wetware.Cluster(node, ns="idle-functions-benchmark", listen="127.0.0.1:0", multicast=False),
    ):
        await node.store.put("created", "yes")
        await report_idle_cost(node)
        await node.functions.start(waiting, name="original")
        records = {}
        while not any("/state/" in key for key in records):
            await asyncio.sleep(0.2)
            items, _, _ = await node.features.kv.store.page("", "", 1000)
            records = {item.key: item.value for item in items if item.key.endswith("/original")}
        for first in range(1, number, 10):
            names = map(str, range(first, min(first + 10, number)))
            await copy_function(node, records, names)
        await report_idle_cost(node)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        asyncio.run(measure(Path(scratch), int(sys.argv[1]) if len(sys.argv) > 1 else sized(10_000, 3)))
