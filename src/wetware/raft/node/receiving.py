"""The receiving side of a running member: batches of messages, and snapshots in chunks.

Invariants:

1. An error in the data of a peer is reported to the peer. An error of this member is not: it ends the member,
   and is reported to the operator (`MemberRuntime.failure`).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from wetware.raft.core import FORWARDED_TYPES, NO_NODE
from wetware.raft.core.errors import DroppedError, LostEntriesError, ProtocolError
from wetware.raft.node.core.codec import decode_batch, decode_snapshot_header
from wetware.raft.node.core.transfer import IncomingTransfers
from wetware.raft.node.errors import NodeFailedError
from wetware.raft.node.running import MemberRuntime

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.raft.node.core.transfer import SnapshotAssembler

__all__ = ["ReceivingRuntime"]

_MAX_SNAPSHOT_TRANSFERS: Final = 4


class ReceivingRuntime(MemberRuntime):
    """A running member that handles its peers' calls. See `MemberRuntime` for the arguments."""

    def __init__(self, *arguments: Any, **settings: Any) -> None:
        super().__init__(*arguments, **settings)
        self.lost_entries = False
        """Whether a leader has shown that this member's log lacks entries that it had acknowledged."""
        self._incoming = IncomingTransfers(
            max_size=self.options.max_snapshot_size, max_transfers=_MAX_SNAPSHOT_TRANSFERS
        )

    def receive(self, batch: bytes | memoryview, sender: int | None = None) -> int:
        """Handle a batch of messages from a peer.

        Args:
            batch: the batch, as `codec` encodes it.
            sender: the member that sent it, if it is authenticated.

        Returns:
            The sender's id according to the batch, or 0 if the batch does not identify a sender.

        Raises:
            ProtocolError: the batch is malformed, or violates the protocol.
            OverloadedError: this member cannot keep up.
            StoppedError, NodeFailedError: this member has stopped.
        """
        self._check_running()
        if self._paused:
            return NO_NODE
        messages = decode_batch(batch, self.id, sender)
        self._run_peer_work(lambda: self.member.receive(messages))
        return messages[0].from_ if messages and messages[0].type not in FORWARDED_TYPES else NO_NODE

    def receive_snapshot(self, head: bytes | memoryview, sender: int | None = None) -> SnapshotAssembler:
        """Start receiving a snapshot. The caller writes the data to the returned object.

        Raises:
            ProtocolError: the header is malformed.
            OverloadedError: the snapshot is too large.
            StoppedError: as for `receive`.
        """
        self._check_running()
        return self._incoming.begin(decode_snapshot_header(head, self.id, sender))

    def snapshot_received(self, assembly: SnapshotAssembler) -> None:
        """Hand a complete snapshot to the member.

        Raises:
            ProtocolError: the data does not match the snapshot's header.
        """
        message = assembly.done()
        self._check_running()
        if not self._paused:
            self._run_peer_work(lambda: self.member.receive([message]))

    def _run_peer_work(self, work: Callable[[], None]) -> None:
        """Run work triggered by a peer. An unexpected error stops this member, and is not sent to the peer.

        Raises:
            ProtocolError, DroppedError: as raised by `work`.
            NodeFailedError: `work` raised anything else.
        """
        try:
            work()
        except LostEntriesError:
            self.lost_entries = True
            raise
        except DroppedError, ProtocolError:
            raise
        except Exception as error:  # noqa: BLE001 - invariant 1
            self._fail(error)
            raise NodeFailedError(f"member {self.id} has failed; ask another member") from None
        finally:
            self._wake()
