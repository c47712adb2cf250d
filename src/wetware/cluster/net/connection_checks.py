"""Finds the connections that a change of address has broken, long before their keep-alive does.

A TCP acknowledgement counts as an answer, so a frozen peer or a slow upload keeps its connection. In the same
way, `is_machine_silent` tells a dead machine from a paused program.

The tests are in `tests/cluster/test_moves.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import socket
import struct
import weakref
from typing import TYPE_CHECKING, Final

from wetware.cluster.net.udp import is_own_address

if TYPE_CHECKING:
    from wetware.capnp.rpc.vat import Connection

__all__ = ["ConnectionChecks", "abort_if_address_is_replaced", "is_losing_packets"]
__all__ += ["is_machine_silent", "limit_tcp_backoff"]

CHECK_SECONDS: Final = 2.0
"""Seconds within which a connection must show progress. After an outage of 3 s, TCP may pause this long."""
MAX_BACKOFF_SECONDS: Final = 4.0
"""The longest pause between TCP's retries after `limit_tcp_backoff`. Linux gives up after 15 of them."""
_TCP_RTO_MAX_MS: Final = 44
"""The socket option for that pause, from Linux 6.15 on."""
_ABORT_REASON: Final = "the connection did not survive a change of address"
_TCP_INFO: Final = struct.Struct("2xBB20xI92xQQ")
"""`retransmits`, `probes`, `unacked`, `bytes_acked` and `bytes_received` of Linux's `struct tcp_info`."""


class ConnectionChecks:
    """Runs at most one check per connection, however often a peer claims to have moved.

    Attributes:
        aborted: the connections that have failed a check. Their loss says nothing about the peer.
    """

    def __init__(self) -> None:
        self._running: set[Connection] = set()
        self.aborted: weakref.WeakSet[Connection] = weakref.WeakSet()

    def start(self, connection: Connection) -> None:
        """Ping over a TCP connection, and abort it unless it shows progress."""
        if (sock := _tcp_socket(connection)) is None:
            return
        if _has_replaced_address(sock):
            self._abort(connection)
        elif connection not in self._running:
            self._running.add(connection)
            before = _progress(connection, sock)
            connection.link.peer.encoder.ping()
            connection.link.flush()  # otherwise a stall of this loop could use up the peer's time
            asyncio.get_running_loop().call_later(CHECK_SECONDS, self._finish, connection, sock, before)

    def _finish(self, connection: Connection, sock: socket.socket, before: tuple[int, ...]) -> None:
        self._running.discard(connection)
        if not connection.is_closed and _progress(connection, sock) == before and not _is_window_full(sock):
            self._abort(connection)

    def _abort(self, connection: Connection) -> None:
        self.aborted.add(connection)
        connection.kill(_ABORT_REASON)


def abort_if_address_is_replaced(connection: Connection) -> None:
    """Abort a connection whose local address this machine no longer has."""
    if (sock := _tcp_socket(connection)) and _has_replaced_address(sock):
        connection.kill(_ABORT_REASON)


def is_losing_packets(connection: Connection) -> bool:
    """Return whether TCP has timed out repeatedly since the last acknowledgement."""
    info = _tcp_info(sock) if (sock := _tcp_socket(connection)) else ()
    return bool(info) and info[0] > 1


def is_machine_silent(connection: Connection) -> bool:
    """Return whether the other machine has let a TCP packet time out, and has acknowledged nothing since."""
    info = _tcp_info(sock) if (sock := _tcp_socket(connection)) else ()
    if not info:
        return False
    retransmits, unanswered_probes = info[:2]
    return retransmits > 0 or unanswered_probes > 1  # one probe may be on its way


def limit_tcp_backoff(connection: Connection) -> None:
    """Make TCP probe a peer that is not reading every few seconds, instead of every two minutes."""
    if sock := _tcp_socket(connection):
        with contextlib.suppress(OSError):
            sock.setsockopt(socket.IPPROTO_TCP, _TCP_RTO_MAX_MS, round(MAX_BACKOFF_SECONDS * 1000))


def _tcp_socket(connection: Connection) -> socket.socket | None:
    sock: socket.socket | None = connection.extra("socket")  # noqa: S610 - no Django here
    return None if connection.is_closed or sock is None or sock.family == socket.AF_UNIX else sock


def _tcp_info(sock: socket.socket) -> tuple[int, ...]:
    try:
        return _TCP_INFO.unpack(sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _TCP_INFO.size))
    except OSError, struct.error:
        return ()


def _progress(connection: Connection, sock: socket.socket) -> tuple[int, ...]:
    """Return a value that changes whenever the other machine responds."""
    return connection.link.peer.messages_in, *_tcp_info(sock)[3:]


def _is_window_full(sock: socket.socket) -> bool:
    """Return whether the ping is unsent because the peer is not reading, although its machine answers."""
    if not (info := _tcp_info(sock)):
        return False
    unanswered_probes, unacknowledged_packets = info[1:3]
    return unanswered_probes <= 1 and not unacknowledged_packets


def _has_replaced_address(sock: socket.socket) -> bool:
    """Return whether a socket's local address is gone, while another one has a route to its peer."""
    try:
        with socket.socket(sock.family, socket.SOCK_DGRAM) as probe:
            probe.connect(sock.getpeername())  # sends nothing: it only looks up the route
        return not is_own_address(sock.getsockname())
    except OSError:  # the network is down, and may return with the same address
        return False
