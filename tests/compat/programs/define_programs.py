"""Defines a queue and a service from a program file, and a class of durable actors, and runs each."""

import asyncio
import sys
import uuid
from pathlib import Path

import wetware
from wetware.guest import granted


class Reporter:
    async def report(self):
        async with wetware.guest.connect() as host:  # a proxy, unlike a grant, is not typed by its name
            worker = host.capability("worker")
            await granted("worker").report("class", [type(await worker.due()).__name__])


async def main(program, again=False):
    grants = {"capabilities": {"worker": "cluster/worker"}}
    async with wetware.connect(timeout=600) as client:
        await (await client.service("reporter")).run(Path(program), args=["service"], executor=True, **grants)
        if again:
            return
        jobs = await client.jobs("reports")
        await jobs.use(Path(program), **grants)
        await jobs.add({uuid.uuid4().hex: "job"})
        await client.actors.register(Reporter, **grants)
        await client.actors.get(Reporter)["a"].report()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
