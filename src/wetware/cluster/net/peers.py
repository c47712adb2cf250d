"""Connections to other nodes: one per node, opened on first use and shared.

Invariants:

1. Only one connection to a node is dialled at a time, and all waiting callers get the same session
   (test_concurrent_sessions_share_one_connection). An incoming connection is used as well, since reachability
   may be one-way (test_node_that_cannot_be_dialed_is_reached_over_the_connection_that_it_opened). If both
   nodes dial at once, there are two connections. A redundant outgoing one is closed after a delay, unless the
   other node uses it for its own session (test_duplicate_connection_stays_open_if_the_peer_uses_it).
2. A lost connection is reported immediately to the membership, which probes the node, and to the subscribers
   of `on_lost` (test_lost_connection_is_reported_on_both_ends).
3. When the membership removes a node, its connections are aborted, so that calls fail immediately instead of
   waiting for a TCP timeout (test_connection_to_a_dead_node_is_closed). When a node restarts, connections to
   its earlier run are aborted (test_old_connections_to_a_node_are_closed_when_it_restarts). A node that
   leaves gracefully closes its own connections after reporting its processes' exits
   (test_process_ends_with_the_reason_shutdown_when_its_node_stops_gracefully).
4. A caller waits no longer than its timeout, and the error lists what was tried.
5. One key can hold at most `MAX_CONNECTIONS_PER_PEER` connections to this node.

The named tests are in `tests/cluster/test_peers.py`.
"""

from __future__ import annotations

import asyncio
import logging
import weakref
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.cluster.core.messages import Left, Updated
from wetware.cluster.net.account_login import log_in
from wetware.cluster.net.dial_pacer import DialPacer
from wetware.cluster.net.dialer import UnreachableError, WrongPeerError, dial
from wetware.cluster.net.happy_eyeballs import race
from wetware.cluster.net.liveness import Liveness
from wetware.errors import BrokenError, ClosedError, LimitError, LocalError, WetwareError

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.capnp.rpc.vat import Connection, Vat
    from wetware.cluster.keys.cluster_key import KeyRing
    from wetware.cluster.keys.identity import NodeKey, PeerId
    from wetware.cluster.net.addresses import Address
    from wetware.cluster.net.membership import Event, Membership
    from wetware.cluster.net.secure_connection import TlsConnection
    from wetware.cluster.net.tls import Tls
    from wetware.schema.core_capnp import Session

__all__ = ["DEFAULT_TIMEOUT_SECONDS", "MAX_CONNECTIONS_PER_PEER", "Peers"]

DEFAULT_TIMEOUT_SECONDS: Final = 15.0
MAX_CONNECTIONS_PER_PEER: Final = 1024
REDUNDANT_CONNECTION_SECONDS: Final = 5.0
"""How long a redundant connection is kept, in seconds, in case the other node uses it."""
LEAVE_GRACE_SECONDS: Final = 2.0
"""The grace period in seconds for a leaving node to report its processes' exits."""

log: Final = logging.getLogger("wetware.cluster")


