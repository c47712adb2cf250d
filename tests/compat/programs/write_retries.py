"""Writes the records that format 15 has added, with its code.

    python write_retries.py FOLDER

These are a queue with `fresh_attempts`, the listed changes of failed jobs and of a message, a message that
was restarted and has raised a listed error since, and states with names. `retried_classes.py` has the class.
"""

import asyncio
import sys
from pathlib import Path

from retried_classes import DeclinedError, Till

import wetware
from wetware.cluster.keys.key_paths import load_ring
from wetware.durable_actors.core import turn

FRESH = "from wetware.guest import job\nawait till.pay()\nassert job.current().attempt == 2"
FAILING = {
    "timed": "import time\nawait till.pay(time.time())\nraise OSError",
    "undone": "await till.pay()\ntry:\n    raise OSError\nfinally:\n    await till.refund()",
}


async def write_jobs(client, tills):
    """Leave a job that waits in a paused queue, and two that have failed after a change."""
    await (jobs := await client.jobs("fresh")).use(
        FRESH, capabilities={"till": tills["fresh"]}, max_attempts=2, backoff=0, fresh_attempts=True
    )
    await jobs.pause()
    await jobs.add(["a"])
    for name, source in FAILING.items():
        await (jobs := await client.jobs(name)).use(source, capabilities={"till": tills[name]})
        await jobs.add(["a"])
        assert "OSError" in (await jobs.result("a", wait="10m")).stderr


async def write_message(tills):
    """Leave a message that has paid once in each of two runs, and has four attempts left."""

    async def wait_for_failure():
        while True:
            if failed := [each.id async for each in tills.messages() if each.attempts]:
                return failed
            await asyncio.sleep(0.1)

    await tills["sender"].post()
    assert await tills.retry(*await wait_for_failure(), fresh=True) == 1
    await wait_for_failure()
    assert await tills["message"].read() == [2, "PAID"]


async def main(folder):
    turn.FIRST_RETRY_SECONDS = turn.MAX_RETRY_SECONDS = 3600.0
    ring = load_ring(folder / "home" / "cluster.key")
    async with (
        asyncio.timeout(600),
        wetware.Node(data=folder / "retries") as node,
        wetware.Cluster(node, listen="127.0.0.1:0", multicast=False, ring=ring),
        wetware.connect(ring=ring) as client,
    ):
        tills = await client.actors.register(Till, errors=[DeclinedError])
        await write_jobs(client, tills)
        await write_message(tills)


asyncio.run(main(Path(sys.argv[1])))
