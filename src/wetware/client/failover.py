"""Failover: processes that can run on any node, and are restarted on another one if their node is lost.

    cluster = RemoteCluster(node)                       # the cluster, through one of its nodes
    worker = FailoverSpawner(cluster, "worker.wasm", where=["gpu=yes"])
    async with Supervisor([Child("worker", worker)]):   # or: process = await worker()
        ...

Invariants:

1. Each start re-reads the cluster view and picks the least loaded matching node. Processes that were or are
   being started through the same `RemoteCluster` count as load that the node has not published yet
   (test_processes_started_one_after_another_are_spread_evenly_over_the_nodes,
   test_processes_started_at_the_same_time_are_spread_evenly_over_the_nodes).
2. A node that lost the previous process, or did not respond, is tried last
   (test_process_restarts_on_another_node_when_its_node_is_killed).
3. Nodes that have the volumes of `dirs` and most of their files are preferred
   (test_process_is_placed_on_the_node_that_has_its_files).
4. A lost process may still be running on an unreachable node, until that node notices that its client is gone
   (`client_session.py`). Until then there may be two instances.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import weakref
from collections import Counter
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from wetware.client.remote import RemoteNode
from wetware.errors import BrokenError, LimitError, LocalError, RemoteError, WetwareError
from wetware.pool.core.placement import Candidate, NoNodeError, here, least_loaded, matching
from wetware.process.reasons import NodeLost
from wetware.schema.cluster_capnp import View_Handler_Server

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from wetware.client.connections import FailoverClient
    from wetware.client.remote import RemoteProcess
    from wetware.pool.core.placement import Condition
    from wetware.schema.cluster_capnp import View_Record
    from wetware.services.blobs.program_source import ProgramSource
    from wetware.wasm.loading.cid import Cid

__all__ = ["ClientClusterView", "FailoverSpawner", "RemoteCluster", "Roaming", "Seen"]

MAX_CONCURRENT_QUERIES: Final = 16
"""The maximum number of nodes that are queried concurrently for a program's files."""


class RemoteCluster:
    """A client's view of a cluster through one node, used to reach other nodes and place programs.

    Args:
        node: a node that has granted the cluster view and a full executor.
    """

    def __init__(self, node: RemoteNode) -> None:
        self._node = node
        self._connected_nodes: dict[str, RemoteNode] = {}
        self._started: weakref.WeakSet[RemoteProcess] = weakref.WeakSet()
        self._starting: Counter[str] = Counter()

    async def nodes(self) -> list[Candidate]:
        """Return all nodes of the cluster."""
        collected = _RecordCollector()
        await self._node.ask(
            self._node.session.view.iter(handler=collected, selector={"all": True}, constraints=[])
        )
        return [Candidate.of_record(record) for record in collected.records]

    async def at(self, peer: str) -> RemoteNode:
        """Return a node of the cluster, connecting to it on first use.

        Args:
            peer: the node's peer id, or a suffix of it.

        Raises:
            NoNodeError: no node has this peer id, or several have this suffix.
            RemoteError, BrokenError: the node rejects this account, or cannot be reached.
        """
        if peer not in self._connected_nodes:
            peer = here(await self.nodes(), peer).peer
        if peer not in self._connected_nodes:
            dialled = await self._node.dial(peer)
            self._connected_nodes[peer] = self._node if dialled is None else dialled
        return self._connected_nodes[peer]

    @contextlib.contextmanager
    def starting(self, peer: str) -> Iterator[None]:
        """Add a process that is being started to a node's load, for the duration of the `with` block."""
        self._starting[peer] += 1
        try:
            yield
        finally:
            self._starting[peer] -= 1

    def started(self, process: RemoteProcess) -> None:
        """Count a process toward its node's load until the process ends."""
        self._started.add(process)

    def placed(self) -> Counter[str]:
        """Return the number of starting and running processes on each node, by peer id."""
        running = Counter(process.node.peer for process in self._started if process.reason is None)
        return running + self._starting

    def forget(self, peer: str) -> None:
        """Drop the connection to a node, so that the next use reconnects."""
        self._connected_nodes.pop(peer, None)

    async def create_spawner(
        self, program: Any, where: Sequence[Condition | str], spec: dict[str, Any]
    ) -> FailoverSpawner:
        """Return a function that starts a program on the best matching node.

        The program is read only once.
        """
        from wetware.services.blobs.program_source import ProgramSource
        from wetware.wasm.loading.loader import program_bytes

        if isinstance(program, str | os.PathLike):
            spec.setdefault("name", Path(program).name or None)
        return FailoverSpawner(self, ProgramSource(await program_bytes(program)), where=where, **spec)


