"""Nodes in separate processes, with a client in the test process."""

import asyncio
import contextlib
import json
import os
import sys
from pathlib import Path

from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.cluster_client import connect

WAIT_SECONDS = 60
START = "from wetware.cli.main import main; main()"
SOURCE = Path(__file__).parent.parent.parent / "src"


class StartedNode:
    """A node in a process of its own.

    Attributes:
        peer: its peer id.
        process: the process.
    """

    @classmethod
    async def start(cls, path, *words, python=(sys.executable, "-c", START)):
        """Start a node. `python` is the command that runs `ww`."""
        node = cls()
        node.process = await asyncio.create_subprocess_exec(
            *(*python, "start", "--json", *words),
            stdout=asyncio.subprocess.PIPE,
            env={
                **os.environ,
                "PYTHONPATH": str(SOURCE),
                "WW_RUNTIME": str(path / "run"),
                "WW_DATA": str(path / "data"),
            },
        )
        line = json.loads(await node.process.stdout.readline())
        assert line["event"] == "started", line
        node.peer, node.address = line["peer"], line["address"]
        return node

    async def wait_for_joins(self, peers):
        """Read the node's log until each of these peers has joined."""
        missing = set(peers) - {self.peer}
        while missing:
            line = json.loads(await self.process.stdout.readline())
            if line["event"] == "joined":
                missing.discard(line["peer"])

    async def end(self):
        if self.process.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                self.process.kill()
        await self.process.communicate()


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
