"""Runs an example on the nodes anna, bert and cleo. On your own cluster, use `wetware.connect()` instead."""

import asyncio
import contextlib
import tempfile

from wetware.testing.cluster import LocalCluster


@contextlib.asynccontextmanager
async def three_nodes():
    # The nodes share this computer's CPUs, and compile packages such as numpy at idle priority.
    options = ["--serve", "127.0.0.1:*", "--compile-time", "10m"]
    with tempfile.TemporaryDirectory() as folder:
        async with LocalCluster(folder, ["anna"], options=options) as cluster:
            for name in ("bert", "cleo"):
                await cluster.start(name, "--meta", "role=worker")
            yield cluster


def run(main):
    async def with_nodes():
        async with three_nodes() as cluster:
            await main(cluster.client)

    asyncio.run(with_nodes())
