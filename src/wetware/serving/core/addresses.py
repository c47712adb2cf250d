"""The addresses that a node allows web applications to listen on.

Invariants:

1. A grant lists addresses as: `HOST:PORT`, or `HOST:*` for every port.
2. `0.0.0.0` grants every IPv4 address, and `[::]` every IPv6 address; a host name grants only itself.
3. Port 0 (any free port) is granted only by `HOST:*`.
"""

from __future__ import annotations

import ipaddress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Self

from wetware.cluster.net.addresses import Address, parse_address
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Iterable

__all__ = ["AddressGrants", "command_that_grants"]


@dataclass(frozen=True, slots=True)
class AddressGrants:
    """The addresses on which programs are allowed to listen.

    Attributes:
        entries: the hosts and ports; a port of None stands for every port.
    """

    entries: tuple[tuple[str, int | None], ...]

    @classmethod
    def parse(cls, texts: Iterable[str]) -> Self:
        """Parse entries of the form `HOST:PORT` or `HOST:*`. Raises `LocalError` for any other text."""
        entries: list[tuple[str, int | None]] = []
        for text in texts:
            every = text.endswith(":*")
            address = parse_address(text.removesuffix("*") + "0" if every else text)
            if "*" in address.host:
                raise LocalError(f"{text!r} is not a valid host; use 0.0.0.0 or [::] for all addresses")
            if not every and not address.port:
                raise LocalError(
                    f"{text!r} has port 0, which cannot be granted; "
                    f"use {text.removesuffix('0')}* for all ports"
                )
            entries.append((address.host, None if every else address.port))
        return cls(tuple(entries))

    def permits(self, address: Address) -> bool:
        """Return whether programs may listen on an address."""
        return any(
            (port is None or port == address.port) and _grant_covers_address(host, address.host)
            for host, port in self.entries
        )


def command_that_grants(address: str) -> str:
    """Return the command that starts a node on which programs may listen on `address`, for error messages."""
    return f"ww start --serve {address.removesuffix('0') + '*' if address.endswith(':0') else address}"


def _grant_covers_address(granted: str, asked: str) -> bool:
    if granted == asked:
        return True
    try:
        mine, theirs = ipaddress.ip_address(granted), ipaddress.ip_address(asked)
    except ValueError:
        return False
    return mine == theirs or (mine.is_unspecified and mine.version == theirs.version)
