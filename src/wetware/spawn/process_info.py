"""Converts process snapshots and exit reasons to and from the structs of `process.capnp`."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final, get_args

from wetware.base.records import record
from wetware.process.reasons import MAX_FRAMES, Exited, Killed, Limit, Linked, NodeLost, Shutdown, Trapped
from wetware.process.states import DisplayState
from wetware.spawn.lineage import Lineage, printable
from wetware.spawn.tree_status import WaitingChild, read_waiting
from wetware.spawn.usage import UsageTotals
from wetware.wasm.binary.cid import Cid

if TYPE_CHECKING:
    from wetware.process.reasons import ExitReason
    from wetware.schema.process_capnp import ExitReason as WireReason
    from wetware.schema.process_capnp import ExitReason_Fields, Info_Fields, Usage_Fields
    from wetware.schema.process_capnp import Info as WireInfo
    from wetware.schema.process_capnp import Usage as WireUsage

__all__ = [
    "ProcessInfo",
    "exit_reason_fields",
    "info_fields",
    "is_crash",
    "process_info_from_wire",
    "reason_of",
]

MAX_TEXT_LENGTH: Final = 1000
"""The maximum number of characters retained from a peer's text."""

_DISPLAY_STATES: Final[tuple[DisplayState, ...]] = get_args(
    DisplayState
)  # in the order of the schema's `State`


@record(frozen=True, slots=True)
class ProcessInfo:
    """A snapshot of a process's status.

    Attributes:
        pid: The process id on its node.
        ppid: The parent's pid; 1 for processes that the node itself spawned.
        cid: The CID of the program.
        name: Argument 0.
        args: The remaining arguments.
        state: starting, runnable, running, waiting, paused, ending or exited.
        created: The Unix time of the spawn.
        cpu: The CPU time used, in seconds.
        memory: The memory size in bytes. For a running process, this is the size at its last host call. For a
            component whose memories cannot be inspected, this is their initial size.
        output: The number of bytes written to stdout and stderr.
        reason: The exit reason. It is None until the process starts to end.
        node: The peer id of the process's node if the snapshot came from another node, otherwise empty.
        usage: The resources used by the process and its descendants; None in listings. If it is set, `cpu`
            and `memory` of a web application cover all of the application's processes. A listing shows those
            processes separately.
        lineage: Its name and restart count under a supervisor, and its parent on another node; or None.
        waiting: The children of its supervisors that wait for their restart, or have only just had it.
        slowed_at: The value of `cpu` when isolation last slowed its subprocesses, because they shared a core
            or were interpreted; 0 if it never has.
    """

    pid: int
    ppid: int
    cid: Cid
    name: str
    args: tuple[str, ...]
    state: DisplayState
    created: float
    cpu: float
    memory: int
    output: int
    reason: ExitReason | None
    node: str = ""
    usage: UsageTotals | None = None
    lineage: Lineage | None = None
    waiting: tuple[WaitingChild, ...] = ()
    slowed_at: float = 0.0


def is_crash(reason: ExitReason | None) -> bool:
    """Return whether a process failed by itself: with a code other than 0, a trap, or an exceeded limit."""
    return reason.code != 0 if isinstance(reason, Exited) else isinstance(reason, Trapped | Limit)


def exit_reason_fields(reason: ExitReason) -> ExitReason_Fields:
    """Convert an exit reason to the fields of a `process.capnp:ExitReason`."""
    match reason:
        case Exited(code):
            return {"exited": code}
        case Killed(by):
            return {"killed": by or 0}
        case Shutdown():
            return {"shutdown": True}
        case Linked(origin, via, lost, cause):
            return {"linked": {"origin": str(origin), "via": str(via), "lost": lost, "cause": cause}}
        case Limit(which, used, allowed, then, backtrace):
            allowed = 0.0 if allowed is None else allowed or -0.0  # a positive zero means "unknown"
            fields: ExitReason_Fields = {
                "limit": {"which_": which, "used": used or 0.0, "allowed": allowed, "then": then}
            }
            return {**fields, "backtrace": [*backtrace]} if backtrace else fields
        case Trapped(message, backtrace):
            return {"trapped": message, "backtrace": [*backtrace]} if backtrace else {"trapped": message}
        case NodeLost(node):
            return {"node_lost": node}
    raise TypeError(f"not an exit reason: {reason!r}")


