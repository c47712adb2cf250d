"""Reassembles and verifies snapshots that arrive in chunks.

Invariants:

1. Memory is bounded before the first byte arrives: by the size in the header, which the options limit, and by
   the number of concurrent transfers.
2. A newer transfer from the same sender replaces the older one.
3. Nothing reaches the core until all bytes have arrived and their checksum matches.

Tests: `tests/raft/test_node_transfer.py`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from wetware.raft.core.errors import OverloadedError, ProtocolError

if TYPE_CHECKING:
    from collections.abc import Iterator

    from wetware.raft.core import Message
    from wetware.raft.node.core.codec import SnapshotHead

__all__ = ["IncomingTransfers", "SnapshotAssembler", "chunks"]


def chunks(data: bytes, size: int) -> Iterator[memoryview]:
    """Yield the data in chunks of `size` bytes."""
    view = memoryview(data)
    for at in range(0, len(view), size):
        yield view[at : at + size]


class SnapshotAssembler:
    """Assembles one incoming snapshot from its chunks."""

    def __init__(self, head: SnapshotHead) -> None:
        self._head = head
        self._data = bytearray()
        self.closed = False

    @property
    def sender(self) -> int:
        """The id of the sending member."""
        return self._head.message.from_

    def write(self, data: bytes | memoryview) -> None:
        """Append the next chunk.

        Raises:
            ProtocolError: there is more data than announced, or the transfer is closed.
        """
        if self.closed:
            raise ProtocolError("the snapshot transfer is closed: it was completed, aborted or replaced")
        if len(self._data) + len(data) > self._head.size:
            self.close()
            raise ProtocolError(
                f"the snapshot is larger than the {self._head.size} bytes that were announced"
            )
        self._data += data

    def done(self) -> Message:
        """Finish the transfer, and return the message for the core.

        Raises:
            ProtocolError: the data does not match the header, or the transfer is closed.
        """
        if self.closed:
            raise ProtocolError("the snapshot transfer is closed: it was completed, aborted or replaced")
        data = bytes(self._data)
        self.close()
        return self._head.complete(data)

    def close(self) -> None:
        """Close the transfer and free its data."""
        self.closed = True
        self._data = bytearray()


class IncomingTransfers:
    """The incoming snapshot transfers of one member.

    Args:
        max_size: the maximum size of a snapshot in bytes.
        max_transfers: the maximum number of concurrent transfers.
    """

    def __init__(self, *, max_size: int, max_transfers: int) -> None:
        self._max_size = max_size
        self._max_transfers = max_transfers
        self._open: dict[int, SnapshotAssembler] = {}

    def begin(self, head: SnapshotHead) -> SnapshotAssembler:
        """Start receiving the snapshot that the header `head` announces.

        Raises:
            OverloadedError: the snapshot is too large, or too many transfers are in progress.
        """
        if head.size > self._max_size:
            raise OverloadedError(
                f"a snapshot of {head.size} bytes exceeds this member's limit: raise max_snapshot_size",
                limit="max_snapshot_size",
                used=head.size,
                allowed=self._max_size,
            )
        self._open = {sender: one for sender, one in self._open.items() if not one.closed}
        old = self._open.pop(head.message.from_, None)
        if old is not None:
            old.close()
        if len(self._open) >= self._max_transfers:
            raise OverloadedError(
                f"{len(self._open)} snapshots are already being received; try again when one is done",
                limit="max_transfers",
                used=len(self._open) + 1,
                allowed=self._max_transfers,
            )
        made = self._open[head.message.from_] = SnapshotAssembler(head)
        return made
