"""Submits jobs and durable functions through one node until both nodes of a cluster have run some.

    python mixed_work.py ADDRESS VOLUME VOLUME

Each task reads its node's name from the volume `here`, leaves a marker there, and blocks until this program
has seen a marker on both nodes. One node therefore fills up, and the other must take a task.
Prints the jobs' results as JSON, and leaves the functions suspended. Uses the API of format 4.
"""

import asyncio
import itertools
import json
import os
import sys
from pathlib import Path

import wetware

MEET = """
def meet(kind):
    import os, time
    with open("/here/name") as file:
        name = file.read()
    open(f"/here/{kind}.started", "w").close()
    while not os.path.exists(f"/here/{kind}.released"):
        time.sleep(0.1)
    return name
"""
JOB = MEET + "import os\n[meet('jobs'), os.environ['TOKEN']]"
FUNCTION = (
    MEET
    + """
async def migrate():
    first = meet("functions")
    answer = await expect("a word")
    with open("/here/name") as file:
        return [first, answer, file.read()]
"""
)
DIRS = {"/here": "here"}
MAX_TASKS = 4 * os.cpu_count() + 4
"""More than one node runs at a time; a slow start must not pile up tasks without bound."""


async def submit_until_both_run(volumes, kind, submit):
    for number in itertools.count():
        if all((volume / f"{kind}.started").exists() for volume in volumes):
            break
        if number < MAX_TASKS:
            await submit(f"task{number}")
        await asyncio.sleep(0.3)
    for volume in volumes:
        (volume / f"{kind}.released").touch()


async def main(address, volumes):
    async with wetware.connect([address]) as client:
        await client.secrets.set("mail", "sesame")
        jobs, functions = await client.jobs("mixed"), client.functions
        await jobs.use(JOB, dirs=DIRS, secrets={"TOKEN": "mail"})
        await submit_until_both_run(volumes, "jobs", lambda key: jobs.add([key]))
        results = [done.value or f"{done.reason}: {done.stderr}" async for done in jobs.results()]
        await submit_until_both_run(
            volumes, "functions", lambda name: functions.start(FUNCTION, name=name, dirs=DIRS)
        )
        while any([state.state == "running" async for state in functions.states()]):  # noqa: ASYNC110
            await asyncio.sleep(0.1)
        print(json.dumps(results))


asyncio.run(main(sys.argv[1], [Path(word) for word in sys.argv[2:]]))
