"""One replica of the store, as a guest. Its arguments are its member id and those of the founders.

It is granted only a directory for its log: no network, no executor and no other node. It can reach only the
members that it is given through `meet`. A member without founders starts empty and waits to be added.
"""

import asyncio
import sys
from typing import Any

from replica_capnp import Replica

from store import Store
from wetware.guest import connect
from wetware.raft.log import DurableLog
from wetware.raft.node import RaftNode
from wetware.schema.raft_capnp import Raft


class OperatorServer(Replica.Server):
    """The capability for this replica's operator."""

    def __init__(self, node: RaftNode, peers: dict[int, Raft]) -> None:
        self.node = node
        self.peers = peers

    async def operate(self, *, context: Any) -> Any:
        return {"raft": self.node.capability}

    async def peer(self, *, member: int, context: Any) -> Any:
        return {"raft": self.node.peer(member)}

    async def meet(self, *, member: int, raft: Raft, context: Any) -> None:
        self.peers[member] = raft


async def main(member: int, founders: list[int]) -> None:
    peers: dict[int, Raft] = {}

    async def find(other: int) -> Raft | None:
        raft = peers.get(other)
        if raft is not None:
            await raft.id()  # fails if the member has ended, so that it is not returned
        return raft

    node = RaftNode(member, find, machine=Store(), store=DurableLog.open("/log"), founders=founders)
    async with connect() as host, node:
        await host.provide(OperatorServer(node, peers))
        await node.stopped()


asyncio.run(main(int(sys.argv[1]), [int(founder) for founder in sys.argv[2:]]))
