"""The receiving side of a running member: batches of messages, and snapshots in chunks.

Rules that hold here:

1. An error in the data of a peer is reported to the peer. An error of this member is not: it ends the member,
   and is reported to the operator (`Running.failure`).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from wetware.raft.core import FORWARDED, NOBODY
from wetware.raft.core.errors import DroppedError, LostEntriesError, ProtocolError
from wetware.raft.node.core.codec import decode_batch, decode_snapshot_head
from wetware.raft.node.core.transfer import Incoming
from wetware.raft.node.errors import NodeFailedError
from wetware.raft.node.running import Running

if TYPE_CHECKING:
    from collections.abc import Callable

    from wetware.raft.node.core.transfer import Assembly

__all__ = ["Receiving"]

_MAX_TRANSFERS: Final = 4


class Receiving(Running):
    """A running member with the calls of its peers; see `Running` for the arguments."""

    def __init__(self, *arguments: Any, **settings: Any) -> None:
        super().__init__(*arguments, **settings)
        self.lost_entries = False
        """Whether a leader has shown that this member's log lacks entries that it had acknowledged."""
        self._incoming = Incoming(max_size=self.options.max_snapshot_size, max_transfers=_MAX_TRANSFERS)

    def receive(self, batch: bytes | memoryview, sender: int | None = None) -> int:
        """Handle a batch of messages of a peer.

        Args:
            batch: the batch, as `codec` encodes it.
            sender: the member that has sent it, where that is known for certain.

        Returns:
            The id of the sender as the batch names it; zero where it names none.

        Raises:
            ProtocolError: the bytes are no batch, or contradict the protocol.
            OverloadedError: this member does not keep up.
            StoppedError, NodeFailedError: this member has stopped.
        """
        self._check_running()
        if self._paused:
            return NOBODY
        messages = decode_batch(batch, self.id, sender)
        self._safely(lambda: self.member.receive(messages))
        return messages[0].from_ if messages and messages[0].type not in FORWARDED else NOBODY

    def receive_snapshot(self, head: bytes | memoryview, sender: int | None = None) -> Assembly:
        """Begin to receive a snapshot; the caller writes the data to the returned object.

        Raises:
            ProtocolError: the head is none. OverloadedError: it is too large. StoppedError: as `receive`.
        """
        self._check_running()
        return self._incoming.begin(decode_snapshot_head(head, self.id, sender))

    def snapshot_received(self, assembly: Assembly) -> None:
        """Hand a complete snapshot to the member.

        Raises:
            ProtocolError: the data is not what the head announced.
        """
        message = assembly.done()
        self._check_running()
        if not self._paused:
            self._safely(lambda: self.member.receive([message]))

    def _safely(self, work: Callable[[], None]) -> None:
        """Do the work that a peer's data asks for. An unexpected error ends this member, and stays here.

        Raises:
            ProtocolError, DroppedError: as `work` does.
            NodeFailedError: this member has failed in it.
        """
        try:
            work()
        except LostEntriesError:
            self.lost_entries = True
            raise
        except (DroppedError, ProtocolError):
            raise
        except Exception as error:  # noqa: BLE001 - rule 3
            self._fail(error)
            raise NodeFailedError(f"member {self.id} has failed; ask another one") from None
        finally:
            self._wake()
