"""Relays between a guest's frames (`guest_protocol/tls_protocol.py`) and TLS on a `Connection` capability.

Invariants:

1. All that the peer sends goes through OpenSSL, and so does all of the guest's data.
2. Only one task uses OpenSSL until the handshake has ended: first `from_guest`, then `to_guest`.
3. An error is reported to the guest and then raised, so that the connection is reset.

Tested in `tests/services/test_tls_relay.py` and `tests/guest/test_guest_tls.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import ssl
import traceback
from typing import TYPE_CHECKING, Final

from wetware.base.guest_protocol.tls_protocol import HEADER, MAX_GUEST_FRAME_BYTES, Frame, frame
from wetware.services.tcp.tls_settings import TlsSettings
from wetware.services.tcp.tls_work import BYTES_PER_HANDSHAKE_BYTE, MAX_HANDSHAKE_BYTES

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from wetware.schema.tcp_capnp import Connection
    from wetware.services.tcp.channel_stream import ChannelStream
    from wetware.services.tcp.tls_work import TlsWork

__all__ = ["TlsRelay"]

_CHUNK_BYTES: Final = 128 << 10
_RECORD_BYTES: Final = 16 << 10
_CONNECTION_BYTES: Final = 400 << 10
"""The memory of OpenSSL's state and of both buffers, which never shrink."""
_ERROR_DETAILS: Final = ("library", "reason", "verify_code", "verify_message")


class TlsRelay:
    """The TLS client of one connection. Its two directions must run concurrently."""

    _tls: ssl.SSLObject

    def __init__(self, stream: ChannelStream, connection: Connection, work: TlsWork) -> None:
        self._stream = stream
        self._connection = connection
        self._work = work
        self._incoming = ssl.MemoryBIO()
        self._outgoing = ssl.MemoryBIO()
        self._started = asyncio.Event()
        self._established = asyncio.Event()

    async def from_guest(self, confirmation: bytes) -> None:
        """Confirm the guest's request, start the handshake, and encrypt the guest's data until its EOF."""
        await self._stream.write(confirmation + frame(Frame.READY))
        async with self._reporting_errors():
            await self._start()
            with contextlib.suppress(EOFError):
                while True:
                    content = await self._read_frame(Frame.DATA, Frame.CLOSE)
                    await self._established.wait()
                    with self._work.charging(), contextlib.suppress(ssl.SSLWantReadError):
                        if content:
                            self._tls.write(content)
                        else:
                            self._tls.unwrap()
                    await self._flush()

    async def _start(self) -> None:
        roots = await self._read_frame(Frame.ROOTS)
        identity = await self._read_frame(Frame.IDENTITY)
        content = await self._read_frame(Frame.SETTINGS)
        with self._work.charging():
            settings = TlsSettings.parse(content, roots=roots, identity=identity)
        context = await self._work.context_for(settings)
        self._tls = context.wrap_bio(
            self._incoming, self._outgoing, server_hostname=settings.server_hostname or None
        )
        self._work.hold(self._tls, _CONNECTION_BYTES)
        await self._continue_handshake()
        self._stream.body_bytes = 0  # the context's charge includes the settings
        self._started.set()

    async def _read_frame(self, *expected: Frame) -> bytes:
        kind, size = HEADER.unpack(await self._stream.read(HEADER.size, exactly=True))
        if kind not in expected or size > MAX_GUEST_FRAME_BYTES[kind]:
            raise ValueError("plain text cannot be sent once TLS has started: open a new connection")
        self._stream.body_bytes = size + (0 if self._started.is_set() else self._stream.body_bytes)
        return await self._stream.read(size, exactly=True)

    async def to_guest(self, content: bytes) -> None:
        """Finish the handshake and decrypt until the peer's end. `content` is the peer's first chunk."""
        await self._started.wait()
        async with self._reporting_errors():
            received = 0
            while content:  # the guest raises `SSLEOFError` if the stream ends without `CLOSE`
                self._incoming.write(content)
                if not self._established.is_set():
                    received += len(content)
                    if received > MAX_HANDSHAKE_BYTES:
                        raise ValueError(f"the server's handshake exceeds {MAX_HANDSHAKE_BYTES} bytes")
                    self._work.hold(self._tls, _CONNECTION_BYTES + BYTES_PER_HANDSHAKE_BYTE * received)
                    await self._continue_handshake()
                if self._established.is_set() and not await self._decrypt():
                    await self._stream.write(frame(Frame.CLOSE))
                    return
                content = bytes((await self._connection.pull(limit=_CHUNK_BYTES)).content)

    def close(self) -> None:
        """Free OpenSSL's state. An error's cycles would keep it charged until a garbage collection."""
        vars(self).clear()

    async def _continue_handshake(self) -> None:
        facts = await self._work.in_thread(self._handshake_step)
        await self._flush()
        if facts:
            await self._stream.write(frame(Frame.ESTABLISHED, facts))
            self._established.set()

    def _handshake_step(self) -> bytes:
        """Return the facts of the finished handshake, or b"" if the peer must send more."""
        try:
            self._tls.do_handshake()
        except ssl.SSLWantReadError:
            return b""
        facts = {
            "certificate": self._tls.getpeercert(),
            "der": self._tls.getpeercert(binary_form=True),
            "version": self._tls.version(),
            "cipher": self._tls.cipher(),
            "alpn": self._tls.selected_alpn_protocol(),
        }
        return ascii(facts).encode()

    async def _decrypt(self) -> bool:
        """Pass the complete records to the guest. Return False after the peer's `close_notify`."""
        records = []
        is_open = False
        try:
            with self._work.charging(), contextlib.suppress(ssl.SSLZeroReturnError):
                while record := self._tls.read(_RECORD_BYTES):
                    records.append(record)
        except ssl.SSLWantReadError:
            is_open = True
        finally:
            if records:  # also those before an alert, which may explain it
                await self._stream.write(frame(Frame.DATA, b"".join(records)))
        await self._flush()  # or the replies to a peer's requests would pile up
        return is_open

    async def _flush(self) -> None:
        if self._outgoing.pending:
            await self._connection.write(content=self._outgoing.read())

    @contextlib.asynccontextmanager
    async def _reporting_errors(self) -> AsyncIterator[None]:
        try:
            yield
        except (ssl.SSLError, ValueError) as error:
            details = {name: getattr(error, name) for name in _ERROR_DETAILS if hasattr(error, name)}
            report = "SSLError", int(ssl.SSL_ERROR_SSL), str(error), details
            if isinstance(error, ssl.SSLError) and error.errno is not None:
                report = type(error).__name__, error.errno, str(error), details
            traceback.clear_frames(error.__traceback__)  # they refer to OpenSSL's state: see `close`
            await self._stream.write(frame(Frame.ERROR, json.dumps(report).encode()))
            raise
