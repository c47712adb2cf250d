"""The state of one HTTP request, between the client's connection and the process that handles it."""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, Any, Final, Protocol

from wetware.base.guest_protocol.request_records import (
    APPLICATION_FAILED,
    BODY_CHUNK,
    CLIENT_DISCONNECTED,
    FLOW_CONTROL_WINDOW_BYTES,
    LAST_BODY_CHUNK,
    LENGTH_FORMAT,
    REQUEST,
    RESPONSE,
    RESPONSE_HEADER,
    RESPONSE_START,
    WINDOW_UPDATE,
)
from wetware.serving.core.response import InvalidResponseError

if TYPE_CHECKING:
    from wetware.serving.connection import HttpConnection
    from wetware.serving.core.response import ResponseEncoder
    from wetware.serving.worker import Worker

__all__ = ["HEADER_OVERHEAD_BYTES", "NO_DEADLINE", "HttpRequest", "PendingRequest", "head_bytes"]

NO_DEADLINE: Final = float("inf")
MAX_DISCARDED_BYTES: Final = 64 * 1024
"""The maximum unread body size that is discarded so that the connection can be reused."""
_CONTINUE_RESPONSE: Final = b"HTTP/1.1 100 Continue\r\n\r\n"
HEADER_OVERHEAD_BYTES: Final = 160


def head_bytes(path: bytes, query: bytes, headers: list[tuple[bytes, bytes]]) -> int:
    """Estimate the memory of a parsed request head. The decoded path takes up to 4 bytes per character."""
    text = sum([len(name) + len(value) for name, value in headers])
    return 5 * len(path) + len(query) + text + HEADER_OVERHEAD_BYTES * len(headers)


class PendingRequest(Protocol):
    """The interface that a worker uses for an HTTP request or a WebSocket.

    Attributes:
        worker: The worker that handles the request; None while it is unassigned.
        number: The request's id within that worker.
        deadline: The time on the site's clock by which the response must start, or continue.
    """

    worker: Worker | None
    number: int
    deadline: float

    def to_record(self) -> tuple[Any, ...]:
        """Return the message that passes this request to the worker process."""

    def handle_record(self, kind: int, content: bytes) -> bool:
        """Handle a message from the worker process about this request. Return True if it was the last one."""

    def on_worker_lost(self, status: int, why: str) -> None:
        """Send an error response on behalf of a process that has failed."""


