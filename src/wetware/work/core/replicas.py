"""The records of services, and the next step for the node that runs a replica. No I/O.

    work/ACCOUNT/NAME/service       the desired number of replicas, and the desired version
    work/ACCOUNT/NAME/version/N     a version: its program and arguments
    work/ACCOUNT/NAME/copy/N        a replica, which one node at a time holds
    work/ACCOUNT/NAME/placement     the replica whose successor a node has accepted
    work/ACCOUNT/NAME/worker/N/F    the run of replica N with fencing token F, until its process has exited
    work/ACCOUNT/NAME/worker_health/N/F    what is wrong with that run, if anything
    work/ACCOUNT/NAME/worker_warning/N/F   otherwise, what may be wrong with it

Replicas are tasks: any node claims one that has no holder. Updates have no controller either: the holder of
each replica reads from the records when its turn has come. Stored keys and fields call a replica a "copy".

Invariants:

1. An update replaces one replica at a time, and continues when all updated replicas are ready.
2. If an updated replica exits or is not ready in time before the update is complete, the service rolls back
   to the previous version, again one replica at a time.
3. A replica that exits is restarted with exponential backoff. The backoff resets once the replica has run for
   `STABLE_AFTER_SECONDS`.
4. A replica stops for an update only after a node has accepted its successor. With `max_surge`, the successor
   gets the replica's second slot (`alternate_replica_slot`), and the replica stops only when the successor
   is ready.
5. A replica starts only after the earlier runs with its number have exited, unless it is such a successor.
   Scaling down or removing a service deletes replicas, but not the records of their runs.

Tests: `tests/work/test_replicas.py`.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from wetware.base.backoff import exponential_delay
from wetware.errors import LocalError
from wetware.work.core import old_records
from wetware.work.core.records import Record, Task

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Mapping

__all__ = [
    "REPLICA_PREFIX",
    "SERVICE_KEY",
    "VERSION_PREFIX",
    "Replica",
    "Service",
    "Step",
    "Version",
    "next_step",
    "records_after_exit",
]
__all__ += [
    "PLACEMENT_KEY",
    "Placement",
    "is_updating",
    "next_to_replace",
    "replica_of",
    "with_previous_version",
]
__all__ += ["alternate_replica_slot", "find_leftover_replica_slot"]
__all__ += ["RUN_PREFIX", "Run", "has_predecessor", "parse_run_key", "run_key"]
__all__ += ["WARNING_PREFIX", "ReadyReplica", "RunId"]
__all__ += ["HEALTH_PREFIX", "Health", "fallback_version", "obsolete_versions", "previous_version"]

SERVICE_KEY: Final = "service"
VERSION_PREFIX: Final = "version/"
REPLICA_PREFIX: Final = "copy/"
PLACEMENT_KEY: Final = "placement"
RUN_PREFIX: Final = "worker/"
"""Sorts after all other records of a name, which `list_queues_and_services` relies on."""
HEALTH_PREFIX: Final = "worker_health/"
"""The exception: such a record exists only together with its `Run`, and sorts after it."""
WARNING_PREFIX: Final = "worker_warning/"
"""Likewise. A warning does not make its replica unhealthy."""
MAX_CAUSE_LENGTH: Final = 300
_EXCEPTION_PATTERN: Final = re.compile(r'^  File ".*\n(?: .*\n)*(\S.*)', re.MULTILINE)
SURGE_SLOT_OFFSET: Final = 1000
"""Replica N is stored in slot N or, after an update with `max_surge`, in slot N + `SURGE_SLOT_OFFSET`."""
STABLE_AFTER_SECONDS: Final = 60.0
FIRST_RESTART_DELAY_SECONDS: Final = 0.5
"""The delay before the first restart of a replica."""
MAX_RESTART_DELAY_SECONDS: Final = 60.0


@dataclass(frozen=True, slots=True)
class Service(Record):
    """The desired state of a service.

    Attributes:
        copies: the number of replicas.
        version: the version that all replicas should run.
        before: the version to roll back to if `version` does not become ready; 0 for none.
        latest: the highest version number so far.
        trouble: why the last update was rolled back; empty if it was not.
    """

    copies: int = 1
    version: int = 1
    before: int = 0
    latest: int = 1
    trouble: str = ""


@dataclass(frozen=True, slots=True)
class Version(Record):
    """The program and the settings of one version of a service.

    Attributes:
        source: the program's bytes; empty if they are in a blob.
        blob: the CID of that blob.
        name: the program's file name.
        where: the placement conditions (see `placement.Condition`).
        spec: the arguments of each start, as `RemoteNode.spawn` takes them.
        max_surge: 1 if a new replica must be ready before the old replica is stopped, else 0.
        health: the fields of its `HealthCheck`, if it has one.
        drain: how long a replica keeps serving after it was taken out, in seconds.
        start_timeout, ready_after, health_host: see `Readiness`.
        actor: for a class of durable actors, its `ClassSettings`.
    """

    source: bytes = b""
    blob: str = ""
    name: str = ""
    where: list[str] = field(default_factory=list)
    spec: Mapping[str, Any] = field(default_factory=dict)
    max_surge: int = 0
    health: Mapping[str, object] = field(default_factory=dict)
    drain: float = 0.0
    start_timeout: float = 0.0
    ready_after: float = 0.0
    health_host: str = ""
    actor: Mapping[str, object] = field(default_factory=dict)

    def to_plain(self) -> dict[str, object]:
        """See `Record`."""
        return Record.to_plain(self) | old_records.service_marks(self.spec)


@dataclass(frozen=True, slots=True)
class Placement(Record):
    """A node's stored agreement to run the new `version` of a service in place of the replica in `slot`."""

    version: int = 0
    slot: int = 0


