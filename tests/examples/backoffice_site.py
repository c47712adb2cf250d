"""The back office on three hosts of a private network, with its workers and clients, and their mishaps.

Each node has a file system in memory as its disk. Everything else runs on a fourth host.
"""

import asyncio
import contextlib
import itertools
import json
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

from network_namespaces import ip
from node_fleet import EXAMPLES, JsonLinesProcess
from store_voters import has_three_voters
from waiting import until

PATIENCE = 300
"""The seconds after which anything counts as hung."""
NODE_PORT = 2020
API_PORT = 8080
DISK_SIZE = "4g"
CLIENT = Path(__file__).with_name("backoffice_client.py")


class Nodes:
    """Three nodes. Each method that is named after an event causes it, and then undoes it."""

    def __init__(self, fleet, hosts, stack):
        self.running = {}
        self.addresses = [f"{host.address}:{NODE_PORT}" for host in hosts]
        self._fleet = fleet
        self._hosts = hosts
        self._disks = [fleet.folder / f"disk{number}" for number in range(3)]
        for disk in self._disks:
            disk.mkdir()
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_SIZE}", "disk", disk], check=True)
            stack.callback(subprocess.run, ["umount", "--lazy", disk], check=True)

    async def start(self, number):
        host = self._hosts[number]
        words = ["--data", str(self._disks[number] / "node"), "--no-multicast"]
        words += ["--listen", self.addresses[number], "--serve", f"0.0.0.0:{API_PORT}"]
        for address in set(self.addresses) - {self.addresses[number]}:
            words += ["--peer", address]
        # A shared runtime directory would let the nodes bypass the network.
        env = {"WW_RUNTIME": str(self._fleet.folder / f"run{number}")}
        self.running[number] = await asyncio.to_thread(self._fleet.start, *words, prefix=host.prefix, env=env)

    async def recover(self):
        """Wait until the store can lose a node again."""

        def is_whole(done):
            return done.returncode == 0 and has_three_voters(json.loads(done.stdout)["nodes"], max_lag=100)

        await until(
            lambda: asyncio.to_thread(self._fleet.ww, "kv", "status", "--json"), is_whole, seconds=PATIENCE
        )

    async def restart(self, number, seconds):
        assert await asyncio.to_thread(self.running.pop(number).stop) == 0
        await asyncio.sleep(seconds)
        await self.start(number)

    async def kill(self, number, seconds):
        self.running.pop(number).kill()
        await asyncio.sleep(seconds)
        await self.start(number)

    async def freeze(self, number, seconds):
        await freeze(self.running[number], seconds)

    async def partition(self, number, seconds):
        self._hosts[number].cut()
        await asyncio.sleep(seconds)
        self._hosts[number].mend()

    async def partition_from_peers(self, number, seconds):
        """Cut a node off from the other nodes, but not from its clients."""
        host = self._hosts[number]
        others = [other.address for other in self._hosts if other is not host]
        for other in others:
            ip("-n", host.name, "route", "add", "blackhole", other)
        await asyncio.sleep(seconds)
        for other in others:
            ip("-n", host.name, "route", "del", "blackhole", other)

    async def full_disk(self, number, seconds):
        disk = self._disks[number]
        filler = disk / "filler"
        resize(disk, shutil.disk_usage(disk).used + (32 << 20))
        with filler.open("wb", buffering=0) as file:
            for _ in range(int(10 * seconds)):  # another program takes whatever the node frees
                with contextlib.suppress(OSError):
                    while file.write(bytes(1 << 16)):
                        pass
                await asyncio.sleep(0.1)
        resize(disk, DISK_SIZE)
        filler.unlink()


def resize(disk, size):
    subprocess.run(["mount", "-o", f"remount,size={size}", disk], check=True)


async def freeze(process, seconds):
    process.send(signal.SIGSTOP)
    try:
        await asyncio.sleep(seconds)
    finally:
        process.send(signal.SIGCONT)


