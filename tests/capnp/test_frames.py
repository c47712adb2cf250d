"""Frames share the order, the tables and the limits of a connection (`capnp/rpc/core/frames.py`)."""

import gc
import struct
from collections import deque

import pytest
from core_vats import INTERFACE, SimLink, SimVat, content, text_of

from wetware.base.steps import UnfinishedError, briefly
from wetware.base.values import plain_data
from wetware.base.values.message_pack import pack_if_plain, unpack
from wetware.capnp.rpc.core import decode
from wetware.capnp.rpc.core.capability import BrokenCap
from wetware.capnp.rpc.core.encode import Encoder
from wetware.capnp.rpc.core.frames import (
    FIRST_NAMED_ID,
    MAX_ARGUMENT_BYTES,
    NOT_GRANTED,
    OBJECT_INTERFACE,
    CallFrame,
    ReplyFrame,
)
from wetware.capnp.rpc.core.limits import Limits
from wetware.capnp.rpc.core.trace import describe
from wetware.capnp.rpc.core.wire import CALLER, SENDER_HOSTED
from wetware.capnp.rpc.exceptions import CallCancelledError, DisconnectedError, OverloadedError
from wetware.errors import LimitError
from wetware.schema.host_object_capnp import HostObject_CallParams
from wetware.spawn.calls import json_calls  # noqa: F401 - it converts frames


class Server:
    """An object that answers the method "now" at once, with its argument. Other calls go to the inbox."""

    METHODS = {(OBJECT_INTERFACE, 0): None}  # noqa: RUF012 - never changed
    TAKES_FRAMES = True

    def __init__(self, vat):
        self.arrived = vat.arrived

    def answer_frame(self, call):
        if call.method != "now":
            return None
        self.arrived.append(value := argument_of(call))
        return pack_if_plain(value)


class JsonServer(Server):
    TAKES_FRAMES = False


class Vat(SimVat):
    """A vat that notes the argument of each frame, and the text of each other call."""

    def __init__(self, name):
        super().__init__(name)
        self.arrived = []

    def start(self, call):
        if call.interface_id != OBJECT_INTERFACE:
            super().start(call)
        elif not call.done:
            self.receive(call)

    def receive(self, call):
        is_object_call = call.interface_id == OBJECT_INTERFACE
        self.arrived.append(argument_of(call.params) if is_object_call else text_of(call.params))
        super().receive(call)

    def server(self, kind=Server):
        return self.object(kind(self))


def argument_of(params):
    if isinstance(params, CallFrame):
        return unpack(params.arguments)[0][0]
    return plain_data.decode(bytes(params.reader().root(HostObject_CallParams).arguments))[0][0]


def frame(method, value=None, *caps):
    made = CallFrame(method, pack_if_plain([[value], {}]), 0, False)
    made.caps = [*caps]
    return made


def reply(value=None, *caps):
    made = ReplyFrame(pack_if_plain(value))
    made.caps = [*caps]
    return made


def call(cap, method, value=None, *caps):
    answer = cap.send(OBJECT_INTERFACE, 0, frame(method, value, *caps))
    answer.listen(lambda _: None)
    return answer


def result_of(answer):
    return unpack(answer.take().result)


def encoded(write):
    encoder = Encoder(64 << 20, lambda: None, lambda: None)
    write(encoder)
    return b"".join(encoder.take())


def encoded_call(number, method, value=None, descriptors=(), target=0):
    made = frame(method, value)
    return encoded(
        lambda out: out.call(number, (target, None), OBJECT_INTERFACE, 0, made, descriptors, 0, CALLER)
    )


