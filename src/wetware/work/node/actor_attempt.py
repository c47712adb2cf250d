"""What a job's runner needs of `durable_actors/`, a package above this one."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from collections.abc import Mapping

    from wetware.capnp.runtime import Server
    from wetware.work.node.call_numbers import CallNumbers

__all__ = ["ActorAttempt"]


class ActorAttempt(Protocol):
    """The calls of durable actors that one attempt of a job makes."""

    @property
    def reporter(self) -> Server:
        """The capability `ATTEMPT_GRANT`."""

    @property
    def dead_end(self) -> str:
        """Why no retry may follow a failure of this attempt; empty if one may."""

    def granted(self, stored: Mapping[str, object], numbers: CallNumbers, timeout: float | None) -> Server:
        """Return the capability for a grant; see `AccountSession.actor_grant`."""

    def release(self) -> None:
        """Have the receipts deleted, because the job's success is stored."""
