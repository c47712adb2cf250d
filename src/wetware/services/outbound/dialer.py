"""Opens outbound connections: resolves a name, checks the addresses, and connects to one of them.

Invariants:

1. A name is resolved once per connection, and only the checked addresses are used. This prevents DNS
   rebinding (test_dns_rebinding_is_refused).
2. If the grant gives the address, there is no DNS lookup. Any other address must pass `permitted_addresses`,
   as must the IPv4 address to which the network's NAT64 would translate it.
3. The resolve and connect functions are injectable, so tests do not touch the network.

The named test is in `tests/services/test_outbound_guard.py`.
"""

from __future__ import annotations

import asyncio
import errno
import socket
import struct
import weakref
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import chain, zip_longest
from typing import TYPE_CHECKING, Final

from wetware.cluster.net.happy_eyeballs import race
from wetware.errors import BrokenError, RemoteError
from wetware.services.outbound.core.addresses import parse_ip_literal, unwrap_ipv4
from wetware.services.outbound.core.destinations import NotPermittedError, permitted_addresses
from wetware.services.outbound.nat64 import Nat64Discovery

if TYPE_CHECKING:
    from wetware.errors import WetwareError
    from wetware.services.outbound.core.addresses import Address
    from wetware.services.outbound.core.destinations import Route

__all__ = ["Connect", "Dialer", "Resolve"]

Resolve = Callable[[str, int], Awaitable[list[str]]]
"""Resolves a name; returns its addresses, for connections to a port."""
Connect = Callable[[str, int], Awaitable[socket.socket]]
"""Connects to an address and a port; returns a non-blocking socket."""

CONNECT_TIMEOUT_SECONDS: Final = 15.0
MAX_ADDRESSES: Final = 8
MAX_LOOKUP_THREADS: Final = 32
_FOREIGN_ADDRESS: Final = "203.0.113.113"
"""An address that is reserved for documentation."""
_ROUTE_MESSAGE: Final = struct.Struct("=IHH8xBB5xB4xHH")
"""Netlink's header (size, type, flags), `rtmsg` (family, prefix length, type) and an attribute's header."""
_RTM_NEWROUTE, _RTM_GETROUTE, _NLM_F_REQUEST, _RTA_DST, _RTN_LOCAL = 24, 26, 1, 1, 2

_lookup_pools: Final = weakref.WeakKeyDictionary[asyncio.AbstractEventLoop, ThreadPoolExecutor]()
"""A lookup cannot be cancelled. In the loop's default pool, slow ones would stall the node's disk access."""
_discoveries: Final = weakref.WeakKeyDictionary[asyncio.AbstractEventLoop, Nat64Discovery]()
"""Shared by the dialers that use the system's resolver, because each grant has its own dialer."""


async def _resolve(host: str, port: int) -> list[str]:
    loop = asyncio.get_running_loop()
    if (pool := _lookup_pools.get(loop)) is None:
        pool = _lookup_pools[loop] = ThreadPoolExecutor(MAX_LOOKUP_THREADS, "dns-lookup")
    try:
        found = await loop.run_in_executor(pool, socket.getaddrinfo, host, port, 0, socket.SOCK_STREAM)
    except OSError as error:
        problem = RemoteError(f"the host {host} was not found: {error.strerror or error}")
        raise problem.with_code("host-not-found") from None
    return [str(address[0]) for *_, address in found]


async def _connect(address: str, port: int) -> socket.socket:
    opened = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_STREAM)
    try:
        opened.setblocking(False)
        opened.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        await asyncio.get_running_loop().sock_connect(opened, (address, port))
    except BaseException:
        opened.close()
        raise
    return opened


def _is_local_address(address: Address) -> bool:
    """Return whether an address belongs to this machine.

    The probes are for systems without netlink. Nothing is sent: connecting a UDP socket only selects a source
    address, which for a local destination is the destination itself. A secondary IPv4 address selects the
    primary one instead, but can be a source.
    """
    family = socket.AF_INET if address.version == 4 else socket.AF_INET6
    try:
        if _has_local_route(family, address):
            return True
        # A system that accepts every source address proves nothing.
        if address.version == 4 and _can_be_source(str(address)) and not _can_be_source(_FOREIGN_ADDRESS):
            return True
        probe = socket.socket(family, socket.SOCK_DGRAM)
    except OSError as error:
        if error.errno == errno.EAFNOSUPPORT:
            return False
        raise BrokenError(f"the address {address} cannot be checked: {error.strerror}") from None
    with probe:
        try:
            probe.connect((str(address), 9))
            return parse_ip_literal(probe.getsockname()[0]) == address
        except BlockingIOError:  # no UDP port is free, but a TCP connection could still succeed
            raise BrokenError(f"the address {address} cannot be checked: no local port is free") from None
        except OSError:
            return False


