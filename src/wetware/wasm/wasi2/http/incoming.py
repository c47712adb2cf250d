"""The one request that a component's instance serves, over `guest_protocol/request_records.py`.

Invariants:

1. Only this module reads the request stream. A guest that could skip some of its bytes could make the host
   unmarshal a request's body.
2. The response is complete only if the guest has finished its body.
3. The start of a response is held back, so that a short one leaves in one piece. It is sent when the guest
   waits or its time slice ends. Without time slices, only the head is held back.
"""

from __future__ import annotations

import contextlib
import marshal
from enum import Enum, auto
from typing import TYPE_CHECKING, Final, cast

from wetware.base.guest_protocol import request_records as records
from wetware.process.reasons import Exited, ExitReason, Trapped
from wetware.wasm.common.abi import FILETYPE_UNKNOWN, REQUEST_STREAM_KEY
from wetware.wasm.common.traps import EndOfProcess
from wetware.wasm.runtime.typed_hostcall import BLOCKED, Blocked
from wetware.wasm.wasi2.http.bodies import CONNECTION_TERMINATED, ErrorCode, HttpError, IncomingBody
from wetware.wasm.wasi2.http.fields import Fields
from wetware.wasm.wasi2.http.messages import IncomingMessage, OutgoingMessage, method_case

if TYPE_CHECKING:
    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.streams.channel import Writer
    from wetware.wasm.streams.waker import Waker
    from wetware.wasm.wasi2.http.bodies import OutgoingBody

    _RequestRecord = tuple[
        int, int, str, str, bytes, bytes, str, list[tuple[bytes, bytes]], object, object, str, bytes, bool
    ]

_ACKNOWLEDGE_BYTES: Final = records.FLOW_CONTROL_WINDOW_BYTES // 4
_HELD_BYTES: Final = 16 << 10
_LENGTH_BYTES: Final = records.LENGTH_FORMAT.size


class _State(Enum):
    UNANSWERED = auto()
    STREAMING = auto()
    ANSWERED = auto()
    FAILED = auto()
    CLIENT_LEFT = auto()


