"""The addresses at which ready replicas serve HTTP, as their nodes have published them.

    endpoint/ACCOUNT/LABEL/SLOT/FENCE/checked      one run of a replica, under the lease of its node

Invariants:

1. These keys are outside `work/ACCOUNT/`, so no account can write them. The address is that of the socket
   that the node has opened for the replica. It never comes from a record of the account.
2. A loopback address is valid only in the network namespace of its node. Elsewhere it leads to other
   programs.

Tests: `tests/work/test_routes.py`.
"""

from __future__ import annotations

import contextlib
import hashlib
import re
import secrets
import socket
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Final

from wetware.cluster.net.addresses import Address, parse_address
from wetware.errors import LocalError
from wetware.work.core.records import Record

if TYPE_CHECKING:
    from collections.abc import Iterable

    from wetware.kv.client import Store
    from wetware.work.core.records import RecordKey

__all__ = ["Endpoint", "dns_label", "endpoint_key", "endpoint_of", "local_network", "read_endpoints"]
__all__ += ["route_of"]

ENDPOINT_PREFIX: Final = "endpoint/"


@dataclass(frozen=True, slots=True)
class Endpoint(Record):
    """The address of a ready replica.

    Attributes:
        account: the peer id of the service's account.
        service: the `dns_label` of the service's name.
        url: where the replica serves.
        network: for a loopback address, the `local_network` of its node; otherwise empty.
    """

    account: str = ""
    service: str = ""
    url: str = ""
    network: str = ""


def dns_label(name: str) -> str:
    """Return a name unchanged if it is a DNS label in lower case; otherwise a label that ends in its hash."""
    if re.fullmatch(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?", name):
        return name
    words = "-".join(re.findall(r"[a-z0-9]+", name.lower()))[:50]
    return f"{words}-{hashlib.sha256(name.encode()).hexdigest()[:12]}".lstrip("-")


def route_of(account: str, service: str) -> str:
    """Return the value of `ROUTE_HEADER` for a service, given its account's peer id and its `dns_label`."""
    return f"{account}/{service}"


def endpoint_key(replica: RecordKey, fence: int) -> str:
    """Return the key of the endpoint of one run of a replica."""
    route = route_of(replica.account, dns_label(replica.name))
    return f"{ENDPOINT_PREFIX}{route}/{replica.key_as_int}/{fence}/checked"


@cache
def local_network() -> str:
    """Return an id that only processes with the same loopback interface share."""
    try:
        boot = Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii").strip()
        return f"{boot}/{Path('/proc/self/ns/net').stat().st_ino}"
    except OSError:
        return secrets.token_hex(16)


def endpoint_of(replica: RecordKey, url: str, advertised: Iterable[Address]) -> Endpoint:
    """Describe a replica that listens at `url` on this node.

    A wildcard becomes an advertised address of this machine. Behind NAT there is none: the same port of the
    translated address may belong to another program.
    """
    scheme, _, rest = url.partition("://")
    address = parse_address(rest, default_port=80)
    if address.is_wildcard:
        family, loopback = (socket.AF_INET6, "::1") if ":" in address.host else (socket.AF_INET, "127.0.0.1")
        own = (each.host for each in advertised if not each.is_wildcard and _can_bind(family, each.host))
        address = Address(next(own, loopback), address.port)
    network = local_network() if address.is_loopback else ""
    return Endpoint(replica.account, dns_label(replica.name), f"{scheme}://{address}", network)


def _can_bind(family: socket.AddressFamily, host: str) -> bool:
    try:
        with socket.socket(family) as probe:
            probe.bind((host, 0))
    except OSError:
        return False
    return True


async def read_endpoints(records: Store) -> list[Endpoint]:
    """Return the endpoints of all accounts. If two name one address, only the later still has its socket."""
    latest: dict[tuple[str, str], Endpoint] = {}
    for item in sorted(
        [each async for each in records.items(ENDPOINT_PREFIX)], key=lambda each: each.version
    ):
        with contextlib.suppress(LocalError):  # a newer format
            endpoint = Endpoint.read(item.value)
            latest[endpoint.network, endpoint.url] = endpoint
    return list(latest.values())
