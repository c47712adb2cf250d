"""Manages a Raft member's connections (links) to the other members.

Invariants:

1. A link is created on the first message to a peer, and has its own task (`link`).
2. A peer that is no longer a member is forgotten once its queue is empty.
3. Each snapshot is sent by a separate task, so that it delays no other message.
"""

from __future__ import annotations

import logging
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from wetware.errors import WetwareError
from wetware.raft.node.core.codec import encode_snapshot_header
from wetware.raft.node.link import Link

if TYPE_CHECKING:
    import asyncio
    from collections.abc import Awaitable, Callable, Coroutine

    from wetware.raft.core import Message
    from wetware.raft.node.core.member import Member
    from wetware.raft.node.options import Options
    from wetware.raft.node.ports import PeerPort

__all__ = ["Links"]

log: Final = logging.getLogger("wetware.raft")


class Links:
    """The connections from one member to its peers.

    Args:
        member: the member whose messages are sent.
        connect: opens a transport (`PeerPort`) to a member, given the member's id.
        options: the member's settings.
        reply: returns a function that piggybacks a batch on a response; see `Link`.
        spawn: starts a task of the member.
        disconnected: called with a peer that is lost and cannot be found again.
        snapshot_sent: called with a peer's id, and whether a snapshot reached that peer.
    """

    def __init__(
        self,
        member: Member,
        connect: Callable[[int], Awaitable[PeerPort]],
        options: Options,
        *,
        reply: Callable[[int], Callable[[bytes], None] | None],
        spawn: Callable[[Callable[[], Coroutine[Any, Any, None]]], asyncio.Task[None]],
        disconnected: Callable[[int], None],
        snapshot_sent: Callable[[int, bool], None],
    ) -> None:
        self._member = member
        self._connect = connect
        self._options = options
        self._reply = reply
        self._spawn = spawn
        self._disconnected = disconnected
        self._snapshot_sent = snapshot_sent
        self._links: dict[int, tuple[Link, asyncio.Task[None]]] = {}

    def __contains__(self, peer: int) -> bool:
        return peer in self._links

    def link(self, peer: int) -> Link:
        """Return the link to a peer, creating it if necessary."""
        known = self._links.get(peer)
        if known is None:
            made = Link(
                peer, self._connect, self._member.outbound, self._options, self._disconnected, self._reply
            )
            known = self._links[peer] = made, self._spawn(made.run)
        return known[0]

    def send(self) -> None:
        """Send the queued messages and snapshots."""
        mail = self._member.outbound
        if mail.snapshots:
            for message in mail.take_snapshots():
                self._spawn(partial(self._send_snapshot, message))
        if mail.posted:
            for peer in mail.take_peers_with_messages():
                self.link(peer).wake()

    def forget_nonmembers(self) -> None:
        """Close the link to each former member for which no messages are queued any more."""
        member = self._member
        for peer in member.outbound.nonmembers(member.conf_state):
            if peer != member.core.lead and not member.outbound.outboxes[peer]:
                member.outbound.forget(peer)
                known = self._links.pop(peer, None)
                if known is not None:
                    known[1].cancel()

    async def _send_snapshot(self, message: Message) -> None:
        snapshot = message.snapshot
        assert snapshot is not None, "a message of this type has one"
        ok = False
        try:
            port = await self.link(message.to).port()
            await port.send_snapshot(encode_snapshot_header(message), snapshot.data)
            ok = True
        except WetwareError as error:
            log.info("a snapshot did not reach member %d: %s", message.to, error)
        self._snapshot_sent(message.to, ok)
