"""Instructions that the process table returns to the executor.

Invariants:

1. The executor carries out instructions in the order in which they are returned.
2. It confirms `Start` with `Started` (or `Stopped` on failure), `Stop` with `Stopped`, and `Release` with
   `Released`. Other instructions need no confirmation.
3. Stimuli caused by an instruction are queued until the whole list of instructions has been carried out.
4. Instructions are immutable by convention. Like stimuli, they are not frozen, so they are cheap to create.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.base.records import record

if TYPE_CHECKING:
    from collections.abc import Hashable

    from wetware.process.entry import Entry
    from wetware.process.reasons import ExitReason

__all__ = [
    "AnswerWait",
    "Continue",
    "DeliverPause",
    "DeliverResume",
    "Instruction",
    "NotifyForeignLink",
    "NotifyMonitor",
    "Release",
    "Start",
    "Stop",
    "Suspend",
]


@record(slots=True)
class Start:
    """An instruction to create the process's fiber (its execution context) and run it."""

    entry: Entry


@record(slots=True)
class Stop:
    """An instruction to stop the process at its next yield. Its host calls no longer take effect."""

    entry: Entry
    reason: ExitReason


@record(slots=True)
class Release:
    """An instruction to free a stopped process's Wasmtime store, descriptors and buffers."""

    entry: Entry


@record(slots=True)
class Suspend:
    """An instruction not to run the process until a `Continue` or `Stop` instruction follows."""

    entry: Entry


@record(slots=True)
class Continue:
    """An instruction to run a suspended process again."""

    entry: Entry


@record(slots=True)
class DeliverPause:
    """An instruction to call the guest's `pause` handler."""

    entry: Entry


@record(slots=True)
class DeliverResume:
    """An instruction to call the guest's `resume` handler."""

    entry: Entry


@record(slots=True)
class AnswerWait:
    """An instruction to answer a pending `Wait` request with the exit code `reason.wait_code`."""

    token: Hashable
    reason: ExitReason


@record(slots=True)
class NotifyMonitor:
    """An instruction to answer a pending `Monitor` request with the process's exit reason."""

    token: Hashable
    reason: ExitReason


@record(slots=True)
class NotifyForeignLink:
    """An instruction to report a local process's exit to the node that runs a process linked to it.

    Attributes:
        entry: the local process.
        peer: the remote process.
        reason: the local process's exit reason.
    """

    entry: Entry
    peer: Hashable
    reason: ExitReason


Instruction = (
    Start
    | Stop
    | Release
    | Suspend
    | Continue
    | DeliverPause
    | DeliverResume
    | AnswerWait
    | NotifyMonitor
    | NotifyForeignLink
)
