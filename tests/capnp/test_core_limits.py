"""Limits of a connection: what grows is refused with `overloaded`, and the rest goes on."""

import asyncio

import pytest
from core_vats import INTERFACE, SimLink, SimVat, content
from lab import Lab, as_echo, pair
from lab_capnp import Echo
from waiting import until

from wetware.capnp.rpc.core.agenda import CallbackQueue
from wetware.capnp.rpc.core.limits import Limits
from wetware.capnp.rpc.core.peer import Peer
from wetware.capnp.rpc.exceptions import FailedError, OverloadedError
from wetware.capnp.rpc.transport import Options
from wetware.errors import LimitError


def limited(**limits):
    a, b = SimVat("a"), SimVat("b")
    link = SimLink(a, b, {"b": b.object("root")}, limits=Limits(**limits))
    root = link.connection("a").bootstrap()
    link.settle()
    return link, a, b, root


def awaited(answer):
    answer.listen(lambda _: None)
    return answer


def test_calls_beyond_the_limit_are_refused_and_leave_no_state():
    link, a, b, root = limited(calls_in=10)
    answers = [root.send(INTERFACE, 0, content(a.object("x"))) for _ in range(30)]
    link.settle()
    assert len(b.inbox) == 10
    refused = [answer for answer in answers if answer.done]
    assert len(refused) == 20
    assert all(isinstance(answer.failure, OverloadedError) for answer in refused)
    assert all(isinstance(answer.failure, LimitError) for answer in refused)
    assert link.tables("b") == {"answers": 10, "exports": 1, "imports": 10}
    assert link.tables("a")["exports"] == 10
    while b.inbox:
        b.inbox.popleft().finish(content(), None)
    link.settle()
    again = root.send(INTERFACE, 0, content())
    link.settle()
    assert not again.done


def test_refusal_counts_the_answered_calls_that_the_caller_has_not_released():
    link, _a, _b, root = limited(calls_in=2)
    _held = [link.connection("a").questions.send_bootstrap() for _ in range(4)]
    call = root.send(INTERFACE, 0, content())
    link.settle()
    assert "4, including answered calls that the caller has not released (maximum 4)" in str(call.failure)


def test_cancelled_calls_count_toward_the_limit_while_their_handlers_run():
    link, _a, b, root = limited(calls_in=10)

    class Stubborn:
        def __call__(self):
            """A handler that does not care."""

    for _ in range(5):
        answers = [root.send(INTERFACE, 0, content()) for _ in range(10)]
        link.settle()
        for call in b.inbox:
            call.stop = Stubborn()
        for answer in answers:
            answer.cancel()
        link.settle()
    assert link.connection("b").answers.running <= 10


def test_total_size_of_waiting_calls_is_limited():
    link, _a, b, root = limited(call_bytes_in=100_000)
    answers = [root.send(INTERFACE, 0, content(text="x" * 30_000)) for _ in range(10)]
    link.settle()
    assert len(b.inbox) == 3
    assert sum(answer.done for answer in answers) == 7


def test_number_of_outstanding_questions_is_limited():
    link, _a, _b, root = limited(questions=5)
    answers = [root.send(INTERFACE, 0, content()) for _ in range(8)]
    answers = [awaited(answer) for answer in answers]
    link.settle()
    assert not any(answer.done for answer in answers)
    while link.tick():
        link.settle()
    assert [answer.done for answer in answers] == [False] * 5 + [True] * 3
    assert all(isinstance(answer.failure, OverloadedError) for answer in answers[5:])


def test_number_of_exported_capabilities_is_limited():
    link, _a, b, root = limited(exports=10)
    answers = []
    for _ in range(15):
        answers.append(root.send(INTERFACE, 0, content()))
        link.settle()
        b.inbox.popleft().finish(content(b.object("x")), None)
        link.settle()
    refused = [answer for answer in answers if answer.failure is not None]
    assert len(refused) == 6  # the bootstrap is one of the ten
    assert all(isinstance(answer.failure, OverloadedError) for answer in refused)
    assert len(link.connection("b").exports.entries) == 10


