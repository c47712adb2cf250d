"""Gives one attempt of a job its durable actors."""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.durable_actors.core.records import checked_class_name, digest_of
from wetware.durable_actors.node.attempt import Attempt
from wetware.spawn.calls.host_objects import exported

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from wetware.capnp.runtime import Server
    from wetware.durable_actors.node.hosts import AccountActors
    from wetware.durable_actors.node.server import ActorsServer
    from wetware.work.core.call_keys import WorkClaim
    from wetware.work.node.call_numbers import CallNumbers

__all__ = ["JobCalls"]


class JobCalls:
    """Implements `ActorAttempt` (`work/node/actor_attempt.py`). For the arguments, see `Attempt`."""

    def __init__(
        self,
        server: ActorsServer,
        actors: AccountActors,
        classes: Iterable[object],
        claim: WorkClaim,
        *,
        follows_loss: bool,
    ) -> None:
        self._server = server
        self._actors = actors
        self._claim = claim
        series = digest_of(claim.record, claim.run)
        names = map(checked_class_name, classes)
        self._attempt = Attempt(actors.records, names, claim, series, follows_loss=follows_loss)
        self.reporter: Server = exported(self._attempt.report_failure)

    @property
    def dead_end(self) -> str:
        """See `ActorAttempt`."""
        return self._attempt.retry.dead_end

    def granted(self, stored: Mapping[str, object], numbers: CallNumbers, timeout: float | None) -> Server:
        """See `ActorAttempt`."""
        return self._server.granted(stored, numbers, self._claim, timeout, lambda: self._attempt)

    def release(self) -> None:
        """See `ActorAttempt`."""
        self._actors.release(self._attempt.awaited.receipts, 0)
