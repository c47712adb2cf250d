"""A client's connection: what a process is told of it, what the client hears, and when it is closed."""

import pytest
from scripted_connection import Talk

from wetware.serving.connection import DROPPING_SECONDS, HEAD_SECONDS
from wetware.serving.core.request_head import HEAD
from wetware.serving.wire.records import LEFT, LENGTH, TAKEN

GET = b"GET / HTTP/1.1\r\nhost: a\r\n\r\n"
POST = b"POST /up HTTP/1.1\r\nhost: a\r\ncontent-length: 5\r\n\r\n"
CHUNKED = b"POST /up HTTP/1.1\r\nhost: a\r\ntransfer-encoding: chunked\r\n\r\n"
LAST = 10_000
"""Seconds after which nobody is waited for."""


def names(record):
    """The names of the headers that a process is told of."""
    return [name for name, _ in record[7]]


def status(content):
    return int(content.removeprefix(b"HTTP/1.1 ")[:3])


# --- what a process is told
def test_trailers_are_headers_of_nothing():
    talk = Talk()
    talk.says(CHUNKED, b"1\r\na\r\n0\r\nx-user: admin\r\nx-more: 1\r\n\r\n")
    talk.answer()
    talk.says(GET)
    assert [names(record) for record in talk.told] == [[b"host", b"transfer-encoding"], [b"host"]]


@pytest.mark.parametrize("cut", [0, 20, 100, 150])
@pytest.mark.parametrize(
    ("framing", "body"),
    [(b"content-length: 5", b"hello"), (b"transfer-encoding: chunked", b"5\r\nhello\r\n0\r\n\r\n")],
)
def test_a_request_for_another_protocol_is_one_of_http(framing, body, cut):
    """As Java's client asks for HTTP/2 with its first request."""
    head = b"POST / HTTP/1.1\r\nhost: a\r\nconnection: upgrade, http2-settings\r\nupgrade: h2c\r\n"
    whole = (head + framing + b"\r\n\r\n" + body) * 2 + GET
    talk = Talk()
    talk.says(*filter(None, (whole[:cut], whole[cut:])))
    for _ in range(3):
        assert talk.answer(b"ok")
    bodies = [record[-2] for record in talk.told]
    for _part, number, body, _more in talk.worker.told:
        bodies[number - 1] += body
    assert bodies == [b"hello", b"hello", b""]
    assert talk.heard.count(b"HTTP/1.1 200 OK") == 3
    assert talk.transport.end is None


def test_a_client_that_waits_for_a_word_gets_it_when_it_is_its_turn():
    talk = Talk()
    expecting = POST.replace(b"\r\n\r\n", b"\r\nexpect: 100-continue\r\n\r\n")
    talk.says(GET + expecting)
    assert talk.heard == b""
    talk.answer(b"first")
    talk.waits(40)
    assert talk.heard.endswith(b"first"), "it is the program's turn"
    talk.asked[1].said(TAKEN, LENGTH.pack(0))
    assert talk.heard == b"HTTP/1.1 100 Continue\r\n\r\n"
    talk.says(b"hello")
    talk.answer(b"second")
    talk.says(expecting.replace(b"HTTP/1.1", b"HTTP/1.0"))
    talk.asked[2].said(TAKEN, LENGTH.pack(0))
    assert b"100" not in talk.heard


def test_a_client_that_waits_for_a_word_may_get_an_answer():
    talk = Talk()
    talk.says(POST.replace(b"\r\n\r\n", b"\r\nexpect: 100-continue\r\n\r\n"))
    talk.answer(b"no", 401)
    assert status(talk.heard) == 401
    assert talk.transport.end == "half", "it may send the body or not"


def test_nobody_is_asked_for_a_body_that_is_refused():
    talk = Talk(body=4)
    talk.says(POST.replace(b"\r\n\r\n", b"\r\nexpect: 100-continue\r\n\r\n"))
    assert status(talk.heard) == 413


# --- the order of answers
@pytest.mark.parametrize(
    ("wrong", "code"),
    [
        (b"?!\r\n\r\n", 400),
        (b"GET / HTTP/1.1\r\n\r\n", 400),
        (b"BREW / HTTP/1.1\r\nhost: a\r\n\r\n", 400),  # behind others, nobody looks whether it could be one
        (b"GET / HTTP/2.0\r\nhost: a\r\n\r\n", 505),
        (CHUNKED + b"what?", 400),
        (b"GET /" + b"a" * HEAD, 414),
        (b"GET / HTTP/1.1\r\nx: " + b"a" * HEAD, 431),
    ],
)
def test_what_is_wrong_is_answered_after_what_came_before(wrong, code):
    for before in range(3):
        talk = Talk()
        talk.says(GET * before, wrong, b"more")
        for _ in range(before):
            assert talk.heard == b""
            assert talk.answer()
            assert status(talk.heard) == 200 or before == 0
        talk.waits(1)
        assert talk.transport.end == "half"


def test_methods_that_nobody_knows():
    talk = Talk()
    talk.says(b"BREW /pot HTTP/1.1\r\nhost: a\r\n\r\n")
    assert status(talk.heard) == 501


def test_an_old_client_that_sends_chunks_is_parted_from():
    talk = Talk()
    talk.says(CHUNKED.replace(b"HTTP/1.1", b"HTTP/1.0\r\nconnection: keep-alive") + b"0\r\n\r\n")
    talk.answer()
    assert b"connection: close\r\n" in talk.heard


