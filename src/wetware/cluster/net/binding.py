"""Opens the listening sockets of nodes, gateways, web applications, relays and metrics servers."""

from __future__ import annotations

import asyncio
import contextlib
import errno
import socket
from typing import TYPE_CHECKING, Final

from wetware.cluster.net.addresses import ANY_HOST, address_of
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.cluster.net.addresses import Address

__all__ = ["bind_address", "listening_hosts"]

_BACKLOG: Final = 2048
_MAX_PORT_ATTEMPTS: Final = 32
_ERRNO_MESSAGES: Final = {
    errno.EADDRINUSE: "another program is already listening on that address",
    errno.EADDRNOTAVAIL: "this machine has no such address",
    errno.EACCES: "ports below 1024 require elevated privileges",
}


def bind_address(address: Address, hosts: Sequence[str] = (), *, udp: bool = False) -> list[socket.socket]:
    """Return a listening TCP socket for each IP address of a host that this machine has, all on one port.

    Args:
        address: the host `*` means all IPv4 and IPv6 addresses, and port 0 a port that is free on each.
        hosts: the result of `listening_hosts`. Without it, the lookup of a name blocks.
        udp: whether a UDP socket follows each TCP socket.

    Raises:
        LocalError: the address is in use or does not belong to this machine, or its name is unknown.
    """
    hosts, attempts = hosts or _resolve(address), 1 if address.port else _MAX_PORT_ATTEMPTS
    kinds = [socket.SOCK_STREAM, socket.SOCK_DGRAM] if udp else [socket.SOCK_STREAM]
    while True:
        attempts -= 1
        try:
            return _bind_all(hosts, address.port, kinds)
        except OSError as error:
            if error.errno != errno.EADDRINUSE or not attempts:
                raise _listen_error(address, error) from None


async def listening_hosts(address: Address) -> list[str]:
    """Return the IP addresses for `bind_address`, without blocking. Raises `LocalError`."""
    if address.is_numeric or address.host == ANY_HOST:  # no DNS lookup, and so no thread
        return _resolve(address)
    return await asyncio.to_thread(_resolve, address)


def _resolve(address: Address) -> list[str]:
    if address.host == ANY_HOST:
        return ["0.0.0.0", "::"] if socket.has_ipv6 else ["0.0.0.0"]  # noqa: S104 - as requested
    try:
        found = socket.getaddrinfo(address.host, 0, type=socket.SOCK_STREAM)
    except OSError as error:
        raise _listen_error(address, error) from None
    return list(dict.fromkeys(address_of(target).host for *_, target in found))


def _bind_all(hosts: Sequence[str], port: int, kinds: Sequence[int]) -> list[socket.socket]:
    sockets: list[socket.socket] = []
    with contextlib.ExitStack() as opened:
        for host in hosts:
            try:
                for kind in kinds:
                    sockets.append(opened.enter_context(_bind_one(host, port, kind)))
                    port = sockets[-1].getsockname()[1]
            except OSError as error:  # `*` and `localhost` include IPv6, which this machine may lack
                is_absent = error.errno in (errno.EADDRNOTAVAIL, errno.EAFNOSUPPORT)
                if not is_absent or (host == hosts[-1] and not sockets):
                    raise
        opened.pop_all()
    return sockets


def _bind_one(host: str, port: int, kind: int) -> socket.socket:
    family, _, protocol, _, target = socket.getaddrinfo(host, port, type=kind, flags=socket.AI_NUMERICHOST)[0]
    # asyncio sets TCP_NODELAY only if the protocol is named. Without it, small responses wait for 40 ms.
    sock = socket.socket(family, kind, protocol)
    try:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, kind == socket.SOCK_STREAM)
        if family == socket.AF_INET6:
            sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        sock.bind(target)
        if kind == socket.SOCK_STREAM:
            sock.listen(_BACKLOG)  # until then, another socket with SO_REUSEADDR could bind the same address
    except BaseException:
        sock.close()
        raise
    return sock


def _listen_error(address: Address, error: OSError) -> LocalError:
    reason = _ERRNO_MESSAGES.get(error.errno or 0, error.strerror or str(error))
    return LocalError(f"cannot listen on {address}: {reason}")
