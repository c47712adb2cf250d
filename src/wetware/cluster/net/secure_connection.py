"""Upgrades a TCP connection to TLS after the pre-TLS handshake."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Final, cast

from wetware.capnp.rpc.socket_transport import SocketTransport, from_asyncio_transport
from wetware.cluster.net.local_socket import is_unix_transport
from wetware.cluster.net.tls_transport import TlsTransport
from wetware.errors import BrokenError

if TYPE_CHECKING:
    from wetware.cluster.core.handshake import PeerIdentity
    from wetware.cluster.net.tls import Tls

__all__ = ["HANDSHAKE_TIMEOUT_SECONDS", "TlsConnection", "start_tls"]

HANDSHAKE_TIMEOUT_SECONDS: Final = 5.0
"""The timeout for the TLS handshake, in seconds."""
MAX_HANDSHAKE_BYTES: Final = 6 << 10
"""A peer needs under 1 KiB, or 4 KiB if it repeats a hello with post-quantum keys."""


@dataclass(frozen=True, slots=True)
class TlsConnection:
    """An established TLS connection that has no asyncio protocol attached yet.

    Attributes:
        transport: the encrypting transport.
        peer: the remote node, and the random id of its current run.
        name: the connection's id at both ends, which is the random challenge from the connector's hello.
    """

    transport: asyncio.Transport
    peer: PeerIdentity
    name: bytes


async def start_tls(
    raw: asyncio.Transport, tls: Tls, peer: PeerIdentity, name: bytes, *, server: bool
) -> TlsConnection:
    """Start TLS with `peer`. `name` becomes the id of the connection.

    Raises:
        BrokenError: the peer has disconnected, or is not the expected one.
    """
    raw = from_asyncio_transport(raw)
    try:
        # Creating a context fails if the process has no free file descriptors.
        transport = TlsTransport(raw, tls.context(peer.peer, server=server), server=server)
        async with asyncio.timeout(HANDSHAKE_TIMEOUT_SECONDS):
            await transport.handshake(partial(tls.run_step, server=server), MAX_HANDSHAKE_BYTES)
    except OSError as error:  # ssl.SSLError and TimeoutError are such errors, too
        raw.abort()
        raise BrokenError(f"the TLS handshake failed: {str(error) or 'the peer does not answer'}") from error
    except BaseException:
        raw.abort()
        raise
    if isinstance(raw, SocketTransport) and is_unix_transport(raw):
        raw.extra["ssl_object"] = transport.get_extra_info("ssl_object")
        raw.defer_to_next_protocol(transport.detach())
        return TlsConnection(cast("asyncio.Transport", raw), peer, name)
    return TlsConnection(
        cast("asyncio.Transport", transport), peer, name
    )  # it has the methods, and not the base
