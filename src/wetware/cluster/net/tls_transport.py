"""TLS over a connected transport, for connections that carry many small messages.

asyncio's own TLS takes a third of the time of a small call, and a quarter of a megabyte for each connection.
This transport does what connections between nodes need: one read and one write for a message, and one buffer
for all connections of a loop.

Invariants:

1. No data is delivered before the handshake is complete, which includes the check of the peer (`tls.py`).
2. Data that arrives before a protocol is set is buffered, up to a limit
   (test_data_received_before_set_protocol_is_buffered).
3. The closing end sends everything that was written, followed by EOF. It keeps reading and discarding input,
   because closing with unread data would reset the connection and lose data in flight
   (test_data_written_before_eof_is_delivered).
4. An error in the stream ends the connection (test_tampered_byte_closes_the_connection).
5. The peer's handshake is bounded, and processed in a thread. Parsing one crafted certificate of 500 bytes
   takes OpenSSL a fifth of a second (`tests/services/test_slow_certificates.py`).

The named tests are in `tests/cluster/test_tls_transport.py`.
"""

from __future__ import annotations

import asyncio
import ssl
import weakref
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any, Final, TypeAlias, cast

from wetware.capnp.rpc.stream_protocol import StreamProtocol

__all__ = ["StepRunner", "TlsTransport"]

StepRunner: TypeAlias = Callable[[Callable[[], bool], int], Awaitable[bool]]

_READ_BUFFER_BYTES: Final = 256 << 10
"""The maximum number of bytes that are read at once, or buffered before a protocol is set."""
_EMPTY_VIEW: Final = memoryview(b"")
_CLOSE_TIMEOUT_SECONDS: Final = 1.0
"""The time in seconds that the peer has to close its side."""

_buffers: weakref.WeakKeyDictionary[asyncio.AbstractEventLoop, memoryview] = weakref.WeakKeyDictionary()
"""One read buffer per event loop, shared by its connections. It is consumed within one callback."""


