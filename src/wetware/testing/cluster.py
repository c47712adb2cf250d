"""A private cluster whose nodes are operating-system processes on loopback, so that a test can kill them."""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import sys
from collections import deque
from pathlib import Path
from typing import TYPE_CHECKING, Final, Self

from wetware.admin.kv_status import read_status
from wetware.cluster.keys.key_file import load_or_create_key
from wetware.cluster.net.runtime_directory import RuntimeDirectory
from wetware.cluster_client import connect
from wetware.errors import BrokenError, LocalError, WetwareError
from wetware.wasm.system.engine_library import LIBRARY_VARIABLE

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping, Sequence

    from wetware.client.remote import RemoteNode
    from wetware.cluster_client import ClusterClient

__all__ = ["LocalCluster", "NodeProcess"]

_WAIT_SECONDS: Final = 120.0
_POLL_SECONDS: Final = 0.1
_LOG_LINES: Final = 200
_NAMESPACE: Final = "ww"


class NodeProcess:
    """A running `ww start --json`.

    Attributes:
        peer: the node's peer id.
        address: its address.
        process: its operating-system process.
        log: the last lines of its log.
    """

    def __init__(self, process: asyncio.subprocess.Process) -> None:
        self.process, self.peer, self.address = process, "", ""
        self.log: deque[str] = deque(maxlen=_LOG_LINES)
        self._joined: set[str] = set()
        self._changed = asyncio.Event()
        self._reader = asyncio.create_task(self._read_log())  # a full pipe would block the node

    @classmethod
    async def launch(cls, command: Sequence[str], environment: Mapping[str, str]) -> Self:
        """Run the command, and wait until the node has started. Raises `BrokenError` if it ends instead."""
        node = cls(
            await asyncio.create_subprocess_exec(
                *command,
                stdin=asyncio.subprocess.DEVNULL,
                stdout=asyncio.subprocess.PIPE,
                stderr=asyncio.subprocess.STDOUT,
                env=environment,
                limit=1 << 24,
            )
        )
        try:
            await node.wait_for_joins(())
        except BaseException:
            await node.end()
            raise
        return node

    async def _read_log(self) -> None:
        assert self.process.stdout is not None, "it is a pipe"
        try:
            async for line in self.process.stdout:
                self.log.append(line.decode(errors="replace").rstrip())
                with contextlib.suppress(ValueError):  # errors are plain text
                    match json.loads(line):
                        case {"event": "started", "peer": str(peer), "address": str(address)}:
                            self.peer, self.address = peer, address
                        case {"event": "joined", "peer": str(peer)}:
                            self._joined.add(peer)
                self._changed.set()
        finally:
            self._changed.set()

    async def wait_for_joins(self, peers: Iterable[str]) -> None:
        """Wait until the node has seen each of these peers join. Raises `BrokenError` if it ends first."""
        wanted = set(peers)
        while not self.peer or wanted - self._joined - {self.peer}:
            if self._reader.done():
                raise BrokenError("\n".join(["the node has ended; its log says:", *self.log]))
            self._changed.clear()
            await self._changed.wait()

    async def end(self) -> None:
        """Kill the node with SIGKILL, unless it has ended."""
        with contextlib.suppress(ProcessLookupError):
            self.process.kill()
        await self.process.wait()
        await self._reader


