"""Changes the number of a service's replicas, and restores it when an update is rolled back. No I/O.

Invariants:

1. The number to restore has a record of its own, from which any node or client can restore it.
2. A number that was set after the update is never overwritten.

Tests: `tests/work/test_releases_simulation.py`.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final

from wetware.work.core.records import Record
from wetware.work.core.replicas import (
    PLACEMENT_KEY,
    REPLICA_PREFIX,
    SERVICE_KEY,
    Replica,
    Service,
    replica_of,
)

if TYPE_CHECKING:
    from collections.abc import Iterable

__all__ = ["MAX_REPLICAS", "SCALING_KEY", "Scaling", "service_writes"]

MAX_REPLICAS: Final = 100
"""The maximum number of replicas. One transaction has to write all of them."""
SCALING_KEY: Final = f"{PLACEMENT_KEY}_scaling"
"""Clients of all versions delete the keys with this prefix when they remove a service."""


@dataclass(frozen=True, slots=True)
class Scaling(Record):
    """The numbers of replicas `before` and `after` the update to `version`."""

    version: int = 0
    before: int = 0
    after: int = 0

    def replicas_before(self, service: Service) -> int:
        """Return the number of replicas that undoes the service's latest update."""
        is_valid = all(0 <= each <= MAX_REPLICAS for each in (self.before, self.after))
        applies = is_valid and (self.version, self.after) == (service.latest, service.copies)
        return self.before if applies else service.copies

    def restored(self, service: Service) -> Service:
        """Return the service, with its earlier number of replicas if the update was rolled back."""
        if service.version >= self.version:
            return service
        return replace(service, copies=self.replicas_before(service))


def service_writes(old: Service, new: Service, slots: Iterable[int]) -> tuple[dict[str, bytes], list[str]]:
    """Return the records to write and the keys to delete for a new desired state. `slots` are in use."""
    replica = Replica(version=new.version).content()
    added = {f"{REPLICA_PREFIX}{number}": replica for number in range(old.copies, new.copies)}
    removed = [f"{REPLICA_PREFIX}{slot}" for slot in slots if replica_of(slot) >= new.copies]
    return {SERVICE_KEY: new.content(), **added}, [*removed, SCALING_KEY]
