"""A `PeerPort` over a peer's capability.

Invariants:

1. Messages are sent in calls that are flushed immediately. The responses may carry the peer's own messages.
2. A long-running call (`stopped`) detects the loss of the peer, without waiting for a timeout.
"""

# ruff: noqa: ASYNC109 - as in `PeerPort`

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any, Final

from wetware.capnp.client import unbatched
from wetware.capnp.pending import PendingCall, when_done
from wetware.capnp.rpc.exceptions import UnimplementedError
from wetware.errors import BrokenError
from wetware.raft.node.core.membership import Goal
from wetware.raft.node.core.transfer import chunks
from wetware.schema.raft_capnp import Goal as WireGoal

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Generator

    from wetware.raft.node.options import Options
    from wetware.raft.node.ports import InFlightSend
    from wetware.schema.raft_capnp import Raft

__all__ = ["GOALS_TO_WIRE", "CapabilityPort"]

GOALS_TO_WIRE: Final = {Goal.VOTER: WireGoal.VOTER, Goal.LEARNER: WireGoal.LEARNER, Goal.GONE: WireGoal.GONE}


class _InFlightBatch:
    """A batch in flight to a member; see `InFlightSend`.

    Args:
        call: the call.
        answered: called with any messages in the response.
    """

    __slots__ = ("_answered", "_call", "done", "error")

    def __init__(self, call: PendingCall[Any], answered: Callable[[memoryview], None]) -> None:
        self._call = call
        self._answered = answered
        self.done = False
        self.error: BaseException | None = None
        when_done(call, self._end)

    def _end(self, results: Raft.SendResults | None, error: BaseException | None) -> None:
        self.done = True
        self.error = error
        if results is not None and (batch := results.answer):
            self._answered(batch)

    def __await__(self) -> Generator[Any, None, Any]:
        yield from self._call.__await__()


class CapabilityPort:
    """A `PeerPort` that sends messages by calling a peer's capability.

    Args:
        raft: the peer's capability.
        known: returns the capability of a third member that was passed to `add`.
        options: the member's settings.
        answered: called with any messages in a response.
    """

    def __init__(
        self,
        raft: Raft,
        known: Callable[[int], Raft | None],
        options: Options,
        answered: Callable[[memoryview], None],
    ) -> None:
        self._raft = raft
        self._unbatched = unbatched(raft)
        self._known = known
        self._options = options
        self._answered = answered

    def send(self, batch: bytes) -> InFlightSend:
        """See `PeerPort.send`."""
        return _InFlightBatch(self._unbatched.send(msg=batch, takes_answer=True), self._answered)

    async def send_snapshot(self, head: bytes, data: bytes) -> None:
        """Send a snapshot with streaming calls, which provide flow control. See `PeerPort.send_snapshot`."""
        sink = self._raft.snapshot(head=head).sink
        for piece in chunks(data, self._options.chunk_size):
            await self._with_timeout(sink.write(data=piece))
        await self._with_timeout(sink.done())

    async def _with_timeout(self, call: Awaitable[Any]) -> None:
        try:
            async with asyncio.timeout(self._options.send_timeout):
                await call
        except TimeoutError:
            raise BrokenError("sending the snapshot timed out, because the peer stopped responding") from None

    async def request_membership_change(self, node_id: int, goal: Goal, timeout: float) -> bool:
        """See `PeerPort.request_membership_change`."""
        call = self._raft.change(
            id=node_id,
            node=self._known(node_id),
            goal=GOALS_TO_WIRE[goal],
            timeout_ms=max(int(timeout * 1000), 1),
        )
        return bool((await call).led)

    async def wait_until_unreachable(self) -> None:
        """See `PeerPort.wait_until_unreachable`."""
        try:
            await self._raft.stopped()
        except UnimplementedError:
            await asyncio.Event().wait()  # the peer lacks this method, so only failing calls reveal its loss

    def close(self) -> None:
        """Do nothing: the capability is released when it is no longer referenced."""