def test_import_limit_applies_to_capabilities_in_both_calls_and_results():
    link, a, b, root = limited(imports=3)
    kept = [root.send(INTERFACE, 0, content(a.object("x"), a.object("y"))) for _ in range(3)]
    link.settle()
    assert [answer.done for answer in kept] == [False, True, True]
    assert len(link.connection("a").exports.entries) == 2
    call = b.inbox.popleft()
    call.finish(content(*[b.object("z") for _ in range(4)]), None)
    link.settle()
    assert isinstance(kept[0].failure, OverloadedError)
    # what was refused is given back
    assert len(link.connection("b").exports.entries) == 1


def test_data_sent_to_a_peer_that_does_not_read_stays_within_the_budget():
    link, _a, b, root = limited(send_bytes=50_000)
    answers = [root.send(INTERFACE, 0, content(text="x" * 20_000)) for _ in range(10)]
    assert link.peers["a"].encoder.queued_bytes < 70_000
    link.settle()
    while link.tick():
        link.settle()
    assert len(b.inbox) == 10
    assert not any(answer.done for answer in answers)


def test_calls_fail_as_overloaded_if_the_caller_does_not_read_their_results():
    link, _a, b, root = limited(send_bytes=10_000, reply_bytes=50_000)
    answers = [root.send(INTERFACE, 0, content()) for _ in range(10)]
    link.settle()
    while b.inbox:
        b.inbox.popleft().finish(content(text="x" * 20_000), None)
    assert link.peers["b"].encoder.queued_bytes < 100_000
    link.settle()
    assert sum(isinstance(answer.failure, OverloadedError) for answer in answers) == 7
    assert sum(answer.failure is None for answer in answers) == 3
    assert "the caller is not reading" in str(answers[-1].failure)


def test_a_message_that_is_too_large_is_refused_by_its_sender():
    link, a, b, root = limited(message_bytes=10_000)
    answer = root.send(INTERFACE, 0, content(a.object("x"), text="x" * 20_000))
    assert isinstance(answer.failure, LimitError)
    assert not link.connection("a").exports.entries
    fine = root.send(INTERFACE, 0, content())
    link.settle()
    b.inbox.popleft().finish(content(text="x" * 20_000), None)
    link.settle()
    assert isinstance(fine.failure, OverloadedError)
    assert link.connection("a").error is None


def test_oversized_message_ends_the_connection_before_it_is_fully_received():
    link, _a, _b, _root = limited(message_bytes=10_000)
    link.peers["b"].feed((0).to_bytes(4, "little") + (1 << 20).to_bytes(4, "little"))
    assert link.connection("b").error is not None


async def test_call_limit_is_enforced_through_the_public_api():
    mine, _ = pair(Lab(), options=Options(limits=Limits(calls_in=4)))
    echo = mine.bootstrap(Echo)
    await echo.ping(n=0)
    calls = [echo.wait() for _ in range(4)]
    with pytest.raises(OverloadedError, match="too many calls in progress"):
        await echo.ping(n=1)
    for call in calls:
        call.cancel()
    await until(lambda: True)
    await asyncio.sleep(0.01)
    assert (await echo.ping(n=1)).n == 2
    with pytest.raises(FailedError):
        await as_echo(echo.held().cap).ping(n=1)


@pytest.mark.parametrize(
    ("head", "limit"), [(b"\0\0\0\0\xff\xff\xff\x3f", "message_bytes"), (b"\xff\xff\0\0\1\0\0\0", "segments")]
)
def test_connection_records_which_limit_a_message_exceeded(head, limit):
    """The connection's owner can distinguish an exceeded limit from a malformed message."""
    peer = Peer(CallbackQueue())
    peer.feed(head)
    assert isinstance(peer.connection.exceeded, LimitError)
    assert peer.connection.exceeded.limit == limit
    assert peer.connection.error is not None
    garbled = Peer(CallbackQueue())
    garbled.feed(b"\0\0\0\0\1\0\0\0\3\3\3\3\3\3\3\3")
    assert garbled.connection.error is not None
    assert garbled.connection.exceeded is None


def test_limit_violation_after_an_abort_does_not_replace_the_abort_error():
    """The abort is still queued when the oversized message arrives, and is handled first."""
    left = Peer(CallbackQueue())
    left.connection.abort(FailedError("enough"))
    peer = Peer(CallbackQueue())
    assert peer.feed(left.take_bytes(), 0)
    peer.feed(b"\0\0\0\0\xff\xff\xff\x3f")
    assert "enough" in str(peer.connection.error)
    assert peer.connection.exceeded is None
