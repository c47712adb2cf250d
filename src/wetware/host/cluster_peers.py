"""The other nodes of the cluster, and the capabilities that each of them gives to this one."""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.base.versions import describe_outdated
from wetware.capnp.client import hook_of
from wetware.cluster.core.versions import is_outdated
from wetware.errors import RemoteError
from wetware.schema.peering_capnp import Peering
from wetware.schema.relay_capnp import Relay
from wetware.services.pubsub.relay import RELAY_GRANT

if TYPE_CHECKING:
    from wetware.capnp.hooks import Hook
    from wetware.cluster.core.policy import Policy
    from wetware.cluster.core.routing_table import Table
    from wetware.cluster.keys.identity import PeerId
    from wetware.cluster.net.liveness import Liveness
    from wetware.cluster.net.peers import Peers

__all__ = ["PEERING_GRANT", "ClusterPeers"]

PEERING_GRANT = "peering"
"""The name of the `Peering` capability in sessions and in policy grants."""


class ClusterPeers:
    """Provides access to the other nodes, over connections that all components of this node share.

    Args:
        me: this node.
        peers: this node's connections.
        members: all known nodes.
        policy: this node's policy.
    """

    def __init__(self, me: PeerId, peers: Peers, members: Table, policy: Policy) -> None:
        self.me = me
        self._peers = peers
        self._members = members
        self._policy = policy

    def is_accepted(self, peer: PeerId) -> bool:
        """Return whether work and requests may go to `peer`. Any holder of the cluster key can join."""
        return peer == self.me or (self._policy.accepts_node(peer) and not self.is_outdated(peer))

    def is_outdated(self, peer: PeerId) -> bool:
        """Return whether `peer` is a member from before the previous release."""
        return (record := self._members.get(peer)) is not None and is_outdated(record.beat)

    def check_version(self, peer: PeerId) -> None:
        """Raise `RemoteError` if `peer` is outdated."""
        if self.is_outdated(peer):
            raise RemoteError(describe_outdated([peer.text]))

    def check_accepted(self, peer: PeerId) -> None:
        """Raise `RemoteError` unless work and requests may go to `peer`."""
        self.check_version(peer)
        if not self.is_accepted(peer):
            raise RemoteError(
                f"{peer} is not accepted as a node, because the policy of {self.me} does not grant it "
                f"{PEERING_GRANT!r}: choose another node, or ask the operator to add this one"
            )

    @property
    def restricts_nodes(self) -> bool:
        """See `Policy.restricts_nodes`."""
        return self._policy.restricts_nodes

    @property
    def liveness(self) -> Liveness:
        """Finds out whether a node that does not respond has exited."""
        return self._peers.liveness

    def is_relayed(self, peer: PeerId) -> bool:
        """See `Peers.is_relayed`."""
        return self._peers.is_relayed(peer)

    async def dial_problem(self, peer: PeerId) -> str:
        """See `Peers.dial_problem`."""
        return await self._peers.dial_problem(peer)

    def peer_ids(self) -> list[PeerId]:
        """Return the ids of the other nodes that are accepted."""
        peers = (record.beat.peer for record in self._members)
        return [peer for peer in peers if peer != self.me and self.is_accepted(peer)]

    async def peering(self, peer: PeerId) -> Peering:
        """Return the node-to-node `Peering` capability that the node `peer` grants to this node.

        Raises:
            UnreachableError: the node cannot be reached; the message says what was tried.
            RemoteError: the node's policy does not grant `peering` to this one.
        """
        return Peering(await self._peer_capability(peer, PEERING_GRANT))

    async def relay(self, peer: PeerId) -> Relay:
        """Return the `Relay` for subscribing to another node's topics.

        Raises the same errors as `peering`.
        """
        return Relay(await self._peer_capability(peer, RELAY_GRANT))

    async def _peer_capability(self, peer: PeerId, name: str) -> Hook | None:
        self.check_version(peer)
        session = await self._peers.session(peer)
        for extra in session.extra:
            if extra.name == name:
                return hook_of(extra.client)
        raise RemoteError(
            f"{peer} does not accept {self.me} as a node: "
            f"the remote node's policy must grant {name!r} to this node"
        )
