"""The tables of a connection: counts that cross, numbers that come again, lies of the peer."""

import gc

import pytest
from core_vats import INTERFACE, SimLink, SimVat, content

from wetware.capnp.rpc.core.encode import Encoder
from wetware.capnp.rpc.core.peer import Peer
from wetware.capnp.rpc.core.tables import IdAllocator
from wetware.capnp.rpc.core.trace import describe
from wetware.capnp.rpc.exceptions import FailedError


def make_pair(**options):
    a, b = SimVat("a"), SimVat("b")
    root = b.object("root")
    return SimLink(a, b, {"b": root}, **options), a, b, root


def test_ids_are_reused_only_after_they_are_released():
    ids = IdAllocator()
    assert [ids.allocate() for _ in range(3)] == [0, 1, 2]
    ids.free(1)
    assert [ids.allocate() for _ in range(2)] == [1, 3]


def test_imported_capability_stays_valid_if_it_arrives_again_just_before_it_is_released():
    link, _a, b, _ = make_pair()
    thing = b.object("thing")
    root = link.connection("a").bootstrap()
    first = root.send(INTERFACE, 0, content())
    link.settle()
    b.inbox.popleft().finish(content(thing), None)
    link.settle()
    assert not first.failure
    second = root.send(INTERFACE, 0, content())
    link.settle()
    b.inbox.popleft().finish(content(thing), None)
    link.pump()
    # the last reference goes, and in the same turn, before the queue is worked off, the capability comes
    # again
    del first
    link.deliver("b")
    link.settle()
    again = second.pipe((0,))
    again.send(INTERFACE, 1, content())
    link.settle()
    assert [call.cap.server for call in b.inbox] == ["thing"]


def test_release_message_carries_the_whole_reference_count():
    link, _a, b, _ = make_pair()
    lines = []
    link.log = lines.append
    thing = b.object("thing")
    root = link.connection("a").bootstrap()
    answers = []
    for _ in range(5):
        answers.append(root.send(INTERFACE, 0, content()))
        link.settle()
        b.inbox.popleft().finish(content(thing, thing), None)
        link.settle()
    answers.clear()
    link.settle()
    assert [line for line in lines if "release" in line] == ["a → b: release cap 1, 10 times"]


def test_question_ids_are_reused_and_tables_stay_small():
    link, _a, b, _ = make_pair()
    root = link.connection("a").bootstrap()
    for _ in range(500):
        answer = root.send(INTERFACE, 0, content())
        link.settle()
        b.inbox.popleft().finish(content(), None)
        link.settle()
        assert answer.done
    assert link.connection("a").questions._ids._next <= 2


def test_a_promise_is_exported_once_and_resolved_once():
    link, a, _b, _ = make_pair()
    lines = []
    link.log = lines.append
    promise = a.promise()
    root = link.connection("a").bootstrap()
    for _ in range(3):
        root.send(INTERFACE, 0, content(promise, promise))
    link.settle()
    promise.resolve(a.object("x"))
    link.settle()
    assert len([line for line in lines if "resolve" in line]) == 1


def test_promise_that_resolves_to_another_promise_sends_no_message():
    link, a, _b, _ = make_pair()
    lines = []
    first, second = a.promise(), a.promise()
    root = link.connection("a").bootstrap()
    root.send(INTERFACE, 0, content(first))
    link.settle()
    link.log = lines.append
    first.resolve(second)
    link.settle()
    assert lines == []
    second.resolve(a.object("x"))
    link.settle()
    assert len([line for line in lines if "resolve" in line]) == 1


def test_repeatedly_sent_promise_does_not_accumulate_watchers():
    link, a, b, _ = make_pair()
    promise = a.promise()
    root = link.connection("a").bootstrap()
    for _ in range(100):
        root.send(INTERFACE, 0, content(promise))
        link.settle()
        b.inbox.popleft().finish(content(), None)
        link.settle()
    assert len(promise._watchers or ()) <= 1
    assert not link.tables("b").get("imports")


def speaker():
    """Someone who says whatever he likes, and the vat that hears it."""
    vat = SimVat("vat")
    root = vat.object("root")
    peer = Peer(vat.agenda, lambda: root)
    return Encoder(1 << 20, lambda: None, lambda: None), peer, vat


