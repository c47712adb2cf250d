"""A Raft group of programs on three nodes keeps working through seeded, repeated disconnections.

Regression test: two of three crawler workers survived, lost their connection, and never elected a leader.
"""

import asyncio
import contextlib
import random

import pytest
from cluster_of_nodes import TIMEOUT_SECONDS, NodeFactory, all_see_all
from programs_of_nodes import Program, introduced_capability

from wetware import Node
from wetware.capnp.client import hook_of
from wetware.errors import WetwareError
from wetware.raft.node import Options, RaftNode
from wetware.schema.capstore_capnp import CapStore
from wetware.schema.raft_capnp import Raft

pytestmark = [pytest.mark.slow, pytest.mark.search]

THREE = (1, 2, 3)
QUICK = Options(tick=0.02, timeout=1.0, send_timeout=1.0)


class Member:
    """A node with a program that is a member of a Raft group."""

    def __init__(self, number):
        self.number = number

    async def start(self, place, stack):
        self.node = await stack.enter_async_context(Node(runners=1))
        self.cluster = await place.start(self.node)
        self.program = await Program().start(self.node)
        stack.push_async_callback(self.program.vat.close)
        self.raft = RaftNode(self.number, self.find, founders=THREE, options=QUICK)
        for other in THREE:
            self.program.kept[f"raft for {other}"] = Raft(hook_of(self.raft.peer(other)))

    async def meet(self, other):
        """Acquire the other member's program, and the capability that it gives to this one."""
        program = (await introduced_capability(other.node, other.program, self.node))._as(CapStore)
        given = (await program.get(id=f"raft for {self.number}")).cap
        self.program.kept[f"raft {other.number}"] = given._as(Raft)

    async def find(self, other):
        raft = self.program.kept[f"raft {other}"]
        await raft.id()  # as the crawler's workers do
        return raft


class History:
    """Seeded random events for the three members."""

    def __init__(self, seed, members):
        self.random = random.Random(seed)
        self.members = members

    def part(self):
        """Disconnect two nodes, either by a broken link or by one declaring the other dead."""
        one, other = self.random.sample(self.members, 2)
        if self.random.random() < 0.5:
            for connection in list(one.cluster.peers._connections.get(other.cluster.me, ())):
                connection.kill("the cable was cut")
            return
        addresses, left = one.cluster.membership.addresses, [self.random.randrange(1, 4)]

        def forgotten(peer):
            if peer != other.cluster.me or not left[0]:
                return addresses(peer)
            left[0] -= 1
            return []

        one.cluster.membership.addresses = forgotten
        one.cluster.peers.abort_connections(other.cluster.me, "the node is dead")

    async def agree(self, value):
        """Commit a value through any member."""
        while True:
            with contextlib.suppress(WetwareError):
                return await self.random.choice(self.members).raft.put(b"x", value)
            await asyncio.sleep(0)


@pytest.mark.seeds(range(1, 3), quick=1)
async def test_two_surviving_members_elect_a_leader(tmp_path, seed):
    async with (
        asyncio.timeout(TIMEOUT_SECONDS),
        NodeFactory(tmp_path) as place,
        contextlib.AsyncExitStack() as stack,
    ):
        members = [Member(number) for number in THREE]
        for member in members:
            await member.start(place, stack)
        await all_see_all([member.cluster for member in members])
        for one in members:
            for other in members:
                if one is not other:
                    await one.meet(other)
        for member in members:
            await stack.enter_async_context(member.raft)
        history = History(seed, members)
        for number in range(4):
            await history.agree(b"%d" % number)
            for _ in range(history.random.randrange(1, 4)):
                history.part()
        lost = members.pop(history.random.randrange(3))
        await lost.program.vat.close()  # kill -9 of its node
        await lost.raft.stop()
        history.part()
        await history.agree(b"at last")
        for member in members:
            assert await member.raft.get(b"x", timeout=TIMEOUT_SECONDS) == b"at last"
