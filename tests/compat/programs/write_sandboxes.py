"""Writes kept sandboxes with variables and files, with the API of format 6. Prints their descriptions.

python write_sandboxes.py
"""

import asyncio
import json

import wetware

SETUP = """
import itertools, os
visits = itertools.count(1)
os.symlink("notes/ü.txt", "link")
with open("/tmp/scratch", "w") as file:
    file.write("temporary")
"""


async def main():
    async with wetware.connect() as client:
        sandboxes = (await client.reached()).sandboxes
        env = {"PWD": "/home/user", "COLOUR": "blue"}
        first = await sandboxes.create(
            "small", key="first", env=env, metadata={"user": "ada"}, timeout="1h", on_timeout="pause"
        )
        paused = sandboxes[first.id]
        await paused.files.mkdir("/home/user/notes/empty")
        await paused.files.write("/home/user/notes/ü.txt", "paused")
        await paused.files.write("/home/user/large", bytes(range(256)) * 4096)
        result = await paused.run(SETUP)
        assert result.ok, result
        fork = sandboxes[(await paused.fork(key="copy")).id]
        await paused.pause()
        await fork.files.write("/home/user/notes/ü.txt", "fork")
        await fork.save()
        print(json.dumps({"paused": vars(await paused.info()), "fork": vars(await fork.info())}))


asyncio.run(main())
