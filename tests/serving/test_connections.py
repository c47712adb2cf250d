"""A client connection: what the process and the client receive, and when the connection is closed."""

import pytest
from scripted_connection import ScriptedConnection

from wetware.base.guest_protocol.request_records import CLIENT_HALF_CLOSED, LENGTH_FORMAT, WINDOW_UPDATE
from wetware.serving.connection import DISCARD_TIMEOUT_SECONDS, HEADER_TIMEOUT_SECONDS
from wetware.serving.core.request_head import MAX_HEADER_BYTES

GET = b"GET / HTTP/1.1\r\nhost: a\r\n\r\n"
POST = b"POST /up HTTP/1.1\r\nhost: a\r\ncontent-length: 5\r\n\r\n"
CHUNKED = b"POST /up HTTP/1.1\r\nhost: a\r\ntransfer-encoding: chunked\r\n\r\n"
LAST = 10_000
"""Seconds after which every timeout has expired."""


def names(record):
    """Return the header names that a process receives."""
    return [name for name, _ in record[7]]


def status(content):
    return int(content.removeprefix(b"HTTP/1.1 ")[:3])


# --- what a process receives
def test_trailers_are_dropped():
    talk = ScriptedConnection()
    talk.says(CHUNKED, b"1\r\na\r\n0\r\nx-user: admin\r\nx-more: 1\r\n\r\n")
    talk.answer()
    talk.says(GET)
    assert [names(record) for record in talk.told] == [[b"host", b"transfer-encoding"], [b"host"]]


@pytest.mark.parametrize("cut", [0, 20, 100, 150])
@pytest.mark.parametrize(
    ("framing", "body"),
    [(b"content-length: 5", b"hello"), (b"transfer-encoding: chunked", b"5\r\nhello\r\n0\r\n\r\n")],
)
def test_unknown_upgrade_is_served_as_plain_http(framing, body, cut):
    """Java's client requests an HTTP/2 upgrade with its first request."""
    head = b"POST / HTTP/1.1\r\nhost: a\r\nconnection: upgrade, http2-settings\r\nupgrade: h2c\r\n"
    whole = (head + framing + b"\r\n\r\n" + body) * 2 + GET
    talk = ScriptedConnection()
    talk.says(*filter(None, (whole[:cut], whole[cut:])))
    for _ in range(3):
        assert talk.answer(b"ok")
    bodies = [record[-2] for record in talk.told]
    for _part, number, body, _more in talk.worker.told:
        bodies[number - 1] += body
    assert bodies == [b"hello", b"hello", b""]
    assert talk.heard.count(b"HTTP/1.1 200 OK") == 3
    assert talk.transport.end is None


def test_100_continue_is_sent_only_when_the_application_reads_the_body():
    talk = ScriptedConnection()
    expecting = POST.replace(b"\r\n\r\n", b"\r\nexpect: 100-continue\r\n\r\n")
    talk.says(GET + expecting)
    assert talk.heard == b""
    talk.answer(b"first")
    talk.waits(40)
    assert talk.heard.endswith(b"first"), "it is the program's turn"
    talk.asked[1].handle_record(WINDOW_UPDATE, LENGTH_FORMAT.pack(0))
    assert talk.heard == b"HTTP/1.1 100 Continue\r\n\r\n"
    talk.says(b"hello")
    talk.answer(b"second")
    talk.says(expecting.replace(b"HTTP/1.1", b"HTTP/1.0"))
    talk.asked[2].handle_record(WINDOW_UPDATE, LENGTH_FORMAT.pack(0))
    assert b"100" not in talk.heard


def test_application_can_respond_without_sending_100_continue():
    talk = ScriptedConnection()
    talk.says(POST.replace(b"\r\n\r\n", b"\r\nexpect: 100-continue\r\n\r\n"))
    talk.answer(b"no", 401)
    assert status(talk.heard) == 401
    assert talk.transport.end == "half", "it may send the body or not"


def test_oversized_body_gets_413_instead_of_100_continue():
    talk = ScriptedConnection(body=4)
    talk.says(POST.replace(b"\r\n\r\n", b"\r\nexpect: 100-continue\r\n\r\n"))
    assert status(talk.heard) == 413