class Pair:
    """A caller with a capability of a callee, on a link that takes frames unless `asks` is false."""

    def __init__(self, kind=Server, *, asks=True, caller=None, callee=None, offer=None, **limits):
        self.caller, self.callee = caller or Vat("caller"), callee or Vat("callee")
        self.log = []
        offers = {self.callee.name: offer or self.callee.server(kind)}
        self.link = SimLink(self.caller, self.callee, offers, self.log.append, limits=Limits(**limits))
        self.near, self.far = self.link.peers.values()
        self.inbox, self.arrived = self.callee.inbox, self.callee.arrived
        if asks:
            self.near.ask_for_frames()
        bootstrap = self.near.connection.bootstrap()
        self.link.settle()
        self.cap = bootstrap.resolved()
        self.log.clear()

    def sent(self):
        """Deliver everything, and return the lines of the trace since the last time."""
        self.link.settle()
        lines = [line.split(": ", 1)[1] for line in self.log]
        self.log.clear()
        return lines

    def feed(self, *messages):
        """Give bytes to the callee in one read, and return what it sends."""
        self.far.feed(b"".join(messages))
        self.link.pump()
        sent, self.link.ways[self.callee.name] = self.link.ways[self.callee.name], deque()
        return [*map(describe, sent)]

    def assert_only_the_bootstrap_capability_is_left(self):
        gc.collect()
        self.link.settle()
        assert self.link.tables(self.caller.name) == {"imports": 1}
        assert self.link.tables(self.callee.name) == {"exports": 1}
        answers = self.far.connection.answers
        assert answers.running == answers.bytes_in == answers.bytes_added == answers.bytes_kept == 0


def settle(*pairs):
    for _ in range(8):
        for pair in pairs:
            pair.link.settle()


# --- negotiation
def test_one_request_makes_both_sides_take_frames():
    pair = Pair()
    assert pair.cap.takes_frames()
    assert pair.far.connection.takes_frames
    pair.near.ask_for_frames()
    pair.far.ask_for_frames()
    assert pair.sent() == []


@pytest.mark.interpreted  # replaces a constant
def test_peer_that_only_echoes_the_request_gets_json(monkeypatch):
    monkeypatch.setattr(decode, "ADAPTER", [])
    pair = Pair()
    assert not pair.cap.takes_frames()
    assert not pair.far.connection.takes_frames
    answer = call(pair.cap, "now", b"value")
    pair.link.settle()
    assert not isinstance(pair.inbox[0].params, CallFrame)
    assert pair.arrived == [b"value"]
    pair.inbox.pop().finish(content(text="reply"), None)
    pair.link.settle()
    assert text_of(answer.take()) == "reply"


@pytest.mark.parametrize(
    "message",
    [
        encoded_call(1, "now"),
        encoded(lambda out: out.packed_result(0, b"\0")),
        encoded(lambda out: out.name(FIRST_NAMED_ID, "name")),
    ],
    ids=["call", "reply", "name"],
)
def test_frame_from_a_peer_that_was_not_asked_ends_the_connection(message):
    pair = Pair(asks=False)
    pair.far.connection.exports.granted = pytest.fail
    (line,) = pair.feed(message)
    assert line.startswith("abort")
    assert pair.arrived == []


def with_number(message, at, number):
    return message[:at] + struct.pack("<I", number) + message[at + 4 :]