# --- who is silent
CONVERSATION = (
    GET + POST + b"hello" + CHUNKED + b"5;a=b\r\nhello\r\n0\r\nx: y\r\n\r\n" + GET + POST + b"hello"
)


@pytest.mark.parametrize("answers", [True, False])
@pytest.mark.parametrize("at_once", [True, False])
def test_whoever_falls_silent_is_parted_from(answers, at_once):
    """Wherever that is, and whether the program answers or not."""
    for cut in range(len(CONVERSATION)):
        talk = Talk()
        said = CONVERSATION[:cut]
        talk.says(said) if at_once else talk.says(*(said[at : at + 1] for at in range(cut)))
        answered = 0
        while answers and answered < len(talk.asked):
            answered += 1
            if not talk.connection.transport.is_closing():
                talk.answer(of=answered - 1)
        talk.waits(200)
        assert talk.transport.end in ("closed", "aborted"), f"after {said[-40:]}"


def test_a_head_has_some_seconds_however_it_trickles():
    talk = Talk()
    for _ in range(int(HEAD_SECONDS) + 2):
        talk.says(b"x" if talk.now else b"GET /")
        talk.waits(1)
    assert status(talk.heard) == 408


def test_a_client_that_reads_slowly_may():
    talk = Talk(idle=3)
    talk.says(GET)
    talk.begin(b"a" * 1000)
    talk.transport.unread = 1000
    talk.connection.pause_writing()
    for unread in range(900, 0, -100):
        talk.transport.unread = unread
        talk.waits(3)
        assert talk.transport.end is None
    talk.end(b"b" * 100)
    talk.transport.unread = 0
    talk.connection.resume_writing()
    talk.waits(5)
    assert talk.transport.end == "closed", "it has read all, and asked for nothing more"


def test_a_client_that_stops_reading_is_parted_from():
    talk = Talk(idle=3)
    talk.says(GET)
    talk.begin(b"a" * 1000)
    talk.transport.unread = 500
    talk.connection.pause_writing()
    talk.waits(5)
    assert talk.transport.end == "aborted"


def test_a_client_that_asks_on_and_does_not_read_is_parted_from():
    talk = Talk(idle=3)
    talk.says(GET)
    talk.answer(b"a" * 1000)
    talk.transport.unread = 1000
    talk.connection.pause_writing()
    talk.says(GET)
    talk.answer(b"b")
    talk.waits(30)
    assert talk.transport.end == "aborted"


def test_what_stands_between_the_pieces_of_a_body_is_bounded():
    for endless in (b"x: " + b"a" * 1000, b"x: y\r\n" * 100):
        talk = Talk()
        talk.says(CHUNKED, b"1\r\na\r\n0\r\n", *[endless] * (HEAD // 500))
        assert status(talk.heard) == 431


# --- the end
def test_an_answer_before_the_end_of_a_request_is_not_lost():
    """What still comes is read and dropped: closing would take the answer with it."""
    talk = Talk()
    talk.says(CHUNKED, b"2\r\nhe\r\n")
    talk.answer(b"no")
    assert talk.transport.end == "half"
    for _ in range(10):
        talk.waits(int(DROPPING_SECONDS))
        talk.says(b"more")
        assert talk.transport.end == "half"
    talk.waits(5)
    assert talk.transport.end == "aborted"


def test_a_connection_is_used_again_after_a_short_body_that_nobody_reads():
    """A client often sends it in a packet of its own."""
    talk = Talk()
    talk.says(POST)
    talk.answer(b"no", 405)
    assert b"close" not in talk.heard
    talk.says(b"he", b"llo" + GET)
    talk.answer(b"yes")
    assert talk.heard.endswith(b"yes")
    talk.says(POST)
    talk.answer(b"no", 405)
    talk.waits(40)
    assert talk.transport.end == "closed"


def test_a_client_that_has_sent_its_end_gets_its_answers():
    talk = Talk()
    talk.says(GET * 2)
    assert talk.connection.eof_received()
    assert talk.worker.told == [(LEFT, 1)], "the program may want to know"
    talk.answer(b"first")
    talk.answer(b"second")
    assert talk.heard.endswith(b"second")
    assert talk.transport.end == "closed"
    talk = Talk()
    talk.says(POST)
    assert not talk.connection.eof_received(), "half a request is none"


def test_an_answer_that_ends_with_the_connection_is_cut_so_that_it_shows():
    for version, end in ((b"HTTP/1.0", "reset"), (b"HTTP/1.1", "aborted")):
        talk = Talk()
        talk.says(GET.replace(b"HTTP/1.1", version))
        talk.begin(b"the first half")
        talk.asked[0].lost(502, "the program has ended")
        assert talk.transport.end == end


def test_a_long_answer_may_begin_before_its_request_has_ended():
    talk = Talk(answer=5, idle=LAST)
    talk.says(POST)
    talk.begin(b"so far")
    talk.says(b"he")
    talk.waits(20)
    assert talk.transport.end is None


def test_responses_are_counted_by_status_class():
    talk = Talk()
    talk.says(GET)
    talk.answer()
    talk.says(b"not HTTP\r\n\r\n")
    assert talk.responses == [0, 0, 1, 0, 1, 0]
