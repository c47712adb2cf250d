"""Native stand-ins for guest programs, each connected to its host like a guest."""

import asyncio

from memory_cluster import SLEEP

from wetware.capnp.client import hook_of
from wetware.capnp.rpc.vat import Vat
from wetware.schema.capstore_capnp import CapStore, CapStore_Server
from wetware.schema.process_capnp import Process


class Program(CapStore_Server):
    """Stands in for a program on a node.

    Attributes:
        kept: the capabilities that it received, by name. `get` returns them.
        process: its process.
    """

    def __init__(self):
        self.kept = {}
        self.asked = asyncio.Event()

    async def start(self, node):
        self.vat = Vat(self)
        _, self.connection = self.vat.connect_memory(node.guests._vat)
        self.process = await node.spawn(SLEEP)
        self.process.offer.set_capability(self.connection.bootstrap(CapStore))
        return self

    async def set(self, *, id, cap, context):  # noqa: A002 - the schema's
        self.kept[id] = cap
        if id == "wait":
            self.asked.set()
            await asyncio.Event().wait()

    async def get(self, *, id, context):  # noqa: A002 - the schema's
        return {"cap": self.kept[id]}


async def introduced_capability(node, program, other_node):
    """Return a program's exported capability, as introduced to another node."""
    process = Process(hook_of(node.guests.capability(program.process)))
    return await other_node.guests.remote_nodes.introduce(process)
