"""Pausing and resuming a process.

Invariants:

1. If the guest has a pause handler, the handler is called (`DeliverPause`, `DeliverResume`). If it has none,
   or the pause is forced, the scheduler suspends the fiber between two instructions (`Suspend`, `Continue`).
   The state is `paused` in both cases; `suspended` distinguishes them.
2. A forced pause may follow a cooperative one; the executor forces it if the handler does not return in time.
   A resume then continues the fiber before calling the handler, which needs a running fiber.
3. A guest that drops its handler while paused is suspended.
4. A pause requested before the start takes effect at the start. Pausing an ending process has no effect.

Transcripts: pause, pause-before-start, kill-paused.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.process.instructions import Continue, DeliverPause, DeliverResume, Instruction, Suspend
from wetware.process.states import ALIVE, PAUSED, STARTING

if TYPE_CHECKING:
    from collections.abc import Sequence

    from wetware.process.entry import Entry

__all__ = ["pause", "register_pause_handler", "resume", "start"]

_NO_INSTRUCTIONS: Final[tuple[Instruction, ...]] = ()


def start(entry: Entry) -> Sequence[Instruction]:
    """Mark a process as started: it becomes `alive`, or `paused` if a pause was already requested."""
    entry.transition_to(ALIVE)
    if entry.pending_pause is None:
        return _NO_INSTRUCTIONS
    return pause(entry, force=entry.pending_pause)


def pause(entry: Entry, *, force: bool) -> Sequence[Instruction]:
    """Pause a process. No effect if it is ending, or already paused in the same way."""
    if entry.state == STARTING:
        entry.pending_pause = force or bool(entry.pending_pause)
        return _NO_INSTRUCTIONS
    if entry.state == ALIVE:
        entry.transition_to(PAUSED)
        if entry.handler and not force:
            entry.pause_delivered = True
            return (DeliverPause(entry),)
        return _suspend(entry)
    if entry.state == PAUSED and force and not entry.suspended:
        return _suspend(entry)
    return _NO_INSTRUCTIONS


def resume(entry: Entry) -> Sequence[Instruction]:
    """Resume a process. No effect if it is not paused."""
    if entry.state == STARTING:
        entry.pending_pause = None
    if entry.state != PAUSED:
        return _NO_INSTRUCTIONS
    entry.transition_to(ALIVE)
    out: list[Instruction] = []
    if entry.suspended:
        entry.suspended = False
        out.append(Continue(entry))
    if entry.pause_delivered:
        entry.pause_delivered = False
        out.append(DeliverResume(entry))
    return out


def register_pause_handler(entry: Entry, *, present: bool) -> Sequence[Instruction]:
    """Record whether the guest has a pause and resume handler. No effect if the process is ending."""
    if not entry.live:
        return _NO_INSTRUCTIONS
    entry.handler = present
    if entry.pause_delivered and not present:
        entry.pause_delivered = False
        if not entry.suspended:
            return _suspend(entry)
    return _NO_INSTRUCTIONS


def _suspend(entry: Entry) -> Sequence[Instruction]:
    entry.suspended = True
    return (Suspend(entry),)
