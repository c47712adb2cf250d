"""Lets a durable function be saved while its HTTP client has idle connections, and opens them again.

Such a connection ends at the node's proxy, which keeps nothing between two requests but the origin. So a new
connection under the same descriptor is equivalent, and the client need not notice the change.
"""

from __future__ import annotations

import _socket
import contextlib
import os
from typing import Final, NamedTuple

from wetware.base.guest_protocol import tls_protocol
from wetware.base.guest_protocol.idle_connections import IDLE_SUFFIX, HttpOrigin
from wetware.guest import host

__all__ = ["IdleConnection", "describe_idle_connection", "put_connection"]

CONNECT_TIMEOUT_SECONDS: Final = 10.0


class IdleConnection(NamedTuple):
    """A connection of the HTTP grant on which all requests have been answered, and all responses read."""

    origin: HttpOrigin
    port: int
    blocking: bool


def describe_idle_connection(descriptor: int) -> IdleConnection | None:
    """Return the state of a socket, or None unless it is an `IdleConnection`."""
    with contextlib.suppress(OSError):  # it is not a connected socket, or the node does not confirm it
        blocking = os.get_blocking(descriptor)
        socket = _socket.socket(fileno=descriptor)
        try:
            os.set_blocking(descriptor, blocking)  # a default timeout has changed it
            own_port = socket.getsockname()[1]
            port = socket.getpeername()[1]
        finally:
            socket.detach()
        if origin := HttpOrigin.of_addresses(_look_up(f"{own_port}{IDLE_SUFFIX}")):
            return IdleConnection(origin, port, blocking)
    return None


def put_connection(descriptor: int, connection: IdleConnection) -> bool:
    """Put a new connection in the place of a reserved descriptor. Return False if that is impossible."""
    origin = connection.origin
    family = _socket.AF_INET6 if ":" in origin.host else _socket.AF_INET
    with contextlib.suppress(OSError), contextlib.closing(_socket.socket(family)) as socket:
        socket.settimeout(CONNECT_TIMEOUT_SECONDS)
        socket.connect((origin.host.encode(), connection.port))
        if origin.scheme == "http" or _proxy_confirms_tls(socket, origin.host):
            socket.setblocking(connection.blocking)
            return host.swap_descriptors(socket.fileno(), descriptor)
    return False


def _proxy_confirms_tls(socket: _socket.socket, name: str) -> bool:
    """Request TLS. Over a TCP grant, which this node may have, the client would send plain text."""
    request, confirmation = (os.urandom(tls_protocol.WORD_LENGTH // 2).hex() for _ in range(2))
    _look_up(f"{request}.{confirmation}{tls_protocol.ANNOUNCEMENT_SUFFIX}")
    socket.sendall(tls_protocol.REQUEST % request.encode())
    awaited = confirmation.encode() + tls_protocol.frame(tls_protocol.Frame.PROXIED, name.encode())
    while awaited and (content := socket.recv(len(awaited))) and awaited.startswith(content):
        awaited = awaited[len(content) :]
    return not awaited


def _look_up(name: str) -> list[str]:
    # Not through `socket`, whose resolver a program may have replaced.
    found = _socket.getaddrinfo(name.encode(), 1, _socket.AF_INET, _socket.SOCK_STREAM)
    return [str(each[4][0]) for each in found]
