"""A capability that is passed between a node of an earlier version and a current one is proxied."""

import contextlib

import pytest
from versions import PREVIOUS_RELEASE, ROOT, NodeProcess, checkout_or_skip, environment, ww

from wetware import connect
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.keys.key_paths import load_ring
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.schema.channel_capnp import Chan
from wetware.services.channels.channel import Channel

pytestmark = pytest.mark.slow


async def test_channel_can_be_passed_between_old_and_new_nodes_in_both_directions(tmp_path):
    key = tmp_path / "cluster.key"
    users = [
        environment(tree, tmp_path / tree.name, WW_CLUSTER_KEY=str(key))
        for tree in (checkout_or_skip(PREVIOUS_RELEASE), ROOT)
    ]
    ww(users[1], "cluster", "key", "create")
    options = {"ring": load_ring(key), "key": ephemeral_key(), "runtime": RuntimeDirectory(tmp_path / "run")}
    async with contextlib.AsyncExitStack() as stack:
        nodes = []
        for env in users:
            known = [word for node in nodes for word in ("--peer", node.address)]
            nodes.append(
                stack.enter_context(NodeProcess(env, "--listen", "127.0.0.1:0", "--no-multicast", *known))
            )
        nodes[1].event("joined", peer=nodes[0].peer)
        clients = [
            await stack.enter_async_context(connect(node.address, timeout=60, **options)) for node in nodes
        ]
        if not any(extra.name == "channels" for extra in clients[0].session.extra):
            pytest.skip("the earlier version has no channels")
        for host, recipient in (clients, clients[::-1]):
            channel = await Channel.make_at(host.session, str, 1)
            store = (await recipient.reached()).cap_store
            await store.set("channel", channel.capability)
            await Channel(await store.get("channel", Chan), str).send("hello")
            assert await channel.receive() == "hello"
