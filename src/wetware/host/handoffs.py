"""A node's access rules and connections for passing a capability directly between nodes (a handoff).

Invariants:

1. A capability is transferable only if it leads to an object of a program on this node, to an object of the
   application that embeds the node, or to a built-in object whose class sets `HANDOFF`. So sessions and
   their services, executors, processes and leases are always proxied.
2. The policy decides at both ends. A recipient must be a node that may log in at the host. A giver must be
   allowed to log in at both, and must not be a tenant: tenants get no use of the connections between nodes.
3. Revoking an account on the host ends everything that it has handed off, including later handoffs and
   capabilities obtained through them. Revoking it on a recipient ends the references that it delivered there.
4. Connecting to a host is bounded in time. After a failure, handoffs from that host fall back at once for a
   while, so that an unreachable node does not delay every capability.

Tests: `tests/host/test_handoff.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
import weakref
from typing import TYPE_CHECKING, Final

from wetware.capnp.client import hook_of
from wetware.capnp.rpc.core.capability import BrokenCap, Cap
from wetware.capnp.rpc.core.local import LocalCap
from wetware.capnp.rpc.core.promise import PromiseCap
from wetware.capnp.rpc.core.remote import ImportCap
from wetware.capnp.rpc.delegations import Delegations
from wetware.capnp.rpc.exceptions import DisconnectedError
from wetware.capnp.rpc.giver_network import GiverOnlyNetwork
from wetware.capnp.rpc.membrane import unwrap_membranes
from wetware.capnp.rpc.transport import StreamLink
from wetware.capnp.server_base import ServerBase
from wetware.cluster.keys.identity import PeerId
from wetware.errors import WetwareError
from wetware.host.guest_connection import GUEST_CONNECTION_OPTIONS

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.capnp.client import Client
    from wetware.capnp.rpc.core.connection import Connection as Tables
    from wetware.capnp.rpc.vat import Connection
    from wetware.cluster.core.policy import Grant, Policy
    from wetware.cluster.net.peers import Peers
    from wetware.schema.process_capnp import Process

__all__ = ["NodeHandoffs", "fetch_export", "fetch_export_by_handoff"]

CONNECT_TIMEOUT_SECONDS: Final = 3.0
RETRY_INTERVAL_SECONDS: Final = 10.0
"""How long to wait after a failed connection attempt before dialling the same host for another handoff."""


class NodeHandoffs(GiverOnlyNetwork):
    """A node's `Network` for three-party handoff, in which a capability is passed between nodes.

    The node can take each role: the giver passes the capability on, the host serves its object, and the
    recipient then connects directly to the host.

    Args:
        me: this node.
        policy: the login policy, which may change.
    """

    def __init__(self, me: PeerId, policy: Policy) -> None:
        super().__init__(me.binary)
        self._policy = policy
        self._peers: Peers | None = None
        self._delegations = Delegations()
        self._givers: weakref.WeakKeyDictionary[ImportCap, bytes] = weakref.WeakKeyDictionary()
        self._retry_at: dict[PeerId, float] = {}
        self._dials: set[asyncio.Task[None]] = set()

    def join(self, peers: Peers) -> None:
        """Join a cluster, and enable handoffs on every connection that this node makes or accepts later."""
        self._peers = peers
        peers.admitted = self._on_peer_admitted

    def _on_peer_admitted(self, peer: PeerId, connection: Connection, is_node: bool) -> None:
        self.attach(connection, peer.binary, peer_accepts=is_node)
        if not is_node and isinstance(connection.link, StreamLink):
            # Otherwise the holder of a proxied capability could not tell whose departure broke it.
            connection.link.peer_name = f"the client {peer}, which served or proxied this capability,"

    async def close(self) -> None:
        """Stop opening connections to the nodes that host handed-off capabilities."""
        self._peers = None
        for task in self._dials:
            task.cancel()
        await asyncio.gather(*self._dials, return_exceptions=True)

    # --- authority ---
    def allows_giver(self, giver: bytes) -> bool:
        """Return whether an account may hand off capabilities. Tenants and denied accounts may not."""
        grant = self._grant_of_account(giver)
        return grant is not None and (not grant.tenant or "exec" in grant)

    def allows_recipient(self, recipient: bytes) -> bool:
        """Return whether another node may log in to this node."""
        return self._grant_of_account(recipient) is not None

    def _grant_of_account(self, account: bytes) -> Grant | None:
        peer = _peer_id(account)
        return None if peer is None else self._policy.grant_of(peer)

    def is_transferable(self, cap: Cap) -> bool:
        """Return whether `cap` may be handed off to another node.

        Any wrappers (membranes) around the capability still apply to the recipient.
        """
        end = unwrap_membranes(cap)
        if isinstance(end, LocalCap):
            kind: type = type(end.server)
            return _class_allows_handoff(kind)
        if not isinstance(end, ImportCap) or end.connection is None:
            return False
        # All connections of programs share this object. Anything else is a proxy, whose own host decides.
        return end.connection.limits is GUEST_CONNECTION_OPTIONS.limits or end.transferable

    def delegate(self, cap: Cap, giver: bytes) -> Cap | None:
        """Return a proxy for `cap` that stops working when the account `giver` is revoked.

        Return None if the maximum number of proxies has been reached.
        """
        return self._delegations.delegate(cap, giver)

    def on_handoff_accepted(self, cap: Cap, giver: bytes) -> None:
        """Record which account handed off an imported capability, so that `revoke` can find it."""
        if isinstance(cap, ImportCap):
            self._givers[cap] = giver

    def revoke(self, account: PeerId, reason: str) -> None:
        """Revoke the capabilities that an account has handed off from this node or to this node."""
        self._delegations.revoke(account.binary, reason)
        for cap in [cap for cap, giver in self._givers.items() if giver == account.binary]:
            del self._givers[cap]
            cap.resume(BrokenCap(DisconnectedError(reason)))
            if cap.connection is not None:
                # Otherwise the host would keep the object, and a later handoff would get this broken import.
                cap.connection.imports.release(cap.entry)

    # --- reconnection ---
    def is_resumable(self, cap: Cap) -> bool:
        """Return whether a handed-off local object is kept for its recipient after a disconnection."""
        end = unwrap_membranes(cap)
        return (
            isinstance(end, LocalCap)
            and cap in self._delegations
            and self.is_transferable(end)
            # An object that watches its holders, such as a channel, must learn at once that one is lost.
            and type(end.server).released is ServerBase.released
        )

    def on_import_resumed(self, old: ImportCap) -> None:
        """Record that the import which replaced `old` after a reconnection has the same giver as `old`."""
        if (giver := self._givers.get(old)) is not None:
            self.on_handoff_accepted(old.resolved(), giver)

    # --- reaching a host ---
    def connect(self, host: bytes, done: Callable[[Tables | None], None]) -> None:
        """Call `done` with this node's logged-in connection to `host`, or with None if there is none."""
        peer, peers, loop = _peer_id(host), self._peers, asyncio.get_running_loop()
        if peer is None or peers is None:
            done(None)
        elif (connection := peers.established(peer)) is not None:
            done(connection.link.peer.connection)
        elif not peers.is_member(peer) or loop.time() < self._retry_at.get(peer, 0.0):
            done(None)
        else:
            task = loop.create_task(self._dial(peers, peer, done), name=f"handoff from {peer}")
            self._dials.add(task)
            task.add_done_callback(self._dials.discard)

    async def _dial(self, peers: Peers, peer: PeerId, done: Callable[[Tables | None], None]) -> None:
        with contextlib.suppress(WetwareError):
            await peers.session(peer, timeout=CONNECT_TIMEOUT_SECONDS)
        connection = peers.established(peer)
        if connection is None:
            now = asyncio.get_running_loop().time()
            self._retry_at = {known: time for known, time in self._retry_at.items() if time > now}
            self._retry_at[peer] = now + RETRY_INTERVAL_SECONDS
        done(None if connection is None else connection.link.peer.connection)


