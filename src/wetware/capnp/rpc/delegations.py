"""Lets a capability be revoked even after a three-party handoff has given its recipient direct access.

Before a handoff, every call passes through the giver, so disconnecting the giver ends the capability and
everything that was obtained through it. Afterwards a membrane at the host takes the giver's place.

Invariants:

1. There is one membrane per set of givers. A capability that is handed off again moves to the membrane of
   the larger set, so a call crosses one membrane however long the chain was.
2. Revoking a giver revokes every membrane whose set contains it.
3. New handoffs are refused while a giver, or all givers together, have too many live capabilities.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.capnp.rpc.membrane import Membrane, unwrap_outer_membrane

if TYPE_CHECKING:
    from wetware.capnp.rpc.core.capability import Cap

__all__ = ["Delegations"]

# Both limits keep handoffs from filling the export table of a connection that two nodes share.
MAX_CAPABILITIES_PER_GIVER: Final = 8192
MAX_CAPABILITIES: Final = 32768


class Delegations:
    """Tracks the local capabilities that peers have handed off to third parties."""

    def __init__(self) -> None:
        self._membranes: dict[frozenset[bytes], Membrane] = {}
        self._givers: dict[Membrane, frozenset[bytes]] = {}

    def delegate(self, cap: Cap, giver: bytes) -> Cap | None:
        """Return a proxy for `cap` that stops working when `giver` is revoked.

        Return None if a limit has been reached.
        """
        own = total = 0
        for known, membrane in list(self._membranes.items()):
            size = membrane.size
            if not size and not membrane.under_way:
                self._remove_membrane(known)
            total += size
            own += size if giver in known else 0
        if own >= MAX_CAPABILITIES_PER_GIVER or total >= MAX_CAPABILITIES:
            return None
        givers = frozenset({giver})
        wrapped = unwrap_outer_membrane(cap)
        if wrapped is not None and wrapped[0] in self._givers:
            givers, cap = givers | self._givers[wrapped[0]], wrapped[1]
        if givers not in self._membranes:
            self._membranes[givers] = Membrane()
            self._givers[self._membranes[givers]] = givers
        return self._membranes[givers].wrap_or_unwrap(cap, inward=True)

    def __contains__(self, cap: Cap) -> bool:
        """Return whether `cap` was handed off, or was obtained through a handed-off capability."""
        wrapped = unwrap_outer_membrane(cap)
        return wrapped is not None and wrapped[0] in self._givers

    def revoke(self, giver: bytes, reason: str) -> None:
        """Revoke all capabilities that `giver` has handed off, and fail their calls in flight."""
        for membrane in [
            self._remove_membrane(givers) for givers in list(self._membranes) if giver in givers
        ]:
            membrane.revoke(reason)

    def _remove_membrane(self, givers: frozenset[bytes]) -> Membrane:
        membrane = self._membranes.pop(givers)
        del self._givers[membrane]
        return membrane
