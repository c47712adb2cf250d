"""A connection to a cluster node cannot keep the node's event loop to itself."""

from itertools import count

from cluster_of_nodes import NodeFactory

from wetware import Node

UNKNOWN_MESSAGE = bytes.fromhex("00000000 03000000  00000000 01000100  ff7f0000 00000000") + bytes(8)


async def test_slow_messages_end_the_turn_of_a_client(tmp_path, monkeypatch):
    async with NodeFactory(tmp_path) as place, Node() as node:
        vat = (await place.start(node))._running_components.vat
        assert vat.options.limits.copied_pointers
        _, pipe = vat.pipe(lambda _content: True, lambda: None)
        with monkeypatch.context() as patch:
            patch.setattr("time.perf_counter", count(0.0).__next__)
            pipe.feed(UNKNOWN_MESSAGE * 10)
        assert pipe.peer.queued_messages == 9