# --- the order of responses
@pytest.mark.parametrize(
    ("wrong", "code"),
    [
        (b"?!\r\n\r\n", 400),
        (b"GET / HTTP/1.1\r\n\r\n", 400),
        # when pipelined, an unknown method is just a parse error
        (b"BREW / HTTP/1.1\r\nhost: a\r\n\r\n", 400),
        (b"GET / HTTP/2.0\r\nhost: a\r\n\r\n", 505),
        (CHUNKED + b"what?", 400),
        (b"GET /" + b"a" * MAX_HEADER_BYTES, 414),
        (b"GET / HTTP/1.1\r\nx: " + b"a" * MAX_HEADER_BYTES, 431),
    ],
)
def test_error_response_follows_earlier_pipelined_responses(wrong, code):
    for before in range(3):
        talk = ScriptedConnection()
        talk.says(GET * before, wrong, b"more")
        for _ in range(before):
            assert talk.heard == b""
            assert talk.answer()
            assert status(talk.heard) == 200 or before == 0
        talk.waits(1)
        assert talk.transport.end == "half"


def test_unknown_method_gets_501():
    talk = ScriptedConnection()
    talk.says(b"BREW /pot HTTP/1.1\r\nhost: a\r\n\r\n")
    assert status(talk.heard) == 501


def test_chunked_http_1_0_request_closes_the_connection():
    talk = ScriptedConnection()
    talk.says(CHUNKED.replace(b"HTTP/1.1", b"HTTP/1.0\r\nconnection: keep-alive") + b"0\r\n\r\n")
    talk.answer()
    assert b"connection: close\r\n" in talk.heard


# --- timeouts
CONVERSATION = (
    GET + POST + b"hello" + CHUNKED + b"5;a=b\r\nhello\r\n0\r\nx: y\r\n\r\n" + GET + POST + b"hello"
)


@pytest.mark.slow
@pytest.mark.parametrize("answers", [True, False])
@pytest.mark.parametrize("at_once", [True, False])
@pytest.mark.interpreted  # compiled code rejects the scripted worker
def test_silent_client_times_out_in_any_state(answers, at_once):
    """This holds whether or not the program responds."""
    for cut in range(len(CONVERSATION)):
        talk = ScriptedConnection()
        said = CONVERSATION[:cut]
        talk.says(said) if at_once else talk.says(*(said[at : at + 1] for at in range(cut)))
        answered = 0
        while answers and answered < len(talk.asked):
            answered += 1
            if not talk.connection.transport.is_closing():
                talk.answer(of=answered - 1)
        talk.waits(200)
        assert talk.transport.end in ("closed", "aborted"), f"after {said[-40:]}"


def test_slowly_sent_request_header_gets_408():
    talk = ScriptedConnection()
    for _ in range(int(HEADER_TIMEOUT_SECONDS) + 2):
        talk.says(b"x" if talk.now else b"GET /")
        talk.waits(1)
    assert status(talk.heard) == 408


def test_slow_reader_is_not_disconnected():
    talk = ScriptedConnection(idle=3)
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


def test_stalled_reader_is_disconnected():
    talk = ScriptedConnection(idle=3)
    talk.says(GET)
    talk.begin(b"a" * 1000)
    talk.transport.unread = 500
    talk.connection.pause_writing()
    talk.waits(5)
    assert talk.transport.end == "aborted"


def test_reading_pauses_while_a_complete_request_is_queued():
    talk = ScriptedConnection()
    talk.says(GET, GET)
    assert not talk.transport.reading
    talk.answer()
    assert talk.transport.reading


def test_reading_pauses_while_a_finished_response_is_unread():
    talk = ScriptedConnection()
    talk.says(GET)
    talk.connection.pause_writing()
    talk.answer()
    talk.waits(2)
    assert not talk.transport.reading
    talk.connection.resume_writing()
    assert talk.transport.reading


