"""Where a session's latest files are. `SessionOwner` holds one `FileState`, and makes every transition.

A session's files must survive the end of its process, so something outside that process has to hold them.

    any state -- a process is launched --> Starting -- its node mirrors the files --> Tracked
    Starting -- the files are not needed, or cannot be mirrored --> Untracked -- `%restart` --> Tracked
    any state -- the process is ended, to continue in another one --> InTransit
    any state -- the session sleeps, expires, closes, or ends with its process --> Untracked

The *place* (`place.py`) has the last save. Each state with files also says whether the place has the files
with which the process began. It lacks them if they came straight from an earlier process.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, TypeAlias

from wetware.base.records import record

if TYPE_CHECKING:
    from wetware.sandbox.snapshots.saved import CurrentFiles, SavedSession

__all__ = [
    "FileState",
    "InTransit",
    "Starting",
    "Tracked",
    "Untracked",
    "after_save",
    "differs_from_last_save",
    "latest_files",
]


@record(frozen=True, slots=True)
class Untracked:
    """The owner holds no files: there is no process, or its files end with it.

    Invariant: if a process ends in this state, the next one has only what the place has.
    """


@record(frozen=True, slots=True)
class Starting:
    """A process has been launched, and its node does not mirror its files yet.

    Invariant: the process has run no user code. So if it dies, `start` still has the latest files.

    Attributes:
        start: The state from which the process starts; None if a successor would start empty.
        is_start_stored: Whether the place has the files of `start`.
    """

    start: SavedSession | None
    is_start_stored: bool


@record(frozen=True, slots=True)
class Tracked:
    """The node mirrors the files of the current process, and keeps them after its end.

    Invariant: `current` belongs to the owner's current process, and never to an earlier one.

    Attributes:
        current: The mirror.
        is_start_stored: Whether the place has the files with which the process began, or later ones. If not,
            even files that the process has not changed must be saved.
    """

    current: CurrentFiles
    is_start_stored: bool


@record(frozen=True, slots=True)
class InTransit:
    """The owner has ended a healthy process, to continue in one that has further native modules.

    Invariant: `start` has the only copy of the variables. So the end of that process is not a loss, even in a
    session that does not survive crashes: `start` must go to a new process, or else to the place.

    Attributes:
        start: The snapshot of the ended process, without the new modules.
        is_start_stored: Whether the place has the files of `start`.
    """

    start: SavedSession
    is_start_stored: bool = False


FileState: TypeAlias = Untracked | Starting | Tracked | InTransit


async def latest_files(state: FileState) -> SavedSession | None:
    """Return a snapshot with the latest files, or None if the owner holds none. Raises `WetwareError`."""
    if isinstance(state, Untracked):
        return None
    if isinstance(state, Tracked):
        return await state.current.snapshot()
    return state.start


def differs_from_last_save(state: FileState, files: SavedSession) -> bool:
    """Return whether the place may lack a result of `latest_files`."""
    if isinstance(state, Untracked):  # the session has ended meanwhile
        return False
    if not state.is_start_stored:
        return True
    return isinstance(state, Tracked) and not state.current.is_saved(files)


def after_save(state: FileState, snapshot: SavedSession) -> FileState:
    """Return the state after the place has stored a snapshot, and tell the mirror, if there is one."""
    if isinstance(state, Untracked):
        return state
    if isinstance(state, Tracked):
        state.current.mark_saved(snapshot)
    return replace(state, is_start_stored=True)
