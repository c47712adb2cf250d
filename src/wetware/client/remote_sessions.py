"""Access to this account's saved sessions on a remote node (see `sandbox/snapshots/saved.py:Sessions`)."""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Any, cast

from wetware.capnp.client import hook_of
from wetware.sandbox.snapshots.saved import SavedSession, SessionLimits
from wetware.schema.sandbox_capnp import Sandbox
from wetware.services.blobs.core.blob_cid import BlobCid
from wetware.spawn.wire import ProgramForFiles
from wetware.spawn.wire_limits import decode_limits, encode_limits
from wetware.wasm.limits import Limits

if TYPE_CHECKING:
    from collections.abc import Coroutine
    from pathlib import Path

    from wetware.client.remote import RemoteNode
    from wetware.client.remote_process import RemoteProcess
    from wetware.process.handle import ProcessHandle
    from wetware.sandbox.snapshots.saved import CurrentFiles, Start
    from wetware.schema.core_capnp import Limits_Fields, State

__all__ = ["RemoteFiles", "RemoteSession", "RemoteSessions"]


def _encode_client_limits(limits: SessionLimits) -> Limits_Fields:
    """Encode the limits that the client enforces, which the node knows only in order to save them."""
    return {**encode_limits({"output": limits.whole.output}), "step": encode_limits(limits.step or {})}


class RemoteSession(SavedSession):
    """A snapshot of a session, stored on another node.

    Attributes:
        node: the node.
        state: the capability from which processes on that node resume.
    """

    __slots__ = ("node", "state")

    def __init__(
        self, node: RemoteNode, state: State, limits: Limits, size: int, cid: BlobCid | None = None
    ) -> None:
        super().__init__(limits, size, cid)
        self.node = node
        self.state = state


class RemoteFiles:
    """The `CurrentFiles` of a remote process. `state` is available once that has ended."""

    def __init__(self, sessions: RemoteSessions, state: State, limits: SessionLimits) -> None:
        self._sessions, self.state, self._limits = sessions, state, limits

    async def snapshot(self) -> SavedSession:
        return await self._sessions.snapshot_from_capture(self.state, self._limits)

    def is_saved(self, _snapshot: SavedSession) -> bool:
        return False

    def serve_results(self) -> None:
        """Do nothing: a result must have its files after the connection has closed."""

    def mark_saved(self, _snapshot: SavedSession) -> None:
        """Do nothing: the node takes note of a checkpoint itself."""


class RemoteSessions:
    """The saved interpreter sessions that this account has on a remote node.

    Args:
        node: the node.
    """

    def __init__(self, node: RemoteNode) -> None:
        self._node = node

    async def find(self, start: Start) -> SavedSession:
        """Return the saved session that `start` refers to. See `Sessions.find`."""
        if isinstance(start, RemoteSession) and start.node is self._node:
            return start
        cid = BlobCid.parse(str(start))
        state = (await self._node.await_slow_request(self._node.executor.saved(cid=cid.binary))).state
        info = await self._node.await_slow_request(state.info())
        found = RemoteSession(self._node, state, Limits.of(decode_limits(info.limits)), info.memory, cid)
        found.files_are_newer = info.files_are_newer
        found.step_limits = decode_limits(info.limits.step) or None
        return found

    async def program(self, saved: SavedSession, _limits: Limits) -> SavedSession:
        """Return the object to pass to `spawn` to resume a saved session. See `Sessions.program`."""
        return await self.find(saved)

    async def program_for_files(
        self, saved: SavedSession, program: bytes | Path, _limits: Limits
    ) -> ProgramForFiles:
        """See `Sessions.program_for_files`."""
        return ProgramForFiles(program, cast("RemoteSession", await self.find(saved)).state)

    async def with_new_modules(self, process: ProcessHandle, saved: SavedSession) -> SavedSession | None:
        """See `Sessions.with_new_modules`."""
        linking = self._node.executor.link_modules(
            process=cast("RemoteProcess", process).capability, state=cast("RemoteSession", saved).state
        )
        if not (state := (await self._node.await_slow_request(linking)).state):
            return None
        return await self.snapshot_from_capture(state, SessionLimits(saved.limits, saved.step_limits))

    async def capture_when_idle(
        self,
        process: RemoteProcess,
        request_snapshot: Coroutine[Any, Any, None],
        limits: SessionLimits | None = None,
    ) -> State:
        """Suspend an interpreter process so that it can be snapshotted, and return its state.

        See `Sessions.capture_when_idle`.
        """
        try:
            encoded = {} if limits is None else _encode_client_limits(limits)
            resting = self._node.executor.rest(process=process.capability, limits=encoded)
            state: State = (await self._node.await_slow_request(resting)).state
        except BaseException:
            request_snapshot.close()
            raise
        await request_snapshot
        await self._node.await_slow_request(state.info())  # it raises if the node has refused the snapshot
        return state

    async def snapshot_from_capture(self, capture: State, limits: SessionLimits) -> RemoteSession:
        """Wrap the state of a suspended process as a session. See `Sessions.snapshot_from_capture`."""
        info = await self._node.await_slow_request(capture.info())
        saved = RemoteSession(self._node, capture, limits.whole, info.memory)
        saved.step_limits = limits.step or decode_limits(info.limits.step) or None
        return saved

    async def keep_files(
        self, process: ProcessHandle, start: SavedSession | None, limits: SessionLimits
    ) -> CurrentFiles:
        """Make the files of an interpreter outlive it. See `Sessions.keep_files`."""
        keeping = Sandbox(hook_of(cast("RemoteProcess", process).sandbox())).keep_files(
            start=None if start is None else cast("RemoteSession", start).state,
            limits=_encode_client_limits(limits),
        )
        return RemoteFiles(self, (await self._node.await_slow_request(keeping)).state, limits)

    async def keep(
        self, saved: SavedSession, _name: str = "", *, copies: int = 1, expires: float = 0.0
    ) -> RemoteSession:
        """Store a session on the node, like `Sessions.keep`.

        Remote sessions have no names, so `_name` is ignored.
        """
        assert isinstance(saved, RemoteSession)  # it was taken there
        answer = await self._node.await_slow_request(
            saved.state.keep(copies=copies, until=int(expires), now=int(time.time()))
        )
        kept = RemoteSession(self._node, saved.state, saved.limits, saved.size, BlobCid(bytes(answer.cid)))
        kept.step_limits = saved.step_limits
        return kept

    async def remove(self, session: Start) -> None:
        """Remove a saved session and its replicas. Raises the same errors as `find`.

        The session can be given as an object or as a CID.
        """
        found = await self.find(session)
        assert isinstance(found, RemoteSession)  # of this node
        await self._node.await_slow_request(found.state.forget())
