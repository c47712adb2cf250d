"""Upgrades a TCP connection to TLS after the pre-TLS handshake."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, cast

from wetware.capnp.rpc.socket_transport import SocketTransport, take_over
from wetware.cluster.net.local_socket import is_local
from wetware.cluster.net.tls_transport import TlsTransport
from wetware.errors import BrokenError

if TYPE_CHECKING:
    from wetware.cluster.core.handshake import End
    from wetware.cluster.net.tls import Tls

__all__ = ["HANDSHAKE_TIMEOUT", "Secured", "secure"]

HANDSHAKE_TIMEOUT: Final = 5.0
"""The timeout for the TLS handshake, in seconds."""


@dataclass(frozen=True, slots=True)
class Secured:
    """An established TLS connection that has no asyncio protocol attached yet.

    Attributes:
        transport: the encrypting transport.
        peer: the remote node, and the random id of its current run.
        name: the connection's id at both ends, which is the random challenge from the connector's hello.
    """

    transport: asyncio.Transport
    peer: End
    name: bytes


async def secure(raw: asyncio.Transport, tls: Tls, peer: End, name: bytes, *, server: bool) -> Secured:
    """Begin TLS with `peer`; `name` becomes the connection's name.

    Raises:
        BrokenError: the peer has disconnected, or is not the expected one.
    """
    raw = take_over(raw)
    transport = TlsTransport(raw, tls.context(peer.peer, server=server), server=server)
    try:
        async with asyncio.timeout(HANDSHAKE_TIMEOUT):
            await transport.handshake()
    except OSError as error:  # ssl.SSLError and TimeoutError are such errors, too
        raw.abort()
        raise BrokenError(f"the TLS handshake failed: {str(error) or 'the peer does not answer'}") from error
    except BaseException:
        raw.abort()
        raise
    if isinstance(raw, SocketTransport) and is_local(raw):
        raw.extra["ssl_object"] = transport.get_extra_info("ssl_object")
        raw.hand_on(transport.leave())
        return Secured(cast("asyncio.Transport", raw), peer, name)
    return Secured(cast("asyncio.Transport", transport), peer, name)  # it has the methods, and not the base
