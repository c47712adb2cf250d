"""Small messages cannot make a connection keep or copy much."""

import struct

import pytest

from wetware.capnp.errors import MessageLimitError
from wetware.capnp.rpc.core.agenda import CallbackQueue
from wetware.capnp.rpc.core.capability import Cap, settled_answer
from wetware.capnp.rpc.core.connection import promise
from wetware.capnp.rpc.core.limits import Limits
from wetware.capnp.rpc.core.peer import Peer
from wetware.capnp.rpc.core.wire import CALLER, YOURSELF
from wetware.capnp.rpc.exceptions import ProtocolError
from wetware.capnp.wire.message import MessageBuilder, MessageReader


class Mirror(Cap):
    def send(self, interface_id, method_id, content, hints=0):
        return settled_answer(content)


def peer_with(**limits):
    return Peer(CallbackQueue(lambda: None), limits=Limits(**limits))


def copy_of(segment):
    copy = MessageBuilder()
    copy.get_root().set(MessageReader([segment]).get_root())
    return copy


@pytest.mark.parametrize(("width", "depth"), [(2, 15), (200, 2)])
def test_copy_of_pointers_with_shared_targets_is_limited_by_the_message_size(width, depth):
    def pointers_to_next_list(count):
        return b"".join(struct.pack("<II", left << 2 | 1, width << 3 | 6) for left in reversed(range(count)))

    with pytest.raises(MessageLimitError):
        copy_of(pointers_to_next_list(1) + pointers_to_next_list(width) * (depth - 1) + bytes(8 * width))


def test_long_list_of_voids_can_be_copied():
    assert copy_of(struct.pack("<II", 1, 100_000 << 3)).size() == 8


def test_large_unknown_message_with_several_segments_is_not_echoed():
    peer = peer_with()
    peer.feed(struct.pack("<4I", 1, 1, 10_000, 0) + bytes(80_008))
    assert "too large to echo" in str(peer.connection.error)


def test_empty_messages_count_as_queued_bytes_and_the_end_frees_all_input():
    peer = peer_with()
    peer.feed(bytes(800) + struct.pack("<II", 0, 10_000) + bytes(100), 0)
    assert (peer.held, peer.partial_message_bytes) == (800, 100)
    peer.end()
    assert (peer.held, peer.partial_message_bytes) == (0, 0)


@pytest.mark.interpreted
def test_calls_are_refused_while_unfinished_results_are_too_large():
    connection = peer_with(answer_bytes=1500).connection
    answers, target = connection.answers, (connection.exports.describe(Mirror())[1], None)
    for number in range(4):
        answers.on_call(number, target, 1, 0, MessageReader([bytes(800)]), (), 0, YOURSELF, 800)
    assert list(answers.entries) == [0, 1]
    for number in range(2):
        answers.on_finish(number, release_results=True, after_delivery=False)
    assert answers.bytes_kept == 0


def test_promises_on_one_pending_answer_are_limited():
    connection = peer_with(caps_in_message=3).connection
    target = connection.exports.describe(promise(connection.agenda))[1], None
    connection.answers.on_call(0, target, 1, 0, MessageBuilder(), (), 0, CALLER, 0)
    for field in (0, 1, 2, 2):
        connection.answers.pipelined_capability(0, (field,))
    with pytest.raises(ProtocolError, match="more than 3 pipelined"):
        connection.answers.pipelined_capability(0, (3,))


def test_embargoes_that_the_peer_never_lifts_are_limited():
    connection = peer_with(imports=2).connection
    imposed = [connection.embargoes.impose((0, None), promise(connection.agenda)) for _ in range(3)]
    assert [each.is_promise for each in imposed] == [True, True, False]


@pytest.mark.parametrize("finished", [False, True])
@pytest.mark.parametrize(("count", "size", "surviving"), [(2, 100, 2), (2, 1 << 20, 0), (100, 100, 0)])
def test_only_a_few_small_calls_with_held_promises_outlive_their_connection(count, size, surviving, finished):
    peer = peer_with()
    answers = peer.connection.answers
    target = peer.connection.exports.describe(promise(peer.agenda))[1], None
    for number in range(count):
        answers.on_call(number, target, 1, 0, MessageBuilder(), (), 0, CALLER, size)
        answers.pipelined_capability(number, (0,))
        if finished:
            answers.on_finish(number, release_results=True, after_delivery=False)
    assert answers.running == count
    peer.end()
    assert answers.running == surviving
