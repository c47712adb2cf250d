"""`wasi:http/outgoing-handler`: the guest's end of a request that the node sends through the HTTP grant.

Nothing here decides what a guest may reach. In an isolated worker, this code is as untrusted as the guest.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.request_records import MAX_CHUNK_BYTES
from wetware.wasm.limits import CHANNEL_BUFFER_BYTES
from wetware.wasm.runtime.typed_hostcall import BLOCKED, Blocked
from wetware.wasm.wasi2.http import exchange_records as records
from wetware.wasm.wasi2.http.bodies import CONNECTION_TERMINATED, ErrorCode, Event, HttpError, IncomingBody
from wetware.wasm.wasi2.http.fields import FAILED, Fields, Result
from wetware.wasm.wasi2.http.messages import IncomingMessage, OutgoingMessage, RequestOptions

if TYPE_CHECKING:
    from wetware.wasm.runtime.caller import Caller
    from wetware.wasm.streams.channel import Channel
    from wetware.wasm.streams.network import ConnectionAttempt

_EXCHANGE_BYTES: Final = records.MAX_RECORD_BYTES + MAX_CHUNK_BYTES
"""The charge for the records that have been read, but not yet handled."""
_UPLOAD_BYTES: Final = CHANNEL_BUFFER_BYTES + MAX_CHUNK_BYTES
_DENIED: Final = (False, ("HTTP-request-denied", None))


class Exchange:
    """The resource `future-incoming-response`, the `Sink` of its request and the `Source` of its response."""

    def __init__(
        self, caller: Caller, link: ConnectionAttempt, channel: Channel, request: OutgoingMessage, head: bytes
    ) -> None:
        self._caller, self._channel = caller, channel
        self._link: ConnectionAttempt | None = link
        self._unread = bytearray()
        self._error: ErrorCode | None = None
        self._response: IncomingMessage | None = None
        self._is_reported = False
        self._download = IncomingBody(caller, self)
        caller.handles.memory.require(self, _EXCHANGE_BYTES, "HTTP requests")
        # Programs that send such a request often finish its body only after the response, or never.
        self._is_bodiless = (
            request.method[0] in ("get", "head")
            and request.fields.declared_length() is None
            and not request.content.has_stream
        )
        self._upload = request.take_for_sending()
        end = records.encode_record(records.END, b"") if self._is_bodiless else b""
        self._write(records.encode_record(records.HEAD, head) + end)
        self._upload.attach(self)

    def _close(self, error: ErrorCode) -> None:
        """End the exchange. The error applies to the parts that are incomplete."""
        link, self._link = self._link, None
        if link is not None:
            self._error = error
            self._download.end(error)
            self._unread.clear()
            self._caller.handles.memory.hold(self, 0)
            self._caller.handles.memory.hold(self._channel, 0)
            self._channel.reader.close()
            link.close()

    # --- the request ---
    def _write(self, content: bytes) -> None:
        try:
            self._channel.writer.write_beyond_capacity(self._caller, content)
        except OSError:
            self._close(CONNECTION_TERMINATED)

    def has_space(self) -> bool:
        if self._is_bodiless:
            return True
        if self._response is None:
            self.receive()
        try:
            if self._link is not None and self._response is None:
                return self._channel.writer.writable(self._caller)
        except OSError:
            self._close(CONNECTION_TERMINATED)
        if self._response is None:
            raise HttpError(self._error or CONNECTION_TERMINATED)
        return True  # the server has responded without the rest, and an error would hide its response

    def send(self, chunk: bytes, *, last: bool) -> None:
        if self._is_bodiless:
            if chunk:
                raise HttpError(("HTTP-request-length-required", None))
        elif self._response is None:
            if chunk:
                self._caller.handles.memory.require(self._channel, _UPLOAD_BYTES, "HTTP requests")
            self._write(records.encode_record(records.END if last else records.DATA, chunk))

    def abort(self) -> None:
        if self._response is None and not self._is_bodiless:
            self._close(("HTTP-request-body-size", None))

    # --- the response ---
    def receive(self) -> None:
        unread, size = self._unread, records.RECORD_HEADER.size
        while self._link is not None:
            kind, length = records.RECORD_HEADER.unpack_from(unread) if len(unread) >= size else (0, 0)
            if len(unread) >= size + length:
                payload = bytes(unread[size : size + length])
                del unread[: size + length]
                self._handle_record(kind, payload)
                self._caller.wake()  # the record may concern a pollable that was checked earlier
                return
            try:
                content = self._channel.reader.read(self._caller, MAX_CHUNK_BYTES)
            except OSError:
                content = b""
            if content is None:
                return
            unread += content
            if not content:
                self._close(CONNECTION_TERMINATED)

    def _handle_record(self, kind: int, payload: bytes) -> None:
        if kind == records.HEAD:
            words = records.decode_words(payload, records.RESPONSE_HEAD.size)
            fields = Fields.received(self._caller, zip(words[::2], words[1::2], strict=True))
            self._response = IncomingMessage(fields, self._download)
            (self._response.status,) = records.RESPONSE_HEAD.unpack_from(payload)
        elif kind == records.ERROR:
            self._close((payload.decode(), None))
        else:
            self._download.add(payload)
            if kind == records.END:
                self._download.end()
                self._close(CONNECTION_TERMINATED)  # now, because a garbage collector drops handles late

    def on_consumed(self, _count: int) -> None:
        """Do nothing: the channel's own backpressure holds the node back."""

    def on_abandoned(self) -> None:
        self._close(CONNECTION_TERMINATED)

    # --- the resource's methods ---
    def is_ready(self, _caller: Caller) -> bool:
        """Send and receive what is possible. Return whether there is a response or an error."""
        try:
            self._upload.deliver()
        except HttpError:
            self._upload.abort()
        if self._response is None:
            self.receive()
        return self._response is not None or self._link is None

    def subscribe(self, _caller: Caller) -> Event:
        return Event(self.is_ready)

    def get(self, caller: Caller) -> Result | None:
        if not self.is_ready(caller):
            return None
        if self._is_reported:
            return FAILED
        self._is_reported = True
        return True, (False, self._error) if self._response is None else (True, self._response)

    def drop(self) -> None:
        if self._response is None:
            self._close(CONNECTION_TERMINATED)
            self._upload.abort()
        elif not self._is_reported:
            self._response.drop()


