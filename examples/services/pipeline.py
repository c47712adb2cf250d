"""Distribute jobs over a channel. One worker dies while it holds a job, which is redelivered to another.

    python examples/services/pipeline.py

The workers find the channels by name in the node's capability store.
"""

import asyncio

import wetware
from wetware.cluster.net.addresses import Address
from wetware.schema.channel_capnp import Chan
from wetware.services.capstore import store_of
from wetware.services.channels import Channel

JOBS = 20


async def worker(address: Address) -> None:
    """Process jobs until the channel is closed."""
    async with wetware.connect([address]) as client:
        store = store_of(client.session)
        jobs = Channel(await store.get("jobs", Chan), str)
        results = Channel(await store.get("results", Chan), str)
        async for job in jobs:
            await results.send(f"{job} done")


async def short_lived(address: Address) -> str:
    """Take a job, and disconnect without acknowledging it."""
    async with wetware.connect([address]) as client:
        jobs = await store_of(client.session).get("jobs", Chan)
        taken = await jobs.take()
        client.connection.kill("this worker dies")
        return taken.value.as_text()


async def main() -> None:
    async with wetware.Node() as node, wetware.Cluster(node) as cluster:
        jobs, results = Channel.make(str, JOBS), Channel.make(str, JOBS)
        await node.cap_store.set("jobs", jobs.capability)
        await node.cap_store.set("results", results.capability)
        for number in range(JOBS):
            await jobs.send(f"job {number}")
        await jobs.close()
        lost = await short_lived(cluster.address)
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(worker(cluster.address))
            done = [await results.receive() for _ in range(JOBS)]
        assert f"{lost} done" in done
        print(f"{len(set(done))} of {JOBS} jobs are done; {lost} was taken twice, and done once")


if __name__ == "__main__":
    asyncio.run(main())