class Programs:
    """Numbered processes of one kind, which are replaced when they end.

    Attributes:
        running: the current process of each number.
        all: every process that was started.
    """

    def __init__(self, env, stack, command_for):
        self.running = {}
        self.all = []
        self._env = env
        self._stack = stack
        self._command_for = command_for

    def start(self, number):
        command = [sys.executable, *map(str, self._command_for(number, len(self.all)))]
        # Each prefers another node.
        peers = self._env["WW_PEERS"].split()
        first = number % len(peers)
        env = {**self._env, "WW_PEERS": " ".join(peers[first:] + peers[:first])}
        self.running[number] = self._stack.enter_context(contextlib.closing(JsonLinesProcess(command, env)))
        self.all.append(self.running[number])

    async def stop(self, number):
        process = self.running.pop(number)
        process.send(signal.SIGTERM)
        await until(process.process.poll, lambda code: code is not None, seconds=PATIENCE)
        process.close()
        # A worker that was only just started has no handler for the signal yet.
        assert process.process.returncode in (0, -signal.SIGTERM), process.errors.decode()


class Workers(Programs):
    def __init__(self, env, stack, database):
        super().__init__(env, stack, lambda *_: [EXAMPLES / "backoffice" / "bank.py", database])

    async def restart(self, number, seconds):
        await self.stop(number)
        await asyncio.sleep(seconds)
        self.start(number)

    async def kill(self, number, seconds):
        self.running.pop(number).kill()
        await asyncio.sleep(seconds)
        self.start(number)

    async def freeze(self, number, seconds):
        await freeze(self.running[number], seconds)


class Clients(Programs):
    def __init__(self, env, stack, customers, api_addresses):
        def command_for(number, serial):
            return [CLIENT, f"c{serial}", customers[number % len(customers)], *api_addresses]

        path = os.pathsep.join([env["PYTHONPATH"], str(EXAMPLES / "backoffice")])
        super().__init__({**env, "PYTHONPATH": path}, stack, command_for)

    async def ready(self, number):
        """Wait until a client handles signals."""
        await asyncio.to_thread(self.running[number].ever, "started", PATIENCE)

    async def pause(self, number, seconds):
        await freeze(self.running[number], seconds)

    async def leave(self, number, _seconds):
        """Kill a client in the middle of a burst."""
        client = self.running.pop(number)
        known = len(client.told("begin"))
        client.send(signal.SIGUSR1)
        await until(
            lambda: any(len(each["tags"]) > 1 for each in client.told("begin")[known:]), seconds=PATIENCE
        )
        await asyncio.sleep(0.1)
        client.kill()
        self.start(number)
        await self.ready(number)

    async def time_out(self, number, _seconds):
        self.running[number].send(signal.SIGUSR2)

    async def burst(self, number, _seconds):
        """Let a client and two others each make hundreds of calls at once."""
        for each in number, number + 1, number + 2:
            self.running[each % len(self.running)].send(signal.SIGUSR1)


class Application:
    """A copy of the example, whose service listens on all addresses of its host.

    Whoever causes a mishap of a node holds the lock `node_mishap` until that node has recovered.
    """

    def __init__(self, fleet, node_mishap):
        self._fleet = fleet
        self._node_mishap = node_mishap
        self._folder = shutil.copytree(EXAMPLES / "backoffice", fleet.folder / "application")
        self._releases = itertools.count()
        self._file = self._folder / "app.toml"
        self._file.write_text(self._file.read_text().replace("127.0.0.1:0", f"0.0.0.0:{API_PORT}"))

    async def deploy(self, _number=0, _seconds=0):
        """Release new code for each part. As the manual says, an interrupted deployment is repeated."""
        release = next(self._releases)
        for name in "api.py", "customer.py", "refund.py", "transform.py":
            with (self._folder / name).open("a") as file:
                file.write(f"RELEASE = {release}\n")

        def apply():
            with self._fleet.command("apply", self._file) as command:
                _, errors = command.communicate(timeout=PATIENCE)
            print(errors.decode(), end="")
            return command.returncode

        if await asyncio.to_thread(apply) != 0:
            # The update of two replicas on a fixed port needs a third node, or it is rolled back again.
            async with self._node_mishap:
                await until(lambda: asyncio.to_thread(apply), lambda code: code == 0, seconds=PATIENCE)