class LocalCluster:
    """Nodes that replicate a store, and never meet your other nodes. Use it with `async with`.

    Args:
        folder: an empty directory for the nodes' data.
        names: the nodes to start. Each has its name as the label `name`.
        options: further options of `ww start`, for every node.

    Attributes:
        client: a client that fails over between the nodes.
        nodes: the latest process of each node, by name.
        environment: the variables with which `ww` reaches this cluster, as the client's account.
    """

    def __init__(
        self,
        folder: str | os.PathLike[str],
        names: Sequence[str] = ("anna", "bert", "cleo"),
        options: Sequence[str] = (),
    ) -> None:
        if isinstance(names, str) or isinstance(options, str) or not names:
            raise LocalError(
                f"names and options must be lists, with at least one name: {names!r}, {options!r}"
            )
        self._folder, self._names, self._options = Path(folder).absolute(), names, options
        self._own_options: dict[str, Sequence[str]] = {}
        self._stack = contextlib.AsyncExitStack()
        self.client: ClusterClient
        self.nodes: dict[str, NodeProcess] = {}
        # Variables such as WW_PEERS would lead the nodes into a real cluster.
        self.environment = {
            name: value
            for name, value in os.environ.items()
            if name[:3] != "WW_" or name in {"WW_CACHE", "WW_ISOLATION", LIBRARY_VARIABLE}
        }
        self.environment |= {"WW_RUNTIME": str(self._folder / "run"), "WW_DATA": str(self._folder / "user")}

    async def __aenter__(self) -> Self:
        try:
            for name in self._names:
                await self._launch(name)
            self.client = await self._stack.enter_async_context(
                connect(
                    self.nodes[self._names[0]].address,
                    ns=_NAMESPACE,
                    key=load_or_create_key(self._folder / "user" / "account.key"),
                    runtime=RuntimeDirectory(self._folder / "run"),
                    timeout=_WAIT_SECONDS,
                )
            )
            await self._wait_until_ready()
        except BaseException:
            await self.__aexit__()
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        try:
            await self._stack.aclose()
        finally:
            await asyncio.gather(*(node.end() for node in self.nodes.values()))

    async def at(self, name: str) -> RemoteNode:
        """Return a node, to run programs on it."""
        return await self.client.at(self._node(name).peer)

    async def kill(self, name: str) -> None:
        """Kill a node without warning, as a crash would. Its data remains."""
        await self._node(name).end()

    async def start(self, name: str, *options: str) -> None:
        """Add a node, or restart a killed one with its data and, unless you give others, its options.

        Returns when the nodes see each other and, if all of them are running, the store is replicated.
        """
        if options:
            self._own_options[name] = options
        await self._launch(name)
        await self._wait_until_ready()

    def _node(self, name: str) -> NodeProcess:
        if name not in self.nodes:
            raise LocalError(f"there is no node {name!r}: choose from {', '.join(self.nodes)}")
        return self.nodes[name]

    async def _launch(self, name: str) -> None:
        if name in self.nodes and self.nodes[name].process.returncode is None:
            raise LocalError(f"the node {name!r} is already running: kill it first, or use another name")
        command = [sys.executable, "-P", "-m", "wetware", "start", "--json", "--no-multicast"]
        command += ["--listen", "127.0.0.1:0", "--data", str(self._folder / f"node-{name}")]
        command += ["--meta", f"name={name}", *self._options, *self._own_options.get(name, ())]
        self.nodes[name] = await NodeProcess.launch(command, self.environment)

    async def _wait_until_ready(self) -> None:
        running = [node for node in self.nodes.values() if node.process.returncode is None]
        problem = "the nodes do not see each other"
        try:
            async with asyncio.timeout(_WAIT_SECONDS):
                for node in running:
                    await node.wait_for_joins(other.peer for other in running)
                while len(running) == len(self.nodes) and (problem := await self._store_problem()):  # noqa: ASYNC110 - the status has no events
                    await asyncio.sleep(_POLL_SECONDS)
        except TimeoutError:
            raise BrokenError(f"the cluster is not ready after {_WAIT_SECONDS:g} s: {problem}") from None

    async def _store_problem(self) -> str:
        """Return why the loss of a node could still stop the store, or "" if it is as safe as it can be."""
        try:
            await self.client.nodes()  # the client learns the addresses to which it can fail over
            await self.client.store.revision()  # the first request creates the store
            status = await read_status(self.client.store)
        except WetwareError as error:
            return str(error)
        voters = sum(each["reachable"] and each["role"] in {"leader", "voter"} for each in status.nodes)
        return f"the store has {voters} of 3 voters" if voters < 3 <= len(self.nodes) else ""
