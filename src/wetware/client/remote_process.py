"""A process on another node, with the verbs of `Process`.

Rules that hold here:

1. A connection that is lost is an end: `monitor` and `wait` answer `NodeLost`, once, like any other reason;
   everything else raises `BrokenError` (test_a_lost_node_is_an_end).
2. However many wait for a process here, the other node is asked once (test_many_wait_once).

The named tests are in `tests/client/test_remote.py`.
"""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

from wetware.capnp.rpc.exceptions import DisconnectedError
from wetware.errors import ClosedError
from wetware.process.reasons import NodeLost
from wetware.spawn.process import ProcessHandle
from wetware.spawn.process_info import info_of, reason_of
from wetware.spawn.usage import RemoteShare

if TYPE_CHECKING:
    from wetware.client.remote import RemoteNode
    from wetware.client.remote_site import RemoteSite
    from wetware.process.reasons import ExitReason
    from wetware.schema.process_capnp import Process as ProcessClient
    from wetware.spawn.process_info import ProcessInfo
    from wetware.spawn.usage import Usage

__all__ = ["RemoteProcess"]


class RemoteProcess(ProcessHandle):
    """A process on another node, or one that has ended.

    Attributes:
        node: where it runs.
        capability: the process itself, to be handed to others; called, it gives what the program offers.
        pid: its number there.
        cid: the name of its program.
        created: when it was spawned, in seconds since 1970.
        reason: the exit reason, once somebody here has waited for the end; None before.
        site: where its program answers requests, if it was spawned to serve.
    """

    def __init__(self, node: RemoteNode, capability: ProcessClient, info: ProcessInfo) -> None:
        super().__init__(capability, node.ask)
        self.node = node
        self.capability = self.client
        self.pid = info.pid
        self.cid = info.cid
        self.created = info.created
        self.reason: ExitReason | None = None
        self.site: RemoteSite | None = None
        self._share: RemoteShare | None = None
        self._end: asyncio.Task[ExitReason] | None = None
        self._waiting = 0

    @property
    def address(self) -> str:
        """Its name in the cluster: `pid@peer id`."""
        return f"{self.pid}@{self.node.name}"

    async def wait(self) -> int:
        """Wait for its end.

        Its exit code, or the code of its reason (a UInt32, see `ExitReason.wait_code`).
        """
        return (await self.monitor()).wait_code

    async def monitor(self) -> ExitReason:
        """Wait until it has ended and everything it held is released; why it ended.

        `NodeLost` where the connection to its node is lost: whether it still runs is not known then.

        Raises:
            LimitError: too many watch it.
        """
        if self._end is None:
            self._end = asyncio.ensure_future(self._watch())
        end = self._end
        self._waiting += 1
        try:
            return await asyncio.shield(end)
        finally:
            self._waiting -= 1
            if end.done():
                if end.cancelled() or end.exception() is not None:
                    self._end = None  # whoever asks next asks anew
            elif not self._waiting:
                self._end = None
                end.cancel()

    async def _watch(self) -> ExitReason:
        try:
            self.reason = reason_of((await self.capability.reason()).reason, self.node.peer)
        except (DisconnectedError, ClosedError):
            self.reason = NodeLost(self.node.name)
        if self._share is not None:
            await self._share.end()
        return self.reason

    async def info(self) -> ProcessInfo:
        """A snapshot of the process."""
        info = info_of((await self.node.ask(self.capability.info())).info)
        if self._share is not None:
            self._share.told(info.usage)
        return info

    def count_in(self, usage: Usage) -> None:
        """Have a `Usage` count what the process and all below it use."""
        self._share = RemoteShare(usage, self.info)

    def __repr__(self) -> str:
        return f"<process {self.address}>"