class ClientClusterView(RemoteCluster):
    """A client's view of a cluster, which survives the loss of the node that the client is connected to."""

    def __init__(self, client: FailoverClient) -> None:
        super().__init__(RemoteNode(client.session))
        self._client = client

    async def nodes(self) -> list[Candidate]:
        return [Candidate.of_record(record) for record in await self._client.nodes()]

    async def at(self, peer: str) -> RemoteNode:
        return await self._client.at(peer)


class _RecordCollector(View_Handler_Server):
    __slots__ = ("records",)

    def __init__(self) -> None:
        self.records: list[View_Record] = []

    async def recv(self, *, record: View_Record, context: Any) -> None:
        self.records.append(record)


class FailoverSpawner:
    """A callable that starts a program on the best matching node and returns the new process.

    Args:
        seen: the cluster.
        program: the program, as for `RemoteNode.spawn`.
        where: the conditions that the node must meet (see `placement.Condition`).
        spawn: further arguments of `RemoteNode.spawn`.

    Attributes:
        process: the process that was started last.
    """

    def __init__(
        self,
        seen: RemoteCluster,
        program: bytes | str | os.PathLike[str] | Cid | ProgramSource,
        *,
        where: Sequence[Condition | str] = (),
        **spawn: Any,
    ) -> None:
        self._cluster = seen
        self._program = program
        self._where = where
        self._spawn = spawn
        self._failed_peers: list[str] = []
        self.process: RemoteProcess | None = None

    async def __call__(self) -> RemoteProcess:
        """Start the program on the best matching node.

        Raises:
            NoNodeError: no node matches.
            BrokenError: no matching node could be reached; the message says how each failed.
        """
        last = self.process
        if last is not None and isinstance(last.reason, NodeLost):
            self._record_failed_node(last.node.peer)
        left = matching(await self._cluster.nodes(), self._where)
        missing = await self._missing_data_fractions(left) if self._spawn.get("dirs") else {}
        failed: list[str] = []
        refusals: tuple[type[WetwareError], ...] = (BrokenError, LimitError)
        if self._spawn.get("serve") is not None:  # each node grants its own addresses
            refusals += (LocalError, RemoteError)  # without `serve`, every node would give the same refusal
        while left:
            fresh = [node for node in left if node.peer not in self._failed_peers]
            placed = self._cluster.placed()
            chosen = least_loaded(fresh, placed, missing) if fresh else min(left, key=self._failure_order)
            with self._cluster.starting(chosen.peer):
                try:
                    node = await self._cluster.at(chosen.peer)
                except (BrokenError, RemoteError) as error:
                    self._record_failure(failed, left, chosen, error)
                    continue
                try:
                    self.process = await node.spawn(self._program, **self._spawn)
                except refusals as error:
                    self._record_failure(failed, left, chosen, error)
                    continue
                if chosen.peer in self._failed_peers:
                    self._failed_peers.remove(chosen.peer)
                self._cluster.started(self.process)
                return self.process
        raise BrokenError(f"could not run on any of {len(failed)} nodes: {'; '.join(failed[:8])}")

    async def _missing_data_fractions(self, left: list[Candidate]) -> dict[str, float]:
        """Return the fraction of the program's files that each node lacks.

        Nodes that do not grant the program's volumes are removed from the candidates in `left`.

        Raises:
            NoNodeError: no node grants the volumes.
        """
        from wetware.client.sent_directories import hashed_directories, missing_data_fraction_on_node

        dirs = self._spawn["dirs"] = await hashed_directories(self._spawn["dirs"])
        asking = asyncio.Semaphore(MAX_CONCURRENT_QUERIES)

        async def query(peer: str) -> float | None:
            async with asking:
                try:
                    return await missing_data_fraction_on_node(dirs, await self._cluster.at(peer))
                except (BrokenError, RemoteError):
                    return 1.0  # the error resurfaces if a start is attempted there

        parts = await asyncio.gather(*(query(node.peer) for node in left))
        found = {node.peer: part for node, part in zip(left, parts, strict=True) if part is not None}
        left[:] = [node for node in left if node.peer in found]
        if not left:
            raise NoNodeError("no matching node grants the volumes that the program needs")
        return found

    def _record_failure(
        self, failed: list[str], left: list[Candidate], node: Candidate, error: WetwareError
    ) -> None:
        """Record why a node could not run the program."""
        failed.append(f"{node.peer}: {error}")
        left.remove(node)
        self._record_failed_node(node.peer)

    def _record_failed_node(self, peer: str) -> None:
        self._cluster.forget(peer)
        if peer in self._failed_peers:
            self._failed_peers.remove(peer)
        self._failed_peers.append(peer)

    def _failure_order(self, node: Candidate) -> int:
        """Return a sort key that puts first the node that failed longest ago."""
        return self._failed_peers.index(node.peer)


Roaming = FailoverSpawner
"""The former name of `FailoverSpawner`."""
Seen = RemoteCluster
"""The former name of `RemoteCluster`."""
