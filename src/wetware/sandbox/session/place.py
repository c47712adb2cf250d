"""Where a session's saved state is kept. The other places are `local_name.py`, and those of a cluster."""

from __future__ import annotations

import math
import time
from contextlib import AbstractAsyncContextManager, nullcontext
from enum import Enum, auto
from typing import TYPE_CHECKING, Protocol

from wetware.base.keyword_arguments import to_seconds
from wetware.errors import ClosedError
from wetware.sandbox.core.lifecycle import Activity, Save, Saving
from wetware.sandbox.session.launcher import Origin

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Awaitable, Callable, Sequence

    from wetware.process.reasons import ExitReason
    from wetware.sandbox.core.losses import Loss
    from wetware.sandbox.session.running_interpreter import RunningInterpreter
    from wetware.sandbox.snapshots.saved import CurrentFiles, SavedSession

__all__ = ["MemoryPlace", "Place", "Then", "expiry_time"]


class Then(Enum):
    """How a session continues after a save, or without its process."""

    RUN = auto()
    SLEEP = auto()
    PAUSE = auto()
    """It sleeps, others may use its name, and its timeout stops."""
    RESET = auto()
    """It has lost all that the place does not keep durably, and its user is told."""
    CLOSE = auto()


class Place(Protocol):
    """Keeps a session's saved state, and the right to replace it. The defaults suit a right that cannot end.

    Attributes:
        saving: When the owner must save without being asked.
        has_record: Whether a record says how the last process has ended. Otherwise only the saved state does:
            a process that ends in order is always saved whole, and a crash leaves newer files.
    """

    saving: Saving
    has_record: bool = False

    async def open(self) -> Origin:
        """Get the right to the session, unless this object has it, and return the saved state.

        A place whose right ends with each sleep is given its state only by `SessionOwner.start`.
        """
        raise ClosedError(f"{self} is no longer held here: send the request again")

    async def attach(self, running: RunningInterpreter, losses: Sequence[Loss], /) -> Sequence[Loss]:
        """Take note of a new process. Return those of its losses that the place does not report itself."""

    async def store(self, snapshot: SavedSession | None, then: Then, save: Save | None, /) -> None:
        """Replace the saved state, unless it is unchanged (None). Without `save`, only the files are new."""

    async def store_running_files(self) -> bool:
        """Save the files of a running process, if only this place can read them. Otherwise return False."""
        return False

    async def release(self, then: Then, /) -> None:
        """Take note that the session has no process, and give up what it then does not need."""

    async def delete(self) -> None:
        """Delete the saved state."""
        return

    # --- for a right that another node can take over
    @property
    def is_lost(self) -> bool:
        """Whether others may have used the session since the last `open`."""
        return False

    async def attach_files(self, _files: CurrentFiles | None, /) -> None:
        """Take note of the files that outlive the process, before it runs any code."""
        return

    async def confirm(self, _outcome: ExitReason, /) -> None:
        """Raise unless the session may still give a snippet's result, which has this reason."""
        return

    async def wait_until_thawed(self, _interruption: ExitReason, /) -> None:
        """Delay an interruption while the process is frozen: it cannot react, and would be killed."""
        return

    # --- for a place that many sessions share
    def refine(self, activity: Activity, /) -> Activity:
        """Add what only the place knows."""
        return activity

    def slot(self) -> AbstractAsyncContextManager[object]:
        """Wait for room for one snapshot."""
        return nullcontext()

    async def run_round(self, saves: Callable[[], Awaitable[None]], lock: asyncio.Lock, /) -> None:
        """Run the saves of a timer, which begin under `lock`."""
        async with lock:
            await saves()

    async def wait_for_upload(self) -> None:
        """Wait for a round of saves that has released its lock."""
        return

    async def publish(self) -> None:
        """Show clients and operators what is unsaved, and why."""
        return


class MemoryPlace(Place):
    """Holds the state of an unnamed session from one process to the next."""

    saving = Saving.NEVER

    def __init__(self, origin: Origin) -> None:
        self._origin = origin

    def __str__(self) -> str:
        return "a session"

    async def open(self) -> Origin:
        return self._origin

    async def attach(self, _running: RunningInterpreter, losses: Sequence[Loss]) -> Sequence[Loss]:
        self._origin = Origin()
        return losses

    async def store(self, snapshot: SavedSession | None, _then: Then, _save: Save | None) -> None:
        self._origin = Origin(snapshot)

    async def release(self, then: Then) -> None:
        if then in (Then.RESET, Then.CLOSE):
            self._origin = Origin()


def expiry_time(after: float | str | None) -> float:
    """Return the Unix time at which a session expires, or 0 for never. Raises `LocalError`."""
    return 0.0 if after is None else time.time() + to_seconds("expires", after, maximum=math.inf)
