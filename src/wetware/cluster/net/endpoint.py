"""The sockets on which a node listens, and the addresses under which other nodes find it."""

from __future__ import annotations

import asyncio
import contextlib
import ipaddress
import logging
import socket
import struct
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.cluster.net.addresses import ANY_HOST, Address, is_loopback
from wetware.cluster.net.binding import bind_address, listening_hosts
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Iterable

__all__ = ["Endpoint", "own_addresses", "reachable_hosts", "resolve_address"]

_MAX_PUBLISHED_ADDRESSES: Final = 8
"""The maximum number of addresses to publish."""
_SIOCGIFADDR: Final = 0x8915
# Documentation addresses (RFC 5737, RFC 3849), used to look up the default route.
_ROUTE_PROBE_HOSTS: Final = ("192.0.2.1", "2001:db8::1")
_MAX_IPV6_ADDRESSES: Final = 2
"""The maximum number of IPv6 addresses to publish alongside IPv4. Machines often have many."""

log: Final = logging.getLogger("wetware.cluster")


class Endpoint:
    """A node's listening endpoint, which uses the same port for TCP and UDP.

    Args:
        wanted: the address to listen on. None, or the host `*`, means all IPv4 and IPv6 addresses of this
            machine. Port 0 selects a free port.
        advertise: the addresses to publish, if other nodes cannot reach the listen address.

    Attributes:
        address: the address that is listened on.
        dual_stack: whether the node listens on all IPv4 and IPv6 addresses.
    """

    def __init__(self, wanted: Address | None, *advertise: Address) -> None:
        wanted = wanted or Address(ANY_HOST, 0)
        self.dual_stack = wanted.host == ANY_HOST
        self.address = Address("0.0.0.0", wanted.port) if self.dual_stack else wanted  # noqa: S104 - with a key
        self._advertise = list(advertise)

    async def bind(self) -> tuple[list[socket.socket], list[socket.socket]]:
        """Create and bind the sockets. Return the list of TCP sockets and the list of UDP sockets.

        Raises:
            LocalError: the address is in use or does not belong to this machine, or a name is unknown.
        """
        for each in self._advertise:
            _check_ipv6_brackets(each)
        advertised = [await self._resolve_own_name("--advertise", each) for each in self._advertise]
        if not self.address.is_numeric and not self.address.is_loopback:
            await self._resolve_own_name("--listen", self.address)
        wanted = Address(ANY_HOST, self.address.port) if self.dual_stack else self.address
        hosts = await listening_hosts(wanted)
        sockets = bind_address(wanted, hosts if self.dual_stack else hosts[:1], udp=True)
        streams, datagrams = sockets[::2], sockets[1::2]
        self.address, self.dual_stack = Address(*streams[0].getsockname()[:2]), len(streams) > 1
        for each in advertised:
            self._check_advertised_address(each)
        self._advertise = [each for each in advertised if each.is_unicast]
        return streams, datagrams

    def _check_advertised_address(self, advertised: Address) -> None:
        """Warn if other machines cannot reach this node at the advertised address."""
        if not advertised.is_unicast:
            log.warning(
                "--advertise %s is a wildcard, multicast or broadcast address, so this node does not "
                "publish it; use the address of this machine or of its router",
                advertised.host,
            )
        elif advertised.is_loopback != self.address.is_loopback:
            log.warning(
                "other machines cannot reach a node that listens on %s and advertises %s, except through a "
                "tunnel; use a loopback address for neither --listen nor --advertise",
                *(self.address.host, advertised.host),
            )

    async def _resolve_own_name(self, option: str, named: Address) -> Address:
        """Resolve a host name of this machine, and warn if other machines cannot reach that address."""
        found = await resolve_address(named)
        if found.is_loopback and not named.is_loopback:
            log.warning(
                "%s: %s resolves to %s on this machine (/etc/hosts), which other machines cannot reach; "
                "use an IP address",
                *(option, named.host, found.host),
            )
        return found

    def advertised_addresses(self, towards: Iterable[Address] = ()) -> list[Address]:
        """Return the addresses to advertise to other nodes, starting with those most likely to be reachable.

        Args:
            towards: known destinations; the local addresses that route to them come first.
        """
        port = self.address.port
        if self._advertise:
            return list(dict.fromkeys(Address(each.host, each.port or port) for each in self._advertise))
        hosts = [self.address.host]
        if self.address.is_wildcard:
            way = [address.host for address in towards]
            hosts = reachable_hosts(self.address.host, way)
            if self.dual_stack:
                more = [host for host in reachable_hosts("::", way) if not is_loopback(host)]
                hosts = [host for host in hosts if not more or not is_loopback(host)] + more[
                    :_MAX_IPV6_ADDRESSES
                ]
        return [Address(host, port) for host in hosts]

    def local_client_address(self) -> Address:
        """Return the address at which clients on this machine can reach this node."""
        if self.address.is_wildcard:
            return Address("::1" if ":" in self.address.host else "127.0.0.1", self.address.port)
        return self.address


