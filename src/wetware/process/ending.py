"""The first step of ending a process, and the exit reason passed to its linked processes.

The remaining steps (`Stop`, `Stopped`, `Release`, `Released`) are in `table.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.process.instructions import Instruction, Stop
from wetware.process.reasons import Exited, ExitReason, Limit, Linked, NodeLost
from wetware.process.states import ENDING

if TYPE_CHECKING:
    from wetware.process.entry import Entry

__all__ = ["enter_ending_state", "link_cause", "linked_exit_reason", "start_ending_process"]


def start_ending_process(entry: Entry, cause: ExitReason, out: list[Instruction]) -> None:
    """Start ending a process, and append a `Stop` instruction for the process to the list `out`.

    No effect if it is already ending.
    """
    if entry.live:
        entry.cause = cause
        enter_ending_state(entry)
        out.append(Stop(entry, cause))


def enter_ending_state(entry: Entry) -> None:
    """Move a process to the `ending` state.

    From then on, its requests are ignored, and neither it nor its descendants can spawn processes.
    """
    entry.transition_to(ENDING)
    entry.suspended = False
    if entry.may_spawn:
        _forbid_spawns(entry)


def _forbid_spawns(entry: Entry) -> None:
    """Forbid spawns by the process and its descendants.

    Each process is visited at most once in its lifetime.
    """
    entry.may_spawn = False
    stack = [entry] if entry.children else []
    while stack:
        for child in (stack.pop().children or {}).values():
            if child.may_spawn:
                child.may_spawn = False
                if child.children:
                    stack.append(child)


def linked_exit_reason(ended: Entry) -> Linked:
    """Return the exit reason for the processes that are linked to `ended`."""
    reason = ended.reason
    if isinstance(reason, Linked):
        return Linked(reason.origin, via=ended.pid, lost=reason.lost, cause=reason.cause)
    return Linked(ended.pid, via=ended.pid, cause=link_cause(reason))


def link_cause(reason: ExitReason | None) -> str:
    """Summarize a reason without any text of the program, since a chain of links may reach other accounts."""
    if reason is None or isinstance(reason, NodeLost):
        return ""
    if isinstance(reason, Linked):
        return reason.cause
    if isinstance(reason, Limit):
        return str(Limit(reason.which))
    return str(reason) if isinstance(reason, Exited) else reason.kind
