"""Lets a server renegotiate TLS 1.2, as some do to ask for a client certificate, but not on the event loop.

OpenSSL would process the new certificates inside an ordinary read. A record's type is not encrypted, so the
records of a handshake can be found first.

Invariants:

1. Each handshake record is processed in a thread, after all earlier data has been delivered. Nothing else
   uses OpenSSL meanwhile.
2. Writes wait for the end of a renegotiation, during which OpenSSL refuses them.
3. All renegotiations of a connection together are bounded like its first handshake. Only their CPU time is
   charged: a pooled connection outlives its request.

Tests: `tests/services/test_slow_certificates.py`.
"""

from __future__ import annotations

import asyncio
import ssl
from typing import TYPE_CHECKING, Final

from wetware.services.tcp.tls_work import MAX_HANDSHAKE_BYTES

if TYPE_CHECKING:
    from wetware.cluster.net.tls_transport import StepRunner, TlsTransport

__all__ = ["RenegotiatingTransport"]

_HEADER_BYTES: Final = 5
"""The type, the version and the length of a record (RFC 5246, 6.2.1)."""
_HANDSHAKE_TYPE: Final = 22


class RenegotiatingTransport(asyncio.Protocol):
    """Wraps a `TlsTransport` after its handshake: it gets the plain transport's events, and the writes.

    Args:
        raw: the plain transport.
        tls: the transport that encrypts.
        run_step: calls a function in a thread.
    """

    def __init__(self, raw: asyncio.Transport, tls: TlsTransport, run_step: StepRunner) -> None:
        self._raw = raw
        self._tls = tls
        self._run_step = run_step
        self._received = bytearray(tls.detach())
        self._handshake_bytes = 0
        self._step: asyncio.Task[None] | None = None
        self._held: list[bytes] | None = None  # the writes, during a renegotiation
        self._is_full = False
        self._has_paused_writer = False
        self.get_extra_info = tls.get_extra_info
        self.pause_reading = tls.pause_reading
        self.abort = tls.abort
        raw.set_protocol(self)

    def start(self) -> None:
        """Begin to deliver data. The `TlsTransport` must have its protocol."""
        # The first handshake's last record may contain the start of another, which OpenSSL still holds.
        self._begin_step(b"")

    # --- for the HTTP connection
    def write(self, data: bytes) -> None:
        """Encrypt bytes and send them, at once or after the renegotiation."""
        if self._held is None:
            self._tls.write(data)
        else:
            self._held.append(data)

    def resume_reading(self) -> None:
        """Resume delivering data, starting with any that is buffered."""
        if self._step is None:
            self._tls.resume_reading()
            self._pass_records()

    # --- for the plain transport
    def data_received(self, data: bytes) -> None:
        """See `asyncio.Protocol`."""
        self._received += data
        self._pass_records()

    def eof_received(self) -> bool:
        """See `asyncio.Protocol`."""
        return self._tls.eof_received()

    def connection_lost(self, exc: Exception | None) -> None:
        """See `asyncio.Protocol`."""
        self._tls.connection_lost(exc)

    def pause_writing(self) -> None:
        """See `asyncio.Protocol`."""
        self._is_full = True
        self._update_writer()

    def resume_writing(self) -> None:
        """See `asyncio.Protocol`."""
        self._is_full = False
        self._update_writer()

    def _update_writer(self) -> None:
        must_wait = self._is_full or self._held is not None
        if must_wait != self._has_paused_writer:
            self._has_paused_writer = must_wait
            if must_wait:
                self._tls.pause_writing()
            else:
                self._tls.resume_writing()

    def _pass_records(self) -> None:
        """Pass on the complete records. While it is reading, the transport has delivered all earlier ones."""
        while self._step is None and self._tls.is_reading() and not self._raw.is_closing():
            size = _HEADER_BYTES + int.from_bytes(self._received[3:_HEADER_BYTES])
            if len(self._received) < size:
                return
            record = bytes(self._received[:size])
            del self._received[:size]
            if record[0] == _HANDSHAKE_TYPE:
                self._begin_step(record)
            else:
                self._tls.get_buffer(size)[:size] = record
                self._tls.buffer_updated(size)

    def _begin_step(self, record: bytes) -> None:
        self._raw.pause_reading()
        self._held = self._held or []
        self._update_writer()
        self._step = asyncio.create_task(self._renegotiate(record))

    async def _renegotiate(self, record: bytes) -> None:
        self._handshake_bytes += len(record)
        if self._handshake_bytes > MAX_HANDSHAKE_BYTES:
            self._tls.fail(ssl.SSLError(1, f"the server's renegotiations exceed {MAX_HANDSHAKE_BYTES} bytes"))
            return
        try:
            is_complete = await self._tls.renegotiate(record, self._run_step)
        except OSError as error:
            self._tls.fail(error)
            return
        self._step = None
        if is_complete:
            held = self._held or []
            self._held = None
            self._tls.write(b"".join(held))
            self._update_writer()
        if not self._raw.is_closing():
            self.resume_reading()
