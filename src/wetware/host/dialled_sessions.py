"""Makes the sessions that an account opens on other nodes through this node (dialled sessions) revocable.

A dialled session uses the connection between two nodes, which outlives the account's access. A membrane on
the node that dials takes the place of the account's own connection.

Invariants:

1. There is one membrane per account and dialled node. With a single one per account, a capability that is
   passed from one dialled node to another would cross it twice, and come out unwrapped.
2. Revoking an account breaks every capability that has crossed one of its membranes, in either direction.
3. A wrapped capability is proxied by this node, so no handoff bypasses the membrane.
4. A capability that is passed back to its own node is recognised there, as it is without a membrane.
5. Leases that were granted through a membrane are known (`is_dialled_lease`). The node that has granted one
   cannot see that its holder is silent, so this node ends it (`paused_clients.py`).

Tests: `tests/host/test_handoff.py`.
"""

from __future__ import annotations

import weakref
from typing import TYPE_CHECKING, Final

from wetware.capnp.rpc.core.capability import Cap
from wetware.capnp.rpc.core.remote import ImportCap
from wetware.capnp.rpc.membrane import Membrane, methods, unwrap_outer_membrane
from wetware.schema.store_capnp import Store

if TYPE_CHECKING:
    from wetware.capnp import hooks
    from wetware.capnp.rpc.core.capability import Answer
    from wetware.cluster.keys.identity import PeerId

__all__ = ["DialledSessions", "is_dialled_lease"]

_LEASE_METHODS: Final = methods(Store, "lease")


class _SessionMembrane(Membrane):
    """A revocable wrapper (membrane) around the sessions that one account has opened on node `peer`."""

    __slots__ = ("__weakref__", "_peer", "leases")

    TRANSPARENT = True

    def __init__(self, peer: PeerId) -> None:
        super().__init__()
        self._peer = peer.binary
        # Not shared between accounts: a program can answer `lease` with any capability that it holds.
        self.leases: weakref.WeakSet[Cap] = weakref.WeakSet()

    def wrap_or_unwrap(self, cap: Cap, *, inward: bool) -> Cap:
        if not inward and isinstance(cap, ImportCap) and cap.connection is not None:
            handoff = cap.connection.handoff
            if handoff is not None and handoff.peer == self._peer:
                return cap  # otherwise the other node would get a proxy for its own object
        return super().wrap_or_unwrap(cap, inward=inward)

    def send(
        self, cap: Cap, interface_id: int, method_id: int, content: hooks.Content, hints: int, inward: bool
    ) -> Answer:
        answer = super().send(cap, interface_id, method_id, content, hints, inward)
        if inward and (interface_id, method_id) in _LEASE_METHODS:
            answer.listen(lambda _: self._record_lease(answer))
        return answer

    def _record_lease(self, answer: Answer) -> None:
        if answer.content is not None:
            self.leases.update(cap for cap in answer.content.caps if isinstance(cap, Cap))


def is_dialled_lease(cap: Cap) -> bool:
    """Return whether a capability is a lease that another node has granted to a dialled session."""
    while (layer := unwrap_outer_membrane(cap)) is not None:
        membrane, inner = layer
        if isinstance(membrane, _SessionMembrane) and cap in membrane.leases:
            return True
        cap = inner.resolved()
    return False


class DialledSessions:
    """Tracks the sessions that accounts open from this node to other nodes, so that they can be revoked."""

    def __init__(self) -> None:
        # A membrane lives as long as one of its capabilities or calls does.
        self._membranes: weakref.WeakValueDictionary[tuple[PeerId, PeerId], Membrane] = (
            weakref.WeakValueDictionary()
        )

    def membrane(self, account: PeerId, peer: PeerId) -> Membrane:
        """Return the revocable wrapper (membrane) for an account's sessions on another node."""
        return self._membranes.setdefault((account, peer), _SessionMembrane(peer))

    def revoke(self, account: PeerId, reason: str) -> None:
        """Revoke an account's sessions on other nodes, and all capabilities sent over those sessions."""
        for key, membrane in list(self._membranes.items()):
            if key[0] == account:
                del self._membranes[key]
                membrane.revoke(reason)
