"""Decides when a session is saved, sleeps or expires, and what its user is told of a restart.

`session/owner.py` reports the events, and carries out the actions. Times are seconds on a monotonic clock.

Invariants:

1. A session in use neither sleeps nor expires.
2. With checkpoints, its files are saved `CHECKPOINT_SECONDS` after a change, whatever runs. So are its
   variables, unless a command runs; the save takes the next snippet's turn.
3. It counts as unchanged only if no request has overlapped its last save.
4. A failed save is tried again at growing intervals, and its user is warned once.
5. Each end of its process gives exactly one loss.
6. Only its methods assign its fields.

Tests: `tests/sandbox/test_lifecycle.py`, and those of the owner.
"""

from __future__ import annotations

import math
from dataclasses import replace
from enum import Enum, IntEnum, auto
from typing import TYPE_CHECKING, Final, NamedTuple

from wetware.sandbox.core.losses import Kept, Loss, Losses, LossKind, Receipt

if TYPE_CHECKING:
    from collections.abc import Sequence

__all__ = [
    "BUSY_WAIT_SECONDS",
    "END_SECONDS",
    "Action",
    "Activity",
    "Lifecycle",
    "Save",
    "Saving",
    "State",
]

CHECKPOINT_SECONDS: Final = 45.0
"""How long changes stay unsaved in a sandbox that does not sleep. The rest of a minute is for saving."""
BUSY_WAIT_SECONDS: Final = 2.0
"""How long a requested save waits for the requests in progress."""
END_SECONDS: Final = 5.0
"""How long a forced save waits for threads and subprocesses to end."""
PUBLISH_SECONDS: Final = 5.0
"""How long changes stay unsaved before the record says so, which costs a write."""


class State(Enum):
    """Whether a session has a process."""

    NEW = auto()
    AWAKE = auto()
    ASLEEP = auto()
    """It has no process, and its next use starts one."""
    CLOSED = auto()


class Saving(Enum):
    """When a session is saved without being asked."""

    NEVER = auto()
    CHECKPOINTS = auto()
    """When idle, and also while it is in use."""


class Action(IntEnum):
    """What the owner of a session must do. A round takes them in this order."""

    EXPIRE = auto()
    """End its process, and drop its files."""
    SLEEP = auto()
    """Save it, and end its process."""
    SAVE = auto()
    SAVE_FILES = auto()
    PUBLISH = auto()
    """Write `changed_at` and `save_error` into its record."""


class Activity(NamedTuple):
    """What runs in a session.

    Attributes:
        snippets: Whether a snippet runs or waits, and has not given its turn to the save.
        commands: Whether a command runs.
        connections: Whether it has an open socket, which sleeping would break.
        overlaps: Whether requests may continue during this save.
        is_frozen: Whether its process is suspended, because another node may have taken it over.
        has_died: Whether its process has ended.
    """

    snippets: bool = False
    commands: bool = False
    connections: bool = False
    overlaps: bool = False
    is_frozen: bool = False
    has_died: bool = False


class Save(NamedTuple):
    """A save in progress: when it began, and whether a request was in progress then."""

    begun: float
    was_used: bool


