"""`ww cluster subscribe` fails over to another node."""

import asyncio
import os
import sys

import pytest
from started_nodes import SOURCE, START, WAIT_SECONDS, StartedNode

from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.cluster_client import connect
from wetware.services.pubsub.topic import join, router_of

pytestmark = pytest.mark.slow


async def test_subscription_continues_after_its_node_is_lost(tmp_path):
    """Each message is published on the subscriber's node, because subscriptions can be slow to propagate."""
    one, two = [await StartedNode.start(tmp_path) for _ in range(2)]
    command = None
    try:
        runtime = RuntimeDirectory(tmp_path / "run")
        async with (
            asyncio.timeout(WAIT_SECONDS),
            connect([one.address], runtime=runtime, key=ephemeral_key(), timeout=WAIT_SECONDS) as first,
            connect([two.address], runtime=runtime, key=ephemeral_key(), timeout=WAIT_SECONDS) as second,
        ):
            while len(await first.nodes()) < 2:  # noqa: ASYNC110 - nobody tells a client
                await asyncio.sleep(0.05)
            # Started only now, so that it learns the second node's address when it logs in.
            command = await asyncio.create_subprocess_exec(
                *(sys.executable, "-c", START, "cluster", "subscribe", "news", "--count", "2"),
                *("--peer", str(one.address)),
                stdout=asyncio.subprocess.PIPE,
                stderr=asyncio.subprocess.PIPE,
                env={
                    **os.environ,
                    "PYTHONPATH": str(SOURCE),
                    "WW_RUNTIME": str(tmp_path / "run"),
                    "WW_DATA": str(tmp_path / "data"),
                    "WW_TIMEOUT": str(WAIT_SECONDS),
                },
            )
            assert b"subscribed to news" in await command.stderr.readline()
            await (await join(router_of(first.session), "news")).publish(b"before")
            assert await command.stdout.readline() == b"before\n"
            await one.end()
            assert b"may be missing" in await command.stderr.readline()
            await (await join(router_of(second.session), "news")).publish(b"after")
            assert await command.stdout.readline() == b"after\n"
            assert await command.wait() == 0
    finally:
        for node in (one, two):
            await node.end()
        if command is not None:
            if command.returncode is None:
                command.kill()
            await command.communicate()
