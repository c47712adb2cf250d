"""What a process is, holds and uses: the result of `Process.describe`, `ww describe` and the dashboard.

Invariant: names come from programs, and a whole description may come from a peer. `read_description` checks
every type, and makes every text printable and every list bounded.
"""

from __future__ import annotations

import json
import sys
from functools import cache
from itertools import islice
from typing import TYPE_CHECKING, Final, cast, get_args, get_origin, get_type_hints

from wetware.base.records import record
from wetware.errors import RemoteError

if TYPE_CHECKING:
    from collections.abc import Iterable

__all__ = ["MAX_ITEMS", "CallCounts", "HandleCounts", "LimitUse", "ProcessDescription", "ProcessGrant"]
__all__ += ["RelatedProcess", "WorkUnit", "abridged", "parse_description", "read_description"]

MAX_ITEMS: Final = 100
"""The maximum length of each list in a description."""
MAX_ABRIDGED_ITEMS: Final = 20
MAX_TEXT_LENGTH: Final = 300


@record(frozen=True, slots=True)
class RelatedProcess:
    """A process's parent, child, link or monitor.

    Attributes:
        process: `PID@PEER`, or `PID` outside a cluster; empty if it is no process, is unknown or is hidden.
        name: The name that its spawner chose; empty if it is unknown.
        note: What is known about it, if `process` is empty.
    """

    process: str = ""
    name: str = ""
    note: str = ""


@record(frozen=True, slots=True)
class WorkUnit:
    """The job, service, durable function or kept sandbox for which a node has started a process.

    Attributes:
        kind: "job", "service", "function" or "sandbox".
        name: The name of the queue, service or function, or the sandbox's id.
        key: A job's key, or a replica's number; otherwise empty.
    """

    kind: str
    name: str
    key: str = ""


@record(frozen=True, slots=True)
class LimitUse:
    """A limit beside its use, in bytes, seconds or as a count.

    Attributes:
        name: The attribute of `Limits`.
        unit: "size", "duration" or "count".
        used: None if the node does not measure it for this process.
        allowed: None if there is no limit.
    """

    name: str
    unit: str
    used: float | None
    allowed: float | None


@record(frozen=True, slots=True)
class ProcessGrant:
    """A directory or a capability that a process was given.

    Attributes:
        kind: What it is, such as "directory", "http" or "store"; "unknown" if the node cannot tell.
        name: A directory's path in the guest, or a capability's name. The executor, the capability store and
            the view have none.
        access: What it allows, such as "read-only".
        scope: What it reaches: hosts, key prefixes, methods or, for operators, a directory's host path.
        leash: The rules of the leashes that this node enforces on it.
        note: What the node cannot know, or a further restriction.
    """

    kind: str
    name: str = ""
    access: str = ""
    scope: tuple[str, ...] = ()
    leash: tuple[str, ...] = ()
    note: str = ""


@record(frozen=True, slots=True)
class HandleCounts:
    """The references on a process's RPC connection, including a few of its session.

    Attributes:
        held: Those to others' objects that the process has not released.
        offered: Those to its own objects that others have not released.
        allowed: The maximum of each.
    """

    held: int
    offered: int
    allowed: int


@record(frozen=True, slots=True)
class CallCounts:
    """A process's unanswered calls.

    Attributes:
        running: The calls that were delivered to it.
        waiting: The calls for it that its node holds back until it has room.
        outgoing: Its own calls.
    """

    running: int
    waiting: int
    outgoing: int


@record(frozen=True, slots=True)
class ProcessDescription:
    """The result of `Process.describe`. It has no secret, environment variable or argument.

    Attributes:
        process: `PID@PEER`, or `PID` outside a cluster.
        name: The name that its spawner chose.
        state: As in `ProcessInfo`.
        account: The account for which it runs; empty for the node itself.
        isolation: "shared", "process" or "account".
        belongs_to: The work for which it, or its ancestor on this node, was started; or None.
        parent: None if it has no parent.
        children: Its children on all nodes.
        links: The processes that end with it, and with which it ends.
        monitors: The programs and clients that wait for its exit.
        limits: Each limit, with its use.
        grants: Everything that its spawner gave it.
        handles: How many it holds and offers.
        calls: How many are unanswered.
        notes: What this description leaves out, or what the node cannot know.
    """

    process: str
    name: str
    state: str
    account: str
    isolation: str
    belongs_to: WorkUnit | None
    parent: RelatedProcess | None
    children: tuple[RelatedProcess, ...]
    links: tuple[RelatedProcess, ...]
    monitors: tuple[RelatedProcess, ...]
    limits: tuple[LimitUse, ...]
    grants: tuple[ProcessGrant, ...]
    handles: HandleCounts
    calls: CallCounts
    notes: tuple[str, ...]


def abridged(items: Iterable[object]) -> tuple[str, ...]:
    """Return the first items as text, followed by "…" if there are more."""
    first = tuple(map(str, islice(items, MAX_ABRIDGED_ITEMS + 1)))
    return first if len(first) <= MAX_ABRIDGED_ITEMS else (*first[:-1], "…")


def read_description(fields: object) -> ProcessDescription:
    """Build a description from its JSON form, ignoring unknown keys. Raises `RemoteError`."""
    return cast("ProcessDescription", _read(ProcessDescription, fields))


def parse_description(text: str) -> ProcessDescription:
    """Decode a node's reply to `Executor.describe`. Raises `RemoteError` if it is invalid."""
    try:
        fields = json.loads(text)
    except ValueError, RecursionError:
        fields = text
    return read_description(fields)


@cache
def _field_types(kind: type) -> dict[str, object]:
    return get_type_hints(kind)


def _read(kind: object, value: object) -> object:
    """Return `value` as the type `kind`, which is one of the annotations in this module."""
    arguments = get_args(kind)
    if type(None) in arguments:
        return None if value is None else _read(arguments[0], value)
    if get_origin(kind) is tuple and isinstance(value, list | tuple):
        return tuple(_read(arguments[0], each) for each in value[:MAX_ITEMS])
    if kind is str and isinstance(value, str):
        return _escaped(value)
    # JSON can have a NaN, or an integer that is too large to be formatted as a float.
    if kind in (int, float) and type(value) in (int, kind) and isinstance(value, int | float):
        if 0 <= value < sys.float_info.max:
            return value
    elif isinstance(kind, type) and kind.__module__ == __name__ and isinstance(value, dict):
        return kind(**{name: _read(each, value.get(name)) for name, each in _field_types(kind).items()})
    raise RemoteError(f"the node's description of the process is invalid at {value!r:.60}: check its version")


def _escaped(text: str) -> str:
    shown = text[: MAX_TEXT_LENGTH + 1]
    if not shown.isprintable():
        shown = repr(shown)[1:-1]
    return shown if len(shown) <= MAX_TEXT_LENGTH else f"{shown[: MAX_TEXT_LENGTH - 1]}…"