def reason_of(wire: WireReason, node: str) -> ExitReason:
    """Decode an exit reason from a node's message. An unknown kind becomes `Killed`.

    `node` is the peer id of that node, or empty.
    """
    match wire.which:
        case "exited":
            return Exited(wire.exited)
        case "shutdown":
            return Shutdown()
        case "linked":
            linked = wire.linked
            return Linked(
                _qualified_name(linked.origin, node),
                _qualified_name(linked.via, node),
                linked.lost,
                _sanitize_text(linked.cause),
            )
        case "limit":
            limit = wire.limit
            return Limit(
                _sanitize_text(limit.which_),
                limit.used or None,
                limit.allowed or (0 if math.copysign(1, limit.allowed) < 0 else None),
                _sanitize_text(limit.then),
                tuple(wire.backtrace[:MAX_FRAMES]),
            )
        case "trapped":
            return Trapped(_sanitize_text(wire.trapped), tuple(wire.backtrace[:MAX_FRAMES]))
        case "node_lost":
            return NodeLost(_sanitize_text(wire.node_lost))
        case "killed":
            return Killed(wire.killed or None)
    return Killed()


def _qualified_name(received: str, node: str) -> str:
    """Qualify a process name as `pid@peer id`, which is valid on every node."""
    text = _sanitize_text(received)
    return f"{text}@{node}" if node and "@" not in text else text


def _sanitize_text(received: str) -> str:
    """Truncate a peer's text to `MAX_TEXT_LENGTH`, and replace unprintable characters."""
    return printable(received, MAX_TEXT_LENGTH)


def process_info_from_wire(wire: WireInfo) -> ProcessInfo:
    """Decode a `ProcessInfo` from another node's message."""
    node = _sanitize_text(wire.node)
    return ProcessInfo(
        pid=wire.pid,
        ppid=wire.ppid,
        cid=Cid(bytes(wire.cid)),
        name=wire.name,
        args=tuple(wire.argv),
        state=_DISPLAY_STATES[wire.state] if wire.state < len(_DISPLAY_STATES) else "running",
        created=wire.time / 1000,
        cpu=wire.cpu,
        memory=wire.memory,
        output=wire.output,
        reason=reason_of(wire.reason, node) if wire.has_reason else None,
        node=node,
        usage=_usage_from_wire(wire.usage) if wire.has_usage else None,
        lineage=Lineage.read(wire.lineage) if wire.has_lineage else None,
        waiting=read_waiting(wire.waiting),
        slowed_at=wire.slowed_at,
    )


def _usage_from_wire(wire: WireUsage) -> UsageTotals:
    return UsageTotals(wire.cpu, wire.memory, wire.calls, wire.requests, wire.bytes)


def _usage_fields(usage: UsageTotals) -> Usage_Fields:
    return {
        "cpu": usage.cpu,
        "memory": usage.memory,
        "calls": usage.calls,
        "requests": usage.requests,
        "bytes": usage.bytes,
    }


def info_fields(info: ProcessInfo, node: str = "") -> Info_Fields:
    """Convert a `ProcessInfo` to the fields of a `process.capnp:Info`."""
    from wetware.schema.process_capnp import State  # lazy: `ww run` starts faster without it

    fields: Info_Fields = {
        "pid": info.pid,
        "ppid": info.ppid,
        "cid": info.cid.binary,
        "argv": list(info.args),
        "time": int(info.created * 1000),
        "state": State[info.state.upper()],
        "name": info.name,
        "cpu": info.cpu,
        "memory": info.memory,
        "output": info.output,
        "node": node or info.node,
    }
    if info.reason is not None:
        fields["reason"] = exit_reason_fields(info.reason)
    if (usage := info.usage) is not None:
        fields["usage"] = _usage_fields(usage)
    if info.lineage is not None:
        fields["lineage"] = info.lineage.fields()
    if info.waiting:
        fields["waiting"] = [each.fields() for each in info.waiting]
    if info.slowed_at:
        fields["slowed_at"] = info.slowed_at
    return fields
