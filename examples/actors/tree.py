"""An actor supervises two others on other nodes. One of those crashes, and is replaced."""

import asyncio
import contextlib
import sys

from local_nodes import run

from wetware import BrokenError, Child, Supervisor
from wetware.guest import connect


class Worker:
    def square(self, number):
        if number < 0:
            sys.exit("a worker has crashed")
        return number * number


async def start_worker():
    async with connect() as host:
        return await host.actor(Worker, where=["role=worker"])


class Team:
    def __init__(self):
        self.supervisor = Supervisor([Child("left", start_worker), Child("right", start_worker)])
        self.task = asyncio.create_task(self._supervise())

    async def _supervise(self):
        async with self.supervisor:
            await self.supervisor.wait()

    async def worker(self, name, restarts=0):
        while self.supervisor.restarts.get(name, -1) < restarts:  # noqa: ASYNC110 - a short wait
            await asyncio.sleep(0.05)
        return self.supervisor.running[name]


async def main(client):
    async with await client.actor(Team, node="anna", executor="cluster") as team:
        with contextlib.suppress(BrokenError):
            await (await team.worker("left")).square(-1)
        print("its successor says", await (await team.worker("left", restarts=1)).square(7))


if __name__ == "__main__":
    run(main)
