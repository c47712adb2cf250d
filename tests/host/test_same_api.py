"""Local nodes, remote nodes and clients offer data and process control in the same form."""

from cluster_of_nodes import NodeFactory

import wetware
from wetware.cluster.keys.key_file import ephemeral_key

SPIN = b'(module (func (export "_start") (loop (br 0))))'


async def test_local_and_remote_nodes_offer_the_same_api_for_keys_blobs_and_processes(tmp_path):
    async with wetware.Node(data=tmp_path / "data") as node, NodeFactory(tmp_path) as place:
        await place.start(node)
        async with wetware.connect(runtime=place.runtime, key=ephemeral_key()) as client:
            remote = await client.reached()
            for number, access in enumerate((node, client, remote)):
                assert isinstance(access.store, wetware.Store)
                await access.store.put("key", b"%d" % number)
                assert (await node.store.get("key")).value == b"%d" % number
                assert await access.blobs.read(str(await access.blobs.put(b"content"))) == b"content"
            for spawner in (node, remote):
                first, second = [await spawner.spawn(SPIN) for _ in range(2)]
                await first.link(second)
                await first.pause(force=True)
                await first.resume()
                await first.kill()
                assert type(await second.monitor()).__name__ == "Linked"