@functools.lru_cache(maxsize=1024)
def _peer_id(binary: bytes) -> PeerId | None:
    try:
        return PeerId(binary)
    except WetwareError:
        return None


@functools.lru_cache(maxsize=1024)
def _class_allows_handoff(kind: type[ServerBase]) -> bool:
    """Return whether instances of a server class may be handed off to other nodes.

    The class attribute `HANDOFF` decides. If it is not set, handoff is allowed except for wetware's built-in
    classes and their subclasses.
    """
    if kind.HANDOFF is not None:
        return kind.HANDOFF
    return not any(
        base.__module__.startswith("wetware.")
        and not base.__module__.startswith(("wetware.capnp.", "wetware.schema."))
        for base in kind.__mro__
    )


async def fetch_export_by_handoff(process: Process, host: bytes) -> Client | None:
    """Obtain a process's exported capability through a three-party handoff.

    The handoff is made by the peer that provided the `process` capability.

    Returns:
        The capability if it is now connected directly to `host`. Otherwise None, for example if one of the
            nodes cannot reach the other.
    """
    holder = _peer_hosting(process)
    if holder is None or holder == host:
        return None
    try:
        offered = await fetch_export(process)
    except WetwareError:
        return None
    return offered if _peer_hosting(offered) == host else None


async def fetch_export(process: Process) -> Client:
    """Ask a process for its exported capability, and wait for a handoff of it, if there is one."""
    offered = (await process.bootstrap()).capability
    hook = hook_of(offered)
    if hook is not None and isinstance(pending := hook.resolved(), PromiseCap):
        ended = asyncio.Event()
        pending.watch(asyncio.Event.set, ended)
        await ended.wait()
    return offered


def _peer_hosting(client: Client) -> bytes | None:
    """Return the id of the node or client that receives a capability's calls, or None if there is none."""
    hook = hook_of(client)
    end = None if hook is None else hook.resolved()
    if not isinstance(end, Cap) or end.connection is None or end.connection.handoff is None:
        return None
    return end.connection.handoff.peer
