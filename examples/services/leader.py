"""Leader election: three clients compete for a name, and another takes over when the leader disconnects.

    python examples/services/leader.py

The name is in the node's capability store, and can be claimed whenever it has no live provider.
"""

import asyncio
from typing import Any

import wetware
from wetware.cluster.net.addresses import Address
from wetware.schema.cluster_capnp import Signer
from wetware.services.capstore import store_of

Elections = asyncio.Queue[tuple[str, asyncio.Future[None]]]
"""Each elected leader's name, with a future that makes it step down."""


class Leader(Signer.Server):
    """The capability that a leader offers to the other clients."""

    def __init__(self, name: str) -> None:
        self.name = name

    async def sign(self, *, challenge: Any, context: Any) -> Any:
        return {"signed": f"{self.name} says: {bytes(challenge).decode()}".encode()}


async def candidate(name: str, address: Address, elected: Elections) -> None:
    """Watch the current leader until this client is elected, then lead until it is asked to step down."""
    async with wetware.connect([address]) as client:
        store = store_of(client.session)
        while await store.compare_and_set("leader", Leader(name)) is None:
            async for entry in store.watch("leader"):
                if entry.state != "live":
                    break
        gone: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        await elected.put((name, gone))
        await gone


async def main() -> None:
    async with wetware.Node() as node, wetware.Cluster(node) as cluster, asyncio.TaskGroup() as tasks:
        elected: Elections = asyncio.Queue()
        for name in ("anna", "bert", "cleo"):
            tasks.create_task(candidate(name, cluster.address, elected))
        led = set()
        for _ in range(3):
            name, gone = await elected.get()
            leader = await node.cap_store.get("leader", Signer)
            said = bytes((await leader.sign(challenge=b"go on")).signed).decode()
            assert said == f"{name} says: go on"
            led.add(name)
            gone.set_result(None)
        print(f"{', '.join(sorted(led))} have led, one after the other")


if __name__ == "__main__":
    asyncio.run(main())