class _PendingLink:
    """Keeps a link in the table of handles while its call is blocked, so that an exit closes it."""

    KIND: Final = "pending-link"

    def __init__(self, link: ConnectionAttempt) -> None:
        self.drop = link.close


def send_request(
    caller: Caller, request: OutgoingMessage, options: RequestOptions | None
) -> Result | Blocked:
    """Implement `handle`."""
    if request.pending is None:
        if caller.network is None or request.authority is None:
            request.drop()
            return _DENIED if caller.network is None else (False, ("HTTP-request-URI-invalid", None))
        link = caller.network.open_http_exchange()
        request.pending = link, caller.handles.add(_PendingLink(link), _PendingLink.KIND)
    link, number = request.pending
    if not link.ready(caller):
        return BLOCKED
    if link.channel is None:
        caller.handles.drop(number)
        request.drop()
        return _DENIED if link.problem == "access-denied" else (False, ("connection-limit-reached", None))
    exchange = Exchange(caller, link, link.channel, request, _encode_head(request, options))
    exchange.is_ready(caller)
    caller.handles.take(number, _PendingLink.KIND)
    return True, exchange


def _encode_head(request: OutgoingMessage, options: RequestOptions | None) -> bytes:
    timeouts: tuple[int | None, ...] = (None,) * 3
    if options is not None:
        timeouts = options.connect_timeout, options.first_byte_timeout, options.between_bytes_timeout
    scheme = request.scheme or ("HTTPS", None)
    url = f"{scheme[1] or scheme[0].lower()}://{request.authority}{request.path_with_query or ''}"
    words = [(request.method[1] or request.method[0].upper()).encode(), url.encode()]
    for name, value in request.fields.items:
        words += name.encode("latin-1"), value
    numbers = records.REQUEST_HEAD.pack(*(records.NO_TIMEOUT if each is None else each for each in timeouts))
    return numbers + records.encode_words(words)
