"""The records of work in a cluster's store, and the keys that they lie under.

    work/ACCOUNT/NAME/use           what is run for each job of a queue, and how
    work/ACCOUNT/NAME/program       the same, where commit `7f7c4464` does not know all of it
    work/ACCOUNT/NAME/turn          when the jobs of a queue with a bound were begun last
    work/ACCOUNT/NAME/job/KEY       a job that has no result yet
    work/ACCOUNT/NAME/item/KEY      the CID of its item, where that is a blob: it has nodes keep the blob
    work/ACCOUNT/NAME/done/KEY      the result of a job (`results.py`)
    work/ACCOUNT/NAME/runs/KEY      the attempts of a job, written with each start and each end
    work/ACCOUNT/NAME/old/KEY       a task that is due when this result is to be removed
    holder/NUMBER                   the node that holds the lease of this number

What is run by one node at a time is a *task*: a record with `begun`, `holder`, `due` and `priority`, which
`schedule.py` chooses by. Each kind of task is a subclass of `Task`, and has keys of its own.

Rules that hold here:

1. A record says its form. One of a later form, or with a field that is not known here, is left to the nodes
   that know it. A field that has its default is left out, so that earlier versions read what they know.
2. A node looks only at the kinds of keys that it knows. So an earlier version never takes up what a later one
   has brought (test_what_the_first_version_reads).
3. An account may have written anything into its own records: what cannot be read raises `LocalError`, and
   concerns nobody else.

The named tests are in `tests/work/test_work_records.py`.
"""

from __future__ import annotations

from dataclasses import dataclass, field, fields
from functools import cache
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Self

from wetware.base import plain_data
from wetware.errors import LocalError

if TYPE_CHECKING:
    from collections.abc import Mapping

__all__ = ["DONE", "FORM", "HOLDERS", "ITEM", "JOB", "JOBS", "OLD", "PROGRAM", "TURN", "USE", "WORK"]
__all__ += ["Job", "Place", "Record", "Task", "Turn", "Use", "has_later_names"]
__all__ += ["RUNS", "DamagedRecordError", "Runs"]

JOBS: Final = "jobs"
"""The name of an account's part of these records in sessions and policies."""
FORM: Final = 1
WORK: Final = "work/"
HOLDERS: Final = "holder/"
USE: Final = "use"
PROGRAM: Final = "program"
TURN: Final = "turn"
JOB: Final = "job/"
DONE: Final = "done/"
OLD: Final = "old/"
ITEM: Final = "item/"
RUNS: Final = "runs/"

_MAY_BE: Final[dict[type, tuple[type, ...]]] = {float: (int, float), type(None): (object,)}


class DamagedRecordError(LocalError):
    """No version can read the record, unlike one of a later form."""


@dataclass(frozen=True, slots=True)
class Record:
    """A record; its fields have plain data of the types of their defaults."""

    def content(self) -> bytes:
        """The record as bytes."""
        defaults = _defaults(type(self))  # type: ignore[arg-type]  # a class is hashable
        said = {name: value for name in defaults if (value := getattr(self, name)) != defaults[name]}
        return plain_data.encode({"form": FORM, **said}, large_numbers=True)

    @classmethod
    def read(cls, content: bytes) -> Self:
        """Read a record. Raises `LocalError`."""
        try:
            found = plain_data.decode(content)
        except (ValueError, RecursionError) as error:
            raise DamagedRecordError(f"a record of work is damaged: {error}") from None
        allowed = _types(cls)  # type: ignore[arg-type]  # as above
        if not isinstance(found, dict) or found.pop("form", None) != FORM or found.keys() - allowed.keys():
            raise LocalError("a record of work is of a form that this version does not know")
        for name, value in found.items():
            if not isinstance(value, allowed[name]):
                raise DamagedRecordError(
                    f"a record of work is damaged: its {name} is a {type(value).__name__}"
                )
        return cls(**found)


@cache
def _defaults(kind: type) -> dict[str, Any]:
    return {
        each.name: each.default_factory() if callable(each.default_factory) else each.default
        for each in fields(kind)
    }


@cache
def _types(kind: type) -> dict[str, tuple[type, ...]]:
    """The types that each field may have."""
    usual = {name: type(default) for name, default in _defaults(kind).items()}
    return {
        each.name: each.metadata.get("types") or _MAY_BE.get(usual[each.name], (usual[each.name],))
        for each in fields(kind)
    }


