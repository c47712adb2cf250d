"""Nodes of a fleet that a test can restart, freeze, cut off and give a wrong clock, without root."""

import asyncio
import contextlib
import signal
import struct

from node_fleet import WAIT_SECONDS
from store_voters import until_three_vote

from wetware import RemoteNode, connect
from wetware.cluster.keys.key_file import ephemeral_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.errors import WetwareError

FAULTS = """
import mmap, os, selectors, socket, struct, time

def install_faults(path):
    with open(path, "r+b") as file:
        faults = mmap.mmap(file.fileno(), 0)
    real_time, select = time.time, selectors.DefaultSelector.select
    time.time = lambda: real_time() + struct.unpack("?d", faults)[1]

    def is_network(descriptor):
        try:
            with socket.fromfd(descriptor, socket.AF_UNIX, socket.SOCK_STREAM) as copy:
                return bool(copy.getsockname() or copy.getpeername())  # a socket pair has no names
        except OSError:
            return False

    def select_unless_cut(selector, timeout=None):
        ready = select(selector, timeout)
        if faults[0] and not (ready := [each for each in ready if not is_network(each[0].fd)]):
            time.sleep(0 if timeout == 0 else 0.01)
        return ready

    def unless_cut(method):
        def call(sock, *arguments):
            if faults[0] and is_network(sock.fileno()):
                raise BlockingIOError
            return method(sock, *arguments)
        return call

    selectors.DefaultSelector.select = select_unless_cut
    for name in "send", "sendto", "sendmsg", "recvmsg":
        setattr(socket.socket, name, unless_cut(getattr(socket.socket, name)))

if "FAULTS_FILE" in os.environ:
    install_faults(os.environ["FAULTS_FILE"])
"""
"""Runs in each node. During a cut, its connections stay open but carry nothing, as with a broken link."""


async def retried(call, errors=WetwareError):
    """Repeat an idempotent call while a cluster recovers."""
    end = asyncio.get_running_loop().time() + 3 * WAIT_SECONDS
    while True:
        try:
            return await call()
        except errors as error:
            print(f"    retrying after {error!r}")
            if asyncio.get_running_loop().time() > end:
                raise
        await asyncio.sleep(0.5)


class FaultyNodes:
    """Numbered nodes with data directories. `remote[number]` is one account's session on that node."""

    def __init__(self, fleet, count):
        fleet.patch(FAULTS)
        self.fleet, self.numbers = fleet, range(count)
        self.processes, self.remote = {}, {}
        self._logins = [contextlib.AsyncExitStack() for _ in self.numbers]
        self._key, self._restores = ephemeral_key(), 0

    async def ww(self, *words):
        await asyncio.to_thread(self.fleet.ww, *words, code=0)

    async def start(self, *numbers, backup=None):
        """Start nodes, and wait for the store. With a backup, they get empty directories."""
        self._restores += backup is not None
        for number in numbers:
            data = self.fleet.folder / f"node{number}-{self._restores}"
            words = (
                "--data",
                str(data),
                "--blobs",
                f"{data}-blobs",
                "--listen",
                "127.0.0.1:0",
                "--no-multicast",
            )
            env = {"FAULTS_FILE": str(self._set_faults(number))}
            self.processes[number] = await asyncio.to_thread(self.fleet.start, *words, env=env)
            await self._log_in(number)
        await asyncio.to_thread(self.fleet.meet, list(self.processes.values()))
        if backup is not None:
            await self.ww("kv", "restore", backup)
        await self._wait_for_store()

    async def _log_in(self, number):
        await self._logins[number].aclose()
        runtime, timeout = RuntimeDirectory(self.fleet.folder / "run"), 2 * WAIT_SECONDS
        address = self.processes[number].address
        login = connect([address], runtime=runtime, key=self._key, timeout=timeout, reconnect=False)
        client = await self._logins[number].enter_async_context(login)
        self.remote[number] = RemoteNode(client.session, timeout=timeout)

    async def _wait_for_store(self):
        for node in self.remote.values():
            await retried(lambda node=node: node.store.put("ready", "yes"))
        if len(self.numbers) == 3:
            await retried(lambda: until_three_vote(self.remote[0].store))

    async def stop(self, number):
        assert await asyncio.to_thread(self.processes[number].stop) == 0

    async def stop_all(self):
        await self.ww("stop", "--all")
        for node in self.processes.values():
            assert await asyncio.to_thread(node.process.wait, WAIT_SECONDS) == 0

    def _set_faults(self, number, *, is_cut=False, clock_offset=0.0):
        (path := self.fleet.folder / f"faults{number}").touch()
        with path.open("r+b") as file:  # truncating it would break the node's mapping
            file.write(struct.pack("?d", is_cut, clock_offset))
        return path

    @contextlib.asynccontextmanager
    async def killed(self, number):
        self.processes[number].kill()
        yield
        await self.start(number)

    @contextlib.asynccontextmanager
    async def frozen(self, number):
        self.processes[number].send(signal.SIGSTOP)
        try:
            yield
        finally:
            self.processes[number].send(signal.SIGCONT)
        await self._log_in(number)
        await self._wait_for_store()

    @contextlib.asynccontextmanager
    async def faulty(self, number, **faults):
        """Apply `is_cut`, or a `clock_offset` in seconds, during the block."""
        self._set_faults(number, **faults)
        try:
            yield
        finally:
            self._set_faults(number)
        await self._log_in(number)
        await self._wait_for_store()

    async def aclose(self):
        """End the nodes, and print their warnings for the report of a failed test."""
        for login in self._logins:
            await login.aclose()
        self.fleet.close()
        for node in self.fleet.nodes:
            print(node.short, node.errors.decode())
