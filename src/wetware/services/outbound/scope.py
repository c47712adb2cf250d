"""The scope of a network capability: the hosts and ports that its holder may reach, until it is revoked.

Invariants:

1. A narrowed scope permits only destinations that both its own list and its parent scope permit; routes
   always come from the root scope (test_narrowed_capability_refuses_other_hosts_and_methods).
2. Revoking a scope closes the connections of this scope and of all scopes narrowed from it, and no others
   (test_revocation_cancels_and_refuses_requests).

The named tests are in `tests/services/test_http.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Self

from wetware.capnp.rpc.exceptions import FailedError
from wetware.errors import LocalError
from wetware.schema.tcp_capnp import Revoker_Server
from wetware.services.outbound.core.destinations import AllowList, Destination

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from wetware.services.outbound.core.destinations import Route

__all__ = ["NetworkScope", "Revoker"]


class NetworkScope:
    """The hosts and ports that may be reached.

    Args:
        allowed: the permitted hosts and ports; None to permit everything that the parent scope permits.
        parent: the parent scope, which this scope restricts further.
    """

    __slots__ = ("_allowed", "_close_callbacks", "_parent", "_revoked")

    def __init__(self, allowed: AllowList | None, parent: NetworkScope | None = None) -> None:
        self._allowed = allowed
        self._parent = parent
        self._close_callbacks: set[Callable[[], object]] = set()
        self._revoked = ""

    def narrowed(self, hosts: Iterable[str], ports: Iterable[int] = ()) -> Self:
        """Return a child scope that permits a subset of this one.

        Args:
            hosts: entries in the syntax of a grant, without addresses; an empty list adds no restriction.
            ports: the ports that an entry without a port permits.

        Raises:
            LocalError: an entry is invalid.
        """
        entries = tuple(Destination.parse(host, ports) for host in hosts)
        if any(entry.address is not None for entry in entries):
            raise LocalError("cannot override the address of a granted host: list hosts without =ADDRESS")
        return type(self)(AllowList(entries) if entries else None, self)

    def find_route(self, host: str, port: int) -> Route:
        """Return the route for a connection to a host and port.

        Raises:
            NotPermittedError: the host and port are not permitted.
            FailedError: the scope was revoked.
        """
        self.check_not_revoked()
        route = None if self._parent is None else self._parent.find_route(host, port)
        if self._allowed is not None:
            own = self._allowed.find(host, port)
            route = route or own
        assert route is not None, "the first scope has a list"
        return route

    def check_not_revoked(self) -> None:
        """Raise `FailedError` if this scope or one of its ancestors was revoked."""
        if self._revoked:
            raise FailedError(self._revoked)
        if self._parent is not None:
            self._parent.check_not_revoked()

    def track_connection(self, close: Callable[[], object]) -> None:
        """Register a function that closes a connection when the scope is revoked."""
        self._close_callbacks.add(close)
        if self._parent is not None:
            self._parent.track_connection(close)

    def untrack_connection(self, close: Callable[[], object]) -> None:
        """Unregister the close function of a connection that has already ended."""
        self._close_callbacks.discard(close)
        if self._parent is not None:
            self._parent.untrack_connection(close)

    def revoke(self, why: str = "the capability was revoked") -> None:
        """Refuse all further connections, and close the open ones."""
        self._revoked = why
        for close in list(self._close_callbacks):
            close()


class Revoker(Revoker_Server):
    """The capability to revoke a scope."""

    __slots__ = ("_scope",)

    def __init__(self, scope: NetworkScope) -> None:
        self._scope = scope

    async def revoke(self, *, context: Any) -> None:
        self._scope.revoke()