def test_pipelining_client_that_never_reads_is_disconnected():
    talk = ScriptedConnection(idle=3)
    talk.says(GET)
    talk.answer(b"a" * 1000)
    talk.transport.unread = 1000
    talk.connection.pause_writing()
    talk.says(GET)
    talk.answer(b"b")
    talk.waits(30)
    assert talk.transport.end == "aborted"


@pytest.mark.interpreted  # compiled code rejects the scripted worker
def test_chunk_framing_overhead_is_bounded():
    for endless in (b"x: " + b"a" * 1000, b"x: y\r\n" * 100):
        talk = ScriptedConnection()
        talk.says(CHUNKED, b"1\r\na\r\n0\r\n", *[endless] * (MAX_HEADER_BYTES // 500))
        assert status(talk.heard) == 431


# --- closing
def test_rest_of_the_request_is_discarded_for_a_limited_time_after_an_early_response():
    """The rest is read and discarded, because closing could reset the connection and lose the response."""
    talk = ScriptedConnection()
    talk.says(CHUNKED, b"2\r\nhe\r\n")
    talk.answer(b"no")
    assert talk.transport.end == "half"
    for _ in range(10):
        talk.waits(int(DISCARD_TIMEOUT_SECONDS))
        talk.says(b"more")
        assert talk.transport.end == "half"
    talk.waits(5)
    assert talk.transport.end == "aborted"


def test_connection_is_reused_after_a_short_unread_body():
    """Clients often send the body in a separate packet."""
    talk = ScriptedConnection()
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


@pytest.mark.interpreted  # compiled code rejects the scripted worker
def test_half_closed_client_still_gets_its_responses():
    talk = ScriptedConnection()
    talk.says(GET * 2)
    assert talk.connection.eof_received()
    assert talk.worker.told == [(CLIENT_HALF_CLOSED, 1)], "the program may want to know"
    talk.answer(b"first")
    talk.answer(b"second")
    assert talk.heard.endswith(b"second")
    assert talk.transport.end == "closed"
    talk = ScriptedConnection()
    talk.says(POST)
    assert not talk.connection.eof_received(), "half a request is none"


def test_connection_is_aborted_if_the_program_ends_in_the_middle_of_a_response():
    for version, end in ((b"HTTP/1.0", "reset"), (b"HTTP/1.1", "aborted")):
        talk = ScriptedConnection()
        talk.says(GET.replace(b"HTTP/1.1", version))
        talk.begin(b"the first half")
        talk.asked[0].on_worker_lost(502, "the program has ended")
        assert talk.transport.end == end


def test_streaming_response_may_start_before_the_request_ends():
    talk = ScriptedConnection(answer=5, idle=LAST)
    talk.says(POST)
    talk.begin(b"so far")
    talk.says(b"he")
    talk.waits(20)
    assert talk.transport.end is None


def test_responses_are_counted_by_status_class():
    talk = ScriptedConnection()
    talk.says(GET)
    talk.answer()
    talk.says(b"not HTTP\r\n\r\n")
    assert talk.responses == [0, 0, 1, 0, 1, 0]


@pytest.mark.interpreted  # compiled code rejects the scripted worker
@pytest.mark.parametrize("cut", [1, 1000, 30_000])
def test_burst_of_requests_is_parsed_as_it_is_answered(cut):
    bodies = [b"%05d" % number for number in range(1500)]
    burst = b"".join(POST + body for body in bodies)
    talk = ScriptedConnection()
    talk.says(burst[:cut], burst[cut:])
    for body in bodies:
        assert len(talk.connection._waiting) < 100
        assert talk.transport.reading == (body is bodies[-1])
        talk.answer()
    received = [record[-2] for record in talk.told]
    for _part, number, body, _more in talk.worker.told:
        received[number - 1] += body
    assert received == bodies


@pytest.mark.interpreted  # as above
def test_tiny_body_chunks_are_appended_in_place():
    talk = ScriptedConnection()
    talk.says(GET + CHUNKED + b"1\r\na\r\n" * 2)
    request = talk.connection._incoming_request
    buffer = request.body
    talk.says(b"1\r\nb\r\n" * 1000)
    assert request.body is buffer
    talk.answer()
    body = talk.told[1][-2]
    assert (type(body), body) == (bytes, b"aa" + b"b" * 1000)