class Peers:
    """Manages a node's connections to the other nodes.

    Args:
        vat: the RPC endpoint that creates the connections, and offers this node's login capability (its
            terminal) on them.
        key: the key of this node, which is also the account that it logs in with.
        tls: the TLS contexts of this key.
        instance: the random id of this run of the node.
        ring: the keys of the cluster.
        ns: the namespace.
        membership: the membership, which knows the addresses of nodes, and whether they are alive.

    Attributes:
        ring: the keys of the cluster.
        liveness: finds out whether a node that does not respond has exited.
        connected: called with each new connection to a node, and the connection's name.
        admitted: called with each new connection, and whether its peer is a node rather than a client.
    """

    def __init__(
        self,
        vat: Vat,
        key: NodeKey,
        tls: Tls,
        instance: int,
        ring: KeyRing,
        ns: str,
        membership: Membership,
    ) -> None:
        self._vat = vat
        self._key = key
        self._tls = tls
        self._instance = instance
        self.ring = ring
        self._ns = ns
        self._membership = membership
        self._connections: dict[PeerId, dict[Connection, int]] = {}  # values are the peer's instance ids
        self._sessions: dict[PeerId, tuple[Connection, Session]] = {}
        self._outgoing_connections: weakref.WeakSet[Connection] = weakref.WeakSet()
        self._dials: dict[PeerId, asyncio.Task[Session]] = {}
        self._pacer = DialPacer()
        self.liveness = Liveness(self._dial_probe)
        self._lost_callbacks: dict[int, Callable[[PeerId, str], None]] = {}
        self._closed = False
        self.connected: Callable[[PeerId, bytes, Connection], None] = lambda *_: None
        self.admitted: Callable[[PeerId, Connection, bool], None] = lambda *_: None
        self._unsubscribe = membership.subscribe(self._on_membership_event)

    async def session(self, peer: PeerId, *, timeout: float = DEFAULT_TIMEOUT_SECONDS) -> Session:  # noqa: ASYNC109 - the error lists what was tried
        """Return this node's session at another node, connecting if necessary.

        Args:
            peer: the node.
            timeout: seconds to wait.

        Raises:
            UnreachableError: the node cannot be reached; the message says what was tried.
            RemoteError: the node rejected this one.
            LocalError: the peer is this node itself.
        """
        if self._closed:
            raise ClosedError("this node has left the cluster")
        if peer == self._key.peer:
            raise LocalError("a node cannot connect to itself")
        found = self._sessions.get(peer)
        if found is not None and not found[0].is_closed:
            return found[1]
        task = self._dials.get(peer)
        if task is None:
            task = asyncio.get_running_loop().create_task(self._dial(peer), name=f"dial {peer}")
            self._dials[peer] = task
            task.add_done_callback(lambda done: self._on_dial_finished(peer, done))
        try:
            async with asyncio.timeout(timeout):
                return await asyncio.shield(task)
        except TimeoutError:
            where = ", ".join(map(str, self._membership.addresses(peer))) or "no known address"
            raise UnreachableError(f"could not reach {peer} within {timeout:g} s: tried {where}") from None

    def established(self, peer: PeerId) -> Connection | None:
        """Return the open connection over which this node is logged in to `peer`, if there is one."""
        found = self._sessions.get(peer)
        return None if found is None or found[0].is_closed else found[0]

    def is_member(self, peer: PeerId) -> bool:
        """Return whether the membership knows `peer`."""
        return self._membership.record(peer) is not None

    async def _dial(self, peer: PeerId) -> Session:
        await self._pacer.wait_turn()
        tried: list[str] = []
        ways = [
            partial(self._log_in_on_connection, connection) for connection in self._incoming_connection(peer)
        ]
        ways += [
            partial(self._dial_and_log_in, peer, address) for address in self._membership.addresses(peer)
        ]
        denied: list[WetwareError] = []

        def failed(error: WetwareError) -> None:
            tried.append(str(error))
            if not isinstance(error, BrokenError | WrongPeerError):
                denied.append(error)

        found = await race(ways, discard=lambda late: self._discard_late_session(*late), failed=failed)
        if found is not None:
            connection, session = found
            if not connection.is_closed:
                self._sessions[peer] = found
                if instance := self._connections.get(peer, {}).get(connection):
                    self.liveness.on_connected(peer, instance, self._membership.addresses(peer))
                return session
            tried.append(f"{peer} closed the connection after the login")
        if denied:
            raise denied[0]
        raise UnreachableError(f"cannot reach {peer}: {'; '.join(tried) or 'no known address'}")

    def _incoming_connection(self, peer: PeerId) -> list[Connection]:
        """Return an existing incoming connection from a node, if any.

        Reusing that connection matters because the node may be unable to accept new ones.
        """
        record = self._membership.record(peer)
        found = self._connections.get(peer, {})
        if record is None:
            return []
        alive = [connection for connection, instance in found.items() if instance == record.beat.server]
        return [connection for connection in alive if not connection.is_closed][:1]

    async def _log_in_on_connection(self, connection: Connection) -> tuple[Connection, Session]:
        return connection, await log_in(connection, self._key)

    async def _dial_and_log_in(self, peer: PeerId, address: Address) -> tuple[Connection, Session]:
        secured = await dial(address, self._tls, self.ring, self._ns, instance=self._instance, expected=peer)
        connection = self.admit(secured)
        self._outgoing_connections.add(connection)
        try:
            return connection, await log_in(connection, self._key)
        except BaseException:
            self._close_later_if_idle(connection)
            raise

    async def _dial_probe(self, peer: PeerId, address: Address) -> TlsConnection:
        # Without an instance id, the other node does not use this connection for its own calls.
        return await dial(address, self._tls, self.ring, self._ns, expected=peer)

    def _discard_late_session(self, connection: Connection, _session: Session) -> None:
        """Discard a session from a connection attempt that finished after another attempt had succeeded.

        If this node opened the connection, it is closed later unless it is in use by then.
        """
        if connection in self._outgoing_connections:
            self._close_later_if_idle(connection)

    def _close_later_if_idle(self, connection: Connection) -> None:
        """Close a connection after a delay, unless it is in use by then."""
        asyncio.get_running_loop().call_later(REDUNDANT_CONNECTION_SECONDS, self._drop, connection)

    def _drop(self, connection: Connection) -> None:
        if connection.is_idle and not connection.is_closed:
            for peer, connections in list(self._connections.items()):
                if (
                    connections.pop(connection, None) is not None and not connections
                ):  # this is not reported as a loss
                    del self._connections[peer]
            connection.kill("closing a redundant connection")

    def _on_dial_finished(self, peer: PeerId, task: asyncio.Task[Session]) -> None:
        del self._dials[peer]
        if not task.cancelled():
            task.exception()  # waiting callers already have it; asyncio would log it as never retrieved

    def admit(self, secured: TlsConnection) -> Connection:
        """Start Cap'n Proto RPC on a secured connection, incoming or outgoing.

        Raises:
            BrokenError: the connection was lost meanwhile.
            LimitError: there are too many connections.
        """
        peer = secured.peer.peer
        if (
            len(self._vat.connections) >= self._vat.max_connections
            or len(self._connections.get(peer, ())) >= MAX_CONNECTIONS_PER_PEER
        ):
            secured.transport.abort()
            raise LimitError(
                f"cannot accept a connection from {peer}: too many connections", limit="connections"
            )
        connection = self._vat.connect_transport(secured.transport)
        self._connections.setdefault(peer, {})[connection] = secured.peer.instance
        connection.link.closed.add_done_callback(lambda _: self._on_connection_closed(peer, connection))
        self.admitted(peer, connection, bool(secured.peer.instance))
        if secured.peer.instance:  # a client has none
            self.liveness.on_connected(peer, secured.peer.instance, self._membership.addresses(peer))
            self.connected(peer, secured.name, connection)
        return connection

    # --- loss ---
    def on_lost(self, callback: Callable[[PeerId, str], None]) -> Callable[[], None]:
        """Call `callback(peer, why)` when a connection to a node is lost, or the node is gone.

        The callback runs immediately, on the event loop. Returns a function that unsubscribes.
        """
        number = max(self._lost_callbacks, default=0) + 1
        self._lost_callbacks[number] = callback

        def unsubscribe() -> None:
            self._lost_callbacks.pop(number, None)

        return unsubscribe

    def _on_connection_closed(self, peer: PeerId, connection: Connection) -> None:
        connections = self._connections.get(peer)
        if connections is None or connection not in connections:
            return  # aborted by this side, and already reported
        instance = connections.pop(connection)
        if instance not in connections.values():
            self.liveness.on_disconnected(peer, instance)
        if self._sessions.get(peer, (None, None))[0] is connection:
            del self._sessions[peer]
        if not connections:
            del self._connections[peer]
        if not self._closed:
            self._membership.connection_lost(peer)
            self._notify_peer_lost(peer, "the connection was lost")

    def _on_membership_event(self, event: Event) -> None:
        if isinstance(event, Left) and event.why == "left":
            # The node still has to report its processes' exits, and then closes the connections itself.
            self._sessions.pop(event.peer, None)
            loop = asyncio.get_running_loop()
            for connection, instance in self._connections.pop(event.peer, {}).items():
                self.liveness.on_disconnected(event.peer, instance)
                loop.call_later(LEAVE_GRACE_SECONDS, connection.kill, "the node has left")
            self._notify_peer_lost(event.peer, "the node has left")
        elif isinstance(event, Left):
            why = {"dead": "the node is dead", "expired": "the node stopped sending heartbeats"}
            self.abort_connections(event.peer, why[event.why])
        elif isinstance(event, Updated) and event.restarted:
            record = self._membership.record(event.peer)
            stale = [
                connection
                for connection, instance in self._connections.get(event.peer, {}).items()
                if record is not None and instance != record.beat.server
            ]
            for connection in stale:
                connection.kill("the node was restarted")

    def abort_connections(self, peer: PeerId, why: str) -> None:
        """Abort all connections to a node."""
        self._sessions.pop(peer, None)
        for connection in self._connections.pop(peer, {}):
            connection.kill(why)
        self._notify_peer_lost(peer, why)

    def _notify_peer_lost(self, peer: PeerId, why: str) -> None:
        for callback in list(self._lost_callbacks.values()):
            try:
                callback(peer, why)
            except Exception:
                log.exception("a callback for a lost node failed")

    async def close(self) -> None:
        """Stop opening new connections. Existing connections are closed by the RPC layer (the vat)."""
        self._closed = True
        self._unsubscribe()
        tasks = list(self._dials.values())
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)
