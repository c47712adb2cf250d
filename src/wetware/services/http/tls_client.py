"""Starts TLS on a connection of an HTTP grant, with the thread, the bound and the charges of a TCP grant.

asyncio's own TLS would parse and verify the server's certificates on the event loop, and a server can make
that take half a minute.

Tests: `tests/services/test_slow_certificates.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from functools import partial
from typing import TYPE_CHECKING, Final, cast

from wetware.cluster.net.tls_transport import TlsTransport
from wetware.services.http.renegotiation import RenegotiatingTransport
from wetware.services.tcp.tls_work import BYTES_PER_HANDSHAKE_BYTE, MAX_HANDSHAKE_BYTES, TlsWork

if TYPE_CHECKING:
    import ssl
    from collections.abc import Callable

    from wetware.capnp.wire.message_reader import Sender
    from wetware.services.http.connection import Connection

__all__ = ["start_tls"]

_BUFFER_BYTES: Final = 64 << 10


async def start_tls(
    raw: asyncio.Transport, context: ssl.SSLContext, host: str, connection: Connection, caller: Sender | None
) -> None:
    """Do the handshake at the cost of `caller`, and connect `connection`. Raises `OSError`."""
    try:
        transport = TlsTransport(raw, context, server=False, server_hostname=host)
        with contextlib.ExitStack() as charges:

            async def run_step(step: Callable[[], bool], received: int) -> bool:
                if caller is not None:
                    charges.callback(caller.charge, -BYTES_PER_HANDSHAKE_BYTE * received)
                    caller.charge(BYTES_PER_HANDSHAKE_BYTE * received)
                return await _in_thread(caller, step, received)

            await transport.handshake(run_step, MAX_HANDSHAKE_BYTES)
    except BaseException:
        raw.abort()
        raise
    outer: TlsTransport | RenegotiatingTransport = transport
    if transport.get_extra_info("ssl_object").version() != "TLSv1.3":
        outer = RenegotiatingTransport(raw, transport, partial(_in_thread, caller))
    connection.connection_made(cast("asyncio.Transport", outer))  # it has the methods, and not the base
    transport.set_protocol(_Decrypted(connection, transport))
    if isinstance(outer, RenegotiatingTransport):
        outer.start()


async def _in_thread(caller: Sender | None, step: Callable[[], bool], _received: int) -> bool:
    """Run a step of a handshake in its account's turn, and charge its CPU time."""
    work = TlsWork()
    if caller is not None:
        work.account = caller.account
        work.on_cpu = caller.on_cpu or work.on_cpu
    return await work.in_thread(step)


class _Decrypted(asyncio.BufferedProtocol):
    """Passes what a `TlsTransport` has decrypted to a `Connection`."""

    def __init__(self, connection: Connection, transport: TlsTransport) -> None:
        self._connection = connection
        self._transport = transport
        self._buffer = memoryview(bytearray(_BUFFER_BYTES))

    def get_buffer(self, sizehint: int) -> memoryview:
        return self._buffer

    def buffer_updated(self, nbytes: int) -> None:
        self._connection.data_received(bytes(self._buffer[:nbytes]))

    def eof_received(self) -> bool:
        self._connection.eof_received()
        self._connection.is_open = False
        self._transport.abort()  # an orderly close could fail, and make a complete response look cut off
        return True

    def connection_lost(self, exc: Exception | None) -> None:
        self._connection.connection_lost(exc)

    def pause_writing(self) -> None:
        self._connection.pause_writing()

    def resume_writing(self) -> None:
        self._connection.resume_writing()