def _has_local_route(family: int, address: Address) -> bool:
    """Return whether the kernel routes an address to this machine, which may own a whole range."""
    target = address.packed
    header = _ROUTE_MESSAGE.size + len(target), _RTM_GETROUTE, _NLM_F_REQUEST
    request = _ROUTE_MESSAGE.pack(*header, family, address.max_prefixlen, 0, 4 + len(target), _RTA_DST)
    try:
        with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as kernel:
            kernel.setblocking(False)  # the reply is queued before `send` returns
            kernel.send(request + target)
            _, kind, _, _, _, route_type, _, _ = _ROUTE_MESSAGE.unpack_from(kernel.recv(4096))
    except OSError, struct.error:
        return False
    return (kind, route_type) == (_RTM_NEWROUTE, _RTN_LOCAL)


def _can_be_source(address: str) -> bool:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
        try:
            probe.bind((address, 0))
            probe.connect((address, 9))  # with `ip_nonlocal_bind`, only this step fails
        except OSError:
            return False
    return True


def _interleave_address_families(addresses: list[Address]) -> list[Address]:
    """Interleave IPv4 and IPv6 addresses (RFC 8305, section 4), since one family may be unreachable."""
    kinds = [[each for each in addresses if each.version == version] for version in (4, 6)]
    kinds.sort(key=lambda kind: kind[:1] != addresses[:1])
    return [each for each in chain.from_iterable(zip_longest(*kinds)) if each is not None]


class Dialer:
    """Opens the outbound TCP connections that `Route` objects describe.

    Args:
        resolve: the function that resolves names.
        connect: the function that connects to an address.
        is_own: the function that checks whether a public address belongs to this machine.
    """

    __slots__ = ("_connect", "_is_own", "_nat64", "_resolve")

    def __init__(
        self,
        resolve: Resolve = _resolve,
        connect: Connect = _connect,
        is_own: Callable[[Address], bool] = _is_local_address,
    ) -> None:
        self._resolve = resolve
        self._connect = connect
        self._is_own = is_own
        self._nat64 = Nat64Discovery(resolve)

    async def _check_translation(self, route: Route, address: Address) -> None:
        """Raise `NotPermittedError` if the network would translate an IPv6 address to a forbidden one."""
        discovery = self._nat64
        if self._resolve is _resolve:
            discovery = _discoveries.setdefault(asyncio.get_running_loop(), discovery)
        for prefix in await discovery.prefixes():
            permitted_addresses(route, [str(unwrap_ipv4(address, prefix))], self._is_own)

    async def open(self, route: Route, seconds: float = CONNECT_TIMEOUT_SECONDS) -> socket.socket:
        """Open a connection and return its socket.

        Raises:
            NotPermittedError: the name does not resolve to a permitted address.
            RemoteError: the name does not exist.
            BrokenError: no address accepted the connection in time.
        """
        where = f"{route.host}:{route.port}"
        problems: list[WetwareError] = []

        async def attempt(address: Address) -> socket.socket:
            # Checked here, so that a slow lookup does not delay the IPv4 addresses.
            if address.version == 6 and not route.addresses:
                await self._check_translation(route, address)
            try:
                return await self._connect(str(address), route.port)
            except OSError as error:
                code = "connection-refused" if isinstance(error, ConnectionRefusedError) else "unreachable"
                raise BrokenError(error.strerror or str(error) or type(error).__name__).with_code(
                    code
                ) from None

        try:
            async with asyncio.timeout(seconds):
                addresses = list(route.addresses)
                if not addresses:
                    is_name = parse_ip_literal(route.host) is None
                    unlisted = await self._resolve(route.host, route.port) if is_name else [route.host]
                    addresses = permitted_addresses(route, unlisted, self._is_own)
                found = await race(
                    [
                        partial(attempt, address)
                        for address in _interleave_address_families(addresses)[:MAX_ADDRESSES]
                    ],
                    discard=socket.socket.close,
                    failed=problems.append,
                )
        except TimeoutError:
            late = BrokenError(f"connecting to {where} timed out after {seconds:g} s")
            raise late.with_code("connect-timeout") from None
        if found is None:
            failures = [error for error in problems if not isinstance(error, NotPermittedError)]
            if not failures:
                raise problems[0]
            raise BrokenError(f"{where} cannot be reached: {failures[0]}").with_code(failures[0].error_code)
        return found
