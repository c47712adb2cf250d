"""Multicast discovery on the local network, with one group per address family.

Invariants:

1. Networks that appear later (during boot, or through a VPN or cable) are joined too: `join` is idempotent
   and is called periodically.
2. A group is joined on every network interface of this machine, and discovery datagrams are sent on all of
   them.
"""

from __future__ import annotations

import contextlib
import errno
import socket
import struct
from typing import Final

from wetware.cluster.net.addresses import Address
from wetware.cluster.net.udp import interfaces

__all__ = ["MULTICAST_GROUP_V4", "MULTICAST_GROUP_V6", "Group", "multicast_socket"]

MULTICAST_GROUP_V4: Final = Address("228.8.8.8", 8822)
"""The IPv4 group, which is the same as the Go middleware's."""
MULTICAST_GROUP_V6: Final = Address("ff02::7777", 8822)
"""The multicast group for IPv6-only networks. Like the IPv4 group, it is limited to the local link."""


class Group:
    """A UDP socket that receives the datagrams sent to a multicast group.

    Args:
        address: the group.

    Attributes:
        address: the group.
        sock: the socket.

    Raises:
        OSError: the system does not support such sockets.
    """

    def __init__(self, address: Address = MULTICAST_GROUP_V4) -> None:
        self.address = address
        self._joined: set[int] = set()
        self._problem = OSError(errno.ENODEV, "no network interface supports it")
        self.sock = socket.socket(self._address_family, socket.SOCK_DGRAM)
        try:
            self.sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            with contextlib.suppress(AttributeError, OSError):
                self.sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
            if self._address_family == socket.AF_INET6:
                self.sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
                self.sock.bind(("::", address.port))
            else:
                self.sock.bind((address.host, address.port))
        except BaseException:
            self.sock.close()
            raise

    @property
    def _address_family(self) -> socket.AddressFamily:
        return socket.AF_INET6 if ":" in self.address.host else socket.AF_INET

    def join(self) -> None:
        """Join the multicast group on all current network interfaces.

        Raises:
            OSError: no interface supports multicast.
        """
        there = set(interfaces())
        self._joined &= there  # an interface that comes back has lost its memberships
        for interface in there - self._joined:
            try:
                self._join(interface)
            except OSError as error:
                if error.errno != errno.EADDRINUSE:  # joined already
                    self._problem = error
                    continue
            self._joined.add(interface)
        if not self._joined:
            raise self._problem

    def _join(self, interface: int) -> None:
        group = socket.inet_pton(self._address_family, self.address.host)
        if self._address_family == socket.AF_INET6:
            member = group + struct.pack("@I", interface)
            self.sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_JOIN_GROUP, member)
        else:
            member = struct.pack("=4s4si", group, bytes(4), interface)
            self.sock.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, member)


def multicast_socket() -> socket.socket:
    """Return a socket that has joined the multicast group on all network interfaces.

    Raises:
        OSError: no interface supports multicast.
    """
    group = Group()
    try:
        group.join()
    except BaseException:
        group.sock.close()
        raise
    return group.sock
