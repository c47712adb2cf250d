"""Addresses and sites as capabilities (`serve.capnp`), for accounts that may serve at this node."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any, Final

from wetware.capnp.rpc.exceptions import FailedError
from wetware.capnp.rpc.vat import local
from wetware.errors import BrokenError, LocalError
from wetware.schema.serve_capnp import Addresses_Server, Site_Server
from wetware.services.outbound.scope import Scope
from wetware.services.tcp.capability import TcpConnection
from wetware.serving.core.addresses import AddressGrants
from wetware.serving.settings import Serve
from wetware.serving.sites import reserve

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from wetware.host.process import Process
    from wetware.schema.serve_capnp import Serving
    from wetware.serving.site import Site
    from wetware.serving.sites import ReservedAddress
    from wetware.wasm.loading.loader import Loader

__all__ = ["Addresses", "SiteFacade", "own_site"]

MOST: Final = 64
"""The most addresses that one holder may have reserved without serving there."""


class Addresses(Addresses_Server):
    """The addresses at which the holder of this capability may serve.

    Args:
        granted: the granted addresses.
        loader: returns the node's loader, once the node runs.
    """

    __slots__ = ("_granted", "_loader", "_reserved", "_revoked")

    def __init__(self, granted: AddressGrants, loader: Callable[[], Loader]) -> None:
        self._granted = granted
        self._loader = loader
        self._reserved: set[SiteFacade] = set()
        self._revoked = ""

    @classmethod
    def of(cls, granted: str | Iterable[str], loader: Callable[[], Loader]) -> Addresses:
        """The capability for addresses in the syntax of `AddressGrants`."""
        return cls(AddressGrants.parse([granted] if isinstance(granted, str) else granted), loader)

    def lent(self) -> Addresses:
        """The same capability for another holder, which can be revoked by itself."""
        return Addresses(self._granted, self._loader)

    def revoke(self, why: str = "the capability was revoked") -> None:
        """Refuse further reservations, and give back unused ones.

        The programs that serve run on: the caller ends them.
        """
        self._revoked = why
        for site in list(self._reserved):
            site.released()

    def _check(self, site: SiteFacade | None = None) -> None:
        """Raise `FailedError` if the capability was revoked, and give back a site that was made meanwhile."""
        if self._revoked:
            if site is not None:
                site.released()
            raise FailedError(self._revoked)

    async def reserve(self, *, how: Serving, context: Any) -> Any:
        settings = Serve(
            how.address,
            how.app,
            processes=how.processes,
            fresh=how.fresh,
            certificate=bytes(how.certificate),
            key=bytes(how.key),
            body=how.body,
            connections=how.connections,
            answer=how.answer,
            idle=how.idle,
        )
        self._check()
        if not self._granted.permits(settings.place):
            raise LocalError(f"no program may be served at {settings.place}: that address was not granted")
        if len(self._reserved) >= MOST:
            raise LocalError(f"{MOST} addresses are reserved and not used: use them, or let go of them")
        site = SiteFacade(await reserve(settings, self._loader()), self._reserved)
        self._check(site)
        return {"site": site}


class SiteFacade(Site_Server):
    """A reserved address, and the program that serves there."""

    __slots__ = ("_address", "_leader", "_reserved")

    def __init__(self, address: ReservedAddress, reserved: set[SiteFacade]) -> None:
        self._address: ReservedAddress | None = address
        self._leader: Process | None = None
        self._reserved = reserved
        reserved.add(self)

    def take(self) -> ReservedAddress:
        """The address, for the one program that may use it. Raises `LocalError` at the second call."""
        address, self._address = self._address, None
        if address is None:
            raise LocalError("this address serves a program already, or was given back: reserve another one")
        self._reserved.discard(self)
        return address

    def serves(self, leader: Process) -> None:
        """Note the leader of the program that serves at the address."""
        self._leader = leader

    def released(self) -> None:
        """Give the address back if no program serves there: the capability has no holder any more."""
        self._reserved.discard(self)
        if self._address is not None:
            self._address.close()
            self._address = None

    @property
    def _site(self) -> Site:
        if self._leader is None or self._leader.site is None:
            raise LocalError("nothing serves there yet: spawn a process with this as its capability `serve`")
        return self._leader.site

    async def url(self, *, context: Any) -> Any:
        return {"url": self._site.address}

    async def ready(self, *, context: Any) -> None:
        if not await self._site.ready():
            raise BrokenError("the program could not start, or has ended")

    async def drain(self, *, seconds: float, context: Any) -> None:
        await self._site.drain(min(max(seconds, 0.0), 3600.0))

    async def connect(self, *, context: Any) -> Any:
        site = self._site
        if site.draining:
            raise BrokenError("the site takes no connection: it is ending")
        host, port = site.place
        try:
            streams = await asyncio.open_connection(host, port)
        except OSError as error:
            raise BrokenError(f"the site takes no connection: {error.strerror or error}") from None
        return {"connection": TcpConnection(streams, Scope(None), site.relayed)}


def own_site(capability: Any) -> SiteFacade:
    """The site behind a capability. Raises `LocalError` for anything but a site of this node."""
    server = local(capability)
    if not isinstance(server, SiteFacade):
        raise LocalError("what is to be served needs an address of its own node: reserve one there")
    return server
