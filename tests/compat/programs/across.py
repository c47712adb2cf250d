"""What a client does with processes and topics of two nodes, with the previous release or the current code.

    python across.py ADDRESS ADDRESS PROGRAM

PROGRAM runs for ever; `WW_CLUSTER_KEY` names the key. What it says is for `test_both_versions.py` to read.
"""

import asyncio
import itertools
import sys

from wetware import RemoteNode, connect
from wetware.services.pubsub.topic import join, router_of

ONLY = b"""(module (memory 1) (data (i32.const 0) "%s")
    (func (export "_start") (loop $again (br $again))))"""


async def link_both_ways(one, other, program):
    """Whichever of two linked processes ends, on whichever node: the other one ends with it."""
    for near, far in itertools.permutations((one, other)):
        first, second = await near.spawn(program), await far.spawn(program)
        await first.link(second)
        await first.kill()
        ends = await asyncio.gather(first.monitor(), second.monitor())
        print("linked:", *(end.kind for end in ends), ends[1].origin == first.address)
        third = await near.spawn(first.cid)  # near has its bytes
        await (await far.dial(near.peer)).find(third.pid)  # through the other node
        await third.kill()
        print("third:", (await third.monitor()).kind)
        only = await near.spawn(ONLY % str(near.peer).encode())  # far has to fetch it from near
        fetched = await far.spawn(only.cid)
        await asyncio.gather(only.kill(), fetched.kill())
        print("fetched:", (await fetched.monitor()).kind)


async def publish_both_ways(one, other):
    """What is published at one node comes to who subscribes at the other."""
    for sender, reader in itertools.permutations((one, other)):
        there = await join(router_of(reader.session), "news")
        async with there.subscribe() as messages:
            here = await join(router_of(sender.session), "news")
            await here.publish(b"one", b"two")
            found = [await anext(messages) for _ in range(2)]
        print("heard:", *(message.content.decode() for message in found), found[0].node == sender.node)


async def main(addresses, program):
    async with connect(addresses[:1]) as one, connect(addresses[1:]) as other:
        print("nodes:", *sorted([len(await client.nodes()) for client in (one, other)]))
        await link_both_ways(RemoteNode(one.session), RemoteNode(other.session), program)
        await publish_both_ways(one, other)


asyncio.run(main(sys.argv[1:3], sys.argv[3]))
