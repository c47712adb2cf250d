"""Nodes in separate processes, with a client in the test process."""

import asyncio
import contextlib
import os
import sys
from pathlib import Path

from ww_start import START

from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.cluster_client import connect
from wetware.testing import NodeProcess

WAIT_SECONDS = 60
SOURCE = Path(__file__).parent.parent.parent / "src"


class StartedNode(NodeProcess):
    """A node of this source tree, with exactly the given options."""

    @classmethod
    async def start(cls, path, *words, python=(sys.executable, "-c", START)):
        """Start a node. `python` is the command that runs `ww`."""
        places = {"PYTHONPATH": str(SOURCE), "WW_RUNTIME": str(path / "run"), "WW_DATA": str(path / "data")}
        return await cls.launch([*python, "start", "--json", *words], {**os.environ, **places})


@contextlib.asynccontextmanager
async def started(path, *metas, words=(), cap=4 * WAIT_SECONDS):
    """Start a node for each `key=value`, wait until all see each other, and connect to the first.

    `words` are further arguments for each node. The whole block has a timeout of `cap` seconds.
    """
    nodes = []
    async with asyncio.timeout(cap), contextlib.AsyncExitStack() as stack:
        for meta in metas:
            node = await StartedNode.start(path, "--meta", meta, *words)
            stack.push_async_callback(node.end)
            nodes.append(node)
        for node in nodes:
            await node.wait_for_joins(other.peer for other in nodes)
        client = await stack.enter_async_context(
            connect(
                [nodes[0].address],
                runtime=RuntimeDirectory(path / "run"),
                key=ephemeral_key(),
                timeout=WAIT_SECONDS,
            )
        )
        await client.nodes()  # the client learns the addresses to which it can fail over
        yield nodes, client
