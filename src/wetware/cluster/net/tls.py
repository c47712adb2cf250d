"""Mutual TLS 1.3 with pinned keys: each end proves its key, and knows the other's in advance.

Invariants:

1. A handshake names the peer that it expects, and fails with any other: the check runs inside the handshake,
   so no data from a wrong peer reaches the application (test_the_wrong_peer_is_refused).
2. Only TLS 1.3 is used, without session tickets, so every connection proves its keys
   (test_tls_13_and_alpn_are_negotiated_without_tickets).
3. The private key goes to OpenSSL through memory on Linux, and otherwise through a file of mode 0600 that is
   removed immediately.

The named tests are in `tests/cluster/test_tls.py`. Source: RFC 8446.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import ssl
import sys
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, Final

from wetware.systems import unsupported_system_error

if sys.platform == "win32":  # every node and client imports this module, and the next import needs POSIX
    raise unsupported_system_error()

from wetware.base.system.linux import memfd_create
from wetware.cluster.core.login import Channel
from wetware.cluster.net.certificate import (
    CertificateError,
    authority_pem,
    key_hash,
    node_pem,
    peer_of_certificate,
)
from wetware.errors import BrokenError, InternalError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from wetware.capnp.rpc.vat import Connection
    from wetware.cluster.keys.identity import NodeKey, PeerId

__all__ = ["Tls", "channel_of"]

_ALPN_PROTOCOL: Final = "ww/1"
_NO_CHECK_TIME: Final = 0x200000
"""OpenSSL's X509_V_FLAG_NO_CHECK_TIME, for which `ssl` has no name."""
_NO_COMPRESSED_CERTIFICATES: Final = 1 << 34
"""SSL_OP_NO_RX_CERTIFICATE_COMPRESSION of OpenSSL 3.2, without which a handshake's size bounds nothing."""


class _PeerCheckingSSLObject(ssl.SSLObject):
    """An `SSLObject` whose handshake fails unless the remote end is the expected peer."""

    context: _PeerCheckingSSLContext
    peer: PeerId | None = None

    def do_handshake(self) -> None:
        super().do_handshake()  # raises until the handshake is complete
        try:
            shown = self.getpeercert(binary_form=True)
            peer = peer_of_certificate(shown or b"")
        except CertificateError as error:
            raise ssl.SSLCertVerificationError(1, str(error)) from None
        expected = self.context.expected
        if peer != expected:
            raise ssl.SSLCertVerificationError(
                1, f"expected to connect to {expected}, but the peer is {peer}"
            )
        if self.selected_alpn_protocol() != _ALPN_PROTOCOL:  # OpenSSL continues without a common protocol
            raise ssl.SSLError(1, f"{peer} does not offer the protocol {_ALPN_PROTOCOL}: check its version")
        self.peer = peer


class _PeerCheckingSSLContext(ssl.SSLContext):
    sslobject_class = _PeerCheckingSSLObject

    me: PeerId
    expected: PeerId


class Tls:
    """Creates the TLS contexts for one node key, and runs their handshakes."""

    __slots__ = ("_pem", "_threads", "me")

    def __init__(self, key: NodeKey) -> None:
        self.me = key.peer
        self._pem = node_pem(key)
        # One for each direction, so that hostile peers occupy neither the node's other threads nor its dials.
        self._threads = {server: ThreadPoolExecutor(1, "wetware-handshake") for server in (False, True)}

    async def run_step(self, step: Callable[[], bool], _received: int, *, server: bool) -> bool:
        """Run a step of a handshake in a thread (`TlsTransport.handshake`)."""
        if not threading.main_thread().is_alive():  # as in `atexit`, where executors refuse all work
            return step()
        try:
            running = asyncio.get_running_loop().run_in_executor(self._threads[server], step)
        except RuntimeError as error:  # the system has refused the thread
            raise OSError(f"cannot start a thread: {error}") from None
        return await running

    def context(self, expected: PeerId, *, server: bool) -> ssl.SSLContext:
        """Return a TLS context for one connection.

        Args:
            expected: the peer that must be at the other end.
            server: whether this end has accepted the connection.
        """
        context = _PeerCheckingSSLContext(ssl.PROTOCOL_TLS_SERVER if server else ssl.PROTOCOL_TLS_CLIENT)
        context.me, context.expected = self.me, expected
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        if ssl.OPENSSL_VERSION_INFO >= (3, 2):
            context.options |= _NO_COMPRESSED_CERTIFICATES
        context.check_hostname = False  # the peer is identified by its key
        context.verify_mode = ssl.CERT_REQUIRED
        context.verify_flags |= _NO_CHECK_TIME  # a board without a battery starts in 1970
        context.load_verify_locations(cadata=authority_pem())
        context.set_alpn_protocols([_ALPN_PROTOCOL])
        if server:
            context.num_tickets = 0
        with _temporary_file_with(self._pem) as path:
            context.load_cert_chain(path)
        return context

    def __repr__(self) -> str:
        return f"<Tls of {self.me}, its key hidden>"


def channel_of(connection: Connection) -> Channel:
    """Return a connection's `Channel`: the peer ids of both ends, and the hashes of their verified keys.

    Raises:
        BrokenError: the connection has ended.
    """
    if connection.is_closed:  # it no longer has its transport
        raise BrokenError("the connection was lost before the login")
    ssl_object = connection.extra("ssl_object")  # noqa: S610 - no Django here
    if not isinstance(ssl_object, _PeerCheckingSSLObject) or ssl_object.peer is None:
        raise InternalError("this connection has not completed a verified TLS handshake")
    me, peer = ssl_object.context.me, ssl_object.peer
    return Channel(me, peer, key_hash(me), key_hash(peer))


@contextlib.contextmanager
def _temporary_file_with(content: bytes) -> Iterator[str]:
    """Yield the path of a temporary file with this content, for libraries that accept only paths."""
    try:
        descriptor = memfd_create("ww")
        path = f"/proc/self/fd/{descriptor}"
        temporary = False
    except OSError:
        descriptor, path = tempfile.mkstemp(prefix="ww-")
        temporary = True
    try:
        with os.fdopen(descriptor, "wb") as file:
            file.write(content)
            file.flush()
            yield path
    finally:
        if temporary:
            os.unlink(path)  # noqa: PTH108  # the path is text for OpenSSL
