"""Rolling updates: a node agrees to run a service's new replicas, or rolls the update back if no node does.

Every node does this for every service that is being updated, even if it runs none of its replicas: a replica
that cannot be placed has no holder that could give up.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from wetware.errors import WetwareError
from wetware.work.core.records import LEASE_HOLDER_PREFIX
from wetware.work.core.replicas import (
    PLACEMENT_KEY,
    REPLICA_PREFIX,
    SERVICE_KEY,
    Placement,
    Replica,
    Run,
    Service,
    Version,
    alternate_replica_slot,
    find_leftover_replica_slot,
    is_updating,
    next_to_replace,
    with_previous_version,
)
from wetware.work.core.scaling import Scaling, service_writes

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from wetware.work.node.claimer import Claimer

__all__ = ["KnownService", "Rollout", "fixed_address"]

PLACEMENT_TIMEOUT_SECONDS: Final = 15.0
"""How long an update waits for a node that can run its next replica."""
POLL_INTERVAL_SECONDS: Final = 1.0

_log: Final = logging.getLogger("wetware.jobs")


def fixed_address(version: Version) -> str:
    """Return the address on which a version listens; "" if it has none, or takes any free port."""
    serve = version.spec.get("serve")
    address = str(serve.get("address", "")) if isinstance(serve, dict) else ""
    return "" if address.endswith(":0") else address


@dataclass(slots=True)
class KnownService:
    """The records of a service, as this node last saw them.

    Attributes:
        service: the desired state; None if there is no such service.
        revision: the version of the `service` record in the key-value store.
        versions: its versions, by number.
        copies: the service's replica records by slot number, each with its version in the key-value store.
        placement: the replacement that a node has accepted, if any.
        scaling: how the latest update has changed the number of replicas.
        runs: the slot and the fencing token of each run whose process may still exist.
        stopping: those of the runs that were taken out.
    """

    service: Service | None = None
    revision: int = 0
    versions: dict[int, Version] = field(default_factory=dict)
    copies: dict[int, tuple[Replica, int]] = field(default_factory=dict)
    placement: Placement | None = None
    scaling: Scaling = field(default_factory=Scaling)
    runs: set[tuple[int, int]] = field(default_factory=set)
    stopping: set[tuple[int, int]] = field(default_factory=set)

    def record_run(self, run: tuple[int, int], value: bytes | None) -> None:
        """Apply a change of a `Run` record. A `value` of None is a deletion. Raises `LocalError`."""
        (self.runs.discard if value is None else self.runs.add)(run)
        self.stopping.discard(run)
        if value is not None and Run.read(value).stopping:
            self.stopping.add(run)

    def is_another_stopping(self, slot: int) -> bool:
        """Return whether another replica was taken out. Its record says "ready" for as long as it drains."""
        return any(
            each != slot and (each, copy.fence) in self.stopping for each, copy in self.replicas.items()
        )

    @property
    def replicas(self) -> dict[int, Replica]:
        """The records of the service's replicas, keyed by slot number."""
        return {slot: copy for slot, (copy, _) in self.copies.items()}

    @property
    def is_updating(self) -> bool:
        """True while an update or a rollback is under way."""
        if self.service is None:
            return False
        return is_updating(self.service, self.replicas) or self.scaling.restored(self.service) != self.service


class Rollout:
    """Carries out this node's part in the rolling update of one service.

    Args:
        claimer: reads and writes the records.
        queue: the prefix of the service's keys.
        refusal: returns why this node cannot run a version; empty if it can.
    """

    def __init__(self, claimer: Claimer, queue: str, refusal: Callable[[Version], Awaitable[str]]) -> None:
        self._claimer = claimer
        self._queue = queue
        self._refusal = refusal
        self._unplaced_since: dict[tuple[int, int], float] = {}

    async def run(self, current: Callable[[], tuple[KnownService | None, asyncio.Event]]) -> None:
        """Perform this node's steps of the rolling update, until it finishes or is rolled back.

        Args:
            current: returns the service's records (None while they are being loaded) and an event that is set
                when the records next change.
        """
        while True:
            known, changed = current()
            if known is not None:
                if not known.is_updating:
                    return
                try:
                    await self._step(known)
                except WetwareError as error:  # such as a full store: the next step tries again
                    _log.warning("the update of %s cannot continue: %s", self._queue, error)
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(POLL_INTERVAL_SECONDS):
                    await changed.wait()

    async def _step(self, known: KnownService) -> None:
        service, copies, replicas = known.service, dict(known.copies), known.replicas
        assert service is not None
        key = f"{self._queue}{SERVICE_KEY}"
        expect = {key: known.revision}
        if (restored := known.scaling.restored(service)) != service:
            put, delete = service_writes(service, restored, replicas)
            put = {self._queue + each: value for each, value in put.items()}
            await self._claimer.write_records(expect, put, [self._queue + each for each in delete])
            return
        if (extra := find_leftover_replica_slot(service, replicas)) is not None:
            pair = [slot for slot in (extra, alternate_replica_slot(extra)) if slot in copies]
            expect |= {f"{self._queue}{REPLICA_PREFIX}{slot}": copies[slot][1] for slot in pair}
            await self._claimer.write_records(expect, {}, [f"{self._queue}{REPLICA_PREFIX}{extra}"])
            return
        wanted, accepted = known.versions.get(service.version), known.placement
        if wanted is None:  # a later version of wetware wrote it, so its nodes decide
            return
        slot = next_to_replace(service, replicas)
        if slot is None:
            slot = await self._unassigned_slot(service, replicas)
        elif accepted == Placement(service.version, slot) and replicas[slot].ready:
            slot = None
        if slot is None:
            self._unplaced_since.clear()
        elif not (refusal := await self._refusal(wanted)):
            self._unplaced_since.clear()
            placement = Placement(service.version, slot)
            if replicas[slot].version != service.version and accepted != placement:
                await self._claimer.write_records(
                    expect, {f"{self._queue}{PLACEMENT_KEY}": placement.content()}
                )
        elif known.stopping and wanted.max_surge and fixed_address(wanted):
            self._unplaced_since.clear()  # that replica's node may accept this one once the port is free
        elif service.before:
            now = asyncio.get_running_loop().time()
            if (
                now - self._unplaced_since.setdefault((service.version, slot), now)
                >= PLACEMENT_TIMEOUT_SECONDS
            ):
                why = f"no node can run it: {refusal}"
                await self._claimer.write_records(
                    expect, {key: with_previous_version(service, why).content()}
                )

    async def _unassigned_slot(self, service: Service, replicas: dict[int, Replica]) -> int | None:
        """Return the slot of a replica that has the new version but is not assigned to a live node."""
        for slot, copy in replicas.items():
            waits = copy.version == service.version and not copy.ready
            if waits and (
                not copy.holder
                or await self._claimer.read_record(f"{LEASE_HOLDER_PREFIX}{copy.holder}") is None
            ):
                return slot
        return None
