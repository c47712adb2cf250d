"""The records of services, and what the holder of a copy does next. No I/O.

    work/ACCOUNT/NAME/service       how many copies are wished, and of which version
    work/ACCOUNT/NAME/version/N     a version: its program, and what it is given
    work/ACCOUNT/NAME/copy/N        a copy, which one node at a time holds
    work/ACCOUNT/NAME/placement     the replica whose successor a node has accepted

A service is so many copies of a program until it is removed. Copies are tasks: any node claims one that
nobody holds. Nobody drives an update either: the holder of each copy sees from the records when its turn has
come.

Rules that hold here:

1. An update replaces one copy after the other: the next one when all that have the new version are ready
   (test_an_update).
2. Where a copy of the new version ends, or is not ready in time, before all have it, the service goes back to
   the version before, in the same way (test_back).
3. A copy that has ended is started again, after twice as long each time; one that has lasted for `STEADY`
   seconds counts as new (test_ends).
4. A replica stops for an update only after a node has accepted its successor. With `max_surge`, the successor
   gets the replica's second slot (`twin_of`), and the replica stops only when the successor is ready.

The named tests are in `tests/work/test_replicas.py`.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from enum import Enum, auto
from typing import TYPE_CHECKING, Any, Final

from wetware.base.backoff import exponential
from wetware.work.core.records import Record, Task

if TYPE_CHECKING:
    from collections.abc import Mapping

__all__ = ["COPY", "SERVICE", "VERSION", "Copy", "Service", "Step", "Version", "ended", "next_step"]
__all__ += ["PLACEMENT", "Placement", "is_updating", "next_to_replace", "replica_of", "rolled_back"]
__all__ += ["surplus", "twin_of"]

SERVICE: Final = "service"
VERSION: Final = "version/"
COPY: Final = "copy/"
PLACEMENT: Final = "placement"
SECOND_SLOTS: Final = 1000
"""Replica N is stored in slot N or, after an update with `max_surge`, in slot N + `SECOND_SLOTS`."""
STEADY: Final = 60.0
FIRST: Final = 0.5
"""Seconds until a copy that has ended is started again."""
LONGEST: Final = 60.0


@dataclass(frozen=True, slots=True)
class Service(Record):
    """The wished state of a service.

    Attributes:
        copies: the number of copies.
        version: the version that all copies are to have.
        before: the version to go back to if this one does not become ready; 0 for none.
        latest: the number of the last version that there was.
        trouble: why the last update was taken back; empty if it was not.
    """

    copies: int = 1
    version: int = 1
    before: int = 0
    latest: int = 1
    trouble: str = ""


@dataclass(frozen=True, slots=True)
class Version(Record):
    """A version of a service.

    Attributes:
        source: the bytes of the program; empty where they are in a blob.
        blob: the CID of that blob.
        name: the name of the program's file.
        where: the conditions for a node (see `placement.Condition`).
        spec: the arguments of each start, as `RemoteNode.spawn` takes them.
        named: see `has_later_names`.
        max_surge: 1 if a new replica is ready before the old one stops, else 0.
        grants: True if `spec` has durable capabilities. Nodes of format 4 skip versions with either field.
    """

    source: bytes = b""
    blob: str = ""
    name: str = ""
    where: list[str] = field(default_factory=list)
    spec: Mapping[str, Any] = field(default_factory=dict)
    named: bool = False
    max_surge: int = 0
    grants: bool = False


@dataclass(frozen=True, slots=True)
class Placement(Record):
    """A node's statement that it can run a version in place of the replica in a slot."""

    version: int = 0
    slot: int = 0


