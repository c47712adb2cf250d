"""The allow-list of a network grant: the hosts and ports that may be reached.

    HOST[:PORT][=ADDRESS[:PORT]]

HOST is a name, `*.NAME` (all subdomains, but not NAME itself), `*` (every name and public address), or an IP
address. PORT is a number or `*`. ADDRESS overrides DNS resolution.

Invariants:

1. A host and port that match no entry are refused. If several entries match, the most specific one applies
   (test_most_specific_host_pattern_determines_the_address).
2. A non-public address is reachable only if an entry gives it explicitly, as HOST or as ADDRESS. `localhost`
   always means loopback (test_special_address_is_allowed_when_granted_explicitly).
3. An entry with an address causes no DNS lookup
   (test_host_that_is_granted_with_a_fixed_address_is_not_looked_up_in_dns).

The named tests are in `tests/services/test_outbound_guard.py`.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Sequence
from ipaddress import IPv4Address, IPv6Address
from typing import Final

from wetware.base.records import record
from wetware.errors import LocalError, RemoteError
from wetware.services.outbound.core.addresses import Address, parse_ip_literal, special_range_of, unwrap_ipv4
from wetware.services.outbound.core.hosts import normalize_host, parse_port

__all__ = ["AllowList", "Destination", "NotPermittedError", "Route", "permitted_addresses"]

LOCALHOST: Final = "localhost"
_LOOPBACK_ADDRESSES: Final = (IPv4Address("127.0.0.1"), IPv6Address("::1"))
_HOST_PORT_PATTERN: Final = re.compile(r"(\[[^\]]*\]|[^:=\[\]]*)(?::([^:=]*))?")


class NotPermittedError(LocalError):
    """The capability does not permit this host, port or method. Only its creator can allow more."""


@record(frozen=True, slots=True)
class Route:
    """The target of a permitted connection.

    Attributes:
        host: the host's name or address.
        port: the port to connect to.
        addresses: the addresses given in the grant; empty if the grant lists none, so that the host's
            addresses must pass `permitted_addresses`.
    """

    host: str
    port: int
    addresses: tuple[Address, ...] = ()


@record(frozen=True, slots=True)
class Destination:
    """An entry of a network allow-list: a host pattern and its permitted ports.

    Attributes:
        host: a name, an address, `*.NAME` or `*`.
        ports: the permitted ports; None for every port.
        address: the address that connections go to; None to resolve the name.
        at: the port to connect to at that address; None for the requested port.
    """

    host: str
    ports: frozenset[int] | None
    address: Address | None = None
    at: int | None = None

    @classmethod
    def parse(cls, text: str, ports: Iterable[int] = ()) -> Destination:
        """Parse an allow-list entry.

        Args:
            text: the entry, in the syntax of this module's docstring.
            ports: the default ports, used if the entry has none.

        Raises:
            LocalError: the entry is invalid, or has no port and `ports` is empty.
        """
        if "/" in text:
            raise LocalError(f"invalid host {text[:80]!r}: use a host name such as example.org, not a URL")
        name, equals, target = text.strip().partition("=")
        host, port = _split_host_port(name, text)
        if host != "*":
            stem = normalize_host(host.removeprefix("*."))
            if host.startswith("*.") and parse_ip_literal(stem) is not None:
                raise LocalError(f"invalid host {text[:80]!r}: a wildcard cannot be used with an IP address")
            host = f"*.{stem}" if host.startswith("*.") else stem
        permitted_addresses = None if port == "*" else frozenset([parse_port(port)] if port else ports)
        if permitted_addresses is not None and not permitted_addresses:
            raise LocalError(f"{text[:80]!r} has no port: use HOST:PORT")
        if not equals:
            return cls(host, permitted_addresses)
        there, at = _split_host_port(target, text)
        address = parse_ip_literal(there)
        if address is None:
            raise LocalError(
                f"invalid host {text[:80]!r}: expected an IP address after '=', not {there[:60]!r}"
            )
        return cls(host, permitted_addresses, address, parse_port(at) if at else None)

    def covers(self, host: str, port: int) -> bool:
        """Return whether the entry permits a host (normalized by `normalize_host`) and port."""
        if self.ports is not None and port not in self.ports:
            return False
        if self.host == "*":
            address = parse_ip_literal(host)
            return host != LOCALHOST if address is None else not special_range_of(address)
        if self.host.startswith("*."):
            return host.endswith(self.host[1:])
        return host == self.host

    def overlaps(self, other: Destination) -> bool:
        """Return whether this entry overlaps another."""
        if self.ports is not None and other.ports is not None and not self.ports & other.ports:
            return False
        one, two = self.host.removeprefix("*"), other.host.removeprefix("*")
        return (
            one == two
            or (two != other.host and one.endswith(two))
            or (one != self.host and two.endswith(one))
        )

    @property
    def single_endpoint(self) -> tuple[str, int] | None:
        """The host and port, if the entry permits exactly one; otherwise None."""
        if self.host.startswith("*") or self.ports is None or len(self.ports) != 1:
            return None
        return self.host, next(iter(self.ports))

    @property
    def _specificity(self) -> tuple[bool, int, bool, bool]:
        exact = not self.host.startswith("*")
        return exact, len(self.host), self.address is not None, self.ports is not None

    def route(self, host: str, port: int) -> Route:
        """Return the route for a connection that this entry permits."""
        if self.address is not None:
            return Route(host, self.at or port, (self.address,))
        literal = parse_ip_literal(host)
        if literal is not None and host == self.host:  # an address that only matches `*` is not listed
            return Route(host, port, (literal,))
        return Route(host, port, _LOOPBACK_ADDRESSES if host == LOCALHOST else ())

    def __str__(self) -> str:
        host = f"[{self.host}]" if ":" in self.host else self.host
        return host if self.ports is None else f"{host}:{','.join(map(str, sorted(self.ports)))}"


def _split_host_port(text: str, whole: str) -> tuple[str, str]:
    match = _HOST_PORT_PATTERN.fullmatch(text.strip())
    if match is None:
        address = parse_ip_literal(text)
        problem = "put an IPv6 address in brackets" if address is not None else "use HOST or HOST:PORT"
        raise LocalError(f"invalid host {whole[:80]!r}: {problem}")
    return match[1], match[2] or ""


@record(frozen=True, slots=True)
class AllowList:
    """The hosts and ports that a network capability may connect to.

    Attributes:
        entries: each permits some hosts and ports.
    """

    entries: tuple[Destination, ...]

    def find(self, host: str, port: int) -> Route:
        """Return the route for a connection to a host and port.

        Raises:
            LocalError: `host` is not a valid host name or address.
            NotPermittedError: no entry permits the host and port.
        """
        host = normalize_host(host)
        entries = [entry for entry in self.entries if entry.covers(host, port)]
        if not entries:
            named = ", ".join(str(entry) for entry in self.entries[:8]) or "nothing"
            shown = f"[{host}]" if ":" in host else host
            raise NotPermittedError(f"{shown}:{port} was not granted; granted: {named}")
        return max(entries, key=lambda entry: entry._specificity).route(host, port)  # noqa: SLF001 - its own class's


def permitted_addresses(
    route: Route, resolved: Sequence[str], is_own: Callable[[Address], bool] = lambda _: False
) -> list[Address]:
    """Return the resolved addresses that a route may connect to: the public ones.

    Args:
        route: the route of the connection.
        resolved: the addresses returned by the resolver, or the host itself if it is an address.
        is_own: returns whether a public address belongs to this machine. Like loopback, such an address would
            expose services that are meant to be local.

    Raises:
        NotPermittedError: none of the addresses is public.
        RemoteError: the resolver returned no addresses.
    """
    public: list[Address] = []
    why = ""
    for text in resolved:
        address = parse_ip_literal(text)
        if address is None:  # an address with a zone (`%eth0`) is link-local
            why = why or f"{text[:60]} is link-local"
        elif kind := special_range_of(address):
            why = why or f"{address} is {kind}"
        elif any(map(is_own, {address, unwrap_ipv4(address)})):
            why = why or f"{address} is an address of this machine"
        elif address not in public:
            public.append(address)
    if public:
        return public
    if why and parse_ip_literal(route.host) is not None:
        raise NotPermittedError(f"{why}; to allow it, list it in the grant")
    if why:
        raise NotPermittedError(
            f"{route.host} does not resolve to a public address ({why}); to allow a non-public address, "
            f"grant {route.host}=ADDRESS"
        )
    raise RemoteError(f"{route.host} has no address")
