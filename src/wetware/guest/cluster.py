"""A guest's view of the cluster, through which it spawns children on other nodes."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Unpack

from wetware.guest.process import Process
from wetware.pool.failover import ClusterView, list_nodes
from wetware.spawn.lineage import printable

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.guest.session import ChildProgram, ChildSpec
    from wetware.pool.core.placement import Candidate
    from wetware.schema.cluster_capnp import View

    _Spawn = Callable[[str, ChildProgram, ChildSpec], Awaitable[Process]]

__all__ = ["GuestCluster"]


@dataclass(frozen=True, slots=True)
class _Node:
    peer: str
    _spawn: _Spawn

    async def spawn(self, program: ChildProgram = None, **spec: Unpack[ChildSpec]) -> Process:
        return await self._spawn(self.peer, program, spec)


class GuestCluster(ClusterView[Process]):
    """The nodes on which a guest can spawn. Get it from `Host.cluster`, and pass it to `FailoverSpawner`."""

    def __init__(self, view: View, spawn: _Spawn) -> None:
        super().__init__()
        self._view = view
        self._spawn = spawn
        self.names: dict[str, str] = {}  # by peer id, as of the last listing

    async def nodes(self) -> list[Candidate]:
        """Return all nodes of the cluster, each with its `peer`, `host` and `meta`."""
        nodes = await list_nodes(self._view)
        self.names = {node.peer: printable(name) for node in nodes for name in node.values("name")}
        return nodes

    async def at(self, peer: str) -> _Node:
        return _Node(peer, self._spawn)

    def peer_of(self, process: Process) -> str:
        return process.peer

    def was_lost(self, process: Process) -> bool:
        return process.reason is not None and process.reason.kind == "node_lost"