LARGE_CALL = encoded_call(1, "now", bytes(100_000))
MALFORMED = {
    "short head": with_number(LARGE_CALL[:24], 4, 2),
    "long method": with_number(encoded_call(1, "\0"), 32, 1000),
    "long arguments": with_number(LARGE_CALL, 36, 200_000),
    "too many arguments": encoded_call(1, "now", bytes(MAX_ARGUMENT_BYTES)),
    "invalid method": LARGE_CALL.replace(b"now", b"n\xffw"),
    "two segments": struct.pack("<4I", 1, len(LARGE_CALL) // 8 - 1, 1, 0) + LARGE_CALL[8:] + bytes(8),
    "table outside": with_number(encoded_call(1, "now", None, [(SENDER_HOSTED, 0, None)]), 40, 4001),
    "unknown target": encoded_call(1, "now", target=7),
    "long result": with_number(encoded(lambda out: out.packed_result(0, b"\0")), 32, 9),
    "long name": with_number(encoded(lambda out: out.name(FIRST_NAMED_ID, "eight ch")), 20, 9),
}


@pytest.mark.parametrize("into_buffer", [False, True])
@pytest.mark.parametrize("kind", MALFORMED)
def test_malformed_frame_ends_the_connection_and_raises_nothing(kind, into_buffer):
    pair, rest = Pair(), MALFORMED[kind]
    pair.far.connection.exports.granted = pytest.fail
    if into_buffer:  # as a socket delivers a large message
        pair.far.feed(rest[:100])
        rest = rest[100:]
        while rest and (room := pair.far.receive_buffer()) is not None:
            count = min(len(room), len(rest))
            room[:count], rest = rest[:count], rest[count:]
            room.release()
            pair.far.buffer_updated(count)
    (line,) = pair.feed(rest)
    assert line.startswith("abort")
    assert pair.arrived == []


# --- calls and replies
def test_call_that_is_answered_at_once_takes_two_frames_and_leaves_nothing():
    pair, watched = Pair(), []
    pair.far.connection.answers.watch = lambda *method: watched.append(method)
    answer = call(pair.cap, "now", "value")
    assert [line.split()[0] for line in pair.sent()] == ["call", "return"]
    assert result_of(answer) == "value"
    assert watched == [(OBJECT_INTERFACE, 0)]
    pair.assert_only_the_bootstrap_capability_is_left()


@pytest.mark.parametrize("size", range(9))
def test_fields_arrive_with_any_padding(size):
    pair, text = Pair(), "é"[:size] + "x" * size
    sent = CallFrame(text, pack_if_plain([[bytes(size)], {}]), 2**64 - 1, bool(size % 2))
    answer = pair.cap.send(OBJECT_INTERFACE, 0, sent)
    pair.link.settle()
    got = pair.inbox[0].params
    assert (got.method, got.arguments, got.secret) == (text, sent.arguments, sent.secret)
    assert got.accepts_parts is sent.accepts_parts
    (failure := reply(text)).set_failure("Érror", text, "traceback")
    pair.inbox.pop().finish(failure, None)
    pair.link.settle()
    got = answer.take()
    assert (got.raised, got.message, got.traceback, unpack(got.result)) == ("Érror", text, "traceback", text)


def test_frame_may_be_answered_by_a_message_or_an_exception():
    pair = Pair()
    answers = [call(pair.cap, "later") for _ in range(2)]
    pair.link.settle()
    pair.inbox.popleft().finish(content(text="reply"), None)
    pair.inbox.popleft().finish(None, OverloadedError("busy"))
    pair.assert_only_the_bootstrap_capability_is_left()
    assert text_of(answers[0].take()) == "reply"
    assert isinstance(answers[1].failure, OverloadedError)


@pytest.mark.parametrize("question", ["call", "bootstrap", "unknown"])
def test_reply_frame_to_another_question_ends_the_connection(question):
    pair = Pair()
    asked = pair.cap.send(INTERFACE, 0, content()) if question == "call" else pair.near.connection.bootstrap()
    (number,) = pair.near.connection.questions.entries
    pair.near.feed(encoded(lambda out: out.packed_result(number + (question == "unknown"), b"\0")))
    assert pair.near.connection.error is not None
    assert isinstance(asked.failure if question == "call" else asked.resolved().error, DisconnectedError)


@pytest.mark.parametrize("method", ["now", "later"])
def test_frame_with_the_id_of_a_running_call_ends_the_connection(method):
    pair = Pair()
    (line,) = pair.feed(encoded_call(5, "later", "first"), encoded_call(5, method, "second"))
    assert "already in use" in line
    assert pair.arrived == ["first"]


def test_forwarded_frame_and_its_reply_are_not_decoded():
    last = Pair(caller=Vat("middle"))
    first = Pair(callee=last.caller, offer=last.cap)
    last.callee.receive = last.inbox.append
    answer = first.cap.send(OBJECT_INTERFACE, 0, CallFrame("later", b"\xc1 call", 7, True))
    settle(first, last)
    assert (last.inbox[0].params.arguments, last.inbox[0].params.secret) == (b"\xc1 call", 7)
    last.inbox.pop().finish(ReplyFrame(b"\xc1 reply"), None)
    settle(first, last)
    assert answer.take().result == b"\xc1 reply"


# --- order
def send_mixed(cap, values):
    """Send a message, a frame that waits, and a frame that is answered at once, in turns."""
    return [
        call(cap, ("later", "now")[at % 2], value) if at % 3 else cap.send(INTERFACE, 0, content(text=value))
        for at, value in enumerate(values)
    ]


@pytest.mark.parametrize("kind", [Server, JsonServer])
@pytest.mark.guarantee("frames")
def test_frames_and_messages_of_one_read_keep_their_order(kind):
    pair = Pair(kind)
    _answers = send_mixed(pair.cap, "abcdefgh")
    pair.feed(pair.near.take_bytes())
    assert pair.arrived == [*"abcdefgh"]


def test_frame_does_not_overtake_a_call_that_the_vat_has_queued():
    pair = Pair()
    _answer = pair.far.connection.exports.get(0).send(INTERFACE, 0, content(text="first"))
    pair.feed(encoded_call(1, "now", "second"))
    assert pair.arrived == ["first", "second"]


def test_frames_that_wait_for_room_keep_their_order():
    pair = Pair(calls_out=2)
    _answers = send_mixed(pair.cap, "abcdefghijkl")
    pair.link.settle()
    assert pair.near.connection.flow.waiting
    while pair.inbox:
        pair.inbox.popleft().finish(content(), None)
        pair.link.settle()
    assert pair.arrived == [*"abcdefghijkl"]


@pytest.mark.parametrize("deliveries", range(12))
@pytest.mark.parametrize("owner", ["callee", "caller"])
@pytest.mark.parametrize("promise", ["exported", "pipelined"])
def test_frames_keep_their_order_while_a_promise_resolves(promise, owner, deliveries):
    """If the caller owns the object, an embargo holds the later calls until the earlier ones are back."""
    pair = Pair()
    vat = getattr(pair, owner)
    own = pair.caller.server()
    asked = call(pair.cap, "later", None, own) if promise == "exported" else None
    asked = asked or pair.cap.send(INTERFACE, 0, content(own))
    pair.callee.receive = pair.inbox.append
    pair.link.settle()
    del pair.callee.receive
    question = pair.inbox.pop()
    target = question.params.caps[0] if vat is pair.caller else pair.callee.server()
    if promise == "exported":
        question.finish(reply(None, pending := pair.callee.promise()), None)
        pair.link.settle()
        cap = asked.take().caps[0]
    else:
        cap = asked.pipeline((0,))
    answers = send_mixed(cap, "abcdef")
    pair.link.pump()
    pending.resolve(target) if promise == "exported" else question.finish(content(target), None)
    pair.link.pump()
    for _ in range(deliveries):
        pair.link.deliver("callee") or pair.link.deliver("caller")
    answers += send_mixed(cap, "ghijkl")
    pair.link.settle()
    assert vat.arrived == [*"abcdefghijkl"]
    assert any("disembargo" in line for line in pair.log) == (vat is pair.caller)
    while vat.inbox:
        waiting = vat.inbox.popleft()
        waiting.finish(reply() if isinstance(waiting.params, CallFrame) else content(), None)
    pair.link.settle()
    assert all(answer.done and answer.failure is None for answer in answers)


def test_frame_for_an_object_of_the_caller_returns_with_its_reply():
    pair = Pair()
    call(pair.cap, "later", None, pair.caller.server())
    pair.link.settle()
    pair.far.connection.exports.granted = {"own": pair.inbox[0].params.caps[0]}.get
    answer = call(pair.near.connection.imports.named("own"), "now", "value")
    pair.link.settle()
    assert (pair.caller.arrived, result_of(answer)) == (["value"], "value")


# --- cancellation
@pytest.mark.parametrize("kind", [Server, JsonServer])
def test_cancelled_frame_stops_its_handler_behind_a_forwarder(kind):
    last = Pair(kind, caller=Vat("middle"))
    first = Pair(callee=last.caller, offer=last.cap)
    answer = call(first.cap, "later", bytes(300))
    settle(first, last)
    answer.cancel()
    settle(first, last)
    assert isinstance(last.inbox.pop().failure, CallCancelledError)
    first.assert_only_the_bootstrap_capability_is_left()
    last.assert_only_the_bootstrap_capability_is_left()


@pytest.mark.parametrize("method", ["now", "later"])
def test_cancellation_that_crosses_its_reply_releases_everything(method):
    pair = Pair()
    answer = call(pair.cap, method)
    pair.link.pump()
    pair.link.deliver("caller")
    if pair.inbox:
        pair.inbox.pop().finish(reply(None, pair.callee.server()), None)
    answer.cancel()
    later = call(pair.cap, "now", "next")
    pair.link.settle()
    assert result_of(later) == "next"
    del answer
    pair.assert_only_the_bootstrap_capability_is_left()


# --- capabilities
@pytest.mark.parametrize("count", [1, 3])
@pytest.mark.parametrize("kind", [Server, JsonServer])
def test_capabilities_of_a_call_can_be_called_and_are_released(kind, count):
    pair = Pair(kind)
    answer = call(pair.cap, "now", None, *[pair.caller.server() for _ in range(count)])
    pair.link.settle()
    received = pair.inbox.pop()  # such a call is never answered at once
    if kind is JsonServer:
        assert len(received.params.reader().root(HostObject_CallParams).handles) == count
    answers = [call(cap, "now", at) for at, cap in enumerate(received.params.caps)]
    received.finish(content(), None)
    pair.link.settle()
    assert [*map(result_of, answers)] == [*range(count)]
    del received, answer
    pair.assert_only_the_bootstrap_capability_is_left()
    assert len(pair.caller.dropped_objects) == count


def test_capabilities_of_a_reply_keep_their_identity_and_are_released():
    pair = Pair()
    answer = call(pair.cap, "later", None, own := pair.caller.server())
    pair.link.settle()
    received = pair.inbox.pop()
    received.finish(reply("value", pair.callee.server(), None, received.params.caps[0]), None)
    pair.link.settle()
    new, missing, returned = answer.take().caps
    assert (missing, returned.resolved()) == (None, own)
    again = call(new, "now", "again")
    pair.link.settle()
    assert result_of(again) == "again"
    del answer, received, new, returned, again
    pair.assert_only_the_bootstrap_capability_is_left()
    assert len(pair.callee.dropped_objects) == 1


# --- limits
@pytest.mark.parametrize("method", ["now", "later"])
@pytest.mark.parametrize(
    ("limits", "refusal"),
    [({"calls_in": 2}, "too many calls"), ({"call_bytes_in": 1000}, "parameters of calls in progress")],
)
@pytest.mark.guarantee("frames")
def test_frame_beyond_a_limit_is_refused_and_does_not_run(limits, refusal, method):
    pair = Pair(**limits)
    assert pair.feed(*(encoded_call(number, "later", bytes(400)) for number in (1, 2))) == []
    (line,) = pair.feed(encoded_call(3, method, bytes(400)))
    assert refusal in line
    assert len(pair.arrived) == 2
    pair.inbox.popleft().finish(reply(), None)
    pair.feed(encoded_call(3, method, bytes(400)))
    assert len(pair.arrived) == 3


def test_cancelled_call_that_still_runs_counts_for_a_frame_that_is_answered_at_once():
    pair = Pair(calls_in=1)
    pair.feed(encoded_call(1, "later"))
    pair.inbox[0].shield()
    finish = encoded(lambda out: out.finish(1, release_results=True))
    (line,) = pair.feed(finish, encoded_call(2, "now"))
    assert "too many calls" in line


def test_frame_with_too_many_capabilities_is_refused():
    pair = Pair(imports=2)
    (line,) = pair.feed(encoded_call(1, "later", None, [(SENDER_HOSTED, at, None) for at in range(3)]))
    assert "limit on imported capabilities" in line


@pytest.mark.parametrize("large", ["method", "arguments", "result", "failure", "result at once"])
def test_frame_that_exceeds_the_size_of_a_message_fails_only_its_call(large, monkeypatch):
    pair, text = Pair(message_bytes=1000), "x" * 990
    monkeypatch.setattr(Server, "answer_frame", lambda _, got: text.encode() if got.method == "now" else None)
    method = {"method": text, "result at once": "now"}.get(large, "later")
    answer = call(pair.cap, method, text if large == "arguments" else None)
    pair.link.settle()
    if large in ("result", "failure"):
        results = reply(text if large == "result" else None)
        if large == "failure":
            results.set_failure("ValueError", text, "")
        pair.inbox.pop().finish(results, None)
    pair.assert_only_the_bootstrap_capability_is_left()
    assert isinstance(answer.failure, LimitError)
    assert "too large" in str(answer.failure)


def test_unread_replies_that_were_given_at_once_pause_the_reading_of_calls():
    pair = Pair(pause_bytes=2500)
    pair.far.encoder.probe = lambda: 0  # the transport is full
    assert pair.far.feed(b"".join(encoded_call(number, "now", bytes(900)) for number in range(20)))
    assert len(pair.arrived) == 3


def test_frame_is_not_answered_at_once_beyond_the_limit_of_unread_replies():
    pair = Pair(send_bytes=2500, reply_bytes=2500)
    pair.far.feed(b"".join(encoded_call(number, "now", bytes(900)) for number in range(4)))
    pair.inbox.pop().finish(reply(bytes(900)), None)
    lines = pair.feed()
    assert ["overloaded" in line for line in lines] == [False, False, False, True]


def test_frames_that_fit_are_not_refused_for_the_size_of_their_json():
    pair = Pair(JsonServer, call_bytes_in=100_000)
    assert pair.feed(*(encoded_call(number, "later", "é" * 4500) for number in range(10))) == []
    answers = pair.far.connection.answers
    assert answers.bytes_in + answers.bytes_added > 10 * 4500 * len(r"\u00e9")
    while pair.inbox:
        pair.inbox.pop().finish(content(), None)
    assert answers.bytes_in == answers.bytes_added == 0


def test_json_of_the_frames_in_progress_is_bounded():
    pair = Pair(JsonServer, call_bytes_in=100_000)
    lines = pair.feed(*(encoded_call(number, "later", "\0" * 9000) for number in range(10)))
    assert len(pair.inbox) == 300_000 // (9000 * len(r"\u0000"))
    assert all("parameters of calls in progress" in line for line in lines)


# --- names
def with_grants():
    pair = Pair()
    pair.far.connection.exports.granted = {"store": pair.callee.server()}.get
    return pair, pair.near.connection.imports.named


def test_name_is_sent_once_and_needs_no_reply():
    pair, named = with_grants()
    answers = [call(named("store"), "now", number) for number in range(2)]
    assert [line.split()[0] for line in pair.sent()] == ["name", "call", "call", "return", "return"]
    assert [*map(result_of, answers)] == [0, 1]
    pair.assert_only_the_bootstrap_capability_is_left()


def test_named_capability_can_be_passed_back_and_is_dropped_with_its_connection():
    pair, named = with_grants()
    call(pair.cap, "later", None, named("store"), named("other"))
    pair.link.settle()
    granted, other = pair.inbox.pop().params.caps
    assert granted.resolved() is pair.far.connection.exports.granted("store")
    assert isinstance(other.resolved(), BrokenCap)
    server = granted.resolved().server
    del granted
    pair.link.cut()
    gc.collect()
    pair.callee.agenda.run()
    assert server in pair.callee.dropped_objects


@pytest.mark.guarantee("frames")
def test_name_that_was_not_granted_fails_its_calls_and_takes_no_memory():
    pair, named = with_grants()
    answers = [call(named(f"other {number}"), "now") for number in range(3)]
    pair.link.settle()
    assert [answer.failure.error_code for answer in answers] == [NOT_GRANTED] * 3
    exports = pair.far.connection.exports
    assert (exports.named, exports._names, pair.arrived) == ({}, set(), [])


@pytest.mark.parametrize(
    "write",
    [
        lambda out: out.name(FIRST_NAMED_ID + 1, "store"),
        lambda out: out.name(0, "other"),
        lambda out: out.release(FIRST_NAMED_ID, 1),
    ],
    ids=["repeated", "id of an export", "released"],
)
def test_misused_name_ends_the_connection(write):
    pair, _ = with_grants()
    assert pair.feed(encoded(lambda out: out.name(FIRST_NAMED_ID, "store"))) == []
    (line,) = pair.feed(encoded(write))
    assert line.startswith("abort")


@pytest.mark.parametrize(
    "message",
    [encoded(lambda out: out.name(FIRST_NAMED_ID, "store")), encoded_call(1, "now", target=FIRST_NAMED_ID)],
    ids=["name", "call"],
)
def test_name_ends_a_connection_without_grants(message):
    (line,) = Pair().feed(message)
    assert line.startswith("abort")


# --- conversion
def take_one_step(steps):
    try:
        briefly(steps)
    except UnfinishedError:
        return False
    return True


def converting_pair(kind):
    pair = Pair(kind, copied_pointers=1000)
    pair.far.run_step = take_one_step
    return pair, pair.far.connection.answers.sender


MANY_VALUES = [[]] * 70_000


@pytest.mark.guarantee("frames")
def test_large_frame_becomes_json_in_charged_steps_while_later_calls_wait():
    pair, sender = converting_pair(JsonServer)
    large = encoded_call(1, "later", MANY_VALUES, [(SENDER_HOSTED, 0, None)])
    pair.far.feed(large + encoded_call(2, "later", "next"))
    charges = []
    while pair.far.process_queued():
        assert pair.arrived == []
        assert pair.far.held >= len(large)
        charges.append(sender.decoded_bytes)
    assert len(charges) > 10
    assert min(charges[-3:]) > 1 << 20, "it is charged until its JSON is complete"
    assert sender.decoded_bytes == pair.far.held == 0
    assert pair.arrived == [MANY_VALUES, "next"]
    params = pair.inbox[0].params
    assert (params.sender, len(params.caps)) == (sender, 1)


def test_large_frame_takes_no_steps_if_its_receiver_takes_frames():
    pair, _ = converting_pair(Server)
    assert not pair.far.feed(encoded_call(1, "later", MANY_VALUES))
    assert isinstance(pair.inbox[0].params, CallFrame)


def test_frame_whose_promise_resolves_during_its_conversion_stays_a_frame(monkeypatch):
    """As a message, it would lose what `answer_frame` has left in it, and its method would run again."""
    monkeypatch.setattr(Server, "answer_frame", lambda _, got: setattr(got, "outcome", "has run"))
    pair, _ = converting_pair(Server)
    _kind, target, _path = pair.far.connection.exports.describe(promise := pair.callee.promise())
    assert pair.far.feed(encoded_call(1, "later", [0] * 1100, target=target))
    promise.resolve(pair.callee.server())
    pair.callee.agenda.run()
    while pair.far.process_queued():
        pass
    assert (pair.inbox[0].params.outcome, pair.inbox[0].params.converted) == ("has run", None)


def test_end_of_the_connection_stops_a_conversion_and_its_charge():
    pair, sender = converting_pair(JsonServer)
    pair.far.feed(encoded_call(1, "later", MANY_VALUES))
    while not sender.decoded_bytes:
        assert pair.far.process_queued()
    pair.far.end()
    assert (sender.decoded_bytes, pair.far.held, pair.arrived) == (0, 0, [])


@pytest.mark.parametrize("arguments", [b"\xc1", b"\x91" * 1000 + b"\0", bytes(5000)], ids=len)
def test_malformed_arguments_become_empty_json_and_keep_the_connection(arguments):
    pair, _ = converting_pair(JsonServer)
    pair.callee.receive = pair.inbox.append
    _answer = pair.cap.send(OBJECT_INTERFACE, 0, CallFrame("later", arguments, 0, False))
    pair.link.settle()
    while pair.far.process_queued():
        pass
    assert len(pair.inbox[0].params.reader().root(HostObject_CallParams).arguments) == 0


# --- traces
def test_trace_shows_ids_sizes_and_capabilities_but_no_values():
    pair, named = with_grants()
    _answer = call(named("store"), "later", "private", pair.caller.server())
    lines = pair.sent()
    (failure := reply("private", pair.callee.server())).set_failure("ValueError", "private", "private")
    pair.inbox.pop().finish(failure, None)
    assert lines + pair.sent()[:1] == [
        "name 'store' as cap 2147483648",
        "call #0 cap 2147483648 a7080844b48ebfb6.0 [mine 0] (80 bytes)",
        "return #0 results [mine 1] (96 bytes)",
    ]


def test_tracing_a_received_frame_leaves_it_its_capabilities():
    pair, lines = Pair(), []
    pair.far.on_message = lambda message: lines.append(describe(message))
    pair.feed(message := encoded_call(1, "later", None, [(SENDER_HOSTED, 0, None)]))
    assert lines == [describe(message)]
    assert len(pair.inbox[0].params.caps) == 1


@pytest.mark.parametrize("kind", ["short head", "invalid method", "table outside", "long name"])
def test_trace_of_a_malformed_frame_says_so(kind):
    assert describe(MALFORMED[kind]).startswith("malformed: ")
