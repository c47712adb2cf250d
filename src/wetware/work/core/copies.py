"""The records of services, and what the holder of a copy does next. No I/O.

    work/ACCOUNT/NAME/service       how many copies are wished, and of which version
    work/ACCOUNT/NAME/version/N     a version: its program, and what it is given
    work/ACCOUNT/NAME/copy/N        a copy, which one node at a time holds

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

The named tests are in `tests/work/test_copies.py`.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from enum import Enum, auto
from typing import TYPE_CHECKING, Any, Final

from wetware.work.core.records import Record, Task

if TYPE_CHECKING:
    from collections.abc import Mapping

__all__ = ["COPY", "SERVICE", "VERSION", "Copy", "Service", "Step", "Version", "ended", "next_step"]

SERVICE: Final = "service"
VERSION: Final = "version/"
COPY: Final = "copy/"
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
    """

    source: bytes = b""
    blob: str = ""
    name: str = ""
    where: list[str] = field(default_factory=list)
    spec: Mapping[str, Any] = field(default_factory=dict)
    named: bool = False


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


class Step(Enum):
    """A step of the holder of a copy."""

    NOTHING = auto()
    REPLACE = auto()
    """End it, and have it started in the service's version."""
    SETTLE = auto()
    """Write that all copies have the service's version, and remove the other versions."""


def next_step(service: Service, copies: Mapping[int, Copy], versions: int, number: int) -> Step:
    """The step that the holder of a copy takes for its service now.

    Args:
        service: the service.
        copies: its copies, by number.
        versions: the number of versions that the store has.
        number: the holder's copy.
    """
    new = [copy for copy in copies.values() if copy.version == service.version]
    if not all(copy.ready for copy in new):
        return Step.NOTHING
    if old := [(copy.ready, at) for at, copy in copies.items() if copy.version != service.version]:
        return Step.REPLACE if min(old)[1] == number else Step.NOTHING  # those that do not serve go first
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
    due = now + min(FIRST * 2 ** (ends - 1), LONGEST)
    after = replace(copy.free(), ends=ends, why=why, said=said, due=due)
    if service.before and copy.version == service.version:
        trouble = f"version {service.version} was taken back: {why}"
        service = replace(service, version=service.before, before=0, trouble=trouble)
        after = replace(after, version=service.version, due=0.0)
    return after, service
