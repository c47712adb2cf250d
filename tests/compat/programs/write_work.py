"""Writes secrets, jobs, schedules, a registered function and a service, with the API of format 5.

python write_work.py
"""

import asyncio
import json

import wetware

JOB = "import os\n[item.upper(), os.environ['TOKEN']]"
ORDER = "await state.put('order', item)\nawait functions.start('confirm', 2, name=item)"
CONFIRM = "async def confirm(count): return count * (await state.get('order'))['value'].decode()"
SERVICE = b"import os, time\nassert os.environ['TOKEN'] == 'sesame'\ntime.sleep(1e6)\n"


async def main():
    async with wetware.connect() as client:
        await client.secrets.set("mail", "sesame")
        jobs = await client.jobs("mails")
        await jobs.use(JOB, max_attempts=2, concurrency=2, secrets={"TOKEN": "mail"})
        await jobs.add({"done": "ada", "failed": 7})
        results = {done.key: done.version async for done in jobs.results()}
        await jobs.add({"waiting": "bob"}, delay="1h", priority=3)

        reports = await client.jobs("reports")
        await reports.use("f'report {item}'")
        await reports.schedule("hourly", "shops", every="1h")
        await reports.schedule("weekly", "stock", cron="0 3 * * mon", zone="Europe/Berlin")

        store = (await client.reached()).store
        await client.functions.register(
            CONFIRM, capabilities={"state": store.narrowed("shop/", read_only=True)}
        )
        orders = await client.jobs("orders")
        await orders.use(
            ORDER, capabilities={"state": store.narrowed("shop/"), "functions": client.functions}
        )
        await orders.add(["tea"], delay="1h")

        with open("mailer.py", "wb") as file:  # noqa: ASYNC230, PTH123 - nothing else runs
            file.write(SERVICE)
        service = await client.service("mailer")
        await service.run("mailer.py", secrets={"TOKEN": "mail"})
        [replica] = (await service.ready()).copies
        print(json.dumps({"results": results, "fence": replica.fence}))


asyncio.run(main())