class HttpRequest:
    """An HTTP request.

    Args:
        connection: The client's connection.
        fields: The parsed head, for the record that is sent to the process.
        answer: Encodes the process's response as HTTP.
        length: The declared content length; 0 if there is none.

    Attributes:
        expects_continue: Whether the client is waiting for `100 Continue`, which is sent once the application
            tries to read the body.
        body: Body data that has been received but not yet sent to the process.
        received: The number of body bytes received so far.
        complete: Whether the whole body has been received.
        dispatched: Whether the request has been dispatched: a process has it, or it is queued for one.
    """

    __slots__ = (
        *(
            "_credit_due",
            "_unacknowledged",
            "answer",
            "dispatched",
            "body",
            "complete",
            "connection",
            "deadline",
            "expects_continue",
        ),
        *("_head_bytes", "fields", "length", "number", "received", "worker"),
    )

    def __init__(
        self,
        connection: HttpConnection,
        fields: tuple[Any, ...],
        answer: ResponseEncoder,
        length: int,
        expects_continue: bool,
    ) -> None:
        self.connection = connection
        self.fields = fields
        self._head_bytes = 0  # computed on demand
        self.answer = answer
        self.length = length
        self.expects_continue = expects_continue
        self.worker: Worker | None = None
        self.number = 0
        self.deadline = NO_DEADLINE
        self.body: bytes | bytearray = b""
        self.received = 0
        self.complete = False
        self.dispatched = False
        self._unacknowledged = 0  # body bytes sent to the application and not yet acknowledged
        self._credit_due = 0  # response bytes not yet acknowledged to the application (`WINDOW_UPDATE`)

    # --- called by the worker
    def to_record(self) -> tuple[Any, ...]:
        body, self.body = bytes(self.body) if self.body else b"", b""
        self._unacknowledged = len(body)
        return (REQUEST, self.number, *self.fields, body, not self.complete)

    def handle_record(self, kind: int, content: bytes) -> bool:
        connection, answer = self.connection, self.answer
        try:
            if kind == RESPONSE or kind == RESPONSE_START:  # noqa: PLR1714, SIM109 - faster than `in`
                status, size = RESPONSE_HEADER.unpack_from(content)
                lines, body = content[4 : 4 + size], content[4 + size :]
                if answer.started:
                    raise InvalidResponseError("the application started its response twice")
                whole = kind == RESPONSE
                answer.keep = answer.keep and (self.complete or self._is_body_nearly_received)
                head = answer.encode_head(status, lines, body, connection.site.date, whole=whole)
                connection.count_response(status)
                connection.write(head)
                if whole:
                    connection.on_response_done(self)
                    return True
                self.deadline = NO_DEADLINE
                self._count_response_bytes(len(body))
            elif kind == BODY_CHUNK or kind == LAST_BODY_CHUNK:  # noqa: PLR1714, SIM109 - as above
                if not answer.started:
                    raise InvalidResponseError("the application sent a body before starting its response")
                last = kind == LAST_BODY_CHUNK
                if chunk := answer.encode_chunk(content, last=last):
                    connection.write(chunk)
                    self.deadline = NO_DEADLINE
                if last:
                    connection.on_response_done(self)
                    return True
                self._count_response_bytes(len(content))
            elif kind == WINDOW_UPDATE:
                self._unacknowledged -= LENGTH_FORMAT.unpack(content)[0]
                if self.expects_continue and not answer.started:
                    self.expects_continue = False
                    self.deadline = connection.site.now + connection.site.settings.answer
                    connection.write(_CONTINUE_RESPONSE)
                    connection.set_read_deadline()
                connection.update_flow_control()
            elif kind == APPLICATION_FAILED:
                self.on_worker_lost(500, "the application failed")
                return True
        except (InvalidResponseError, struct.error) as error:
            if self.worker is not None:
                self.worker.send_record(CLIENT_DISCONNECTED, self.number)
            self.on_worker_lost(
                502,
                str(error)
                if isinstance(error, InvalidResponseError)
                else "the application sent a malformed response",
            )
            return True
        return False

    def on_worker_lost(self, status: int, why: str) -> None:
        self.worker, self.dispatched = (
            None,
            False,
        )  # otherwise `refuse` would cancel the request a second time
        self.connection.refuse(status, why)

    # --- called by the connection
    def held_bytes(self) -> int:
        """Return an estimate of the request's memory."""
        if not self._head_bytes:
            self._head_bytes = head_bytes(self.fields[2], self.fields[3], self.fields[5])
        return self._head_bytes + len(self.body)

    @property
    def should_pause_reading(self) -> bool:
        """Whether the connection should pause reading the request body.

        This is true if the unread body data fills the flow-control window, or if the worker process has a
        large backlog.
        """
        crowded = self.worker is not None and self.worker.is_backlogged
        return crowded or len(self.body) + self._unacknowledged >= FLOW_CONTROL_WINDOW_BYTES

    @property
    def _is_body_nearly_received(self) -> bool:
        return not self.expects_continue and 0 < self.length <= self.received + MAX_DISCARDED_BYTES

    def append_body(self, chunk: bytes) -> None:
        """Buffer body data. A single chunk is not copied, and many chunks take linear time."""
        if not self.body:
            self.body = chunk
            return
        if not isinstance(self.body, bytearray):
            self.body = bytearray(self.body)
        self.body += chunk

    def discard_body(self) -> None:
        """Discard the rest of the body, because the response is complete."""
        self.worker, self.body, self._unacknowledged = None, b"", 0

    def forward_body(self) -> None:
        """Send the worker process any body data that has arrived since this method was last called."""
        if self.worker is not None and (self.body or self.complete):
            body, self.body = bytes(self.body), b""
            self._unacknowledged += len(body)
            if not self.answer.started:
                self.deadline = self.connection.site.now + self.connection.site.settings.answer
            self.worker.send_record(BODY_CHUNK, self.number, body, not self.complete)

    def _count_response_bytes(self, count: int) -> None:
        self._credit_due += count
        if self._credit_due > 2 * FLOW_CONTROL_WINDOW_BYTES:
            raise InvalidResponseError("the application exceeded its flow control window")
        if self._credit_due >= FLOW_CONTROL_WINDOW_BYTES // 4 and not self.connection.slow:
            self.acknowledge_sent_bytes()

    def acknowledge_sent_bytes(self) -> None:
        """Acknowledge the response bytes sent to the client, so that the application can send more."""
        if self._credit_due and self.worker is not None:
            self.worker.send_record(WINDOW_UPDATE, self.number, self._credit_due)
            self._credit_due = 0
