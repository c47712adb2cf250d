"""The transport interface between Raft members. `port.py` implements it over Cap'n Proto."""

# ruff: noqa: ASYNC109 - the deadline crosses to the peer

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from collections.abc import Generator
    from typing import Any

    from wetware.errors import WetwareError
    from wetware.raft.node.core.membership import Goal

__all__ = ["Connect", "InFlightSend", "OutcomeReceiver", "PeerPort"]


class InFlightSend(Protocol):
    """A batch of messages in flight.

    Awaiting this object returns once the peer acknowledges the batch, and raises if sending fails.
    """

    @property
    def done(self) -> bool:
        """Whether the call has completed."""
        ...

    @property
    def error(self) -> BaseException | None:
        """The exception that awaiting would raise, once the call is done."""
        ...

    def __await__(self) -> Generator[Any, None, Any]: ...


class OutcomeReceiver(Protocol):
    """Receives the outcome of a request. This is a future, or another object with the same methods."""

    def done(self) -> bool:
        """Return whether the caller has stopped waiting."""
        ...

    def set_result(self, value: Any, /) -> None:
        """Give the outcome of the request to the caller."""
        ...

    def set_exception(self, error: WetwareError, /) -> None:
        """Give the request's error to the caller."""
        ...


class PeerPort(Protocol):
    """The transport to one peer.

    Any method may raise a `BrokenError`, after which the peer is looked up again. Any other error affects
    only the data that was being sent.
    """

    def send(self, batch: bytes) -> InFlightSend:
        """Send a batch of messages (`codec`). Batches arrive in order, or not at all.

        The batch should be flushed before this returns, because a disk write may block the loop next.
        """
        ...

    async def send_snapshot(self, head: bytes, data: bytes) -> None:
        """Send a snapshot in chunks, with flow control. Return when the peer has all of it."""
        ...

    async def request_membership_change(self, node_id: int, goal: Goal, timeout: float) -> bool:
        """Request a membership change from the peer. Return False if it is not the leader."""
        ...

    async def wait_until_unreachable(self) -> None:
        """Wait until the peer can no longer be reached through this transport."""
        ...

    def close(self) -> None:
        """Close this transport to the peer."""
        ...


Connect = "Callable[[int], Awaitable[PeerPort]]"
"""Finds a member's port by id."""