LIES = {
    "an export that does not exist": lambda e: e.call(0, (7, None), INTERFACE, 0, content(), (), 0, 0),
    "released more often": lambda e: e.release(0, 1),
    "question 0 is unknown": lambda e: e.exception(0, 0, "x", release_params=True, no_finish=False),
    "already in use": lambda e: (e.bootstrap(0), e.bootstrap(0)),
    "unknown embargo 3": lambda e: e.disembargo((0, None), 3, reply=True),
    "does not exist": lambda e: e.disembargo((9, ()), 3, reply=False),
    "does not resolve back": lambda e: (e.bootstrap(0), e.disembargo((0, ()), 3, reply=False)),
}


@pytest.mark.parametrize("lie", LIES)
def test_protocol_violation_aborts_the_connection(lie):
    encoder, peer, _vat = speaker()
    LIES[lie](encoder)
    data = b"".join(encoder.take())
    peer.feed(data)
    assert peer.connection.error is not None
    said = [describe(message) for message in split(peer.take_bytes())]
    assert said[-1].startswith("abort")
    # and is deaf from then on
    peer.feed(data)
    assert peer.take_bytes() == b""


def split(data):
    from core_vats import frame_size

    out = []
    while data:
        size = frame_size(data)
        out.append(data[:size])
        data = data[size:]
    return out


def test_unknown_messages_are_echoed_as_unimplemented():
    encoder, peer, _ = speaker()
    encoder.ping()
    ping = b"".join(encoder.take())
    peer.feed(ping)
    # the echo, heard by a peer of our kind, is no error
    echo = peer.take_bytes()
    other = speaker()[1]
    other.feed(echo)
    assert other.connection.error is None
    assert echo.endswith(ping[16:])


def test_call_that_directs_its_results_to_a_third_party_is_echoed_as_unimplemented():
    encoder, peer, vat = speaker()
    encoder.bootstrap(0)
    encoder.call(1, (0, ()), INTERFACE, 0, content(vat.object("x")), [(1, 0, None)], 0, 2)
    peer.feed(b"".join(encoder.take()))
    said = split(peer.take_bytes())
    assert describe(said[-1]).startswith("unimplemented: #1")
    assert peer.connection.error is None
    assert not vat.inbox


def test_call_echoed_as_unimplemented_fails_and_releases_its_capabilities():
    link, a, _b, _ = make_pair()
    root = link.connection("a").bootstrap()
    link.settle()
    answer = root.send(INTERFACE, 0, content(a.object("x")))
    link.pump()
    message = link.ways["a"].popleft()
    echo = Encoder(1 << 20, lambda: None, lambda: None)
    from wetware.capnp.wire.framing import read_message

    echo.unimplemented(read_message(message))
    link.peers["a"].feed(b"".join(echo.take()))
    assert answer.failure.kind == "unimplemented"
    assert not link.connection("a").exports.entries
    assert not link.connection("a").questions.entries


def test_capability_is_released_when_its_resolve_message_is_echoed_as_unimplemented():
    link, a, _b, _ = make_pair()
    promise = a.promise()
    root = link.connection("a").bootstrap()
    root.send(INTERFACE, 0, content(promise))
    link.settle()
    promise.resolve(a.object("x"))
    link.pump()
    assert len(link.connection("a").exports.entries) == 2
    message = link.ways["a"].popleft()
    assert "resolve" in describe(message)
    echo = Encoder(1 << 20, lambda: None, lambda: None)
    from wetware.capnp.wire.framing import read_message

    echo.unimplemented(read_message(message))
    link.peers["a"].feed(b"".join(echo.take()))
    assert len(link.connection("a").exports.entries) == 1


def test_abort_from_the_peer_ends_the_connection():
    link, _a, _b, _ = make_pair()
    root = link.connection("a").bootstrap()
    answer = root.send(INTERFACE, 0, content())
    link.settle()
    link.connection("b").abort(FailedError("enough"))
    link.settle()
    assert "enough" in str(answer.failure)
    assert link.connection("a").idle
    assert link.connection("b").idle
    gc.collect()
