"""Restores the capabilities between programs on two nodes after the nodes reconnect.

Invariants:
1. When a connection to another node closes, this node retains the capabilities that its own programs had
   exported over it, for `RETENTION_SECONDS`. Other capabilities, such as processes, are released.
2. The importing node reconnects with exponential backoff, requests the capabilities that are still in use,
   and redirects its existing references to them.
3. An in-flight call fails with an unknown outcome; nothing is sent twice. Further calls fail immediately
   until the nodes have reconnected.
4. The capabilities of a program that has exited are reported as ended.
5. Only the node that held the capabilities can get them back: they are stored under its key and the
   connection's name.
6. Retention does not hold back the values of a program's channel: unacknowledged ones are rejected at once.
7. A lease is retained too, but only for its own duration, and until the other node has it back or has exited.

Tested in `tests/host/test_resumption.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from functools import partial
from typing import TYPE_CHECKING, Any, Final, cast

from wetware.base.backoff import ExponentialBackoff
from wetware.capnp.client import Client, hook_of
from wetware.capnp.rpc.core.capability import BrokenCap, Cap
from wetware.capnp.rpc.core.local import LocalCap
from wetware.capnp.rpc.core.remote import ImportCap
from wetware.capnp.rpc.exceptions import DisconnectedError
from wetware.errors import BrokenError, WetwareError
from wetware.host.leased_server import LeasedServer
from wetware.schema.channel_capnp import Delivery
from wetware.services.capstore.liveness import final_target, is_lost

if TYPE_CHECKING:
    import weakref
    from collections.abc import Iterable, Sequence

    from wetware.capnp.rpc.core.connection import Connection as Tables
    from wetware.capnp.rpc.vat import Connection, Vat
    from wetware.cluster.keys.identity import PeerId
    from wetware.cluster.net.liveness import Liveness
    from wetware.host.cluster_peers import ClusterPeers
    from wetware.host.guest_sessions import TaskStarter
    from wetware.host.handoffs import NodeHandoffs

__all__ = ["RETENTION_SECONDS", "Resumption"]

RETENTION_SECONDS: Final = 300.0
"""How long two nodes can be disconnected and still resume."""
RETENTION_AFTER_RESUME_SECONDS: Final = 30.0
"""How long capabilities are retained after being handed back, in case that response is lost too."""
SWEEP_INTERVAL_SECONDS: Final = 5.0
"""How often to drop capabilities that are no longer needed."""
LEASE_CHECK_SECONDS: Final = 0.5
MAX_LOST_CONNECTIONS: Final = 8
"""The maximum number of lost connections per node for which capabilities are retained."""


class _RetainedExports:
    """The capabilities that programs had exported over a connection before that connection closed.

    Attributes:
        held: the capabilities by export id; None if the program has exited since.
        until: the event loop time at which the capabilities expire.
    """

    __slots__ = ("held", "until")

    def __init__(self, held: dict[int, Client | None], until: float) -> None:
        self.held = held
        self.until = until


def _reject_deliveries(retained: Iterable[Client | None]) -> None:
    """Return the values that a lost node has not acknowledged to the channels that programs host.

    Capabilities carry no type, so each one gets the call. Other objects respond with `unimplemented`.
    """
    for client in retained:
        if client is not None and isinstance(end := final_target(client), ImportCap):
            Delivery(end).reject()


def _exported_leases(exported: dict[int, Cap]) -> dict[int, tuple[Client, float]]:
    """Select the leases, each with the time at which it expires if its holder stays unreachable."""
    now = asyncio.get_running_loop().time()
    return {
        number: (Client(cap), now + end.server.seconds)
        for number, cap in exported.items()
        if isinstance(end := final_target(Client(cap)), LocalCap) and isinstance(end.server, LeasedServer)
    }


class Resumption:
    """Restores capabilities after a lost connection to another node, both as exporter and as importer.

    Args:
        programs: the RPC endpoint (vat) that holds the connections of this node's programs.
        run: runs a background task of the node.
    """

    def __init__(self, programs: Vat, run: TaskStarter) -> None:
        self.handoffs: NodeHandoffs | None = None
        self._programs = programs
        self._run = run
        self._cluster_peers: ClusterPeers | None = None
        self._open: dict[tuple[PeerId, bytes], Connection] = {}  # by peer and connection name
        self._retained: dict[tuple[PeerId, bytes], _RetainedExports] = {}  # oldest first
        self._leases: dict[tuple[PeerId, bytes], dict[int, tuple[Client, float]]] = {}  # with their expiry
        self._timer: asyncio.TimerHandle | None = None

    def join(self, cluster_peers: ClusterPeers | None) -> None:
        """Set the other nodes of the cluster. Pass None when this node leaves the cluster."""
        self._cluster_peers = cluster_peers
        if cluster_peers is None:
            self._retained.clear()
            self._leases.clear()
            if self._timer is not None:
                self._timer.cancel()
                self._timer = None

    def watch(self, peer: PeerId, name: bytes, connection: Connection) -> None:
        """Register a new connection to another node."""
        self._open[peer, name] = connection
        connection.link.peer.connection.ending = partial(self._on_connection_closing, peer, name)

    def _on_connection_closing(self, peer: PeerId, name: bytes, tables: Tables) -> None:
        """Retain the capabilities of a closing connection, before its capability tables are cleared."""
        del self._open[peer, name]
        if self._cluster_peers is None:
            return
        exported = {number: export.cap for number, export in tables.exports.entries.items()}
        if given := self._program_exports(exported):
            for old in [known for known in self._retained if known[0] == peer][: 1 - MAX_LOST_CONNECTIONS]:
                del self._retained[old]
            self._retained[peer, name] = _RetainedExports(
                given, asyncio.get_running_loop().time() + RETENTION_SECONDS
            )
            self._sweep_later()
            # Deferred until the connection's pending receives are cancelled, or they would take the values.
            asyncio.get_running_loop().call_soon(_reject_deliveries, list(given.values()))
        if leases := _exported_leases(exported):
            self._leases[peer, name] = leases
            self._run(partial(self._expire_leases, peer, name, self._cluster_peers.liveness))
        held = {
            number: cast("weakref.ref[ImportCap]", entry.cap)
            for number, entry in tables.imports.entries.items()
            if entry.cap is not None and isinstance(entry.cap(), ImportCap)
        }
        if held:
            self._run(partial(self._resume_imports, peer, name, held))

    def _program_exports(self, exported: dict[int, Cap]) -> dict[int, Client | None]:
        """Select the exported capabilities that belong to this node's programs."""
        limits = self._programs.options.limits  # identifies programs' connections, even closed ones
        clients = {number: Client(cap) for number, cap in exported.items()}
        return {
            number: None if is_lost(client) else client
            for number, client in clients.items()
            if (
                isinstance(end := final_target(client), ImportCap)
                and getattr(end.connection, "limits", None) is limits
            )
            or (self.handoffs is not None and self.handoffs.is_resumable(exported[number]))
        }

    # --- the importing side ---
    async def _resume_imports(
        self, peer: PeerId, name: bytes, held: dict[int, weakref.ref[ImportCap]]
    ) -> None:
        """Reconnect to a node, and request again the imported capabilities that this node still uses."""
        loop = asyncio.get_running_loop()
        end, backoff = loop.time() + RETENTION_SECONDS, ExponentialBackoff(0.05, 5.0)
        while loop.time() < end:
            await asyncio.sleep(backoff.wait())
            wanted = [number for number, cap in held.items() if cap() is not None]
            if not wanted or self._cluster_peers is None:
                return
            try:
                peering = await self._cluster_peers.peering(peer)
                found = (await peering.resume(connection=name, held=wanted)).found
            except BrokenError:
                continue
            except WetwareError:  # the node does not support resumption, or denies this one
                return
            for number, one in zip(wanted, found, strict=False):
                cap = held[number]()
                if cap is None or cap.target is not None:  # a capability that was revoked stays broken
                    continue
                if one.which == "capability" and one.capability:
                    cap.resume(cast("Cap", hook_of(one.capability)))
                    if self.handoffs is not None:
                        self.handoffs.on_import_resumed(cap)
                elif one.which == "ended":
                    cap.resume(
                        BrokenCap(DisconnectedError("the program that offered this capability has ended"))
                    )
            return

    # --- the exporting side ---
    async def _expire_leases(self, peer: PeerId, name: bytes, liveness: Liveness) -> None:
        """Drop the leases of a lost connection when their time is up, or when the other node has exited."""
        key, instance, has_exited = (peer, name), liveness.instance(peer), False
        while self._leases.get(key) and not has_exited:
            now = asyncio.get_running_loop().time()
            self._leases[key] = {number: each for number, each in self._leases[key].items() if now < each[1]}
            await asyncio.sleep(LEASE_CHECK_SECONDS)
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(2 * LEASE_CHECK_SECONDS):
                    has_exited = await liveness.has_exited(peer.text, instance)
            has_exited = has_exited or 0 != instance != liveness.instance(peer)  # it has restarted
        self._leases.pop(key, None)

    def resume_exports(self, peer: PeerId, name: bytes, numbers: Iterable[int]) -> Sequence[Any]:
        """Return the capabilities that `peer` had imported before its connection was lost.

        The result has the format of the `Peering.resume` response.
        """
        connection = self._open.get((peer, name))
        if connection is not None:  # this end has not noticed the loss yet
            connection.kill("the other node has lost this connection")
        # From now on, only the new connection holds the leases, so that releasing one ends it at once.
        leases: dict[int, Client | None] = {
            number: lease for number, (lease, _) in self._leases.pop((peer, name), {}).items()
        }
        given = self._retained.get((peer, name))
        if given is None:
            return [self._resume_result(leases, number) for number in numbers]
        self._sweep()
        wanted = list(numbers)
        given.held = {number: given.held[number] for number in wanted if number in given.held}
        given.until = min(given.until, asyncio.get_running_loop().time() + RETENTION_AFTER_RESUME_SECONDS)
        return [self._resume_result(leases if number in leases else given.held, number) for number in wanted]

    def _resume_result(self, held: dict[int, Client | None], number: int) -> dict[str, Any]:
        if number not in held:
            return {"unknown": True}
        client = held[number]
        return {"ended": True} if client is None else {"capability": client}

    def _sweep_later(self) -> None:
        if self._timer is None and self._retained:
            self._timer = asyncio.get_running_loop().call_later(
                SWEEP_INTERVAL_SECONDS, self._sweep_and_reschedule
            )

    def _sweep_and_reschedule(self) -> None:
        self._timer = None
        self._sweep()
        self._sweep_later()

    def _sweep(self) -> None:
        """Drop expired capabilities, and mark the capabilities of exited programs as ended."""
        now = asyncio.get_running_loop().time()
        for name, given in list(self._retained.items()):
            if now >= given.until:
                del self._retained[name]
                continue
            for number, client in given.held.items():
                if client is not None and is_lost(client):
                    given.held[number] = None
