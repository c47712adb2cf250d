"""A burst of outgoing connections is spread over time."""

import asyncio
from unittest.mock import Mock

import pytest
import virtual_time
from cluster_of_nodes import NodeFactory

from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.addresses import Address
from wetware.cluster.net.dial_pacer import DIAL_INTERVAL_SECONDS, DialPacer
from wetware.cluster.net.dialer import UnreachableError
from wetware.cluster_client import DIRECT_CONNECT_TIMEOUT_SECONDS, ClusterClient


def use_cpu(seconds):
    """Advance the virtual clock without running the event loop."""
    asyncio.get_running_loop()._virtual.now += seconds


def test_turns_stay_apart_after_a_stall_and_a_cancellation():
    async def main():
        pacer, loop = DialPacer(), asyncio.get_running_loop()
        start = loop.time()

        async def dial():
            await pacer.wait_turn()
            return loop.time() - start

        first, cancelled, *others = [asyncio.create_task(dial()) for _ in range(4)]
        await first
        cancelled.cancel()
        use_cpu(5)
        return await asyncio.gather(first, *others)

    assert virtual_time.run(main()) == pytest.approx([0, 5, 5 + DIAL_INTERVAL_SECONDS], abs=1e-3)


def test_client_connects_directly_to_more_nodes_than_fit_into_one_timeout():
    class Search:
        def has_address(self, peer):
            return True

        async def connect_to(self, peer):
            for _ in range(5):  # the round trips of the handshakes and the login
                use_cpu(DIRECT_CONNECT_TIMEOUT_SECONDS / 200)
                await asyncio.sleep(0.001)
            connected.append(peer)

    async def main():
        client = ClusterClient(Mock(local=Mock(restricts_nodes=False)), None, None, None, None)
        client._search = Search()
        await asyncio.gather(*map(client._connect_directly, range(200)))

    connected = []
    virtual_time.run(main())
    assert len(connected) == 200


async def test_node_starts_dials_one_at_a_time_without_waiting_for_their_results(tmp_path, monkeypatch):
    loop, starts, all_started = asyncio.get_running_loop(), [], asyncio.Barrier(5)

    async def dial(peer, address):
        starts.append(len(iterations))
        loop.call_soon(iterations.append, None)
        await all_started.wait()
        raise UnreachableError("no answer")

    iterations = []
    async with NodeFactory(tmp_path) as factory:
        node = await factory.start()
        monkeypatch.setattr(node.membership, "addresses", lambda peer: [Address("127.0.0.1", 1)])
        monkeypatch.setattr(node.peers, "_dial_and_log_in", dial)
        sessions = [node.peers.session(ephemeral_key().peer) for _ in range(5)]
        errors = await asyncio.gather(*sessions, return_exceptions=True)
    assert all("no answer" in str(error) for error in errors)
    assert starts == [0, 1, 2, 3, 4]