def _check_ipv6_brackets(advertised: Address) -> None:
    """Raise `LocalError` for a local IPv6 address that is written as `host:port` instead of `[host]:port`.

    Without brackets, the port would be parsed as part of the address.
    """
    host, _, port = advertised.host.rpartition(":")
    if not advertised.port and port.isdigit():
        own = own_addresses()
        if host in own and advertised.host not in own:
            raise LocalError(
                f"--advertise {advertised.host} is read as an IPv6 address without a port: "
                f"write [{host}]:{port}"
            )


async def resolve_address(address: Address) -> Address:
    """Resolve an address's host name to an IP address, preferring one that is not a loopback address.

    Raises:
        LocalError: the name is unknown.
    """
    if address.is_numeric:
        return address
    try:
        found = await asyncio.get_running_loop().getaddrinfo(address.host, None, type=socket.SOCK_STREAM)
    except OSError as error:
        raise LocalError(f"cannot resolve {address.host}: {error.strerror or error}") from None
    hosts = [str(target[0]) for *_, target in found]
    return Address(next((host for host in hosts if not is_loopback(host)), hosts[0]), address.port)


def reachable_hosts(wildcard: str, towards: Iterable[str] = ()) -> list[str]:
    """Return this machine's addresses in the same family as `wildcard`, the most likely reachable first.

    If there are none, return the loopback address.

    Args:
        wildcard: a wildcard address, such as `0.0.0.0`.
        towards: known destinations; the local addresses that route to them come first.
    """
    family = socket.AF_INET6 if ":" in wildcard else socket.AF_INET
    found: list[str] = []
    for host in (*towards, *_ROUTE_PROBE_HOSTS):
        with contextlib.suppress(OSError), socket.socket(family, socket.SOCK_DGRAM) as probe:
            if Address(host, 0).is_numeric:  # a name would have to be resolved, which blocks
                probe.connect((host, 9))  # sends nothing: it only looks up the route
                found.append(str(probe.getsockname()[0]))
    found += _interface_addresses(family)
    usual = [host for host in dict.fromkeys(found) if not is_loopback(host)]
    return usual[:_MAX_PUBLISHED_ADDRESSES] or ["::1" if family == socket.AF_INET6 else "127.0.0.1"]


def own_addresses() -> frozenset[str]:
    """Return the addresses of this machine's network interfaces, if the system can list them."""
    return frozenset([*_interface_addresses(socket.AF_INET), *_interface_addresses(socket.AF_INET6)])


def _interface_addresses(family: socket.AddressFamily) -> list[str]:
    """Return the interface addresses of one address family, if the system can list them."""
    if not sys.platform.startswith("linux"):
        return []
    import fcntl

    found = []
    if family == socket.AF_INET6:
        with contextlib.suppress(OSError):
            for line in Path("/proc/net/if_inet6").read_text(encoding="ascii").splitlines():
                address, _, _, scope, *_ = line.split()
                if scope == "00":  # global
                    found.append(str(ipaddress.IPv6Address(bytes.fromhex(address))))
        return found
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        for _, name in socket.if_nameindex():
            with contextlib.suppress(OSError):  # the interface has no address
                answer = fcntl.ioctl(probe, _SIOCGIFADDR, struct.pack("256s", name.encode()[:15]))
                found.append(socket.inet_ntoa(answer[20:24]))
    return found
