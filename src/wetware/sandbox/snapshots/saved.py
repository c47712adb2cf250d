"""Sessions as they were at one moment, from which others go on.

saved = await python.save()
async with node.interpreter(start=saved) as other: ...
"""

from __future__ import annotations

from dataclasses import fields
from typing import TYPE_CHECKING, Any, Protocol

from wetware.errors import LocalError
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.wasm.limits import Limits

if TYPE_CHECKING:
    from collections.abc import Coroutine, Mapping

__all__ = ["SavedSession", "Sessions", "Start", "sessions_of"]


class SavedSession:
    """A session of an interpreter as it was when it was saved.

    Attributes:
        limits: the limits of the session; those of sessions that go on from here are no wider.
        size: bytes of the session's memory.
    """

    __slots__ = ("_cid", "limits", "size")

    def __init__(self, limits: Limits, size: int, cid: BlobCid | None = None) -> None:
        self.limits = limits
        self.size = size
        self._cid = cid

    @property
    def cid(self) -> BlobCid:
        """The name of the session, by which other nodes and later programs go on with it."""
        assert self._cid is not None  # only forks begin with a session that is not kept
        return self._cid

    def __str__(self) -> str:
        return str(self.cid)

    def narrowed(self, given: Limits | Mapping[str, Any] | None) -> Limits:
        """The limits of a session that goes on from here. Raises `LocalError` for wider ones."""
        if given is None:
            return self.limits
        limits = Limits.of(given)
        for field in fields(Limits):
            most, wanted = getattr(self.limits, field.name), getattr(limits, field.name)
            if most is not None and (wanted is None or wanted > most):
                raise LocalError(f"the saved session has {field.name}={most}, which can only be lowered")
        return limits


Start = SavedSession | BlobCid | str
"""A saved session, or its CID."""


class Sessions(Protocol):
    """The saved sessions of a node, as an interpreter uses them."""

    async def find(self, start: Start) -> SavedSession:
        """A saved session.

        Raises:
            NoBlobError: nobody has it.
            InvalidSessionError: it is damaged, or no session.
        """

    async def program(self, saved: SavedSession, limits: Limits) -> Any:
        """The program whose processes go on from a session, for `spawn`.

        Raises `LimitError` where the session does not fit into the limits.
        """

    async def rest(self, process: Any, request_rest: Coroutine[Any, Any, None]) -> Any:
        """Take down an interpreter's process when it rests next, for `taken`.

        Args:
            process: the process, which goes on then.
            request_rest: asks the interpreter to prepare for that.

        Raises:
            LocalError: the process runs where its state cannot be taken.
            BrokenError: the interpreter does not come to rest.
        """

    async def taken(self, rested: Any, limits: Limits) -> SavedSession:
        """The session of a process that was taken down, which is not kept yet."""

    async def keep(
        self, saved: SavedSession, name: str = "", *, copies: int = 1, expires: float = 0.0
    ) -> SavedSession:
        """Keep a session until it is removed, or has expired.

        Raises:
            LimitError: the node has no room for it.
            BrokenError: fewer nodes than asked for could keep it.
        """


def sessions_of(node: object) -> Sessions:
    """The saved sessions of a node. Raises `LocalError` for an object that has none."""
    sessions: Sessions | None = getattr(node, "sessions", None)
    if sessions is None:
        raise LocalError("sessions are saved, forked and gone on with on a `Node` or a `RemoteNode`")
    return sessions
