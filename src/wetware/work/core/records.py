"""The records of durable work in the key-value store, and their keys.

    work/ACCOUNT/NAME/use           the program and the settings of a simple queue (`QueueConfig.kind`)
    work/ACCOUNT/NAME/program       the same, for any other queue
    work/ACCOUNT/NAME/turn          serializes the claims in a queue with a concurrency or rate limit
    work/ACCOUNT/NAME/turn/SHARD    the same for the limits of groups (`groups.py`)
    work/ACCOUNT/NAME/job/KEY       a job that has no result yet
    work/ACCOUNT/NAME/item/KEY      pins the blobs of a job's item and files
    work/ACCOUNT/NAME/done/KEY      the result of a job (`results.py`)
    work/ACCOUNT/NAME/runs/KEY      the attempts of a job, written together with each claim and each outcome
    work/ACCOUNT/NAME/old/KEY       a task that is due when this result expires (`node/sweeper.py`)
    holder/NUMBER                   the node that holds the lease with this number

A *task* is a record that one node at a time runs. `schedule.py` chooses tasks by `begun`, `holder`, `due` and
`priority`. Each kind of task is a subclass of `Task` with its own key prefix. Invariants:

1. A node leaves a record that `needs` a later version, or has an unknown field, to newer nodes. Fields with
   default values are omitted, so that the previous release can read records that use no new feature.
2. A node reads only the key prefixes that it knows, so it never runs a newer kind of task.
3. An account can write anything into its own records. An unreadable record raises `LocalError`, and affects
   no other work.
4. `Record.read` returns today's form, whichever format has stored the record (`old_records.py`).

Tests: `tests/work/test_work_records.py`.
"""

from __future__ import annotations

import math
import re
import sys
from contextlib import AbstractContextManager
from dataclasses import dataclass, field, fields
from functools import cache
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Self

from wetware.base.values import plain_data
from wetware.base.versions import (
    CURRENT_VERSION,
    PREVIOUS_VERSION,
    TooNewError,
    Version,
    readable_fields,
    with_version,
)
from wetware.errors import LocalError
from wetware.spawn.options import OPTIONS
from wetware.work.core import old_records

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from wetware.kv.core.transaction import Item

__all__ = [
    "DONE_PREFIX",
    "EXPIRY_PREFIX",
    "ITEM_PREFIX",
    "JOBS_GRANT",
    "JOB_PREFIX",
    "LEASE_HOLDER_PREFIX",
    "PAUSED_REASON",
    "PROGRAM_KEY",
    "QUEUE_CLAIM_KEY",
    "QUEUE_CONFIG_KEY",
    "READ_ONLY_SUFFIX",
    "RECORD_FORMAT",
    "WORK_PREFIX",
]
__all__ += ["Job", "QueueClaim", "QueueConfig", "Record", "RecordKey", "Task"]
__all__ += [
    "ATTEMPT_HISTORY_PREFIX",
    "AttemptHistory",
    "DamagedRecordError",
    "check_not_too_new",
    "has_actor_grant",
    "ignoring_damage",
    "is_actor_grant",
    "needed_version",
]

JOBS_GRANT: Final = "jobs"
"""The name of the grant and of the session capability that give access to an account's work records."""
READ_ONLY_SUFFIX: Final = ":ro"
"""Follows the name of a volume in `dirs`. Without it, the volume is writable."""
RECORD_FORMAT: Final = 1
WORK_PREFIX: Final = "work/"
LEASE_HOLDER_PREFIX: Final = "holder/"
QUEUE_CONFIG_KEY: Final = "use"
PROGRAM_KEY: Final = "program"
QUEUE_CLAIM_KEY: Final = "turn"
JOB_PREFIX: Final = "job/"
DONE_PREFIX: Final = "done/"
EXPIRY_PREFIX: Final = "old/"
ITEM_PREFIX: Final = "item/"
ATTEMPT_HISTORY_PREFIX: Final = "runs/"
PAUSED_REASON: Final = "the queue is paused: resume it with `ww job resume`"

_VERSIONED_RECORD: Final = re.compile(rb'\{"needs":"(\d{1,4})\.(\d{1,4})","record":\{"form":')
_ACCEPTED_TYPES: Final[dict[type, tuple[type, ...]]] = {float: (int, float), type(None): (object,)}


class DamagedRecordError(LocalError):
    """A record is corrupt. A record that merely has a newer format raises a plain `LocalError`."""


class ignoring_damage(AbstractContextManager["ignoring_damage"]):  # noqa: N801 - like `contextlib.suppress`
    """Suppress `LocalError` and `others`, but not `TooNewError`. Use it if the fallback leads to a write."""

    def __init__(self, *others: type[Exception]) -> None:
        self._suppressed: tuple[type[Exception], ...] = LocalError, *others

    def __exit__(self, _kind: object, error: object, _traceback: object) -> bool:
        return isinstance(error, self._suppressed) and not isinstance(error, TooNewError)


