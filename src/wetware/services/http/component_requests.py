"""Sends a component's wasi:http request through its HTTP grant (`wasm/wasi2/http/exchange_records.py`).

Invariants:

1. The records are hostile, because they may come from a worker. The capability checks the request itself.
2. The component follows redirects itself.
3. The stream stays open until the component closes it, so that what it has not read stays charged.
"""

from __future__ import annotations

import asyncio
import contextlib
import struct
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.request_records import MAX_CHUNK_BYTES
from wetware.errors import BrokenError, LimitError, LocalError, RemoteError, WetwareError
from wetware.schema.tcp_capnp import ByteSource_Server
from wetware.services.http.core.requests import body_length, check_header_sizes
from wetware.services.http.core.urls import parse_url
from wetware.services.http.core.values import as_text, header_fields
from wetware.wasm.wasi2.http import exchange_records as records
from wetware.wasm.wasi2.http.signatures import MAX_FIELD_BYTES, MAX_FIELDS

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from wetware.schema.http_capnp import Requester, Requester_Response
    from wetware.schema.tcp_capnp import ByteSource, ByteSource_PullResults_Fields
    from wetware.services.tcp.channel_stream import ChannelStream

__all__ = ["serve_exchange"]

_MAX_GATHERED_RECORDS: Final = 16
_GATHER_SECONDS: Final = 1.0
"""How long a request waits for its body before the grant's checks and the timeouts begin."""
_CASE_BY_CODE: Final = {
    "host-not-found": "destination-not-found",
    "connection-refused": "connection-refused",
    "unreachable": "destination-unavailable",
    "connect-timeout": "connection-timeout",
    "untrusted-certificate": "TLS-certificate-error",
    "tls-failed": "TLS-protocol-error",
    "invalid-response": "HTTP-protocol-error",
}
"""The cases of wasi:http's `error-code`, by the `error_code` of the capability's error."""
_CASE_BY_LIMIT: Final = {
    "granted": "HTTP-request-denied",
    "headers": "HTTP-request-header-section-size",
    "request-bytes": "HTTP-request-body-size",
    "response-bytes": "HTTP-response-body-size",
    "seconds": "HTTP-response-timeout",
}


class _ExchangeError(RemoteError):
    """A failure whose message is its case of `error-code`."""


def _seconds(nanoseconds: int) -> float | None:
    return None if nanoseconds == records.NO_TIMEOUT else nanoseconds / 1e9


async def _read_record(stream: ChannelStream) -> tuple[int, bytes]:
    async def read(size: int) -> bytes:
        content = bytearray()
        while len(content) < size:
            if not (piece := await stream.read(size - len(content))):
                raise _ExchangeError("HTTP-request-body-size")
            content += piece
        return bytes(content)

    kind, size = records.RECORD_HEADER.unpack(await read(records.RECORD_HEADER.size))
    if size > records.MAX_RECORD_BYTES or not (size or kind == records.END):
        raise _ExchangeError("HTTP-protocol-error")
    return kind, await read(size)


class _Upload(ByteSource_Server):
    """The body of a request. The capability first pulls from it when it has a connection.

    Attributes:
        waiting: the bytes that have been read from the component, but not yet sent.
        is_complete: whether the component has sent its last bytes.
        connected: is set by the first pull.
    """

    def __init__(self, stream: ChannelStream) -> None:
        self._stream: ChannelStream | None = stream
        self._lock = asyncio.Lock()
        self.waiting = b""
        self.is_complete = False
        self.connected = asyncio.Event()

    async def read_more(self, deadline: float | None = None) -> None:
        """Add the next record to `waiting`. Raises `TimeoutError` if none has begun by the deadline."""
        if self._stream is None:
            raise BrokenError("the request has ended")
        if deadline is not None:
            async with asyncio.timeout_at(deadline):
                await self._stream.read(0)  # takes nothing, so that no record is torn
        kind, chunk = await _read_record(self._stream)
        self.waiting += chunk
        self.is_complete = kind == records.END

    async def pull(self, *, limit: int, context: object) -> ByteSource_PullResults_Fields:
        self.connected.set()
        async with self._lock:
            while not self.waiting and not self.is_complete:
                await self.read_more()
            content, self.waiting = self.waiting[:limit], self.waiting[limit:]
        return {"content": content}

    def close(self) -> None:
        """Stop reading, even if the capability keeps this object."""
        self._stream, self.waiting, self.is_complete = None, b"", False


async def serve_exchange(stream: ChannelStream, requester: Requester) -> None:
    """Send the request that arrives on a stream, and write its response or its error there."""
    await _exchange(stream, requester)
    stream.body_bytes = 0
    while await stream.read(MAX_CHUNK_BYTES):  # invariant 3
        pass