@dataclass(frozen=True, slots=True)
class Replica(Task):
    """A replica of a service.

    Attributes:
        version: the version that it runs.
        ready: whether it is ready.
        process: its process, as `PID@PEER`; empty until it is ready.
        address: the URL at which it serves requests, if any.
        ends: the number of consecutive exits.
        why: the reason for the last exit; empty if it has never exited.
        said: its last output before that exit.
    """

    version: int = 1
    ready: bool = False
    process: str = ""
    address: str = ""
    ends: int = 0
    why: str = ""
    said: str = ""

    def without_node(self) -> Replica:
        """Return a copy of the record with no node assigned."""
        return replace(self, holder=0, fence=0, ready=False, process="", address="", due=0.0)

    def with_version(self, version: int) -> Replica:
        """Return a copy of the record for the given version. A new version resets the failure history."""
        if version == self.version:
            return self
        return replace(self, version=version, ends=0, why="", said="", due=0.0)


class RunId(NamedTuple):
    """Identifies a run of a replica. Replicas that a node has claimed together share their fencing token."""

    slot: int
    fence: int


class ReadyReplica(NamedTuple):
    """A replica that takes calls: its slot, its node's peer id, its fencing token, and its node's lease."""

    slot: int
    peer: str
    fence: int
    holder: int

    @property
    def number(self) -> int:
        """The replica's number, which both of its slots have."""
        return replica_of(self.slot)

    @property
    def run(self) -> RunId:
        """The run that takes the calls."""
        return RunId(self.slot, self.fence)


@dataclass(frozen=True, slots=True)
class Run(Record):
    """One run of a replica. Its node writes the record under its lease.

    Attributes:
        stopping: why the replica is stopping; empty if it is not.
    """

    stopping: str = ""


@dataclass(frozen=True, slots=True)
class Health(Record):
    """The problem of a running replica."""

    problem: str = ""

    def __str__(self) -> str:
        """Return the problem as one short line, whatever the account has stored."""
        return _printable(self.problem)


def _printable(text: str) -> str:
    return "".join(each if each.isprintable() else " " for each in text[:MAX_CAUSE_LENGTH]).strip()


def run_key(slot: int, fence: int) -> str:
    """Return the key of a `Run`, relative to its service."""
    return f"{RUN_PREFIX}{slot}/{fence}"


def parse_run_key(key: str) -> tuple[int, int]:
    """Return the slot and the fencing token in the key of a `Run`. Raises `LocalError`."""
    slot, _, fence = key.removeprefix(RUN_PREFIX).partition("/")
    try:
        return int(slot), int(fence)
    except ValueError:
        raise LocalError(f"invalid key for the run of a replica: {key!r}") from None


def has_predecessor(
    slot: int, runs: Iterable[tuple[int, int]], copies: Mapping[int, tuple[Replica, int]]
) -> bool:
    """Return whether a replica has to wait for a run with the same number that has lost its claim.

    Args:
        slot: the slot of the replica.
        runs: the slot and the fencing token of each `Run` of the service.
        copies: the replicas by slot, each with the version of its record.
    """
    claimed = {(each, copy.fence or version) for each, (copy, version) in copies.items()}
    return any(replica_of(run[0]) == replica_of(slot) and run not in claimed for run in runs)


class Step(Enum):
    """The next action for the node that runs a replica."""

    NOTHING = auto()
    REPLACE = auto()
    """Stop the replica, so that it restarts with the service's version."""
    FINISH_UPDATE = auto()
    """Record that the update is complete, and delete the obsolete versions."""


