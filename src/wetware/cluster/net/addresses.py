"""Parses and formats addresses: `host:port`, and `[v6]:port` for IPv6."""

from __future__ import annotations

import ipaddress
import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Iterable

__all__ = [
    "ADDRESS_META_KEY",
    "ANY_HOST",
    "Address",
    "address_of",
    "advertised_addresses",
    "is_loopback",
    "parse_address",
]

ADDRESS_META_KEY: Final = "ww.addr"
"""The metadata key under which a heartbeat names an address of its node."""
ANY_HOST: Final = "*"
"""The wildcard host for listening on all of this machine's IPv4 and IPv6 addresses."""

_MAX_HOST_LENGTH: Final = 255
_DNS_PREFIX: Final = "dns:"
_ADDRESS_PATTERN: Final = re.compile(
    r"(?:\[(?P<v6>[^\s\[\]/]+)\]|(?P<host>[^\s\[\]/:]+))(?::(?P<port>[0-9]{1,5}))?"
)


@dataclass(frozen=True, slots=True, order=True)
class Address:
    """The address of a node; TCP and UDP have the same port.

    Attributes:
        host: a name, or an IP address.
        port: the port; 0 for any free one.
    """

    host: str
    port: int

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    @property
    def is_loopback(self) -> bool:
        """Whether the address is reachable only from this machine."""
        return is_loopback(self.host)

    @property
    def is_numeric(self) -> bool:
        """Whether the host is an IP address, and so needs no DNS lookup."""
        try:
            ipaddress.ip_address(self.host)
        except ValueError:
            return False
        return True

    @property
    def is_wildcard(self) -> bool:
        """Whether the address stands for all addresses of this machine."""
        try:
            return ipaddress.ip_address(self.host).is_unspecified
        except ValueError:
            return False

    @property
    def is_unicast(self) -> bool:
        """Whether the host can be a single machine, unlike a wildcard, multicast or broadcast address."""
        if not self.is_numeric:
            return self.host != ANY_HOST
        ip = ipaddress.ip_address(self.host)
        if isinstance(ip, ipaddress.IPv6Address):
            ip = ip.ipv4_mapped or ip
        return not (ip.is_unspecified or ip.is_multicast or str(ip) == "255.255.255.255")


def address_of(target: tuple[Any, ...]) -> Address:
    """Convert a socket address to an `Address`. A link-local IPv6 address (fe80::…) keeps its interface."""
    host, port, *more = target
    scope = more[1] if len(more) == 2 else 0
    return Address(f"{host}%{scope}" if scope and "%" not in host else host, port)


def is_loopback(host: str) -> bool:
    """Whether a host is the loopback interface."""
    if host == "localhost":
        return True
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return False


def parse_address(text: str, *, default_port: int | None = None) -> Address:
    """Parse `host:port`, `[v6]:port`, or a bare host if there is a default port.

    A `dns:` prefix, which marks a host name with several addresses, is accepted but not required.

    Raises:
        LocalError: the text is not a valid address.
    """
    text = text.strip()
    if (
        text.startswith(_DNS_PREFIX) and not text.removeprefix(_DNS_PREFIX).isdigit()
    ):  # `dns:1234` is a host named "dns"
        text = text.removeprefix(_DNS_PREFIX)
    found = _ADDRESS_PATTERN.fullmatch(text)
    if found is not None:
        host, port = found["v6"] or found["host"], found["port"]
    else:
        host, port = text, None  # an IPv6 address without brackets has no port
    if (
        len(host) > _MAX_HOST_LENGTH
        or not host.isprintable()
        or (found is None and not _is_v6(host))
        or (port is None and default_port is None)
    ):
        remedy = "use host:port, or [address]:port for IPv6"
        if "," in text:
            remedy += ". For several addresses, repeat the option, or separate them with spaces in a variable"
        raise LocalError(f"invalid address {text[:80]!r}: {remedy}")
    if int(port or 0) > 0xFFFF:
        raise LocalError(f"invalid address {text[:80]!r}: the port must be at most 65535")
    return Address(host, int(port) if port is not None else default_port or 0)


def _is_v6(text: str) -> bool:
    try:
        ipaddress.IPv6Address(text)
    except ValueError:
        return False
    return True


def addresses_of(given: Address | str | Iterable[Address | str]) -> tuple[Address, ...]:
    """Convert one or several addresses to a tuple of `Address`. Text is parsed with `parse_address`."""
    several = (given,) if isinstance(given, str | Address) else given
    return tuple(each if isinstance(each, Address) else parse_address(each) for each in several)


def advertised_addresses(meta: Iterable[str]) -> list[Address]:
    """Return the IP addresses that a node advertises in its metadata."""
    found = []
    for entry in meta:
        key, _, value = entry.partition("=")
        if key == ADDRESS_META_KEY:
            try:
                address = parse_address(value)
            except LocalError:
                continue
            if address.is_numeric:  # a name would make readers block on DNS
                found.append(address)
    return found
