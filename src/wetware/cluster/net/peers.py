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
6. A relay is used only if the direct path fails or is slow, and only until it works again. The loss of a
   relayed connection is not evidence about the node at its other end (`test_relaying.py`).

The named tests are in `tests/cluster/test_peers.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import weakref
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Final

from wetware.base.backoff import ExponentialBackoff
from wetware.base.uninterrupted import shield
from wetware.capnp.client import hook_of
from wetware.capnp.rpc.core.remote import ImportCap
from wetware.capnp.values import with_renewed_limit
from wetware.cluster.core.heartbeat import Reach
from wetware.cluster.core.messages import Left, Updated
from wetware.cluster.net.account_login import log_in
from wetware.cluster.net.addresses import address_of
from wetware.cluster.net.connection_checks import ConnectionChecks
from wetware.cluster.net.dial_pacer import DialPacer
from wetware.cluster.net.dialer import UnreachableError, dial, first_success, identify
from wetware.cluster.net.liveness import Liveness
from wetware.errors import BrokenError, ClosedError, LimitError, LocalError, WetwareError

if TYPE_CHECKING:
    import socket
    from collections.abc import Awaitable, Callable

    from wetware.capnp.client import Client
    from wetware.capnp.rpc.vat import Connection, Vat
    from wetware.cluster.keys.cluster_key import KeyRing
    from wetware.cluster.keys.identity import NodeKey, PeerId
    from wetware.cluster.net.addresses import Address
    from wetware.cluster.net.detour import Detour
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
DIRECT_TIMEOUT_SECONDS: Final = 2.0
"""The time after which a direct path counts as blocked. It allows for one lost SYN packet."""
_MAX_DIRECT_RETRY_SECONDS: Final = 60.0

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
        open_stream: opens a stream to a node without dialling it; None if this node uses no relays.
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
        self._detours: weakref.WeakKeyDictionary[Connection, bool] = weakref.WeakKeyDictionary()  # relayed?
        self._upgrades: set[asyncio.Task[None]] = set()
        self._seeds: dict[Address, PeerId] = {}
        self.open_stream: Callable[[PeerId], Awaitable[tuple[socket.socket, Detour] | None]] | None = None
        self._pacer = DialPacer()
        self._checks = ConnectionChecks()
        self.liveness = Liveness(
            self._dial_probe, lambda address: identify(address, key.peer, self.ring, ns), membership.core
        )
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
            return with_renewed_limit(found[1])
        try:
            async with asyncio.timeout(timeout):
                return await shield(self._start_dial(peer))
        except TimeoutError:
            where = ", ".join(map(str, self._membership.addresses(peer))) or "no known address"
            raise UnreachableError(f"could not reach {peer} within {timeout:g} s: tried {where}") from None

    def _start_dial(self, peer: PeerId) -> asyncio.Task[Session]:
        task = self._dials.get(peer)
        if task is None:
            task = asyncio.get_running_loop().create_task(self._dial(peer), name=f"dial {peer}")
            self._dials[peer] = task
            task.add_done_callback(lambda done: self._on_dial_finished(peer, done))
        return task

    def is_relayed(self, peer: PeerId) -> bool:
        """Return whether this node's session at `peer` passes through a third node."""
        return (connection := self.established(peer)) is not None and self._detours.get(connection, False)

    def established(self, peer: PeerId) -> Connection | None:
        """Return the open connection over which this node is logged in to `peer`, if there is one."""
        found = self._sessions.get(peer)
        return None if found is None or found[0].is_closed else found[0]

    def is_client(self, peer: PeerId, connection: Connection) -> bool:
        """Return whether the other end of a connection has introduced itself as a client, not as a node."""
        return self._connections.get(peer, {}).get(connection) == 0

    def is_member(self, peer: PeerId) -> bool:
        """Return whether the membership knows `peer`."""
        return self._membership.record(peer) is not None

    async def _dial(self, peer: PeerId) -> Session:
        await self._pacer.wait_turn()
        has_failed = asyncio.Event()

        async def directly() -> tuple[Connection, Session]:
            try:
                return await self._log_in_directly(peer, self._incoming_connection(peer))
            finally:
                has_failed.set()

        record = self._membership.record(peer)
        # A node that should be reachable gets more time, or an overloaded cluster would start to relay.
        delay = None
        if record and record.beat.reach is not Reach.RELAYED and not self._membership.is_relayed(peer):
            delay = DIRECT_TIMEOUT_SECONDS * (1 + record.beat.lag + self._membership.core.lag)
        try:
            connection, session = await first_success(
                [directly, lambda: self._log_in_by_detour(peer, has_failed)],
                lambda late: self._discard_late_session(*late),
                delay,
            )
        except UnreachableError as error:
            raise UnreachableError(f"cannot reach {peer}: {error}") from None
        self._use_session(peer, connection, session)
        return session

    def _use_session(self, peer: PeerId, connection: Connection, session: Session) -> None:
        if connection.is_closed:
            raise UnreachableError(f"cannot reach {peer}: it closed the connection after the login")
        self._sessions[peer] = connection, session
        if self._detours.get(connection):
            self._upgrades.add(task := asyncio.create_task(self._return_to_direct(peer, connection)))
            task.add_done_callback(self._upgrades.discard)
        elif connection not in self._detours and (
            instance := self._connections.get(peer, {}).get(connection)
        ):
            self.liveness.on_connected(peer, instance, self._membership.addresses(peer))

    def _addresses(self, peer: PeerId) -> list[Address]:
        # Without UDP, the membership never sees the public address of a seed that advertises another one.
        seeds = [address for address, found in self._seeds.items() if found == peer]
        return list(dict.fromkeys([*seeds, *self._membership.addresses(peer)]))

    async def _log_in_directly(self, peer: PeerId, existing: list[Connection]) -> tuple[Connection, Session]:
        ways = [partial(self._log_in_on_connection, connection) for connection in existing]
        ways += [partial(self._dial_and_log_in, peer, address) for address in self._addresses(peer)]
        return await first_success(ways, lambda late: self._discard_late_session(*late))

    async def _log_in_by_detour(self, peer: PeerId, give_up: asyncio.Event) -> tuple[Connection, Session]:
        """Try relays until `give_up` is set. Links may come back while a direct attempt waits in vain."""
        retry, problem = ExponentialBackoff(0.1, 0.5), ""
        while self.open_stream is not None and self.is_member(peer):
            try:
                if found := await self.open_stream(peer):
                    return await self._log_in_on_stream(peer, *found)
            except BrokenError as error:
                problem = str(error)
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(give_up.wait(), retry.wait())
                break
        raise UnreachableError(problem)

    async def _log_in_on_stream(
        self, peer: PeerId, stream: socket.socket, detour: Detour
    ) -> tuple[Connection, Session]:
        try:
            address = address_of(stream.getpeername())
        except OSError:
            stream.close()
            raise UnreachableError("the relayed stream was reset") from None
        secured = await dial(
            address, self._tls, self.ring, self._ns, instance=self._instance, expected=peer, stream=stream
        )
        return await self._log_in_on_outgoing(self.admit(secured, detour=detour))

    async def _return_to_direct(self, peer: PeerId, relayed: Connection) -> None:
        """Move a session to a direct connection when possible. Held capabilities keep the old one open."""
        retry = ExponentialBackoff(self._membership.core.settings.interval, _MAX_DIRECT_RETRY_SECONDS)
        while not relayed.is_closed:
            await asyncio.wait([relayed.link.closed], timeout=retry.wait())
            if self.established(peer) is not relayed:
                self._drop(relayed)
                continue
            existing = [each for each in self._incoming_connection(peer) if not self._detours.get(each)]
            with contextlib.suppress(WetwareError):
                self._use_session(peer, *await self._log_in_directly(peer, existing))

    def _incoming_connection(self, peer: PeerId) -> list[Connection]:
        """Return an existing incoming connection from a node, if any.

        Reusing that connection matters because the node may be unable to accept new ones.
        """
        record = self._membership.record(peer)
        found = self._connections.get(peer, {})
        if record is None:
            return []
        alive = [connection for connection, instance in found.items() if instance == record.beat.server]
        alive.sort(key=lambda connection: self._detours.get(connection, False))
        return [connection for connection in alive if not connection.is_closed][:1]

    async def _log_in_on_connection(self, connection: Connection) -> tuple[Connection, Session]:
        return connection, await log_in(connection, self._key)

    async def _dial_and_log_in(self, peer: PeerId, address: Address) -> tuple[Connection, Session]:
        secured = await dial(address, self._tls, self.ring, self._ns, instance=self._instance, expected=peer)
        connection = self.admit(secured)
        self.liveness.on_accepted(peer, secured.peer.instance, address)
        return await self._log_in_on_outgoing(connection)

    async def _log_in_on_outgoing(self, connection: Connection) -> tuple[Connection, Session]:
        self._outgoing_connections.add(connection)
        try:
            return connection, await log_in(connection, self._key)
        except BaseException:
            self._close_later_if_idle(connection)
            raise

    async def _dial_probe(self, peer: PeerId, address: Address) -> TlsConnection:
        # Without an instance id, the other node does not use this connection for its own calls.
        return await dial(address, self._tls, self.ring, self._ns, expected=peer)

    async def dial_directly(self, peer: PeerId) -> tuple[Address, TlsConnection]:
        """Open a new direct connection that neither node uses for sessions, or raise `UnreachableError`."""

        async def attempt(address: Address) -> tuple[Address, TlsConnection]:
            timeout = DIRECT_TIMEOUT_SECONDS * (1 + self._membership.core.lag)
            return address, await dial(
                address, self._tls, self.ring, self._ns, expected=peer, connect_timeout=timeout
            )

        await self._pacer.wait_turn()
        if self._closed:
            raise UnreachableError("this node has left the cluster")
        ways = [partial(attempt, address) for address in self._addresses(peer)]
        return await first_success(ways, lambda late: late[1].transport.abort())

    async def dial_problem(self, peer: PeerId) -> str:
        """Return why a new direct connection to a node fails, or "" if it succeeds."""
        try:
            _, secured = await self.dial_directly(peer)
        except WetwareError as error:
            return str(error)
        secured.transport.abort()
        return ""

    async def dial_seed(self, address: Address) -> TlsConnection:
        """Connect to any node at a configured address, and remember that address for the node."""
        secured = await dial(address, self._tls, self.ring, self._ns)
        self._seeds[address] = secured.peer.peer
        return secured

    def admit_link(self, secured: TlsConnection) -> Connection:
        """Start RPC for an outgoing relay link. Like a client's connection, it is never used for sessions."""
        return self.admit(replace(secured, peer=replace(secured.peer, instance=0)))

    def link_connection(self, peer: PeerId, capability: Client) -> Connection:
        """Return the connection over which `peer` serves its end of a relay link."""
        hook = hook_of(capability)
        for connection, instance in self._connections.get(peer, {}).items():
            is_origin = isinstance(hook, ImportCap) and hook.connection is connection.link.peer.connection
            if is_origin and not instance and connection not in self._detours:
                return connection
        raise LocalError("a relay link needs a direct connection of its own")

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

    def admit(self, secured: TlsConnection, *, detour: Detour | None = None) -> Connection:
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
        if detour is not None:
            self._detours[connection] = detour.is_relayed
            detour.on_link_lost.add(end := partial(connection.kill, "the link to the relay was lost"))
            connection.link.closed.add_done_callback(lambda _: detour.on_link_lost.discard(end))
        self.admitted(peer, connection, bool(secured.peer.instance))
        if secured.peer.instance:  # a client has none
            if detour is None:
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
        may_have_exited = connection not in self._detours and connection not in self._checks.aborted
        if instance not in connections.values() and may_have_exited:
            self.liveness.on_disconnected(peer, instance)
        if self._sessions.get(peer, (None, None))[0] is connection:
            del self._sessions[peer]
        if not connections:
            del self._connections[peer]
        if not self._closed and (instance or not self.is_member(peer)):  # links and probes close routinely
            if may_have_exited:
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
                if record is not None and instance not in (0, record.beat.server)
            ]
            for connection in stale:
                connection.kill("the node was restarted")

    def check_connections(self, peer: PeerId | None = None) -> None:
        """Abort the connections to a node (by default, to any node) that a change of address has broken."""
        for node in list(self._connections) if peer is None else [peer]:
            for connection, instance in list(self._connections.get(node, {}).items()):
                if instance:  # a client has none
                    self._checks.start(connection)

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
        tasks = [*self._dials.values(), *self._upgrades, *self.liveness.tasks]
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)
