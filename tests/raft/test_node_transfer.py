"""Chunked snapshot transfer accepts only complete snapshots, and never exceeds the announced size."""

import pytest

from wetware.raft.core import ConfState, Message, MessageType, Snapshot
from wetware.raft.core.errors import OverloadedError, ProtocolError
from wetware.raft.node.core.codec import decode_snapshot_header, encode_snapshot_header
from wetware.raft.node.core.transfer import IncomingTransfers, chunks

DATA = bytes(range(256)) * 4


def head(sender=2, data=DATA):
    message = Message(
        MessageType.SNAP, to=1, from_=sender, term=7, snapshot=Snapshot(5, 6, ConfState((1, 2)), data)
    )
    return decode_snapshot_header(encode_snapshot_header(message), 1)


def incoming(**more):
    return IncomingTransfers(**({"max_size": 2000, "max_transfers": 2} | more))


@pytest.mark.parametrize("size", [1, 100, 1023, 1024, 5000])
def test_chunks_assemble_into_the_snapshot(size):
    assembly = incoming().begin(head())
    for piece in chunks(DATA, size):
        assembly.write(piece)
    message = assembly.done()
    assert message.snapshot.data == DATA
    with pytest.raises(ProtocolError, match="transfer is closed"):
        assembly.write(b"x")
    with pytest.raises(ProtocolError, match="transfer is closed"):
        assembly.done()


def test_snapshot_data_that_does_not_match_its_header_is_refused():
    few = incoming().begin(head())
    few.write(DATA[:-1])
    with pytest.raises(ProtocolError, match="does not match its header"):
        few.done()
    much = incoming().begin(head())
    much.write(DATA)
    with pytest.raises(ProtocolError, match="larger"):
        much.write(b"x")
    with pytest.raises(ProtocolError, match="transfer is closed"):
        much.done()
    other = incoming().begin(head())
    other.write(DATA[::-1])
    with pytest.raises(ProtocolError, match="does not match its header"):
        other.done()


def test_empty_snapshot_has_no_chunks():
    assert list(chunks(b"", 10)) == []
    assert incoming().begin(head(data=b"")).done().snapshot.data == b""


def test_incoming_snapshots_are_bounded_and_a_newer_transfer_replaces_the_older():
    with pytest.raises(OverloadedError, match="max_snapshot_size"):
        incoming(max_size=1000).begin(head())
    arriving = incoming()
    first, second = arriving.begin(head(2)), arriving.begin(head(3))
    with pytest.raises(OverloadedError, match="already being received"):
        arriving.begin(head(4))
    again = arriving.begin(head(2))
    assert (first.closed, second.closed, again.closed) == (True, False, False)
    second.close()
    assert arriving.begin(head(4)).sender == 4