class ServedRequest:
    """The resource `response-outparam`, the `Source` of its request and the `Sink` of its response.

    It takes the request stream from the process, and stays in its place as an output that accepts no bytes.
    """

    filetype = FILETYPE_UNKNOWN

    def __init__(self, caller: Caller) -> None:
        self._caller = caller
        self._reader = caller.inputs.pop(REQUEST_STREAM_KEY)  # invariant 1
        self._writer = cast("Writer", caller.outputs[REQUEST_STREAM_KEY])
        caller.outputs[REQUEST_STREAM_KEY] = self
        self._unread, self._unsent = bytearray(), bytearray()
        self._state = _State.UNANSWERED
        self._problem = "returned without finishing a response"
        self._number = self._unacknowledged = 0
        self._credit = records.FLOW_CONTROL_WINDOW_BYTES
        self._head = b""  # the start of the response, while it is held back
        self._request: IncomingMessage | None = None
        self._upload = IncomingBody(caller, self)
        self._download: OutgoingBody | None = None

    # --- for the program ---
    def announce(self) -> None:
        """Tell the site that the instance is ready."""
        self._send_record(records.APPLICATION_READY)

    def take_request(self) -> IncomingMessage | None:
        """Return the request, or None if the process must wait. Raises `EndOfProcess` if none will come."""
        self.receive()
        return self._request

    def outcome(self) -> ExitReason:
        """Return the exit reason of a process whose handler has returned."""
        self.abort()
        return Trapped(f"its handler {self._problem}") if self._state is _State.FAILED else Exited(0)

    def respond(self, _caller: Caller, outcome: tuple[bool, OutgoingMessage | ErrorCode]) -> Blocked | None:
        """Implement `response-outparam.set`. It waits only for a body that nothing else would deliver."""
        response = outcome[1]
        if not isinstance(response, OutgoingMessage):
            detail = "" if response[1] is None else f": {response[1]!a:.300}"
            if response[0] == "HTTP-request-denied":
                detail = "; grant the host of its outgoing request with --http HOST or http="
            self._problem = f"returned the error {response[0]}{detail}"
            self.abort()
            return None
        if self._download is None:
            lines = b"".join(
                [b"%b: %b\r\n" % (name.encode("latin-1"), value) for name, value in response.fields.items]
            )
            self._download = response.take_for_sending()
            if self._state is _State.UNANSWERED:
                self._head = records.RESPONSE_HEADER.pack(response.status_code, len(lines)) + lines
                self._state = _State.STREAMING
            self._download.attach(self)
        with contextlib.suppress(HttpError):  # the body's next call reports it
            if not self._download.deliver() and self._download.is_finished:
                return BLOCKED
        return None

    # --- the process's output ---
    def write(self, _waker: Waker, _content: bytes) -> int | None:
        raise BrokenPipeError

    def writable(self, _waker: Waker) -> bool:
        raise BrokenPipeError

    def suspend(self) -> None:
        if self._head:
            self.send(b"", last=False)
        self._flush()

    def close(self) -> None:
        self._reader.close()
        self._writer.close()
        # The bodies refer to this object, and those cycles would keep the process until a garbage collection.
        del self._caller, self._upload, self._download, self._request

    # --- records ---
    def _send_record(self, kind: int, payload: bytes = b"") -> None:
        self._unsent += records.RECORD_HEADER.pack(len(payload), kind, self._number) + payload
        self._flush()

    def _flush(self) -> bool:
        try:
            if self._unsent and self._writer.write_beyond_capacity(self._caller, bytes(self._unsent)) is None:
                return False
        except OSError:
            self._on_client_left()
        self._unsent.clear()
        return True

    def receive(self) -> None:
        unread = self._unread
        while (content := self._reader.read(self._caller, records.FLOW_CONTROL_WINDOW_BYTES)) is not None:
            if not content:
                self._on_client_left()
                return
            unread += content
            while len(unread) >= (end := _LENGTH_BYTES + int.from_bytes(unread[:_LENGTH_BYTES], "little")):
                record = marshal.loads(unread[_LENGTH_BYTES:end])  # noqa: S302 - the node wrote it; invariant 1
                del unread[:end]
                self._handle_record(record)

    def _handle_record(self, record: tuple[object, ...]) -> None:
        if record[0] == records.REQUEST:
            self._begin(cast("_RequestRecord", record))
            return
        match record:
            case (records.BODY_CHUNK, _, bytes(chunk), more):
                self._add_chunk(chunk, is_last=not more)
            case (records.WINDOW_UPDATE, _, int(count)):
                self._credit += count
            case (records.CLIENT_DISCONNECTED, *_):
                self._on_client_left()
            case (records.STOP_SERVING,) if self._request is None:
                raise EndOfProcess(Exited(0))
        self._caller.wake()  # the record may concern a pollable that was checked earlier

    def _begin(self, record: _RequestRecord) -> None:
        _, self._number, method, _, path, query, _, headers, _, _, scheme, chunk, more = record
        self._request = request = IncomingMessage(Fields.received(self._caller, headers), self._upload)
        request.method, request.scheme = method_case(method), (scheme.upper(), None)
        request.path_with_query = (path + b"?" + query if query else path).decode(errors="replace")
        request.authority = next((value.decode() for name, value in headers if name == b"host"), "localhost")
        self._add_chunk(chunk, is_last=not more)

    def _on_client_left(self) -> None:
        if self._request is None:
            raise EndOfProcess(Exited(0))
        self._upload.end(CONNECTION_TERMINATED)
        if self._state is _State.UNANSWERED or self._state is _State.STREAMING:
            self._state, self._head = _State.CLIENT_LEFT, b""

    # --- the request's body ---
    def _add_chunk(self, chunk: bytes, *, is_last: bool) -> None:
        self._upload.add(chunk)
        if is_last:
            self._upload.end()

    def on_consumed(self, count: int) -> None:
        self._unacknowledged += count
        if not self._upload.has_ended and (not count or self._unacknowledged >= _ACKNOWLEDGE_BYTES):
            # One record in the queue is enough to make the node send `100 Continue`.
            if self._unacknowledged or not self._unsent:
                self._send_record(records.WINDOW_UPDATE, records.LENGTH_FORMAT.pack(self._unacknowledged))
            self._unacknowledged = 0

    def on_abandoned(self) -> None:
        """Do nothing: the node discards the rest of the body after the response."""

    # --- the response's body ---
    def has_space(self) -> bool:
        self.receive()
        is_flushed = self._flush()
        if self._state is not _State.STREAMING:
            raise HttpError(CONNECTION_TERMINATED)
        # With space in the channel, the last record cannot be left behind when the process exits.
        return self._credit > 0 and is_flushed and self._is_writable()

    def _is_writable(self) -> bool:
        try:
            return self._writer.writable(self._caller)
        except OSError:
            self._on_client_left()
            raise HttpError(CONNECTION_TERMINATED) from None

    def send(self, chunk: bytes, *, last: bool) -> None:
        caller, head = self._caller, self._head
        self._credit -= len(chunk)
        if (
            head
            and chunk
            and not last
            and len(head) + len(chunk) < _HELD_BYTES
            and caller.output_watch is None
        ):
            self._head += chunk
            if self.suspend not in caller.errands:
                caller.errands += (self.suspend,)
            return
        self._head = b""
        if head:
            self._send_record(records.RESPONSE if last else records.RESPONSE_START, head + chunk)
        else:
            self._send_record(records.LAST_BODY_CHUNK if last else records.BODY_CHUNK, chunk)
        if last:
            self._end(_State.ANSWERED)

    def abort(self) -> None:
        is_open = self._state is _State.UNANSWERED or self._state is _State.STREAMING
        if is_open and not self._caller.handles.memory.is_closed:  # the site itself reports an exit
            self._send_record(records.APPLICATION_FAILED)
            self._end(_State.FAILED)

    drop = abort

    def _end(self, state: _State) -> None:
        self._state, self._head = state, b""
        self.receive()
        self._upload.end(CONNECTION_TERMINATED)  # the node forwards no more of it
