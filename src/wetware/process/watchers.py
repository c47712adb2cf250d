"""Requests to be notified when a process exits: waits get its exit code, and monitors its exit reason.

Each is either answered exactly once or cancelled (cancel). If the process has already exited, it is answered
immediately (late-answers). The names in parentheses are transcripts in `tests/process/transcripts/`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.process.errors import illegal_stimulus_error, limit_reached_error, not_allowed_on_init_error
from wetware.process.instructions import AnswerWait, Instruction, NotifyMonitor
from wetware.process.states import EXITED

if TYPE_CHECKING:
    from collections.abc import Hashable, Sequence

    from wetware.process.entry import Entry
    from wetware.process.stimuli import CancelMonitor, CancelWait, Monitor, Wait

__all__ = ["Watchers"]

_NO_INSTRUCTIONS: Final[tuple[Instruction, ...]] = ()


class Watchers:
    """The waits and monitors of one process table.

    Args:
        init: the root of the tree, which never ends.
        max_waits: the maximum number of pending waits per process.
        max_monitors: the maximum number of monitors per process.
    """

    def __init__(self, init: Entry, max_waits: int, max_monitors: int) -> None:
        self._init = init
        self.max_waits = max_waits
        self.max_monitors = max_monitors

    def wait(self, stimulus: Wait) -> Sequence[Instruction]:
        """Handle a `Wait` request for a process's exit code."""
        entry, token = stimulus.entry, stimulus.token
        if entry.state == EXITED and entry.reason is not None:
            return (AnswerWait(token, entry.reason),)
        entry.waits = self._add_watcher(stimulus, entry.waits, "waits", self.max_waits)
        return _NO_INSTRUCTIONS

    def monitor(self, stimulus: Monitor) -> Sequence[Instruction]:
        """Handle a `Monitor` request for a process's exit reason."""
        entry, token = stimulus.entry, stimulus.token
        if entry.state == EXITED and entry.reason is not None:
            return (NotifyMonitor(token, entry.reason),)
        entry.monitors = self._add_watcher(stimulus, entry.monitors, "monitors", self.max_monitors)
        return _NO_INSTRUCTIONS

    def _add_watcher(
        self, stimulus: Wait | Monitor, held: dict[Hashable, None] | None, name: str, allowed: int
    ) -> dict[Hashable, None]:
        entry, token = stimulus.entry, stimulus.token
        if entry is self._init:
            raise not_allowed_on_init_error("waited for" if name == "waits" else "monitored")
        tokens = held or {}
        if token in tokens:
            raise illegal_stimulus_error(stimulus, entry)
        if len(tokens) >= allowed:
            raise limit_reached_error(name, len(tokens), allowed, f"process {entry.pid}")
        tokens[token] = None
        return tokens

    @staticmethod
    def cancel_wait(stimulus: CancelWait) -> Sequence[Instruction]:
        """Handle a `CancelWait` request, which withdraws a pending `Wait`."""
        if stimulus.entry.waits:
            stimulus.entry.waits.pop(stimulus.token, None)
        return _NO_INSTRUCTIONS

    @staticmethod
    def cancel_monitor(stimulus: CancelMonitor) -> Sequence[Instruction]:
        """Handle a `CancelMonitor` request, which withdraws a pending `Monitor`."""
        if stimulus.entry.monitors:
            stimulus.entry.monitors.pop(stimulus.token, None)
        return _NO_INSTRUCTIONS

    @staticmethod
    def notify_exit(entry: Entry, out: list[Instruction]) -> None:
        """Answer the pending `Wait` requests for an exited process, and then its `Monitor` requests."""
        reason = entry.reason
        assert reason is not None
        if entry.waits:
            out += [AnswerWait(token, reason) for token in entry.waits]
        if entry.monitors:
            out += [NotifyMonitor(token, reason) for token in entry.monitors]
        entry.waits = entry.monitors = None