@dataclass(frozen=True, slots=True)
class Copy(Task):
    """A copy of a service.

    Attributes:
        version: the version that it runs.
        ready: whether it is ready.
        process: the name of its process, `PID@PEER`; empty before it is ready.
        address: the URL at which it answers requests; empty for none.
        ends: how often in a row it has ended.
        why: how it has ended last; empty as long as it has not.
        said: the end of what it had written then.
    """

    version: int = 1
    ready: bool = False
    process: str = ""
    address: str = ""
    ends: int = 0
    why: str = ""
    said: str = ""

    def free(self) -> Copy:
        """The copy without a holder."""
        return replace(self, holder=0, fence=0, ready=False, process="", address="", due=0.0)

    def of_version(self, version: int) -> Copy:
        """Return the replica with another version, to which its earlier failures do not apply."""
        if version == self.version:
            return self
        return replace(self, version=version, ends=0, why="", said="", due=0.0)


class Step(Enum):
    """A step of the holder of a copy."""

    NOTHING = auto()
    REPLACE = auto()
    """End it, and have it started in the service's version."""
    SETTLE = auto()
    """Write that all copies have the service's version, and remove the other versions."""


def replica_of(slot: int) -> int:
    """Return the number of the replica in a slot."""
    return slot % SECOND_SLOTS


def twin_of(slot: int) -> int:
    """Return the other slot of the same replica."""
    return slot + SECOND_SLOTS if slot < SECOND_SLOTS else replica_of(slot)


def surplus(service: Service, copies: Mapping[int, Copy]) -> int | None:
    """Return a slot to delete: its replica was scaled away, or its twin makes it unnecessary."""

    def rank(slot: int) -> tuple[bool, bool, bool, int]:
        copy = copies[slot]
        return copy.version == service.version, copy.ready, bool(copy.holder), -slot

    for slot, copy in copies.items():
        twin = twin_of(slot)
        if replica_of(slot) >= service.copies:
            return slot
        if twin in copies and rank(twin) > rank(slot) and (copies[twin].ready or not copy.ready):
            return slot
    return None


def is_updating(service: Service, copies: Mapping[int, Copy]) -> bool:
    """Return True while an update or a rollback is under way."""
    outdated = any(copy.version != service.version for copy in copies.values())
    return bool(service.before and copies) or outdated or surplus(service, copies) is not None


def _is_between_steps(service: Service, copies: Mapping[int, Copy]) -> bool:
    new = [copy for copy in copies.values() if copy.version == service.version]
    return all(copy.ready for copy in new) and not any(twin_of(slot) in copies for slot in copies)


def next_to_replace(service: Service, copies: Mapping[int, Copy]) -> int | None:
    """Return the slot whose replica is due to be replaced. Those that do not serve go first."""
    old = [(copy.ready, slot) for slot, copy in copies.items() if copy.version != service.version]
    return min(old)[1] if old and _is_between_steps(service, copies) else None


def rolled_back(service: Service, why: str) -> Service:
    """Return the service after its update has failed."""
    trouble = f"version {service.version} was rolled back: {why}"
    return replace(service, version=service.before, before=0, trouble=trouble)


def next_step(service: Service, copies: Mapping[int, Copy], versions: int, number: int) -> Step:
    """The step that the holder of a copy takes for its service now.

    Args:
        service: the service.
        copies: its copies, by number.
        versions: the number of versions that the store has.
        number: the holder's copy.
    """
    if not _is_between_steps(service, copies):
        return Step.NOTHING
    if (slot := next_to_replace(service, copies)) is not None:
        return Step.REPLACE if slot == number else Step.NOTHING
    return Step.SETTLE if number == min(copies) and (service.before or versions > 1) else Step.NOTHING


def ended(
    service: Service, copy: Copy, why: str, said: str, now: float, lasted: float
) -> tuple[Copy, Service]:
    """The copy and the service after a copy has ended by itself, or could not start.

    Args:
        service: the service.
        copy: the copy as it was.
        why: how it has ended.
        said: the end of what it had written.
        now: the time, in seconds from the epoch.
        lasted: the seconds for which it has run.
    """
    ends = 1 if lasted >= STEADY else copy.ends + 1
    due = now + exponential(ends - 1, FIRST, LONGEST)
    after = replace(copy.free(), ends=ends, why=why, said=said, due=due)
    if service.before and copy.version == service.version:
        service = rolled_back(service, why)
        after = replace(after, version=service.version, due=0.0)
    return after, service
