"""Remembers the account to which a load balancer may still send the requests for an address of this machine.

A load balancer keeps a route after its replica has stopped: until its next poll, and for as long as the
key-value store is unavailable. A program of another account that listened there would get those requests.

`ROUTE_HEADER` prevents that for the routers that send it. For the operator's own routers, Traefik's health
check drops such a route, but only after some seconds. This module covers those seconds.

    RUNTIME/routed/PORT_HOST_ACCOUNT    an empty file, renewed while the address is published

The files outlive a node that is killed, and the user's other nodes on the machine read them too.

Tests: `tests/work/test_routes.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
import time
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from wetware.cluster.net.addresses import Address

if TYPE_CHECKING:
    import socket
    from collections.abc import Iterable, Iterator
    from pathlib import Path

__all__ = ["STALE_ROUTE_SECONDS", "RoutedAddresses"]

STALE_ROUTE_SECONDS: Final = 120.0
"""How long a route may outlive its record. After failed polls, Traefik waits up to 90 seconds."""
RENEWAL_INTERVAL_SECONDS: Final = 30.0


@dataclass(eq=False, slots=True)
class _Route:
    address: Address
    account: str
    expires: float = math.inf


class RoutedAddresses:
    """The addresses that nodes have published to load balancers."""

    def __init__(self) -> None:
        self._folder: Path | None = None
        self._routes: list[_Route] = []

    def share_through(self, runtime: Path) -> None:
        """Share the addresses with the other nodes that use a runtime directory, including future ones."""
        self._folder = runtime / "routed"

    @contextlib.contextmanager
    def published(self, address: Address, account: str) -> Iterator[None]:
        """Keep an address for an account during this block, and for `STALE_ROUTE_SECONDS` afterwards."""
        route, now = _Route(address, account), time.monotonic()
        self._routes = [*(each for each in self._routes if each.expires > now), route]
        renewing = asyncio.create_task(self._renew_periodically(route), name="routed address")
        self._write_file(route)  # now: the address is about to be published
        try:
            yield
        finally:
            renewing.cancel()
            self._write_file(route)
            route.expires = time.monotonic() + STALE_ROUTE_SECONDS

    async def _renew_periodically(self, route: _Route) -> None:
        while True:
            await asyncio.sleep(RENEWAL_INTERVAL_SECONDS)
            self._write_file(route)

    def _write_file(self, route: _Route) -> None:
        if self._folder is not None:
            with contextlib.suppress(OSError):  # a full runtime directory must not stop a service
                self._folder.mkdir(mode=0o700, exist_ok=True)
                (self._folder / f"{route.address.port}_{route.address.host}_{route.account}").touch(0o600)

    def _read_files(self) -> Iterator[_Route]:
        """Yield the routes that the files record, and delete the files that have expired."""
        for path in () if self._folder is None else self._folder.glob("*_*_*"):
            with contextlib.suppress(OSError, ValueError):  # another node has deleted it, or it is foreign
                port, host, account = path.name.split("_")
                if abs(time.time() - path.stat().st_mtime) < STALE_ROUTE_SECONDS:  # the clock may go back
                    yield _Route(Address(host, int(port)), account)
                else:
                    path.unlink()

    def belongs_to_another(self, sockets: Iterable[socket.socket], account: str) -> bool:
        """Return whether these sockets could receive requests that are meant for another account."""
        now, routes = time.monotonic(), [*self._routes, *self._read_files()]
        return any(
            each.address.port == bound.port and (bound.is_wildcard or each.address.host == bound.host)
            for bound in (Address(*sock.getsockname()[:2]) for sock in sockets)
            for each in routes
            if each.account != account and each.expires > now
        )