class Lifecycle:
    """The state machine of one session.

    Attributes:
        state, saving: See their classes.
        idle: The seconds without a request after which it sleeps or expires.
        survives_crashes: Whether a process that ends is replaced. Otherwise, the session ends with it.
        snippets: The number of snippets that it has run, for tracebacks.
        uses: The number of requests and commands in progress.
        last_used: When the last of them ended.
        changed_at: When its oldest unsaved change was made; None if there is none.
        save_error: Why its saves fail; usually empty.
        losses: Those that its owner has yet to report, or to store in its record.
        has_rescued_files: Whether the state of its last process waits for the next one.
        restarts: How often its process has been replaced with a loss of variables.
    """

    def __init__(
        self, saving: Saving, idle: float, *, survives_crashes: bool = False, snippets: int = 0
    ) -> None:
        self.state, self.saving, self.idle = State.NEW, saving, idle
        self.survives_crashes = survives_crashes
        self.snippets = snippets
        self.uses, self.last_used = 0, 0.0
        self.changed_at: float | None = None
        self.save_error = ""
        self.losses, self.restarts = Losses(), 0
        self._files_due = self._publish_at = math.inf
        self._retry_at = self._retry_seconds = 0.0
        self._has_save_failed = False  # in this round
        self.has_rescued_files = False
        self._was_saved_whole = False  # when its last process ended
        self._last_restart = 0

    def set_idle(self, seconds: float) -> None:
        """Change `idle`."""
        self.idle = seconds

    def survive_crashes(self) -> None:
        """Set `survives_crashes`, before the first request."""
        self.survives_crashes = True

    @property
    def needs_files(self) -> bool:
        """Whether a later process may want the files of one that has crashed. Keeping them costs memory."""
        return self.survives_crashes or self.saving is not Saving.NEVER

    # --- requests
    def begin_use(self, now: float) -> None:
        """Keep it awake until `end_use`."""
        self.uses += 1
        self.note_change(now)

    def end_use(self, now: float) -> None:
        """See `begin_use`."""
        self.uses -= 1
        self.touch(now)

    def touch(self, now: float) -> None:
        """Start its idle time again."""
        self.last_used = now

    def count_snippet(self) -> int:
        """Return the number of a new snippet."""
        self.snippets += 1
        return self.snippets

    def note_change(self, now: float) -> None:
        """Record that its state may differ from its last save."""
        if self.changed_at is None:
            self.changed_at = now
            self._files_due = min(self._files_due, now + CHECKPOINT_SECONDS)
            self._publish_at = min(self._publish_at, now + PUBLISH_SECONDS)

    # --- deciding
    def next_deadline(self, activity: Activity) -> float:
        """Return when `next_action` has something to do, unless another event comes first."""
        due = math.inf if activity.snippets else self._variables_due(activity)
        if self._has_checkpoints(activity):
            return min(due, self._files_due, self._publish_at)
        return due

    def _has_checkpoints(self, activity: Activity) -> bool:
        return self.saving is Saving.CHECKPOINTS and self.state is State.AWAKE and not activity.is_frozen

    def _can_capture(self, activity: Activity) -> bool:
        # A frozen process cannot prepare for a snapshot, and the attempt would report a failing save.
        return self.state is State.AWAKE and not (activity.is_frozen or activity.has_died)

    def _variables_due(self, activity: Activity) -> float:
        is_held = self.state is State.ASLEEP and self.has_rescued_files and self.saving is Saving.NEVER
        # Files that nobody has asked for expire, but a paused session waits for its user.
        if not (self._can_capture(activity) or (is_held and not self._was_saved_whole)):
            return math.inf
        due = math.inf if self.uses else self.last_used + self.idle
        if self.saving is Saving.CHECKPOINTS and self.changed_at is not None and not activity.commands:
            due = min(due, self.changed_at + CHECKPOINT_SECONDS)
        return max(due, self._retry_at)

    def is_save_due(self, now: float, activity: Activity, *, overdue: bool = False) -> bool:
        """Return whether a snippet must give its turn to a save; with `overdue`, even at others' expense."""
        return now >= self._variables_due(activity) + (CHECKPOINT_SECONDS if overdue else 0.0)

    def may_sleep(self, now: float, activity: Activity) -> bool:
        """Return whether it can sleep before it is idle, without ending or delaying anything."""
        return (
            self._can_capture(activity) and not (self.uses or activity.connections) and now >= self._retry_at
        )

    def is_sleep_due(self, now: float, activity: Activity) -> bool:
        """Return whether it has been unused for its idle time."""
        return not self.uses and now >= self.last_used + self.idle and not activity.connections

    def next_action(self, now: float, activity: Activity, after: Action | None = None) -> Action | None:
        """Return the next action of a round, given the previous one. Report each one's outcome first.

        A round repeats no action, or a save that outlasts its own interval would shut out all requests.
        """
        if after is None:
            self._has_save_failed = False
            is_due = not activity.snippets and self.is_save_due(now, activity)
            if is_due and (action := self._save_or_sleep(now, activity)):
                return action
        if self._has_checkpoints(activity):
            for action, due in (Action.SAVE_FILES, self._files_due), (Action.PUBLISH, self._publish_at):
                if action > (after or 0) and now >= due:
                    return action
        return None

    def _save_or_sleep(self, now: float, activity: Activity) -> Action | None:
        if self.saving is Saving.NEVER:
            return Action.EXPIRE
        is_changed = self.changed_at is not None
        if is_changed and activity.overlaps:  # if it is still idle afterwards, it sleeps without an upload
            return Action.SAVE
        if self.is_sleep_due(now, activity):
            return Action.SLEEP
        if is_changed:
            return Action.SAVE
        self._retry_at = now + min(
            max(self.idle, 1.0), CHECKPOINT_SECONDS
        )  # to look at its connections again
        return None

    # --- outcomes
    def begin_save(self, now: float) -> Save:
        """Start a save of its variables and files."""
        return Save(now, bool(self.uses))

    def changed_after(self, save: Save) -> float | None:
        """Return what `changed_at` will be after a save: a request that overlaps it outdates the snapshot."""
        return save.begun if save.was_used or self.uses or self.last_used > save.begun else None

    def saved(self, save: Save, now: float, *, is_last: bool = False) -> None:
        """Record a save. With `is_last`, its process runs no more code."""
        self.changed_at = None if is_last else self.changed_after(save)
        self._retry_seconds = self._retry_at = 0.0
        self.save_error, self._files_due, self._publish_at = "", save.begun + CHECKPOINT_SECONDS, math.inf
        self._drop(LossKind.FAILING_SAVES)
        if self.changed_at is not None and not save.was_used:  # the record may be from before those changes
            self._publish_at = now + PUBLISH_SECONDS

    def files_saved(self, begun: float) -> None:
        """Record a save of only its files."""
        self._files_due = begun + CHECKPOINT_SECONDS

    def set_save_error(self, text: str) -> None:
        """Record why a save has failed, whoever has asked for it; or that saves work again."""
        if text != self.save_error:
            if not text:
                self._drop(LossKind.FAILING_SAVES)
            elif not self.save_error:
                self.report(Loss(LossKind.FAILING_SAVES, detail=text))
            self.save_error, self._publish_at = text, 0.0

    def succeeded(self, action: Action) -> None:
        """Report that an action was carried out."""
        if action is Action.PUBLISH:
            self._publish_at = math.inf
        elif action is Action.SAVE_FILES and not self._has_save_failed:  # or the error would come and go
            self.set_save_error("")

    def failed(self, action: Action, now: float, *, is_busy: bool = False) -> None:
        """Report that an action has failed; with `is_busy`, only because of running work."""
        if self.saving is Saving.NEVER:
            self.last_used = now  # it is tried again after the same idle time
            if not is_busy:  # or each request that wants a new process would try a whole save
                self._back_off(now)
        elif action is Action.PUBLISH:
            self._publish_at = now + PUBLISH_SECONDS
        elif action is Action.SAVE_FILES:
            if not self._has_save_failed:  # one round counts as one attempt
                self._back_off(now)
            self._files_due = self._retry_at
        else:
            self._back_off(now)
            self._has_save_failed, self._files_due = not is_busy, 0.0  # the files alone may still be saved

    def _back_off(self, now: float) -> None:
        self._retry_seconds = min(2 * self._retry_seconds or 1.0, CHECKPOINT_SECONDS)
        self._retry_at = now + self._retry_seconds

    # --- its process
    def fell_asleep(self) -> None:
        """Record that it was saved, and its process ends."""
        self._was_saved_whole = True
        if self.state is not State.CLOSED:
            self.state, self.has_rescued_files = State.ASLEEP, self.saving is Saving.NEVER

    def woke(self, now: float, found: Sequence[Loss] = ()) -> None:
        """Record that a process has started. `found` are the losses that its saved state shows."""
        for loss in found:
            if loss.kind is LossKind.CRASH and self.has_rescued_files:
                continue  # this session has seen that end, and reported it
            own = self._take_back_restart() if loss.kind in (LossKind.CRASH, LossKind.RESTART) else None
            # The store knows better what is left.
            self.report(loss if own is None else replace(own, kept=loss.kept, saved=loss.saved))
        self.last_used, self.has_rescued_files, self._last_restart = now, False, 0
        self._files_due = now + CHECKPOINT_SECONDS
        if self.state is not State.CLOSED:
            self.state = State.AWAKE

    @property
    def has_crashed(self) -> bool:
        """Whether its last process has ended with a loss, and no other has started since."""
        return bool(self._last_restart)

    def _take_back_restart(self) -> Loss | None:
        """Remove the loss from the end of its last process, unless that is already reported."""
        own = [each for each in self.losses.pending if each.number == self._last_restart]
        self.acknowledge(own)
        return own[0] if own else None

    def loss_of(self, cause: str, kept: Kept | None) -> Loss:
        """Return the loss from the end of its process. `kept` is None if the files have not survived."""
        kept = kept or (Kept.NOTHING if self.saving is Saving.NEVER else Kept.LAST_SAVE)
        return (
            Loss(LossKind.RESTART, kept, cause)
            if self.survives_crashes
            else Loss(LossKind.REQUESTED_RESTART, kept)
        )

    def restarted(self, now: float) -> None:
        """Record that it has woken at once, with files that are not stored."""
        self.restarts += 1
        self.note_change(now)

    def recovered(self, loss: Loss) -> None:
        """Record that its process has ended with a loss, and that its next use starts another."""
        self.report(loss)
        self._was_saved_whole = False
        self.restarts += 1
        self._last_restart = self.losses.last if loss.kind is LossKind.RESTART else 0
        if self.state is not State.CLOSED:
            self.state = State.ASLEEP
        self.has_rescued_files = loss.kept in (Kept.FILES, Kept.FILES_AND_SAVED_VARIABLES)

    def lost_files(self, cause: str) -> None:
        """Record that the state from which its next process was to start is gone."""
        self._take_back_restart()
        self.recovered(self.loss_of(cause, None))

    def lost_node(self) -> None:
        """Record that it must continue on another node."""
        if self.saving is Saving.NEVER:
            if self._take_back_restart() or self.state is State.AWAKE or self.has_rescued_files:
                self.lost_files("its node was lost")
        # A node that stops saves the process that it ends, so only the next node knows what is lost.
        elif self._take_back_restart() or self.state is State.AWAKE:
            self.fell_asleep()

    def close(self) -> None:
        """Record that it takes no more requests."""
        self.state = State.CLOSED

    # --- reports
    def report(self, *losses: Loss) -> None:
        """Add losses for its user."""
        self.losses = self.losses.add(*losses)

    def acknowledge(self, losses: Sequence[Loss]) -> None:
        """Remove losses that its user, or its record, has received."""
        if losses:
            self.losses = self.losses.without(Receipt.of(losses))

    def _drop(self, kind: LossKind) -> None:
        self.acknowledge([each for each in self.losses.pending if each.kind is kind])
