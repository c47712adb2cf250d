"""WebSocket connections without a network or a process: frames are fed in, and a client parses the output."""

import pytest
from scripted_connection import ScriptedConnection
from wsproto.connection import Connection, ConnectionType
from wsproto.events import BytesMessage, CloseConnection, Ping, Pong, TextMessage

from wetware.base.guest_protocol.request_records import (
    BODY_CHUNK,
    LENGTH_FORMAT,
    RESPONSE_HEADER,
    WEBSOCKET_ACCEPT,
    WEBSOCKET_CLOSE,
)

KEY = b"dGhlIHNhbXBsZSBub25jZQ=="
HELLO = (
    b"GET /chat HTTP/1.1\r\nhost: a\r\nupgrade: WebSocket\r\nconnection: keep-alive, Upgrade\r\n"
    b"sec-websocket-key: %b\r\nsec-websocket-version: 13\r\nsec-websocket-protocol: a, b\r\n\r\n" % KEY
)


class Chat(ScriptedConnection):
    """A WebSocket that the program has accepted."""

    def __init__(self, headers=b"", subprotocol=b"", early=b"", **settings):
        super().__init__(**settings)
        self.client = Connection(ConnectionType.CLIENT)
        self.says(HELLO + early)
        self.tells(
            WEBSOCKET_ACCEPT, RESPONSE_HEADER.pack(len(subprotocol), len(headers)) + headers + subprotocol
        )
        self.head, _, rest = self.heard.partition(b"\r\n\r\n")
        self.client.receive_data(rest)

    def tells(self, kind, content):
        """Send a message from the program."""
        self.asked[0].handle_record(kind, content)

    def sends(self, event):
        self.says(self.client.send(event))

    def gets(self):
        """Return the events that the client parses from the output."""
        self.client.receive_data(self.heard)
        return list(self.client.events())


def frame(opcode, payload, *, end=True, masked=True, reserved=0):
    """Build an arbitrary frame, which may be invalid."""
    first = (0x80 if end else 0) | reserved << 4 | opcode
    return bytes([first, (0x80 if masked else 0) | len(payload)]) + bytes(4 * masked) + payload


def test_handshake_response_has_the_required_headers():
    chat = Chat(b"x-mine: 1\r\nconnection: close\r\nsec-websocket-accept: wrong\r\n", b"b")
    lines = chat.head.lower().split(b"\r\n")[1:]
    assert lines == [
        b"upgrade: websocket",
        b"connection: upgrade",
        b"sec-websocket-accept: s3pplmbitxaq9kygzzhzrbk+xoo=",
        b"x-mine: 1",
        b"sec-websocket-protocol: b",
    ]
    assert b"protocol" not in Chat(subprotocol=b"c").head, "a client gives up at one that it has not offered"


@pytest.mark.parametrize(
    ("old", "new", "status"),
    [
        (b"version: 13", b"version: 8", 426),
        (KEY, b"short", 400),
        (KEY, b"?" * 24, 400),
        (b"sec-websocket-key", b"sec-websocket-other", 400),
    ],
)
def test_invalid_handshake_is_refused(old, new, status):
    talk = ScriptedConnection()
    talk.says(HELLO.replace(old, new))
    answer = talk.heard
    assert answer.startswith(b"HTTP/1.1 %d " % status)
    assert (b"\r\nsec-websocket-version: 13\r\n" in answer) == (status == 426)


@pytest.mark.parametrize(
    "hello",
    [
        HELLO.replace(b"HTTP/1.1", b"HTTP/1.0"),
        HELLO.replace(b"\r\n\r\n", b"\r\ncontent-length: 2\r\n\r\nok"),
        HELLO.replace(b"GET", b"POST"),
        HELLO.replace(b"keep-alive, Upgrade", b"keep-alive"),
    ],
)
def test_request_without_upgrade_is_plain_http(hello):
    talk = ScriptedConnection()
    talk.says(hello)
    assert talk.answer(b"a page")
    assert talk.heard.endswith(b"a page")


def test_frames_that_arrive_before_the_websocket_is_accepted_are_delivered():
    client = Connection(ConnectionType.CLIENT)
    chat = Chat(early=client.send(TextMessage("early")))
    assert chat.worker.told[-1][2] == "early"


def test_pings_are_answered_until_close():
    chat = Chat()
    chat.sends(Ping(b"1"))
    assert chat.gets() == [Pong(b"1")]
    chat.tells(BODY_CHUNK, b"last")
    chat.tells(WEBSOCKET_CLOSE, LENGTH_FORMAT.pack(4000) + b"enough")
    chat.says(frame(9, b"2"))
    assert chat.gets() == [BytesMessage(b"last"), CloseConnection(4000, "enough")]
    assert chat.transport.end is None, "the client has to answer"
    chat.says(frame(8, b"\x0f\xa0"))
    assert chat.transport.end == "closed"


@pytest.mark.parametrize(
    ("wrong", "code"),
    [
        (frame(1, b"\xff"), 1007),
        (frame(1, b"a", masked=False), 1002),
        (frame(1, b"a", reserved=4), 1002),
        (frame(3, b"a"), 1002),
        (frame(0, b"a"), 1002),
        (frame(9, b"a", end=False), 1002),
        (frame(8, b"a"), 1002),
        (frame(8, b"\x03\xed"), 1002),
    ],
)
def test_protocol_violation_closes_the_websocket_with_the_matching_close_code(wrong, code):
    chat = Chat()
    chat.says(wrong, frame(1, b"more"))
    (closed,) = chat.gets()
    assert (closed.code, chat.transport.end) == (code, "half")
    assert chat.worker.told[-1][:3] == ("forget", 1, code)


def test_oversized_message_closes_with_1009():
    chat = Chat()
    piece = BytesMessage(bytes(1 << 20), message_finished=False)
    for _ in range(20):
        chat.sends(piece)
    (closed,) = chat.gets()
    assert (closed.code, chat.transport.end) == (1009, "half")


def test_flood_of_empty_messages_makes_the_server_pause_reading():
    chat = Chat()
    for _ in range(10_000):
        chat.sends(TextMessage(""))
        if not chat.transport.reading:
            return
    pytest.fail("it reads on, though the program takes nothing")


def test_unanswered_ping_aborts_the_connection():
    chat = Chat()
    chat.waits(15)
    chat.sends(TextMessage("here"))
    chat.waits(22)
    assert chat.gets() == [Ping()]
    chat.sends(Pong())
    chat.waits(22)
    assert chat.gets() == [Ping()]
    assert chat.transport.end is None
    chat.waits(22)
    assert chat.transport.end == "aborted"


def test_ping_timeout_is_suspended_while_reading_is_paused():
    chat = Chat()
    chat.sends(BytesMessage(bytes(1 << 20)))
    assert not chat.transport.reading, "the program takes nothing"
    chat.waits(100)
    assert chat.transport.end is None