@dataclass(frozen=True, slots=True)
class Record:
    """A stored record. Each field holds plain data of the same type as its default."""

    @property
    def needs(self) -> Version | None:
        """The version that all nodes need for this record; None if the previous release has its features."""
        return None

    _convert = staticmethod(old_records.without_marks)

    def content(self) -> bytes:
        """Encode the record."""
        return plain_data.encode(self.to_plain(), large_numbers=True)

    def to_plain(self) -> dict[str, object]:
        """Return the plain data that `content` encodes."""
        defaults = _field_defaults(type(self))  # type: ignore[arg-type]  # a class is hashable
        changed = {name: value for name in defaults if (value := getattr(self, name)) != defaults[name]}
        needs = _needed_by(changed["spec"], self.needs) if "spec" in changed else self.needs
        return with_version({"form": RECORD_FORMAT, **changed}, needs)

    @classmethod
    def read(cls, content: bytes) -> Self:
        """Decode a record. Raises `LocalError`."""
        try:
            found = readable_fields(plain_data.decode(content))
            found = cls._convert(found) if isinstance(found, dict) else found
        except (ValueError, RecursionError) as error:
            raise DamagedRecordError(
                f"a stored job, service or function record is damaged: {error}"
            ) from None
        allowed = _allowed_field_types(cls)  # type: ignore[arg-type]  # as above
        if (
            not isinstance(found, dict)
            or found.pop("form", None) != RECORD_FORMAT
            or found.keys() - allowed.keys()
        ):
            raise LocalError(
                "a stored job, service or function record has an unknown format: upgrade wetware"
            )
        for name, value in found.items():
            if not isinstance(value, allowed[name]):
                raise DamagedRecordError(
                    f"a stored job, service or function record is damaged: "
                    f"its {name} is a {type(value).__name__}"
                )
            if type(value) is int and float in allowed[name] and abs(value) > sys.float_info.max:
                found[name] = math.inf if value > 0 else -math.inf  # or arithmetic with it would raise
        return cls(**found)


def _needed_by(spec: Mapping[str, object], needs: Version | None) -> Version | None:
    """Return the latest of `needs` and the versions that have added these stored options."""
    for name, row in OPTIONS.items():
        if row.stored.since and (row.stored.key or name) in spec:
            needs = max(Version(*row.stored.since), needs or PREVIOUS_VERSION)
    return needs


def is_actor_grant(grant: object) -> bool:
    """Return whether a stored grant (`grant_spec.py`) is a key or a class of durable actors."""
    return isinstance(grant, dict) and grant.get("kind") == "actor"


def has_actor_grant(spec: Mapping[str, object]) -> bool:
    """Return whether the stored options of a spawn have such a grant."""
    return isinstance(grants := spec.get("grants"), dict) and any(map(is_actor_grant, grants.values()))


def needed_version(content: bytes) -> Version:
    """Return the version that an encoded record or result needs, without decoding it."""
    found = _VERSIONED_RECORD.match(content)
    return Version(int(found[1]), int(found[2])) if found else PREVIOUS_VERSION


def check_not_too_new(*items: Item | None) -> None:
    """Raise `TooNewError` if this version must leave one of these records alone."""
    for item in filter(None, items):
        if (needs := needed_version(item.value)) > CURRENT_VERSION:
            raise TooNewError(f"the record {item.key!r} needs wetware {needs}: upgrade wetware")


@cache
def _field_defaults(kind: type) -> dict[str, Any]:
    return {
        each.name: each.default_factory() if callable(each.default_factory) else each.default
        for each in fields(kind)
    }


@cache
def _allowed_field_types(kind: type) -> dict[str, tuple[type, ...]]:
    """Return the permitted types of each field."""
    usual = {name: type(default) for name, default in _field_defaults(kind).items()}
    return {
        each.name: each.metadata.get("types") or _ACCEPTED_TYPES.get(usual[each.name], (usual[each.name],))
        for each in fields(kind)
    }


@dataclass(frozen=True, slots=True)
class Task(Record):
    """The stored record of a unit of work, which at most one node runs at a time.

    Attributes:
        begun: the number of attempts so far.
        holder: the lease id of the node that runs the task; 0 if no node has claimed it.
        due: its earliest start, in seconds since the epoch; infinite if it waits for an event instead.
        priority: tasks with a higher priority start first.
        fence: the fencing token of the current run, which is the version that the record got when it was
            claimed. The field is 0 until the record is modified again. Each later run has a higher token.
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
        item: the job's input value, which is passed to the program.
        large: the CID of the blob with the item, if the item is large.
        files: the CID of the blob with the job's own files, if it has any.
        group: the name of the group whose limits apply to the job, if any.
    """

    item: Any = None
    large: str = ""
    files: str = ""
    group: str = ""


