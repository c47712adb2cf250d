"""A Unix socket alongside each node's port, for processes of the same user on the same machine.

Invariants:

1. The socket's name is the loopback address of the port, and in Linux's abstract namespace, as a port is: it
   needs no file, and ends with its process. Each network namespace has its own.
2. Both ends check the peer's credentials, and continue only if it is the same user
   (test_client_uses_tcp_if_another_user_owns_the_unix_socket). A process that could intercept this connection
   could also read their memory.
3. The socket is only an optimization: without it, both ends use the port.

The named tests are in `tests/cluster/test_local_socket.py`.
"""

from __future__ import annotations

import os
import socket
import struct
from typing import Any, Final

from wetware.cluster.net.addresses import Address

__all__ = ["connect_locally", "is_unix_transport", "listen_locally", "peer_is_same_user"]

_CREDENTIALS_FORMAT: Final = struct.Struct("3i")  # pid, user, group
_OVERFLOW_UID: Final = 65534
"""The kernel's overflow uid: any user outside this user namespace, as seen from a container."""
_LOOPBACK_HOST_BY_FAMILY: Final = {socket.AF_INET: "127.0.0.1", socket.AF_INET6: "::1"}


def _abstract_socket_name(address: Address) -> bytes:
    host = "127.0.0.1" if address.host == "localhost" else address.host
    return f"\0wetware/{Address(host, address.port)}".encode()


def listen_locally(beside: socket.socket) -> socket.socket | None:
    """Bind a Unix socket that local clients can use instead of a loopback TCP port.

    Returns None if no client could reach the socket, or if the socket cannot be created.
    """
    address = Address(*beside.getsockname()[:2])
    if address.is_wildcard:
        address = Address(_LOOPBACK_HOST_BY_FAMILY[beside.family], address.port)
    if not (address.is_loopback and hasattr(socket, "SO_PEERCRED")):
        return None
    made = socket.socket(socket.AF_UNIX)
    try:
        made.bind(_abstract_socket_name(address))
    except OSError:  # another, possibly hostile, process has the name; clients check its user
        made.close()
        return None
    return made


def connect_locally(address: Address) -> socket.socket | None:
    """Connect to the Unix socket of the node that listens on a loopback address.

    Return None if the socket is missing or belongs to another user.
    """
    if not (address.is_loopback and hasattr(socket, "SO_PEERCRED")):
        return None
    made = socket.socket(socket.AF_UNIX)
    made.setblocking(False)
    try:
        made.connect(_abstract_socket_name(address))
        if peer_is_same_user(made):
            return made
    except OSError:  # nothing listens there, or its backlog is full
        pass
    made.close()
    return None


def peer_is_same_user(sock: Any) -> bool:
    """Whether the process at the other end of a Unix socket runs as this process's user."""
    content = sock.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _CREDENTIALS_FORMAT.size)
    return bool(_CREDENTIALS_FORMAT.unpack(content)[1] == os.geteuid() != _OVERFLOW_UID)


def is_unix_transport(transport: Any) -> bool:
    """Whether a transport is that of a Unix socket."""
    sock = transport.get_extra_info("socket")
    return sock is not None and sock.family == getattr(socket, "AF_UNIX", None)