async def _exchange(stream: ChannelStream, requester: Requester) -> None:
    upload, is_answered = _Upload(stream), False
    stream.body_bytes = 2 * records.MAX_RECORD_BYTES  # the head and the first chunks
    try:
        _, head = await _read_record(stream)
        connect, first_byte, between_bytes = map(_seconds, records.REQUEST_HEAD.unpack_from(head))
        words = records.decode_words(head, records.REQUEST_HEAD.size)
        response = await _request(requester, words, upload, connect, first_byte)
        upload.close()
        stream.body_bytes = 2 * len(response.body)
        with response.rest or contextlib.nullcontext() as rest:  # releasing it closes the connection
            await stream.write(_encode_head(response))
            is_answered = True
            await _forward_body(stream, response.body, rest, between_bytes)
    except (WetwareError, struct.error) as error:
        case = _error_case(error, is_answered=is_answered)
        await stream.write(records.encode_record(records.ERROR, case.encode()))
    finally:
        upload.close()


async def _request(
    requester: Requester, words: list[bytes], upload: _Upload, connect: float | None, first_byte: float | None
) -> Requester_Response:
    if len(words) < 2 or len(words) % 2:
        raise _ExchangeError("HTTP-protocol-error")
    pairs = [(name.decode("latin-1"), value) for name, value in zip(words[2::2], words[3::2], strict=True)]
    texts = tuple((name, as_text(value)) for name, value in pairs)
    check_header_sizes(texts)
    try:
        url = str(parse_url(as_text(words[1])))
    except LocalError:
        raise _ExchangeError("HTTP-request-URI-invalid") from None
    try:
        length = body_length(texts)
    except LocalError:
        raise _ExchangeError("HTTP-request-body-size") from None
    # A short body goes with its request, which can then be retried on another connection.
    deadline = asyncio.get_running_loop().time() + _GATHER_SECONDS
    with contextlib.suppress(TimeoutError):
        for _ in range(_MAX_GATHERED_RECORDS if length is not None and length <= MAX_CHUNK_BYTES else 1):
            if not upload.is_complete and len(upload.waiting) <= MAX_CHUNK_BYTES:
                await upload.read_more(deadline)
    if upload.is_complete and length not in (None, len(upload.waiting)):
        raise _ExchangeError("HTTP-request-body-size")
    if upload.is_complete and length is None:
        pairs.append(("content-length", b"%d" % len(upload.waiting)))
    is_inline = upload.is_complete and connect is None
    asked = {
        "method": words[0].decode("latin-1"),
        "url": url,
        "headers": [header_fields(name, value) for name, value in pairs],
        "redirects": 0,
        **({"body": upload.waiting} if is_inline else {"source": upload}),
    }

    async def call() -> Requester_Response:
        return (await requester.request(request=asked)).response  # type: ignore[arg-type]  # as the schema has it

    answer = asyncio.ensure_future(call())
    answer.add_done_callback(lambda _: upload.connected.set())
    try:
        if connect is not None:
            async with _time_limit(connect, "connection-timeout"):
                await upload.connected.wait()
        async with _time_limit(first_byte, "connection-read-timeout"):
            return await answer
    finally:
        if not answer.cancel() and not answer.cancelled():
            answer.exception()  # or asyncio would log an error that came too late


@contextlib.asynccontextmanager
async def _time_limit(seconds: float | None, case: str) -> AsyncIterator[None]:
    try:
        async with asyncio.timeout(seconds):
            yield
    except TimeoutError:
        raise _ExchangeError(case) from None


def _encode_head(response: Requester_Response) -> bytes:
    """Return the record for a response's head, which may come from another program's capability."""
    words: list[bytes] = []
    size = 0
    for header in response.headers:
        words += header.key.encode(), bytes(header.raw) or header.value.encode()
        size += len(words[-2]) + len(words[-1])
        if size > MAX_FIELD_BYTES or len(words) > 2 * MAX_FIELDS:
            raise _ExchangeError("HTTP-response-header-section-size")
    if not 100 <= response.status <= 999:
        raise _ExchangeError("HTTP-protocol-error")
    head = records.RESPONSE_HEAD.pack(response.status) + records.encode_words(words)
    return records.encode_record(records.HEAD, head)


async def _forward_body(
    stream: ChannelStream, content: bytes | memoryview, rest: ByteSource | None, seconds: float | None
) -> None:
    while True:
        for at in range(0, len(content), MAX_CHUNK_BYTES):
            await stream.write(records.encode_record(records.DATA, bytes(content[at : at + MAX_CHUNK_BYTES])))
        if rest is None:
            break
        async with _time_limit(seconds, "connection-read-timeout"):
            if not (content := (await rest.pull(limit=MAX_CHUNK_BYTES)).content):
                break
    await stream.write(records.encode_record(records.END, b""))


def _error_case(error: Exception, *, is_answered: bool) -> str:
    if isinstance(error, _ExchangeError):
        return str(error)
    if not isinstance(error, WetwareError):
        return "HTTP-protocol-error"
    if error.error_code in _CASE_BY_CODE:
        return _CASE_BY_CODE[error.error_code]
    if isinstance(error, LimitError):
        return _CASE_BY_LIMIT.get(error.limit, "connection-limit-reached")
    if is_answered:
        return "HTTP-response-incomplete"
    # What remains are the refusals of the grant and of its leashes, and revocations.
    return "connection-terminated" if isinstance(error, BrokenError) else "HTTP-request-denied"
