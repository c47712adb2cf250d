"""Saved sessions: snapshots of an interpreter, from which new interpreters can resume.

saved = await python.save()
async with node.interpreter(start=saved) as other: ...
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, NamedTuple, Protocol, TypeAlias

from wetware.base.limit_table import resolve
from wetware.errors import LocalError
from wetware.sandbox.core.losses import Kept
from wetware.wasm.limits import Limits

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Coroutine
    from pathlib import Path

    from wetware.base.limit_table import LimitSpec, Values
    from wetware.process.handle import ProcessHandle
    from wetware.services.blobs.core.blob_cid import BlobCid
    from wetware.wasm.files.saved_files import SavedFiles

__all__ = ["CurrentFiles", "NameInUseError", "SavedSession", "SessionLimits", "Sessions", "Start", "kept_in"]


class NameInUseError(LocalError):
    """Another interpreter or sandbox has opened the session with this name. Try again once it is closed."""

    error_code = "name-in-use"


class SessionLimits(NamedTuple):
    """The limits that are saved with a session: those of its whole life, and those of each snippet."""

    whole: Limits
    step: Values | None = None


class SavedSession:
    """A snapshot of an interpreter.

    Attributes:
        limits: The session's limits. Interpreters that resume from it cannot have higher limits.
        size: The size of its memory in bytes.
        files_are_newer: Whether its files were saved later than its variables.
        step_limits: The step limits of the interpreters that resume from it without their own, or None.
    """

    __slots__ = ("_cid", "files_are_newer", "limits", "size", "step_limits")

    def __init__(self, limits: Limits, size: int, cid: BlobCid | None = None) -> None:
        self.limits = limits
        self.size = size
        self.files_are_newer = False
        self.step_limits: Values | None = None
        self._cid = cid

    @property
    def has_memory(self) -> bool:
        """Whether it has an interpreter's variables, and not only files."""
        return self.size > 0

    @property
    def may_have_modules(self) -> bool:
        """False if its files are known to have no installed packages."""
        return True

    @property
    def cid(self) -> BlobCid:
        """The content identifier, with which other nodes and later programs can resume the session."""
        assert self._cid is not None  # only forks start from a snapshot that is not stored
        return self._cid

    def __str__(self) -> str:
        return str(self.cid)

    def narrowed(self, given: Limits | LimitSpec | None) -> Limits:
        """Return the limits for a resumed session. Raises `LocalError` if `given` exceeds a saved limit."""
        saved = self.limits.as_dict()
        return Limits.of(resolve(Limits.of(given).given, saved, saved, _above_saved))


def kept_in(files: SavedSession) -> Kept:
    """Return what is left of a session, given the files that have outlived its process."""
    return Kept.FILES_AND_SAVED_VARIABLES if files.has_memory else Kept.FILES


def _above_saved(name: str, _wanted: float, saved: float) -> LocalError:
    return LocalError(f"the saved session has {name}={saved}, and this limit can only be lowered")


Start: TypeAlias = "SavedSession | BlobCid | str"
"""A saved session, or its CID."""


class CurrentFiles(Protocol):
    """The files of a session, which outlive its process."""

    async def snapshot(self) -> SavedSession:
        """Return them with the variables of the last save, if any. The process must have ended."""

    def is_saved(self, snapshot: SavedSession, /) -> bool:
        """Return whether a snapshot is known to have the files of the last save."""

    def serve_results(self) -> Callable[[], Awaitable[SavedFiles]] | None:
        """Make replies only name their files, and return the function that takes those; None if remote."""

    def mark_saved(self, snapshot: SavedSession, /) -> None:
        """Record that a snapshot is now the last save."""


class Sessions(Protocol):
    """The interface through which an interpreter uses a node's saved sessions."""

    async def find(self, start: Start) -> SavedSession:
        """Look up a saved session.

        Raises:
            NoBlobError: No node has it.
            InvalidSessionError: The blob is corrupt, or is not a session.
        """

    async def program(self, saved: SavedSession, limits: Limits, /) -> Any:
        """Return a program that can be passed to `spawn` to resume a saved session.

        Raises `LimitError` if the session does not fit within the limits.
        """

    async def program_for_files(
        self, saved: SavedSession, program: bytes | Path, limits: Limits, /
    ) -> object:
        """Return what to spawn instead of `program`, for a new interpreter that gets a session's files.

        It has the native modules that pip has installed in them. If there are none, it may be `program`.
        """

    async def with_new_modules(self, process: ProcessHandle, saved: SavedSession, /) -> SavedSession | None:
        """Add the native modules that pip has installed to the snapshot of a running process, which pays.

        Return None if its interpreter lacks none. Raises `WetwareError` if they cannot be linked.
        """

    async def capture_when_idle(
        self,
        process: Any,
        request_snapshot: Coroutine[Any, Any, None],
        limits: SessionLimits | None = None,
        /,
    ) -> Any:
        """Capture an interpreter's process the next time it is idle, for `snapshot_from_capture`.

        Args:
            process: The process, which continues afterwards.
            request_snapshot: Asks the interpreter to prepare for the snapshot.
            limits: The session's limits. Its process has neither `output` nor those of a step.

        Raises:
            LocalError: Snapshots are not supported where the process runs.
            BrokenError: The interpreter does not become idle in time.
        """

    async def snapshot_from_capture(self, capture: Any, limits: SessionLimits, /) -> SavedSession:
        """Turn the result of `capture_when_idle` into a snapshot, without storing it."""

    async def keep_files(
        self, process: ProcessHandle, start: SavedSession | None, limits: SessionLimits, /
    ) -> CurrentFiles:
        """Make the files of an interpreter that has started outlive it. Raises `WetwareError`.

        `start` is the session that it has resumed, or one without memory, whose files then replace its own.
        """

    async def keep(
        self, saved: SavedSession, name: str = "", *, copies: int = 1, expires: float = 0.0
    ) -> SavedSession:
        """Store a session until it is removed or expires.

        Raises:
            LimitError: The node has no space for it.
            BrokenError: Fewer nodes than requested could store it.
        """
