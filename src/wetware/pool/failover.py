"""Failover: processes that can run on any node, and are restarted on another one if their node is lost.

    cluster = RemoteCluster(node)                       # the cluster, or in a guest: host.cluster
    worker = FailoverSpawner(cluster, "worker.wasm", where=["gpu=yes"])
    async with Supervisor([Child("worker", worker)]):   # or: process = await worker()
        ...

Invariants:

1. Each start re-reads the cluster view and picks the least loaded matching node. Processes that were or are
   being started through the same `ClusterView` count as load that the node has not published yet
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

import contextlib
import weakref
from abc import ABC, abstractmethod
from collections import Counter
from typing import TYPE_CHECKING, Any, Generic, Protocol, TypeVar

from wetware.errors import BrokenError, LimitError, LocalError, RemoteError, WetwareError
from wetware.pool.core.placement import Candidate, least_loaded, matching
from wetware.schema.cluster_capnp import View_Handler_Server

if TYPE_CHECKING:
    import os
    from collections.abc import Awaitable, Callable, Iterator, Sequence

    from wetware.pool.core.placement import Condition
    from wetware.schema.cluster_capnp import View, View_Record
    from wetware.services.blobs.program_source import ProgramSource
    from wetware.wasm.binary.cid import Cid

__all__ = ["ClusterView", "FailoverSpawner", "list_nodes"]


class _Placed(Protocol):
    @property
    def reason(self) -> object: ...


P = TypeVar("P", bound=_Placed)
P_co = TypeVar("P_co", covariant=True)


class _Node(Protocol[P_co]):
    @property
    def spawn(self) -> Callable[..., Awaitable[P_co]]: ...


class ClusterView(ABC, Generic[P]):
    """A client's or a guest's access to the nodes, and the processes that it has placed on them."""

    def __init__(self) -> None:
        self._started: weakref.WeakSet[P] = weakref.WeakSet()
        self._starting: Counter[str] = Counter()

    @abstractmethod
    async def nodes(self) -> list[Candidate]:
        """Return all nodes of the cluster."""

    @abstractmethod
    async def at(self, peer: str) -> _Node[P]:
        """Return the node with this peer id."""

    @abstractmethod
    def peer_of(self, process: P) -> str:
        """Return the peer id of a process's node."""

    @abstractmethod
    def was_lost(self, process: P) -> bool:
        """Return whether a process is known to have ended because its node was lost."""

    def forget(self, peer: str) -> None:
        """Drop the connection to a node, if this view has one."""

    async def missing_data_fractions(
        self, _left: list[Candidate], _spec: dict[str, Any], /
    ) -> dict[str, float]:
        """Return the fraction of a spawn's `dirs` that each node lacks, if this view can send files."""
        return {}

    @contextlib.contextmanager
    def starting(self, peer: str) -> Iterator[None]:
        """Add a process that is being started to a node's load, for the duration of the `with` block."""
        self._starting[peer] += 1
        try:
            yield
        finally:
            self._starting[peer] -= 1

    def started(self, process: P) -> None:
        """Count a process toward its node's load until the process ends."""
        self._started.add(process)

    def placed(self) -> Counter[str]:
        """Return the number of starting and running processes on each node, by peer id."""
        running = Counter(self.peer_of(process) for process in self._started if process.reason is None)
        return running + self._starting


async def list_nodes(view: View) -> list[Candidate]:
    """Return all nodes in a view."""
    collected = _RecordCollector()
    await view.iter(handler=collected, selector={"all": True}, constraints=[])
    return [Candidate.of_record(record) for record in collected.records]


class _RecordCollector(View_Handler_Server):
    __slots__ = ("records",)

    def __init__(self) -> None:
        self.records: list[View_Record] = []

    async def recv(self, *, record: View_Record, context: Any) -> None:
        self.records.append(record)


class FailoverSpawner(Generic[P]):
    """A callable that starts a program on the best matching node and returns the new process.

    Args:
        seen: the cluster: a `RemoteCluster`, or `host.cluster` in a guest.
        program: the program, as for `RemoteNode.spawn`, or for `Host.spawn` in a guest.
        where: the conditions that the node must meet (see `placement.Condition`).
        spawn: further arguments of that method.

    Attributes:
        process: the process that was started last.
    """

    def __init__(
        self,
        seen: ClusterView[P],
        program: bytes | str | os.PathLike[str] | Cid | ProgramSource | None,
        *,
        where: Sequence[Condition | str] = (),
        **spawn: Any,
    ) -> None:
        self._cluster = seen
        self._program = program
        self._where = [where] if isinstance(where, str) else where
        self._spawn = spawn
        self._failed_peers: list[str] = []
        self.process: P | None = None

    async def __call__(self) -> P:
        """Start the program on the best matching node.

        Raises:
            NoNodeError: no node matches.
            BrokenError: no matching node could be reached; the message says how each failed.
        """
        last = self.process
        if last is not None and self._cluster.was_lost(last):
            self._record_failed_node(self._cluster.peer_of(last))
        left = matching(await self._cluster.nodes(), self._where)
        missing = (
            await self._cluster.missing_data_fractions(left, self._spawn) if self._spawn.get("dirs") else {}
        )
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
