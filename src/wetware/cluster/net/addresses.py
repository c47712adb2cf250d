"""Addresses as people write them: `host:port`, and `[v6]:port` for IPv6."""

from __future__ import annotations

import ipaddress
import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Iterable

__all__ = [
    "ADDRESS_KEY",
    "ANY_HOST",
    "Address",
    "address_of",
    "is_loopback",
    "parse_address",
    "stated_addresses",
]

ADDRESS_KEY: Final = "ww.addr"
"""The metadata key under which a heartbeat names an address of its node."""
ANY_HOST: Final = "*"
"""The host of a listen address that stands for all addresses of this machine, IPv4 and IPv6."""

_LONGEST: Final = 255
_DNS: Final = "dns:"
_FORM: Final = re.compile(r"(?:\[(?P<v6>[^\s\[\]/]+)\]|(?P<host>[^\s\[\]/:]+))(?::(?P<port>[0-9]{1,5}))?")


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
        """Whether the address can be reached from this machine alone."""
        return is_loopback(self.host)

    @property
    def is_numeric(self) -> bool:
        """Whether the host is an IP address, so that no name server is asked."""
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


def address_of(target: tuple[Any, ...]) -> Address:
    """The address of a socket's name. An IPv6 address of a single link (fe80::…) keeps its interface."""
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
    """Read `host:port`, `[v6]:port`, or a host alone where there is a default port.

    `dns:` may stand before a name, to say that it has several addresses. Any name may have.

    Raises:
        LocalError: the text is no address.
    """
    text = text.strip()
    if text.startswith(_DNS) and not text.removeprefix(_DNS).isdigit():  # else a host of this name
        text = text.removeprefix(_DNS)
    found = _FORM.fullmatch(text)
    if found is not None:
        host, port = found["v6"] or found["host"], found["port"]
    else:
        host, port = text, None  # an IPv6 address without brackets has no port
    if (
        len(host) > _LONGEST
        or not host.isprintable()
        or (found is None and not _is_v6(host))
        or (port is None and default_port is None)
    ):
        raise LocalError(f"invalid address {text[:80]!r}: use host:port, or [address]:port for IPv6")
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
    """The tuple of the given addresses: one or several, as text or parsed. Raises as `parse_address`."""
    several = (given,) if isinstance(given, str | Address) else given
    return tuple(each if isinstance(each, Address) else parse_address(each) for each in several)


def stated_addresses(meta: Iterable[str]) -> list[Address]:
    """The addresses that a node states in its metadata; other entries are left out."""
    found = []
    for entry in meta:
        key, _, value = entry.partition("=")
        if key == ADDRESS_KEY:
            try:
                address = parse_address(value)
            except LocalError:
                continue
            if address.is_numeric:  # a name would make readers wait for a name server
                found.append(address)
    return found