def has_later_names(spec: Mapping[str, Any], *more: str) -> bool:
    """Whether the arguments of a start have names that commit `3536b533` does not look up, or one of `more`.

    The record says so in its field `named`, and nodes of that commit leave it to others (rule 1).
    """
    return not spec.keys().isdisjoint(("secrets", "secret_headers", "patience", *more))


@dataclass(frozen=True, slots=True)
class Task(Record):
    """A record of what one node runs at a time.

    Attributes:
        begun: how often it was begun.
        holder: the lease of the node that runs it; 0 for none.
        due: the time before which it is not begun, in seconds from the epoch; infinite for what waits for
            something else than time.
        priority: larger ones are begun first.
        fence: the number of its run, which is the version of the record at its beginning; 0 as long as the
            record has that version. Each later run has a larger one.
    """

    begun: int = 0
    holder: int = 0
    due: float = 0.0
    priority: int = 0
    fence: int = 0


@dataclass(frozen=True, slots=True)
class Job(Task):
    """A job that has no result yet.

    Attributes:
        item: what the program is given.
        large: the CID of the blob that has the item, where that is large; else empty.
        files: the CID of the blob that has the job's own files; else empty. Nodes that do not know this field
            leave the job to others (rule 1).
    """

    item: Any = None
    large: str = ""
    files: str = ""


@dataclass(frozen=True, slots=True)
class Runs(Record):
    """What readers of earlier versions would reject in a job or its result.

    Attributes:
        attempts: for each of the latest attempts, its number, node, start, end (0 if unknown) and error.
        priority, files: those of the job, for `retry`.
    """

    attempts: list[Any] = field(default_factory=list)
    priority: int = 0
    files: str = ""


@dataclass(frozen=True, slots=True)
class Use(Record):
    """The program that is run for each job of a queue.

    Attributes:
        source: Python source, which finds the job's item as `item`; or the content of a program's file.
        suffix: the suffix of that file's name; empty for source.
        spec: the arguments of each run, as `RemoteNode.run` takes them.
        tries: how often a job may be begun.
        at_once: the most jobs that run at a time in the whole cluster; 0 for no bound.
        rate: the most jobs that are begun in a second; 0 for no bound.
        keep: the seconds for which a result is kept; 0 for ever.
        named: see `has_later_names`.
        grants: True if `spec` has durable capabilities, so that nodes of format 4 skip the queue.
    """

    source: str | bytes = field(default="", metadata={"types": (str, bytes)})
    suffix: str = ""
    spec: Mapping[str, Any] = field(default_factory=dict)
    tries: int = 1
    at_once: int = 0
    rate: float = 0.0
    keep: float = 0.0
    named: bool = False
    grants: bool = False

    @property
    def kind(self) -> str:
        """The key that the record lies under: nodes that would pass over a part of it must not find it."""
        return PROGRAM if self.at_once or self.rate or self.keep or self.named else USE


@dataclass(frozen=True, slots=True)
class Turn(Record):
    """The record that is written with each beginning of jobs in a queue that has a bound.

    Attributes:
        until: the time up to which the rate is used up, in seconds from the epoch.
    """

    until: float = 0.0


class Place(NamedTuple):
    """The place of a record.

    Attributes:
        queue: the beginning of the keys of its queue, `work/ACCOUNT/NAME/`.
        kind: such as `USE`; with a slash at the end where there are several of the kind, as of `JOB`.
        key: which one of those it is; else empty.
    """

    queue: str
    kind: str
    key: str = ""

    @classmethod
    def of(cls, key: str) -> Place | None:
        """The place that a key names; None for another key."""
        parts = key.split("/", 3)
        if len(parts) < 4 or f"{parts[0]}/" != WORK:
            return None
        rest = parts[3]
        kind = rest[: rest.find("/") + 1] or rest
        return cls(key.removesuffix(rest), kind, rest.removeprefix(kind))

    def __str__(self) -> str:
        """The key in the store."""
        return f"{self.queue}{self.kind}{self.key}"

    @property
    def number(self) -> int:
        """The key as a number. Raises `LocalError` where it is none."""
        if not (self.key.isascii() and self.key.isdecimal() and len(self.key) < 10):
            raise LocalError(f"{self.key!r} is no number of a record")
        return int(self.key)

    @property
    def name(self) -> str:
        """The name of the queue or the service."""
        return self.queue.split("/")[2]

    @property
    def account(self) -> str:
        """The account whose work it is."""
        return self.queue.split("/")[1]
