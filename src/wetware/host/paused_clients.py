"""Keeps the connection of a client whose event loop stands still, and so keeps its processes.

A client is *paused* from the moment at which the keep-alive would have disconnected it, until it sends again.

Invariants:

1. Only a client that has logged in may pause. Strangers and nodes are disconnected.
2. The client's kernel answers for it. If that stops acknowledging, the connection ends when it would have
   without this file. A proxy acknowledges for a dead machine too, so a pause over TCP has a maximum.
3. A pause ends what others may be waiting for: the client's leases, and the names that it serves, also those
   on other nodes. They do not come back with the client.
4. Calls to a paused client wait, unless it serves a name. Then they fail, so that callers choose another
   provider.

Tests: `tests/client/test_paused_clients.py`.
"""

from __future__ import annotations

import logging
import socket
from typing import TYPE_CHECKING, Final

from wetware.base.client_silence import HOLDER_WAS_SILENT, MAX_PAUSE_SECONDS
from wetware.capnp.rpc.core.local import LocalCap
from wetware.capnp.rpc.exceptions import DisconnectedError, UnansweredError
from wetware.capnp.rpc.membrane import unwrap_membranes
from wetware.capnp.rpc.transport import StreamLink
from wetware.cluster.net.connection_checks import is_machine_silent, limit_tcp_backoff
from wetware.host.dialled_sessions import is_dialled_lease
from wetware.host.leased_server import LeasedServer
from wetware.schema.store_capnp import Lease
from wetware.services.capstore.liveness import PING_INTERFACE_ID

if TYPE_CHECKING:
    from wetware.capnp.rpc.vat import Connection
    from wetware.cluster.keys.identity import PeerId

__all__ = ["allow_pauses"]

_log: Final = logging.getLogger("wetware.cluster")


def allow_pauses(connection: Connection, account: PeerId) -> None:
    """Let the client at the other end of a connection pause, because it has logged in."""
    link = connection.link
    if isinstance(link, StreamLink) and link.pausable is None and not connection.is_closed:
        link.pausable = _PausableClient(connection, link, account)
        limit_tcp_backoff(connection)


class _PausableClient:
    """Implements `PausablePeer` for one connection."""

    def __init__(self, connection: Connection, link: StreamLink, account: PeerId) -> None:
        self._connection = connection
        self._link = link
        self._tables = link.peer.connection
        self._name = f"the client {account}"
        self._is_local = connection.extra("socket").family == socket.AF_UNIX  # noqa: S610 - no Django here
        self._machine_silent_seconds = 0.0

    def check(self, tick: float, *, is_write_stalled: bool) -> str:
        """See `PausablePeer.check`."""
        options = self._link.options
        silent = self._link.silent
        if not silent:
            self._machine_silent_seconds = 0.0
            self.on_responsive()
            return ""
        is_overdue = silent >= options.keep_alive + options.patience
        if is_machine_silent(self._connection):
            self._machine_silent_seconds += tick
        else:
            self._machine_silent_seconds = 0.0
        if self._machine_silent_seconds >= options.patience and (is_overdue or is_write_stalled):
            return f"the machine of {self._name} does not answer"
        if silent >= MAX_PAUSE_SECONDS and not self._is_local:  # a Unix socket closes with its process
            return f"{self._name} was silent for {silent:.0f} s, which is the limit over TCP"
        if is_overdue:
            self._pause(silent)
            # Without traffic, neither this machine nor a proxy would notice that the client's has died.
            if silent % options.keep_alive < tick and not is_write_stalled:
                self._link.peer.encoder.ping()
        return ""

    def on_responsive(self) -> None:
        """See `PausablePeer.on_responsive`."""
        if self._tables.is_peer_paused:
            self._tables.is_peer_paused = False
            self._tables.questions.allow_calls()

    def _pause(self, silent: float) -> None:
        """End the client's leases and names. Repeated, because a call in progress may still add one."""
        tables = self._tables
        why = f"{self._name} has been silent for {silent:.0f} s"
        if not tables.is_peer_paused:
            tables.is_peer_paused = True
            _log.info("%s: it keeps its processes, but not its locks and names", why)
        for export in list(tables.exports.entries.values()):
            cap = export.cap  # not `resolved`, which would end a handoff in progress
            end = unwrap_membranes(cap)
            if is_dialled_lease(cap) or (isinstance(end, LocalCap) and isinstance(end.server, LeasedServer)):
                Lease(end).end()  # the client may not be its only holder
                tables.exports.revoke(export, DisconnectedError(why).with_code(HOLDER_WAS_SILENT))
        # Every capability store pings its providers, and drops a name if that fails. So an open ping
        # reveals a name on any node.
        if tables.questions.has_open_call(PING_INTERFACE_ID):
            tables.questions.refuse_calls(
                DisconnectedError(f"{why}, and has lost its names: look the name up again"),
                UnansweredError(f"{why}, and has lost its names; the call may still happen"),
            )
