"""Three-party handoff for a program that passes capabilities on, but neither hosts nor accepts them."""

from __future__ import annotations

import asyncio
import secrets
from typing import TYPE_CHECKING

from wetware.capnp.rpc.core.handoff import Handoff
from wetware.capnp.rpc.core.provisions import Provisions

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.capnp.rpc.core.capability import Cap
    from wetware.capnp.rpc.core.connection import Connection as Tables
    from wetware.capnp.rpc.vat import Connection

__all__ = ["GiverOnlyNetwork"]


class GiverOnlyNetwork:
    """A `Network` for a program that can hand off capabilities, but is never their host or recipient.

    It uses the running event loop.

    Args:
        identity: the id under which peers know this program.
    """

    def __init__(self, identity: bytes) -> None:
        self.identity = identity
        self.provisions = Provisions(self)

    def attach(self, connection: Connection, peer: bytes, *, peer_accepts: bool) -> None:
        """Enable handoff on a new connection to the authenticated `peer`."""
        Handoff(connection.link.peer.connection, self.provisions, peer, peer_accepts=peer_accepts)

    def random_bytes(self, count: int) -> bytes:
        """Return bytes from the system's secure random source."""
        return secrets.token_bytes(count)

    def call_later(self, seconds: float, callback: Callable[[], None]) -> asyncio.TimerHandle:
        """Schedule a callback on the running loop."""
        return asyncio.get_running_loop().call_later(seconds, callback)

    def allows_giver(self, giver: bytes) -> bool:  # noqa: ARG002 - as in `Network`
        """Return False: this program takes no part in handoffs that its peers start."""
        return False

    def allows_recipient(self, recipient: bytes) -> bool:  # noqa: ARG002
        """Return False: this program provides no capabilities to third parties."""
        return False

    def is_transferable(self, cap: Cap) -> bool:  # noqa: ARG002
        """Return False: this program's own capabilities cannot be handed off."""
        return False

    def delegate(self, cap: Cap, giver: bytes) -> Cap | None:  # noqa: ARG002
        """Refuse every request to hand off a capability."""
        return None

    def connect(self, host: bytes, done: Callable[[Tables | None], None]) -> None:  # noqa: ARG002
        """Report every host as unreachable."""
        done(None)

    def on_handoff_accepted(self, cap: Cap, giver: bytes) -> None:
        """Do nothing: this network accepts no capability."""
