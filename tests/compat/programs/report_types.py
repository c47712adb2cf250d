"""A job, a service or its child, which tells a worker the types that its calls give it."""

import asyncio
import datetime as dt
import os
import sys

from wetware.guest import connect, granted


class Calendar:
    def due(self):
        return dt.date.min


async def main(who):
    worker = granted("worker")
    marks = [name for name in os.environ if name.endswith("_CALLS")]
    kinds = [type(await worker.due()).__name__, marks or "no variables"]
    async with connect() as host:
        if who == "child":
            async with await host.actor(Calendar) as calendar:
                kinds.append(type(await calendar.due()).__name__)
        await worker.report(who, kinds)
        if who == "service":
            await host.spawn(args=["child"], capabilities={"worker": worker}, executor=True)
            await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1]))
