"""The interface through which handles reach a cluster. `ClusterClient` implements it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol, TypeVar

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from wetware.capnp.rpc.vat import Connection
    from wetware.client.remote import RemoteNode
    from wetware.cluster.keys.identity import PeerId
    from wetware.pool.core.placement import Candidate
    from wetware.schema.cluster_capnp import View_Record
    from wetware.schema.core_capnp import Session

__all__ = ["FailoverClient"]

T = TypeVar("T")


class FailoverClient(Protocol):
    """A client that is logged in to one node, and fails over to another if that one is lost."""

    @property
    def session(self) -> Session:
        """The session on the current node."""

    @property
    def connection(self) -> Connection:
        """The connection to the current node."""

    @property
    def node(self) -> PeerId:
        """The current node."""

    @property
    def members(self) -> Sequence[Candidate]:
        """The latest result of `nodes`."""

    async def repeat(self, question: Callable[[RemoteNode], Awaitable[T]]) -> T:
        """Send an idempotent request to a node."""

    def watch_quorum(self) -> None:
        """From now on, leave a node that cannot serve the store."""

    async def has_left(self, connection: Connection) -> bool:
        """Leave the node of a connection if it has no quorum, and return whether another one is in use."""

    async def nodes(self) -> list[View_Record]:
        """Return the cluster's nodes."""

    async def reached(self) -> RemoteNode:
        """Return the connected node. After a lost connection, wait until another node is found."""

    def logins(self) -> dict[PeerId, tuple[Session, Connection]]:
        """Return the session and the connection of each node that is connected directly."""

    async def at(self, peer: PeerId | str) -> RemoteNode:
        """Return a node of the cluster."""
