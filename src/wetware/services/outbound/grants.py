"""Builds the `http` and `tcp` capabilities for spawned processes and for accounts."""

from __future__ import annotations

import weakref
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Generic, Protocol, TypeVar

from wetware.spawn.options import Options, capability_of

if TYPE_CHECKING:
    from wetware.capnp.client import Client
    from wetware.capnp.runtime import Server
    from wetware.services.holder_quota import HolderQuota
    from wetware.services.http.capability import Http
    from wetware.services.tcp.capability import Tcp
    from wetware.spawn.usage import Usage
    from wetware.wasm.memory.node_memory import NodeMemory
    from wetware.wasm.wasi2.sockets import Network

    class RevocableProxy(Protocol):
        """A proxy for a capability: a `Leash`."""

        @property
        def client(self) -> Client:
            """The capability whose calls pass through the proxy."""

        def revoke(self, reason: str = ...) -> None:
            """Make all further calls fail."""

    HttpGrant = str | Sequence[str] | Http | RevocableProxy | None
    TcpGrant = str | Sequence[str] | Tcp | RevocableProxy | None

__all__ = [
    "HTTP_GRANT",
    "NETWORK_GRANT_NAMES",
    "TCP_GRANT",
    "AccountNetwork",
    "granted_capabilities",
    "guest_network_for",
]

K = TypeVar("K")

HTTP_GRANT: Final = "http"
TCP_GRANT: Final = "tcp"
NETWORK_GRANT_NAMES: Final = frozenset({HTTP_GRANT, TCP_GRANT})
"""The names of the network capabilities in a session, and in a policy's grants."""


def granted_capabilities(options: Options) -> dict[str, Client | Server]:
    """Return the named capabilities of a new process: `capabilities`, and those that other options grant.

    Raises `LocalError` for an object that cannot be passed as a capability.
    """
    held: dict[str, Client | Server] = {}
    if options.capabilities:
        from wetware.spawn.calls.host_objects import as_capability

        held = {name: as_capability(given) for name, given in options.capabilities.items()}
    if options.http is not None:
        from wetware.services.http.capability import Http

        held[HTTP_GRANT] = _as_network_capability(options.http, Http)
    if options.tcp is not None:
        from wetware.services.tcp.capability import Tcp

        held[TCP_GRANT] = _as_network_capability(options.tcp, Tcp)
    return held


def _as_network_capability(given: Any, kind: type[Http | Tcp]) -> Client | Server:
    """Create an `Http` or `Tcp` capability from a list of hosts.

    If `given` is already a capability, possibly wrapped in a leash, return that capability.
    """
    from wetware.capnp.client import Client
    from wetware.capnp.runtime import Server

    held = capability_of(given)
    if isinstance(held, Client | Server):
        return held
    return kind(*((given,) if isinstance(given, str) else given))


def guest_network_for(
    held: Mapping[str, Client | Server], usages: Sequence[Usage], memory: NodeMemory
) -> Network | None:
    """Return the object that implements a process's sockets.

    Return None if the process's session has no network capability.

    Traffic is counted in `usages`, and buffered responses in `memory`.
    """
    if held.keys().isdisjoint(NETWORK_GRANT_NAMES):
        return None
    from wetware.services.outbound.scope import NetworkScope
    from wetware.services.tcp.guest_network import GuestNetwork

    if isinstance(scope := getattr(held.get(HTTP_GRANT), "scope", None), NetworkScope):
        scope.quota.charge_to(memory)
    return GuestNetwork(held.get(TCP_GRANT), held.get(HTTP_GRANT), usages)


class CopyableCapability(Protocol):
    """A capability that can be copied for several programs, so that each copy can be revoked separately."""

    def lent(self) -> Any:
        """Return a copy of this capability that has its own `revoke` method."""


class AccountNetwork(Generic[K]):
    """The network capabilities that a node grants to accounts. K is the type that identifies an account.

    Each session gets its own capabilities, so that one account can be revoked without affecting the others.
    """

    def __init__(
        self,
        http: HttpGrant,
        tcp: TcpGrant,
        memory: Callable[[], NodeMemory] | None = None,
        /,
        **others: CopyableCapability,
    ) -> None:
        self._memory = memory
        self._granted: dict[str, Any] = {**granted_capabilities(Options(http=http, tcp=tcp)), **others}
        self._account_by_capability: weakref.WeakKeyDictionary[Any, K] = weakref.WeakKeyDictionary()
        self._quotas: weakref.WeakValueDictionary[K, HolderQuota] = weakref.WeakValueDictionary()

    def factories(self) -> dict[str, Callable[[K], Server]]:
        """Return, by capability name, a function that creates that network capability for an account."""
        return {name: partial(self._revocable_copy_for, server) for name, server in self._granted.items()}

    def hosts(self) -> dict[str, list[str]]:
        """Return the hosts that each capability allows, by its name."""
        return {name: each.scope.hosts for name, each in self._granted.items() if hasattr(each, "scope")}

    def _revocable_copy_for(self, server: CopyableCapability, account: K) -> Server:
        lent: Server = server.lent()
        if (scope := getattr(lent, "scope", None)) is not None:  # or each login would bring a new quota
            scope.quota = self._quotas.setdefault(account, scope.quota)
            if self._memory is not None:
                scope.quota.charge_to(self._memory())
        self._account_by_capability[lent] = account
        return lent

    def revoke(self, account: K, why: str) -> None:
        """Close an account's connections and revoke its network capabilities."""
        for lent, holder in list(self._account_by_capability.items()):
            if holder == account:
                lent.revoke(why)
