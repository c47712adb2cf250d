"""A supervision tree of three levels. The first argument selects a role; the root has none."""

import asyncio
import sys

from wetware import Child, FailoverSpawner, Supervisor, WetwareError
from wetware.guest import connect


async def supervise(host, names, role, **spec):
    children = [Child(name, FailoverSpawner(host.cluster, None, args=[role], **spec)) for name in names]
    async with Supervisor(children, intensity=100, on_event=lambda text: print(text, flush=True)) as tree:
        await tree.wait()


async def main(role="root", node=None):
    async with connect() as host:
        if role == "root":
            await supervise(host, ["left", "middle", "right"], "branch", executor="cluster")
        elif role == "branch":
            await supervise(host, ["leaf"], "leaf")
        elif role == "leaf":
            await asyncio.sleep(3600)
        elif role == "crash":
            raise ValueError("planted")
        elif role == "report":
            done = Child("done", lambda: host.spawn(args=["done"], where=[f"peer={node}"]), "transient")
            for child in (done, Child("bad", lambda: host.spawn(args=["crash"], node=node))):
                try:
                    async with Supervisor([child], intensity=1, period=3600) as tree:
                        await tree.wait()
                except WetwareError as error:
                    print(error)
                print(tree.restarts)


asyncio.run(main(*sys.argv[1:]))
