r"""A client connection without a network, process or clock: bytes are fed in, and the output is recorded.

talk = Talk()
talk.says(b"GET / HTTP/1.1\r\nhost: a\r\n\r\n")
talk.answer(b"hello")
assert talk.heard.endswith(b"hello")
"""

from wetware.base.guest_protocol.request_records import (
    LAST_BODY_CHUNK,
    RESPONSE,
    RESPONSE_HEADER,
    RESPONSE_START,
)
from wetware.serving.connection import HttpConnection
from wetware.serving.settings import Serve

__all__ = ["ScriptedConnection"]


class Transport:
    """Stands in for an asyncio transport."""

    def __init__(self):
        self.content = b""
        self.unread = 0
        self.reading = True
        self.end = None

    def get_extra_info(self, name):
        return self if name == "socket" else ("127.0.0.1", 1)

    def setsockopt(self, *_option):
        self.end = "reset"

    def write(self, content):
        assert self.end is None, "nothing is written after the end"
        self.content += content

    def get_write_buffer_size(self):
        return self.unread

    def can_write_eof(self):
        return True

    def write_eof(self):
        self.end = "half"

    def pause_reading(self):
        self.reading = False

    def resume_reading(self):
        self.reading = True

    def is_closing(self):
        return self.end not in (None, "half")

    def close(self):
        self.end = self.end if self.end == "reset" else "closed"

    def abort(self):
        self.end = self.end if self.end == "reset" else "aborted"


class Worker:
    """Stands in for the process that receives all requests."""

    is_backlogged = False

    def __init__(self):
        self.told = []

    def send_record(self, *record):
        self.told.append(record)

    def cancel_request(self, asked, *why):
        self.told.append(("forget", asked.number, *why))


class ScriptedConnection:
    """One client connection, and the site that it is connected to.

    Attributes:
        asked: the requests that were dispatched to a process.
        told: the records that the process received for them.
    """

    scheme = "http"
    date = b""
    draining = False
    route = None
    is_component = False

    def __init__(self, **settings):
        self.errors = None
        self.responses = [0] * 6
        self.settings = Serve("127.0.0.1:0", **settings)
        self.now = 0.0
        self.asked = []
        self.told = []
        self.worker = Worker()
        self.transport = Transport()
        self.connection = HttpConnection(self)
        self.connection.connection_made(self.transport)

    # --- the site
    def on_client_connected(self, _connection):
        pass

    def on_client_disconnected(self, _connection):
        pass

    def dispatch(self, asked):
        self.asked.append(asked)
        asked.number = len(self.asked)
        asked.worker = self.worker
        self.told.append(asked.to_record())

    # --- the client
    def says(self, *pieces):
        for piece in pieces:
            self.connection.data_received(piece)

    @property
    def heard(self):
        """Return the output since the previous access."""
        content, self.transport.content = self.transport.content, b""
        return content

    def waits(self, seconds):
        """Advance the clock, one second at a time."""
        for _ in range(seconds):
            if self.transport.is_closing() and not self.transport.unread:
                self.connection.connection_lost(None)
                return
            self.now += 1.0
            self.connection.check_deadlines(self.now)

    # --- the program
    def answer(self, body=b"", status=200, headers=b"", *, of=-1):
        """Respond to the most recent request."""
        return self.asked[of].handle_record(
            RESPONSE, RESPONSE_HEADER.pack(status, len(headers)) + headers + body
        )

    def begin(self, body=b"", status=200, headers=b""):
        self.asked[-1].handle_record(
            RESPONSE_START, RESPONSE_HEADER.pack(status, len(headers)) + headers + body
        )

    def end(self, body=b""):
        self.asked[-1].handle_record(LAST_BODY_CHUNK, body)
