"""`keep=` on a remote node: the name, its lease and its saves belong to the cluster."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from typing import TYPE_CHECKING, cast

from wetware.capnp.client import release
from wetware.errors import BrokenError, RemoteError, WetwareError
from wetware.kept.client import wire_timeout
from wetware.kept.records import check_key
from wetware.process.reasons import Exited, Killed, Limit
from wetware.sandbox.core.losses import Losses, notice_of
from wetware.sandbox.named_interpreter import NamedInterpreter

if TYPE_CHECKING:
    from wetware.client.remote import RemoteNode
    from wetware.client.remote_sessions import RemoteFiles, RemoteSession
    from wetware.process.reasons import ExitReason
    from wetware.sandbox.result import Result
    from wetware.sandbox.snapshots.saved import SavedSession, Start
    from wetware.schema.kept_capnp import HeldSession

__all__ = ["RemoteNamedInterpreter"]

_log = logging.getLogger("wetware.client")


class RemoteNamedInterpreter(NamedInterpreter):
    """A named interpreter that any node of the cluster can resume."""

    _node: RemoteNode
    _held: HeldSession | None = None
    _cid = ""
    _is_confirmed = False

    async def _take_name(self) -> Start | None:
        if self._held is None:
            check_key("keep", self._name)
            self._timeout = wire_timeout(self._expires)
            reply = await self._node.await_slow_request(self._node.sandboxes.capability.hold(name=self._name))
            self._held, self._cid = reply.session, reply.cid
            if found := Losses.decode(bytes(reply.losses)).pending_or_text(reply.notice):
                _log.warning("session %r: %s", self._name, notice_of(found))
                self._found = found
        return self._cid or None

    async def _confirm(self) -> None:
        """Show the node the current process, and wait while that is frozen. Raises if the name was lost."""
        files, has_warned = cast("RemoteFiles | None", self._current_files), False
        while self._held is not None:
            confirming = self._held.confirm(
                process=self._process.capability,
                files=None if files is None else files.state,
                timeout=self._timeout,
            )
            if not (await self._node.await_slow_request(confirming)).frozen:
                self._is_confirmed = True
                return
            if not has_warned:
                _log.warning("session %r is frozen until its node reaches the store again", self._name)
            has_warned = True

    async def _start_process(self) -> None:
        await super()._start_process()
        try:
            await self._confirm()
        except BaseException:
            await self._close_process()
            await self._release_name()
            raise

    async def _keep_files(self) -> None:
        await super()._keep_files()
        if self.ended is None:
            await self._confirm()
        # A node that stops takes a process without kept files to have run nothing, and does not save it.
        if self.ended is None and self._is_confirmed and self._current_files is None:
            await self._kill(Killed())
            await self._wait_for_exit()
            raise BrokenError(f"the node could not keep the files of session {self._name!r}: open it again")

    async def _run(self, message: bytes, seconds: float, max_cpu: float | None) -> Result:
        result = await super()._run(message, seconds, max_cpu)
        if self.ended is None or isinstance(result.reason, Exited):
            await self._confirm()  # or two interpreters could answer for one name
        return result

    async def _interrupt(self, why: ExitReason) -> dict[str, object] | None:
        if isinstance(why, Limit):  # a frozen process cannot react, and would be killed for that
            try:
                with contextlib.suppress(WetwareError):
                    await self._confirm()
            except asyncio.CancelledError:
                await self._kill(why)
                raise
        return await super()._interrupt(why)

    async def _store_under_name(self, taken: SavedSession) -> None:
        assert self._held is not None, "its process was started with the name"
        state = cast("RemoteSession", taken).state
        saving = self._held.save(state=state, timeout=self._timeout, last=self._is_closing)
        self._cid = (await self._node.await_slow_request(saving)).cid

    async def _delete_under_name(self) -> None:
        assert self._held is not None, "it has taken the name"
        if not (await self._node.ask(self._held.end(delete=True))).deleted:
            raise RemoteError(f"the node is too old to delete session {self._name!r}: use `ww sandbox rm`")

    async def _release_name(self) -> None:
        held, self._held = self._held, None
        if held is not None:
            try:
                with contextlib.suppress(WetwareError):  # the lease then ends by itself
                    await self._node.ask(held.end())
            finally:
                release(held)
