"""The input events ("stimuli") of the process table: requests, and reports from the executor.

Invariants:

1. A stimulus refers to processes by entry. Only `Spawn.ppid` is a pid.
2. `by` is the requesting process, or None for the node itself. Requests from an ending or exited process have
   no effect: a spawn is refused, and everything else is ignored (ending-asks-nothing).
3. A token identifies a wait or monitor in the resulting instruction. It is hashable and unique per entry.
4. A peer is the name of a remote process. It is hashable and never an `int`, which would be a local pid.
5. Stimuli are immutable by convention. Frozen classes take three times as long to create, and every process
   needs several stimuli.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.base.records import record
from wetware.process.reasons import ExitReason, Killed

if TYPE_CHECKING:
    from collections.abc import Hashable

    from wetware.process.budget import Budget
    from wetware.process.entry import Entry
    from wetware.process.owner import Owner

__all__ = [
    "CancelMonitor",
    "CancelWait",
    "ForeignEnded",
    "HandlerRegistered",
    "Kill",
    "Link",
    "LinkForeign",
    "Monitor",
    "Pause",
    "Released",
    "Resume",
    "ShutdownAll",
    "Spawn",
    "Started",
    "Stimulus",
    "Stopped",
    "Unlink",
    "UnlinkForeign",
    "Wait",
]

_DEFAULT_KILL_REASON = Killed()


@record(slots=True)
class Spawn:
    """A request to spawn a process. The table responds first with a `Start` for the new process.

    Attributes:
        ppid: the parent's pid. If it is 0 or unknown, the requesting process becomes the parent, so that the
            child cannot outlive it. If the node itself requests the spawn, the parent is then INIT (process
            1).
        parent: the parent's entry, as an alternative to `ppid`. The request is refused if this parent has
            exited.
        budget: the limits shared by the process and its descendants.
        now: seconds since the epoch.
        what: the executor's object for the process.
        by: the requesting process.
        link_to: a process to link the new one with, before any of its code runs.
        monitors: tokens of the process's initial monitors.
        max_children: the limit on the children of the process; None for the table's default.
        owner: the account for which the process runs; None to use the account of the requesting process, if
            there is one.

    Refused, without any effect and without using a pid:
        EndingError: the requesting process, `link_to` or the parent is ending or has ended; or an ancestor of
            the parent is ending, and the child would outlive it.
        ClosedError: the table is shut down.
        InitError: `link_to` is INIT.
        LimitError: "processes", "account-processes", "total-processes", "children", "links" or "monitors".
    """

    ppid: int = 0
    now: float = 0.0
    what: object = None
    by: Entry | None = None
    link_to: Entry | None = None
    monitors: tuple[Hashable, ...] = ()
    max_children: int | None = None
    owner: Owner | None = None
    parent: Entry | None = None
    budget: Budget | None = None


@record(slots=True)
class Started:
    """An event: the process's fiber (its execution context) has been created and may run."""

    entry: Entry


@record(slots=True)
class Stopped:
    """An event: the process has stopped or failed to start, and none of its code will run again.

    Attributes:
        entry: the process.
        reason: why the fiber stopped. An earlier cause, such as a kill, takes precedence.
    """

    entry: Entry
    reason: ExitReason


@record(slots=True)
class Released:
    """An event: the process's Wasmtime store, descriptors and buffers have been freed."""

    entry: Entry


@record(slots=True)
class Kill:
    """End a process, in any state.

    Attributes:
        entry: the process.
        reason: the exit reason: `Killed()` for a request, `Limit(...)` for a process over its limit.
        by: the requesting process.

    Refused:
        InitError: the process is INIT.
    """

    entry: Entry
    reason: ExitReason = _DEFAULT_KILL_REASON
    by: Entry | None = None


@record(slots=True)
class ShutdownAll:
    """End every process, and refuse spawns from now on."""


@record(slots=True)
class Pause:
    """Pause a process through its pause handler if it has one, or else by suspending its fiber.

    Attributes:
        entry: the process.
        force: whether to suspend the process even if it has a handler.
        by: the requesting process.

    Refused:
        InitError: the process is INIT.
    """

    entry: Entry
    force: bool = False
    by: Entry | None = None


@record(slots=True)
class Resume:
    """Resume a process. The attributes and errors are the same as for `Pause`."""

    entry: Entry
    by: Entry | None = None


@record(slots=True)
class HandlerRegistered:
    """An event: the guest has registered or removed its handler for pause and resume requests.

    A guest that drops its handler while paused is suspended.
    """

    entry: Entry
    present: bool = True


@record(slots=True)
class Link:
    """Link two processes, so that when either exits the other is ended. Idempotent and symmetric.

    If one has already exited, the other is ended immediately; if one is still ending, the other is ended once
    the first has exited. Linking a process to itself has no effect.

    Refused:
        InitError: one of them is INIT.
        LimitError: "links", for either process.
    """

    a: Entry
    b: Entry
    by: Entry | None = None


@record(slots=True)
class Unlink:
    """Remove a link. No effect if there is none, or if one of the two has ended."""

    a: Entry
    b: Entry
    by: Entry | None = None


@record(slots=True)
class LinkForeign:
    """Like `Link`, but link a local process to a remote one. Only this node's side of the link is recorded.

    If the process has ended, `NotifyForeignLink` is returned immediately.

    Refused:
        InitError: the process is INIT.
        LimitError: "links".
    """

    entry: Entry
    peer: Hashable
    by: Entry | None = None


@record(slots=True)
class UnlinkForeign:
    """Remove a link to a remote process. In other respects, this is like `Unlink`."""

    entry: Entry
    peer: Hashable
    by: Entry | None = None


@record(slots=True)
class ForeignEnded:
    """A linked remote process has exited. The loss of its node (`NodeLost`) counts as an exit."""

    peer: Hashable
    reason: ExitReason


@record(slots=True)
class Wait:
    """A request to wait for a process to exit.

    The table replies with one `AnswerWait`. The reply is immediate if the process has already exited.

    Refused:
        InitError: the process is INIT.
        LimitError: "waits".
    """

    entry: Entry
    token: Hashable


@record(slots=True)
class CancelWait:
    """Cancel a wait. No effect if it was already answered."""

    entry: Entry
    token: Hashable


@record(slots=True)
class Monitor:
    """A request to monitor a process.

    The table replies with one `NotifyMonitor`. The reply is immediate if the process has already ended.

    Refused:
        InitError: the process is INIT.
        LimitError: "monitors".
    """

    entry: Entry
    token: Hashable


@record(slots=True)
class CancelMonitor:
    """Cancel a monitor. No effect if it was already notified."""

    entry: Entry
    token: Hashable


Stimulus = (
    Spawn
    | Started
    | Stopped
    | Released
    | Kill
    | ShutdownAll
    | Pause
    | Resume
    | HandlerRegistered
    | Link
    | Unlink
    | LinkForeign
    | UnlinkForeign
    | ForeignEnded
    | Wait
    | CancelWait
    | Monitor
    | CancelMonitor
)
