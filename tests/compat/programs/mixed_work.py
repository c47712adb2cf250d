"""Submits more jobs and durable functions through one node than a single node runs at a time.

    python mixed_work.py ADDRESS

Each task requests http://node.test/, which every node maps to a server that answers with that node's name.
Prints the jobs' results as JSON, and leaves the functions suspended. Uses the API of format 4.
"""

import asyncio
import json
import os
import sys

import wetware

NODE_NAME = """
def node_name(path):
    import urllib.request
    with urllib.request.urlopen(f"http://node.test/{path}") as response:
        return response.read().decode()
"""
JOB = "import os\n[node_name('jobs'), os.environ['TOKEN']]"
FUNCTION = """
async def migrate():
    first = node_name("functions")
    return [first, await expect("a word"), node_name("functions")]
"""
NAMES = [f"task{number}" for number in range(2 * os.cpu_count() + 2)]


async def main(address):
    async with wetware.connect([address]) as client:
        await client.secrets.set("mail", "sesame")
        jobs, functions = await client.jobs("mixed"), client.functions
        await jobs.use(NODE_NAME + JOB, network=True, secrets={"TOKEN": "mail"}, limits={"deadline": "5m"})
        await jobs.add(NAMES)
        results = [done.value or [str(done.reason), done.stderr] async for done in jobs.results()]
        for name in NAMES:
            await functions.start(NODE_NAME + FUNCTION, name=name, network=True)
        # Whichever node has started a function, this client can list it.
        while sum([bool(state.asks) async for state in functions.states()]) < len(NAMES):  # noqa: ASYNC110
            await asyncio.sleep(0.1)
        print(json.dumps(results))


asyncio.run(main(sys.argv[1]))