def replica_of(slot: int) -> int:
    """Return the replica number for a record slot. Each replica has two slots, for rolling updates."""
    return slot % SURGE_SLOT_OFFSET


def alternate_replica_slot(slot: int) -> int:
    """Return the replica's other record slot. Each replica has two slots, for rolling updates."""
    return slot + SURGE_SLOT_OFFSET if slot < SURGE_SLOT_OFFSET else replica_of(slot)


def find_leftover_replica_slot(service: Service, copies: Mapping[int, Replica]) -> int | None:
    """Return the slot of a replica record that is left over from a scale-down or an update, or None."""

    def rank(slot: int) -> tuple[bool, bool, bool, int]:
        copy = copies[slot]
        return copy.version == service.version, copy.ready, bool(copy.holder), -slot

    for slot, copy in copies.items():
        twin = alternate_replica_slot(slot)
        if replica_of(slot) >= service.copies:
            return slot
        if twin in copies and rank(twin) > rank(slot) and (copies[twin].ready or not copy.ready):
            return slot
    return None


def is_updating(service: Service, copies: Mapping[int, Replica]) -> bool:
    """Return True while an update or a rollback is under way."""
    outdated = any(copy.version != service.version for copy in copies.values())
    return (
        bool(service.before and copies) or outdated or find_leftover_replica_slot(service, copies) is not None
    )


def _are_started_replacements_done(service: Service, copies: Mapping[int, Replica]) -> bool:
    new = [copy for copy in copies.values() if copy.version == service.version]
    return all(copy.ready for copy in new) and not any(
        alternate_replica_slot(slot) in copies for slot in copies
    )


def next_to_replace(service: Service, copies: Mapping[int, Replica]) -> int | None:
    """Return the record slot of the next replica to replace, preferring replicas that are not ready."""
    old = [(copy.ready, slot) for slot, copy in copies.items() if copy.version != service.version]
    return min(old)[1] if old and _are_started_replacements_done(service, copies) else None


def fallback_version(service: Service, copies: Collection[Replica]) -> int:
    """Return the last version that was rolled out completely, even if no node has recorded that yet."""
    is_complete = copies and all(copy.ready and copy.version == service.version for copy in copies)
    return service.version if is_complete else service.before or service.version


def previous_version(service: Service, stored: Collection[int]) -> int:
    """Return the stored version that ran before the desired one; 0 if there is none."""
    if service.before in stored:
        return service.before
    return max((each for each in stored if each < service.version), default=0)


def obsolete_versions(service: Service, stored: Collection[int]) -> list[int]:
    """Return the versions to delete after an update: all but the desired and the previous one."""
    kept = service.version, previous_version(service, stored)
    return [each for each in stored if each not in kept]


def with_previous_version(service: Service, why: str) -> Service:
    """Return the service record, rolled back to the previous version."""
    trouble = f"version {service.version} was rolled back: {why}"
    return replace(service, version=service.before, before=0, trouble=trouble)


def next_step(service: Service, copies: Mapping[int, Replica], versions: int, number: int) -> Step:
    """Return the next action for the node that runs one of a service's replicas.

    Args:
        service: the desired state.
        copies: the replicas, by slot.
        versions: the number of stored versions, not counting the previous one.
        number: the slot of the replica that this node runs.
    """
    if not _are_started_replacements_done(service, copies):
        return Step.NOTHING
    if (slot := next_to_replace(service, copies)) is not None:
        return Step.REPLACE if slot == number else Step.NOTHING
    return Step.FINISH_UPDATE if number == min(copies) and (service.before or versions > 1) else Step.NOTHING


def records_after_exit(
    service: Service, copy: Replica, why: str, said: str, now: float, lasted: float, *, surge: bool = False
) -> tuple[Replica, Service]:
    """Return the new records of a replica and its service after the replica exited or failed to start.

    Args:
        service: the desired state.
        copy: the replica's previous record.
        why: the exit reason.
        said: its last output.
        now: the time, in seconds since the epoch.
        lasted: how long it ran, in seconds.
        surge: True if the replica runs beside its predecessor, so that a rollback deletes its output.
    """
    ends = 1 if lasted >= STABLE_AFTER_SECONDS else copy.ends + 1
    due = now + exponential_delay(ends - 1, FIRST_RESTART_DELAY_SECONDS, MAX_RESTART_DELAY_SECONDS)
    after = replace(copy.without_node(), ends=ends, why=why, said=said, due=due)
    if service.before and copy.version == service.version:
        lines = _EXCEPTION_PATTERN.findall(said) or (said.strip().splitlines() if surge else [])
        service = with_previous_version(service, f"{why} ({_printable(lines[-1])})" if lines else why)
        after = replace(after, version=service.version, due=0.0)
    return after, service