@dataclass(frozen=True, slots=True)
class AttemptHistory(Record):
    """A job's attempt history, together with its priority, files and trace context.

    Attributes:
        attempts: for each of the latest attempts, its number, node, start, end (0 if unknown) and error.
        priority, files, group: the job's priority, files and group, which `retry` reuses.
        trace: the W3C `traceparent` of the span that submitted the work, if that was traced.
        instance: distinguishes a job's idempotency keys from those of its namesakes.
        uses_frames: whether a function has run with an interpreter that 0.5.0 cannot host. The mark is here
            because a node reads this record before each claim, whereas a client can do without it.
    """

    attempts: list[Any] = field(default_factory=list)
    priority: int = 0
    files: str = ""
    trace: str = ""
    group: str = ""
    instance: str = ""
    uses_frames: bool = False

    _convert = staticmethod(old_records.attempts)

    @property
    def needs(self) -> Version | None:
        """See `Record`."""
        return Version(0, 6) if self.uses_frames else None


@dataclass(frozen=True, slots=True)
class QueueConfig(Record):
    """The program and the settings of a queue.

    Attributes:
        source: Python source, which reads the job's item from `item`; or the content of a program file.
        suffix: the suffix of that file's name; empty for source.
        spec: the arguments of each run, as `RemoteNode.run` takes them.
        tries: the maximum number of attempts for each job.
        at_once: the maximum number of concurrent jobs in the cluster; 0 for no limit.
        rate: the maximum number of starts per second; 0 for no limit.
        keep: how long results are retained, in seconds; 0 for no expiry.
        group_at_once, group_rate: like `at_once` and `rate`, for each group of jobs.
        paused: True if no job may start.
        backoff, max_backoff: the first and the longest delay of a retry, in seconds; None for the default.
        blob: the CID of a large program file, in place of `source`.
        where: the placement conditions.
        fresh_attempts: whether the calls of each attempt get new idempotency keys.
    """

    source: str | bytes = field(default="", metadata={"types": (str, bytes)})
    suffix: str = ""
    spec: Mapping[str, Any] = field(default_factory=dict)
    tries: int = 1
    at_once: int = 0
    rate: float = 0.0
    keep: float = 0.0
    group_at_once: int = 0
    group_rate: float = 0.0
    paused: bool = False
    backoff: float | None = None
    max_backoff: float | None = None
    blob: str = ""
    where: Sequence[str] = field(default_factory=list)
    fresh_attempts: bool = False

    @property
    def needs(self) -> Version | None:
        """See `Record`."""
        return Version(0, 6) if self.fresh_attempts else super().needs

    @property
    def kind(self) -> str:
        """The key, relative to its queue, under which this record is stored.

        Every release must choose the same one, because an application knows its queue by that record.
        """
        is_simple = old_records.is_simple_queue(self.to_plain(), self.spec) and not has_actor_grant(self.spec)
        return QUEUE_CONFIG_KEY if is_simple else PROGRAM_KEY


@dataclass(frozen=True, slots=True)
class QueueClaim(Record):
    """A per-queue record that makes nodes claim jobs in turn, to enforce a concurrency or rate limit.

    A node writes this record each time it claims jobs from a queue that has such a limit.

    Attributes:
        until: the earliest time at which the rate limit allows another start, in seconds since the epoch.
    """

    until: float = 0.0


class RecordKey(NamedTuple):
    """The parsed key of a record.

    Attributes:
        queue: the key prefix of its queue or service, `work/ACCOUNT/NAME/`.
        kind: the kind of record, such as `QUEUE_CONFIG_KEY`. The kind ends with a slash if a queue can have
            many such records, as with `JOB_PREFIX`.
        key: identifies the record among those of its kind; empty if there is only one.
    """

    queue: str
    kind: str
    key: str = ""

    @classmethod
    def parse(cls, key: str) -> RecordKey | None:
        """Parse a key of the store. Return None if it is not the key of a job, service or function record."""
        parts = key.split("/", 3)
        if len(parts) < 4 or f"{parts[0]}/" != WORK_PREFIX:
            return None
        rest = parts[3]
        kind = rest[: rest.find("/") + 1] or rest
        return cls(key.removesuffix(rest), kind, rest.removeprefix(kind))

    def __str__(self) -> str:
        """Return the key in the store."""
        return f"{self.queue}{self.kind}{self.key}"

    def sibling(self, kind: str) -> str:
        """Return the store key of the same task's record of type `kind`, such as its result or its input."""
        return f"{self.queue}{kind}{self.key}"

    @property
    def key_as_int(self) -> int:
        """The key as an integer. Raises `LocalError` if it is not one."""
        if not (self.key.isascii() and self.key.isdecimal() and len(self.key) < 10):
            raise LocalError(f"invalid record number {self.key!r}")
        return int(self.key)

    @property
    def name(self) -> str:
        """The name of the queue or the service."""
        return self.queue.split("/")[2]

    @property
    def account(self) -> str:
        """The account that owns the record."""
        return self.queue.split("/")[1]
