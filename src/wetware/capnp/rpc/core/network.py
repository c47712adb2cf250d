"""The interface through which three-party handoff reaches the network, the clock and the access policy.

A vat is identified by bytes that the network has authenticated, such as a public key.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.capnp.rpc.core.capability import Cap
    from wetware.capnp.rpc.core.connection import Connection

__all__ = ["Network", "Timer"]


class Timer(Protocol):
    """A scheduled callback."""

    def cancel(self) -> None:
        """Cancel the callback. No effect if it has run."""


class Network(Protocol):
    """The services and policies that a vat needs for three-party handoffs.

    Attributes:
        identity: the id under which its peers know this vat.
    """

    identity: bytes

    def random_bytes(self, count: int) -> bytes:
        """Return bytes that no other vat can guess."""

    def call_later(self, seconds: float, callback: Callable[[], None]) -> Timer:
        """Schedule a callback."""

    def allows_giver(self, giver: bytes) -> bool:
        """Return whether this vat takes part in handoffs that `giver` starts, as host or as recipient."""

    def allows_recipient(self, recipient: bytes) -> bool:
        """Return whether `recipient` may accept capabilities of this vat."""

    def is_transferable(self, cap: Cap) -> bool:
        """Return whether a capability that this vat exports may be handed off."""

    def delegate(self, cap: Cap, giver: bytes) -> Cap | None:
        """Return the capability that a recipient gets when `giver` hands off `cap`, or None to refuse."""

    def connect(self, host: bytes, done: Callable[[Connection | None], None]) -> None:
        """Connect to `host`, and call `done` with the connection, or with None if connecting fails.

        `done` is called exactly once, within a bounded time.
        """

    def on_handoff_accepted(self, cap: Cap, giver: bytes) -> None:
        """Record that this vat has received `cap` from `giver` by a handoff."""
