"""Writes paused queues and schedules, and jobs in groups, with the API of format 6.

python write_deployed.py
"""

import asyncio

import wetware


async def main():
    async with wetware.connect() as client:
        await client.secrets.set("mail", "sesame")
        await (await client.jobs("adopted")).use("item")

        paused = await client.jobs("paused")
        await paused.use("item.upper()", group_concurrency=1, group_rate=100, max_attempts=2, backoff="1m")
        await paused.pause()
        await paused.add({"a": "tea", "b": "milk"}, group={"a": "ada", "b": "bob"})

        timed = await client.jobs("timed")
        await timed.use("item")
        await timed.schedule("paused", "never", every="1h", group="ada")
        await timed.schedule("running", "due", every="1h")
        await timed.pause(schedule="paused")


asyncio.run(main())
