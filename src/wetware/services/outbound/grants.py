"""Grants of network access: as arguments of a spawn, in a session, and for accounts."""

from __future__ import annotations

import weakref
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Generic, Protocol, TypeVar

from wetware.spawn.spec import capability_of

if TYPE_CHECKING:
    from wetware.capnp.client import Client
    from wetware.capnp.runtime import Server
    from wetware.leashes.leash import Leash
    from wetware.services.http.capability import Http
    from wetware.services.tcp.capability import Tcp
    from wetware.spawn.usage import Usage
    from wetware.wasm.wasi2.sockets import Network

    HttpGrant = str | Sequence[str] | Http | Leash | None
    TcpGrant = str | Sequence[str] | Tcp | Leash | None

__all__ = ["HTTP", "NETWORK", "TCP", "AccountNetwork", "network_of", "with_network"]

K = TypeVar("K")

HTTP: Final = "http"
TCP: Final = "tcp"
NETWORK: Final = frozenset({HTTP, TCP})
"""The names of the network capabilities in a session, and in a policy's grants."""


def with_network(
    capabilities: Mapping[str, object] | None,
    http: HttpGrant,
    tcp: TcpGrant,
) -> dict[str, Client | Server]:
    """The capabilities of a spawn by name, with those that `http` and `tcp` grant added.

    Raises `LocalError` for what cannot be handed over.
    """
    held: dict[str, Client | Server] = {}
    if capabilities:
        from wetware.spawn.host_objects import as_capability

        held = {name: as_capability(given) for name, given in capabilities.items()}
    if http is not None:
        from wetware.services.http.capability import Http

        held[HTTP] = _made(http, Http)
    if tcp is not None:
        from wetware.services.tcp.capability import Tcp

        held[TCP] = _made(tcp, Tcp)
    return held


def _made(given: Any, kind: type[Http | Tcp]) -> Client | Server:
    """The grant of some hosts; or one that was made already, which may be on a leash."""
    from wetware.capnp.client import Client
    from wetware.capnp.runtime import Server

    held = capability_of(given)
    if isinstance(held, Client | Server):
        return held
    return kind(*((given,) if isinstance(given, str) else given))


def network_of(held: Mapping[str, Client | Server], usages: Sequence[Usage]) -> Network | None:
    """The network behind a process's sockets, from the capabilities of its session; None without one.

    What goes through it is counted in `usages`.
    """
    if held.keys().isdisjoint(NETWORK):
        return None
    from wetware.services.tcp.guest_network import GuestNetwork

    return GuestNetwork(held.get(TCP), held.get(HTTP), usages)


class Lendable(Protocol):
    """A capability that several holders can have, and that can be revoked for each."""

    def lent(self) -> Any:
        """The same capability for another holder, with a method `revoke`."""


class AccountNetwork(Generic[K]):
    """The network capabilities that a node grants to accounts, which are of the type K.

    Each session gets capabilities of its own, so that those of one account can be revoked.
    """

    def __init__(self, http: HttpGrant, tcp: TcpGrant, **others: Lendable) -> None:
        self._granted: dict[str, Any] = {**with_network(None, http, tcp), **others}
        self._lent: weakref.WeakKeyDictionary[Any, K] = weakref.WeakKeyDictionary()

    def makers(self) -> dict[str, Callable[[K], Server]]:
        """The functions that make the capabilities of an account, by the capabilities' names."""
        return {name: partial(self._lend, server) for name, server in self._granted.items()}

    def _lend(self, server: Lendable, account: K) -> Server:
        lent: Server = server.lent()
        self._lent[lent] = account
        return lent

    def revoke(self, account: K, why: str) -> None:
        """Close the connections of an account, and refuse it further ones."""
        for lent, holder in list(self._lent.items()):
            if holder == account:
                lent.revoke(why)
