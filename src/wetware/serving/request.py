"""HTTP requests between a client's connection and the process that answers them."""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, Any, Final, Protocol

from wetware.serving.core.answer import InvalidAnswerError
from wetware.serving.wire.records import (
    ANSWER,
    BEGIN,
    FAILED,
    GONE,
    LENGTH,
    PART,
    REQUEST,
    STATUS,
    TAKEN,
    WHOLE,
    WINDOW,
)

if TYPE_CHECKING:
    from wetware.serving.connection import HttpConnection
    from wetware.serving.core.answer import Answer
    from wetware.serving.worker import Worker

__all__ = ["FOREVER", "Asked", "HttpRequest"]

FOREVER: Final = float("inf")
SHORT: Final = 64 * 1024
"""The most unread bytes of a body that are read and dropped, so that the connection can be used again."""
_CONTINUE: Final = b"HTTP/1.1 100 Continue\r\n\r\n"


class Asked(Protocol):
    """The interface of a request, or a WebSocket, for the worker that answers it.

    Attributes:
        worker: the worker that has the request; None while none has it.
        number: the request's number at that worker.
        deadline: the time until which the answer has to begin, in the site's seconds.
    """

    worker: Worker | None
    number: int
    deadline: float

    def record(self) -> tuple[Any, ...]:
        """The record that gives the request to the process."""

    def said(self, kind: int, content: bytes) -> bool:
        """Handle a record of the process for this request; returns whether it was the last one."""

    def lost(self, status: int, why: str) -> None:
        """Answer with an error in place of the process, which has failed."""


class HttpRequest:
    """An HTTP request.

    Args:
        connection: the client's connection.
        fields: the fields of the head for the process's record.
        answer: makes HTTP of the process's answer.
        length: the length of the body by the head; 0 where the head names none.

    Attributes:
        expects: whether the client waits for `100 Continue` before it sends the body. It gets that once the
            program wants to read the body.
        body: the part of the body that has come, and was not sent to the process yet.
        received: the number of bytes of the body that have come.
        complete: whether the whole body has come.
        begun: whether a process has the request, or the request waits for one.
    """

    __slots__ = (
        *("_owed", "_untold", "answer", "begun", "body", "complete", "connection", "deadline", "expects"),
        *("fields", "length", "number", "received", "worker"),
    )

    def __init__(
        self, connection: HttpConnection, fields: tuple[Any, ...], answer: Answer, length: int, expects: bool
    ) -> None:
        self.connection = connection
        self.fields = fields
        self.answer = answer
        self.length = length
        self.expects = expects
        self.worker: Worker | None = None
        self.number = 0
        self.deadline = FOREVER
        self.body = b""
        self.received = 0
        self.complete = False
        self.begun = False
        self._untold = 0  # bytes of the body that were sent to the program, and that it has not taken yet
        self._owed = 0  # bytes of the answer for which the program was not given new room (`TAKEN`) yet

    # --- for the worker
    def record(self) -> tuple[Any, ...]:
        body, self.body = self.body, b""
        self._untold = len(body)
        return (REQUEST, self.number, *self.fields, body, not self.complete)

    def said(self, kind: int, content: bytes) -> bool:
        connection, answer = self.connection, self.answer
        try:
            if kind == ANSWER or kind == BEGIN:  # noqa: PLR1714, SIM109 - it is quicker
                status, size = STATUS.unpack_from(content)
                lines, body = content[4 : 4 + size], content[4 + size :]
                if answer.begun:
                    raise InvalidAnswerError("the application started its response twice")
                whole = kind == ANSWER
                answer.keep = answer.keep and (self.complete or self._ends_soon)
                head = answer.begin(status, lines, body, connection.site.date, whole=whole)
                connection.site.responses[status // 100] += 1
                connection.write(head)
                if whole:
                    connection.answered(self)
                    return True
                self.deadline = FOREVER
                self._count(len(body))
            elif kind == PART or kind == WHOLE:  # noqa: PLR1714, SIM109 - as above
                if not answer.begun:
                    raise InvalidAnswerError("the application sent a body before starting its response")
                last = kind == WHOLE
                connection.write(answer.part(content, last=last))
                if last:
                    connection.answered(self)
                    return True
                self._count(len(content))
            elif kind == TAKEN:
                self._untold -= LENGTH.unpack(content)[0]
                if self.expects and not answer.begun:
                    self.expects = False
                    self.deadline = connection.site.now + connection.site.settings.answer
                    connection.write(_CONTINUE)
                    connection.expect()
                connection.steer()
            elif kind == FAILED:
                self.lost(500, "the application failed")
                return True
        except (InvalidAnswerError, struct.error) as error:
            if self.worker is not None:
                self.worker.say(GONE, self.number)
            self.lost(
                502,
                str(error)
                if isinstance(error, InvalidAnswerError)
                else "the application sent a malformed response",
            )
            return True
        return False

    def lost(self, status: int, why: str) -> None:
        self.worker, self.begun = None, False  # else `refuse` would withdraw the request from a process
        self.connection.refuse(status, why)

    # --- for the connection
    @property
    def full(self) -> bool:
        """Whether the connection should read no more of the body for now.

        So it is where a window of it waits for the program, or too many bytes of other requests do.
        """
        crowded = self.worker is not None and self.worker.crowded
        return crowded or len(self.body) + self._untold >= WINDOW

    @property
    def _ends_soon(self) -> bool:
        return not self.expects and 0 < self.length <= self.received + SHORT

    def dismiss(self) -> None:
        """Drop the rest of the body: the request is answered."""
        self.worker, self.body, self._untold = None, b"", 0

    def push(self) -> None:
        """Send the process the part of the body that has come since the last call."""
        if self.worker is not None and (self.body or self.complete):
            body, self.body = self.body, b""
            self._untold += len(body)
            if not self.answer.begun:
                self.deadline = self.connection.site.now + self.connection.site.settings.answer
            self.worker.say(PART, self.number, body, not self.complete)

    def _count(self, count: int) -> None:
        self._owed += count
        if self._owed > 2 * WINDOW:
            raise InvalidAnswerError("the application exceeded its flow control window")
        if self._owed >= WINDOW // 4 and not self.connection.slow:
            self.tell()

    def tell(self) -> None:
        """Tell the program how many bytes of its answer have left, so that it sends more."""
        if self._owed and self.worker is not None:
            self.worker.say(TAKEN, self.number, self._owed)
            self._owed = 0
