"""Exposes Raft members as capabilities.

The `server` module implements their RPC methods, and the `port` module sends messages from one member to
another.

Invariants:

1. Peers are found by the user's lookup function or, failing that, among the capabilities passed to `add`. The
   lookup establishes a member's identity, so it must not rely on unauthenticated peers.
2. Messages to a peer are piggybacked on the response to that peer's call, if it supports that
   (`tests/raft/test_node_answers.py`).
"""

from __future__ import annotations

import asyncio
import logging
from functools import partial
from typing import TYPE_CHECKING, Final, cast

from wetware.capnp.rpc.runner import Runner
from wetware.capnp.runtime import outcome
from wetware.errors import BrokenError, WetwareError
from wetware.raft.node.deferred_answers import AnswerBatch
from wetware.raft.node.node import Node
from wetware.raft.node.port import CapabilityPort
from wetware.raft.node.server import ClientServer, PeerServer
from wetware.schema.raft_capnp import Raft, Raft_Server

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from wetware.capnp.hooks import Content, Context
    from wetware.raft.node.machine import StateMachine
    from wetware.raft.node.options import Options
    from wetware.raft.node.store import Store

__all__ = ["Lookup", "RaftNode"]

log: Final = logging.getLogger("wetware.raft")

Lookup = "Callable[[int], Awaitable[Raft | None]]"
"""A function that finds a member by id. None, a null capability and an exception all mean "not found"."""

_MEMBER_LOOKUP_TIMEOUT_SECONDS: Final = 2.0
"""How long a listing of members waits for each lookup."""
_MAX_KNOWN_PEERS: Final = 256


class RaftNode(Node):
    """A Raft member whose peers are capabilities.

    Args:
        node_id: the member's id: positive, below 2**64 - 2, and never used by another member of the group.
        lookup: finds other members by id.
        machine: the state machine in its initial state; by default an `ItemMap`.
        store: the log: a `DurableLog`, or by default a `MemoryLog`. The node closes it.
        founders: the voters of a new group, identical on each of them; empty when joining a group.
        options: the member's settings.

    Attributes:
        capability: the capability for operators, and for peers that are trusted not to impersonate others.
        client: the capability for client programs.
    """

    def __init__(
        self,
        node_id: int,
        lookup: Callable[[int], Awaitable[Raft | None]],
        *,
        machine: StateMachine | None = None,
        store: Store | None = None,
        founders: Sequence[int] = (),
        options: Options | None = None,
    ) -> None:
        self._lookup = lookup
        self._known: dict[int, Raft] = {}
        self._batches: dict[int, AnswerBatch] = {}
        self._runner: Runner | None = None
        super().__init__(
            node_id, self._find_port, machine=machine, store=store, founders=founders, options=options
        )
        self.client = ClientServer(self)
        self.capability = PeerServer(self)

    @property
    def runner(self) -> Runner:
        """The `Runner` that runs RPC handlers on this member's event loop."""
        runner = self._runner
        if runner is None:
            runner = self._runner = Runner.current()
        return runner

    def peer(self, node_id: int) -> Raft_Server:
        """Return the capability to give to one authenticated peer.

        The peer cannot use this capability to impersonate another member, and gets only client access to the
        other members.
        """
        return PeerServer(self, node_id)

    def learn(self, node_id: int, raft: Raft) -> None:
        """Remember another member's capability, for use if the lookup function does not find that member."""
        if raft and node_id != self.id:
            self._known.pop(node_id, None)
            self._known[node_id] = raft
            if len(self._known) > _MAX_KNOWN_PEERS:
                del self._known[next(iter(self._known))]

    def remembered_capability(self, node_id: int) -> Raft | None:
        """Return the capability that was remembered for a member (see `RaftNode.learn`), or None."""
        return self._known.get(node_id)

    async def find(self, node_id: int) -> Raft:
        """Look up a member's capability.

        Raises:
            BrokenError: the member was not found.
        """
        try:
            found = await self._lookup(node_id)
        except Exception:
            if node_id not in self._known:
                raise
            found = None
        found = found or self._known.get(node_id)
        if not found:
            raise BrokenError(f"member {node_id} was not found by the look-up function")
        return found

    def defer_batch_response(self, sender: int, call: Context) -> None:
        """Delay the response to a peer's batch until the next tick, or until there is a message to send.

        Peers use the response only for liveness and flow control, and a separate response would cost as much
        as the batch itself. Piggybacking this member's messages on the response saves a call.

        Args:
            sender: the id of the member that sent the batch, if that member accepts messages in the response;
                otherwise 0.
            call: the call that carried the batch. Its handler returns `LATER`.
        """
        batches = self._batches.get(sender)
        if batches is None:
            batches = self._batches[sender] = AnswerBatch()
        batches.add(call)
        if len(batches) >= self.options.window // 2:
            del self._batches[sender]
            batches.answer()

    def _acknowledge_batches(self) -> None:
        batches, self._batches = self._batches, {}
        for one in batches.values():
            one.answer()

    def _piggyback_sender_for(self, peer: int) -> Callable[[bytes], None] | None:
        batches = self._batches.pop(peer, None)
        if batches is None:
            return None
        if not batches.has_waiters:
            batches.answer()
            return None
        answer = batches.answer

        def reply(batch: bytes) -> None:
            answer(cast("Content", outcome(Raft.SendResults.Builder, {"answer": batch})))
            self.runner.turns.flush()  # like `PeerPort.send`, it must be sent before returning

        return reply

    def _callback_scheduler(self) -> Callable[[Callable[[], None]], object]:
        return self.runner.turns.call_soon

    def _flush_responses(self) -> None:
        self.runner.turns.flush()

    async def _find_port(self, node_id: int) -> CapabilityPort:
        return CapabilityPort(
            await self.find(node_id),
            self.remembered_capability,
            self.options,
            partial(self._on_piggybacked_messages, node_id),
        )

    def _on_piggybacked_messages(self, peer: int, batch: memoryview) -> None:
        """Handle messages that a peer piggybacked on a response."""
        try:
            self.receive(batch, peer)
        except WetwareError as error:
            log.info("rejected the messages in the response of member %d: %s", peer, error)

    async def members(self) -> dict[int, Raft | PeerServer | None]:
        """Return each member's capability by id, or None for one that cannot be found now."""
        state = self.member.conf_state
        ids = sorted({*state.voters, *state.voters_outgoing, *state.learners})
        return dict(zip(ids, await asyncio.gather(*map(self._find_capability_or_none, ids)), strict=True))

    async def _find_capability_or_none(self, node_id: int) -> Raft | PeerServer | None:
        if node_id == self.id:
            return self.capability
        try:
            async with asyncio.timeout(_MEMBER_LOOKUP_TIMEOUT_SECONDS):
                return await self.find(node_id)
        except Exception:  # noqa: BLE001 - the lookup is user code; the caller sees who is missing
            return None