class TlsTransport:
    """A TLS layer between a plain asyncio transport and the application's protocol.

    It acts as a protocol toward the plain transport, and as a transport toward the application. It does not
    inherit from the asyncio base classes, so that it can be compiled to native code (`compiled_modules.py`).

    Args:
        raw: the plain transport.
        context: the TLS context, which checks the peer.
        server: whether this end has accepted the connection.
        server_hostname: the name that a web server's certificate must have.
    """

    def __init__(
        self,
        raw: asyncio.Transport,
        context: ssl.SSLContext,
        *,
        server: bool,
        server_hostname: str | None = None,
    ) -> None:
        self._loop = loop = asyncio.get_running_loop()
        buffer = _buffers.get(loop)
        if buffer is None:
            buffer = _buffers[loop] = memoryview(bytearray(_READ_BUFFER_BYTES))
        self._buffer = buffer
        self._raw = raw
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls = context.wrap_bio(
            self._incoming, self._outgoing, server_side=server, server_hostname=server_hostname
        )
        self._records: Any = getattr(self._tls, "_sslobj", self._tls)  # the same without a step in between
        self._is_established = False
        self._early = bytearray()  # received during the handshake, and not yet given to OpenSSL
        self._has_news = asyncio.Event()
        self._loss: Exception = ConnectionResetError("the other end has closed the connection")
        self._protocol: asyncio.BufferedProtocol | None = None
        self._paused = False
        self._closing = False
        self._at_end = False
        self._abort_timer: asyncio.TimerHandle | None = None

    async def handshake(self, run_step: StepRunner, max_bytes: int) -> None:
        """Do the TLS handshake. After an error or a cancellation, the caller must abort the plain transport.

        Args:
            run_step: calls a function in a thread, given the number of new bytes that it will process.
            max_bytes: how much the peer may send until the handshake is complete.

        Raises:
            OSError: the other end is not the expected peer, does not support TLS, or has disconnected.
        """
        raw = self._raw
        raw.pause_reading()  # so that no callback uses OpenSSL while a thread does
        raw.set_protocol(StreamProtocol(self))
        left = max_bytes
        is_complete = self._continue_handshake()  # a client's hello; nothing has been received
        while not is_complete:
            self._flush_encrypted_bytes()
            if not left:
                raise ssl.SSLError(1, f"the peer's handshake exceeds {max_bytes} bytes")
            await self._wait_for_early_bytes()
            count = self._incoming.write(self._early[:left])
            del self._early[:count]
            left -= count
            try:
                is_complete = await run_step(self._continue_handshake, count)
            except ssl.SSLError as error:
                # Send the peer the TLS alert, but never let an unexpected peer complete its handshake.
                if not isinstance(error, ssl.SSLCertVerificationError):
                    self._flush_encrypted_bytes()
                raise
        self._flush_encrypted_bytes()
        if self._closing:
            raise self._loss
        self._incoming.write(self._early)
        self._early.clear()
        self._is_established = True
        raw.resume_reading()

    def _continue_handshake(self) -> bool:
        """Process the received bytes, and return whether the handshake is complete."""
        try:
            self._tls.do_handshake()
        except ssl.SSLWantReadError:
            return False
        return True

    async def renegotiate(self, record: bytes, run_step: StepRunner) -> bool:
        """Process one record of a later handshake of TLS 1.2, and return whether that is complete.

        The caller must not read or write meanwhile (`services/http/renegotiation.py`). Raises `OSError`.
        """
        self._incoming.write(record)
        is_complete = await run_step(self._continue_renegotiation, len(record))
        if not self._closing:
            self._flush_encrypted_bytes()
        return is_complete

    def _continue_renegotiation(self) -> bool:
        with suppress(ssl.SSLWantReadError):
            self._tls.read(1)  # only a read starts it; there is no data, because the record has none
        return self._continue_handshake()

    async def _wait_for_early_bytes(self) -> None:
        if not self._closing:
            self._has_news.clear()
            self._raw.resume_reading()
            await self._has_news.wait()
        if self._closing:
            raise self._loss

    def detach(self) -> bytes:
        """Detach from the plain transport, and return the bytes read since the handshake."""
        return self._incoming.read()

    # --- asyncio.BufferedProtocol, for the plain transport
    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Do nothing: the underlying connection is already established."""

    def get_buffer(self, sizehint: int) -> memoryview:  # noqa: ARG002 - the signature is asyncio's
        """Return the read buffer that all connections of the event loop share."""
        return self._buffer

    def buffer_updated(self, nbytes: int) -> None:
        """Decrypt the received bytes, or keep them for the handshake if that is not complete."""
        if self._closing:
            return
        if not self._is_established:
            self._early += self._buffer[:nbytes]
            self._raw.pause_reading()
            self._has_news.set()
            return
        self._incoming.write(self._buffer[:nbytes])
        if self._protocol is not None:
            self._read()
        elif self._incoming.pending > _READ_BUFFER_BYTES:
            self._raw.pause_reading()

    def eof_received(self) -> bool:
        """Called by the plain transport when the other end has closed its side."""
        self._end()
        return False

    def connection_lost(self, exc: Exception | None) -> None:
        """Called by the plain transport when the connection is gone."""
        self._closing = True
        if self._abort_timer is not None:
            self._abort_timer.cancel()
        if not self._is_established:
            self._loss = exc or self._loss
            self._has_news.set()
        protocol, self._protocol = self._protocol, None
        if protocol is not None:
            protocol.connection_lost(exc)

    def pause_writing(self) -> None:
        """Called by the plain transport when its buffer is full."""
        if self._protocol is not None:
            self._protocol.pause_writing()

    def resume_writing(self) -> None:
        """Called by the plain transport when its write buffer has drained."""
        if self._protocol is not None:
            self._protocol.resume_writing()

    # --- reading
    def _read(self) -> None:
        """Decrypt the received bytes and deliver them to the protocol."""
        tls, incoming, protocol = self._records, self._incoming, self._protocol
        left = True  # whether OpenSSL may have decrypted bytes that were not handed on yet
        # A read that finds nothing is slow in OpenSSL, so read only if there may be data.
        while protocol is not None and not self._paused and (incoming.pending or (left and tls.pending())):
            room = cast("memoryview", protocol.get_buffer(-1))
            count, size = 0, len(room)
            ended = False
            try:
                while count < size and (incoming.pending or (left and tls.pending())):
                    read: int = tls.read(size - count, room[count:] if count else room)
                    if not read:
                        ended = True
                        break
                    count += read
                    left = count == size  # a short read means that the record is exhausted
            except ssl.SSLWantReadError:  # a record is not complete
                size = 0
            except OSError as error:
                self.fail(error)
                return
            room = _EMPTY_VIEW  # a view would keep the protocol from resizing its buffer
            if count:
                protocol.buffer_updated(count)
            if ended:
                self._end()
                return
            if not size:
                break
            protocol = self._protocol
        if self._outgoing.pending:
            self._flush_encrypted_bytes()  # the response to a TLS key update

    def _end(self) -> None:
        """Report EOF to the protocol, unless it has already been reported."""
        if not self._at_end and self._protocol is not None:
            self._at_end = True
            if not self._protocol.eof_received():
                self.close()

    def fail(self, error: OSError) -> None:
        """Abort the connection, and report an error to the protocol."""
        self._closing = True
        self._flush_encrypted_bytes()
        protocol, self._protocol = self._protocol, None
        self._raw.abort()
        if protocol is not None:
            protocol.connection_lost(error)

    # --- asyncio.Transport, as far as connections of Cap'n Proto use it
    def get_extra_info(self, name: str, default: Any = None) -> Any:
        """Return the `ssl_object`, or forward any other name to the underlying transport."""
        return self._tls if name == "ssl_object" else self._raw.get_extra_info(name, default)

    def set_protocol(self, protocol: asyncio.BaseProtocol) -> None:
        """Set the protocol, which must be a `BufferedProtocol`.

        Any buffered data is delivered in the next event loop iteration.
        """
        self._protocol = cast("asyncio.BufferedProtocol", protocol)
        if self._incoming.pending or self._tls.pending():
            self._loop.call_soon(self.resume_reading)

    def get_protocol(self) -> asyncio.BaseProtocol | None:
        """Return the protocol that receives the decrypted data."""
        return self._protocol

    def is_reading(self) -> bool:
        """Whether data is being delivered to the protocol."""
        return not self._paused

    def pause_reading(self) -> None:
        """Stop delivering data to the protocol."""
        self._paused = True
        self._raw.pause_reading()

    def resume_reading(self) -> None:
        """Resume delivering data, starting with any that is buffered."""
        self._paused = False
        self._read()
        if not (self._paused or self._closing):
            self._raw.resume_reading()

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        """Set the limits of the plain transport, in encrypted bytes."""
        self._raw.set_write_buffer_limits(high, low)

    def get_write_buffer_size(self) -> int:
        """Return the number of encrypted bytes that are waiting to be sent."""
        return self._raw.get_write_buffer_size()

    def write(self, data: bytes | bytearray | memoryview) -> None:
        """Encrypt bytes and send them."""
        if self._closing or not data:
            return
        records = self._records
        try:
            sent: int = records.write(data)
            if sent < len(data):  # a record has 16 KiB
                rest = memoryview(data)[sent:]
                while rest:
                    rest = rest[records.write(rest) :]
        except OSError as error:
            self.fail(error)
            return
        self._raw.write(self._outgoing.read())

    def _flush_encrypted_bytes(self) -> None:
        if self._outgoing.pending:
            self._raw.write(self._outgoing.read())

    def can_write_eof(self) -> bool:
        """Return True: this transport supports `write_eof`."""
        return True

    def write_eof(self) -> None:
        """Send EOF. Any data that is received afterwards is discarded."""
        if not self._closing:
            self._closing = True
            with suppress(OSError):  # `unwrap` waits for the other end's closing message, which is not needed
                self._tls.unwrap()
            self._flush_encrypted_bytes()
            if not self._raw.is_closing():
                if self._raw.can_write_eof():
                    self._raw.write_eof()
                if self._paused:
                    self._raw.resume_reading()
                self._abort_timer = self._loop.call_later(_CLOSE_TIMEOUT_SECONDS, self._raw.abort)

    def is_closing(self) -> bool:
        """Whether the connection was closed at this end."""
        return self._raw.is_closing()

    def close(self) -> None:
        """Close the connection once everything is sent."""
        self.write_eof()
        self._raw.close()

    def abort(self) -> None:
        """Close the connection at once."""
        self._closing = True
        self._raw.abort()
