"""`keep=` on a remote node: the name, its lease and its saves belong to the cluster."""

from __future__ import annotations

import contextlib
import logging
from typing import TYPE_CHECKING, cast

from wetware.capnp.client import release
from wetware.errors import WetwareError
from wetware.kept.client import wire_timeout
from wetware.kept.records import check_key
from wetware.sandbox.named_interpreter import NamedInterpreter

if TYPE_CHECKING:
    from wetware.client.remote import RemoteNode
    from wetware.client.remote_sessions import RemoteSession
    from wetware.sandbox.snapshots.saved import SavedSession, Start
    from wetware.schema.kept_capnp import HeldSession

__all__ = ["RemoteNamedInterpreter"]

_log = logging.getLogger("wetware.client")


class RemoteNamedInterpreter(NamedInterpreter):
    """A named interpreter that any node of the cluster can resume."""

    _node: RemoteNode
    _held: HeldSession | None = None
    _cid = ""

    async def _take_name(self) -> Start | None:
        if self._held is None:
            check_key("keep", self._name)
            self._timeout = wire_timeout(self._expires)
            reply = await self._node.await_slow_request(self._node.sandboxes.capability.hold(name=self._name))
            self._held, self._cid, self.notice = reply.session, reply.cid, reply.notice
            if self.notice:
                _log.warning("session %r: %s", self._name, self.notice)
        return self._cid or None

    async def _store_under_name(self, taken: SavedSession) -> None:
        assert self._held is not None, "its process was started with the name"
        saving = self._held.save(state=cast("RemoteSession", taken).state, timeout=self._timeout)
        self._cid = (await self._node.await_slow_request(saving)).cid

    async def _release_name(self) -> None:
        held, self._held = self._held, None
        if held is not None:
            try:
                with contextlib.suppress(WetwareError):  # the lease then ends by itself
                    await self._node.ask(held.end())
            finally:
                release(held)
